"""Send blobs to other nodes, a few at a time, also while they are still arriving here.

Requests are served in the order in which they come. `api/peers` checks who may ask.
"""

import asyncio
from collections import deque
from collections.abc import AsyncIterator, Callable, Sequence
from concurrent.futures import Executor
from contextlib import asynccontextmanager
from functools import partial
from typing import BinaryIO, Final

from flamenco_p2p import clock
from flamenco_p2p.common.errors import TemporarilyUnavailable, Unknown
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import PartialBlob
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.system.disk import PIECE_BYTES
from flamenco_p2p.transfers.download import Downloader
from flamenco_p2p.transfers.file_locations import TransferRate
from flamenco_p2p.wire.files.peers import SMALL_BYTES, BlobAvailability, has_part, part_bytes

AT_ONCE: Final = 4
WAIT_S: Final = 0.3

OpenFile = Callable[[], BinaryIO]


class Uploads:
    """Serves this node's blobs to other nodes, each request in one of `threads`.

    A request raises `TemporarilyUnavailable` if too many others are being served.
    """

    def __init__(self, blobs: BlobStore, downloads: Downloader, threads: Executor) -> None:
        self.threads = threads
        self._blobs = blobs
        self._downloads = downloads
        self._slots = asyncio.Semaphore(AT_ONCE)
        self._busy = 0  # This counts the requests that are being served or are waiting.
        self.rate = TransferRate()

    async def offer(self, blobs: Sequence[Blob]) -> BlobAvailability:
        complete = await self._blobs.has_each(blobs)
        available = [
            is_complete or self._downloads.available_parts(blob)
            for is_complete, blob in zip(complete, blobs, strict=True)
        ]
        return BlobAvailability(self._busy, available)

    @asynccontextmanager
    async def reading(self, blob: Blob, start: int, stop: int) -> AsyncIterator[OpenFile]:
        """Yield a function that opens the file with a byte range of a blob.

        The blob may still be incomplete. Raises `Unknown` if this node lacks the range.
        """
        async with self._slot():
            yield await self._find(blob, start, stop)
            self.rate.add(stop - start, clock.steady_s())

    @asynccontextmanager
    async def _slot(self) -> AsyncIterator[None]:
        self._busy += 1
        try:
            try:
                async with asyncio.timeout(WAIT_S):
                    await self._slots.acquire()
            except TimeoutError:
                raise TemporarilyUnavailable(
                    "This node is busy sending files to other nodes.",
                    remedy="Try again in a moment.",
                ) from None
            try:
                yield
            finally:
                self._slots.release()
        finally:
            self._busy -= 1

    @asynccontextmanager
    async def reading_bundle(self, blobs: Sequence[Blob]) -> AsyncIterator[AsyncIterator[bytes]]:
        """Yield a stream with the contents of several small blobs, one after the other."""
        async with self._slot():
            yield self._read_bundle(deque(blobs))

    async def _read_bundle(self, blobs: deque[Blob]) -> AsyncIterator[bytes]:
        def read_piece() -> bytes:
            piece = bytearray()
            while blobs and len(piece) < PIECE_BYTES:
                if blobs[0].size > SMALL_BYTES or not self._blobs.touch_intact(blobs[0]):
                    # End the stream, or the receiver would take the next blob's bytes for this one.
                    blobs.clear()
                    break
                blob = blobs.popleft()
                piece += self._blobs.read(blob, 0, blob.size)
            return bytes(piece)

        while piece := await asyncio.to_thread(read_piece):
            yield piece
            self.rate.add(len(piece), clock.steady_s())

    async def _find(self, blob: Blob, start: int, stop: int) -> OpenFile:
        if await asyncio.to_thread(self._blobs.touch_intact, blob):
            return partial(self._blobs.open, blob)
        partial_blob = self._downloads.partials.get(blob)
        available = self._downloads.available_parts(blob)
        part_size = part_bytes(blob.size)
        parts = range(start // part_size, -(-stop // part_size))
        if partial_blob is None or not all(has_part(available, part) for part in parts):
            raise Unknown("This node does not have the file.", remedy="Ask another node.")
        return partial(self._open, partial_blob)

    def _open(self, partial_blob: PartialBlob) -> BinaryIO:
        try:
            return partial_blob.open()
        except FileNotFoundError:  # The download has been completed meanwhile.
            return self._blobs.open(partial_blob.blob)
