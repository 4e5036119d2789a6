"""IP addresses as text: normalize, resolve and show them."""

from __future__ import annotations

import asyncio
import ipaddress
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
