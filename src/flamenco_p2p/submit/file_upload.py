"""Store a job's files as blobs, several at a time, and the manifest that lists them.

Only files that have changed since the last upload are read. Files that change meanwhile are read
again.
"""

import asyncio
import hashlib
import math
import os
import shutil
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from compression import zstd
from contextlib import ExitStack
from dataclasses import dataclass, field
from pathlib import Path
from threading import Lock
from typing import IO, Final, cast
from uuid import uuid4

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused, TemporarilyUnavailable
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blend_file import open_blend
from flamenco_p2p.files.blobs.store import FileChanged
from flamenco_p2p.store.local.digests import DigestCache, FileVersion
from flamenco_p2p.submit.blend.scan_messages import ByteEdit, NeededFile
from flamenco_p2p.submit.upload_targets import UploadTarget
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import run_together
from flamenco_p2p.system.disk import PIECE_BYTES
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile

AT_ONCE: Final = 4
CHUNK_FILES: Final = 64
# Files are stored in small groups, because other machines get a group only once all of it is
# stored.
CHUNK_BYTES: Final = 8 * 1024 * 1024
TIMESTAMP_TOLERANCE_NS: Final = 2 * 10**9  # Some disks store times only to two seconds.
TRIES: Final = 6
# Stored blobs are safe from cleanup for this long. A longer upload checks that they still exist.
RECHECK_AFTER_S: Final = 300.0
# An upload waits this long for a drive that hangs, since giving up wastes what was read.
PATIENCE_S: Final = 10.0
SPEED_WINDOW_S: Final = 5.0
# The pause before a changing file is read again grows by this much each time.
_PAUSE_S: Final = 0.5

OnStored = Callable[[Sequence[Blob]], None]


class BlendChanged(TemporarilyUnavailable):
    """A .blend was saved after it was scanned, so it may need other files now."""


