"""Follow this machine's networks, and tell whether an address is reached by an untrusted one."""

import asyncio
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.cluster.network.own_trust import OwnTrust
from flamenco_p2p.config import ALL_INTERFACES
from flamenco_p2p.farm.cluster import NearbyNetwork
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.rules.cluster.network_interfaces import private_network_of
from flamenco_p2p.rules.cluster.network_links import DIRECT_LINK, Link
from flamenco_p2p.rules.cluster.network_trust import Hosting, Situation, Verdict, row_for
from flamenco_p2p.system import hosting, networks
from flamenco_p2p.system.firewall.reading import adapters_called_private
from flamenco_p2p.system.hardware import machine_facts
from flamenco_p2p.system.networks import NearbyNetworks, own_end_towards

MAX_MET: Final = 4096
FRESH_S: Final = 1.0  # No machine moves to another network in less time.
# A running node reads its networks every ten seconds, so a gap this long means that it has slept.
ASLEEP_AFTER_MS: Final = 30_000


class Answer(NamedTuple):
    """Evidence that the machine at the IP address `host` is connected with this machine.

    `own_host` is this machine's end of the connection, and `heard_s` when the other machine was
    last heard. It `confirms` a network if it is a member that cannot travel. It `is_named` if a
    person has told this node to join it, and it is no member yet.
    """

    own_host: str
    host: str
    heard_s: float
    confirms: bool
    is_named: bool


@dataclass
class _Stay:
    """This machine's present stay on one network, which began at `since_s`.

    `is_vouched_for` is true if the network was given trust during this stay.
    """

    since_s: float
    is_vouched_for: bool = False
    is_first: bool = False
    is_called_private: bool = False
    verdict: Verdict = Verdict.CLOSED


