"""Discovery of other nodes on this machine's networks, by mDNS and by broadcast.

A discovered node may be off or belong to another farm; it is only a hint where to connect.
"""

import asyncio
import errno
import ipaddress
import logging
import socket
from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from zeroconf import Error, IPVersion, ServiceStateChange, Zeroconf
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from flamenco_p2p import clock
from flamenco_p2p.rules.cluster.network_interfaces import Interface, select_interfaces
from flamenco_p2p.system import networks
from flamenco_p2p.system.background import ProblemLog, background
from flamenco_p2p.system.interface_cache import InterfaceCache
from flamenco_p2p.system.sockets import Address, RateLimit, listen, udp_socket
from flamenco_p2p.wire.cluster import announcements as wire
from flamenco_p2p.wire.cluster.announcements import Announcement, DiscoveredNode

log = logging.getLogger(__name__)

UDP_PORT: Final = 8079
INTERFACE_POLL_S: Final = 3.0

FIRST_BROADCAST_S: Final = 5.0
LATER_BROADCAST_S: Final = 30.0
# This many rounds of broadcasts come quickly after the start and after a change of networks.
FREQUENT_ROUNDS: Final = 12
ASKING_ROUNDS: Final = 3  # This many of the first broadcasts ask other nodes for an answer.
MAX_RECEIVED_PER_S: Final = 200
MAX_ANSWERED_PER_S: Final = 20
ECHO_S: Final = 0.5  # A node hears its own broadcast within this time, unless a firewall drops it.
SWEEP_PREFIX: Final = 24
SWEEP_STEP_S: Final = 0.002
# While broadcasts are frequent, only every third one may be followed by a sweep, which asks each
# nearby IP address directly.
SWEEP_EVERY_ROUNDS: Final = 3

SERVICE: Final = "_flamenco-p2p._tcp.local."
MDNS_REFRESH_S: Final = 45.0
MDNS_RETRY_S: Final = 10.0
MAX_QUEUED_NAMES: Final = 1000
NAME_RESOLVERS: Final = 4
_RESOLVE_MS: Final = 3000


@dataclass(eq=False)
class Discovery:
    """Announces this node on its networks, and reports the other nodes that it hears.

    `on_sighting` is called on the event loop, often, once for each address of a node and also for
    known nodes. It must return at once and raise nothing. A sighting with this node's own id is
    another node that runs with a copy of its data folder.
    """

    announcement: Announcement
    on_sighting: Callable[[DiscoveredNode], None]
    host: str = ""  # The address that the node serves on; "" and 0.0.0.0 mean all.
    port: int = UDP_PORT
    interfaces: tuple[Interface, ...] = ()  # The interfaces on which nodes are searched now.
    is_alone: Callable[[], bool] = lambda: False
    # Tells whether one of this machine's addresses is on a trusted network.
    is_trusted: Callable[[str], bool] = lambda _: False

    async def run(self) -> None:
        """Announce and search until cancelled, even while the machine has no network.

        Saying goodbye after the cancellation takes a quarter of a second.
        """
        broadcasts = BroadcastDiscovery(self.on_sighting, self.port, self.is_alone, self.is_trusted)
        methods = MdnsDiscovery(self.on_sighting), broadcasts
        problem_log = ProblemLog(log, "Cannot read this machine's networks")
        async with background(*(method.run() for method in methods)):
            with InterfaceCache(networks.interfaces) as interfaces:
                while True:
                    with problem_log.catching():
                        self._follow(select_interfaces(await interfaces.get(), self.host), methods)
                    await clock.aligned_sleep(INTERFACE_POLL_S)

    def _follow(self, selected: tuple[Interface, ...], methods: Iterable[_Method]) -> None:
        if selected != self.interfaces:
            names = ", ".join(f"{each.name} {each.address}" for each in selected)
            log.info("looking for other nodes on %s", names or "no network")
            self.interfaces = selected
            for method in methods:
                method.announce(self.announcement, selected)


class _Method:
    """One method of discovery, which works while `run` runs. Problems are logged and retried."""

    def __init__(self, on_sighting: Callable[[DiscoveredNode], None]) -> None:
        self._on_sighting = on_sighting
        self._announcement: Announcement | None = None
        self._interfaces: tuple[Interface, ...] = ()
        self._changed = asyncio.Event()

    def announce(self, announcement: Announcement, interfaces: tuple[Interface, ...]) -> None:
        self._announcement, self._interfaces = announcement, interfaces
        self._changed.set()