@dataclass(eq=False)
class FileUpload:
    """Stores the files of one job. Methods that are not `async` run in threads."""

    _target: UploadTarget
    _digests: DigestCache
    _folder: Path  # Temporary copies of edited .blend files go here.
    _progress: Progress
    stored: dict[str, Blob] = field(default_factory=dict)  # The keys are paths in the checkout.

    async def upload(
        self, files: Sequence[NeededFile], on_stored: OnStored = lambda _: None
    ) -> Blob:
        """Store files, and return the blob of their manifest. Raises `FarmError`, `BlendChanged`.

        `on_stored` is called with blobs as soon as they are stored. If the upload is cancelled,
        its threads stop and leave nothing behind.
        """
        await self.make_room(files)
        for _ in range(TRIES):
            start_s = clock.steady_s()
            await self._store_all(files, on_stored)
            is_recent = clock.steady_s() - start_s < RECHECK_AFTER_S
            if is_recent or await drives.wait(self._folder, self._all_present):
                listed = (ManifestFile(at, one.sha, one.size) for at, one in self.stored.items())
                return await drives.wait(self._folder, self._target.put_manifest, listed)
        raise TemporarilyUnavailable(
            f"Uploaded files of the job are being deleted on the node “{self._target.node}”.",
            remedy="Check which program deletes files there.",
        )

    async def make_room(self, files: Sequence[NeededFile]) -> None:
        """Free disk space for the files that are new. Raises `TemporarilyUnavailable` otherwise."""
        if await self._target.spare_bytes() >= sum(file.size for file in files):
            return
        await self._target.make_room(await drives.wait(self._folder, self._new_bytes, files))

    async def _store_all(self, files: Sequence[NeededFile], on_stored: OnStored) -> None:
        self._progress.restart(len(files), sum(file.size for file in files))
        self.stored.clear()
        chunks = _chunks(files)
        await run_together(self._work(chunks, on_stored) for _ in range(AT_ONCE))

    async def _work(self, chunks: Iterator[Sequence[NeededFile]], on_stored: OnStored) -> None:
        for chunk in chunks:
            places = [file.place for file in chunk]
            for attempt in range(1, TRIES + 1):
                first = os.fsdecode(chunk[0].path)
                chunk = await drives.run(
                    first, self._store, chunk, step_s=math.inf, patience_s=PATIENCE_S
                )
                if not chunk:
                    break
                if attempt == TRIES:
                    raise Refused(
                        f"“{os.fsdecode(chunk[0].path)}” keeps changing.",
                        remedy="Wait until the program that writes it has finished, then submit "
                        "again.",
                    )
                await asyncio.sleep(_PAUSE_S * attempt)
            on_stored([self.stored[place] for place in places])

    def _new_bytes(self, files: Sequence[NeededFile]) -> int:
        size = 0
        for chunk in _chunks(files):
            known = self._digests.lookup((_content(file), file.changed_ms) for file in chunk)
            present = self._present(known)
            size += sum(
                file.size for file, blob in zip(chunk, known, strict=True) if blob not in present
            )
        return size

    def _all_present(self) -> bool:
        stored = [*set(self.stored.values())]
        return all(
            all(self._target.has_each(stored[start : start + CHUNK_FILES]))
            for start in range(0, len(stored), CHUNK_FILES)
        )

    def _store(self, files: Sequence[NeededFile]) -> list[NeededFile]:
        """Store files, and return the files that failed because they changed during the reading."""
        contents = [_content(file) for file in files]
        known = self._digests.lookup(zip(contents, (one.changed_ms for one in files), strict=True))
        present = self._present(known)
        new, changing = [], []
        for file, content, blob in zip(files, contents, known, strict=True):
            if blob is None or blob not in present:
                version = self._read(file, content)
                if version is None:
                    changing.append(file)
                    continue
                new.append(version)
                blob = version[1]
            self.stored[file.place] = blob
            self._progress.finish_file(file.path, file.size)
        now_ms = clock.now_ms()
        self._digests.store([one for one in new if is_settled(one[0], now_ms)], now_ms)
        return changing

    def _present(self, blobs: Iterable[Blob | None]) -> set[Blob]:
        queried = [blob for blob in set(blobs) if blob is not None]
        present = self._target.has_each(queried) if queried else ()
        return {blob for blob, is_present in zip(queried, present, strict=True) if is_present}

    def _read(self, file: NeededFile, content: FileVersion) -> tuple[FileVersion, Blob] | None:
        """Store a file; return its version and blob, or None if it changed meanwhile."""
        path = Path(os.fsdecode(file.path))
        self._progress.begin_file(file.path)
        before = _current_content(content)
        if not file.edits:
            blob = self._put(path, file)
        elif before != content:
            raise _blend_changed(path)
        else:
            blob = self._put_edited(path, file)
        if blob is None or before != _current_content(content):
            return None
        return before, blob

    def _put_edited(self, path: Path, file: NeededFile) -> Blob | None:
        copy = self._folder / f"{uuid4()}.blend"
        try:
            write_edited_blend(path, copy, file.edits)
            return self._put(copy, file)
        except EOFError:
            raise _blend_changed(path) from None
        except OSError as error:
            raise Refused(f"Cannot copy “{path}”: {error.strerror or error}.") from error
        finally:
            copy.unlink(missing_ok=True)

    def _put(self, path: Path, file: NeededFile) -> Blob | None:
        def on_progress(count: int) -> None:
            drives.progress()
            self._progress.add_bytes(file.path, count)

        on_progress(0)
        try:
            return self._target.put_file(str(path), on_progress)
        except FileChanged:
            return None


def _chunks(files: Sequence[NeededFile]) -> Iterator[Sequence[NeededFile]]:
    chunk: list[NeededFile] = []
    size = 0
    for file in files:
        chunk.append(file)
        size += file.size
        if len(chunk) == CHUNK_FILES or size > CHUNK_BYTES:
            yield chunk
            chunk, size = [], 0
    if chunk:
        yield chunk


def _content(file: NeededFile) -> FileVersion:
    edits = hashlib.sha256(msgspec.json.encode(file.edits)).digest() if file.edits else b""
    return FileVersion(file.path, edits, file.size, file.mtime_ns, file.inode)


