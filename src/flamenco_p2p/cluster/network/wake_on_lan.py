"""Wake on LAN: this machine's network cards, and the packets that wake other machines.

A node that serves only its own machine has no cards for others, and sends nothing.
"""

from __future__ import annotations

import socket
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

import psutil

from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules.cluster.network_interfaces import Interface, select_interfaces
from flamenco_p2p.system import networks

PORT: Final = 9
# Since version 27, macOS shows 02:00:00:00:00:00 in place of each address.
_ETHERNET: Final = lazy_pattern(r"(?!0[02](?::00){5})(?:[0-9a-f]{2}:){5}[0-9a-f]{2}")


def own_cards(host: str) -> tuple[NetworkCard, ...]:
    """Return the cards of a node that serves on `host`. Blocks."""
    try:
        found = psutil.net_if_addrs()
    except OSError:
        return ()
    return tuple(
        NetworkCard(mac, str(interface.network))
        for interface in _interfaces(host)
        for address in found.get(interface.name, ())
        if address.family == psutil.AF_LINK
        and _ETHERNET.fullmatch(mac := address.address.replace("-", ":").lower())
    )


def send_magic_packets(cards: Iterable[NetworkCard], host: str) -> None:
    """Wake the machines with these cards that are on a network of this node. Blocks briefly.

    `host`: the address that the node serves on.
    """
    macs: dict[str, set[str]] = {}
    for card in cards:
        if _ETHERNET.fullmatch(card.mac):
            macs.setdefault(card.network, set()).add(card.mac)
    for interface in _interfaces(host):
        if interface.broadcast is None or not (here := macs.get(str(interface.network))):
            continue
        with suppress(OSError), socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as out:
            out.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
            out.bind((interface.address, 0))
            for mac in here:
                out.sendto(magic_packet(mac), (interface.broadcast, PORT))


def magic_packet(mac: str) -> bytes:
    """Return the packet that wakes the machine with this card."""
    return b"\xff" * 6 + bytes.fromhex(mac.replace(":", "")) * 16


def _interfaces(host: str) -> list[Interface]:
    """Return the interfaces that lead to other machines."""
    try:
        return [one for one in select_interfaces(networks.interfaces(), host) if not one.loopback]
    except OSError:
        return []
