"""Discovery by multicast DNS.

A record outlives a killed node by an hour, so it does not show that a node is alive. Browsers ask
ever more rarely, and no record is announced again by itself. So that nodes find each other soon
after a network failure, each node announces itself and asks anew every `REFRESH_S` seconds.
"""

from __future__ import annotations

import asyncio
import ipaddress
import logging
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from zeroconf import Error, IPVersion, ServiceStateChange, Zeroconf
from zeroconf.asyncio import AsyncServiceBrowser, AsyncServiceInfo, AsyncZeroconf

from flamenco_p2p import clock
from flamenco_p2p.cluster.discovery.problem_log import ProblemLog
from flamenco_p2p.rules.cluster.network_interfaces import Interface
from flamenco_p2p.wire.cluster.announcements import (
    Announcement,
    DiscoveredNode,
    discovered_node,
    from_txt_record,
    to_txt_record,
)

log = logging.getLogger(__name__)

SERVICE: Final = "_flamenco-p2p._tcp.local."
REFRESH_S: Final = 45.0
RETRY_S: Final = 10.0
MAX_QUEUED_NAMES: Final = 1000  # names that wait to be resolved
NAME_RESOLVERS: Final = 4
_RESOLVE_MS: Final = 3000


class MdnsDiscovery:
    """Announces this node and reports others until `run` is cancelled."""

    def __init__(self, on_sighting: Callable[[DiscoveredNode], None]) -> None:
        self._on_sighting = on_sighting
        self._announcement: Announcement | None = None
        self._interfaces: tuple[Interface, ...] = ()
        self._changed = asyncio.Event()
        self._names: asyncio.Queue[tuple[Zeroconf, str]] = asyncio.Queue(MAX_QUEUED_NAMES)
        self._problem_log = ProblemLog(log, "mDNS does not work")

    def announce(self, announcement: Announcement, interfaces: tuple[Interface, ...]) -> None:
        """Send this announcement from now on, on these interfaces."""
        self._announcement, self._interfaces = announcement, interfaces
        self._changed.set()

    async def run(self) -> None:
        """Announce and browse until cancelled, then say goodbye; that takes a quarter of a second.

        A problem is logged once and retried.
        """
        logging.getLogger("zeroconf").setLevel(logging.ERROR)  # it logs every lost packet
        async with asyncio.TaskGroup() as group:
            for _ in range(NAME_RESOLVERS):
                group.create_task(self._resolve_names())
            while True:
                if self._announcement is None or not self._interfaces:
                    await self._wait(RETRY_S)
                    continue
                try:
                    await self._serve(self._interfaces)
                except (OSError, Error, TimeoutError) as error:
                    self._problem_log.report(error)
                    await self._wait(RETRY_S)

    async def _serve(self, interfaces: tuple[Interface, ...]) -> None:
        """Announce and browse until the interfaces change."""
        mdns = AsyncZeroconf(
            # Never the default interface: a machine without a default route has none.
            interfaces=sorted({each.address for each in interfaces}),
            ip_version=_ip_version(interfaces),
        )
        browser: AsyncServiceBrowser | None = None
        try:
            while self._announcement is not None and interfaces == self._interfaces:
                self._changed.clear()
                record = _record(self._announcement, interfaces)
                if browser is None:  # its name has the node's id, so no other has it
                    announced = await mdns.async_register_service(
                        record, cooperating_responders=True
                    )
                else:
                    await browser.async_cancel()
                    announced = await mdns.async_update_service(record)
                browser = AsyncServiceBrowser(mdns.zeroconf, SERVICE, handlers=[self._on_change])
                await announced
                self._problem_log.resolve()
                await self._wait(REFRESH_S)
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
            with suppress(asyncio.QueueFull):  # it will be announced again
                self._names.put_nowait((zeroconf, name))

    async def _resolve_names(self) -> None:
        while True:
            zeroconf, name = await self._names.get()
            info = AsyncServiceInfo(SERVICE, name)
            try:
                resolved = await info.async_request(zeroconf, _RESOLVE_MS)
            except (OSError, Error):  # it was closed meanwhile
                continue
            if resolved:
                self._report(info, name.removesuffix(f".{SERVICE}"))

    def _report(self, info: AsyncServiceInfo, instance: str) -> None:
        announcement = from_txt_record(instance, info.port, info.properties)
        if (
            announcement is None
            or self._announcement is None
            or announcement.life == self._announcement.life
        ):
            return
        at_loopback = any(each.loopback for each in self._interfaces)
        for address in info.parsed_addresses(_ip_version(self._interfaces)):
            if at_loopback or not ipaddress.ip_address(address).is_loopback:
                self._on_sighting(discovered_node(announcement, address, "mdns"))


def _ip_version(interfaces: tuple[Interface, ...]) -> IPVersion:
    return IPVersion.V6Only if any(each.is_ipv6 for each in interfaces) else IPVersion.V4Only


def _record(announcement: Announcement, interfaces: tuple[Interface, ...]) -> AsyncServiceInfo:
    return AsyncServiceInfo(
        SERVICE,
        f"{announcement.node.hex()}.{SERVICE}",
        addresses=[ipaddress.ip_address(each.address).packed for each in interfaces],
        port=announcement.port,
        properties=to_txt_record(announcement),
        server=f"{announcement.node.hex()}.local.",
    )
