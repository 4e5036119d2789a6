"""Ask the system which network adapters are Wi-Fi cards or tunnels."""

from collections.abc import Mapping
from contextlib import suppress
from functools import lru_cache
from pathlib import Path

from flamenco_p2p.rules.cluster import media as tables
from flamenco_p2p.rules.cluster.media import Medium
from flamenco_p2p.rules.cluster.routers import windows_interfaces
from flamenco_p2p.system import hosting
from flamenco_p2p.system.routers import windows_table
from flamenco_p2p.system.tools import answer_of, runs_on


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
        return tables.windows_media(windows_table("GetIfTable"), indices)
    taps = {name: Medium.TUNNEL for _, name in names if name.startswith("tap")}
    return taps | tables.macos_media(answer_of("networksetup", "-listallhardwareports"))


def _on_linux(name: str) -> Medium | None:
    card = Path("/sys/class/net", name.partition(":")[0])
    if (card / "wireless").exists() or (card / "phy80211").exists():
        return Medium.WIFI
    if not (card / "tun_flags").exists():
        return None
    # A container without root gets its whole network through such a device.
    is_uplink = hosting.uses_container_network() and not hosting.sees_network_card()
    return None if is_uplink else Medium.TUNNEL
