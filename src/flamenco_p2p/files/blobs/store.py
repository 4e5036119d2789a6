"""The blob store: files by the digest of their content.

A folder laid out like Flamenco's own:

    stored/<2 digits>/<62 digits>/<size>.blob
    uploading/<2 digits>/<62 digits>/<size>-<owner>-<random>.tmp

A blob gets its name only when it is completely on the disk and its digest is right.

Methods that are not `async` block. Paths are strings, as a job may have 100,000 files.
"""

import asyncio
import hashlib
import logging
import os
import stat
from collections import Counter
from collections.abc import AsyncGenerator, AsyncIterator, Callable, Iterable, Iterator, Sequence
from concurrent.futures import Executor
from contextlib import ExitStack, aclosing, closing, contextmanager, suppress
from pathlib import Path
from threading import Lock
from typing import BinaryIO, Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import (
    ProgressCallback,
    StagedFile,
    StagingArea,
    as_storage_errors,
    has_integrity_mark,
    mark_used,
    note_progress,
    set_integrity_mark,
    sha256_of,
)
from flamenco_p2p.system import disk
from flamenco_p2p.system.disk import O_BINARY, PIECE_BYTES, clone, delete_file
from flamenco_p2p.system.errors import is_disk_full

log = logging.getLogger(__name__)


# Storing a file is tried this many times, because network disks sometimes lose a write.
TRIES: Final = 3


class ContentMismatch(Refused):
    status = 417


class Unreadable(Refused):
    """A file cannot be read, or not in a consistent state."""


class FileChanged(Unreadable):
    """Another program wrote to a file while it was read."""