class BroadcastDiscovery(_Method):
    """Discovery by UDP broadcast, for networks that block multicast.

    All nodes of a machine listen on `port`. A broadcast reaches them all, but an answer to that
    port would reach only one. So each node sends from a port of its own and gets answers there.

    Behind a firewall, a node hears only answers. Windows lets answers to a broadcast in, so a node
    keeps asking while it is alone. Other firewalls admit only the answer of a machine that was
    asked by its address, so a node that does not hear itself asks each address near its own.
    """

    def __init__(
        self,
        on_sighting: Callable[[DiscoveredNode], None],
        port: int,
        is_alone: Callable[[], bool] = lambda: False,
        is_trusted: Callable[[str], bool] = lambda _: False,
    ) -> None:
        super().__init__(on_sighting)
        self._is_alone = is_alone
        self._is_trusted = is_trusted
        # The local addresses from which this node has heard its own latest broadcast.
        self._heard_itself: set[str] = set()
        self._port = port
        self._sent = 0
        self._listener: asyncio.DatagramTransport | None = None
        self._sender: asyncio.DatagramTransport | None = None
        self._receive_limit = RateLimit(MAX_RECEIVED_PER_S)
        self._answer_limit = RateLimit(MAX_ANSWERED_PER_S)
        self._problem_log = ProblemLog(log, "Broadcasts do not work")

    def announce(self, announcement: Announcement, interfaces: tuple[Interface, ...]) -> None:
        if interfaces != self._interfaces:
            self._sent = 0
        super().announce(announcement, interfaces)

    async def run(self) -> None:
        try:
            while True:
                self._changed.clear()
                if self._announcement is not None and self._interfaces:
                    await self._open()
                    await self._announce_once(self._announcement)
                pause_s = FIRST_BROADCAST_S if self._sent < FREQUENT_ROUNDS else LATER_BROADCAST_S
                await clock.wait_for(self._changed, pause_s)
        finally:
            for transport in (self._listener, self._sender):
                if transport is not None:
                    transport.abort()

    async def _open(self) -> None:
        """Open the sockets that are closed. The sending socket is useful even alone."""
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
        # A refused or reset connection only means that the node that got our answer is gone.
        if isinstance(error, OSError) and error.errno not in (errno.ECONNREFUSED, errno.ECONNRESET):
            self._problem_log.report(error)

    async def _announce_once(self, announcement: Announcement) -> None:
        if (sender := self._sender) is None:
            return
        asks = self._sent < ASKING_ROUNDS or self._is_alone()
        is_due = self._sent % SWEEP_EVERY_ROUNDS == 0 or self._sent >= FREQUENT_ROUNDS
        may_sweep = asks and is_due and self._listener is not None
        data, interfaces = wire.to_datagram(announcement, asks=asks), self._interfaces
        self._heard_itself.clear()
        for address in sorted({each.broadcast for each in interfaces if each.broadcast}):
            sender.sendto(data, (address, self._port))
        self._sent += 1
        if may_sweep and not await clock.wait_for(self._changed, ECHO_S):
            for each in filter(self._needs_sweep, interfaces):
                near = (each.address, max(each.prefix, SWEEP_PREFIX))
                for host in ipaddress.ip_network(near, strict=False).hosts():
                    sender.sendto(data, (str(host), self._port))
                    await asyncio.sleep(SWEEP_STEP_S)

    def _needs_sweep(self, interface: Interface) -> bool:
        network = interface.network
        if not (interface.broadcast and network.is_private and self._is_trusted(interface.address)):
            return False
        return not any(ipaddress.ip_address(own) in network for own in self._heard_itself)

    def _on_datagram(self, data: bytes, address: Address) -> None:
        own, host = self._announcement, address[0]
        if own is None or len(data) > wire.LARGEST_DATAGRAM or not self._receive_limit.allows():
            return
        if not any(ipaddress.ip_address(host) in each.network for each in self._interfaces):
            return
        if (decoded := wire.from_datagram(data)) is None:
            return
        announcement, asks = decoded
        if announcement.life == own.life:
            self._heard_itself.add(host)
            return
        self._on_sighting(wire.discovered_node(announcement, host, "broadcast"))
        # The answer is sent from the port that was asked, or the asker's firewall would drop it.
        if asks and self._listener is not None and self._answer_limit.allows():
            self._listener.sendto(wire.to_datagram(own, asks=False), address)


