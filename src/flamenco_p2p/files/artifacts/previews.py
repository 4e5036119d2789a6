"""Previews, which show what a job rendered last in three sizes, and the thumbnail of a frame.

A picture from a worker is decoded and written as three JPEGs, in one thread. The rendered frames
belong to the artist and are never touched here.

A frame has one thumbnail of `THUMBNAIL_SIZE`. Our workers make it themselves, in
`worker/tasks/task_files`; `make_thumbnail` serves Flamenco's workers, and ranges of images.
`wire/files/artifacts` carries it, `api/files/artifacts` takes and serves it, and `thumbnails`
stores it. None of these has a field for the size.
"""

from __future__ import annotations

import asyncio
import io
import logging
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.errors import TemporarilyUnavailable
from flamenco_p2p.farm.events import LastRendered
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.files.artifacts.store import ArtifactFolder, PartWriter, require_space
from flamenco_p2p.system.disk import replace
from flamenco_p2p.wire.files.artifacts import PREVIEWS as PREVIEW_NAMES
from flamenco_p2p.wire.files.artifacts import (
    ArtifactPart,
    PreviewName,
    parse_preview_name,
    preview_part,
)

if TYPE_CHECKING:
    from PIL import Image

log = logging.getLogger(__name__)

SIZES = ((1920, 1080), (600, 338), (200, 112))
THUMBNAIL_SIZE = (960, 540)
QUALITY = 85
MAX_WAITING = 3
MAX_BYTES = 25 * 1024 * 1024


def to_ppm(path: Path) -> bytes:
    """Return a picture as PPM, which has uncompressed pixels. Blocks."""
    from PIL import Image  # slow to import, and not needed before the first picture

    buffer = io.BytesIO()
    with Image.open(path) as image:
        image.convert("RGB").save(buffer, "PPM")
    return buffer.getvalue()


class QueueFull(TemporarilyUnavailable):
    """Too many pictures are waiting already; this one is skipped."""

    status = 429


class Previews(PartWriter):
    """The last rendered pictures of all jobs on this node."""

    def __init__(self, files: ArtifactFolder, bus: EventBus) -> None:
        super().__init__("previews", files, bus)
        self._waiting = 0
        # Stamps of the newest finished picture, and of the newest one in the queue.
        self._last = self._last_assigned = 0
        self.last_job: JobId | None = None

    def load(self) -> None:
        """Find the job that rendered last before this program started. Blocks."""
        for job in self._files.jobs():
            self._migrate_names(job)
            for stamp, _ in self._files.newest_pictures(job).values():
                self._note_newest(job, stamp)

    def _migrate_names(self, job: JobId) -> None:
        """Rename the previews of versions up to 0.1."""
        for name in PREVIEW_NAMES:
            path = self._files.folder(job) / name
            with suppress(OSError):
                status = path.stat()
                picture = PreviewName(name, int(status.st_mtime * 1000), status.st_size)
                new = self._files.part(preview_part(job, picture))
                new.parent.mkdir(exist_ok=True)
                replace(path, new)

    def _note_newest(self, job: JobId, stamp: int) -> None:
        if stamp >= self._last:
            self._last, self.last_job = stamp, job

    def require_capacity(self) -> None:
        """Raise `QueueFull` if no further picture is accepted now."""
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
        if (picture := parse_preview_name(part)) is None:
            return
        newest = await self._thread.run(lambda: self._drop_older(part.job))
        if newest.get(picture.preview) == picture.stamp:
            self._note_newest(part.job, picture.stamp)

    async def has(self, job: JobId) -> bool:
        """Return whether the job has previews."""
        return await self.find(job, PREVIEW_NAMES[-1]) is not None

    async def find(self, job: JobId, preview: str) -> Path | None:
        """Return the path of a job's newest preview of this name; None if there is none."""
        newest = await self._thread.run(lambda: self._files.newest_pictures(job))
        return newest[preview][1] if preview in newest else None

    async def newest_as_bytes(self, job: JobId) -> bytes:
        """Return a job's newest picture in a middle size as JPEG; b"" if there is none here."""
        path = await self.find(job, PREVIEW_NAMES[1])
        try:
            return b"" if path is None else await self._thread.run(path.read_bytes)
        except OSError:
            return b""  # a newer one has replaced it

    def _make(self, job: JobId, picture: bytes, stamp: int) -> list[ArtifactPart]:
        try:
            resized = _resized(self._grown(job, picture))
            parts = [self._save(job, name, stamp, data) for name, data in resized]
        except Exception as error:  # a broken picture can raise anything
            log.warning("cannot make a preview: %s", error)
            return []
        self._drop_older(job)
        return parts

    def _grown(self, job: JobId, picture: bytes) -> bytes:
        """Return the job's last picture with this one, if both are ranges of an image."""
        from PIL import Image  # slow to import, and not needed before the first picture

        with Image.open(io.BytesIO(picture), formats=("PNG", "JPEG")) as new:
            shown = read_range(new)
            last = None if shown is None else self._files.newest_pictures(job).get(PREVIEW_NAMES[0])
            if shown is None or last is None:
                return picture
            with Image.open(last[1]) as before:
                return add_range(before, new, shown) or picture

    def _save(self, job: JobId, name: str, stamp: int, data: bytes) -> ArtifactPart:
        part = preview_part(job, PreviewName(name, stamp, len(data)))
        path = self._files.part(part)
        path.parent.mkdir(parents=True, exist_ok=True)
        require_space(path.parent)
        unfinished = path.with_suffix(".part")
        unfinished.write_bytes(data)
        replace(unfinished, path)
        return part

    def _drop_older(self, job: JobId) -> dict[str, int]:
        """Delete all but the newest complete preview of each kind; return their stamps."""
        newest = {name: stamp for name, (stamp, _) in self._files.newest_pictures(job).items()}
        for part, _ in self._files.picture_parts(job):
            picture = parse_preview_name(part)
            if picture is not None and picture.stamp < newest.get(picture.preview, 0):
                with suppress(OSError):  # Windows cannot delete open files; the next call does it
                    self._files.part(part).unlink(missing_ok=True)
        return newest


