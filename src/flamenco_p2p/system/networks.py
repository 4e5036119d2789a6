"""This machine's host names, addresses and networks."""

import asyncio
import ipaddress
import socket
from collections.abc import Iterable, Iterator, Set
from contextlib import suppress
from typing import Final
from urllib.parse import urlsplit

import psutil
from msgspec import Struct, structs

from flamenco_p2p import clock
from flamenco_p2p.rules.cluster import network_interfaces as rules
from flamenco_p2p.rules.cluster.media import medium_of
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.network_links import DIRECT_LINK, Adapter, Link, describe_adapters
from flamenco_p2p.rules.cluster.routers import Router
from flamenco_p2p.system.media import find_media
from flamenco_p2p.system.routers import find_routers

Network = ipaddress.IPv4Network | ipaddress.IPv6Network

REFRESH_S: Final = 10.0
REFRESH_FOR_STRANGER_S: Final = 1.0  # this machine may have just moved to its network
NAME_SERVER_S: Final = 1.0
_BEYOND_ROUTER: Final = "192.0.2.1"  # reserved for documentation, so no network has it


class Networks:
    """The networks of this machine, updated every ten seconds."""

    def __init__(self) -> None:
        self._networks: list[Network] = []
        self._own: frozenset[str] = frozenset()
        self._answers: dict[str, bool] = {}
        self._looked_s = float("-inf")

    def has(self, address: str) -> bool:
        """Return whether an address belongs to this machine or to one of its networks."""
        self._refresh(REFRESH_S if self._answers.get(address) else REFRESH_FOR_STRANGER_S)
        if (is_near := self._answers.get(address)) is None:
            ip = rules.parse_ip(address)
            is_near = ip.is_loopback or ip.is_link_local or any(ip in n for n in self._networks)
            self._answers[address] = is_near
        return is_near

    def is_own(self, address: str) -> bool:
        self._refresh(REFRESH_S)
        return address in self._own

    def _refresh(self, after_s: float) -> None:
        if (now_s := clock.steady_s()) - self._looked_s > after_s:
            self._networks, self._answers, self._looked_s = own_networks(), {}, now_s
            self._own = frozenset(text.partition("%")[0] for _, text, _ in _ip_addresses())


def own_networks() -> list[Network]:
    return [_interface(*one).network for one in _ip_addresses() if one[2]]


def interfaces() -> tuple[Interface, ...]:
    """Return the addresses of all interfaces. Blocks; raises `OSError`."""
    return rules.usable_addresses(_all_interfaces())


def addresses() -> tuple[tuple[str, str], ...]:
    """Return (interface, IP address) of all active interfaces. Blocks; raises `OSError`."""
    up = _active_names()
    return tuple((name, text) for name, text, _ in _ip_addresses() if name in up)


def _all_interfaces() -> Iterator[Interface]:
    found, up = psutil.net_if_addrs(), _active_names()
    cards = {name for name in found if any(one.family == psutil.AF_LINK for one in found[name])}
    plain = [
        _interface(name, one.address, one.netmask)
        for name in sorted(found)
        for one in found[name]
        if one.family in (socket.AF_INET, socket.AF_INET6)
    ]
    told = find_media({each.address: each.name for each in plain if each.name in up})
    for each in plain:
        is_card = each.loopback or not cards.isdisjoint((each.name, each.adapter))
        medium = medium_of(each.name, told.get(each.name), has_hardware_address=is_card)
        yield structs.replace(each, up=each.name in up, medium=medium)


def _interface(name: str, address: str, netmask: str | None) -> Interface:
    usual = 64 if ":" in address else 32  # Windows tells no netmask of IPv6
    prefix = int(ipaddress.ip_address(netmask)).bit_count() if netmask else usual
    return Interface(name, address.partition("%")[0], prefix)


def _active_names() -> set[str]:
    return {name for name, state in psutil.net_if_stats().items() if state.isup}


def _ip_addresses() -> Iterator[tuple[str, str, str | None]]:
    """Yield interface, address and netmask."""
    for name, found in psutil.net_if_addrs().items():
        for address in found:
            if address.family in (socket.AF_INET, socket.AF_INET6):
                yield name, address.address, address.netmask


