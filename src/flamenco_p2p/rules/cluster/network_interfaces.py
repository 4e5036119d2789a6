"""Choose the network interfaces that the farm uses, by name and address."""

from __future__ import annotations

import ipaddress
from collections.abc import Iterable
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.patterns import lazy_pattern

ALL_INTERFACES: Final = frozenset({"", "0.0.0.0", "::", "*"})  # noqa: S104 -- only compared

# Tunnels lead to other networks and do not carry broadcasts.
_TUNNEL: Final = lazy_pattern(
    r"tun|utun|wg|ppp|ipsec|tailscale|zt|nordlynx|proton|mullvad|gpd|hamachi|awdl|llw|anpi|ham\d"
)
# Networks between this machine and its containers and virtual machines.
_VIRTUAL: Final = lazy_pattern(
    r"docker|br-[0-9a-f]{12}$|veth|virbr|vmnet|vboxnet|virtualbox|vmware|lxcbr|lxdbr|lxc|podman|cni"
    r"|flannel|cali|cilium|kube|nerdctl|tap|ifb|dummy|vethernet \((wsl|default)|bridge1\d\d$"
)


class Interface(Struct, frozen=True, order=True):
    """An IP address of an interface. `prefix`: the length of the network's prefix.

    IPv6 addresses count only where there are no others (see `usable_addresses`).
    """

    name: str
    address: str
    prefix: int
    up: bool = True

    @property
    def is_ipv6(self) -> bool:
        """Whether this is an IPv6 address."""
        return ":" in self.address

    @property
    def network(self) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
        """The interface's network."""
        return ipaddress.ip_network((self.address, self.prefix), strict=False)

    @property
    def loopback(self) -> bool:
        """Whether the interface only leads to this machine."""
        return ipaddress.ip_address(self.address).is_loopback

    @property
    def broadcast(self) -> str | None:
        """The network's broadcast address, or None."""
        if self.is_ipv6 or self.prefix >= 31:
            return None
        return str(self.network.broadcast_address)


def parse_ip(address: str) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    """Return an address without its zone; as IPv4 if IPv6 only wraps it. Raises `ValueError`."""
    ip = ipaddress.ip_address(address.partition("%")[0])
    if isinstance(ip, ipaddress.IPv6Address) and ip.ipv4_mapped is not None:
        return ip.ipv4_mapped
    return ip


def usable_addresses(found: Iterable[Interface]) -> tuple[Interface, ...]:
    """Return all IPv4 addresses, or also the IPv6 ones of a machine that only has those."""
    everything = tuple(found)
    usual = tuple(each for each in everything if not each.is_ipv6)
    if any(each.up and not each.loopback for each in usual):
        return usual
    return usual + tuple(
        each
        for each in everything
        if each.is_ipv6 and not each.loopback and not each.network.is_link_local
    )


def select_interfaces(found: Iterable[Interface], host: str) -> tuple[Interface, ...]:
    """Return the interfaces on which to search for the farm, sorted.

    `host`: the address that the node listens on; if it is a single one, only its interface is used.
    Otherwise interfaces to other machines are; without any, those to virtual machines; without any,
    loopback.
    """
    up = sorted({each for each in found if each.up})
    if host == "localhost":
        host = "127.0.0.1"
    if host not in ALL_INTERFACES and (own := [each for each in up if each.address == host]):
        return tuple(own)
    others = [each for each in up if not each.loopback and not _TUNNEL.match(each.name.lower())]
    outside = [each for each in others if not _VIRTUAL.match(each.name.lower())]
    return tuple(outside or others or [each for each in up if each.loopback])
