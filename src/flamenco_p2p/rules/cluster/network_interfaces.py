"""Choose the network interfaces that the farm uses, and list a node's URLs."""

import ipaddress
import re
from collections.abc import Iterable, Sequence
from typing import Final
from urllib.parse import urlsplit

from msgspec import Struct

from flamenco_p2p.rules.cluster.media import Medium

ALL_INTERFACES: Final = frozenset({"", "0.0.0.0", "::", "*"})  # noqa: S104 -- only compared

# This matches the names of interfaces that lead to this machine's containers or virtual machines.
_VIRTUAL: Final = re.compile(
    r"docker|br-[0-9a-f]{12}$|veth|virbr|vmnet|vboxnet|virtualbox|vmware|lxcbr|lxdbr|lxc|podman|cni"
    r"|flannel|cali|cilium|kube|nerdctl|tap|ifb|dummy|vethernet \((wsl|default)|bridge1\d\d$"
)
_MESH_VPN: Final = ipaddress.ip_network("100.64.0.0/10")  # Tailscale and NetBird use this range.
# Python's `is_private` also counts the ranges for documentation and benchmarks. The range that
# providers share among their customers is not private either.
_PRIVATE: Final = tuple(map(ipaddress.ip_network, (
    "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16", "127.0.0.0/8",
    "fc00::/7", "fe80::/10", "::1/128",
)))  # fmt: skip
IpAddress = ipaddress.IPv4Address | ipaddress.IPv6Address


class Interface(Struct, frozen=True, order=True):
    """An IP address of a network interface. `prefix` is the length of the network's prefix."""

    name: str
    address: str
    prefix: int
    up: bool = True
    medium: Medium = Medium.CABLE

    @property
    def is_tunnel(self) -> bool:
        return self.medium is Medium.TUNNEL

    @property
    def leads_to_guests(self) -> bool:
        """Whether its name is that of a link to this machine's containers or virtual machines."""
        return bool(_VIRTUAL.match(self.name.lower()))

    @property
    def adapter(self) -> str:
        """The name of the network card. Linux gives further addresses names such as `eth0:1`."""
        return self.name.partition(":")[0]

    @property
    def is_ipv6(self) -> bool:
        return ":" in self.address

    @property
    def is_link_local_ipv6(self) -> bool:
        return self.is_ipv6 and self.network.is_link_local

    @property
    def network(self) -> ipaddress.IPv4Network | ipaddress.IPv6Network:
        return ipaddress.ip_network((self.address, self.prefix), strict=False)

    @property
    def loopback(self) -> bool:
        return ipaddress.ip_address(self.address).is_loopback

    @property
    def broadcast(self) -> str | None:
        if self.is_ipv6 or self.prefix >= 31:
            return None
        return str(self.network.broadcast_address)


def parse_ip(address: str) -> IpAddress:
    """Parse an IP address, dropping its zone and unwrapping an IPv4-mapped address.

    Raises `ValueError`.
    """
    ip = _ip(address)
    if isinstance(ip, ipaddress.IPv6Address) and ip.ipv4_mapped is not None:
        return ip.ipv4_mapped
    return ip


def is_private(address: str) -> bool:
    ip = parse_ip(address)
    return any(ip in network for network in _PRIVATE)


def usable_addresses(found: Iterable[Interface]) -> tuple[Interface, ...]:
    """Return a machine's IPv4 addresses; its IPv6 addresses, too, if it has only IPv6.

    Every card has a link-local IPv6 address, so these count only if there is no routable address.
    """
    everything = tuple(found)
    usual = tuple(each for each in everything if not each.is_ipv6)
    if any(each.up and not each.loopback for each in usual):
        return usual
    ipv6 = tuple(each for each in everything if each.is_ipv6 and not each.loopback)
    routable = tuple(each for each in ipv6 if not each.is_link_local_ipv6)
    return usual + (routable if any(each.up for each in routable) else ipv6)


