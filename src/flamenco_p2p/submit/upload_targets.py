"""Blob stores that take a job's files: this node's own, or that of another node.

From there, `transfers` copies the files to the machines that render.
"""

import asyncio
import io
import sys
import tempfile
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable, Sequence
from contextlib import AbstractContextManager, nullcontext
from pathlib import Path
from typing import Any, Final, Protocol

from flamenco_p2p import clock
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import sha256_of
from flamenco_p2p.files.blobs.store import BlobStore, FileChanged
from flamenco_p2p.files.blobs.workspaces import put_manifest
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import PIECE_BYTES
from flamenco_p2p.wire.files.checkout_manifest import ManifestFile, encode_manifest
from flamenco_p2p.wire.files.uploads import to_blobs

CANCEL_CHECK_S: Final = 0.5  # A cancelled upload is noticed within this time.


class DiskSpace(Protocol):
    """A node's disk space for the files of jobs."""

    def keep_incoming(self) -> AbstractContextManager[object]:
        """Keep all blobs that are stored or found while this context is open."""

    async def spare_bytes(self) -> int:
        """Return how many more bytes fit without deleting anything."""

    async def make_room(self, size: int) -> None:
        """Make room for `size` bytes. Raises `TemporarilyUnavailable` if that is impossible."""


class UploadTarget(DiskSpace, Protocol):
    """A store for a job's files. The methods below block, and are called from several threads."""

    node: str  # This is the id of the node that has the store.

    def has_each(self, blobs: Sequence[Blob]) -> Sequence[bool]:
        """Return for each blob whether it is stored, and will be kept for a while."""

    def put_file(self, path: str, on_progress: Callable[[int], None]) -> Blob:
        """Store the present content of a file.

        `on_progress` gets the size of each piece; an exception it raises ends the call.
        """

    def put_manifest(self, files: Iterable[ManifestFile]) -> Blob:
        """Store the manifest that lists a job's files, and return its blob."""


class LocalUploadTarget:
    def __init__(self, blobs: BlobStore, node: str, disk_space: DiskSpace) -> None:
        self.node = node
        self._blobs = blobs
        self.keep_incoming = disk_space.keep_incoming
        self.spare_bytes = disk_space.spare_bytes
        self.make_room = disk_space.make_room

    def has_each(self, blobs: Sequence[Blob]) -> Sequence[bool]:
        """Return for each blob whether it exists here, and mark the existing blobs as used."""
        return [self._blobs.touch_intact(blob) for blob in blobs]

    def put_file(self, path: str, on_progress: Callable[[int], None]) -> Blob:
        return self._blobs.put_file(path, on_progress)

    def put_manifest(self, files: Iterable[ManifestFile]) -> Blob:
        return put_manifest(self._blobs, files)


class RemoteUploadTarget:
    """Stores a job's files on another node, whose id is in `node` after the first request.

    Create it on the event loop, for one job. Each file is read twice, as its digest has to be known
    before the upload. The node makes room for the files that it requests.
    """

    def __init__(self, farm: FarmClient) -> None:
        self.node = ""
        self._start_s = clock.steady_s()
        self._farm = farm
        self._loop = asyncio.get_running_loop()

    def keep_incoming(self) -> AbstractContextManager[None]:
        """Do nothing, as each request tells the node how long this upload has been running."""
        return nullcontext()

    async def spare_bytes(self) -> int:
        """Return an unlimited size: the other node checks its space during the upload."""
        return sys.maxsize

    async def make_room(self, size: int) -> None:
        """Do nothing: the node makes room by itself."""

    def has_each(self, blobs: Sequence[Blob]) -> Sequence[bool]:
        for_s = clock.steady_s() - self._start_s
        answer = self._run_on_loop(self._farm.needed_files(blobs, for_s))
        self.node = answer.node
        needed = set(to_blobs(answer))
        return [blob not in needed for blob in blobs]

    def put_file(self, path: str, on_progress: Callable[[int], None]) -> Blob:
        before = Path(path).stat()
        blob = Blob(sha256_of(path, lambda _: on_progress(0)), before.st_size)
        if all(self.has_each([blob])):
            return blob
        try:
            self._run_on_loop(self._farm.give_file(blob, _pieces(path, on_progress)), on_progress)
        except FarmError as error:
            if Path(path).stat().st_mtime_ns != before.st_mtime_ns:
                raise FileChanged(f"“{path}” changed while it was being uploaded.") from error
            raise
        return blob

    def _run_on_loop[T](
        self, request: Coroutine[Any, Any, T], on_progress: Callable[[int], None] = lambda _: None
    ) -> T:
        """Run a request on the event loop; an exception of `on_progress` cancels it."""
        future = asyncio.run_coroutine_threadsafe(request, self._loop)
        while True:
            try:
                return future.result(CANCEL_CHECK_S)
            except TimeoutError:
                try:
                    on_progress(0)
                except BaseException:
                    future.cancel()
                    raise

    def put_manifest(self, files: Iterable[ManifestFile]) -> Blob:
        with tempfile.TemporaryDirectory(prefix="flamenco-p2p-") as folder:
            path = Path(folder) / "manifest"
            with path.open("wb") as target:
                target.writelines(encode_manifest(files))
            return self.put_file(str(path), lambda _: None)


async def _pieces(path: str, on_progress: Callable[[int], None]) -> AsyncIterator[bytes]:
    with await drives.run(path, io.FileIO, path) as file:
        while piece := await drives.run(path, file.read, PIECE_BYTES):
            on_progress(len(piece))
            yield piece
