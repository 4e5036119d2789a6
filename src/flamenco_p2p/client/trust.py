"""The system's certificates, for scripts. It is released; the program itself does not need it."""

import asyncio
import ssl
from functools import cache

_system_trust = cache(ssl.create_default_context)


async def trust_for(*addresses: str) -> ssl.SSLContext | bool:
    """Return aiohttp's argument `ssl` for requests to these addresses."""
    is_encrypted = any(one.lower().startswith("https:") for one in addresses)
    return await asyncio.to_thread(_system_trust) if is_encrypted else True