class TrustedNetworks:
    """Gathers what the table in `network_trust` needs for each network, and keeps its verdicts.

    The node keeps a list of its own addresses on trusted networks, so an address that it has only
    just got counts as untrusted. `host` is the address on which it listens.
    """

    def __init__(self, host: str, folder: Path, answers: Callable[[], Sequence[Answer]]) -> None:
        self._host = host
        self._folder = folder
        self._own = OwnTrust(folder)
        self._answers = answers
        self.nearby = NearbyNetworks(())
        self.foreign: tuple[NearbyNetwork, ...] = ()  # The untrusted networks, except for VPNs.
        self.of_farm = frozenset[str]()
        self._distrusted = frozenset[str]()
        self.hosting = Hosting(can_travel=True)
        self._safe_addresses = frozenset[str]()
        self._stays: dict[Link, _Stay] = {}
        # Caches, for each remote host, the local address at which its route begins.
        self._own_ends: dict[str, str] = {}
        self._met: set[str] = set()  # The hosts that were met since the networks last changed.
        self._looked_s = -math.inf
        self._looked_ms = 0
        self._looking = asyncio.Lock()
        self._listeners: list[Callable[[], None]] = []

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` when the networks or their trust change; it must be quick."""
        self._listeners.append(listener)

    async def load(self) -> None:
        """Load the stored trust, and read this machine's networks for the first time."""
        self.hosting = await asyncio.to_thread(_find_hosting, self._folder)
        await self._own.load()
        self._looked_s, self._looked_ms = clock.steady_s(), clock.now_ms()
        nearby = await asyncio.to_thread(networks.find_nearby_networks)
        for link in nearby.links():
            # A network that is present at the node's start counts as long established. A link-local
            # one does not: at a login, DHCP may still be under way there.
            if not link.interface.is_link_local_ipv6:
                self._stays[link] = _Stay(-math.inf)
        await self._take_in(nearby)

    async def for_new_farm(self) -> frozenset[str]:
        """Return the ids of the networks that a farm which this node founds trusts."""
        await self.look()  # Some networks may have come up since the node's start.
        return self._own.network_ids or frozenset()

    def follow_farm(self, network_ids: Iterable[str]) -> None:
        self.of_farm = frozenset(network_ids)
        self.update()

    def distrust(self, network_ids: Iterable[str]) -> None:
        self._distrusted = frozenset(network_ids)
        # The farm's tables record a withdrawal, too, but are replaced if the node joins another.
        self._own.withdraw(self._distrusted)
        self.update()

    async def note_choice(self, network_ids: Iterable[str]) -> None:
        """Record that a person has trusted these networks through this node, here and now."""
        await self.look(FRESH_S)
        chosen = frozenset(network_ids)
        for link, stay in self._stays.items():
            if link.network_id in chosen:
                self._store(link, stay)
        await self._take_in(self.nearby)

    def _store(self, link: Link, stay: _Stay) -> None:
        stay.is_vouched_for = True
        self._own.add([link.network_id])

    async def ask_system(self) -> None:
        """Ask Windows which of the undecided networks it calls private. That takes seconds."""
        stays = {link: one for link, one in self._stays.items() if one.verdict is Verdict.UNDECIDED}
        if stays and (private := await asyncio.to_thread(adapters_called_private)):
            await self.look()  # The answer may be about another network, which has a new stay.
            for link, stay in stays.items():
                stay.is_called_private = link.interface.adapter in private
            self.update()

    def trusts(self, network_id: str | None) -> bool:
        """Return whether the farm is open on one of this machine's present networks."""
        # Two cards in one network share a network id, which is trusted if either card's link is.
        stays = (one for link, one in self._stays.items() if link.network_id == network_id)
        return network_id == DIRECT_LINK or any(one.verdict.is_open for one in stays)

    def note_meeting(self, node: NodeId, host: str) -> None:
        """Remember on which network this node has first met another one, at the address `host`."""
        own_end = self.own_end_towards(host)
        links = (one for one in self._stays if one.interface.address == own_end)
        if (link := next((one for one in links if one.leads_to(host)), None)) is not None:
            self._own.met_on.setdefault(format_id(node), link.network_id)

    def forget_meeting(self, node: NodeId) -> None:
        self._own.met_on.pop(format_id(node), None)

    def has_joined_on_withdrawn(self, node: NodeId, network_id: str) -> bool:
        return (
            network_id in self._distrusted and self._own.met_on.get(format_id(node)) == network_id
        )

    def undecided_network_of(self, host: str) -> NearbyNetwork | None:
        """Return the network that has the IP address `host`, if a person must decide on it."""
        for link, stay in self._stays.items():
            is_undecided = stay.verdict is Verdict.UNDECIDED and not self.trusts(link.network_id)
            if is_undecided and link.leads_to(host):
                return _shown(link)
        return None

    def away_from_home(self) -> tuple[NearbyNetwork, ...]:
        """Return the untrusted networks, if people may wonder why nobody can join.

        They do not while another card is open, or before they have decided on any network.
        """
        cards = [link for link in self.nearby.card_links() if not link.is_for_guests]
        is_open = any(self.trusts(link.network_id) for link in cards)
        is_closed = any(self._stays[link].verdict is Verdict.CLOSED for link in cards)
        return self.foreign if (self._chosen() or is_closed) and not is_open else ()

    def _chosen(self) -> frozenset[str]:
        return self.of_farm.union(self._own.network_ids or ())

    def is_safe(self, own_address: str) -> bool:
        """Return whether an IP address of this machine is on a trusted network."""
        return own_address in self._safe_addresses

    def is_foreign(self, host: str) -> bool:
        """Return whether the way to an IP address leads through a network that is not trusted."""
        own_end = self.own_end_towards(host)
        is_here = own_end == host.partition("%")[0] or own_end.startswith("127.")
        return not (is_here or self.is_safe(own_end))

    def is_in_vpn(self, host: str) -> bool:
        """Return whether an IP address lies inside a VPN.

        The route alone does not tell, as a VPN may also carry all traffic to the internet.
        """
        is_inside = private_network_of(host) or self.nearby.network_id_for(host)
        return bool(is_inside) and self.own_end_towards(host) in self.nearby.tunnels

    def may_be_guest(self, host: str) -> bool:
        """Return whether `host` may be a stranger even if the settings allow its address.

        A laptop may be in a hotel that uses the same range of addresses as the studio.
        """
        return self.hosting.can_travel and self.own_end_towards(host) not in self.nearby.tunnels

    def own_end_towards(self, host: str) -> str:
        """Return the local address at which the route to `host` begins; cached until `update`."""
        if host not in self._own_ends:
            self._own_ends[host] = own_end_towards(host)
        return self._own_ends[host]

    async def look_before_meeting(self, host: str) -> None:
        """Make sure that `is_foreign` is up to date for a new connection."""
        if host not in ("127.0.0.1", "::1"):
            await self.look(FRESH_S if host in self._met else 0.0)
            if len(self._met) < MAX_MET:
                self._met.add(host)

    async def look(self, max_age_s: float = 0.0) -> None:
        """Read the networks again, unless they were read within `max_age_s`.

        Callers that wait at the same time share one reading.
        """
        wanted_s = clock.steady_s() - max_age_s
        if self._looked_s > wanted_s:
            return
        async with self._looking:
            if self._looked_s <= wanted_s:
                began_s = clock.steady_s()
                silent = self.nearby.silent_routers
                nearby = await asyncio.to_thread(networks.find_nearby_networks, silent=silent)
                self._looked_s = began_s
                self._end_doubtful_stays()
                await self._take_in(nearby)

    def _end_doubtful_stays(self) -> None:
        """After a sleep, forget the stays on networks that only their addresses identify.

        The machine may have woken in another network that looks the same.
        """
        last_ms, self._looked_ms = self._looked_ms, clock.now_ms()
        if self._looked_ms - last_ms > ASLEEP_AFTER_MS:
            self._stays = {link: one for link, one in self._stays.items() if not link.is_ambiguous}

    async def _take_in(self, nearby: NearbyNetworks) -> None:
        self.update(nearby)
        await self._own.save()

    def update(self, nearby: NearbyNetworks | None = None) -> None:
        """Decide again which networks are trusted, and tell the listeners of any change.

        This is needed after the networks were read, and when a member has come or gone.
        """
        before = self.nearby, self._safe_addresses, self.foreign
        self.nearby = nearby = nearby or self.nearby
        self._follow_stays()
        answers = self._answers()
        for link, stay in self._stays.items():
            self._judge(link, stay, answers)
        if any(map(self._is_a_place, nearby.card_links())):
            self._own.add(())  # No later network is the first one.
        safe, foreign = set[str](), list[NearbyNetwork]()
        for adapter in nearby.adapters:
            is_served = self._host in ALL_INTERFACES or self._host in adapter.addresses
            if any(map(self._is_open, adapter.links)):
                safe |= adapter.addresses
            elif is_served and adapter.addresses.isdisjoint(nearby.tunnels):
                foreign += (_shown(one) for one in adapter.links if not self.trusts(one.network_id))
        self._safe_addresses, self.foreign = frozenset(safe), tuple(dict.fromkeys(foreign))
        self._own_ends.clear()
        if (self.nearby, self._safe_addresses, self.foreign) != before:
            self._met.clear()
            for listener in self._listeners:
                listener()

    def _follow_stays(self) -> None:
        """End the stays on networks that are gone, and begin those on new ones."""
        stays, links = self._stays, self.nearby.links()
        # The router of the first network may answer only after a while.
        silent = (link for link in stays if link.has_router and not link.is_identified)
        first = {link.interface for link in silent if stays[link].is_first}
        self._stays = {link: stays.get(link) or _Stay(self._looked_s) for link in links}
        for link, stay in self._stays.items():
            stay.is_first |= self._own.network_ids is None or link.interface in first

    def _judge(self, link: Link, stay: _Stay, answers: Iterable[Answer]) -> None:
        # Signs from before this stay do not count, as connections of the previous network seem
        # alive for a while.
        heard = [
            one
            for one in answers
            if one.own_host == link.interface.address and one.heard_s > stay.since_s
            if link.leads_to(one.host)
        ]
        has_witness = any(one.confirms for one in heard)
        # From now on the trust depends on that member's answers: if it falls silent, this machine
        # may have left the network.
        stay.is_vouched_for &= not has_witness
        situation = Situation(
            link=link,
            hosting=self.hosting,
            chosen=self._chosen(),
            withdrawn=self._distrusted,
            is_first=stay.is_first,
            is_confirmed=has_witness or stay.is_vouched_for,
            has_joined=any(one.is_named for one in heard),
            is_called_private=stay.is_called_private,
        )
        stay.verdict = row_for(situation).verdict
        if stay.verdict is Verdict.OPEN_FROM_NOW_ON and self._is_a_place(link):
            self._store(link, stay)

    def _is_a_place(self, link: Link) -> bool:
        """Return whether a network is worth remembering; a card that waits for DHCP is on none."""
        is_passing = link.interface.network.is_link_local or not self._has_settled(link)
        return not (is_passing or link.is_for_guests)

    def _has_settled(self, link: Link) -> bool:
        return self._looked_s - self._stays[link].since_s >= link.settling_s

    def _is_open(self, link: Link) -> bool:
        return self._has_settled(link) and self.trusts(link.network_id)


def _shown(link: Link) -> NearbyNetwork:
    interface = link.interface
    return NearbyNetwork(
        interface.name, str(interface.network), link.network_id, link.is_ambiguous, link.is_public
    )


def _find_hosting(folder: Path) -> Hosting:
    """Find out whether this node runs on a laptop or in a container. Blocks."""
    return Hosting(
        can_travel=machine_facts(folder, ()).can_travel,
        has_container_network=hosting.has_container_network(),
    )
