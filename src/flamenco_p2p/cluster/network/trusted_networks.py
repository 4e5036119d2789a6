"""Follow this machine's networks, and tell whether an address is reached by an untrusted one."""

import asyncio
import logging
import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.cluster.network.own_trust import OwnTrust
from flamenco_p2p.config import ALL_INTERFACES, Config
from flamenco_p2p.farm.cluster import NearbyNetwork
from flamenco_p2p.rules.cluster import network_trust as rules
from flamenco_p2p.rules.cluster.members import DIRECT_LINK, is_trusted_network
from flamenco_p2p.rules.cluster.network_interfaces import Interface, private_network_of
from flamenco_p2p.system import hosting, networks
from flamenco_p2p.system.hardware import is_plugged_in
from flamenco_p2p.system.networks import NearbyNetworks, own_end_towards

log = logging.getLogger(__name__)

MAX_MET: Final = 4096
FRESH_S: Final = 1.0  # No machine moves to another network in less time.
# A running node reads its networks every ten seconds, so a gap this long means that it has slept.
ASLEEP_AFTER_MS: Final = 30_000


class Answer(NamedTuple):
    """Evidence that a member at the IP address `host` is connected with this machine.

    `own_host` is this machine's end of the connection, and `heard_s` when the member was last
    heard.
    """

    own_host: str
    host: str
    heard_s: float


@dataclass
class _Stay:
    """This machine's present stay on one network, which began at `since_s`.

    `is_vouched_for` is true if the network was given trust during this stay.
    """

    since_s: float
    is_vouched_for: bool = False