class BlobStore:
    """Stores files below a folder by the digest of their content.

    Several nodes may share the folder, so the names of this node's unfinished uploads contain
    `owner`.
    """

    def __init__(self, root: Path, owner: str, threads: Executor) -> None:
        self.root = root
        self.stored_folder = str(root / "stored")
        self.staging = StagingArea(root, owner)
        self.holds = self.staging.holds
        self.incoming: Counter[Blob] = Counter()
        self._threads = threads

    async def in_thread[**P, T](
        self, action: Callable[P, T], *args: P.args, **kwargs: P.kwargs
    ) -> T:
        """Run work on this disk in a thread. Raises `StorageFull`, `StorageError`."""
        return await asyncio.to_thread(as_storage_errors(self.root)(action), *args, **kwargs)

    def _in_own_thread[T](self, action: Callable[..., T], *args: object) -> asyncio.Future[T]:
        act = as_storage_errors(self.root)(action)
        return asyncio.get_running_loop().run_in_executor(self._threads, act, *args)

    def path(self, blob: Blob) -> str:
        return f"{self.stored_folder}/{blob.sha[:2]}/{blob.sha[2:]}/{blob.size}.blob"

    def has(self, blob: Blob) -> bool:
        return self._stat(blob) is not None

    async def has_each(self, blobs: Sequence[Blob]) -> list[bool]:
        """Return for each blob whether it is stored here.

        This uses the store's own threads, since peers regard a node that answers late as broken.
        """
        return await self._in_own_thread(lambda: [self.has(blob) for blob in blobs])

    def _stat(self, blob: Blob) -> os.stat_result | None:
        try:
            status = os.stat(self.path(blob))
        except FileNotFoundError, NotADirectoryError:
            return None
        return status if stat.S_ISREG(status.st_mode) and status.st_size == blob.size else None

    def touch(self, blob: Blob) -> bool:
        """Return whether a blob exists here, and mark it as used just now."""
        with self.staging.lock:
            if (status := self._stat(blob)) is None:
                return False
            mark_used(path := self.path(blob), status)
            self.holds.add(path)
            return True

    def touch_intact(self, blob: Blob) -> bool:
        """Return whether a blob exists here and is intact, and mark it as used just now.

        A blob without an integrity mark is hashed first, and deleted if its content is wrong.
        """
        if (status := self._stat(blob)) is None:
            return False
        return (has_integrity_mark(status) or self._recheck(blob, status)) and self.touch(blob)

    def missing(self, blobs: Iterable[Blob]) -> list[Blob]:
        """Return the blobs that are missing or damaged, each once; mark the others as used."""
        return [blob for blob in set(blobs) if not self.touch_intact(blob)]

    def _recheck(self, blob: Blob, before: os.stat_result) -> bool:
        path = self.path(blob)
        is_right = sha256_of(path) == blob.sha
        with self.staging.lock:
            status = self._stat(blob)
            if status is None or status.st_mtime_ns != before.st_mtime_ns:
                return False  # Another program has changed the file while it was hashed.
            if is_right:
                with suppress(PermissionError):  # The file may belong to another user.
                    set_integrity_mark(path)
            else:
                log.warning("deleted %s, as another program had changed it", path)
                delete_file(path)
        return is_right

    def open(self, blob: Blob) -> BinaryIO:
        return open(self.path(blob), "rb")

    def read(self, blob: Blob, start: int, most: int) -> bytes:
        with self.open(blob) as file:
            file.seek(start)
            return file.read(most)

    def put_file(self, path: str, on_progress: ProgressCallback = note_progress) -> Blob:
        """Store the present content of a file; return its blob.

        The file may be changed or deleted afterwards. `on_progress` gets the size of each piece
        that is read, and an exception from it ends the call. Raises `Unreadable`, `StorageFull` and
        `StorageError`; nothing is stored in that case.
        """

        def put() -> Blob:
            with ExitStack() as stack:
                return self._commit(*self._stage_file(path, stack, on_progress))

        with as_storage_errors(self.root):
            for _ in range(TRIES - 1):
                try:
                    return put()
                except OSError as error:
                    if is_disk_full(error):
                        raise
                    log.warning("cannot store a file, trying again: %s", error)
            return put()

    def put_files(self, paths: Sequence[str]) -> list[Blob]:
        """Store small files as `put_file` does, but wait for the disk only once.

        Raises `Unreadable`, `StorageFull` and `StorageError`; some of the files may be stored in
        that case.
        """
        blobs, new = [], []
        with as_storage_errors(self.root), ExitStack() as stack:
            for path in paths:
                staged, blob = self._stage_file(path, stack, note_progress)
                blobs.append(blob)
                if not self.touch_intact(blob):
                    disk.begin_flush(staged.file.fileno())
                    new.append((staged.path, self.path(blob), blob.size))
                staged.file.close()
            self.staging.commit_each(new)
        return blobs

    def _stage_file(
        self, path: str, stack: ExitStack, on_progress: ProgressCallback
    ) -> tuple[StagedFile, Blob]:
        """Clone or copy a file into the staging area, where it stays until `stack` closes."""
        with _as_unreadable(path):
            if not stat.S_ISREG(os.stat(path).st_mode):  # Opening a named pipe would block.
                raise Unreadable(f"“{path}” is not a file.", remedy="Choose a file.")
            source = os.open(path, os.O_RDONLY | O_BINARY)
        try:
            size = os.fstat(source).st_size
            staged = stack.enter_context(closing(StagedFile(self.staging, "here/files", size)))
            if clone(source, staged.file.fileno()):
                sha = sha256_of(staged.path, on_progress)
                return staged, Blob(sha, os.path.getsize(staged.path))
            staged.space.add(size)
            return staged, copy_and_hash(source, staged.file.fileno(), path, on_progress)
        finally:
            os.close(source)

    def put_pieces(self, pieces: Iterable[bytes]) -> Blob:
        """Store generated bytes. Raises `StorageFull`, `StorageError`; then nothing was stored."""
        sha, size = hashlib.sha256(), 0
        with (
            as_storage_errors(self.root),
            closing(StagedFile(self.staging, "here/files", 0)) as staged,
        ):
            for piece in pieces:
                staged.space.add(len(piece))
                staged.write(piece)
                sha.update(piece)
                size += len(piece)
            return self._commit(staged, Blob(sha.hexdigest(), size))

    def _commit(self, staged: StagedFile, blob: Blob) -> Blob:
        if not self.touch_intact(blob):
            staged.commit_as(self.path(blob), blob.size)
        return blob

    async def put_bundle(self, contents: Sequence[tuple[Blob, bytes]]) -> list[Blob]:
        """Store several small blobs, and return those whose bytes do not match their digest.

        These are not stored. Raises `StorageFull` and `StorageError`.
        """

        def store() -> list[Blob]:
            wrong = []
            for blob, content in contents:
                if Blob(hashlib.sha256(content).hexdigest(), len(content)) == blob:
                    self.put_pieces([content])
                else:
                    wrong.append(blob)
            return wrong

        return await self._in_own_thread(store)

    async def put(self, blob: Blob, body: AsyncIterator[bytes]) -> bool:
        """Store an upload; return False if the blob exists already, or another upload is faster.

        The body is read completely either way, so that the sender's connection is not cut, but
        never beyond the blob's size. Raises `ContentMismatch`, `StorageFull`, `StorageError`; then
        nothing was stored. Several uploads of the same blob may run at once, independently of each
        other.
        """
        async with aclosing(_pieces(body, blob.size)) as pieces:
            if await self._in_own_thread(self.touch, blob):
                async for _ in pieces:
                    pass
                return False
            upload = _Upload(self, blob)
            self.incoming[blob] += 1
            try:
                await self._in_own_thread(upload.begin)
                await self._write(upload, pieces)
                return await self._in_own_thread(upload.finish)
            finally:
                self.incoming -= Counter({blob: 1})
                # The cleanup is not awaited, because this asyncio task may have been cancelled.
                self._threads.submit(upload.end)

    async def _write(self, upload: _Upload, pieces: AsyncIterator[bytes | bytearray]) -> None:
        writing: asyncio.Future[None] | None = None
        async for piece in pieces:
            if writing is not None:
                # The previous piece is awaited only now, so that receiving and writing overlap.
                await writing
            writing = self._in_own_thread(upload.write, piece)
        if writing is not None:
            await writing

    def delete(self, blob: Blob, before_s: float) -> bool:
        """Delete a blob unless it is in use or was used since `before_s`, in Unix time.

        Returns whether the blob was deleted.
        """
        path = self.path(blob)
        with self.staging.lock:  # Nobody can begin to use the blob between check and deletion.
            if path in self.holds or not self.is_old(blob, before_s):
                return False
            try:
                delete_file(path)
            except PermissionError:
                if os.name != "nt":
                    raise
                return False  # A program has the file open. The next cleanup tries again.
        self.staging.remove_empty_folders(os.path.dirname(path))
        return True

    def is_old(self, blob: Blob, before_s: float) -> bool:
        used_s = self.last_used_s(blob)
        return used_s is not None and used_s < before_s

    def last_used_s(self, blob: Blob) -> float | None:
        """Return when a blob was last used, in seconds since 1970; None if it is missing."""
        try:
            return os.stat(self.path(blob)).st_mtime
        except FileNotFoundError:
            return None


