"""Previews, which show what a job rendered last in three sizes, and a thumbnail of each frame.

The rendered frames belong to the artist and are never touched here. This program's workers make
thumbnails of `THUMBNAIL_SIZE` themselves. `make_thumbnail` serves Flamenco's workers, and images
that several machines render in parts ("ranges").
"""

import asyncio
import io
import logging
import struct
from collections import OrderedDict, defaultdict
from collections.abc import AsyncIterator, Iterable, Mapping, Sequence, Set
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

import msgspec
from msgspec import Struct, field
from PIL import Image

from flamenco_p2p import clock
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import LastRendered, ThumbnailsCopied, ThumbnailStored
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.files.artifacts.store import ArtifactFolder, PartWriter, append, require_space
from flamenco_p2p.rules.frames.frame_faults import HEIGHT, WIDTH, FrameLook
from flamenco_p2p.system.disk import replace
from flamenco_p2p.wire.files import artifacts
from flamenco_p2p.wire.files.artifacts import PREVIEWS, ArtifactPart, PreviewName

log = logging.getLogger(__name__)

SIZES = ((1920, 1080), (600, 338), (200, 112))
THUMBNAIL_SIZE = (960, 540)
QUALITY = 85
MAX_WAITING = 3
MAX_BYTES = 25 * 1024 * 1024

# The preview of an image that is rendered in parts is encoded again with each new part, so it needs
# a high JPEG quality.
GROWING_PICTURE_QUALITY: Final = 92

BUDGET_BYTES: Final = 1 << 30
_TIDY_EVERY_BYTES: Final = BUDGET_BYTES // 64
_MAX_INDEXES: Final = 64  # The thumbnail indexes of this many jobs stay in memory.
# A stored thumbnail begins with its frame, task number, Unix time in milliseconds and size.
_THUMBNAIL_HEAD: Final = struct.Struct(">IIQI")
# A stored thumbnail may end with its worker's id and `_TAIL_MARK`, which older versions ignore.
_THUMBNAIL_TAIL: Final = struct.Struct(">16s7s")
_TAIL_MARK: Final = b"worker1"

_RANGE_MARK: Final = b'{"image":'  # The JPEG comment with a `ShownRange` begins like this.
_RANGE_MARK_WITHIN: Final = 64  # `_RANGE_MARK` is sought in this many bytes at the start of a JPEG.

# A stored `FrameLook` begins with `_LOOK_MARK`, width, height and the share of invalid pixels.
_LOOK_HEAD: Final = struct.Struct(">5sIIf")
_LOOK_MARK: Final = b"look1"
_LOOK_CELLS: Final = WIDTH * HEIGHT * 3
_JPEG_COMMENT: Final = 0xFE
_JPEG_STREAM_BEGINS: Final = 0xDA
READ_BYTES: Final = 4096  # A thumbnail's JPEG comment lies within this many bytes of its start.


def to_ppm(path: Path) -> bytes:
    """Return a picture as PPM, which has uncompressed pixels. Blocks."""
    buffer = io.BytesIO()
    with Image.open(path) as image:
        image.convert("RGB").save(buffer, "PPM")
    return buffer.getvalue()


class QueueFull(TemporarilyUnavailable):
    status = 429


