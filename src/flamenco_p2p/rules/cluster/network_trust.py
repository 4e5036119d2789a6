"""Recognise the networks of a machine, and decide on which of them an open farm is open.

A network id tells networks with the same addresses apart: it consists of the router's hardware
address and the network's prefix. A VPN's id has this machine's own address in it. A private cable
without a router is a direct link, and always trusted. An IPv6 prefix is unique by itself. Any other
network is *ambiguous*: a café may look the same, so it is trusted only while a member or a person
confirms it.
"""

import ipaddress
from collections.abc import Iterable, Sequence, Set
from string import digits
from typing import Final

from msgspec import Struct, structs

from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.members import DIRECT_LINK, is_trusted_network
from flamenco_p2p.rules.cluster.network_interfaces import Interface, parse_ip
from flamenco_p2p.rules.cluster.routers import HardwareAddresses

_SETTLING_S: Final = 3.0
_WAITING_FOR_DHCP_S: Final = 10.0

_UNKNOWN_ROUTER: Final = "?"
_PUBLIC_IPV6: Final = ipaddress.ip_network("2000::/3")


class Link(Struct, frozen=True):
    """A network to which an interface leads.

    It `is_identified` if the hardware address of its router is known.
    """

    interface: Interface
    network_id: str
    has_router: bool = False
    is_identified: bool = False

    @property
    def is_ambiguous(self) -> bool:
        """Whether many other networks have the same network id, so that the id proves nothing.

        A routable IPv6 prefix is unique, even without an identified router.
        """
        interface = self.interface
        if self.is_identified or self.network_id == DIRECT_LINK or interface.is_tunnel:
            return False
        return not interface.is_ipv6 or interface.is_link_local_ipv6

    @property
    def settling_s(self) -> float:
        """For how many seconds after this network has appeared the farm stays closed on it.

        DHCP sets a machine's address before its router, and a cable without a router would look
        like a direct link, which is always trusted.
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
    indirect = [link for link in links if link.network_id != DIRECT_LINK]
    best = [link for link in links if link.has_router] or indirect or links
    return tuple([link for link in best if not link.interface.is_ipv6] or best)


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
    is_private = ip.is_private and ip not in _PUBLIC_IPV6
    if routers is not None and is_private and interface.medium is Medium.CABLE:
        return Link(interface, DIRECT_LINK)
    return Link(interface, f"{_UNKNOWN_ROUTER} {network}")


def is_trusted(link: Link, chosen: Set[str], withdrawn: Set[str], *, is_confirmed: bool) -> bool:
    """Return whether strangers may use an open farm on the network `link`.

    `chosen` has the ids of the networks that have got trust, and `withdrawn` of those that have
    lost it. `is_confirmed` says that a member answers on the network, or that a person has trusted
    it since this machine has connected to it.
    """
    trusted = frozenset(chosen - withdrawn)
    if not link.is_ambiguous:
        return is_trusted_network(link.network_id, trusted)
    # Only the prefix is compared, as the stored id may have a router's address that is unknown now.
    is_known = any(one.endswith(f" {link.interface.network}") for one in trusted)
    return is_known and is_confirmed and link.network_id not in withdrawn


class FormerUse(Struct, frozen=True):
    """The addresses at which members had answered before this node was updated.

    Older versions trusted each VPN and each network without a router, or with `trusted_all` every
    network. Such a network keeps its trust once a member answers there again. Its addresses alone
    prove nothing, as the update may happen in a café.
    """

    addresses: frozenset[str] = frozenset()
    trusted_all: bool = False

    def after_answer(self, link: Link, host: str) -> FormerUse:
        """Return this record without the addresses whose network a member's answer has confirmed.

        The member has answered from the address `host`, on the network `link`. The result differs
        from `self` if the farm had used this network before the update.
        """
        if link.interface.is_tunnel:
            return structs.replace(self, addresses=self.addresses - {host})
        if not (self.trusted_all or link.is_ambiguous):
            return self
        left = frozenset(one for one in self.addresses if not link.leads_to(one))
        return structs.replace(self, addresses=left)


class Hosting(Struct, frozen=True, kw_only=True):
    """How a node runs, which decides whether it must close on unknown networks.

    With `has_fixed_host`, it serves on one address that a person has chosen.
    """

    has_fixed_host: bool = False
    has_battery: bool = False
    # A container sees a real network card only if it uses its host's network.
    has_network_card: bool = True
    in_container: bool = False
    starts_at_boot: bool = False
    is_temporary: bool = False

    @property
    def closes_vpns(self) -> bool:
        """Whether the node must close on untrusted VPNs, as they could bring strangers to it."""
        return not (self.has_fixed_host or (self.in_container and not self.has_network_card))

    @property
    def may_travel(self) -> bool:
        """Whether the machine may be carried into a foreign network, and must close there.

        A server stays open behind a new router, as nobody is there to trust the new network.
        """
        is_server = self.in_container or self.starts_at_boot or self.is_temporary
        return self.closes_vpns and (self.has_battery or not is_server)
