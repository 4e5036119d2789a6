"""Download blobs from other nodes.

Several downloads run at once. Each node downloads in its own order, so that nodes that need the
same files fetch different ones first and then pass them on to each other. If a connection breaks,
the download continues from another node. A blob gets its name only after its digest is verified.
"""

import asyncio
import hashlib
import logging
from collections import defaultdict, deque
from collections.abc import AsyncGenerator, AsyncIterable, Callable, Iterable, Iterator, Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass
from itertools import batched, islice
from random import random
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.client.blob_line import Take
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable, StrangeAnswer
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.blobs.staging import PartialBlob, ProgressCallback, as_storage_errors
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.transfers.file_locations import FileLocations, IncomingTraffic, NoSource, Peer
from flamenco_p2p.transfers.stalls import StallDetector
from flamenco_p2p.wire.files import peers as wire
from flamenco_p2p.wire.files.peers import MAX_ASKED, MAX_BUNDLED_BYTES, SMALL_BYTES, AvailableParts

log = logging.getLogger(__name__)

AT_ONCE: Final = 6
MIN_BUNDLED_FILES: Final = 8
IDLE_TIMEOUT_S: Final = 60.0
# A download gives up this early if all nodes with the files are off, as the worker has other tasks.
STRANDED_TIMEOUT_S: Final = 5.0
BUSY: Final = 503

BUNDLES_AT_ONCE: Final = 4
FILES_PER_WRITE: Final = 32

Content = tuple[Blob, bytes]

PARTS_AT_ONCE: Final = 4
# A download chooses among this many of a blob's next missing parts. They are at most a gigabyte, so
# most of them are still in the system's file cache when the digest is computed.
WINDOW: Final = 64
RETRY_S: Final = 0.25


class DownloadContext(NamedTuple):
    on_progress: ProgressCallback
    idle_timeout_s: float
    is_stranded: Callable[[], bool]
    queue: deque[Blob]


