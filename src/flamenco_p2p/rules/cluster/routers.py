"""Read the routers and the ARP table in the formats of Linux, Windows and macOS.

The routers of default routes come first. The routers of routes to a single host follow, because a
VPN may replace the default route, and keep only the route to its server.
"""

import re
import struct
import sys
from collections.abc import Iterator
from ipaddress import IPv4Address, IPv6Address
from typing import Any, Final, NamedTuple

# These are the masks of a default route, and of a route to one host.
_MASKS: Final = (0, 0xFFFFFFFF)

_LINUX_UP_AND_GATEWAY: Final = 0x3  # These are the flags RTF_UP and RTF_GATEWAY of a route.
_LINUX_NEIGHBOUR_IS_COMPLETE: Final = 0x2

_WINDOWS_ROUTE: Final = struct.Struct("<4xI4x4sII32x")  # This is Windows' MIB_IPFORWARDROW.
_WINDOWS_NEIGHBOUR: Final = struct.Struct("<II8s4sI")  # This is Windows' MIB_IPNETROW.
_WINDOWS_ADDRESS: Final = struct.Struct("<4sI16x")  # This is Windows' MIB_IPADDRROW.
_WINDOWS_ROUTE_VIA_ROUTER: Final = 4
_WINDOWS_INVALID_NEIGHBOUR: Final = 2

_MACOS_ROUTE: Final = re.compile(
    r"(?m)^(default|\d+(?:\.\d+){3}(?:/32)?) +([\d.]+) +\w*G\w* +(?:\d+ +)*(\w+)"
)
_MACOS_NEIGHBOUR: Final = re.compile(
    r"\(([\d.]+)\) at ((?:[0-9a-f]{1,2}:){5}[0-9a-f]{1,2}) on (\w+)"
)


class Router(NamedTuple):
    """A router or another machine, by its IP address and the interface that leads to it."""

    interface: str
    address: str


HardwareAddresses = dict[Router, str]


def linux_routers(table: str) -> list[Router]:
    """Return the routers in `/proc/net/route`, whose numbers have the machine's byte order."""
    rows = [line.split() for line in table.splitlines()[1:]]
    return [
        Router(interface, str(IPv4Address(int(gateway, 16).to_bytes(4, sys.byteorder))))
        for wanted in _MASKS
        for interface, _, gateway, flags, _, _, _, mask, *_ in rows
        if int(mask, 16) == wanted
        if int(flags, 16) & _LINUX_UP_AND_GATEWAY == _LINUX_UP_AND_GATEWAY
    ]


def linux_ipv6_routers(table: str) -> list[Router]:
    """Return the routers of the default routes in `/proc/net/ipv6_route`."""
    routers = []
    for line in table.splitlines():
        target, prefix, _, _, gateway, *_, interface = line.split()
        if int(target, 16) == int(prefix, 16) == 0 and int(gateway, 16):
            routers.append(Router(interface, str(IPv6Address(int(gateway, 16)))))
    return routers


def linux_neighbours(table: str) -> HardwareAddresses:
    """Return the hardware addresses in `/proc/net/arp`."""
    found = {}
    for line in table.splitlines()[1:]:
        ip, _, flags, hardware, *_, interface = line.split()
        if int(flags, 16) & _LINUX_NEIGHBOUR_IS_COMPLETE and hardware != "00:00:00:00:00:00":
            found[Router(interface, ip)] = hardware.lower()
    return found


def windows_interfaces(table: bytes, names: dict[str, str]) -> dict[int, str]:
    """Return the names of interfaces by their index, from the answer of `GetIpAddrTable`.

    `names` maps IP addresses to the names of their interfaces.
    """
    rows = ((str(IPv4Address(ip)), index) for ip, index in windows_rows(table, _WINDOWS_ADDRESS))
    return {index: names[ip] for ip, index in rows if ip in names}


def windows_routers(table: bytes, interfaces: dict[int, str]) -> list[Router]:
    """Return the routers in the answer of `GetIpForwardTable`."""
    return [
        Router(interfaces.get(index, ""), str(IPv4Address(gateway)))
        for wanted in _MASKS
        for mask, gateway, index, kind in windows_rows(table, _WINDOWS_ROUTE)
        if mask == wanted and any(gateway)
        # Routes to a host without a router are skipped: their gateway is this machine's address.
        if not mask or kind == _WINDOWS_ROUTE_VIA_ROUTER
    ]


def windows_neighbours(table: bytes, interfaces: dict[int, str]) -> HardwareAddresses:
    """Return the hardware addresses in the answer of `GetIpNetTable`."""
    return {
        Router(interfaces.get(index, ""), str(IPv4Address(ip))): hardware[:length].hex(":")
        for index, length, hardware, ip, kind in windows_rows(table, _WINDOWS_NEIGHBOUR)
        if kind != _WINDOWS_INVALID_NEIGHBOUR and any(hardware[:length])
    }


def windows_rows(table: bytes, row: struct.Struct) -> Iterator[tuple[Any, ...]]:
    """Return the rows of a table of Windows' IP Helper API; it begins with the row count."""
    count = int.from_bytes(table[:4], "little")
    return row.iter_unpack(table[4:][: count * row.size])


def macos_routers(output: str) -> list[Router]:
    """Return the routers in the output of `netstat -rn -f inet`."""
    routes = sorted(_MACOS_ROUTE.findall(output), key=lambda route: route[0] != "default")
    return [Router(interface, ip) for _, ip, interface in routes]


def macos_neighbours(output: str) -> HardwareAddresses:
    """Return the hardware addresses in the output of `arp -an`, with leading zeros added."""
    return {
        Router(interface, ip): ":".join(part.zfill(2) for part in hardware.split(":"))
        for ip, hardware, interface in _MACOS_NEIGHBOUR.findall(output)
    }