class _Upload:
    """The unfinished file of one upload.

    Its methods run in threads, one after the other. Only `end` may be called at any time.
    """

    def __init__(self, blobs: BlobStore, blob: Blob) -> None:
        self._blobs = blobs
        self._blob = blob
        self._hash = hashlib.sha256()
        self._written = 0
        self._staged: StagedFile | None = None
        self._lock = Lock()
        self._ended = False

    def begin(self) -> None:
        blob = self._blob
        with self._lock:
            if not self._ended:
                place = f"{blob.sha[:2]}/{blob.sha[2:]}"
                self._staged = StagedFile(self._blobs.staging, place, blob.size)
                self._staged.space.add(blob.size)

    def write(self, piece: bytes | bytearray) -> None:
        with self._lock:
            if self._staged is not None:
                self._staged.write(piece)
                self._hash.update(piece)
                self._written += len(piece)

    def finish(self) -> bool:
        """Commit the file; return False if another upload has stored the blob meanwhile."""
        with self._lock:
            if self._written != self._blob.size or self._hash.hexdigest() != self._blob.sha:
                raise _content_mismatch()
            if self._staged is None:
                raise AssertionError("finished before it began, or after its end")
            return self._staged.commit_as(self._blobs.path(self._blob), self._blob.size)

    def end(self) -> None:
        """Delete the file, unless it was committed."""
        with self._lock:
            self._ended = True
            if self._staged is not None:
                self._staged.close()
                self._staged = None


async def _pieces(body: AsyncIterator[bytes], size: int) -> AsyncGenerator[bytearray]:
    """Yield an upload's body in pieces that are large enough for efficient writes.

    Raises `ContentMismatch` if the body is longer than `size`.
    """
    piece, count = bytearray(), 0
    async for chunk in body:
        count += len(chunk)
        if count > size:
            raise _content_mismatch()
        piece += chunk
        if len(piece) >= PIECE_BYTES:
            yield piece
            piece = bytearray()
    if piece:
        yield piece


@contextmanager
def _as_unreadable(path: str) -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise Unreadable(
            f"“{path}” cannot be read: {error.strerror or error}.",
            remedy="Check that the file exists and that you may read it.",
        ) from error


def copy_and_hash(
    source: int, target: int, path: str, on_progress: ProgressCallback = note_progress
) -> Blob:
    """Copy a file's content between two descriptors; return its digest and size.

    `path` is for messages. Raises `Unreadable`, and `FileChanged` if another program writes to the
    file meanwhile.
    """
    sha, size = hashlib.sha256(), 0
    before = os.fstat(source)
    os.lseek(source, 0, os.SEEK_SET)
    while True:
        with _as_unreadable(path):
            piece = os.read(source, PIECE_BYTES)
        if not piece:
            break
        sha.update(piece)
        size += len(piece)
        disk.write_all(target, piece)
        on_progress(len(piece))
    if size != before.st_size or os.fstat(source).st_mtime_ns != before.st_mtime_ns:
        raise FileChanged(
            f"“{path}” changed while it was being read.",
            remedy="Wait until the program that writes the file has finished, then try again.",
        )
    return Blob(sha.hexdigest(), size)


def _content_mismatch() -> ContentMismatch:
    return ContentMismatch(
        "The uploaded file differs from the announced one in its size or SHA-256.",
        remedy="It may have changed during the upload. Submit again.",
    )