@dataclass(eq=False)
class Downloader:
    _node: NodeId
    blobs: BlobStore
    _peers: PeerBlobs  # Whoever makes the `Downloader` must have opened this client.
    _members: Callable[[], Sequence[Peer]]  # Returns the other nodes that are connected now.

    def __post_init__(self) -> None:
        self.slots = asyncio.Semaphore(AT_ONCE)
        self.incoming = IncomingTraffic()
        self.stalls = StallDetector()
        self._in_progress: dict[Blob, asyncio.Event] = {}
        self.locations = FileLocations(self._peers, self._members)
        self.partials: dict[Blob, PartialBlob] = {}

    async def fetch(
        self,
        wanted: Iterable[Blob],
        on_progress: ProgressCallback = lambda _: None,
        *,
        idle_timeout_s: float = IDLE_TIMEOUT_S,
        is_stranded: Callable[[], bool] = lambda: False,
    ) -> None:
        """Download the blobs that are missing here.

        The download looks for sources until nothing has arrived for `idle_timeout_s`. It gives up
        sooner while `is_stranded` says that the nodes with the blobs are off.

        Raises `NoSource`, `StorageFull`, `StorageError`.
        """
        missing = await asyncio.to_thread(self._missing, wanted)
        with self.incoming.expect(missing), single_error():
            small = [blob for blob in missing if blob.size <= SMALL_BYTES]
            if len(small) >= MIN_BUNDLED_FILES:
                bundles = _bundles(small)
                async with asyncio.TaskGroup() as group:
                    for _ in range(BUNDLES_AT_ONCE):
                        group.create_task(self._fetch_bundles(bundles, on_progress))
                missing = await asyncio.to_thread(self._missing, missing)
            context = DownloadContext(on_progress, idle_timeout_s, is_stranded, deque(missing))
            async with asyncio.TaskGroup() as group:
                for _ in range(min(AT_ONCE, len(missing))):
                    group.create_task(self._process_queue(context))

    async def fetch_available(
        self,
        wanted: Iterable[Blob],
        on_progress: ProgressCallback = lambda _: None,
        *,
        idle_timeout_s: float,
    ) -> None:
        """Download a few blobs as `fetch` does, but skip each blob that no node offers."""

        async def fetch(blob: Blob) -> None:
            with suppress(NoSource):
                await self.fetch([blob], on_progress, idle_timeout_s=idle_timeout_s)

        with single_error():
            async with asyncio.TaskGroup() as group:
                for blob in wanted:
                    group.create_task(fetch(blob))

    async def unavailable(self, blobs: Sequence[Blob], *, if_silent: bool = False) -> set[Blob]:
        """Return the blobs that no other connected node has.

        If a node does not answer, it might have the blobs, so they are not returned. With
        `if_silent`, such a node counts as not having them.
        """
        nowhere = set()
        for asked in batched(blobs, MAX_ASKED):
            if await self.locations.query(asked) or if_silent:
                nowhere |= {blob for blob in asked if not self.locations.available_from(blob)}
        for blob in nowhere:
            self.locations.forget(blob)
        return nowhere

    async def nodes_with_all(self, blobs: Sequence[Blob], nodes: set[NodeId]) -> set[NodeId]:
        """Ask which of `nodes` have all of these blobs completely, and return those nodes."""
        for asked in batched(blobs, MAX_ASKED):
            await self.locations.query(asked)
            for blob in asked:
                sources = self.locations.available_from(blob)
                nodes = nodes & {peer.id for peer, parts in sources if parts is True}
                self.locations.forget(blob)
        return nodes

    def available_parts(self, blob: Blob) -> AvailableParts:
        """Return which parts of an incomplete blob can be sent to other nodes."""
        partial = self.partials.get(blob)
        return False if partial is None else wire.pack_parts(partial.present_parts())

    def _missing(self, wanted: Iterable[Blob]) -> list[Blob]:
        return sorted(self.blobs.missing(wanted), key=self._download_order)

    def _download_order(self, blob: Blob) -> bytes:
        """Return a sort key that gives each node its own order of downloads."""
        return hashlib.blake2b(blob.sha.encode(), key=self._node, digest_size=8).digest()

    async def _fetch_bundles(self, bundles: Iterator[list[Blob]], count: ProgressCallback) -> None:
        """Download small blobs, many in each request. A blob that fails is fetched singly later."""
        for bundle in bundles:
            await self.locations.query(bundle)
            by_source: dict[Peer, list[Blob]] = defaultdict(list)
            for blob in bundle:
                if (source := self.locations.choose_source(blob)) is not None:
                    by_source[source].append(blob)
            for source, blobs in by_source.items():
                try:
                    with self.locations.count_request(source):
                        await self._read_bundle(source, blobs, count)
                except* (FarmSaid, FarmUnreachable, StrangeAnswer) as errors:
                    log.debug("%s failed to send a bundle: %r", source.name, errors.exceptions)

    async def _read_bundle(self, source: Peer, blobs: list[Blob], count: ProgressCallback) -> None:
        async def write(contents: Sequence[Content]) -> None:
            for blob in await self.blobs.put_bundle(contents):
                self.locations.report_wrong_data(source, blob)
            for blob, _ in contents:
                self.locations.forget(blob)
                self.incoming.count(blob, blob.size)
                self.stalls.note_progress(blob)
                count(blob.size)

        arrived: list[Content] = []
        async with (
            self.slots,
            aclosing(self._peers.some(source.url, blobs)) as pieces,
            asyncio.TaskGroup() as writing,
        ):
            async for content in _split(pieces, blobs):
                arrived.append(content)
                if len(arrived) == FILES_PER_WRITE:
                    writing.create_task(write(arrived))
                    arrived = []
            writing.create_task(write(arrived))

    async def _process_queue(self, context: DownloadContext) -> None:
        while context.queue:
            blob = context.queue.popleft()
            while not await asyncio.to_thread(self.blobs.has, blob):
                if (finished := self._in_progress.get(blob)) is None:
                    await self._download(blob, context)
                    break
                # Another task is downloading the blob. It may be cancelled, so check again after.
                await finished.wait()

    async def _download(self, blob: Blob, context: DownloadContext) -> None:
        finished = self._in_progress[blob] = asyncio.Event()
        # Reset the bytes that are still to come, since a cancelled download may have lowered them.
        self.incoming.set_left(blob, blob.size)
        try:
            partial = self.partials[blob] = await self._begin(blob)
            try:
                download = _BlobDownload(self, partial, context)
                while not await download.fetch_missing_parts():
                    pass
                await self.blobs.in_thread(partial.commit_as, self.blobs.path(blob))
            finally:
                del self.partials[blob]
                await self.blobs.in_thread(partial.close)
        finally:
            del self._in_progress[blob]
            finished.set()
            self.locations.forget(blob)

    async def _begin(self, blob: Blob) -> PartialBlob:
        """Create the partial file for a download. A cancellation releases its reserved space."""
        begin = as_storage_errors(self.blobs.root)(PartialBlob)
        creation = asyncio.get_running_loop().run_in_executor(None, begin, self.blobs.staging, blob)
        try:
            return await asyncio.shield(creation)
        except asyncio.CancelledError:
            with suppress(FarmError):
                await self.blobs.in_thread((await creation).close)
            raise

    async def read_part(self, source: Peer, blob: Blob, start: int, stop: int, take: Take) -> None:
        """Download a byte range of a blob from a node, and pass each piece to `take`.

        If the node fails, the call returns early and the node is avoided for a while. Only the
        errors of `take` are raised.
        """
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


