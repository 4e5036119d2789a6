"""How blobs get onto the disk: unfinished files, reserved space, and integrity marks.

Each file is flushed and marked as intact before it gets its final name. Files that a killed writer
left behind are recognised by their name and age. Everything here blocks.

A blob's modification time is its last use, to the second; the fraction of the second is the
integrity mark, which a program breaks by changing the file. On disks without fractions there are no
marks, and files are read more often. Marked files are read-only.
"""

from __future__ import annotations

import asyncio
import hashlib
import os
import secrets
import shutil
import stat
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from threading import Lock
from typing import BinaryIO, Final

from flamenco_p2p import clock
from flamenco_p2p.farm.errors import FarmError, InternalError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.rules.files.own_names import DATA_FOLDER, FILE_STORE
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import O_BINARY, PIECE_BYTES, delete_file, flush, replace, write_all
from flamenco_p2p.system.errors import is_disk_full
from flamenco_p2p.system.own_files import files_in
from flamenco_p2p.wire.files.peers import count_parts, part_bytes, part_range

MIN_FREE_BYTES: Final = 512 * 1024 * 1024
LEFTOVER_AGE_S: Final = 3600.0  # writers touch their files more often

ProgressCallback = Callable[[int], None]

INTEGRITY_MARK_NS: Final = 370_000_000  # disks that store hundredths of seconds keep it, too
_SECOND_NS: Final = 10**9
_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH

PARTS_PER_FLUSH: Final = 16  # spreads the disk's work over the download


class StorageFull(FarmError):
    status = 507

    def __init__(self, folder: Path) -> None:
        super().__init__(
            f"The disk with the storage folder “{folder}” is full.",
            remedy="Free some space, for example by deleting old jobs, and try again.",
        )


class StorageError(InternalError):
    """The storage folder cannot be used."""


@contextmanager
def as_storage_errors(folder: Path) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        if is_disk_full(error):
            raise StorageFull(folder) from error
        raise StorageError(
            f"Cannot use the storage folder “{folder}”: {error.strerror or error}.",
            remedy="Check this folder and its disk.",
        ) from error


class StagingArea:
    """The unfinished files below `root`, which nodes may share; `owner` marks this node's."""

    def __init__(self, root: Path, owner: str) -> None:
        self.root = root
        self.owner = owner
        self.folder = str(root / "uploading")
        self.lock = Lock()  # between using and deleting a file
        self.holds = Holds()
        self.reserved_bytes = 0  # still to be written by files in progress
        self.committed_bytes = 0  # committed since this program started
        self._open = 0

    def commit(self, source: str, path: str, size: int) -> bool:
        """Rename a complete, closed file durably; return False if one of this size is there."""
        return bool(self.commit_each([(source, path, size)]))

    def commit_each(self, files: Sequence[tuple[str, str, int]]) -> list[str]:
        """Commit files step by step, so that the disk saves them together; return the new paths."""
        for source, _, _ in files:
            flush(source)
        new = [path for source, path, size in files if self._rename_if_new(source, path, size)]
        for path in new:
            flush(os.path.dirname(path))
        return new

    def _rename_if_new(self, source: str, path: str, size: int) -> bool:
        set_integrity_mark(source)
        with self.lock:
            self.holds.add(path)
            if os.path.isfile(path) and os.path.getsize(path) == size:
                return False
            os.makedirs(os.path.dirname(path), exist_ok=True)
            replace(source, path)
            self.committed_bytes += size
        return True

    def remove_leftovers(self, now_s: float) -> None:
        """Delete unfinished files of earlier runs, and old ones of others. `now_s`: Unix time."""
        for folder, _, names in os.walk(self.folder, topdown=False):
            for name in names:
                path = f"{folder}/{name}"
                with suppress(OSError), self.lock:
                    is_of_earlier_run = f"-{self.owner}-" in name and not self._open
                    is_old = is_of_earlier_run or now_s - os.stat(path).st_mtime > LEFTOVER_AGE_S
                    if is_old and DATA_FOLDER.has_file(f"{FILE_STORE}/uploading/{name}"):
                        delete_file(path)
            self.remove_empty_folders(folder)

    def remove_empty_folders(self, folder: str) -> None:
        """Delete a folder if it is empty, and then its parent as well."""
        with suppress(OSError), self.lock:
            os.rmdir(folder)
            os.rmdir(os.path.dirname(folder))


