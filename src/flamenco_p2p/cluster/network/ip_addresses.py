"""IP addresses as text: normalize, check, resolve and show them."""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import socket
from typing import Final

from flamenco_p2p.wire.cluster.peer_protocol import Address

RESOLVE_S: Final = 3.0


def normalize_ip(text: str) -> str | None:
    """Return an IP address in its usual form; None if no machine can have it."""
    try:
        ip = ipaddress.ip_address(text)
    except ValueError:
        return None
    if isinstance(ip, ipaddress.IPv6Address) and ip.ipv4_mapped is not None:
        ip = ip.ipv4_mapped
    return None if ip.is_unspecified or ip.is_multicast else str(ip)


def is_lost(ip: str) -> bool:
    """Return whether this machine no longer has an address. Listing them all is much slower."""
    if ip.startswith("fe80:"):  # it cannot be bound without its interface
        return False
    try:
        with socket.socket(socket.AF_INET6 if ":" in ip else socket.AF_INET) as probe:
            probe.bind((ip, 0))
    except OSError as error:
        return error.errno == errno.EADDRNOTAVAIL
    return False


def url_of(address: Address) -> str:
    """Return the URL of the API at an address; empty if the port is unknown."""
    if not address.port:
        return ""
    return f"http://{f'[{address.host}]' if ':' in address.host else address.host}:{address.port}"


async def resolve(address: Address) -> list[Address]:
    """Return the IP addresses of a host name; none if it is unknown.

    Nodes are addressed only by IP address, because they accept no host name but their own.
    """
    if normalize_ip(address.host) is not None:
        return [address]
    try:
        async with asyncio.timeout(RESOLVE_S):
            results = await asyncio.get_running_loop().getaddrinfo(address.host, address.port)
    except (OSError, ValueError):
        return []
    return list(dict.fromkeys(Address(str(each[4][0]), address.port) for each in results))
