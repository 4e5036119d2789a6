"""Tell what a network adapter is connected by: a cable, Wi-Fi, or the tunnel of a VPN."""

import re
import struct
from collections.abc import Container, Iterable, Mapping
from enum import StrEnum
from typing import Final

from flamenco_p2p.rules.cluster.routers import windows_rows

_PRODUCTS: Final = "vpn|radmin|zerotier|hamachi|tailscale|wireguard|teredo"
_TUNNEL_NAME: Final = re.compile(
    r"tun|utun|wg|ppp|ipsec|zt|feth|nordlynx|proton|mullvad|gpd|awdl|llw|anpi|ham\d"
    rf"|.*(?:{_PRODUCTS})"
)
_TUNNEL_DRIVER: Final = re.compile(
    rf"{_PRODUCTS}|\btap\b|tunnel|anyconnect|pangp|fortinet|juniper|netextender|citrix virtual"
    "|zscaler"
)
# Windows puts these adapters between a real card and the programs: for Hyper-V, and for teams.
_CABLE_DRIVER: Final = re.compile(r"hyper-v|multiplexor")
_WIFI_NAME: Final = re.compile(r"wl|wi-?fi")

_WINDOWS_ADAPTER: Final = struct.Struct("<512xII80xI256s")  # This is Windows' MIB_IFROW.
_WINDOWS_TUNNELS: Final = (23, 53, 131)  # These adapter types are PPP, virtual and tunnel.
_WINDOWS_WIFI: Final = 71

_MACOS_PORT: Final = re.compile(r"(?m)^Hardware Port: (.*)\nDevice: (\w+)")
_MACOS_WIFI: Final = ("Wi-Fi", "WLAN", "AirPort")


class Medium(StrEnum):
    CABLE = "cable"  # Links to this machine's containers and virtual machines count as cables, too.
    WIFI = "wifi"
    TUNNEL = "tunnel"
    # The adapter looks like a card, but has no socket for a cable. It may be an unknown VPN.
    VIRTUAL = "virtual"


def medium_of(name: str, told: Medium | None, *, has_hardware_address: bool) -> Medium:
    """Return whether an adapter is a cable, Wi-Fi or a tunnel.

    `told` is the medium that the operating system reports, or None for a cable.

    No single sign is enough: people choose the name of a WireGuard tunnel, and the VPNs of games
    imitate a network card.
    """
    if not has_hardware_address or _TUNNEL_NAME.match(name.lower()):
        return Medium.TUNNEL
    return told or (Medium.WIFI if _WIFI_NAME.match(name.lower()) else Medium.CABLE)


def windows_media(
    table: bytes, interfaces: Mapping[int, str], without_socket: Container[int]
) -> dict[str, Medium]:
    """Return the adapters that are no cables in the answer of Windows' `GetIfTable`, by name.

    `interfaces` maps the index of each interface to its name.
    """
    found = {}
    for index, kind, length, description in windows_rows(table, _WINDOWS_ADAPTER):
        driver = description[:length].decode("ascii", "replace").lower()
        if kind in _WINDOWS_TUNNELS or _TUNNEL_DRIVER.search(driver):
            found[index] = Medium.TUNNEL
        elif kind == _WINDOWS_WIFI:
            found[index] = Medium.WIFI
        elif index in without_socket and not _CABLE_DRIVER.search(driver):
            found[index] = Medium.VIRTUAL
    return {name: found[index] for index, name in interfaces.items() if index in found}


def macos_media(output: str, names: Iterable[str]) -> dict[str, Medium]:
    """Return the adapters that are no cables, from `networksetup -listallhardwareports`."""
    ports = {device: port for port, device in _MACOS_PORT.findall(output)}
    virtual = {name: Medium.VIRTUAL for name in names if name not in ports}
    return virtual | {name: Medium.WIFI for name, port in ports.items() if port in _MACOS_WIFI}
