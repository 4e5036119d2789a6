"""Ask the system which network adapters are Wi-Fi cards or tunnels."""

import struct
import sys
from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Final

from flamenco_p2p.rules.cluster import media as tables
from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.routers import windows_interfaces
from flamenco_p2p.system import hosting
from flamenco_p2p.system.routers import windows_table
from flamenco_p2p.system.tools import answer_of, runs_on

# These are the size of Windows' MIB_IF_ROW2, and the places of its index and its flags.
_ROW_BYTES, _INDEX_AT, _FLAGS_AT = 1352, 8, 1152
_CONNECTOR_PRESENT: Final = 0b100


def find_media(names: Mapping[str, str]) -> Mapping[str, Medium]:
    """Return the media of those adapters that are no cables. `names`: all, by IP address.

    This blocks only for new addresses, which the node's own watch of its networks sees first.
    """
    with suppress(OSError):
        return _ask_system(frozenset(names.items()))
    return {}


@lru_cache(maxsize=8)
def _ask_system(names: frozenset[tuple[str, str]]) -> dict[str, Medium]:
    if runs_on("linux"):
        return {name: medium for _, name in names if (medium := _on_linux(name))}
    if runs_on("win32"):
        indices = windows_interfaces(windows_table("GetIpAddrTable"), dict(names))
        without_socket = set(filter(_lacks_socket, indices))
        return tables.windows_media(windows_table("GetIfTable"), indices, without_socket)
    ports = answer_of("networksetup", "-listallhardwareports")
    taps = {name: Medium.TUNNEL for _, name in names if name.startswith("tap")}
    return tables.macos_media(ports, (name for _, name in names)) | taps


def _lacks_socket(index: int) -> bool:
    """Return whether Windows says that no cable can be plugged into an interface."""
    is_lacking = False
    if sys.platform == "win32":
        import ctypes

        row = ctypes.create_string_buffer(_ROW_BYTES)
        struct.pack_into("<I", row, _INDEX_AT, index)
        has_answered = ctypes.windll.iphlpapi.GetIfEntry2(row) == 0
        is_lacking = has_answered and not row.raw[_FLAGS_AT] & _CONNECTOR_PRESENT
    return is_lacking


def _on_linux(name: str) -> Medium | None:
    card = Path("/sys/class/net", name.partition(":")[0])
    if (card / "wireless").exists() or (card / "phy80211").exists():
        return Medium.WIFI
    if not (card / "tun_flags").exists():
        return None
    # A container without root gets its whole network through such a device.
    return None if hosting.has_container_network() else Medium.TUNNEL
