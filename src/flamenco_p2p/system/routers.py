"""Ask the system for the routers of this machine's networks. All functions block."""

import socket
import sys
import time
from collections.abc import Callable, Iterable, Set
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.rules.cluster import routers as tables
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.rules.cluster.routers import HardwareAddresses, Router
from flamenco_p2p.system.tools import answer_of, runs_on, text_of

_ARP_ATTEMPTS: Final = 6
_ARP_INTERVAL_S: Final = 0.05
_DISCARD_PORT: Final = 9
_ERROR_INSUFFICIENT_BUFFER: Final = 122
_ERROR_NO_DATA: Final = 232


def find_routers(interfaces: Iterable[Interface], silent: Set[Router]) -> HardwareAddresses:
    """Return the routers of these interfaces; the hardware address of a silent one is "".

    This waits up to 0.3 s for an answer, except from routers that were `silent` the last time.
    Raises `OSError` if the system does not tell its routes.
    """
    names = {each.address: each.name for each in interfaces}
    all_routers, read_neighbours = _read_routes(names)
    routers = [one for one in all_routers if one.interface in names.values()]
    asked = {one for one in routers if ":" not in one.address}
    neighbours = read_neighbours() if asked else {}
    for router in asked - neighbours.keys():
        _cause_arp_request(router.address)
    for _ in range(_ARP_ATTEMPTS):
        if {one.address for one in asked - silent} <= {one.address for one in neighbours}:
            break
        time.sleep(_ARP_INTERVAL_S)
        neighbours = read_neighbours()
    # With cable and Wi-Fi in one network, the system asks for the router only through one of them.
    by_address = {one.address: hardware for one, hardware in neighbours.items()}
    return {one: neighbours.get(one) or by_address.get(one.address, "") for one in routers}


def _read_routes(names: dict[str, str]) -> tuple[list[Router], Callable[[], HardwareAddresses]]:
    """Return the routers, and a function that reads the ARP table."""
    if runs_on("win32"):
        indices = tables.windows_interfaces(windows_table("GetIpAddrTable"), names)
        routers = tables.windows_routers(windows_table("GetIpForwardTable"), indices)
        return routers, lambda: tables.windows_neighbours(windows_table("GetIpNetTable"), indices)
    if runs_on("linux"):
        routers = tables.linux_routers(Path("/proc/net/route").read_text("utf-8", "replace"))
        routers += tables.linux_ipv6_routers(text_of("/proc/net/ipv6_route"))
        return routers, lambda: tables.linux_neighbours(text_of("/proc/net/arp"))
    if not (output := answer_of("netstat", "-rn", "-f", "inet")):
        raise OSError("netstat does not list the routes")
    return tables.macos_routers(output), lambda: tables.macos_neighbours(answer_of("arp", "-an"))


def windows_table(function: str) -> bytes:
    """Return a table of the IP Helper API; commands would be slower, and answer in any language."""
    table = b""
    if sys.platform == "win32":
        import ctypes

        read, size = getattr(ctypes.windll.iphlpapi, function), ctypes.c_ulong(16 * 1024)
        status = _ERROR_INSUFFICIENT_BUFFER
        while status == _ERROR_INSUFFICIENT_BUFFER:
            memory = ctypes.create_string_buffer(size.value)
            status = read(memory, ctypes.byref(size), 0)
            table = memory.raw
        if status not in (0, _ERROR_NO_DATA):
            raise ctypes.WinError(status)
    return table


def _cause_arp_request(address: str) -> None:
    with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
        out.setblocking(False)
        out.sendto(b"\0", (address, _DISCARD_PORT))
