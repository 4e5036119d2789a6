"""The logs and pictures of jobs on this node's disk: their paths, and copies from other nodes.

One thread does all the work, so that two downloads of the same bytes do not both write them.
`task_logs` and `previews` write the files that this node makes itself while it is the manager.
"""

import asyncio
import errno
import logging
import os
import shutil
from collections.abc import AsyncIterator, Callable, Generator, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import islice
from pathlib import Path

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.ids import JobId, TaskKey, format_id, parse_id
from flamenco_p2p.system.disk import O_BINARY, write_all
from flamenco_p2p.wire.files import artifacts
from flamenco_p2p.wire.files.artifacts import ArtifactPart, PartChunk, StoredPart

log = logging.getLogger(__name__)


PAGE = 500
KEPT_FREE_BYTES = 64 * 1024**2
KEPT_FREE_SHARE = 8  # On a small disk, only an eighth of the space is kept free.


class ArtifactFolder:
    """This node's folder `job-files`, with the same names as in the API's URLs."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def folder(self, job: JobId) -> Path:
        return self.root / artifacts.job_folder(job).removeprefix(f"{artifacts.URL_PREFIX}/")

    def part(self, part: ArtifactPart) -> Path:
        return self.folder(part.job) / part.name

    # All methods below read the disk and block.

    def jobs(self) -> list[JobId]:
        """Return the jobs that have files here, oldest first."""
        ids = (parse_id(path.name) for path in self.root.glob("job-*/*"))
        return sorted(JobId(raw) for raw in ids if raw is not None)

    def log_paths(self, task: TaskKey) -> list[Path]:
        """Return the paths of the parts of a task's log that exist here, in order."""
        name = artifacts.task_log_name(task)
        parts = [self.part(artifacts.log_part(task, ""))]
        parts += (folder / name for folder in self._log_folders(task.job))
        return [path for path in parts if path.is_file()]

    def log_parts(self, task: TaskKey) -> list[StoredPart]:
        return [self._stored(task.job, path) for path in self.log_paths(task)]

    def picture_parts(self, job: JobId) -> list[StoredPart]:
        """Return the previews that exist here, complete or not."""
        return list(self._parts_in(job, self.folder(job) / artifacts.PICTURES))

    def thumbnail_parts(self, job: JobId) -> list[StoredPart]:
        return sorted(self._parts_in(job, self.folder(job) / artifacts.THUMBNAILS))

    def all_parts(self, job: JobId) -> Generator[StoredPart]:
        """Yield all log parts and pictures of a job that exist here. There may be a million."""
        folder = self.folder(job)
        pictures = folder / artifacts.PICTURES, folder / artifacts.THUMBNAILS
        for each in (folder, *self._log_folders(job), *pictures):
            yield from self._parts_in(job, each)

    def newest_pictures(self, job: JobId) -> dict[str, tuple[int, Path]]:
        """Return the time and path of the newest complete preview, by the name of its size."""
        newest: dict[str, tuple[int, Path]] = {}
        for part, size in self.picture_parts(job):
            picture = artifacts.parse_preview_name(part)
            if picture is not None and picture.size == size:
                candidate = (picture.stamp, self.part(part))
                newest[picture.preview] = max(newest.get(picture.preview, candidate), candidate)
        return newest

    def _stored(self, job: JobId, path: Path) -> StoredPart:
        name = path.relative_to(self.folder(job)).as_posix()
        return StoredPart(ArtifactPart(job, name), path.stat().st_size)

    def _log_folders(self, job: JobId) -> list[Path]:
        try:
            return sorted((self.folder(job) / artifacts.LOGS).iterdir())
        except OSError:
            return []

    def _parts_in(self, job: JobId, folder: Path) -> Iterator[StoredPart]:
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                # The file may have been deleted since the folder was listed.
                with suppress(FileNotFoundError):
                    stored = self._stored(job, Path(entry.path))
                    if artifacts.parse_part_path(f"{format_id(job)}/{stored.part.name}"):
                        yield stored


class SerialThread(ThreadPoolExecutor):
    """One thread, so that each action finds the files as the earlier ones have left them."""

    def __init__(self, name: str) -> None:
        super().__init__(1, name)

    def run[T](self, action: Callable[[], T]) -> asyncio.Future[T]:
        return asyncio.get_running_loop().run_in_executor(self, action)


class PartWriter:
    """The base class of the manager's writers of logs and pictures. Each has its own thread."""

    def __init__(self, name: str, files: ArtifactFolder, bus: EventBus) -> None:
        self._files = files
        self._bus = bus
        self._thread = SerialThread(name)
        self._period = ""
        self._listener: Callable[[ArtifactPart], None] = lambda _: None

    def listen(self, listener: Callable[[ArtifactPart], None]) -> None:
        """Call `listener` on the event loop for each part that is new or has grown."""
        self._listener = listener

    def start_new_parts(self, period: str) -> None:
        """Write into new parts from now on, which follow all existing ones.

        `period` names the time in which this node is the manager. A file from an earlier period is
        never continued, because its copies on other nodes may be longer.
        """
        self._period = period

    async def close(self) -> None:
        await asyncio.to_thread(self._thread.shutdown)


