"""Thumbnails: a small picture of each rendered frame of a job.

Workers make them. Here they are appended to one file per job and manager period, each behind a
short header. All of them together stay within a budget; the thumbnails of the oldest jobs are
deleted first.
"""

from __future__ import annotations

import struct
from collections import OrderedDict, defaultdict
from collections.abc import Iterable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec import Struct, field

from flamenco_p2p import clock
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import ThumbnailStored
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.files.artifacts.store import ArtifactFolder, PartWriter, append
from flamenco_p2p.rules.frames.frame_faults import HEIGHT, WIDTH, FrameLook
from flamenco_p2p.wire.files.artifacts import ArtifactPart, is_thumbnails_part, thumbnails_part

if TYPE_CHECKING:
    from PIL import Image

BUDGET_BYTES: Final = 1 << 30
_TIDY_EVERY_BYTES: Final = BUDGET_BYTES // 64
_MAX_KNOWN: Final = 64  # jobs whose indexes stay in memory
_HEAD: Final = struct.Struct(">IIQI")  # frame, task, milliseconds since 1970, size


class Thumbnail(NamedTuple):
    """The thumbnail of a frame: the task of the job that rendered it, and when."""

    frame: int
    task: int
    at_ms: int


class _Location(NamedTuple):
    thumbnail: Thumbnail
    path: Path
    start: int
    size: int

    def read(self, most: int) -> bytes:
        with self.path.open("rb") as file:
            file.seek(self.start)
            return file.read(min(self.size, most))


class _Index(Struct):
    """Where a job's thumbnails are. `read`: up to which offset each file is indexed."""

    locations: dict[int, _Location] = field(default_factory=dict)
    read: dict[Path, int] = field(default_factory=dict)


class Thumbnails(PartWriter):
    """The thumbnails of all jobs on this node."""

    def __init__(
        self, files: ArtifactFolder, bus: EventBus, budget_bytes: int = BUDGET_BYTES
    ) -> None:
        super().__init__("thumbnails", files, bus)
        self._budget = budget_bytes
        self._indexes: OrderedDict[JobId, _Index] = OrderedDict()
        self._newest: dict[JobId, tuple[int, Thumbnail]] = {}  # with the parts' size at that time
        self._written = self._last_ms = 0
        self._deleted_until = JobId(b"")  # thumbnails up to this job were deleted for the budget

    def should_replicate(self, part: ArtifactPart) -> bool:
        """Return whether to copy a part from other nodes: not if the budget deleted it here."""
        return not is_thumbnails_part(part) or part.job > self._deleted_until

    async def add(self, task: TaskKey, frame: int, picture: bytes) -> None:
        """Store the thumbnail of a frame. Raises `OSError`."""
        await self.add_each([(task, frame, picture)])

    async def add_each(self, thumbnails: Iterable[tuple[TaskKey, int, bytes]]) -> None:
        """Store several thumbnails, each with the arguments of `add`. Raises `OSError`."""
        records, events = defaultdict[ArtifactPart, bytearray](bytearray), []
        for task, frame, picture in thumbnails:
            at_ms = self._last_ms = max(clock.now_ms(), self._last_ms + 1)
            record = _HEAD.pack(frame, task.no, at_ms, len(picture)) + picture
            records[thumbnails_part(task.job, self._period)] += record
            events.append(ThumbnailStored(key=task, frame=frame, at_ms=at_ms))
        for part, data in records.items():
            await self._thread.run(partial(self._write, self._files.part(part), bytes(data)))
            self._listener(part)
        self._bus.publish(events)

    def _write(self, path: Path, record: bytes) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        append(path, record)
        self._written += len(record)
        if self._written > _TIDY_EVERY_BYTES:
            self._enforce_budget()

    async def of_job(self, job: JobId) -> list[Thumbnail]:
        """Return the thumbnails of a job, sorted by frame."""
        locations = await self._thread.run(lambda: self._update_index(job).locations.values())
        return sorted(location.thumbnail for location in locations)

    async def read(self, job: JobId, frame: int) -> bytes | None:
        """Return the thumbnail of a frame; None if there is none."""

        def read() -> bytes | None:
            location = self._update_index(job).locations.get(frame)
            return None if location is None else location.read(location.size)

        return await self._thread.run(read)

    async def beginnings(self, job: JobId) -> list[tuple[Thumbnail, bytes]]:
        """Return the thumbnails of a job, each with the part that `frame_looks` reads."""

        def read() -> list[tuple[Thumbnail, bytes]]:
            locations = sorted(self._update_index(job).locations.values())
            return [(one.thumbnail, one.read(READ_BYTES)) for one in locations]

        return await self._thread.run(read)

    async def newest(self) -> dict[JobId, Thumbnail]:
        """Return the newest thumbnail of each job that has any."""

        def newest() -> dict[JobId, Thumbnail]:
            found = {}
            for job in self._files.jobs():
                size = sum(stored.size for stored in self._files.thumbnail_parts(job))
                if size and self._newest.get(job, (0,))[0] != size:
                    thumbnails = [
                        location.thumbnail
                        for location in self._update_index(job).locations.values()
                    ]
                    if thumbnails:
                        self._newest[job] = size, max(thumbnails, key=lambda one: one.at_ms)
                if size and job in self._newest:
                    found[job] = self._newest[job][1]
            return found

        return await self._thread.run(newest)

    def _update_index(self, job: JobId) -> _Index:
        """Return the index of a job's thumbnails, extended by what was appended since."""
        index = self._indexes.pop(job, None) or _Index()
        sizes = {self._files.part(part): size for part, size in self._files.thumbnail_parts(job)}
        if not sizes.keys() >= index.read.keys():
            index = _Index()  # files were deleted
        self._indexes[job] = index
        if len(self._indexes) > _MAX_KNOWN:
            self._indexes.popitem(last=False)
        for path, size in sizes.items():
            if size > index.read.get(path, 0):
                self._index_new_records(index, path, size)
        return index

    def _index_new_records(self, index: _Index, path: Path, size: int) -> None:
        with path.open("rb") as file:
            offset = index.read.get(path, 0)
            while offset + _HEAD.size <= size:
                file.seek(offset)
                frame, task, at_ms, length = _HEAD.unpack(file.read(_HEAD.size))
                start = offset + _HEAD.size
                if start + length > size:
                    break  # not complete yet
                thumbnail = Thumbnail(frame, task, at_ms)
                existing = index.locations.get(frame)
                if existing is None or existing.thumbnail.at_ms <= at_ms:
                    index.locations[frame] = _Location(thumbnail, path, start, length)
                offset = start + length
            index.read[path] = offset

    async def enforce_budget(self) -> None:
        """Delete the thumbnails of the oldest jobs until the rest fits into the budget."""
        await self._thread.run(self._enforce_budget)

    def _enforce_budget(self) -> None:
        self._written = 0
        total = 0
        for job in reversed(self._files.jobs()):
            stored = self._files.thumbnail_parts(job)
            total += sum(size for _, size in stored)
            if total <= self._budget:
                continue
            for part, _ in stored:
                with suppress(OSError):
                    self._files.part(part).unlink()
            self._deleted_until = max(self._deleted_until, job)


