"""The HTTP server of a node: its port and its address on this machine."""

from __future__ import annotations

import errno
import logging
import os
import socket
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

from aiohttp import web

from flamenco_p2p.api.one_port import OnePortRunner
from flamenco_p2p.config import ALL_INTERFACES
from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.servers import allow_many_connections, keep_listening

log = logging.getLogger(__name__)

PORTS_TRIED = 100
_IPV4 = "0.0.0.0"  # noqa: S104 -- a farm is for the local network
PORT_NOT_FREE = frozenset({errno.EADDRINUSE, errno.EACCES})


class HttpServer:
    """Serves on the configured port or the next free one. `port`: 0 until it serves."""

    def __init__(self, host: str, configured_port: int) -> None:
        self._host = host
        self._configured_port = configured_port
        self.port = 0

    @property
    def url(self) -> str:
        """Address on this machine."""
        return f"http://{'127.0.0.1' if self._host in ALL_INTERFACES else self._host}:{self.port}"

    @asynccontextmanager
    async def running(
        self, app: web.Application, make_context: Callable[[], ssl.SSLContext]
    ) -> AsyncIterator[None]:
        """Serve an application inside this context. Raises `Refused` if no port is free."""
        allow_many_connections()
        keep_listening()
        runner = OnePortRunner(app, make_context)
        await runner.setup()
        try:
            self.port = await self._bind(runner)
            yield
        finally:
            await runner.cleanup()

    async def _bind(self, runner: web.AppRunner) -> int:
        """Listen on the first free port and return it."""
        first = self._configured_port
        last = min(first + PORTS_TRIED, 65535) if first else 0
        for port in range(first, last + 1):
            site = web.TCPSite(runner, _IPV4 if self._host in ALL_INTERFACES else self._host, port)
            try:
                await site.start()
            except OSError as error:
                await site.stop()
                if port == last or error.errno not in PORT_NOT_FREE:
                    raise Refused(
                        f"This node cannot serve on {self._host or 'any address'}, port {port}: "
                        f"{_system_message(error)}.",
                        remedy="Choose another address or port (--host, --port).",
                    ) from error
                log.info("port %d is taken: %s", port, error)
                continue
            bound = int(runner.addresses[0][1])
            if self._host in ALL_INTERFACES:
                await _serve_ipv6(runner, bound)
            return bound
        raise AssertionError("no port was tried")


async def _serve_ipv6(runner: web.AppRunner, port: int) -> None:
    """Serve on the machine's IPv6 addresses, too. Some networks have no others.

    They get a socket of their own, so that callers with an IPv4 address keep it.
    """
    try:
        bound = socket.create_server(("::", port), family=socket.AF_INET6)
    except OSError as error:  # many machines have no IPv6
        log.info("not serving on IPv6: %s", error)
        return
    await web.SockSite(runner, bound).start()


def _system_message(error: OSError) -> str:
    """Return the system's error text without the library's additions, also for host name errors."""
    number = error.errno or 0
    return os.strerror(number) if number > 0 else str(error.strerror)