def _bundles(blobs: Iterable[Blob]) -> Iterator[list[Blob]]:
    bundle: list[Blob] = []
    size = 0
    for blob in blobs:
        if bundle and (len(bundle) == MAX_ASKED or size + blob.size > MAX_BUNDLED_BYTES):
            yield bundle
            bundle, size = [], 0
        bundle.append(blob)
        size += blob.size
    if bundle:
        yield bundle


async def _split(pieces: AsyncIterable[bytes], blobs: Sequence[Blob]) -> AsyncGenerator[Content]:
    """Split a stream of joined blobs; a stream that breaks off yields only the complete ones."""
    buffer = bytearray()
    remaining = deque(blobs)
    async for piece in pieces:
        buffer += piece
        start = 0
        while remaining and len(buffer) - start >= remaining[0].size:
            blob = remaining.popleft()
            yield blob, bytes(buffer[start : start + blob.size])
            start += blob.size
        del buffer[:start]


class _BlobDownload:
    """Downloads one blob in parts from several nodes, even from nodes that have only some parts.

    Rare parts come first, within a moving window, so that the digest can be computed meanwhile.
    The parts have no digests of their own. If the blob's digest is wrong, everything is fetched
    again from one node that has the whole blob. Comparing both downloads shows which node sent
    wrong bytes.
    """

    def __init__(
        self, downloader: Downloader, partial: PartialBlob, context: DownloadContext
    ) -> None:
        self._downloader = downloader
        self._locations = downloader.locations
        self._partial = partial
        self._blob = partial.blob
        self._context = context
        self._under_way: set[int] = set()
        self._last_progress_s = clock.steady_s()
        self._arrived = asyncio.Event()
        self._senders: dict[int, Peer] = {}
        # If the blob's digest is wrong, it is downloaded again from `_trusted_sender` alone.
        # `_suspects` then has the node that first sent each part, and `_wrong_senders` has those
        # suspects whose part differs from the second download.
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
        if await self._downloader.blobs.in_thread(self._partial.matches_digest):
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
        await self._downloader.blobs.in_thread(self._partial.reset)

    async def _advance_hash(self) -> None:
        while not await self._downloader.blobs.in_thread(self._partial.advance_hash):
            await self._arrived.wait()
            self._arrived.clear()

    async def _work(self) -> None:
        failed = False
        while True:
            blobs = [self._blob, *islice(self._context.queue, MAX_ASKED - 1)]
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
            if sources := [member for member, parts in ready if wire.has_part(parts, part)]:
                return part, self._locations.least_busy(sources)
        return missing[0], None

    def _require_progress(self, part: int) -> None:
        """Raise `NoSource` if nothing has arrived for long, unless all sources are busy."""
        now_s, context = clock.steady_s(), self._context
        idle_s = now_s - self._last_progress_s
        if self._locations.is_source_busy(self._blob, part):
            self._last_progress_s = now_s
            return
        self._downloader.stalls.note_failure(self._blob, self._last_progress_s)
        if idle_s > context.idle_timeout_s or (
            idle_s > STRANDED_TIMEOUT_S and context.is_stranded()
        ):
            raise NoSource(self._blob, len(context.queue))

    async def _download_part(self, part: int, source: Peer) -> bool:
        """Download a part; return whether it is complete."""
        at, stop = wire.part_range(self._blob.size, part)
        loop = asyncio.get_running_loop()

        def take(piece: memoryview) -> None:
            nonlocal at
            with as_storage_errors(self._downloader.blobs.root):
                first_sender = self._suspects.get(part)
                if first_sender is not None and self._partial.read(at, len(piece)) != piece:
                    self._wrong_senders[part] = first_sender
                self._partial.write(at, piece)
                at += len(piece)
                if at == stop:
                    self._partial.mark_present(part)
            loop.call_soon_threadsafe(self._on_progress, len(piece))

        async with self._downloader.slots:
            await self._downloader.read_part(source, self._blob, at, stop, take)
        return at == stop

    def _on_progress(self, size: int) -> None:
        self._last_progress_s = clock.steady_s()
        self._downloader.incoming.count(self._blob, size)
        self._downloader.stalls.note_progress(self._blob)
        self._context.on_progress(size)
