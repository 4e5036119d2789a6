"""Recognise the networks of a machine, and decide on which of them an open farm is open.

A fingerprint tells networks with the same addresses apart: it consists of the router's hardware
address and the network's prefix. A network without a router is a direct link, and always trusted.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable, Iterator, Sequence, Set
from typing import Final

from msgspec import Struct

from flamenco_p2p.rules.cluster.members import DIRECT_LINK
from flamenco_p2p.rules.cluster.network_interfaces import Interface, parse_ip
from flamenco_p2p.rules.cluster.routers import HardwareAddresses

SETTLING_S: Final = 3.0
"""A machine that enters a network has its address before it knows the router."""

_UNKNOWN_ROUTER: Final = "?"  # up to version 0.3.0, Windows and macOS knew no router
_PUBLIC_IPV6: Final = ipaddress.ip_network("2000::/3")
_TEREDO: Final = ipaddress.ip_network("2001::/32")


class Link(Struct, frozen=True):
    """A network to which an interface leads. `is_identified`: its router has answered."""

    interface: Interface
    fingerprint: str
    is_identified: bool = False


class Adapter(Struct, frozen=True):
    """A network card with all its IP addresses. It is trusted if one of its `links` is."""

    addresses: frozenset[str]
    links: tuple[Link, ...]


def describe_adapters(
    interfaces: Iterable[Interface], routers: HardwareAddresses | None
) -> tuple[Adapter, ...]:
    """Return the adapters with these addresses. `routers`: None if they are unknown."""
    by_name: dict[str, list[Interface]] = {}
    for each in interfaces:
        by_name.setdefault(each.adapter, []).append(each)
    return tuple(
        Adapter(frozenset(each.address for each in own), _links_of(own, routers))
        for own in by_name.values()
    )


def _links_of(own: Sequence[Interface], routers: HardwareAddresses | None) -> tuple[Link, ...]:
    """Prefer IPv4, as providers change the prefixes of IPv6."""
    # A card has its link-local IPv6 address before it knows anything about the network.
    usable = [each for each in own if not (each.is_ipv6 and each.network.is_link_local)]
    links = [_link_of(each, routers) for each in usable]
    routed = [link for link in links if link.fingerprint != DIRECT_LINK] or links
    return tuple([link for link in routed if not link.interface.is_ipv6] or routed)


def _link_of(interface: Interface, routers: HardwareAddresses | None) -> Link:
    network, ip = interface.network, parse_ip(interface.address)
    known = [one for one in routers or () if (":" in one.address) == interface.is_ipv6]
    own = [one for one in known if one.interface in (interface.name, interface.adapter)]
    shared = [one for one in known if parse_ip(one.address) in network]
    if routers and (found := own or shared):
        hardware = routers[found[0]]
        return Link(interface, f"{hardware or found[0].address} {network}", bool(hardware))
    if routers is None or (ip in _PUBLIC_IPV6 and ip not in _TEREDO):
        return Link(interface, f"{_UNKNOWN_ROUTER} {network}")
    return Link(interface, DIRECT_LINK)


def is_open(link: Link, trusted: Set[str], age_s: float) -> bool:
    """Return whether strangers may use an open farm on a link that has looked so for `age_s`."""
    is_certain = link.is_identified or age_s >= SETTLING_S
    return is_certain and (link.fingerprint == DIRECT_LINK or link.fingerprint in trusted)


def networks_in_use(links: Iterable[Link], trusted: Set[str], members: Set[str]) -> Iterator[Link]:
    """Yield the links on which a laptop's farm was in use before its update.

    The laptop may be updated in a café. `members`: the IP addresses of the farm's other machines.
    """
    for link in links:
        network = link.interface.network
        has_member = any(parse_ip(member) in network for member in members)
        if has_member or f"{_UNKNOWN_ROUTER} {network}" in trusted:
            yield link


class Hosting(Struct, frozen=True, kw_only=True):
    """How a node runs. `has_fixed_host`: it serves on one address that a person has chosen."""

    has_fixed_host: bool = False
    has_battery: bool = False
    has_network_card: bool = True  # a real one; a container sees it only in its host's network
    in_container: bool = False
    starts_at_boot: bool = False
    is_temporary: bool = False

    @property
    def may_travel(self) -> bool:
        """Whether a new router may mean a foreign network. On a server, nobody could say no."""
        if self.has_fixed_host or (self.in_container and not self.has_network_card):
            return False
        return self.has_battery or not (
            self.in_container or self.starts_at_boot or self.is_temporary
        )
