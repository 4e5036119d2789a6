"""Report to the farm which files this node has.

Reports are repeated until a manager has received them. They are lost when this program ends; then
`replication` and `delivery` find the same facts again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from contextlib import nullcontext, suppress
from itertools import islice
from typing import Final

from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.files import FileLocation
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE, Holdings, render_held

log = logging.getLogger(__name__)

PAUSE_S: Final = 1.0
SYNC_WITHIN_S: Final = 5.0
GATHER_S: Final = 0.1  # between two reports, as each one is a decision


class LocationReporter:
    """Sends reports to the manager. Call `run` to start.

    `url` returns the address of this node's own API, which forwards to the manager.
    """

    def __init__(self, node: NodeId, url: Callable[[], str]) -> None:
        self._node = node
        self._url = url
        self._farm: FarmClient | None = None  # stays open while this runs
        self._pending: dict[tuple[bytes, int], FileLocation] = {}
        self._wake_up = asyncio.Event()
        self._in_order = asyncio.Lock()
        self.missed_waits: Callable[[], int] = int
        """How often this node has answered a request before its own tables had the change."""

    def report(self, location: FileLocation) -> None:
        """Queue a report."""
        self._pending[location.job, location.task] = location
        self._wake_up.set()

    async def report_now(self, locations: Sequence[FileLocation]) -> None:
        """Send reports, and return when the farm has saved them. Raises `FarmError`."""
        async with (
            self._in_order,
            nullcontext(self._farm) if self._farm else FarmClient(self._url()) as farm,
        ):
            for start in range(0, len(locations) or 1, MAX_AT_ONCE):
                batch = [render_held(each) for each in locations[start : start + MAX_AT_ONCE]]
                await farm.tell_holdings(Holdings(node=format_id(self._node), held=batch))

    async def sync(self) -> bool:
        """Send queued reports; return whether this node's tables then have all decisions so far."""
        with suppress(FarmError, TimeoutError):
            async with asyncio.timeout(SYNC_WITHIN_S):
                await self.send_pending()
                missed = self.missed_waits()
                await self.report_now([])  # the answer waits until it is applied here
                return self.missed_waits() == missed
        return False

    async def run(self) -> None:
        """Send queued reports until cancelled."""
        await self._wake_up.wait()  # by then, the node has its address
        try:
            async with FarmClient(self._url()) as self._farm:
                while await self._wake_up.wait():
                    self._wake_up.clear()
                    await self.send_pending()
                    await asyncio.sleep(GATHER_S)
        finally:
            self._farm = None

    async def send_pending(self) -> None:
        """Send all queued reports, and return when the farm has saved them."""
        while batch := list(islice(self._pending.items(), MAX_AT_ONCE)):
            try:
                await self.report_now([location for _, location in batch])
            except FarmError as error:
                log.debug("cannot report this node's files yet: %s", error)
                await asyncio.sleep(PAUSE_S)
                continue
            for key, location in batch:
                if self._pending.get(key) is location:  # not replaced by a newer report
                    del self._pending[key]
