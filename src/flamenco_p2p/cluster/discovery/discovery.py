"""Discovery of other nodes on this machine's networks, by mDNS and by broadcast.

A discovered node may be off or belong to another farm; it is only a hint where to connect.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from typing import Final

from flamenco_p2p import clock, networks
from flamenco_p2p.background import background
from flamenco_p2p.cluster.discovery.broadcast import BroadcastDiscovery
from flamenco_p2p.cluster.discovery.problem_log import ProblemLog
from flamenco_p2p.rules.cluster.network_interfaces import Interface, select_interfaces
from flamenco_p2p.wire.cluster.announcements import Announcement, DiscoveredNode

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
