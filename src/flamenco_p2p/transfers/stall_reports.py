"""Tell the farm which downloads of this node are stalled, for as long as they are."""

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence, Set
from typing import Final

from flamenco_p2p import routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.events import Event, StallsReported
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.farm.stalls import Purpose, Stall
from flamenco_p2p.system.background import repeat
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.stalls import Transfer
from flamenco_p2p.wire.files.stalls import MAX_STALLS, render_stalls

log = logging.getLogger(__name__)

REPORT_EVERY_S: Final = 2.0
SEND_WITHIN_S: Final = 3.0


class StallReporter(TransferPart):
    """Reports this node's stalled downloads to the manager, through the node's own API at `url`.

    Each report is also published on this node, as the manager may be out of reach.
    """

    def __init__(self, context: TransferContext, url: Callable[[], str]) -> None:
        super().__init__(context)
        self._url = url
        self._had_stalls = False
        self.publish: Callable[[Iterable[Event]], None] = lambda _: None

    async def run(self) -> None:
        await repeat(self.report, REPORT_EVERY_S, "reporting stalled transfers")

    async def report(self) -> None:
        """Report which downloads are stalled, or that none is any longer."""
        stalls = await self._find()
        if not (stalls or self._had_stalls):
            return
        self._had_stalls = bool(stalls)
        self.publish([StallsReported(node=self._node, stalls=stalls)])
        try:
            async with asyncio.timeout(SEND_WITHIN_S):
                await self._send(stalls)
        except (FarmError, TimeoutError) as error:
            log.debug("cannot report stalled transfers: %s", error)

    async def _send(self, stalls: Sequence[Stall]) -> None:
        async with FarmClient(self._url()) as farm:
            await farm.send(routes.REPORT_STALLS, body=render_stalls(stalls))

    async def _find(self) -> tuple[Stall, ...]:
        stalls = []
        for transfer, origins in self._downloader.stalls.stalled().items():
            holders = await self._holders(transfer, origins)
            if holders is None:
                self._downloader.stalls.forget(transfer)
            else:
                others = tuple(sorted(holders - {self._node}))
                stalls.append(Stall(transfer.job, transfer.purpose, others))
        return tuple(stalls[:MAX_STALLS])

    async def _holders(self, transfer: Transfer, origins: Set[TaskKey]) -> set[NodeId] | None:
        """Return the nodes that should have a transfer's files; None if it is no longer needed."""
        if transfer.purpose is Purpose.DELIVERY:
            undelivered = await self._files.undelivered_of(origins)
            return {node for one in undelivered for node in one.holders} if undelivered else None
        if not await self._files.is_unfinished(transfer.job):
            return None
        return {node for one in origins for node in await self._files.locations(*one)}
