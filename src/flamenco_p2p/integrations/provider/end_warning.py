"""Waits until a provider announces the end of this machine at an address that a person named."""

from __future__ import annotations

import asyncio
import logging
from http import HTTPStatus
from typing import Final

import aiohttp
from yarl import URL

from flamenco_p2p.client.trust import trust_for
from flamenco_p2p.rules.cluster.temporary_nodes import is_warning

log = logging.getLogger(__name__)

INTERVAL_S: Final = 2.0  # Google's warning comes 30 seconds before the end
_TIMEOUT_S: Final = 3.0
_READ_BYTES: Final = 4096
_EXPECTED: Final = (HTTPStatus.OK, HTTPStatus.NO_CONTENT, HTTPStatus.NOT_FOUND)


async def wait_for_warning(url: str) -> None:
    """Return once the address warns. One that fails is no warning, and is logged once."""
    headers, logged = {"Metadata-Flavor": "Google"}, ""
    timeout, trust = aiohttp.ClientTimeout(total=_TIMEOUT_S), await trust_for(url)
    connector = aiohttp.TCPConnector(ssl=trust)
    async with aiohttp.ClientSession(timeout=timeout, connector=connector) as session:
        while True:
            problem = ""
            try:
                async with session.get(url, headers=headers, allow_redirects=False) as response:
                    if is_warning(response.status, await response.content.read(_READ_BYTES)):
                        return
                if response.status == HTTPStatus.UNAUTHORIZED and (
                    token := await _amazon_token(session, URL(url))
                ):
                    headers["X-aws-ec2-metadata-token"] = token
                elif response.status not in _EXPECTED:
                    problem = f"status {response.status}"
            except (aiohttp.ClientError, OSError, ValueError) as error:
                problem = type(error).__name__
            if problem and problem != logged:
                logged = problem
                log.warning("the provider's warnings cannot be read at %s: %s", url, problem)
            await asyncio.sleep(INTERVAL_S)


async def _amazon_token(session: aiohttp.ClientSession, url: URL) -> str:
    """Return the token that Amazon's metadata service requires; "" for other addresses."""
    if not url.path.startswith("/latest/meta-data/"):
        return ""
    lifetime = {"X-aws-ec2-metadata-token-ttl-seconds": "21600"}
    async with session.put(
        url.with_path("/latest/api/token"), headers=lifetime, allow_redirects=False
    ) as response:
        return (await response.text()).strip() if response.status == HTTPStatus.OK else ""