class MdnsDiscovery(_Method):
    """Discovery by multicast DNS.

    A record outlives a killed node by an hour, so it is no sign of life. mDNS clients ask ever more
    rarely, and no record is announced again by itself. So that nodes find each other soon after a
    network failure, each node regularly announces itself and asks again.
    """

    def __init__(self, on_sighting: Callable[[DiscoveredNode], None]) -> None:
        super().__init__(on_sighting)
        self._names: asyncio.Queue[tuple[Zeroconf, str]] = asyncio.Queue(MAX_QUEUED_NAMES)
        self._problem_log = ProblemLog(log, "mDNS does not work")

    async def run(self) -> None:
        logging.getLogger("zeroconf").setLevel(logging.ERROR)  # zeroconf logs every lost packet.
        async with asyncio.TaskGroup() as group:
            for _ in range(NAME_RESOLVERS):
                group.create_task(self._resolve_names())
            while True:
                if self._announcement is None or not self._interfaces:
                    await self._wait(MDNS_RETRY_S)
                    continue
                try:
                    await self._serve(self._interfaces)
                except (OSError, Error, TimeoutError) as error:
                    self._problem_log.report(error)
                    await self._wait(MDNS_RETRY_S)

    async def _serve(self, interfaces: tuple[Interface, ...]) -> None:
        """Announce and browse until the interfaces change."""
        for each in interfaces:
            _require_usable(each)
        mdns = AsyncZeroconf(
            # The interfaces are named, as a machine without a default route has no default
            # interface.
            interfaces=sorted({each.address for each in interfaces}),
            ip_version=_ip_version(interfaces),
        )
        browser: AsyncServiceBrowser | None = None
        try:
            while self._announcement is not None and interfaces == self._interfaces:
                self._changed.clear()
                record = _record(self._announcement, interfaces)
                # The record's name contains the node's id, so no check for a name conflict is
                # needed.
                if browser is None:
                    announced = await mdns.async_register_service(
                        record, cooperating_responders=True
                    )
                else:
                    await browser.async_cancel()
                    announced = await mdns.async_update_service(record)
                browser = AsyncServiceBrowser(mdns.zeroconf, SERVICE, handlers=[self._on_change])
                await announced
                self._problem_log.resolve()
                await self._wait(MDNS_REFRESH_S)
        finally:
            if browser is not None:
                await browser.async_cancel()
            await mdns.async_close()

    async def _wait(self, seconds: float) -> None:
        await clock.wait_for(self._changed, seconds)
        self._changed.clear()

    def _on_change(
        self, zeroconf: Zeroconf, service_type: str, name: str, state_change: ServiceStateChange
    ) -> None:
        if state_change is not ServiceStateChange.Removed:
            # A service name that is dropped here will be announced again.
            with suppress(asyncio.QueueFull):
                self._names.put_nowait((zeroconf, name))

    async def _resolve_names(self) -> None:
        while True:
            zeroconf, name = await self._names.get()
            info = AsyncServiceInfo(SERVICE, name)
            try:
                resolved = await info.async_request(zeroconf, _RESOLVE_MS)
            # zeroconf was closed while the service name waited in the queue.
            except OSError, Error:
                continue
            instance, own = name.removesuffix(f".{SERVICE}"), self._announcement
            other = wire.from_txt_record(instance, info.port, info.properties) if resolved else None
            if other is None or own is None or other.life == own.life:
                continue
            at_loopback = any(each.loopback for each in self._interfaces)
            for address in info.parsed_scoped_addresses(_ip_version(self._interfaces)):
                if at_loopback or not ipaddress.ip_address(address).is_loopback:
                    self._on_sighting(wire.discovered_node(other, address, "mdns"))


def _require_usable(interface: Interface) -> None:
    """Raise `OSError` while the system still tests a new IPv6 address; zeroconf would skip it."""
    if not interface.is_ipv6:
        return
    try:
        with socket.socket(socket.AF_INET6, socket.SOCK_DGRAM) as probe:
            probe.bind((interface.address, 0, 0, socket.if_nametoindex(interface.name)))
    except OSError as error:
        # Other errors are ignored: on Windows, `if_nametoindex` does not know this name of the
        # adapter.
        if error.errno == errno.EADDRNOTAVAIL:
            raise


def _ip_version(interfaces: tuple[Interface, ...]) -> IPVersion:
    return IPVersion.V6Only if any(each.is_ipv6 for each in interfaces) else IPVersion.V4Only


def _record(announcement: Announcement, interfaces: tuple[Interface, ...]) -> AsyncServiceInfo:
    return AsyncServiceInfo(
        SERVICE,
        f"{announcement.node.hex()}.{SERVICE}",
        addresses=[ipaddress.ip_address(each.address).packed for each in interfaces],
        port=announcement.port,
        properties=wire.to_txt_record(announcement),
        server=f"{announcement.node.hex()}.local.",
    )
