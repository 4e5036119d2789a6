"""How a node reaches an address outside the farm: through which proxy, and whom it trusts."""

from __future__ import annotations

import asyncio
import socket
from ipaddress import ip_address
from typing import Any
from urllib.parse import urlsplit
from urllib.request import getproxies, proxy_bypass

from flamenco_p2p.client.trust import trust_for


async def route_to(address: str) -> dict[str, Any]:
    """Return aiohttp's arguments for a request."""
    proxy = await _proxy_for(address)
    return {"proxy": proxy, "ssl": await trust_for(address, proxy or "")}


async def _proxy_for(address: str) -> str | None:
    """Return the proxy for an address; None if it is reached directly."""
    parts = urlsplit(address)
    host = parts.hostname or ""
    proxies = await asyncio.to_thread(getproxies)
    proxy = proxies.get(parts.scheme) or proxies.get("all")
    if not proxy or await asyncio.to_thread(proxy_bypass, parts.netloc.rpartition("@")[2]):
        return None
    if await _is_on_local_network(host):
        return None
    return proxy if "://" in proxy else f"http://{proxy}"


async def _is_on_local_network(host: str) -> bool:
    """Return whether a host is on the local network; names that do not resolve here are not."""
    try:
        resolved = await asyncio.get_running_loop().getaddrinfo(host, None, type=socket.SOCK_STREAM)
    except OSError:
        return False
    addresses = [ip_address(str(where[0]).partition("%")[0]) for *_, where in resolved]
    return bool(addresses) and all(ip.is_private or ip.is_link_local for ip in addresses)