def make_thumbnail(picture: bytes) -> bytes | None:
    """Return a thumbnail of a picture, or None if it is not a picture. Blocks."""
    from PIL import Image  # slow to import, and not needed before the first picture

    try:
        with Image.open(io.BytesIO(picture), formats=("PNG", "JPEG")) as opened:
            image = opened.convert("RGB")
        image.thumbnail(THUMBNAIL_SIZE)
        file = io.BytesIO()
        image.save(file, "JPEG", quality=QUALITY)
    except Exception as error:  # a broken picture can raise anything
        log.warning("cannot make a thumbnail: %s", error)
        return None
    return file.getvalue()


def _resized(picture: bytes) -> list[tuple[str, bytes]]:
    from PIL import Image  # slow to import, and not needed before the first picture

    resized = []
    names_and_sizes = [*zip(PREVIEW_NAMES, SIZES, strict=True)]
    with Image.open(io.BytesIO(picture), formats=("PNG", "JPEG")) as opened:
        (largest_name, largest), (_, second) = names_and_sizes[:2]
        fits = opened.width <= largest[0] and opened.height <= largest[1]
        if fits and opened.format == "JPEG" and opened.mode == "RGB":  # as workers send it
            resized.append((largest_name, picture))
            opened.draft("RGB", second)  # decodes only the details that are still needed
        image = opened.convert("RGB")
    for name, size in names_and_sizes[len(resized) :]:
        image.thumbnail(size, Image.Resampling.LANCZOS)
        file = io.BytesIO()
        image.save(file, "JPEG", quality=QUALITY)
        resized.append((name, file.getvalue()))
    return resized


# --- The preview of an image that machines render together: each range is added to the last
# picture.
# A JPEG's comment says what it shows, so any manager can go on with the stored one.

GROWING_PICTURE_QUALITY: Final = 92  # it is encoded again with each range


class ShownRange(msgspec.Struct, frozen=True):
    """The "samples" or "rows" of an image from `first` to before `end`, or its "sketch".

    `margin`: more rows at both sides. `rows`: those of a whole picture that are no sketch any more.
    """

    image: str
    kind: str
    first: int
    end: int
    total: int
    margin: int = 0
    rows: tuple[tuple[int, int], ...] = ()


def read_range(picture: Image.Image) -> ShownRange | None:
    """Return what a picture shows; None if it is an ordinary frame."""
    try:
        return msgspec.json.decode(picture.info.get("comment", b""), type=ShownRange)
    except msgspec.DecodeError:
        return None


def range_picture(picture: Image.Image, shown: ShownRange, largest: tuple[int, int]) -> bytes:
    """Return Blender's picture of a range as a JPEG of the whole image, black elsewhere. Blocks."""
    from PIL import Image  # slow to import

    whole = picture.convert("RGB")
    if shown.kind == "rows":
        whole = Image.new("RGB", (picture.width, shown.total))
        whole.paste(picture, (0, max(0, shown.total - shown.end - shown.margin)))
        shown = msgspec.structs.replace(shown, rows=((shown.first, shown.end),))
    whole.thumbnail(largest, reducing_gap=1.0)
    return _encode(whole, shown)


def add_range(before: Image.Image, new: Image.Image, shown: ShownRange) -> bytes | None:
    """Return the picture with another range; None if the one before is another image. Blocks."""
    from PIL import Image  # slow to import

    earlier = read_range(before)
    if earlier is None or earlier.image != shown.image or before.size != new.size:
        return None
    if shown.kind == "sketch":  # it may come late
        before, new, earlier, shown = new, before, shown, earlier
    if shown.kind != "rows":
        had, has = earlier.end - earlier.first, shown.end - shown.first
        mean = Image.blend(before.convert("RGB"), new.convert("RGB"), has / max(1, had + has))
        return _encode(mean, msgspec.structs.replace(shown, first=0, end=had + has))
    whole = before.convert("RGB")
    for first, end in shown.rows:
        top, bottom = ((shown.total - row) * new.height // shown.total for row in (end, first))
        whole.paste(new.crop((0, top, new.width, bottom)), (0, top))
    return _encode(whole, msgspec.structs.replace(shown, rows=(*{*earlier.rows, *shown.rows},)))


def _encode(picture: Image.Image, shown: ShownRange) -> bytes:
    file = io.BytesIO()
    picture.save(file, "JPEG", quality=GROWING_PICTURE_QUALITY, comment=msgspec.json.encode(shown))
    return file.getvalue()
