"""The HTTP server of a node.

It serves plain HTTP and TLS on one port, and accepts an access link in front of any path.
"""

import asyncio
import errno
import logging
import os
import re
import socket
import ssl
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any, Final, cast

from aiohttp import web
from aiohttp.http_parser import RawRequestMessage
from yarl import URL

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.config import ALL_INTERFACES
from flamenco_p2p.farm.lock import LINK_PREFIX
from flamenco_p2p.system.sockets import allow_many_connections, between_connections, keep_listening

log = logging.getLogger(__name__)

PORTS_TRIED = 100
_IPV4 = "0.0.0.0"  # noqa: S104 -- a farm is for the local network
PORT_NOT_FREE = frozenset({errno.EADDRINUSE, errno.EACCES})

LINK_KEY: Final = web.RequestKey("link_key", str)
"""The key of the access link that stood in front of a request's path, if there was one."""

_TLS_HANDSHAKE: Final = 22  # TLS begins with this byte, whereas HTTP begins with a letter.
_SILENCE_S: Final = 300.0
_HANDSHAKE_S: Final = 20.0
_LINK: Final = re.compile(rf"{LINK_PREFIX}([^/?]+)/*(.*)", re.DOTALL)


class HttpServer:
    """Serves HTTP on the configured port, or on the next free one. `port` is 0 until it serves."""

    def __init__(self, host: str, configured_port: int) -> None:
        self._host = host
        self._configured_port = configured_port
        self.port = 0

    @property
    def url(self) -> str:
        """The address at which programs on this machine reach the server."""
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
        first = self._configured_port
        last = min(first + PORTS_TRIED, 65535) if first else 0
        for port in range(first, last + 1):
            site = web.TCPSite(runner, _IPV4 if self._host in ALL_INTERFACES else self._host, port)
            try:
                if self._host in ALL_INTERFACES:
                    _check_loopback(port)
                await site.start()
            except OSError as error:
                if site in runner.sites:
                    await site.stop()
                if port == last or error.errno not in PORT_NOT_FREE:
                    # `os.strerror` gives the reason without the text that asyncio adds. It does not
                    # know the errors of resolving a host name, whose numbers are negative.
                    number = error.errno or 0
                    reason = os.strerror(number) if number > 0 else error.strerror
                    raise Refused(
                        f"This node cannot serve on {self._host or 'any address'}, port {port}: "
                        f"{reason}.",
                        remedy="Choose another address or port (--host, --port).",
                    ) from error
                log.info("port %d is taken: %s", port, error)
                continue
            bound = int(runner.addresses[0][1])
            if self._host in ALL_INTERFACES:
                await _serve_ipv6(runner, bound)
            return bound
        raise AssertionError("no port was tried")


def _check_loopback(port: int) -> None:
    """Raise `OSError` if another program already listens on this port at the loopback address.

    Windows and macOS would still let the node bind the port on all addresses, but would send this
    machine's callers to the other program.
    """
    with socket.socket() as probe:
        if os.name == "posix":  # Without this option, recently closed connections block the port.
            probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except OSError as error:
            if error.errno in PORT_NOT_FREE:
                raise


async def _serve_ipv6(runner: web.AppRunner, port: int) -> None:
    """Serve on the machine's IPv6 addresses, too. Some networks have no others.

    IPv6 gets a socket of its own, so that IPv4 callers do not appear with mapped IPv6 addresses.
    """
    try:
        bound = socket.create_server(("::", port), family=socket.AF_INET6)
    except OSError as error:  # Many machines have no IPv6.
        log.info("not serving on IPv6: %s", error)
        return
    await web.SockSite(runner, bound).start()