class Reservation:
    """The disk space that one writer has reserved and not yet written; always call `close`."""

    def __init__(self, staging: StagingArea) -> None:
        self._staging = staging
        self._bytes = 0

    def add(self, size: int) -> None:
        """Reserve more space. Raises `StorageFull`."""
        staging = self._staging
        with staging.lock:
            free_bytes = shutil.disk_usage(staging.root).free - staging.reserved_bytes
            if free_bytes - size < MIN_FREE_BYTES:
                raise StorageFull(staging.root)
            staging.reserved_bytes += size
            self._bytes += size

    def release(self, size: int) -> None:
        """Release space that is written now, but no more than is reserved."""
        with self._staging.lock:
            size = min(size, self._bytes)
            self._staging.reserved_bytes -= size
            self._bytes -= size

    def close(self) -> None:
        self.release(self._bytes)


class StagedFile:
    """An unfinished file in `place`, a folder and a subfolder; always call `close`."""

    def __init__(self, staging: StagingArea, place: str, size: int) -> None:
        self._staging = staging
        self._folder = folder = f"{staging.folder}/{place}"
        self.path = f"{folder}/{size}-{staging.owner}-{secrets.token_hex(4)}.tmp"
        self.space = Reservation(staging)
        with staging.lock:
            os.makedirs(folder, exist_ok=True)
            self.file: BinaryIO = open(self.path, "xb", buffering=0)  # noqa: SIM115 -- see `close`
            staging._open += 1

    def write(self, piece: bytes | bytearray) -> None:
        write_all(self.file.fileno(), piece)
        self.space.release(len(piece))

    def commit_as(self, path: str, size: int) -> bool:
        self.file.close()
        return self._staging.commit(self.path, path, size)

    def close(self) -> None:
        """Close the file, and delete it unless it was committed."""
        self.space.close()
        with self._staging.lock:
            self._staging._open -= 1
        with suppress(OSError):  # a full disk fails here, too
            self.file.close()
        with suppress(OSError):
            delete_file(self.path)
        self._staging.remove_empty_folders(self._folder)


class Hold:
    """The blobs that any part of the node has stored or used while this `is_growing`."""

    def __init__(self) -> None:
        self.is_growing = True
        self.ended = asyncio.Event()
        self.hashes: set[int] = set()  # of paths: there may be a million


class Holds:
    """Keeps blobs in use from being deleted; file times are too coarse to tell tasks apart.

    Holds begin and end on the event loop; threads add and ask.
    """

    def __init__(self) -> None:
        self._open: tuple[Hold, ...] = ()

    def __contains__(self, path: str) -> bool:
        return any(hash(path) in hold.hashes for hold in self._open)

    def add(self, path: str) -> None:
        for hold in self._open:
            if hold.is_growing:
                hold.hashes.add(hash(path))

    @contextmanager
    def hold(self, *, inherits: bool = False) -> Iterator[Hold]:
        """Keep blobs that are stored or used from now on. `inherits`: also those held now."""
        hold, others = Hold(), self._open
        self._open += (hold,)
        if inherits:
            hold.hashes.update(*(other.hashes for other in others))
        try:
            yield hold
        finally:
            self._open = tuple(other for other in self._open if other is not hold)
            hold.ended.set()

    async def until_ended(self) -> None:
        """Wait until the present holds have ended."""
        for hold in self._open:
            await hold.ended.wait()


def set_integrity_mark(path: str) -> None:
    """Mark a file as intact and used just now, if the disk keeps permissions and times."""
    with suppress(OSError):
        os.chmod(path, stat.S_IMODE(os.stat(path).st_mode) & ~_WRITABLE)
    with suppress(OSError):
        _set_time(path, INTEGRITY_MARK_NS)


def has_integrity_mark(status: os.stat_result) -> bool:
    return status.st_mtime_ns % _SECOND_NS == INTEGRITY_MARK_NS


def clear_integrity_mark(path: str) -> None:
    """Mark a file as doubtful, so that it is verified before its next use."""
    with suppress(OSError):
        _set_time(path, 0)


def mark_used(path: str, status: os.stat_result) -> None:
    """Mark a file as used just now, and keep the state of its integrity mark."""
    if os.name == "nt" and status.st_mode & _WRITABLE:
        with suppress(OSError):  # deleting a hard link has made all of them writable
            os.chmod(path, stat.S_IREAD)
    try:
        _set_time(path, INTEGRITY_MARK_NS if has_integrity_mark(status) else 0)
    except OSError:  # the file of another user, or a disk without times
        if not has_integrity_mark(status):
            with suppress(OSError):
                os.utime(path)


def note_progress(_: int) -> None:
    drives.progress()


def sha256_of(path: str, on_progress: ProgressCallback = note_progress) -> str:
    """`on_progress` gets the size of each piece; an exception that it raises ends the reading."""
    sha, piece = hashlib.sha256(), memoryview(bytearray(PIECE_BYTES))
    with open(path, "rb", buffering=0) as file:
        while count := file.readinto(piece):
            sha.update(piece[:count])
            on_progress(count)
    return sha.hexdigest()


