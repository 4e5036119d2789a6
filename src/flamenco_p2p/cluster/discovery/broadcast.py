"""Discovery by UDP broadcast, for networks that block multicast.

All nodes of a machine listen on one port. A broadcast reaches them all, but an answer to that port
would reach only one of them. So each node sends from a port of its own and gets answers there.
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import logging
import socket
import sys
from collections.abc import Callable
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.cluster.discovery.problem_log import ProblemLog
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.wire.cluster.announcements import (
    LARGEST_DATAGRAM,
    Announcement,
    DiscoveredNode,
    discovered_node,
    from_datagram,
    to_datagram,
)

log = logging.getLogger(__name__)

FIRST_PAUSE_S: Final = 5.0
LATER_PAUSE_S: Final = 30.0
FREQUENT_ROUNDS: Final = 12  # at the start and after a change of networks
ASKING_ROUNDS: Final = 3  # the first of those ask for an answer
MAX_RECEIVED_PER_S: Final = 200
MAX_ANSWERED_PER_S: Final = 20

Address = tuple[str, int]


class BroadcastDiscovery:
    """Announces this node and reports others until `run` is cancelled."""

    def __init__(self, on_sighting: Callable[[DiscoveredNode], None], port: int) -> None:
        """`port`: the one that all nodes listen on."""
        self._on_sighting = on_sighting
        self._port = port
        self._announcement: Announcement | None = None
        self._interfaces: tuple[Interface, ...] = ()
        self._changed = asyncio.Event()
        self._sent = 0
        self._listener: asyncio.DatagramTransport | None = None
        self._sender: asyncio.DatagramTransport | None = None
        self._receive_limit = _RateLimit(MAX_RECEIVED_PER_S)
        self._answer_limit = _RateLimit(MAX_ANSWERED_PER_S)
        self._problem_log = ProblemLog(log, "Broadcasts do not work")

    def announce(self, announcement: Announcement, interfaces: tuple[Interface, ...]) -> None:
        """Send this announcement from now on, on these interfaces."""
        if interfaces != self._interfaces:
            self._sent = 0
        self._announcement, self._interfaces = announcement, interfaces
        self._changed.set()

    async def run(self) -> None:
        """Send and receive until cancelled. A problem is logged once and retried."""
        try:
            while True:
                self._changed.clear()
                if self._announcement is not None and self._interfaces:
                    await self._open()
                    self._broadcast(self._announcement)
                pause_s = FIRST_PAUSE_S if self._sent < FREQUENT_ROUNDS else LATER_PAUSE_S
                await clock.wait_for(self._changed, pause_s)
        finally:
            for transport in (self._listener, self._sender):
                if transport is not None:
                    transport.close()

    async def _open(self) -> None:
        """Open the sockets that are closed; one of the two is better than none."""
        try:
            if self._sender is None or self._sender.is_closing():
                self._sender = await self._endpoint(_broadcast_socket(0))
            if self._listener is None or self._listener.is_closing():
                self._listener = await self._endpoint(_broadcast_socket(self._port))
        except OSError as error:
            self._problem_log.report(error)

    async def _endpoint(self, bound: socket.socket) -> asyncio.DatagramTransport:
        loop = asyncio.get_running_loop()
        receiver = _DatagramReceiver(self._on_datagram, self._problem_log)
        transport, _ = await loop.create_datagram_endpoint(lambda: receiver, sock=bound)
        return transport

    def _broadcast(self, announcement: Announcement) -> None:
        if self._sender is None:
            return
        data = to_datagram(announcement, asks=self._sent < ASKING_ROUNDS)
        for broadcast_address in sorted(
            {each.broadcast for each in self._interfaces if each.broadcast}
        ):
            self._sender.sendto(data, (broadcast_address, self._port))
        self._sent += 1

    def _on_datagram(self, data: bytes, address: Address) -> None:
        now_s = clock.steady_s()
        own, host = self._announcement, address[0]
        if own is None or len(data) > LARGEST_DATAGRAM or not self._receive_limit.allows(now_s):
            return
        if not any(_is_on_network(host, each) for each in self._interfaces):
            return
        decoded = from_datagram(data)
        if decoded is None or decoded[0].life == own.life:
            return
        announcement, asks = decoded
        self._on_sighting(discovered_node(announcement, host, "broadcast"))
        if asks and self._sender is not None and self._answer_limit.allows(now_s):
            self._sender.sendto(to_datagram(own, asks=False), address)


class _DatagramReceiver(asyncio.DatagramProtocol):
    def __init__(
        self, on_datagram: Callable[[bytes, Address], None], problem_log: ProblemLog
    ) -> None:
        self._on_datagram = on_datagram
        self._problem_log = problem_log

    def datagram_received(self, data: bytes, addr: tuple[str | object, int]) -> None:
        self._on_datagram(data, (str(addr[0]), addr[1]))

    def error_received(self, exc: Exception) -> None:
        # Connection refused: the node that was answered is gone.
        if isinstance(exc, OSError) and exc.errno not in (errno.ECONNREFUSED, errno.ECONNRESET):
            self._problem_log.report(exc)


class _RateLimit:
    """Allows a limited number of calls per second."""

    def __init__(self, most: int) -> None:
        self._most = most
        self._second = 0
        self._count = 0

    def allows(self, now_s: float) -> bool:
        if int(now_s) != self._second:
            self._second, self._count = int(now_s), 0
        self._count += 1
        return self._count <= self._most


def _is_on_network(host: str, interface: Interface) -> bool:
    return ipaddress.ip_address(host) in interface.network


def _broadcast_socket(port: int) -> socket.socket:
    """Return a socket for broadcasts. Raises `OSError`."""
    bound = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    try:
        bound.setblocking(False)
        bound.setsockopt(socket.SOL_SOCKET, socket.SO_BROADCAST, 1)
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