class ArtifactStore:
    def __init__(self, files: ArtifactFolder) -> None:
        self.files = files
        self._thread = SerialThread("parts")
        self._write_failed = False

    async def close(self) -> None:
        await asyncio.to_thread(self._thread.shutdown)

    async def jobs(self) -> list[JobId]:
        return await self._thread.run(self.files.jobs)

    async def one_page(
        self, find: Callable[[], list[StoredPart]]
    ) -> AsyncIterator[list[StoredPart]]:
        """Yield a single page, with all parts that `find` returns in the store's thread."""
        yield await self._thread.run(find)

    async def pages(self, job: JobId) -> AsyncIterator[list[StoredPart]]:
        parts = self.files.all_parts(job)
        try:
            while page := await self._thread.run(lambda: list(islice(parts, PAGE))):
                yield page
        finally:
            await self._thread.run(parts.close)

    async def missing_parts(self, offered: Sequence[StoredPart]) -> list[StoredPart]:
        """Return the offered files of which this node lacks some bytes, each with its local size.

        Previews are left out unless they are newer than this node's own.
        """
        return await self._thread.run(lambda: list(self._missing_parts(offered)))

    def _missing_parts(self, offered: Sequence[StoredPart]) -> Iterable[StoredPart]:
        for part, size in offered:
            if (picture := artifacts.parse_preview_name(part)) is not None:
                newest = self.files.newest_pictures(part.job).get(picture.preview)
                if newest is not None and newest[0] >= picture.stamp:
                    continue
            if (own_size := size_of(self.files.part(part))) < size:
                yield StoredPart(part, own_size)

    async def read_pieces(self, wanted: Sequence[StoredPart]) -> list[PartChunk]:
        """Read each wanted file from the given offset on, as much as fits into one request.

        A file without further bytes yields an empty piece. A file that no longer exists, or does
        not fit any more, yields no piece.
        """
        return await self._thread.run(lambda: list(self._read_pieces(wanted)))

    def _read_pieces(self, wanted: Sequence[StoredPart]) -> Iterable[PartChunk]:
        budget = artifacts.MAX_PIECES_BYTES
        for part, at in wanted:
            try:
                with self.files.part(part).open("rb") as file:
                    file.seek(at)
                    data = file.read(budget)
            except OSError:
                continue
            yield PartChunk(artifacts.format_part_path(part), at, data)
            budget -= len(data)
            if budget <= 0:
                return

    async def append_pieces(self, pieces: Sequence[PartChunk]) -> list[int]:
        """Append the new bytes of each piece to its file, unless that would leave a gap.

        Pieces may overlap, since both replication and readers copy the same files. Returns the new
        size of each file, or `CANNOT_STORE` if its path is invalid or it cannot be written.
        """
        return await self._thread.run(lambda: [self._append_piece(piece) for piece in pieces])

    def _append_piece(self, piece: PartChunk) -> int:
        if (part := artifacts.parse_part_path(piece.path)) is None:
            return artifacts.CANNOT_STORE
        path = self.files.part(part)
        try:
            size = size_of(path)
            added = piece.data[size - piece.at :] if piece.at <= size else b""
            if not added:
                return size
            path.parent.mkdir(parents=True, exist_ok=True)
            append(path, added)
        except OSError as error:
            if not self._write_failed:
                log.warning("cannot store copies of other nodes' logs and pictures: %s", error)
            self._write_failed = True
            return artifacts.CANNOT_STORE
        self._write_failed = False
        return size + len(added)


def require_space(folder: Path) -> None:
    """Raise `OSError` if the remaining space is reserved for the farm's database."""
    disk = shutil.disk_usage(folder)
    if disk.free < min(KEPT_FREE_BYTES, disk.total // KEPT_FREE_SHARE):
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


def append(path: Path, data: bytes, *, had_space: bool = False) -> None:
    """Append bytes to a file. Raises `OSError`, also if the disk is almost full.

    `had_space` skips the check of the free space, for a caller that has just made it.
    """
    if not had_space:
        require_space(path.parent)
    descriptor = os.open(path, os.O_WRONLY | os.O_APPEND | os.O_CREAT | O_BINARY, 0o644)
    try:
        write_all(descriptor, data)
    finally:
        os.close(descriptor)


def size_of(path: Path) -> int:
    try:
        return path.stat().st_size
    except FileNotFoundError:
        return 0


def last_bytes(paths: Sequence[Path], count: int) -> bytes:
    """Return the last `count` bytes of the joined files."""
    end = b""
    for path in reversed(paths):
        if len(end) >= count:
            break
        with suppress(FileNotFoundError), path.open("rb") as file:
            size = file.seek(0, os.SEEK_END)
            file.seek(max(0, size - (count - len(end))))
            end = file.read(count - len(end)) + end
    return end
