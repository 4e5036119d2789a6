"""All systems' tables name the same router in the same way.

The tables of Windows were recorded under Wine. Those of macOS follow output that its users have
published; no Mac has printed these.
"""

import socket
import sys

from flamenco_p2p.rules.cluster import routers
from flamenco_p2p.rules.cluster.routers import Router

HARDWARE = "02:fc:00:00:00:05"


def as_linux_lists(address: str) -> str:
    return f"{int.from_bytes(socket.inet_aton(address), sys.byteorder):08X}"


def test_linux_names_its_routers() -> None:
    routes = (
        "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n"
        f"eth0\t00000000\t{as_linux_lists('192.168.7.1')}\t0003\t0\t0\t0\t00000000\t0\t0\t0\n"
        f"eth0\t{as_linux_lists('192.168.7.0')}\t00000000\t0001\t0\t0\t0\t00FFFFFF\t0\t0\t0\n"
        "ppp0\t00000000\t00000000\t0001\t0\t0\t0\t00000000\t0\t0\t0\n"
    )
    arp = (
        "IP address       HW type     Flags       HW address            Mask     Device\n"
        "192.168.7.1      0x1         0x2         02:FC:00:00:00:05     *        eth0\n"
        "192.168.7.9      0x1         0x0         00:00:00:00:00:00     *        eth0\n"
    )
    flags = "00000400 00000003 00000000 00000003"
    ipv6_routes = (
        f"{0xFD00 << 112:032x} 40 {0:032x} 00 {0:032x} {flags}     eth0\n"
        f"{0:032x} 00 {0:032x} 00 {0xFE80 << 112 | 1:032x} {flags}     eth0\n"
        f"{0:032x} 00 {0:032x} 00 {0:032x} {flags}       lo\n"
    )
    assert routers.linux_routers(routes) == [Router("eth0", "192.168.7.1")]
    assert routers.linux_neighbours(arp) == {Router("eth0", "192.168.7.1"): HARDWARE}
    assert routers.linux_ipv6_routers(ipv6_routes) == [Router("eth0", "fe80::1")]
    assert routers.linux_routers("") == []
    assert routers.linux_neighbours("") == {}


def windows_table(*rows: str) -> bytes:
    unused_memory = bytes(100)
    return len(rows).to_bytes(4, "little") + bytes.fromhex("".join(rows)) + unused_memory


def test_windows_names_its_routers() -> None:
    addresses = windows_table(
        "c0a80714 03000000 ffffff00 01000000 ffff0000 00000100",
        "7f000001 01000000 ff000000 01000000 ffff0000 00000100",
    )
    routes = windows_table(
        "00000000 00000000 00000000 c0a80701 03000000 04000000 03000000" + 7 * " 00000000",
        "c0a80700 ffffff00 00000000 c0a80714 03000000 03000000 02000000" + 7 * " 00000000",
    )
    arp = windows_table(
        "03000000 06000000 02fc0000 00050000 c0a80701 03000000",
        "03000000 00000000 00000000 00000000 e0000016 04000000",
    )
    interfaces = routers.windows_interfaces(addresses, {"192.168.7.20": "Wi-Fi"})
    assert routers.windows_routers(routes, interfaces) == [Router("Wi-Fi", "192.168.7.1")]
    assert routers.windows_neighbours(arp, interfaces) == {Router("Wi-Fi", "192.168.7.1"): HARDWARE}


def test_macos_names_its_router_beside_a_vpn() -> None:
    routes = (
        "Routing tables\n\nInternet:\n"
        "Destination        Gateway            Flags               Netif Expire\n"
        "default            link#23            UCSg                utun8       \n"
        "default            192.168.7.1        UGScIg                en0       \n"
        "192.168.7          link#14            UCS                   en0      !\n"
        "198.51.100.20      192.168.7.2        UGHS                  en0       \n"
    )
    arp = (
        "? (192.168.7.1) at 2:fc:0:0:0:5 on en0 ifscope [ethernet]\n"
        "? (192.168.7.9) at (incomplete) on en0 ifscope [ethernet]\n"
    )
    assert routers.macos_routers(routes) == [
        Router("en0", "192.168.7.1"),
        Router("en0", "192.168.7.2"),
    ]
    assert routers.macos_neighbours(arp) == {Router("en0", "192.168.7.1"): HARDWARE}