# --- What a frame looks like travels in its thumbnail, as the comment of the JPEG.
# The machine that rendered the frame writes it there. So no other machine has to decode pictures to
# compare frames.

_LOOK_HEAD: Final = struct.Struct(">5sIIf")  # mark, width, height, share of invalid pixels
_MARK: Final = b"look1"
_CELLS: Final = WIDTH * HEIGHT * 3
_COMMENT: Final = 0xFE
_STREAM_BEGINS: Final = 0xDA
READ_BYTES: Final = 4096
"""The comment lies within these first bytes of a thumbnail."""


def look_at(image: Image.Image, size: Sequence[int], invalid: float = 0.0) -> FrameLook:
    """Return what a frame looks like. `image`: in RGB, possibly smaller than the frame's `size`."""
    from PIL import Image

    cells = image.resize((WIDTH, HEIGHT), Image.Resampling.BOX, reducing_gap=2.0)
    return FrameLook(cells.tobytes(), (size[0], size[1]), invalid)


def format_look(look: FrameLook) -> bytes:
    """Return the comment for a thumbnail."""
    return _LOOK_HEAD.pack(_MARK, *look.size, look.invalid) + look.cells


def read_look(thumbnail: bytes) -> FrameLook | None:
    """Return what a frame looks like, from the beginning of its thumbnail; None if that is missing.

    Flamenco's own workers and older versions of this program do not write it.
    """
    at = 2
    while at + 4 <= len(thumbnail) and thumbnail[at] == 0xFF:
        kind, length = thumbnail[at + 1], int.from_bytes(thumbnail[at + 2 : at + 4], "big")
        if kind == _STREAM_BEGINS:
            break
        if kind == _COMMENT:
            return _parse_look(thumbnail[at + 4 : at + 2 + length])
        at += 2 + length
    return None


def _parse_look(comment: bytes) -> FrameLook | None:
    if not comment.startswith(_MARK) or len(comment) != _LOOK_HEAD.size + _CELLS:
        return None
    _, width, height, invalid = _LOOK_HEAD.unpack_from(comment)
    return FrameLook(comment[_LOOK_HEAD.size :], (width, height), invalid)