class Previews(PartWriter):
    def __init__(self, files: ArtifactFolder, bus: EventBus) -> None:
        super().__init__("previews", files, bus)
        self._waiting = 0
        # These are the times of the newest finished preview, and of the newest one in the queue.
        self._last = self._last_assigned = 0
        self.last_job: JobId | None = None

    def load(self) -> None:
        """Find the job that rendered last before this program started. Blocks."""
        for job in self._files.jobs():
            self._migrate_names(job)
            for stamp, _ in self._files.newest_pictures(job).values():
                self._note_newest(job, stamp)

    def _migrate_names(self, job: JobId) -> None:
        """Give a job's previews from version 0.1 or older their present names."""
        for name in PREVIEWS:
            path = self._files.folder(job) / name
            with suppress(OSError):
                status = path.stat()
                picture = PreviewName(name, int(status.st_mtime * 1000), status.st_size)
                new = self._files.part(artifacts.preview_part(job, picture))
                new.parent.mkdir(exist_ok=True)
                replace(path, new)

    def _note_newest(self, job: JobId, stamp: int) -> None:
        if stamp >= self._last:
            self._last, self.last_job = stamp, job

    def require_capacity(self) -> None:
        if self._waiting >= MAX_WAITING:
            raise QueueFull("Several previews are being made already; this one is skipped.")

    def add(self, job: JobId, picture: bytes) -> asyncio.Future[list[ArtifactPart]]:
        """Start to make previews of a picture (PNG or JPEG). Raises `QueueFull`."""
        self.require_capacity()
        self._waiting += 1
        stamp = self._last_assigned = max(clock.now_ms(), self._last + 1, self._last_assigned + 1)
        future = self._thread.run(lambda: self._make(job, picture, stamp))
        future.add_done_callback(lambda done: self._finish(job, stamp, done))
        return future

    def _finish(self, job: JobId, stamp: int, done: asyncio.Future[list[ArtifactPart]]) -> None:
        self._waiting -= 1
        if not done.cancelled() and done.exception() is None and (parts := done.result()):
            self._note_newest(job, stamp)
            for part in parts:
                self._listener(part)
            self._bus.publish([LastRendered(job=job)])

    async def add_replicated(self, part: ArtifactPart) -> None:
        """Register a preview copied from another node, and delete older ones."""
        if (picture := artifacts.parse_preview_name(part)) is None:
            return
        newest = await self._thread.run(lambda: self._drop_older(part.job))
        if newest.get(picture.preview) == picture.stamp:
            self._note_newest(part.job, picture.stamp)

    async def has(self, job: JobId) -> bool:
        return await self.find(job, PREVIEWS[-1]) is not None

    async def find(self, job: JobId, preview: str) -> Path | None:
        newest = await self._thread.run(lambda: self._files.newest_pictures(job))
        return newest[preview][1] if preview in newest else None

    async def newest_as_bytes(self, job: JobId) -> bytes:
        """Return a job's newest preview of the middle size as JPEG; b"" if this node has none."""
        path = await self.find(job, PREVIEWS[1])
        try:
            return b"" if path is None else await self._thread.run(path.read_bytes)
        except OSError:
            return b""  # A newer preview has replaced the file meanwhile.

    def _make(self, job: JobId, picture: bytes, stamp: int) -> list[ArtifactPart]:
        try:
            resized = _resized(self._with_earlier_ranges(job, picture))
            parts = [self._save(job, name, stamp, data) for name, data in resized]
        except Exception as error:  # Pillow can raise any exception for a broken picture.
            log.warning("cannot make a preview: %s", error)
            return []
        self._drop_older(job)
        return parts

    def _with_earlier_ranges(self, job: JobId, picture: bytes) -> bytes:
        """Combine a picture with the job's last preview if both are parts of the same image.

        Any other picture is returned as it is.
        """
        with _open(picture) as new:
            shown = read_range(new)
            last = None if shown is None else self._files.newest_pictures(job).get(PREVIEWS[0])
            if shown is None or last is None:
                return picture
            with Image.open(last[1]) as before:
                return add_range(before, new, shown) or picture

    def _save(self, job: JobId, name: str, stamp: int, data: bytes) -> ArtifactPart:
        part = artifacts.preview_part(job, PreviewName(name, stamp, len(data)))
        path = self._files.part(part)
        path.parent.mkdir(parents=True, exist_ok=True)
        require_space(path.parent)
        unfinished = path.with_suffix(".part")
        unfinished.write_bytes(data)
        replace(unfinished, path)
        return part

    def _drop_older(self, job: JobId) -> dict[str, int]:
        """Delete all but the newest complete preview of each size; return the kept ones' times."""
        newest = {name: stamp for name, (stamp, _) in self._files.newest_pictures(job).items()}
        for part, _ in self._files.picture_parts(job):
            picture = artifacts.parse_preview_name(part)
            if picture is not None and picture.stamp < newest.get(picture.preview, 0):
                # Windows cannot delete a file that is open. The next call tries again.
                with suppress(OSError):
                    self._files.part(part).unlink(missing_ok=True)
        return newest