class OnePortRunner(web.AppRunner):
    """Runs an application so that each of its ports accepts both plain HTTP and TLS.

    A second port for TLS would need another rule in the firewall of each machine. `make_context`
    creates the TLS context, and blocks.
    """

    def __init__(self, app: web.Application, make_context: Callable[[], ssl.SSLContext]) -> None:
        super().__init__(app, access_log=None, shutdown_timeout=1.0)
        self._make_context = make_context
        self._context: ssl.SSLContext | None = None
        self.undecided: set[_NewConnection] = set()

    async def setup(self) -> None:
        await super().setup()
        http = self.http()
        make_request = http.request_factory

        def without_link(message: RawRequestMessage, *more: Any) -> web.BaseRequest:
            if (found := _LINK.fullmatch(message.path)) is None:
                return make_request(message, *more)
            path = f"/{found[2]}"
            request = make_request(message._replace(path=path, url=URL(path, encoded=True)), *more)
            request[LINK_KEY] = found[1]
            return request

        http.request_factory = without_link

    @property
    def server(self) -> web.Server:
        """The protocol factory that aiohttp calls for each new connection."""
        return cast(web.Server, lambda: _NewConnection(self))

    def http(self) -> web.Server:
        """Return aiohttp's own protocol factory."""
        return cast(web.Server, super().server)

    async def context(self) -> ssl.SSLContext:
        """Return the TLS context. It is made on first use, because open farms never need it."""
        self._context = self._context or await asyncio.to_thread(self._make_context)
        return self._context

    async def cleanup(self) -> None:
        async with between_connections():
            for site in self.sites:
                await site.stop()
        for connection in tuple(self.undecided):
            connection.abort()
        await super().cleanup()


class _NewConnection(asyncio.Protocol):
    """Waits for a connection's first bytes, and then hands it to HTTP, with or without TLS."""

    def __init__(self, runner: OnePortRunner) -> None:
        self._runner = runner
        self._received = b""
        self._handshake: asyncio.Task[None] | None = None

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        self._timer = asyncio.get_running_loop().call_later(_SILENCE_S, self.abort)
        self._runner.undecided.add(self)

    def connection_lost(self, _: Exception | None) -> None:
        self._finish()

    def abort(self) -> None:
        self._finish()
        self._transport.abort()
        if self._handshake is not None:
            self._handshake.cancel()

    def _finish(self) -> None:
        self._timer.cancel()
        self._runner.undecided.discard(self)

    def data_received(self, data: bytes) -> None:
        # Windows may deliver data once more after reading was paused, or after an abort.
        self._received += data
        if self._handshake is not None or self._transport.is_closing():
            return
        if data[0] == _TLS_HANDSHAKE:
            self._transport.pause_reading()
            self._handshake = asyncio.get_running_loop().create_task(self._start_tls())
        else:
            self._hand_over(self._transport)

    def _hand_over(self, transport: asyncio.Transport) -> None:
        self._finish()
        http = self._runner.http()()
        transport.set_protocol(http)
        http.connection_made(transport)
        if self._received:
            http.data_received(self._received)

    async def _start_tls(self) -> None:
        loop = asyncio.get_running_loop()
        try:
            context = await self._runner.context()
            # `start_tls` installs its protocol in the event loop's next iteration, and begins to
            # read in the one after. The bytes that have already been read must be replayed in
            # between.
            loop.call_soon(loop.call_soon, self._replay_first_bytes)
            secure = await loop.start_tls(
                self._transport, self, context, server_side=True, ssl_handshake_timeout=_HANDSHAKE_S
            )
        except (OSError, RuntimeError) as error:
            log.debug("no TLS with %s: %s", self._transport.get_extra_info("peername"), error)
            secure = None
        if secure is None or self not in self._runner.undecided:
            self._finish()
            self._transport.abort()
        else:
            # The first HTTP request may have arrived with the end of the TLS handshake. It is
            # handed over, too.
            self._hand_over(secure)

    def _replay_first_bytes(self) -> None:
        tls, left, self._received = self._transport.get_protocol(), self._received, b""
        while left and isinstance(tls, asyncio.BufferedProtocol):
            memory = memoryview(tls.get_buffer(len(left)))
            count = min(len(memory), len(left))
            memory[:count], left = left[:count], left[count:]
            tls.buffer_updated(count)