def blob_of(path: str | Path) -> Blob:
    return Blob(sha256_of(str(path)), os.path.getsize(path))


def _set_time(path: str, fraction_ns: int) -> None:
    at_ns = clock.now_ms() // 1000 * _SECOND_NS + fraction_ns
    os.utime(path, ns=(at_ns, at_ns))


def delete_old_partials(root: Path, before_s: float) -> None:
    """Delete partial blobs that were last changed before an instant (seconds since 1970)."""
    for path in files_in(root / "partly", f"{FILE_STORE}/partly"):
        with suppress(OSError):
            if path.stat().st_mtime < before_s:
                delete_file(str(path))


class PartialBlob:
    """A download in progress: a sparse file, and a byte for each part that survives a restart.

    The digest is computed while parts arrive, so that little is left to read at the end. Any thread
    may call, but only one at a time `advance_hash`. Always call `close`.
    """

    def __init__(self, staging: StagingArea, blob: Blob) -> None:
        self.blob = blob
        self._staging = staging
        folder = f"{staging.root}/partly"
        os.makedirs(folder, exist_ok=True)
        self.path = f"{folder}/{blob.sha}-{blob.size}.blob"
        self._part_map = Path(self.path).with_suffix(".parts")
        self._parts = bytearray(self._read_part_map())
        self._space = Reservation(staging)
        self._space.add(self._parts.count(0) * part_bytes(blob.size))
        self._part_map.write_bytes(self._parts)
        os.close(os.open(self.path, os.O_RDWR | os.O_CREAT | O_BINARY, 0o644))
        self._lock = Lock()
        self._closed = False
        self._reset_hash()

    def _read_part_map(self) -> bytes:
        no_parts = bytes(count_parts(self.blob.size))
        try:
            part_map = self._part_map.read_bytes()
        except FileNotFoundError:
            return no_parts
        is_usable = os.path.exists(self.path) and len(part_map) == len(no_parts)
        return part_map if is_usable else no_parts

    def _reset_hash(self) -> None:
        self._hash, self._hashed_parts = hashlib.sha256(), 0

    def present_parts(self) -> Sequence[bool]:
        return [bool(part) for part in self._parts]

    def open(self) -> BinaryIO:
        """Open the file for reading. Raises `FileNotFoundError` if it was committed meanwhile."""
        return open(self.path, "rb")

    def read(self, start: int, most: int) -> bytes:
        """Read from a byte whose part has arrived."""
        with self.open() as file:
            file.seek(start)
            return file.read(most)

    def write(self, at: int, piece: memoryview) -> None:
        # Without the lock, Linux makes other writers of the same file wait in a busy loop.
        with self._lock, open(self.path, "r+b", buffering=0) as file:
            file.seek(at)
            write_all(file.fileno(), piece)

    def mark_present(self, part: int) -> None:
        with self._lock:
            if not self._parts[part]:
                self._parts[part] = 1
                self._space.release(part_bytes(self.blob.size))
            with open(self._part_map, "r+b") as file:
                file.seek(part)
                file.write(b"\1")

    def reset(self) -> None:
        """Treat all parts as missing. Their bytes stay until they are overwritten."""
        with self._lock:
            self._parts[:] = bytes(len(self._parts))
            self._part_map.write_bytes(self._parts)
            self._reset_hash()

    def advance_hash(self) -> bool:
        """Hash on up to the first hole; return whether the end is reached."""
        memory = memoryview(bytearray(min(PIECE_BYTES, self.blob.size)))
        with open(self.path, "rb", buffering=0) as file:
            while self._hashed_parts < len(self._parts) and self._parts[self._hashed_parts]:
                start, stop = part_range(self.blob.size, self._hashed_parts)
                file.seek(start)
                while start < stop and (count := file.readinto(memory[: stop - start])):
                    self._hash.update(memory[:count])
                    start += count
                self._hashed_parts += 1
                if not self._hashed_parts % PARTS_PER_FLUSH:
                    flush(self.path)
        return self._hashed_parts == len(self._parts)

    def matches_digest(self) -> bool:
        """Return whether the whole blob, hashed to its end, has the right digest."""
        is_right = self._hash.hexdigest() == self.blob.sha
        return is_right and os.path.getsize(self.path) == self.blob.size

    def commit_as(self, path: str) -> None:
        """Move the complete blob to its final path, unless `close` came first."""
        with self._lock:  # after `close`, the files belong to the next download
            if self._closed:
                return
            if not self._staging.commit(self.path, path, self.blob.size):
                delete_file(self.path)
            delete_file(self._part_map)

    def close(self) -> None:
        """Release the reserved space. The parts that have arrived stay for the next try."""
        with self._lock:
            self._closed = True
            self._space.close()