def make_thumbnail(picture: bytes) -> bytes | None:
    """Return a thumbnail of a picture, or None if it is not a picture. Blocks."""

    try:
        with _open(picture) as opened:
            image, shown = opened.convert("RGB"), read_range(opened)
        image.thumbnail(THUMBNAIL_SIZE)
        return _jpeg(image, shown)
    except Exception as error:  # Pillow can raise any exception for a broken picture.
        log.warning("cannot make a thumbnail: %s", error)
        return None


def _resized(picture: bytes) -> list[tuple[str, bytes]]:
    resized = []
    names_and_sizes = [*zip(PREVIEWS, SIZES, strict=True)]
    with _open(picture) as opened:
        (largest_name, largest), (_, second) = names_and_sizes[:2]
        fits = opened.width <= largest[0] and opened.height <= largest[1]
        # Workers usually send a JPEG that can serve as the largest preview without a new encoding.
        if fits and opened.format == "JPEG" and opened.mode == "RGB":
            resized.append((largest_name, picture))
            # Decode only at the resolution that the smaller sizes need.
            opened.draft("RGB", second)
        image = opened.convert("RGB")
    for name, size in names_and_sizes[len(resized) :]:
        image.thumbnail(size, Image.Resampling.LANCZOS)
        resized.append((name, _jpeg(image)))
    return resized


class ShownRange(msgspec.Struct, frozen=True):
    """Says which part of a divided image a preview shows.

    `kind` is "samples" or "rows" for those from `first` to before `end`, or "sketch" for a rough
    picture of the whole image. `margin` is the number of extra rows that were rendered on both
    sides. `rows` lists the ranges of rows that have replaced the sketch so far.

    The record is stored as the preview's JPEG comment, so that any manager can add the next part.
    """

    image: str
    kind: str
    first: int
    end: int
    total: int
    margin: int = 0
    rows: tuple[tuple[int, int], ...] = ()


def read_range(picture: Image.Image) -> ShownRange | None:
    try:
        return msgspec.json.decode(picture.info.get("comment", b""), type=ShownRange)
    except msgspec.DecodeError:
        return None


def range_picture(picture: Image.Image, shown: ShownRange, largest: tuple[int, int]) -> bytes:
    """Return a JPEG of the whole image that shows one rendered part, and black elsewhere.

    Blocks.
    """
    whole = picture.convert("RGB")
    if shown.kind == "rows":
        whole = Image.new("RGB", (picture.width, shown.total))
        whole.paste(picture, (0, max(0, shown.total - shown.end - shown.margin)))
        shown = msgspec.structs.replace(shown, rows=((shown.first, shown.end),))
    whole.thumbnail(largest, reducing_gap=1.0)
    return _jpeg(whole, shown)