def present_version(path: bytes, edits: bytes = b"") -> FileVersion:
    """Return a file's present size, modification time and inode. Raises `OSError`. Blocks."""
    drives.progress(path)
    status = os.stat(path)  # noqa: PTH116 -- for speed
    return FileVersion(path, edits, status.st_size, status.st_mtime_ns, status.st_ino)


def changed_ms(file: FileVersion) -> int:
    """Return a file's `st_ctime` in milliseconds. Raises `OSError`. Blocks.

    Unlike the modification time, this time cannot be preserved by a copy such as `cp -p`.
    """
    return os.stat(file.path).st_ctime_ns // 10**6  # noqa: PTH116 -- for speed


def is_settled(file: FileVersion, at_ms: int) -> bool:
    """Return whether a file is so old at `at_ms` that any later change alters its timestamp."""
    return file.mtime_ns < at_ms * 10**6 - TIMESTAMP_TOLERANCE_NS


def _current_content(earlier: FileVersion) -> FileVersion:
    try:
        return present_version(earlier.path, earlier.edits)
    except OSError as error:
        path = Path(os.fsdecode(earlier.path))  # `Path` gives the message backslashes on Windows.
        why = error.strerror or error
        raise Refused(f"“{path}” can no longer be read: {why}.", remedy="Submit again.") from error


def _blend_changed(path: Path) -> BlendChanged:
    return BlendChanged(
        f"“{path}” was saved while it was being submitted.", remedy="Submit it again."
    )


def write_edited_blend(original: Path, copy: Path, edits: Sequence[ByteEdit]) -> None:
    """Write a copy of a .blend with `edits`, which are sorted by position.

    Raises `OSError`, and `EOFError` if the original has become shorter.
    """
    with ExitStack() as stack:
        source, compression = stack.enter_context(open_blend(original))
        target: IO[bytes] = stack.enter_context(copy.open("wb"))
        # A gzip file is copied uncompressed, as the old Blenders that use gzip cannot read zstd.
        if compression == "zstd":
            target = stack.enter_context(cast(IO[bytes], zstd.open(target, "w", level=1)))
        position = 0
        for edit in edits:
            _copy(source, target, edit.start - position)
            target.write(edit.text)
            _copy(source, None, edit.size)
            position = edit.start + edit.size
        shutil.copyfileobj(source, target, PIECE_BYTES)


def _copy(source: IO[bytes], target: IO[bytes] | None, size: int) -> None:
    """Copy `size` bytes; without a target, skip them."""
    while size:
        drives.progress()
        if not (piece := source.read(min(size, PIECE_BYTES))):
            raise EOFError
        if target is not None:
            target.write(piece)
        size -= len(piece)


class Progress:
    """Counts stored files and bytes, from any thread. Files that are being read count in part."""

    def __init__(self) -> None:
        self.files_total = self.files_done = self.bytes_total = 0
        self._bytes_done = 0
        self._reading: dict[bytes, int] = {}
        self._samples: deque[tuple[float, int]] = deque()
        self._lock = Lock()

    @property
    def bytes_done(self) -> int:
        with self._lock:
            return min(self.bytes_total, self._bytes_done + sum(self._reading.values()))

    def restart(self, files: int, size_bytes: int) -> None:
        with self._lock:
            self.files_total, self.bytes_total = files, size_bytes
            self.files_done = self._bytes_done = 0
            self._reading.clear()

    def begin_file(self, path: bytes) -> None:
        with self._lock:
            self._reading[path] = 0

    def add_bytes(self, path: bytes, count: int) -> None:
        with self._lock:
            self._reading[path] += count

    def finish_file(self, path: bytes, size: int) -> None:
        with self._lock:
            self._reading.pop(path, None)
            self.files_done += 1
            self._bytes_done += size

    def speed(self, now_s: float) -> float:
        """Return the recent speed in bytes per second. Each call adds a sample to measure by."""
        self._samples.append((now_s, done := self.bytes_done))
        while len(self._samples) > 2 and self._samples[1][0] < now_s - SPEED_WINDOW_S:
            self._samples.popleft()
        before_s, before = self._samples[0]
        return max(0.0, (done - before) / (now_s - before_s)) if now_s > before_s else 0.0
