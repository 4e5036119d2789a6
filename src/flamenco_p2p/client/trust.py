"""Whom this program trusts at an `https` address."""

from __future__ import annotations

import asyncio
import ssl
from functools import cache

_system_trust = cache(ssl.create_default_context)


async def trust_for(*addresses: str) -> ssl.SSLContext | bool:
    """Return aiohttp's argument `ssl`. In this program, its own context lacks the certificates."""
    is_encrypted = any(one.lower().startswith("https:") for one in addresses)
    return await asyncio.to_thread(_system_trust) if is_encrypted else True