class TrustedNetworks:
    """Decides which of this machine's networks are trusted, so that an open farm is open there.

    A node trusts the networks in its farm's tables, and those of its own first start. People can
    withdraw the trust in both. The node keeps a list of its own addresses on trusted networks, so
    an address that it has only just got counts as untrusted.
    """

    def __init__(
        self, config: Config, folder: Path, answers: Callable[[], Sequence[Answer]]
    ) -> None:
        self._config = config
        self._own = OwnTrust(folder)
        self._answers = answers
        self.nearby = NearbyNetworks(())
        self.foreign: tuple[NearbyNetwork, ...] = ()  # The untrusted networks, except for VPNs.
        self.of_farm = frozenset[str]()
        self._distrusted = frozenset[str]()
        self._hosting = rules.Hosting()
        self._safe_addresses = frozenset[str]()
        self._stays: dict[rules.Link, _Stay] = {}
        self._is_trusted: dict[str, bool] = {}  # The keys are the ids of the present networks.
        # Caches, for each remote host, the local address at which its route begins.
        self._own_ends: dict[str, str] = {}
        self._met: set[str] = set()  # The hosts that were met since the networks last changed.
        self._looked_s = -math.inf
        self._looked_ms = 0
        self._looking = asyncio.Lock()
        self._listeners: list[Callable[[], None]] = []

    def may_close(self, interface: Interface) -> bool:
        """Return whether this node refuses strangers on an interface that is not trusted."""
        return self._hosting.closes_vpns if interface.is_tunnel else self._hosting.may_travel

    def listen(self, listener: Callable[[], None]) -> None:
        """Call `listener` when the networks or their trust change; it must be quick."""
        self._listeners.append(listener)

    async def load(self, *, is_new: bool, answered_at: Iterable[str]) -> None:
        """Load the stored trust, and read this machine's networks for the first time.

        `is_new` says that this node has never run before. `answered_at` has the IP addresses at
        which members have answered so far.
        """
        self._hosting = await asyncio.to_thread(_find_hosting, self._config)
        await self._own.load(answered_at)
        self._looked_s, self._looked_ms = clock.steady_s(), clock.now_ms()
        nearby = await asyncio.to_thread(networks.find_nearby_networks)
        for link in nearby.links():
            # A network that is present at the node's start counts as long established. A link-local
            # one does not: at a login, DHCP may still be under way there.
            if not link.interface.is_link_local_ipv6:
                self._stays[link] = _Stay(-math.inf)
        if self._own.network_ids is None and is_new:
            self._trust_unasked(nearby.card_links())
        await self._take_in(nearby)

    async def trust_for_new_farm(self) -> frozenset[str]:
        """Trust the networks on which this machine is now, and return their ids.

        They are read again, as some may have come up since the node's start.
        """
        await self.look()
        self._trust_unasked(self.nearby.card_links())
        await self._take_in(self.nearby)
        return self.nearby.network_ids()

    def _trust_unasked(self, links: Sequence[rules.Link]) -> None:
        self._own.add(link.network_id for link in links)
        for link in links:
            self._stays.setdefault(link, _Stay(self._looked_s)).is_vouched_for = True

    def _keep_trust_of_desktop(self, nearby: NearbyNetworks) -> None:
        """Trust the first networks that a desktop sees after an update from an older version.

        Unlike a laptop, a desktop is updated where it is used. At a login, its network may come up
        a little after the node's start.
        """
        links = [link for link in nearby.card_links() if link.network_id != DIRECT_LINK]
        if self._own.network_ids is None and links and not self._hosting.has_battery:
            self._report_kept(links)
            self._trust_unasked(links)

    def _keep_trust_after_answer(self, link: rules.Link, host: str) -> None:
        before = self._own.former_use
        self._own.former_use = before.after_answer(link, host)
        if self._own.former_use != before:
            self._report_kept([link])
            self._own.add([link.network_id])

    def _report_kept(self, links: Iterable[rules.Link]) -> None:
        for link in links:
            if link.network_id not in {DIRECT_LINK, *self._chosen(), *self._distrusted}:
                log.warning(
                    "The farm stays open on %s (%s). If that network is not yours, press "
                    "“Stop trusting” under Settings on the farm's page.",
                    link.interface.network, link.interface.name,
                )  # fmt: skip

    def follow_farm(self, network_ids: Iterable[str]) -> None:
        self.of_farm = frozenset(network_ids)
        self.update()

    def distrust(self, network_ids: Iterable[str]) -> None:
        self._distrusted = frozenset(network_ids)
        self._own.withdraw(self._distrusted)
        self.update()

    async def note_choice(self, network_ids: Iterable[str]) -> None:
        """Record that a person has trusted these networks through this node, here and now."""
        await self.look(FRESH_S)
        chosen = frozenset(network_ids)
        for link, stay in self._stays.items():
            stay.is_vouched_for |= link.network_id in chosen
        # A person has now chosen these networks, so they no longer count as trusted unasked.
        self._own.withdraw(chosen & self.of_farm)
        self.update()

    def trusts(self, network_id: str | None) -> bool:
        is_chosen = is_trusted_network(network_id, self._chosen() - self._distrusted)
        return self._is_trusted.get(network_id or "", is_chosen)

    def _chosen(self) -> frozenset[str]:
        return self.of_farm.union(self._own.network_ids or ())

    def trusted_unasked(self, *, is_unused: bool) -> tuple[NearbyNetwork, ...]:
        """Return the present networks that this node trusts unasked, for a person to confirm.

        A network on which another member answers is left out. Once the farm is in use, only a
        laptop asks, as only it may be in a café.
        """
        if not (is_unused or self._hosting.has_battery):
            return ()
        own = (self._own.network_ids or frozenset()) - {DIRECT_LINK}
        return tuple(
            _shown(link)
            for link in self.nearby.card_links()
            if link.network_id in own and self.trusts(link.network_id)
            if self.may_close(link.interface) and not self._members_on(link, self._answers())
        )

    def is_safe(self, own_address: str) -> bool:
        """Return whether an IP address of this machine is on a trusted network."""
        return own_address in self._safe_addresses

    def is_foreign(self, host: str) -> bool:
        """Return whether the way to an IP address leads through a network that is not trusted."""
        if not self._hosting.closes_vpns:
            return False
        own_end = self.own_end_towards(host)
        if own_end == host.partition("%")[0] or own_end.startswith("127."):
            return False
        may_close = self._hosting.may_travel or own_end in self.nearby.tunnels
        return may_close and not self.is_safe(own_end)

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
        return self._hosting.has_battery and self.own_end_towards(host) not in self.nearby.tunnels

    def own_end_towards(self, host: str) -> str:
        """Return the local address at which the route to `host` begins; cached until `update`."""
        if host not in self._own_ends:
            self._own_ends[host] = own_end_towards(host)
        return self._own_ends[host]

    async def look_before_meeting(self, host: str) -> None:
        """Make sure that `is_foreign` is up to date for a new connection."""
        if not self._hosting.closes_vpns or host in ("127.0.0.1", "::1"):
            return
        # A server never changes its network, so it only needs to look for a new VPN.
        if self._hosting.may_travel or not self.nearby.is_on_card(own_end_towards(host)):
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
        self._keep_trust_of_desktop(nearby)
        self.update(nearby)
        await self._own.save()

    def update(self, nearby: NearbyNetworks | None = None) -> None:
        """Decide again which networks are trusted, and tell the listeners of any change.

        This is needed after the networks were read, and when a member has come or gone.
        """
        before = self.nearby, self._safe_addresses, self.foreign
        self.nearby = nearby = nearby or self.nearby
        stays = self._stays
        self._stays = {link: stays.get(link) or _Stay(self._looked_s) for link in nearby.links()}
        self._is_trusted, answers = {}, self._answers()
        # Two cards in one network share a network id, which is trusted if either card's link is.
        for link in self._stays:
            is_trusted = self._judge(link, answers) or self._is_trusted.get(link.network_id, False)
            self._is_trusted[link.network_id] = is_trusted
        safe, foreign = set[str](), list[NearbyNetwork]()
        for adapter in nearby.adapters:
            if any(map(self._is_open, adapter.links)):
                safe |= adapter.addresses
            elif self._hosting.may_travel and adapter.addresses.isdisjoint(nearby.tunnels):
                foreign += (_shown(one) for one in adapter.links if not self.trusts(one.network_id))
        self._safe_addresses, self.foreign = frozenset(safe), tuple(dict.fromkeys(foreign))
        self._own_ends.clear()
        if (self.nearby, self._safe_addresses, self.foreign) != before:
            self._met.clear()
            for listener in self._listeners:
                listener()

    def _judge(self, link: rules.Link, answers: Iterable[Answer]) -> bool:
        """Return whether a link is trusted, after taking note of the members that answer on it."""
        stay, members = self._stays[link], self._members_on(link, answers)
        for host in members:
            self._keep_trust_after_answer(link, host)
            # From now on the trust depends on this member's answers: if it falls silent, this
            # machine may have left the network.
            stay.is_vouched_for = False
        is_confirmed = bool(members) or stay.is_vouched_for or not self._hosting.may_travel
        return rules.is_trusted(link, self._chosen(), self._distrusted, is_confirmed=is_confirmed)

    def _members_on(self, link: rules.Link, answers: Iterable[Answer]) -> list[str]:
        """Return the addresses of the members heard on a network since this machine entered it.

        Earlier signs do not count, as connections of the previous network seem alive for a while.
        """
        since_s = self._stays[link].since_s if link in self._stays else math.inf
        return [
            one.host
            for one in answers
            if one.own_host == link.interface.address and one.heard_s > since_s
            if link.leads_to(one.host)
        ]

    def _is_open(self, link: rules.Link) -> bool:
        has_settled = self._looked_s - self._stays[link].since_s >= link.settling_s
        return has_settled and self.trusts(link.network_id)


def _shown(link: rules.Link) -> NearbyNetwork:
    interface = link.interface
    return NearbyNetwork(interface.name, str(interface.network), link.network_id, link.is_ambiguous)


def _find_hosting(config: Config) -> rules.Hosting:
    """Find out how this node runs: on a laptop, as a service, or in a container. Blocks."""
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