def url_for_others(host: str, own_url: str) -> str:
    """Return the best address of a node for other machines, without a slash at its end.

    `host`: what it listens on. `own_url`: its address on this machine.
    """
    try:
        found, chosen = addresses(), rules.select_interfaces(interfaces(), host)
    except OSError:
        return own_url
    port = urlsplit(own_url).port or 80
    urls = rules.node_urls(found, chosen, host, port, routed=own_end_towards(_BEYOND_ROUTER))
    return next(iter(urls), own_url).rstrip("/")


def own_end_towards(ip: str) -> str:
    """Return this machine's end of the route to an address; "" without one. Sends nothing."""
    with suppress(OSError, ValueError):
        found = socket.getaddrinfo(ip, 1, type=socket.SOCK_DGRAM, flags=socket.AI_NUMERICHOST)
        family, kind, _, _, address = found[0]  # it includes the zone of a link-local address
        with socket.socket(family, kind) as probe:
            probe.setblocking(False)
            probe.connect(address)
            return str(rules.parse_ip(probe.getsockname()[0]))
    return ""


class NearbyNetworks(Struct, frozen=True):
    seen: tuple[tuple[Interface, str], ...]  # the farm's interfaces, with their network ids
    tunnels: frozenset[str] = frozenset()  # this machine's addresses in VPNs
    adapters: tuple[Adapter, ...] = ()  # all but loopback
    silent_routers: frozenset[Router] = frozenset()

    def links(self) -> list[Link]:
        return [link for adapter in self.adapters for link in adapter.links]

    def card_links(self) -> list[Link]:
        """Return all links but those of VPNs."""
        return [link for link in self.links() if not link.interface.is_tunnel]

    def addresses(self) -> tuple[str, ...]:
        """Return the IP addresses at which other machines may reach this one."""
        near = (each.address for each, _ in self.seen if not each.loopback)
        return tuple(dict.fromkeys((*near, *sorted(one for one in self.tunnels if ":" not in one))))

    def network_id_for(self, host: str) -> str | None:
        """Return the network id of an IP address's network; this machine is a direct link."""
        ip = rules.parse_ip(host)
        if ip.is_loopback or any(str(ip) == each.address for each, _ in self.seen):
            return DIRECT_LINK
        # The links include VPNs and the networks of this machine's VMs, which it does not search.
        known = (*self.seen, *((link.interface, link.network_id) for link in self.links()))
        return next((network_id for each, network_id in known if ip in each.network), None)


def find_nearby_networks(host: str = "", silent: Set[Router] = frozenset()) -> NearbyNetworks:
    """Return the readable networks of a node that serves on `host`. Blocks for up to 0.3 s."""
    try:
        active = [each for each in _all_interfaces() if each.up]
    except OSError:
        return NearbyNetworks(())
    selected = rules.select_interfaces(rules.usable_addresses(active), host)
    outside = [each for each in active if not each.loopback]
    tunnels = frozenset(each.address for each in outside if each.is_tunnel)
    try:
        routers = find_routers((each for each in outside if not each.is_tunnel), silent)
    except OSError:
        routers = None
    adapters = describe_adapters(outside, routers)
    links = {link.interface: link.network_id for one in adapters for link in one.links}
    # A further address of a card is in the network by which that card is known.
    cards = {each.adapter: network_id for each, network_id in links.items()}
    seen = {each: links.get(each) or cards.get(each.adapter, DIRECT_LINK) for each in selected}
    if host in rules.ALL_INTERFACES:  # people must be able to trust every network with a router
        routed = (link for one in adapters for link in one.links if link.has_router)
        seen |= {link.interface: link.network_id for link in routed}
    unanswered = frozenset(one for one, hardware in (routers or {}).items() if not hardware)
    return NearbyNetworks(tuple(seen.items()), tunnels, adapters, unanswered)


async def host_names(others: Iterable[str]) -> frozenset[str]:
    """Return this machine's host names and `others`, without waiting for a slow name server."""
    names = {"", socket.gethostname(), *others}
    with suppress(TimeoutError):
        async with asyncio.timeout(NAME_SERVER_S):
            names.add(await asyncio.to_thread(socket.getfqdn))
    return frozenset(name.lower() for name in names)
