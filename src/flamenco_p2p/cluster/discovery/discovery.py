"""Discovery of other nodes on this machine's networks, by mDNS and by broadcast.

A discovered node may be off or belong to another farm; it is only a hint where to connect.
"""

from __future__ import annotations

import asyncio
import errno
import ipaddress
import logging
import socket
from collections.abc import Callable
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.cluster.discovery.problem_log import ProblemLog
from flamenco_p2p.rules.cluster.network_interfaces import Interface, select_interfaces
from flamenco_p2p.system import networks
from flamenco_p2p.system.background import background
from flamenco_p2p.system.sockets import Address, RateLimit, listen, udp_socket
from flamenco_p2p.wire.cluster.announcements import (
    LARGEST_DATAGRAM,
    Announcement,
    DiscoveredNode,
    discovered_node,
    from_datagram,
    to_datagram,
)

log = logging.getLogger(__name__)

UDP_PORT: Final = 8079
INTERFACE_POLL_S: Final = 3.0


class Discovery:
    """Announces this node on its networks and reports others."""

    def __init__(
        self,
        announcement: Announcement,
        on_sighting: Callable[[DiscoveredNode], None],
        *,
        host: str = "",
        port: int = UDP_PORT,
    ) -> None:
        """`host`: the address that the node serves on (“” or 0.0.0.0: all). `port`: for broadcasts.

        `on_sighting` is called on the event loop, often, once for each address of a node and also
        for known nodes. It must return at once and raise nothing. A sighting with this node's own
        id is another node that runs with a copy of its data folder.
        """
        # `zeroconf` is slow to import.
        from flamenco_p2p.cluster.discovery.mdns import MdnsDiscovery

        self._announcement = announcement
        self._host = host
        self.interfaces: tuple[Interface, ...] = ()  # on which it looks for other nodes
        self._methods: tuple[MdnsDiscovery, BroadcastDiscovery] = (
            MdnsDiscovery(on_sighting),
            BroadcastDiscovery(on_sighting, port),
        )
        self._problem_log = ProblemLog(log, "Cannot read this machine's networks")

    async def run(self) -> None:
        """Announce and listen until cancelled, also while there is no network.

        Then say goodbye, which takes a quarter of a second.
        """
        async with background(*(method.run() for method in self._methods)):
            while True:
                await self._refresh_interfaces()
                await clock.aligned_sleep(INTERFACE_POLL_S)

    async def _refresh_interfaces(self) -> None:
        try:
            interfaces = await asyncio.to_thread(networks.interfaces)
        except OSError as error:
            self._problem_log.report(error)
            return
        self._problem_log.resolve()
        if (selected := select_interfaces(interfaces, self._host)) != self.interfaces:
            names = ", ".join(f"{each.name} {each.address}" for each in selected)
            log.info("looking for other nodes on %s", names or "no network")
            self.interfaces = selected
            for method in self._methods:
                method.announce(self._announcement, selected)


# --- Discovery by UDP broadcast, for networks that block multicast.
# All nodes of a machine listen on one port. A broadcast reaches them all, but an answer to that
# port would reach only one of them. So each node sends from a port of its own and gets answers
# there.

FIRST_PAUSE_S: Final = 5.0
LATER_PAUSE_S: Final = 30.0
FREQUENT_ROUNDS: Final = 12  # at the start and after a change of networks
ASKING_ROUNDS: Final = 3  # the first of those ask for an answer
MAX_RECEIVED_PER_S: Final = 200
MAX_ANSWERED_PER_S: Final = 20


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
        self._receive_limit = RateLimit(MAX_RECEIVED_PER_S)
        self._answer_limit = RateLimit(MAX_ANSWERED_PER_S)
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
                    transport.abort()

    async def _open(self) -> None:
        """Open the sockets that are closed; one of the two is better than none."""
        try:
            if self._sender is None or self._sender.is_closing():
                self._sender = await self._endpoint(0)
            if self._listener is None or self._listener.is_closing():
                self._listener = await self._endpoint(self._port)
        except OSError as error:
            self._problem_log.report(error)

    async def _endpoint(self, port: int) -> asyncio.DatagramTransport:
        bound = udp_socket(port, (socket.SOL_SOCKET, socket.SO_BROADCAST, 1))
        return await listen(bound, self._on_datagram, self._on_error)

    def _on_error(self, error: Exception) -> None:
        # Connection refused: the node that was answered is gone.
        if isinstance(error, OSError) and error.errno not in (errno.ECONNREFUSED, errno.ECONNRESET):
            self._problem_log.report(error)

    def _broadcast(self, announcement: Announcement) -> None:
        if self._sender is None:
            return
        data = to_datagram(announcement, asks=self._sent < ASKING_ROUNDS)
        for address in sorted({each.broadcast for each in self._interfaces if each.broadcast}):
            self._sender.sendto(data, (address, self._port))
        self._sent += 1

    def _on_datagram(self, data: bytes, address: Address) -> None:
        own, host = self._announcement, address[0]
        if own is None or len(data) > LARGEST_DATAGRAM or not self._receive_limit.allows():
            return
        if not any(ipaddress.ip_address(host) in each.network for each in self._interfaces):
            return
        decoded = from_datagram(data)
        if decoded is None or decoded[0].life == own.life:
            return
        announcement, asks = decoded
        self._on_sighting(discovered_node(announcement, host, "broadcast"))
        if asks and self._sender is not None and self._answer_limit.allows():
            self._sender.sendto(to_datagram(own, asks=False), address)