def add_range(before: Image.Image, new: Image.Image, shown: ShownRange) -> bytes | None:
    """Combine the preview `before` with a newly rendered part of its image, as a JPEG. Blocks.

    Returns None if the two pictures belong to different images.
    """
    earlier = read_range(before)
    if earlier is None or earlier.image != shown.image or before.size != new.size:
        return None
    if shown.kind == "sketch":  # A sketch that arrives after finished rows must go beneath them.
        before, new, earlier, shown = new, before, shown, earlier
    if shown.kind != "rows":
        had, has = earlier.end - earlier.first, shown.end - shown.first
        mean = Image.blend(before.convert("RGB"), new.convert("RGB"), has / max(1, had + has))
        return _jpeg(mean, msgspec.structs.replace(shown, first=0, end=had + has))
    whole = before.convert("RGB")
    for first, end in shown.rows:
        top, bottom = ((shown.total - row) * new.height // shown.total for row in (end, first))
        whole.paste(new.crop((0, top, new.width, bottom)), (0, top))
    return _jpeg(whole, msgspec.structs.replace(shown, rows=(*{*earlier.rows, *shown.rows},)))


def _open(picture: bytes) -> Image.Image:
    return Image.open(io.BytesIO(picture), formats=("PNG", "JPEG"))


def _jpeg(image: Image.Image, shown: ShownRange | None = None) -> bytes:
    file = io.BytesIO()
    if shown is None:
        image.save(file, "JPEG", quality=QUALITY)
    else:
        comment = msgspec.json.encode(shown)
        image.save(file, "JPEG", quality=GROWING_PICTURE_QUALITY, comment=comment)
    return file.getvalue()


class Thumbnail(NamedTuple):
    frame: int
    task: int  # This is the task's number within its job.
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

    def picture(self) -> bytes:
        data = self.read(self.size)
        return data[: -_THUMBNAIL_TAIL.size] if data.endswith(_TAIL_MARK) else data

    def worker(self) -> bytes:
        """Return the id of the worker that has rendered the thumbnail, or b"" if it is unknown."""
        size = min(self.size, _THUMBNAIL_TAIL.size)
        tail = self._replace(start=self.start + self.size - size).read(size)
        return tail.removesuffix(_TAIL_MARK) if tail.endswith(_TAIL_MARK) else b""


class _Index(Struct):
    """The positions of a job's thumbnails in its files.

    `locations` has the newest thumbnail of each frame, and `whole` the newest one that is not just
    a part of an image. `hidden` has the older thumbnails of frames that have several. `read` says
    up to which offset each file is indexed.
    """

    locations: dict[int, _Location] = field(default_factory=dict)
    whole: dict[int, _Location] = field(default_factory=dict)
    hidden: list[_Location] = field(default_factory=list)
    read: dict[Path, int] = field(default_factory=dict)


class Thumbnails(PartWriter):
    """Appends thumbnails to one file per job and manager period, each behind a short header.

    All thumbnails together stay within a disk budget. Those of the oldest jobs are deleted first.
    """

    def __init__(
        self, files: ArtifactFolder, bus: EventBus, budget_bytes: int = BUDGET_BYTES
    ) -> None:
        super().__init__("thumbnails", files, bus)
        self._budget = budget_bytes
        self._indexes: OrderedDict[JobId, _Index] = OrderedDict()
        # This caches each job's newest thumbnail, with the size that its thumbnail files had then.
        self._newest: dict[JobId, tuple[int, Thumbnail]] = {}
        self._written = self._last_ms = 0
        # The thumbnails of all jobs up to this id were deleted to stay within the budget.
        self._deleted_until = JobId(b"")

    def should_replicate(self, part: ArtifactPart) -> bool:
        """Return whether to copy a file from other nodes.

        Thumbnails that were deleted here to stay within the budget are not fetched again.
        """
        return not artifacts.is_thumbnails_part(part) or part.job > self._deleted_until

    async def add(self, task: TaskKey, frame: int, picture: bytes) -> None:
        """Store the thumbnail of one frame. Raises `OSError`."""
        await self.add_each([(task, frame, picture)])

    async def add_each(
        self, thumbnails: Iterable[tuple[TaskKey, int, bytes]], worker: WorkerId | None = None,
        *, are_new: bool = True,
    ) -> None:  # fmt: skip
        """Store and announce thumbnails, each given as its task, frame number and JPEG.

        `worker` has rendered them. Unless `are_new` is true, they are older thumbnails that are
        stored again, and their events name no worker. Raises `OSError`.
        """
        tail = b"" if worker is None else _THUMBNAIL_TAIL.pack(worker, _TAIL_MARK)
        named = worker if are_new else None
        records, events = defaultdict[ArtifactPart, bytearray](bytearray), []
        for task, frame, picture in thumbnails:
            at_ms = self._last_ms = max(clock.now_ms(), self._last_ms + 1)
            head = _THUMBNAIL_HEAD.pack(frame, task.no, at_ms, len(picture) + len(tail))
            records[artifacts.thumbnails_part(task.job, self._period)] += head + picture + tail
            events.append(ThumbnailStored(key=task, frame=frame, at_ms=at_ms, worker=named))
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

    @asynccontextmanager
    async def announcing_copies(self, jobs: Iterable[JobId]) -> AsyncIterator[None]:
        """Announce the thumbnails of these jobs that other nodes supply during the `with` block."""
        before = {job: {*await self.of_job(job)} for job in jobs}
        yield
        for job, known in before.items():
            if stored := await self._thread.run(partial(self._stored_since, job, known)):
                self._bus.publish([ThumbnailsCopied(job=job), *stored])

    def _stored_since(self, job: JobId, known: Set[Thumbnail]) -> list[ThumbnailStored]:
        stored = []
        for one in self._update_index(job).locations.values():
            if one.thumbnail not in known:
                (frame, task, at_ms), worker = one.thumbnail, WorkerId(one.worker()) or None
                key = TaskKey(job, task)
                stored.append(ThumbnailStored(key=key, frame=frame, at_ms=at_ms, worker=worker))
        return sorted(stored, key=lambda one: one.at_ms)

    async def hidden_images(self, job: JobId) -> list[tuple[TaskKey, int, bytes]]:
        """Return the thumbnails of finished images that a newer, partial picture hides.

        This happens when another part of a split farm was still rendering the same image.
        """

        def read() -> list[tuple[int, _Location, bytes]]:
            index = self._update_index(job)
            return [
                (newest.thumbnail.at_ms, one, one.picture())
                for frame, one in index.whole.items()
                if (newest := index.locations[frame]).path != one.path
            ]

        found = await self._thread.run(read)
        # The other manager's clock may be ahead, and the next thumbnails must count as newer.
        self._last_ms = max([self._last_ms, *(one[0] for one in found)])
        return [
            (TaskKey(job, at.thumbnail.task), at.thumbnail.frame, jpeg) for _, at, jpeg in found
        ]

    async def restore_hidden(self, job: JobId, renderers: Mapping[int, WorkerId]) -> None:
        """Store a valid result's thumbnail again, if the thumbnail of a discarded result hides it.

        This happens when both parts of a split farm have rendered the same task. `renderers` has
        the worker whose result counts, by task number. Raises `OSError`.
        """

        def find() -> dict[int, tuple[_Location, _Location]]:
            index, found = self._update_index(job), {}
            for one in sorted(index.hidden, key=lambda one: one.thumbnail.at_ms):
                frame, task, _ = one.thumbnail
                newest, wanted = index.locations[frame], renderers.get(task)
                is_wrong = newest.thumbnail.task == task and newest.worker() not in (b"", wanted)
                if is_wrong and one.worker() == wanted:
                    found[frame] = one, newest
            return found

        def read_if_still_hidden(one: _Location, newest: _Location) -> bytes:
            is_same = self._update_index(job).locations.get(one.thumbnail.frame) == newest
            return one.picture() if is_same else b""

        for frame, (one, newest) in (await self._thread.run(find)).items():
            if picture := await self._thread.run(partial(read_if_still_hidden, one, newest)):
                # The hiding thumbnail may have its time from a clock that is ahead of this one.
                self._last_ms = max(self._last_ms, newest.thumbnail.at_ms)
                key = TaskKey(job, one.thumbnail.task)
                await self.add_each([(key, frame, picture)], renderers[key.no], are_new=False)

    async def has_hidden(self, job: JobId) -> bool:
        return await self._thread.run(lambda: bool(self._update_index(job).hidden))

    async def of_job(self, job: JobId) -> list[Thumbnail]:
        """Return the thumbnails of a job, sorted by frame."""
        locations = await self._thread.run(lambda: self._update_index(job).locations.values())
        return sorted(location.thumbnail for location in locations)

    async def read(self, job: JobId, frame: int) -> bytes | None:
        def read() -> bytes | None:
            location = self._update_index(job).locations.get(frame)
            return None if location is None else location.picture()

        return await self._thread.run(read)

    async def beginnings(self, job: JobId) -> list[tuple[Thumbnail, bytes]]:
        """Return the thumbnails of a job, each with its first bytes, which `read_look` needs."""

        def read() -> list[tuple[Thumbnail, bytes]]:
            locations = sorted(self._update_index(job).locations.values())
            return [(one.thumbnail, one.read(READ_BYTES)) for one in locations]

        return await self._thread.run(read)

    async def newest(self) -> dict[JobId, Thumbnail]:
        def newest() -> dict[JobId, Thumbnail]:
            found = {}
            for job in self._files.jobs():
                size = sum(stored.size for stored in self._files.thumbnail_parts(job))
                if size and self._newest.get(job, (0,))[0] != size:
                    locations = self._update_index(job).locations.values()
                    if thumbnails := [one.thumbnail for one in locations]:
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
            index = _Index()  # Some indexed files were deleted, so the index is built again.
        self._indexes[job] = index
        if len(self._indexes) > _MAX_INDEXES:
            self._indexes.popitem(last=False)
        for path, size in sizes.items():
            if size > index.read.get(path, 0):
                self._index_new_records(index, path, size)
        return index

    def _index_new_records(self, index: _Index, path: Path, size: int) -> None:
        with path.open("rb") as file:
            offset = index.read.get(path, 0)
            while offset + _THUMBNAIL_HEAD.size <= size:
                file.seek(offset)
                frame, task, at_ms, length = _THUMBNAIL_HEAD.unpack(file.read(_THUMBNAIL_HEAD.size))
                start = offset + _THUMBNAIL_HEAD.size
                if start + length > size:
                    break  # The rest of this thumbnail has not been written yet.
                location = _Location(Thumbnail(frame, task, at_ms), path, start, length)
                is_range = _RANGE_MARK in file.read(min(length, _RANGE_MARK_WITHIN))
                if (rival := index.locations.get(frame)) and not is_range:
                    index.hidden.append(min(rival, location, key=lambda one: one.thumbnail.at_ms))
                for known in (index.locations,) if is_range else (index.locations, index.whole):
                    if frame not in known or known[frame].thumbnail.at_ms <= at_ms:
                        known[frame] = location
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


def look_at(image: Image.Image, size: Sequence[int], invalid: float = 0.0) -> FrameLook:
    """Reduce a frame to a small grid of colours, by which faulty frames are found.

    `image` is in RGB, and may be smaller than the frame's `size`. `invalid` is the share of the
    frame's pixels that are invalid.
    """
    cells = image.resize((WIDTH, HEIGHT), Image.Resampling.BOX, reducing_gap=2.0)
    return FrameLook(cells.tobytes(), (size[0], size[1]), invalid)


def format_look(look: FrameLook) -> bytes:
    """Return the JPEG comment for a thumbnail, so that frames are compared without decoding."""
    return _LOOK_HEAD.pack(_LOOK_MARK, *look.size, look.invalid) + look.cells


def read_look(thumbnail: bytes) -> FrameLook | None:
    """Return the `FrameLook` that is stored in a thumbnail's JPEG comment, or None.

    Flamenco's workers and older versions write no such comment.
    """
    at = 2
    while at + 4 <= len(thumbnail) and thumbnail[at] == 0xFF:
        kind, length = thumbnail[at + 1], int.from_bytes(thumbnail[at + 2 : at + 4], "big")
        if kind == _JPEG_STREAM_BEGINS:
            break
        if kind == _JPEG_COMMENT:
            return _parse_look(thumbnail[at + 4 : at + 2 + length])
        at += 2 + length
    return None


def _parse_look(comment: bytes) -> FrameLook | None:
    if not comment.startswith(_LOOK_MARK) or len(comment) != _LOOK_HEAD.size + _LOOK_CELLS:
        return None
    _, width, height, invalid = _LOOK_HEAD.unpack_from(comment)
    return FrameLook(comment[_LOOK_HEAD.size :], (width, height), invalid)
