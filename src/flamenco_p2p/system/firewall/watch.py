"""Tell whether this machine's own system keeps the farm's other machines away.

The firewall is read at the start, when the networks change, and when the last connection ends.
While it is blamed, it is also read for people who look, so that the line goes once they fix it.
"""

import asyncio
import math
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.cluster import ClusterView, NodeView
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.network_obstacle import NetworkObstacle
from flamenco_p2p.rules import network_obstacles
from flamenco_p2p.rules.firewalls.blame import Evidence, is_to_blame
from flamenco_p2p.rules.firewalls.remedies import firewall_remedy
from flamenco_p2p.rules.firewalls.state import Firewall, strictest
from flamenco_p2p.system.background import repeat
from flamenco_p2p.system.firewall import opening, reading
from flamenco_p2p.system.networks import NearbyNetworks

CHECK_INTERVAL_S: Final = 2.0
PATIENCE_S = 4.0  # machines find each other within this time
FRESH_S = 2.0
SLOWNESS_FACTOR = 20  # a slow reading stays fresh for longer
READING_WAIT_S: Final = 1.0
RULE_WAIT_S = 10.0  # Windows adds the rule a moment after its question
_RULE_POLL_S: Final = 0.5


class _Place(NamedTuple):
    nearby: NearbyNetworks
    foreign: frozenset[str]  # names of adapters


class _Reading(NamedTuple):
    firewall: Firewall | None = None
    fix: opening.Fix = opening.Fix()
    lacks_local_network: bool = False


@dataclass(eq=False, kw_only=True)
class FirewallWatch:
    """The node listens on `host`. `on_obstacle` gets each check's result."""

    node: NodeId
    view: Callable[[], ClusterView]
    nearby: Callable[[], NearbyNetworks]
    host: str
    member_hosts: Callable[[], Collection[str]]
    port: Callable[[], int]
    udp_ports: Sequence[int]
    joins: bool
    on_obstacle: Callable[[NetworkObstacle | None], None]

    def __post_init__(self) -> None:
        self._obstacle: NetworkObstacle | None = None
        self._place: _Place | None = None
        self._arrived_s = math.inf
        self._reading = _Reading()
        self._evidence = Evidence()
        self._alone_since_s = math.inf
        self._fresh_until_s = -math.inf
        self._must_read = False
        self._checking = asyncio.Lock()
        self._asking = asyncio.Lock()
        self._wake = asyncio.Event()
        self._checked = asyncio.Event()

    async def run(self) -> None:
        await repeat(self.check, CHECK_INTERVAL_S, "checking the firewall", self._wake)

    def check_soon(self) -> None:
        self._wake.set()

    def look(self) -> NetworkObstacle | None:
        """Return the obstacle for a person, and have it checked again if it may be outdated."""
        if self._obstacle is not None and clock.steady_s() >= self._fresh_until_s:
            self._must_read = True
            self._checked.clear()
            self._wake.set()
        return self._obstacle

    async def refresh(self) -> None:
        """Wait a moment for that check, since a command looks only once."""
        if self.look() is not None:
            await clock.wait_for(self._checked, READING_WAIT_S)

    async def check(self, *, must_read: bool = False) -> None:
        """Follow the connections, and read the firewall if there is a reason."""
        async with self._checking:
            view = self.view()
            others = [one for one in view.nodes if one.id != self.node]
            place = self._find_place(view)
            if place != self._place:
                self._place = place
                self._arrived_s = clock.steady_s()
                self._evidence = Evidence()
                self._alone_since_s = math.inf
                must_read = True
            if any(one.online for one in others):
                self._alone_since_s = math.inf
            elif self._alone_since_s == math.inf:
                self._alone_since_s = clock.steady_s()
                must_read = True
            has_waited = clock.steady_s() - self._alone_since_s >= PATIENCE_S
            # For a moment, connections of the former network still seem to work.
            has_settled = clock.steady_s() - self._arrived_s >= PATIENCE_S
            if must_read or self._must_read:
                await self._read(place)
            if has_settled:
                self._evidence = self._evidence.updated(others, is_reachable=view.is_reachable)
            self._obstacle = self._find_obstacle(others) if has_waited else None
            self.on_obstacle(self._obstacle)
            self._checked.set()

    def _find_place(self, view: ClusterView) -> _Place:
        """Leave out what changes on the same network, such as temporary IPv6 addresses."""
        nearby = self.nearby()
        foreign = frozenset(one.interface for one in view.foreign_networks)
        return _Place(NearbyNetworks(nearby.seen, tunnels=nearby.tunnels), foreign)

    async def _read(self, place: _Place) -> None:
        began_s = clock.steady_s()
        found = await asyncio.to_thread(self._ask_system, place, self.member_hosts(), self.port())
        if found != self._reading:
            self._reading = found
            self._evidence = Evidence()
        now_s = clock.steady_s()
        self._fresh_until_s = now_s + max(FRESH_S, SLOWNESS_FACTOR * (now_s - began_s))
        self._must_read = False

    def _ask_system(self, place: _Place, hosts: Collection[str], port: int) -> _Reading:
        if reading.lacks_local_network(one for one, _ in place.nearby.seen):
            return _Reading(fix=opening.LOCAL_NETWORK_FIX, lacks_local_network=True)
        adapters = reading.adapters_in_use(place.nearby, hosts, place.foreign, self.host)
        firewall = strictest(reading.active_firewalls(adapters, port) or ())
        if firewall is None:
            return _Reading()
        return _Reading(firewall, opening.fix_for(firewall, port, self.udp_ports))

    def _find_obstacle(self, others: Sequence[NodeView]) -> NetworkObstacle | None:
        if self._reading.lacks_local_network:
            return network_obstacles.for_local_network()
        firewall = self._reading.firewall
        if firewall is None or not is_to_blame(firewall, others, self._evidence, joins=self.joins):
            return None
        remedy = firewall_remedy(firewall, self.port(), self.udp_ports)
        return network_obstacles.for_firewall(firewall, remedy, self._reading.fix.action)

    async def fix(self) -> None:
        """Do what the button offers, unless the obstacle is gone. Raises `Refused`."""
        obstacle, fix = self._obstacle, self._reading.fix
        if obstacle is None:
            return
        if not fix.command:
            raise Refused("The node cannot change this firewall.", remedy=obstacle.remedy)
        if self._asking.locked():
            raise Refused("The system is asking already.", remedy="Look for it in the taskbar.")
        async with self._asking:
            if not await opening.apply(fix):
                again = "Try again, and agree when the system asks; that needs an administrator."
                remedy = again if fix.action == "allow" else obstacle.remedy
                raise Refused("Nothing was changed.", remedy=remedy)
            if fix.action == "allow":
                await self._wait_until_open()

    async def _wait_until_open(self) -> None:
        """Rules that this user cannot read are taken to be as the command has left them."""
        if (firewall := self._reading.firewall) is not None and firewall.allows is None:
            self._evidence = Evidence(is_open=True)
        until_s = clock.steady_s() + RULE_WAIT_S
        while True:
            await self.check(must_read=True)
            if self._obstacle is None:
                return
            if clock.steady_s() >= until_s:
                raise Refused(
                    "The firewall still blocks other machines.",
                    remedy=f"Ask an administrator for a rule that allows TCP port {self.port()}.",
                )
            await asyncio.sleep(_RULE_POLL_S)
