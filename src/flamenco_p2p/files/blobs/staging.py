"""Files that are being written, and the disk space that is reserved for them.

They lie on the disk where they will be kept. Each is flushed and marked as intact before it gets
its final name. Files that a killed writer left behind are recognised by their name and age.

Everything here blocks.
"""

from __future__ import annotations

import asyncio
import os
import secrets
import shutil
import threading
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import BinaryIO, Final

from flamenco_p2p.files.blobs.integrity_mark import set_integrity_mark
from flamenco_p2p.files.storage_errors import storage_full
from flamenco_p2p.system.disk import delete_file, flush, replace, write_all

MIN_FREE_BYTES: Final = 512 * 1024 * 1024
LEFTOVER_AGE_S: Final = 3600.0  # writers touch their files more often


class StagingArea:
    """The unfinished files below `root`, which nodes may share.

    `owner` identifies this node's files.
    """

    def __init__(self, root: Path, owner: str) -> None:
        self.root = root
        self.owner = owner
        self.folder = str(root / "uploading")
        self.lock = threading.Lock()  # between using and deleting a file
        self.holds = Holds()
        self.reserved_bytes = 0  # still to be written by files in progress
        self.committed_bytes = 0  # committed since this program started
        self._open = 0

    def commit(self, source: str, path: str, size: int) -> bool:
        """Move a complete, closed file to its final path, durably.

        Returns False if a file of this size exists there already.
        """
        return bool(self.commit_each([(source, path, size)]))

    def commit_each(self, files: Sequence[tuple[str, str, int]]) -> list[str]:
        """Commit files step by step, so that the disk saves them together; return the new paths."""
        for source, _, _ in files:
            flush(source)
        new = [path for source, path, size in files if self._give_name(source, path, size)]
        for path in new:
            flush(os.path.dirname(path))
        return new

    def _give_name(self, source: str, path: str, size: int) -> bool:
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
        """Delete unfinished files of earlier runs of this program, and old ones of other nodes.

        `now_s`: seconds since 1970.
        """
        for folder, _, names in os.walk(self.folder, topdown=False):
            for name in names:
                path = f"{folder}/{name}"
                with suppress(OSError), self.lock:
                    if self._is_leftover(name, path, now_s):
                        delete_file(path)
            self.remove_empty_folders(folder)

    def _is_leftover(self, name: str, path: str, now_s: float) -> bool:
        if f"-{self.owner}-" in name and not self._open:
            return True
        return now_s - os.stat(path).st_mtime > LEFTOVER_AGE_S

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
                raise storage_full(staging.root)
            staging.reserved_bytes += size
            self._bytes += size

    def release(self, size: int) -> None:
        """Release space that is written now, but no more than is reserved."""
        with self._staging.lock:
            size = min(size, self._bytes)
            self._staging.reserved_bytes -= size
            self._bytes -= size

    def close(self) -> None:
        """Release the rest."""
        self.release(self._bytes)


class StagedFile:
    """A new, unfinished file; always call `close`.

    `place`: a folder and a subfolder. `size` becomes part of its name.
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
        """Append bytes."""
        write_all(self.file.fileno(), piece)
        self.space.release(len(piece))

    def commit_as(self, path: str, size: int) -> bool:
        """Move the file to its final path, durably; return False if one of this size is there."""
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


# --- Keep blobs that are in use, whether or not the farm's data names them.
# The times of files are too coarse for this: they cannot tell a task's files from those of the task
# that ended a moment before.


class Hold:
    """The blobs that any part of the node has stored or used while this `is_growing`."""

    def __init__(self) -> None:
        self.is_growing = True
        self.ended = asyncio.Event()
        self.hashes: set[int] = set()  # of paths: there may be a million


class Holds:
    """The holds on a blob store. They begin and end on the event loop; threads add and ask."""

    def __init__(self) -> None:
        self._open: tuple[Hold, ...] = ()

    def __contains__(self, path: str) -> bool:
        """Return whether the blob at a path must stay."""
        return any(hash(path) in hold.hashes for hold in self._open)

    def add(self, path: str) -> None:
        """Record that the blob at a path is used."""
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
