"""Answer the SSDP searches of Flamenco's workers, so that they find the farm.

All SSDP programs of a machine share one port. The node joins the multicast group on each of its
networks, and answers with one datagram per address. Nothing is authenticated: workers check the
addresses themselves.
"""

import asyncio
import logging
import socket
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.integrations.delivery import Duty
from flamenco_p2p.rules.cluster import network_interfaces
from flamenco_p2p.rules.cluster.network_interfaces import Interface, node_urls, select_interfaces
from flamenco_p2p.system import networks
from flamenco_p2p.system.interface_cache import InterfaceCache
from flamenco_p2p.system.sockets import Address, RateLimit, listen, udp_socket
from flamenco_p2p.wire.cluster import ssdp

log = logging.getLogger(__name__)

CHECK_INTERVAL_S: Final = 5.0
ALIVE_INTERVAL_S: Final = float(ssdp.MAX_AGE_S)
MAX_SEARCHES_PER_S: Final = 100  # a worker sends one
MULTICAST_TTL: Final = 2  # the number of networks that a datagram may cross


@dataclass(eq=False, kw_only=True)
class SsdpResponder(Duty):
    host: str  # with `port`: where the node listens
    port: Callable[[], int]
    is_enabled: Callable[[], bool]
    may_call: Callable[[str], bool]  # whether the API would answer this IP address, too
    software: str

    def __post_init__(self) -> None:
        super().__init__()
        self._socket: socket.socket | None = None
        self._transport: asyncio.DatagramTransport | None = None
        self._joined: dict[str, Interface] = {}
        self._urls: tuple[str, ...] = ()
        self._next_alive_s = 0.0
        self._interfaces = InterfaceCache(lambda: (networks.interfaces(), networks.addresses()))
        self._search_limit = RateLimit(MAX_SEARCHES_PER_S)
        self.problem = ""  # why workers cannot find the farm, as a sentence

    async def run(self) -> None:
        """Answer searches until cancelled. A problem is logged once, and retried."""
        try:
            with self._interfaces:
                while True:
                    self._wake.clear()
                    if self._is_managing and self.is_enabled():
                        await self._serve()
                        await clock.aligned_wait(self._wake, CHECK_INTERVAL_S)
                    else:
                        self._close()
                        await self._wake.wait()
        finally:
            self._close()

    async def _serve(self) -> None:
        try:
            found, addresses = await self._interfaces.get()
            interfaces = select_interfaces(found, self.host)
            self._urls = node_urls(addresses, interfaces, self.host, self.port())
            if self._transport is None or self._transport.is_closing():
                await self._open()
        except OSError as error:
            self._report_problem(f"port {ssdp.PORT} of this machine cannot be used: {error}")
            return
        self._update_memberships({each.address: each for each in interfaces if not each.is_ipv6})

    async def _open(self) -> None:
        loopback = socket.IPPROTO_IP, socket.IP_MULTICAST_LOOP, 1
        ttl = socket.IPPROTO_IP, socket.IP_MULTICAST_TTL, MULTICAST_TTL
        self._socket = udp_socket(ssdp.PORT, loopback, ttl)
        self._transport = await listen(self._socket, self._answer_search)
        self._joined, self._next_alive_s = {}, 0.0

    def _update_memberships(self, interfaces: Mapping[str, Interface]) -> None:
        """Join the group on exactly these interfaces, and announce the manager there."""
        assert self._socket is not None  # noqa: S101 -- it is open
        for address in self._joined.keys() - interfaces.keys():
            del self._joined[address]
            with suppress(OSError):  # its interface may be gone, and the membership with it
                _set_membership(self._socket, socket.IP_DROP_MEMBERSHIP, address)
        refusals = []
        for address in interfaces.keys() - self._joined.keys():
            try:
                _set_membership(self._socket, socket.IP_ADD_MEMBERSHIP, address)
            except OSError as error:
                refusals.append(f"{interfaces[address].name}: {error}")
                continue
            self._joined[address] = interfaces[address]
            self._next_alive_s = 0.0
        if not self._joined:
            self._report_problem("; ".join(refusals) or "this machine is on no IPv4 network")
            return
        if self.problem:
            self.problem = ""
            log.info("Flamenco's workers can find the farm by themselves again")
        if self._next_alive_s <= clock.steady_s():
            self._next_alive_s = clock.steady_s() + ALIVE_INTERVAL_S
            for url in self._urls:
                self._multicast(ssdp.alive_notification(url, self.software))

    def _report_problem(self, reason: str) -> None:
        urls = " or ".join(self._urls) or "this node's address"
        problem = (
            f"Flamenco's workers cannot find the farm by themselves ({reason}). The node tries "
            f"again; until then, start them with the option `-manager` and {urls}"
        )
        if problem != self.problem:
            self.problem = problem
            log.warning("%s", problem)

    def _close(self) -> None:
        self.problem = ""
        if self._transport is not None and not self._transport.is_closing():
            self._multicast(ssdp.byebye_notification())
            self._transport.abort()
        self._transport = self._socket = None

    def _multicast(self, datagram: bytes) -> None:
        if self._transport is None or self._socket is None:
            return
        for address in self._joined:
            with suppress(OSError):  # the interface may just have gone
                packed = socket.inet_aton(address)
                self._socket.setsockopt(socket.IPPROTO_IP, socket.IP_MULTICAST_IF, packed)
                # The transport may queue it until another interface is chosen, as on Windows.
                self._socket.sendto(datagram, (ssdp.GROUP, ssdp.PORT))

    def _answer_search(self, datagram: bytes, caller: Address) -> None:
        """Answer a search at once: workers use the first address that works."""
        if self._transport is None or not ssdp.is_search(datagram) or not self.may_call(caller[0]):
            return
        if not self._search_limit.allows():
            return
        now = clock.utc_datetime(clock.now_ms())
        for url in network_interfaces.urls_for_caller(caller[0], self._urls, self._joined.values()):
            self._transport.sendto(ssdp.search_response(url, self.software, now), caller)


def _set_membership(shared: socket.socket, option: int, address: str) -> None:
    request = socket.inet_aton(ssdp.GROUP) + socket.inet_aton(address)
    shared.setsockopt(socket.IPPROTO_IP, option, request)
