"""Download blobs from other nodes.

Several downloads run at once. Each node has its own order, so that nodes that need the same files
fetch different ones first and then pass them on to each other. If a connection breaks, another node
continues. A blob gets its name only after its digest is verified.
"""

from __future__ import annotations

import asyncio
import hashlib
import logging
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from typing import Final

from flamenco_p2p.client.blob_line import Take
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable, StrangeAnswer
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.farm.errors import single_error
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.blobs.integrity_mark import ProgressCallback
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.transfers.batch_download import BatchDownloader
from flamenco_p2p.transfers.file_locations import FileLocations, NoSource, Peer
from flamenco_p2p.transfers.multi_source_download import DownloadContext, MultiSourceDownloads
from flamenco_p2p.transfers.traffic import IncomingTraffic
from flamenco_p2p.wire.files.peer_blobs import MAX_ASKED, SMALL_BYTES

log = logging.getLogger(__name__)

AT_ONCE: Final = 6
MIN_BATCH_FILES: Final = 8
IDLE_TIMEOUT_S: Final = 60.0
BUSY: Final = 503


class Downloader:
    """Downloads blobs for all parts of this node. `peers` must be open."""

    def __init__(
        self,
        node: NodeId,
        blobs: BlobStore,
        peers: PeerBlobs,
        members: Callable[[], Sequence[Peer]],
    ) -> None:
        self._node = node
        self._blobs = blobs
        self._peers = peers
        self._slots = asyncio.Semaphore(AT_ONCE)
        self.incoming = IncomingTraffic()
        self._in_progress: dict[Blob, asyncio.Event] = {}
        self.locations = FileLocations(peers, members)
        self._batches = BatchDownloader(blobs, peers, self.locations, self._slots)
        self.multi_source = MultiSourceDownloads(
            blobs, self.locations, self._read_part, self._slots
        )

    async def fetch(
        self,
        wanted: Iterable[Blob],
        on_progress: ProgressCallback = lambda _: None,
        *,
        idle_timeout_s: float = IDLE_TIMEOUT_S,
    ) -> None:
        """Download the blobs that are missing here.

        `idle_timeout_s`: how long to look for sources while nothing arrives. Raises `NoSource`,
        `StorageFull`, `StorageError`.
        """
        missing = await asyncio.to_thread(self._missing, wanted)
        size = sum(blob.size for blob in missing)
        with self.incoming.expect(size, on_progress) as count, single_error():
            small = [blob for blob in missing if blob.size <= SMALL_BYTES]
            if len(small) >= MIN_BATCH_FILES:
                await self._batches.fetch(small, count)
                missing = await asyncio.to_thread(self._missing, missing)
            queue = deque(missing)
            context = DownloadContext(count, idle_timeout_s, queue)
            async with asyncio.TaskGroup() as group:
                for _ in range(min(AT_ONCE, len(missing))):
                    group.create_task(self._process_queue(queue, context))

    async def fetch_available(
        self,
        wanted: Iterable[Blob],
        on_progress: ProgressCallback = lambda _: None,
        *,
        idle_timeout_s: float,
    ) -> None:
        """Do what `fetch` does for a few blobs, but leave out those without a source."""

        async def fetch(blob: Blob) -> None:
            with suppress(NoSource):
                await self.fetch([blob], on_progress, idle_timeout_s=idle_timeout_s)

        with single_error():
            async with asyncio.TaskGroup() as group:
                for blob in wanted:
                    group.create_task(fetch(blob))

    async def unavailable(self, blobs: Sequence[Blob]) -> set[Blob]:
        """Return the blobs of which all connected nodes say that they do not have them."""
        nowhere = set()
        for start in range(0, len(blobs), MAX_ASKED):
            asked = blobs[start : start + MAX_ASKED]
            if await self.locations.query(asked):
                nowhere |= {blob for blob in asked if not self.locations.available_from(blob)}
        for blob in nowhere:
            self.locations.forget(blob)
        return nowhere

    async def nodes_with_all(self, blobs: Sequence[Blob], nodes: set[NodeId]) -> set[NodeId]:
        """Return those of some nodes that say now that they have all these blobs."""
        for start in range(0, len(blobs), MAX_ASKED):
            await self.locations.query(asked := blobs[start : start + MAX_ASKED])
            for blob in asked:
                sources = self.locations.available_from(blob)
                nodes = nodes & {peer.id for peer, parts in sources if parts is True}
                self.locations.forget(blob)
        return nodes

    def _missing(self, wanted: Iterable[Blob]) -> list[Blob]:
        return sorted(self._blobs.missing(wanted), key=self._download_order)

    def _download_order(self, blob: Blob) -> bytes:
        """Return the sort key of a blob; it differs on each node."""
        return hashlib.blake2b(blob.sha.encode(), key=self._node, digest_size=8).digest()

    async def _process_queue(self, queue: deque[Blob], context: DownloadContext) -> None:
        while queue:
            blob = queue.popleft()
            while not await asyncio.to_thread(self._blobs.has, blob):
                if (finished := self._in_progress.get(blob)) is None:
                    await self._download(blob, context)
                    break
                await finished.wait()  # another task downloads it, and may be cancelled

    async def _download(self, blob: Blob, context: DownloadContext) -> None:
        finished = self._in_progress[blob] = asyncio.Event()
        try:
            await self.multi_source.download(blob, context)
        finally:
            del self._in_progress[blob]
            finished.set()
            self.locations.forget(blob)

    async def _read_part(self, source: Peer, blob: Blob, start: int, stop: int, take: Take) -> None:
        """Read a range of a blob from a node, or a part of it. Raises only what `take` raises."""
        with self.locations.count_request(source):
            try:
                await self._peers.read(source.url, blob, start, stop, take)
            except FarmSaid as error:
                if error.answered == BUSY:
                    self.locations.report_busy(source)
                else:
                    self.locations.report_failure(source)
            except (FarmUnreachable, StrangeAnswer) as error:
                log.info("%s stopped sending a file: %s", source.name, error)
                self.locations.report_failure(source)
