"""What hooks and notifications share: the loop that runs them, their errors, and HTTP requests."""

import asyncio
import logging
import socket
from abc import ABC, abstractmethod
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from ipaddress import ip_address
from typing import Final
from urllib.parse import urlsplit
from urllib.request import getproxies, proxy_bypass

import aiohttp

from flamenco_p2p.client.connection import new_session
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.rules.errors import explain_certificate_error

log = logging.getLogger(__name__)

_FARM_PAUSE_S: Final = 0.5
_ERROR_PAUSE_S: Final = 30.0


class DeliveryFailed(Exception):
    """Why a message was not delivered, as the end of a sentence without secrets.

    The receiver's answer is quoted in “ ” after a colon, where `without_quotes` finds it.
    `pause_s`: the delay that the receiver requests before a retry.
    """

    def __init__(self, why: str, pause_s: float = 0.0) -> None:
        super().__init__(why)
        self.pause_s = pause_s


class NothingDone(DeliveryFailed):
    """The message has not arrived, or the receiver says that it has not acted on it."""


class Duty:
    """Work that depends on whether this node is the manager. Its `run` must keep running."""

    def __init__(self) -> None:
        self._is_managing = False
        self._wake = asyncio.Event()

    def start_managing(self) -> None:
        self._is_managing = True
        self.wake()

    def stop_managing(self) -> None:
        self._is_managing = False
        self.wake()

    def wake(self) -> None:
        self._wake.set()


class Runner(Duty, ABC):
    """Delivers the farm's events to one receiver: a hook, the chat room or the mail server.

    Each stores its position in the farm, so that another node can continue.
    """

    def __init__(self, name: str) -> None:
        super().__init__()
        self.name = name

    @property
    @abstractmethod
    def problem(self) -> str:
        """Why events are not delivered, as a sentence; or ""."""

    @abstractmethod
    async def has_unsent(self) -> bool:
        """Return whether events wait for this node to deliver them."""

    async def run(self) -> None:
        while True:
            try:
                await self._step()
            except FarmError as error:  # usually there is no manager for a moment
                log.debug("the position of “%s” is not stored: %s", self.name, error)
                await asyncio.sleep(_FARM_PAUSE_S)
            except Exception:  # a receiver must not stop the node
                log.exception("delivering events to “%s” failed", self.name)
                await asyncio.sleep(_ERROR_PAUSE_S)

    @abstractmethod
    async def _step(self) -> None:
        """Send what is due and store the position; `_wait` when there is nothing to send."""

    async def _wait(self, limit_s: float, gather_s: float) -> None:
        """Wait until woken, then `gather_s` for further events; at most `limit_s` in all."""
        with suppress(TimeoutError):
            async with asyncio.timeout(limit_s):
                await self._wake.wait()
                await asyncio.sleep(gather_s)


@asynccontextmanager
async def post(
    address: str, data: bytes | aiohttp.FormData, headers: Mapping[str, str], timeout_s: float
) -> AsyncIterator[aiohttp.ClientResponse]:
    """Send a request out of the farm, with the system's proxy and certificates.

    Raises `NothingDone` for an untrusted certificate, and otherwise aiohttp's errors.
    """
    proxy = await _proxy_for(address)
    try:
        async with (
            new_session(timeout=aiohttp.ClientTimeout(total=timeout_s)) as session,
            session.post(
                address, data=data, headers=headers, allow_redirects=False, proxy=proxy
            ) as response,
        ):
            yield response
    except aiohttp.ClientConnectorCertificateError as error:
        reason = getattr(error.certificate_error, "verify_message", "") or "no reason given"
        why = explain_certificate_error(reason)
        raise NothingDone(f"{error.host} cannot be trusted: {why}") from None


async def _proxy_for(address: str) -> str | None:
    parts = urlsplit(address)
    proxies = await asyncio.to_thread(getproxies)
    proxy = proxies.get(parts.scheme) or proxies.get("all")
    if not proxy or await asyncio.to_thread(proxy_bypass, parts.netloc.rpartition("@")[2]):
        return None
    if await _is_on_local_network(parts.hostname or ""):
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
