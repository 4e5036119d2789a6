"""How blobs get onto the disk: unfinished files, reserved space, and integrity marks.

Each file is flushed and marked as intact before it gets its final name. Files that a killed writer
left behind are recognised by their name and age. Everything here blocks.

A blob's modification time says when it was last used, to the second. A fixed fraction of the second
is its integrity mark, which disappears when a program changes the file. A disk that stores no
fractions has no marks, so its files must be hashed more often. Marked files are read-only.
"""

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
from flamenco_p2p.common.errors import FarmError, InternalError
from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.common.machine.own_names import DATA_FOLDER, FILE_STORE
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import O_BINARY, PIECE_BYTES, delete_file, flush, replace, write_all
from flamenco_p2p.system.errors import is_disk_full
from flamenco_p2p.wire.files.peers import count_parts, part_bytes, part_range

MIN_FREE_BYTES: Final = 512 * 1024 * 1024
# An unfinished file that is unchanged for this long is abandoned, since a live writer would have
# written to it.
LEFTOVER_AGE_S: Final = 3600.0

ProgressCallback = Callable[[int], None]

# A modification time with this fraction of a second marks a file as intact. The value also survives
# on disks that store only hundredths of seconds.
INTEGRITY_MARK_NS: Final = 370_000_000
_SECOND_NS: Final = 10**9
_WRITABLE: Final = stat.S_IWUSR | stat.S_IWGRP | stat.S_IWOTH

PARTS_PER_FLUSH: Final = 16  # Flushing along the way spreads the disk's work over the download.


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
    """The unfinished files below `root`.

    Several nodes may share this folder, so the names of this node's files contain `owner`.
    """

    def __init__(self, root: Path, owner: str) -> None:
        self.root = root
        self.owner = owner
        self.folder = str(root / "uploading")
        self.lock = Lock()  # This keeps a file from being deleted just as it is taken into use.
        self.holds = Holds()
        # This much disk space is reserved for unfinished files, and not yet written.
        self.reserved_bytes = 0
        self.committed_bytes = 0  # This counts the bytes of new blobs since this program started.
        self._open = 0

    def commit(self, source: str, path: str, size: int) -> bool:
        """Give a complete, closed file its final path, durably.

        Returns False if a file of this size is already there.
        """
        return bool(self.commit_each([(source, path, size)]))

    def commit_each(self, files: Sequence[tuple[str, str, int]]) -> list[str]:
        """Commit several files as `commit` does, and return the final paths that are new.

        Each step is done for all files before the next, so that the disk saves them together.
        """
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
        """Delete the unfinished files of this node's earlier runs, and all abandoned ones.

        `now_s` is the present Unix time.
        """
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
        """Give up the reservation of `size` bytes that are written now, or of all that is left."""
        with self._staging.lock:
            size = min(size, self._bytes)
            self._staging.reserved_bytes -= size
            self._bytes -= size

    def close(self) -> None:
        self.release(self._bytes)


class StagedFile:
    """A file that is being written in the staging area. Always call `close`.

    `place` is its folder there, and has two levels, such as "here/files".
    """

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
        with suppress(OSError):  # Closing can fail on a full disk, too.
            self.file.close()
        with suppress(OSError):
            delete_file(self.path)
        self._staging.remove_empty_folders(self._folder)


class Hold:
    """A set of blobs that must not be deleted.

    While `is_growing` is true, each blob that any part of the node stores or uses is added.
    """

    def __init__(self) -> None:
        self.is_growing = True
        self.ended = asyncio.Event()
        # Only the hashes of the blobs' paths are kept, since there may be a million.
        self.hashes: set[int] = set()


class Holds:
    """Keeps blobs that are in use from being deleted.

    The files' times of last use are too coarse for that. Holds begin and end on the event loop,
    while any thread may add a blob or ask about one.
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
        """Protect the blobs that are stored or used from now until the `with` block ends.

        With `inherits`, the blobs of all present holds are protected, too.
        """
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
        # On Windows, deleting one hard link has made all links to the file writable, so protect it
        # again.
        with suppress(OSError):
            os.chmod(path, stat.S_IREAD)
    try:
        _set_time(path, INTEGRITY_MARK_NS if has_integrity_mark(status) else 0)
    except OSError:  # The file belongs to another user, or its disk stores no times.
        if not has_integrity_mark(status):
            with suppress(OSError):
                os.utime(path)


def note_progress(_: int) -> None:
    drives.progress()


def sha256_of(path: str, on_progress: ProgressCallback = note_progress) -> str:
    """Return the SHA-256 digest of a file in hexadecimal.

    `on_progress` gets the size of each piece that is read. An exception from it ends the reading.
    """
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
    """A blob that is being downloaded in parts, which survives a restart.

    It consists of a sparse file, and a second file with one byte for each part that says whether it
    has arrived. The digest is computed while parts arrive, so that little is left to read at the
    end. Any thread may call the methods, but only one at a time may call `advance_hash`. Always
    call `close`.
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
        """Read up to `most` bytes from the offset `start`, whose part must have arrived."""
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
        """Continue the digest up to the first missing part; return whether all parts are hashed."""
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
        with self._lock:  # After `close`, the files may belong to the next download of this blob.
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
