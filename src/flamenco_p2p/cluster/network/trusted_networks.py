"""Follow this machine's networks, and tell whether an address lies beyond a foreign one."""

from __future__ import annotations

import asyncio
import logging
import math
from collections.abc import Callable, Iterable, Set
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.cluster.network.addresses import own_end_towards
from flamenco_p2p.config import ALL_INTERFACES, Config
from flamenco_p2p.farm.cluster import ForeignNetwork
from flamenco_p2p.rules.cluster import network_trust as rules
from flamenco_p2p.rules.cluster.members import DIRECT_LINK, is_trusted_network
from flamenco_p2p.system import hosting, networks
from flamenco_p2p.system.background import ProblemLog
from flamenco_p2p.system.disk import read_json, write_atomically
from flamenco_p2p.system.hardware import is_plugged_in
from flamenco_p2p.system.networks import NearbyNetworks

log = logging.getLogger(__name__)

FILE_NAME: Final = "first-networks.json"
MAX_MET: Final = 4096
FRESH_S: Final = 1.0  # no machine enters another network faster


class TrustedNetworks:
    """A node trusts the networks in its farm's tables, and those of its own first start.

    People can withdraw the trust in both. The node lists its own addresses that are safe, so an
    address that it has only just got is foreign.
    """

    def __init__(self, config: Config, folder: Path) -> None:
        self._config = config
        self._path = folder / FILE_NAME
        self.nearby = NearbyNetworks(())
        self.foreign: tuple[ForeignNetwork, ...] = ()
        self.of_farm = frozenset[str]()
        self._distrusted = frozenset[str]()
        self._first: frozenset[str] | None = None
        self._member_addresses: Set[str] = frozenset()
        self._hosting = rules.Hosting()
        self._safe_addresses = frozenset[str]()
        self._seen_since_s: dict[rules.Link, float] = {}
        self._verdicts: dict[str, bool] = {}  # whether a host is foreign, since the last look
        self._met: set[str] = set()  # the hosts since the last change
        self._looked_s = -math.inf
        self._looking = asyncio.Lock()
        self._listeners: list[Callable[[], None]] = []

    @property
    def may_close(self) -> bool:
        """Whether this node closes on foreign networks at all; a server does not."""
        return self._hosting.may_travel

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` when the networks or their trust change; it must be quick."""
        self._listeners.append(listener)

    async def load(self, *, is_new: bool, member_addresses: Set[str]) -> None:
        """Take the first look. `is_new`: this node has never run before."""
        self._hosting = await asyncio.to_thread(_find_hosting, self._config)
        self._first = await asyncio.to_thread(read_json, self._path, frozenset[str], warns=True)
        self._member_addresses, self._looked_s = member_addresses, clock.steady_s()
        nearby = await asyncio.to_thread(networks.find_nearby_networks)
        if self._first is None and is_new:
            await self._keep_as_first(nearby.links())
        await self._adopt_after_update(nearby)
        self._seen_since_s = dict.fromkeys(nearby.links(), -math.inf)
        self._update(nearby)

    async def _adopt_after_update(self, nearby: NearbyNetworks) -> None:
        """Keep the farm open where it was in use. At a login, the network may come a bit later."""
        links = [link for link in nearby.links() if link.fingerprint != DIRECT_LINK]
        if self._first is not None or not links:
            return
        if self._hosting.has_battery:
            links = [*rules.networks_in_use(links, self.of_farm, self._member_addresses)]
        for link in links:
            if link.fingerprint not in self.of_farm:
                log.warning(
                    "The farm stays open on %s. If that network is not yours, press "
                    "“Stop trusting” under Settings on the farm's page.",
                    link.interface.network,
                )
        await self._keep_as_first(links)

    async def _keep_as_first(self, links: Iterable[rules.Link]) -> None:
        self._first = frozenset(link.fingerprint for link in links)
        content = msgspec.json.encode(sorted(self._first))
        with ProblemLog(log, f"Cannot write {self._path}").catching():
            await asyncio.to_thread(write_atomically, self._path, content, private=True)

    def follow_farm(self, fingerprints: Iterable[str]) -> None:
        self.of_farm = frozenset(fingerprints)
        self._update(self.nearby)

    def distrust(self, fingerprints: Iterable[str]) -> None:
        self._distrusted = frozenset(fingerprints)
        self._update(self.nearby)

    def trusts(self, fingerprint: str | None) -> bool:
        return is_trusted_network(fingerprint, self._trusted())

    def _trusted(self) -> frozenset[str]:
        return self.of_farm.union(self._first or ()) - self._distrusted

    def is_safe(self, own_address: str) -> bool:
        """Return whether this machine has an address on a trusted network."""
        return own_address in self._safe_addresses

    def is_foreign(self, host: str) -> bool:
        """Return whether the way to an IP address leads through a network that is not trusted."""
        if not self._hosting.may_travel:
            return False
        if host not in self._verdicts:
            own_end = own_end_towards(host)
            is_here = own_end == host.partition("%")[0] or own_end.startswith("127.")
            self._verdicts[host] = not is_here and not self.is_safe(own_end)
        return self._verdicts[host]

    async def look_before_meeting(self, host: str) -> None:
        """Make sure that `is_foreign` is up to date for a new connection."""
        if self._hosting.may_travel and host not in ("127.0.0.1", "::1"):
            await self.look(FRESH_S if host in self._met else 0.0)
            if len(self._met) < MAX_MET:
                self._met.add(host)

    async def look(self, max_age_s: float = 0.0) -> None:
        """Read the networks again, unless the last look is recent. Callers share one look."""
        wanted_s = clock.steady_s() - max_age_s
        if self._looked_s > wanted_s:
            return
        async with self._looking:
            if self._looked_s <= wanted_s:
                began_s = clock.steady_s()
                silent = self.nearby.silent_routers
                nearby = await asyncio.to_thread(networks.find_nearby_networks, silent=silent)
                await self._adopt_after_update(nearby)
                self._looked_s = began_s
                self._update(nearby)

    def _update(self, nearby: NearbyNetworks) -> None:
        before = self.nearby, self._safe_addresses, self.foreign
        now_s, trusted = self._looked_s, self._trusted()
        since_s = {link: self._seen_since_s.get(link, now_s) for link in nearby.links()}
        safe, foreign = set(nearby.tunnels), list[ForeignNetwork]()
        for adapter in nearby.adapters:
            if any(rules.is_open(link, trusted, now_s - since_s[link]) for link in adapter.links):
                safe |= adapter.addresses
            elif self._hosting.may_travel:
                foreign += (
                    _shown(one) for one in adapter.links if not self.trusts(one.fingerprint)
                )
        self.nearby, self._seen_since_s = nearby, since_s
        self._safe_addresses, self.foreign = frozenset(safe), tuple(dict.fromkeys(foreign))
        self._verdicts.clear()
        if (self.nearby, self._safe_addresses, self.foreign) != before:
            self._met.clear()
            for listener in self._listeners:
                listener()


def _shown(link: rules.Link) -> ForeignNetwork:
    return ForeignNetwork(link.interface.name, str(link.interface.network), link.fingerprint)


def _find_hosting(config: Config) -> rules.Hosting:
    """Return how this node runs. Blocks."""
    at_boot = hosting.is_system_service()
    if not at_boot and not config.started_by_hand:
        from flamenco_p2p.autostart import switch

        at_boot = switch.read_state().at_boot
    return rules.Hosting(
        has_fixed_host=config.host not in ALL_INTERFACES,
        has_battery=is_plugged_in() is not None,
        has_network_card=hosting.sees_network_card(),
        in_container=hosting.uses_container_network(),
        starts_at_boot=at_boot,
        is_temporary=config.temporary,
    )
