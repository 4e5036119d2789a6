"""Recognise the networks of a machine.

A network id tells networks with the same addresses apart: it consists of the router's hardware
address and the network's prefix. A VPN's id has this machine's own address in it. Public addresses
and IPv6 prefixes are unique by themselves. Any other network is *ambiguous*: a café may look the
same.
"""

from collections.abc import Iterable, Sequence
from string import digits
from typing import Final

from msgspec import Struct, structs

from flamenco_p2p.rules.cluster.network_interfaces import Interface, is_private, parse_ip
from flamenco_p2p.rules.cluster.routers import HardwareAddresses

DIRECT_LINK: Final = "direct"
"""The network id of this machine itself. Farms have also stored it for cables without a router."""

_SETTLING_S: Final = 3.0
_WAITING_FOR_DHCP_S: Final = 10.0

_NO_ROUTER: Final = "?"
# The mark in its id keeps a public subnet from matching an id that was stored unasked.
_PUBLIC: Final = "public "


class Link(Struct, frozen=True):
    """A network to which an interface leads.

    It `is_identified` if the hardware address of its router is known.
    """

    interface: Interface
    network_id: str
    has_router: bool = False
    is_identified: bool = False

    @property
    def is_public(self) -> bool:
        return self.network_id.startswith(_PUBLIC)

    @property
    def is_for_guests(self) -> bool:
        """Whether only this machine's containers or virtual machines are in this network."""
        return self.interface.leads_to_guests and not self.has_router

    @property
    def is_ambiguous(self) -> bool:
        """Whether many other networks have the same network id, so that the id proves nothing.

        A routable IPv6 prefix is unique, even without an identified router.
        """
        interface = self.interface
        if self.is_identified or self.is_public or interface.is_tunnel:
            return False
        return not interface.is_ipv6 or interface.is_link_local_ipv6

    @property
    def settling_s(self) -> float:
        """For how many seconds after this network has appeared the farm stays closed on it.

        DHCP sets a machine's address before its router, and until then the network may look like a
        trusted one without a router.
        """
        if self.is_identified or self.interface.is_tunnel:
            return 0.0
        return _WAITING_FOR_DHCP_S if self.interface.is_link_local_ipv6 else _SETTLING_S

    def leads_to(self, host: str) -> bool:
        """Return whether `host` is in this network itself, and not behind a router.

        The route to `host` must begin at this interface.
        """
        # A mesh VPN gives each machine a single address, so a tunnel's prefix says nothing.
        return self.interface.is_tunnel or parse_ip(host) in self.interface.network


class Adapter(Struct, frozen=True):
    """A network card or a tunnel with its IP addresses. It is trusted if one of its `links` is."""

    addresses: frozenset[str]
    links: tuple[Link, ...]


def describe_adapters(
    interfaces: Iterable[Interface], routers: HardwareAddresses | None
) -> tuple[Adapter, ...]:
    """Group a machine's IP addresses by adapter, and identify each adapter's networks.

    `routers` has the hardware addresses of the routers; it is None if they cannot be read.
    """
    by_name: dict[str, list[Interface]] = {}
    for each in interfaces:
        by_name.setdefault(each.adapter, []).append(each)
    everything = [each for own in by_name.values() for each in own]
    # A card has its link-local IPv6 address before it knows anything about the network.
    usable = {each for each in everything if not each.is_link_local_ipv6}
    if all(each.is_tunnel for each in usable):
        usable |= {each for each in everything if not each.is_tunnel}
    return tuple(
        Adapter(
            frozenset(each.address for each in own),
            _most_telling([_link_of(each, routers) for each in own if each in usable]),
        )
        for own in by_name.values()
    )


def _most_telling(links: Sequence[Link]) -> tuple[Link, ...]:
    """Return those of an adapter's networks that identify its place best.

    Networks with a router are best, and then IPv4, as providers change the prefixes of IPv6.
    """
    best = [link for link in links if link.has_router] or links
    best = [link for link in best if not link.interface.is_ipv6] or best
    # All addresses of a card have the same neighbours: a rented server may have a private address
    # beside its public one. A home, though, has public IPv6 addresses behind its router.
    deciding = (link.interface for link in links if link in best or not link.interface.is_ipv6)
    if all(one.is_tunnel or is_private(one.address) for one in deciding):
        return tuple(best)
    return tuple(structs.replace(one, network_id=_PUBLIC + one.network_id) for one in best)


def _link_of(interface: Interface, routers: HardwareAddresses | None) -> Link:
    network, ip = interface.network, parse_ip(interface.address)
    # The number in a tunnel's name is dropped, as it depends on the order in which VPNs connect.
    if interface.is_tunnel:
        kind = interface.adapter.rstrip(digits)
        return Link(interface, f"vpn {kind} {ip}/{interface.prefix}")
    known = [one for one in routers or () if (":" in one.address) == interface.is_ipv6]
    found = [one for one in known if one.interface in (interface.name, interface.adapter)]
    # The routing table may list the router under another network card in the same network.
    if not (found or interface.is_link_local_ipv6):
        found = [one for one in known if parse_ip(one.address) in network]
    if routers and found:
        hardware = routers[found[0]]
        network_id = f"{hardware or found[0].address} {network}"
        return Link(interface, network_id, has_router=True, is_identified=bool(hardware))
    return Link(interface, f"{_NO_ROUTER} {network}")


def names_router(network_id: str) -> bool:
    return network_id != DIRECT_LINK and _NO_ROUTER not in network_id