def select_interfaces(found: Iterable[Interface], host: str) -> tuple[Interface, ...]:
    """Return the interfaces on which to search for the farm, sorted.

    `host` is the address that the node listens on; if it is a single address, only its interface is
    used. Otherwise the interfaces that lead to other machines are used. The fallback is those that
    lead to virtual machines, and then loopback. Tunnels are left out, as they carry no broadcasts.
    """
    up = sorted({each for each in found if each.up})
    if host == "localhost":
        host = "127.0.0.1"
    if host not in ALL_INTERFACES and (own := [each for each in up if each.address == host]):
        return tuple(own)
    others = [each for each in up if not (each.loopback or each.is_tunnel)]
    outside = [each for each in others if not each.leads_to_guests]
    return tuple(outside or others or [each for each in up if each.loopback])


def private_network_of(address: str) -> str:
    """Return the /24 or /64 network around a private IP address; "" for a public address.

    For an address in a mesh VPN, the VPN's whole range is returned.
    """
    if (ip := parse_ip(address)) in _MESH_VPN:
        return str(_MESH_VPN)
    prefix = 24 if ip.version == 4 else 64
    return str(ipaddress.ip_network((ip, prefix), strict=False)) if is_private(address) else ""


def node_urls(
    found: Iterable[tuple[str, str]],
    interfaces: Iterable[Interface],
    host: str,
    port: int,
    routed: str = "",
) -> tuple[str, ...]:
    """Return a node's URLs, beginning with the one that other machines most likely reach.

    `found` has the name and IP address of all interfaces that are up; `interfaces` are those that
    lead to the farm (see `select_interfaces`). `host` is the address that the node listens on; if
    it is a single address, only that is returned. `routed` is this machine's address on its default
    route.
    """
    if host not in ALL_INTERFACES:
        return (_url(host, port),)
    names = {each.name for each in interfaces}
    addresses = [(name, _ip(text)) for name, text in found if name in names]
    usable = {
        ip
        for name, ip in addresses
        if _is_reachable(ip, [other for interface, other in addresses if interface == name])
    }
    best_first = sorted(
        usable,
        key=lambda ip: (ip.is_loopback, ip.version, not ip.is_private, str(ip) != routed, ip),
    )
    return tuple(_url(str(ip), port) for ip in best_first)


def urls_for_caller(
    caller: str, urls: Sequence[str], interfaces: Iterable[Interface]
) -> tuple[str, ...]:
    """Return the URLs that a caller at this IP address can use, those on its network first."""
    ip = _ip(caller)
    local_addresses = {each.address for each in interfaces if ip in each.network}
    usable = [url for url in urls if ip.is_loopback or not _is_loopback(url)]
    return tuple(sorted(usable, key=lambda url: urlsplit(url).hostname not in local_addresses))


def _is_reachable(ip: IpAddress, of_interface: Sequence[IpAddress]) -> bool:
    if ip.is_unspecified or ip.is_multicast:
        return False
    if ip.is_link_local:
        return ip.version == 4 and all(o.version == 6 or o.is_link_local for o in of_interface)
    return not ip.is_loopback or all(other.is_loopback for other in of_interface)


def _is_loopback(url: str) -> bool:
    host = urlsplit(url).hostname or ""
    try:
        return _ip(host).is_loopback
    except ValueError:
        return host == "localhost"


def _ip(text: str) -> IpAddress:
    return ipaddress.ip_address(text.partition("%")[0])


def _url(host: str, port: int) -> str:
    return f"http://[{host}]:{port}/" if ":" in host else f"http://{host}:{port}/"


def why_unreachable(host: str) -> str:
    """Return why no other machine can reach a node that listens on `host`; "" if they can."""
    if host != "localhost" and not host.startswith("127.") and host != "::1":
        return ""
    return (
        f"This node only listens on {host}, so no other machine can join; other nodes on this "
        "machine can. Start it without --host, or remove `host` from its settings file."
    )
