"""Run several encoders at once, for all parts of a node that need a video's segments."""

import asyncio
import logging
from collections import Counter
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager
from pathlib import Path
from typing import Final

from flamenco_p2p.files.folders import temporary_folder
from flamenco_p2p.system import resources
from flamenco_p2p.worker import capacity, process
from flamenco_p2p.worker.video.encoders import Encoder, EncodingFailed, OnProcess
from flamenco_p2p.worker.video.segments import Segment, SegmentCache

log = logging.getLogger(__name__)

MAX_ENCODERS: Final = min(max(1, resources.CORES // 2), 8)
"""An encoder keeps two or more cores busy. Eight take the last batches of all Blenders at once."""

_ENCODER_BYTES: Final = 1 << 30
_IDLE_S: Final = 30.0  # An encoder ends after waiting this long for a segment.


class EncoderPool:
    """Encodes segments into the cache. After one failure, it encodes nothing more."""

    def __init__(self, encoder: Encoder, cache: SegmentCache, work_folder: Path) -> None:
        self._encoder, self._cache, self._work_folder = encoder, cache, work_folder
        self.pending: set[str] = set()  # These names are of waiting and running segments.
        self.failure: Exception | None = None
        self.has_idled = False  # True once an encoder has ended for lack of work.
        self._added: set[str] = set()
        self._queue = asyncio.Queue[Segment]()
        self._settled = asyncio.Event()
        self._encoders: set[asyncio.Task[None]] = set()
        self._pids: set[int] = set()
        self._watchers: list[tuple[OnProcess, OnProcess]] = []

    @property
    def size(self) -> int:
        return len(self._encoders)

    async def add(self, segments: Iterable[Segment], *, spare: int = 0) -> None:
        """Queue new segments. Start an encoder for each, and `spare` more, within the limits."""
        room = await asyncio.to_thread(capacity.room_for_more, _ENCODER_BYTES)
        if self.failure is not None:
            return
        for segment in segments:
            if segment.name not in self._added:
                self._added.add(segment.name)
                self.pending.add(segment.name)
                self._queue.put_nowait(segment)
        allowed = min(MAX_ENCODERS, max(self.size + room, bool(self.pending)))
        while self.size < min(len(self.pending) + spare, allowed):
            self._encoders.add(asyncio.create_task(self._run_encoder()))  # noqa: TID251 -- see `close`

    async def until_encoded(self, segments: Sequence[Segment]) -> None:
        """Wait for segments that were added. Raises `EncodingFailed`."""
        while any(one.name in self.pending for one in segments) and self.failure is None:
            self._settled.clear()
            await self._settled.wait()
        if segments and self.failure is not None:
            raise EncodingFailed(self.failure)

    @contextmanager
    def watched(self, on_start: OnProcess, on_end: OnProcess) -> Iterator[None]:
        """Let the pool's programs count as a task's, so that they give way to people with it."""
        self._watchers.append((on_start, on_end))
        for pid in self._pids:
            on_start(pid)
        try:
            yield
        finally:
            self._watchers.remove((on_start, on_end))
            for pid in self._pids:
                on_end(pid)
                if process.is_suspended(pid):
                    process.resume(pid)

    async def close(self) -> None:
        for encoder in self._encoders:
            encoder.cancel()
        await asyncio.gather(*self._encoders, return_exceptions=True)

    async def _run_encoder(self) -> None:
        try:
            await self._encode_queued()
        except Exception as error:  # The video is then made in one piece, which tells people why.
            self.failure = error.exceptions[0] if isinstance(error, ExceptionGroup) else error
            log.info("cannot encode a preview in segments: %r", self.failure)
            self._settled.set()

    async def _encode_queued(self) -> None:
        # An encoder takes a segment only once it has started, so none waits for a slow start.
        async with self._encoder.started(self._on_start, self._on_end) as encode:
            while segment := await self._next_segment():
                async with temporary_folder(self._work_folder) as folder:
                    await encode(segment.paths, folder / "segment.mp4")
                    await asyncio.to_thread(self._cache.add, segment, folder / "segment.mp4")
                    self.pending.remove(segment.name)
                    self._settled.set()

    async def _next_segment(self) -> Segment | None:
        """Return the next segment, or None if the calling encoder should end."""
        try:
            async with asyncio.timeout(_IDLE_S):
                return await self._queue.get()
        except TimeoutError:
            if not self._queue.empty():
                return self._queue.get_nowait()
        self.has_idled = True
        self._encoders.discard(asyncio.current_task())
        return None

    def _on_start(self, pid: int) -> None:
        self._pids.add(pid)
        for on_start, _ in self._watchers:
            on_start(pid)

    def _on_end(self, pid: int) -> None:
        self._pids.discard(pid)
        for _, on_end in self._watchers:
            on_end(pid)


class SegmentEncoders:
    """A node's cache of segments, and its pools. Users of the same encoder share a pool."""

    def __init__(self, data_folder: Path) -> None:
        self.cache = SegmentCache(data_folder)
        self._work_folder = data_folder / "work" / "outputs"
        self._pools: dict[Encoder, EncoderPool] = {}
        self._users = Counter[Encoder]()

    @asynccontextmanager
    async def pool(self, encoder: Encoder) -> AsyncIterator[EncoderPool]:
        """Yield the pool of an encoder. Its programs end when its last user leaves."""
        pool = self._pools.setdefault(encoder, EncoderPool(encoder, self.cache, self._work_folder))
        self._users[encoder] += 1
        try:
            yield pool
        finally:
            self._users[encoder] -= 1
            if not self._users[encoder]:
                del self._users[encoder], self._pools[encoder]
                await pool.close()
                await asyncio.to_thread(self.cache.trim)
