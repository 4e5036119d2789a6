"""Download blobs in parts, from several nodes at once.

A node passes parts on while it still downloads the rest, so that many nodes that need the same blob
do not all wait for the first source. Rare parts are fetched first, within a moving window, so that
the digest can be computed meanwhile.

Only the whole blob has a digest. If it is wrong, everything is fetched once more from one node that
has the whole blob; the comparison shows which node sent wrong bytes.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from itertools import islice
from random import random
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.client.blob_line import Take
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.partial_blobs import PartialBlob
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.storage_errors import as_storage_errors
from flamenco_p2p.transfers.file_locations import FileLocations, NoSource, Peer
from flamenco_p2p.wire.files.peer_blobs import (
    MAX_ASKED,
    AvailableParts,
    has_part,
    pack_parts,
    part_range,
)

PARTS_AT_ONCE: Final = 4
WINDOW: Final = 64  # parts; at most a gigabyte, much of it still in the system's cache
RETRY_S: Final = 0.25

ReadPart = Callable[[Peer, Blob, int, int, Take], Awaitable[None]]
Slots = AbstractAsyncContextManager[None]


class DownloadContext(NamedTuple):
    """What a download reports to, how long it waits without progress, and which blobs come next."""

    on_progress: Callable[[int], None]
    idle_timeout_s: float
    next: Sequence[Blob]


class MultiSourceDownloads:
    """The blobs that this node downloads now. Each part in progress takes one of `slots`."""

    def __init__(
        self, blobs: BlobStore, locations: FileLocations, read: ReadPart, slots: Slots
    ) -> None:
        self.blobs = blobs
        self.locations = locations
        self.read = read
        self.slots = slots
        self.incoming: dict[Blob, PartialBlob] = {}

    def available_parts(self, blob: Blob) -> AvailableParts:
        """Return which parts of an incomplete blob can be sent to other nodes."""
        partial = self.incoming.get(blob)
        return False if partial is None else pack_parts(partial.present_parts())

    async def download(self, blob: Blob, context: DownloadContext) -> None:
        """Download a blob. Raises `NoSource`, `StorageFull`, `StorageError`."""
        partial = await self._begin(blob)
        self.incoming[blob] = partial
        try:
            download = _BlobDownload(self, partial, context)
            while not await download.fetch_missing_parts():
                pass
            await self.blobs.in_thread(partial.commit_as, self.blobs.path(blob))
        finally:
            del self.incoming[blob]
            await self.blobs.in_thread(partial.close)

    async def _begin(self, blob: Blob) -> PartialBlob:
        """Create the partial file. If cancelled meanwhile, release its reserved space."""
        begin = as_storage_errors(self.blobs.root)(PartialBlob)
        creation = asyncio.get_running_loop().run_in_executor(None, begin, self.blobs.staging, blob)
        try:
            return await asyncio.shield(creation)
        except asyncio.CancelledError:
            with suppress(FarmError):
                await self.blobs.in_thread((await creation).close)
            raise


class _BlobDownload:
    """The download of one blob."""

    def __init__(
        self, downloads: MultiSourceDownloads, partial: PartialBlob, context: DownloadContext
    ) -> None:
        self._downloads = downloads
        self._locations = downloads.locations
        self._partial = partial
        self._blob = partial.blob
        self._context = context
        self._under_way: set[int] = set()
        self._last_progress_s = clock.steady_s()
        self._arrived = asyncio.Event()
        self._senders: dict[int, Peer] = {}
        # During the second download: its source, the first senders, and those whose bytes differ.
        self._trusted_sender: Peer | None = None
        self._tie_breakers = [random() for _ in partial.present_parts()]  # noqa: S311 -- so that nodes differ
        self._suspects: dict[int, Peer] = {}
        self._wrong_senders: dict[int, Peer] = {}

    async def fetch_missing_parts(self) -> bool:
        """Download all missing parts; return whether the blob's digest is right."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._advance_hash())
            for _ in range(min(PARTS_AT_ONCE, len(self._tie_breakers))):
                group.create_task(self._work())
        if await self._downloads.blobs.in_thread(self._partial.matches_digest):
            for source in set(self._wrong_senders.values()):
                self._locations.report_wrong_data(source, self._blob, passed_on=True)
            return True
        await self._find_wrong_sender()
        return False

    async def _find_wrong_sender(self) -> None:
        """Start again after a wrong digest, to find out which node sent wrong bytes."""
        sources = set(self._senders.values())
        if len(sources) == 1:
            self._locations.report_wrong_data(sources.pop(), self._blob)
            self._trusted_sender, self._suspects = None, {}
        else:
            self._suspects = dict(self._senders)
            self._trusted_sender = self._locations.choose_source(self._blob)
        self._senders, self._wrong_senders = {}, {}
        await self._downloads.blobs.in_thread(self._partial.reset)

    async def _advance_hash(self) -> None:
        while not await self._downloads.blobs.in_thread(self._partial.advance_hash):
            await self._arrived.wait()
            self._arrived.clear()

    # --- parts

    async def _work(self) -> None:
        failed = False
        while True:
            blobs = [self._blob, *islice(self._context.next, MAX_ASKED - 1)]
            await self._locations.refresh(blobs, after_failure=failed)
            parts = enumerate(self._partial.present_parts())
            missing = [at for at, is_here in parts if not is_here and at not in self._under_way]
            if not missing:
                return
            part, source = self._choose(missing)
            if failed := source is None:
                self._require_progress(part)
                await asyncio.sleep(RETRY_S)
                continue
            self._under_way.add(part)
            try:
                failed = not await self._download_part(part, source)
                if not failed:
                    self._senders[part] = source
                    self._arrived.set()
            finally:
                self._under_way.discard(part)

    def _choose(self, missing: list[int]) -> tuple[int, Peer | None]:
        """Return the rarest of the next missing parts, and the node to fetch it from."""
        if self._trusted_sender is not None and self._locations.is_suspended(self._trusted_sender):
            self._trusted_sender, self._suspects, self._wrong_senders = None, {}, {}
        if self._trusted_sender is not None:
            return missing[0], self._trusted_sender
        available = [parts for _, parts in self._locations.available_from(self._blob)]
        partial_maps = [
            int.from_bytes(parts, "little") for parts in available if isinstance(parts, bytes)
        ]

        def rarity(part: int) -> tuple[int, float]:
            return sum([parts >> part & 1 for parts in partial_maps]), self._tie_breakers[part]

        ready = self._locations.ready_sources(self._blob)
        for part in sorted(missing[:WINDOW], key=rarity):
            sources = [member for member, parts in ready if has_part(parts, part)]
            if sources:
                return part, self._locations.least_busy(sources)
        return missing[0], None

    def _require_progress(self, part: int) -> None:
        """Raise `NoSource` if nothing has arrived for long, unless all sources are busy."""
        now_s = clock.steady_s()
        if self._locations.is_source_busy(self._blob, part):
            self._last_progress_s = now_s
        elif now_s - self._last_progress_s > self._context.idle_timeout_s:
            raise NoSource(self._blob, len(self._context.next))

    async def _download_part(self, part: int, source: Peer) -> bool:
        """Download a part; return whether it is complete."""
        at, stop = part_range(self._blob.size, part)
        loop = asyncio.get_running_loop()

        def take(piece: memoryview) -> None:
            nonlocal at
            with as_storage_errors(self._downloads.blobs.root):
                self._compare(part, at, piece)
                self._partial.write(at, piece)
                at += len(piece)
                if at == stop:
                    self._partial.mark_present(part)
            loop.call_soon_threadsafe(self._on_progress, len(piece))

        async with self._downloads.slots:
            await self._downloads.read(source, self._blob, at, stop, take)
        return at == stop

    def _compare(self, part: int, at: int, piece: memoryview) -> None:
        first_sender = self._suspects.get(part)
        if first_sender is not None and self._partial.read(at, len(piece)) != piece:
            self._wrong_senders[part] = first_sender

    def _on_progress(self, size: int) -> None:
        self._last_progress_s = clock.steady_s()
        self._context.on_progress(size)
