"""TCP servers that keep listening, and shared UDP sockets for discovery."""

import asyncio
import socket
import sys
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any, Final

from flamenco_p2p import clock

_OPEN_FILES: Final = 10_240  # the most that every macOS allows
_PEER_IS_GONE: Final = (64, 1234)  # Windows' errors for a reset connection and a refused datagram
_RETRY_S: Final = 0.1

Address = tuple[str, int]


def allow_many_connections() -> None:
    """Raise this process's limit of open files; launchd sets it to 256."""
    if sys.platform != "win32":
        import resource

        soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
        wanted = _OPEN_FILES if hard == resource.RLIM_INFINITY else min(_OPEN_FILES, hard)
        if 0 <= soft < wanted:
            with suppress(OSError, ValueError):
                resource.setrlimit(resource.RLIMIT_NOFILE, (wanted, hard))


def keep_listening() -> None:
    """Let all ports of the running loop survive errors, also the ports of libraries.

    On Windows, asyncio closes a TCP port if a caller aborts before it is accepted, and stops
    reading a UDP port after any error. It has no public way to change this.
    """
    loop = asyncio.get_running_loop()
    proactor = getattr(loop, "_proactor", None)
    if proactor is not None and not isinstance(proactor.accept, partial):
        proactor.accept = partial(_Retried, proactor.accept)
        proactor.recvfrom = partial(_Retried, proactor.recvfrom)
        if loop.get_exception_handler() is None:
            loop.set_exception_handler(_log_unless_retried)


def _log_unless_retried(loop: asyncio.AbstractEventLoop, context: dict[str, Any]) -> None:
    """Leave out the error of an `accept`, which a task of asyncio reports once more."""
    if "accept_coro" not in repr(context.get("future")):
        loop.default_exception_handler(context)


class _Retried(asyncio.Future[Any]):
    """An operation on a socket, repeated until it succeeds or the socket is closed.

    A task would lose the connection that arrives just before it is cancelled.
    """

    def __init__(
        self, operation: Callable[..., asyncio.Future[Any]], port: socket.socket, *more: int
    ) -> None:
        super().__init__()
        self._port = port
        self._operation = partial(operation, port, *more)
        self._pending: asyncio.Future[Any] | asyncio.Handle | None = None
        self._try()

    def cancel(self, msg: object = None) -> bool:
        if self._pending is not None:
            self._pending.cancel()  # at once, as the socket is closed next
        return super().cancel(msg)

    def _try(self) -> None:
        try:
            self._pending = self._operation()
        except OSError as error:
            self._on_error(error)
        else:
            self._pending.add_done_callback(self._on_done)

    def _on_done(self, attempt: asyncio.Future[Any]) -> None:
        if attempt.cancelled():
            self.cancel()
        elif (error := attempt.exception()) is not None:
            if not self.cancelled():
                self._on_error(error)
        elif not self.cancelled():
            self.set_result(attempt.result())
        elif isinstance(accepted := attempt.result()[0], socket.socket):
            accepted.close()

    def _on_error(self, error: BaseException) -> None:
        if self._port.fileno() == -1:
            self.set_exception(error)
        elif isinstance(error, ConnectionError) or getattr(error, "winerror", 0) in _PEER_IS_GONE:
            self._pending = self.get_loop().call_soon(self._try)
        else:  # such as a lack of memory, which may last
            self._pending = self.get_loop().call_later(_RETRY_S, self._try)


@asynccontextmanager
async def between_connections() -> AsyncIterator[None]:
    """Close servers inside this context; afterwards their protocols know all connections.

    asyncio leaves a connection open that it has accepted in the round before its server is closed.
    A task that a timer wakes runs after the rest of that work, and before the next connection.
    """
    await asyncio.sleep(0.001)
    yield
    await asyncio.sleep(0)


def udp_socket(port: int, *options: tuple[int, int, int]) -> socket.socket:
    """Return a socket with these options: level, name, value. Raises `OSError`."""
    bound = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        bound.setblocking(False)
        for option in options:
            bound.setsockopt(*option)
        if port:
            # On Linux SO_REUSEADDR is enough and lets the nodes of different users share the port.
            bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
            if sys.platform not in ("linux", "win32"):
                bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEPORT, 1)
        bound.bind(("", port))
    except OSError:
        bound.close()
        raise
    return bound


async def listen(
    bound: socket.socket,
    on_datagram: Callable[[bytes, Address], None],
    on_error: Callable[[Exception], None] = lambda _: None,
) -> asyncio.DatagramTransport:
    """End it by `abort`: on Windows, `close` leaves the socket open while it sends a datagram."""

    class Receiver(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, addr: tuple[str | object, int]) -> None:
            on_datagram(data, (str(addr[0]), addr[1]))

        def error_received(self, exc: Exception) -> None:
            on_error(exc)

    keep_listening()
    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Receiver, sock=bound)
    return transport


class RateLimit:
    """`allows` is true for a limited number of calls per second."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._second = self._count = 0

    def allows(self) -> bool:
        if (second := int(clock.steady_s())) != self._second:
            self._second, self._count = second, 0
        self._count += 1
        return self._count <= self._most
