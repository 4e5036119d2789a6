"""Blobs that have arrived only in part.

Each is a file with holes, and a map of its parts that survives a restart. The digest of the whole
is computed while parts arrive, so that little is left to read at the end.

    partly/<sha>-<size>.blob
    partly/<sha>-<size>.parts      a byte for each part: 1 if it has arrived

Everything here blocks. Any thread may call, but only one at a time `advance_hash`.
"""

from __future__ import annotations

import hashlib
import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import BinaryIO, Final

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import Reservation, StagingArea
from flamenco_p2p.system.disk import O_BINARY, PIECE_BYTES, delete_file, flush, write_all
from flamenco_p2p.wire.files.peers import count_parts, part_bytes, part_range

PARTS_PER_FLUSH: Final = 16  # spreads the disk's work over the download


def delete_old_partials(root: Path, before_s: float) -> None:
    """Delete partial blobs that were last changed before an instant (seconds since 1970)."""
    for path in root.glob("partly/*"):
        with suppress(OSError):
            if path.stat().st_mtime < before_s:
                delete_file(str(path))


class PartialBlob:
    """An incomplete blob, with disk space reserved in `staging`. Always call `close`."""

    def __init__(self, staging: StagingArea, blob: Blob) -> None:
        self.blob = blob
        self._staging = staging
        folder = f"{staging.root}/partly"
        os.makedirs(folder, exist_ok=True)
        self.path = f"{folder}/{blob.sha}-{blob.size}.blob"
        self._part_map_path = f"{folder}/{blob.sha}-{blob.size}.parts"
        self._parts = bytearray(self._read_part_map())
        self._space = Reservation(staging)
        self._space.add(self._parts.count(0) * part_bytes(blob.size))
        self._write_part_map()
        os.close(os.open(self.path, os.O_RDWR | os.O_CREAT | O_BINARY, 0o644))
        self._lock = Lock()
        self._closed = False
        self._reset_hash()

    def _read_part_map(self) -> bytes:
        no_parts = bytes(count_parts(self.blob.size))
        try:
            part_map = Path(self._part_map_path).read_bytes()
        except FileNotFoundError:
            return no_parts
        is_usable = os.path.exists(self.path) and len(part_map) == len(no_parts)
        return part_map if is_usable else no_parts

    def _write_part_map(self) -> None:
        with open(self._part_map_path, "wb") as file:
            file.write(self._parts)

    def _reset_hash(self) -> None:
        self._hash, self._hashed_parts = hashlib.sha256(), 0

    # --- reading

    def present_parts(self) -> Sequence[bool]:
        """Return for each part whether it has arrived."""
        return [bool(part) for part in self._parts]

    def open(self) -> BinaryIO:
        """Open the file for reading. Raises `FileNotFoundError` if it was committed meanwhile."""
        return open(self.path, "rb")

    def read(self, start: int, most: int) -> bytes:
        """Read from a byte whose part has arrived."""
        with self.open() as file:
            file.seek(start)
            return file.read(most)

    # --- adding parts

    def write(self, at: int, piece: memoryview) -> None:
        """Write bytes at their place."""
        # Without the lock, Linux makes other writers of the same file wait in a busy loop.
        with self._lock, open(self.path, "r+b", buffering=0) as file:
            file.seek(at)
            write_all(file.fileno(), piece)

    def mark_present(self, part: int) -> None:
        """Record that a whole part has arrived."""
        with self._lock:
            if not self._parts[part]:
                self._parts[part] = 1
                self._space.release(part_bytes(self.blob.size))
            with open(self._part_map_path, "r+b") as file:
                file.seek(part)
                file.write(b"\1")

    def reset(self) -> None:
        """Treat all parts as missing. Their bytes stay until they are overwritten."""
        with self._lock:
            self._parts[:] = bytes(len(self._parts))
            self._write_part_map()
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
        return self._hash.hexdigest() == self.blob.sha and (
            os.path.getsize(self.path) == self.blob.size
        )

    # --- ending

    def commit_as(self, path: str) -> None:
        """Move the complete blob to its final path, unless `close` came first."""
        with self._lock:  # after `close`, the files belong to the next download
            if self._closed:
                return
            if not self._staging.commit(self.path, path, self.blob.size):
                delete_file(self.path)
            delete_file(self._part_map_path)

    def close(self) -> None:
        """Release the reserved space. The parts that have arrived stay for the next try."""
        with self._lock:
            self._closed = True
            self._space.close()
