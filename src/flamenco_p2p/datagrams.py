"""UDP sockets for discovery, on ports that all programs of a machine share."""

from __future__ import annotations

import asyncio
import socket
import sys
from collections.abc import Callable

from flamenco_p2p import clock
from flamenco_p2p.servers import keep_listening

Address = tuple[str, int]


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
    """Receive on a socket until the returned transport is aborted.

    On Windows, its `close` leaves the socket open if a datagram is being sent.
    """

    class Receiver(asyncio.DatagramProtocol):
        def datagram_received(self, data: bytes, addr: tuple[str | object, int]) -> None:
            on_datagram(data, (str(addr[0]), addr[1]))

        def error_received(self, exc: Exception) -> None:
            on_error(exc)

    keep_listening()
    transport, _ = await asyncio.get_running_loop().create_datagram_endpoint(Receiver, sock=bound)
    return transport


class RateLimit:
    """Allows a limited number of calls per second."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._second = self._count = 0

    def allows(self) -> bool:
        """Count a call; return whether it is within the limit."""
        if (second := int(clock.steady_s())) != self._second:
            self._second, self._count = second, 0
        self._count += 1
        return self._count <= self._most
