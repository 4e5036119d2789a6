"""The manager's storage of job files: uploads, checkouts, and deleting what no job needs."""

import logging
import math
import threading
from collections import deque
from collections.abc import AsyncIterator, Awaitable, Callable, Container, Iterator, Sequence
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, FarmError
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import RequestId, format_id
from flamenco_p2p.files.blobs.checkouts import Checkouts, collect_garbage
from flamenco_p2p.files.blobs.staging import as_storage_errors
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.rules.files.file_names import validate_file_path
from flamenco_p2p.rules.settings.variables import JOBS_VARIABLE
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import repeat
from flamenco_p2p.wire.files.uploads import (
    ShamanFileSpec,
    ShamanFileSpecWithStatus,
    ShamanFileStatus,
)

log = logging.getLogger(__name__)


FindNeededBlobs = Callable[[], Awaitable[Container[Blob]]]

CHECK_INTERVAL_S: Final = 5.0
FIRST_COLLECTION_S: Final = 30.0
# Uploaded files below this age are never deleted, as their job's submission may still be running.
MIN_AGE_MS: Final = 3_600_000


class ShamanDisabled(FarmError):
    status = 503

    def __init__(self) -> None:
        super().__init__(
            "This farm accepts no files: Shaman is switched off.",
            remedy="Put the files into a shared folder, or set `shaman.enabled`.",
        )


async def _no_blobs() -> Container[Blob]:
    return frozenset()


class _Storage(NamedTuple):
    path: str
    blobs: BlobStore
    checkouts: Checkouts


class ShamanStorage:
    """Stores the files of jobs that are uploaded by Flamenco's Shaman protocol.

    `own_blobs` is this node's own store, which is used while no shared storage is set.
    """

    def __init__(self, settings: Settings, reads: FarmReads, own_blobs: BlobStore) -> None:
        self._settings = settings
        self._reads = reads
        self._own_blobs = own_blobs
        self._open: _Storage | None = None
        # This is the path of the storage in which leftovers of interrupted uploads have already
        # been deleted.
        self._cleaned_storage = ""
        self._next_collection_s = 0.0
        # The store also holds the files of jobs that were not uploaded by Shaman. This callback
        # names those files, so that they are not deleted as unused.
        self.find_needed_blobs: FindNeededBlobs = _no_blobs

    def _storage(self) -> _Storage:
        """Return the storage that the settings name now. Raises `ShamanDisabled`."""
        if not self._settings.now.shaman_enabled:
            raise ShamanDisabled
        path = self._settings.storage
        if self._open is None or self._open.path != path:
            blobs = self._own_blobs
            if (root := Path(path, "file-store")) != blobs.root:
                blobs = BlobStore(root, blobs.staging.owner, drives.OwnThreads())
            self._open = _Storage(path, blobs, Checkouts(Path(path, "jobs"), blobs))
        return self._open

    async def _in_thread[T](self, action: Callable[[_Storage], T]) -> T:
        storage = self._storage()

        def act() -> T:
            with as_storage_errors(Path(storage.path)):
                # A missing storage is not created, as that could fill the disk below an empty mount
                # point.
                if self._settings.now.shared_storage_path and not Path(storage.path).is_dir():
                    # This is a `Conflict`, and no internal error, because a person can fix it.
                    raise Conflict(
                        f"The farm's storage “{storage.path}” is not available.",
                        remedy="Mount it on the manager's machine, or set another one.",
                    )
                return action(storage)

        return await drives.run(storage.path, act, step_s=math.inf)

    # --- uploads

    async def require_available(self) -> None:
        """Raise `ShamanDisabled` or `Conflict` unless files can be uploaded."""
        await self._in_thread(lambda _: None)

    async def lacking(
        self, files: Sequence[ShamanFileSpec], seen: set[Blob]
    ) -> list[ShamanFileSpecWithStatus]:
        """Return the files that must still be uploaded.

        Each content is listed only once: `seen` collects the contents that were already listed.
        """

        def find(blobs: BlobStore) -> Iterator[ShamanFileSpecWithStatus]:
            for file in files:
                validate_file_path(file.path)
                if (blob := blob_of(file)) not in seen and not blobs.touch(blob):
                    seen.add(blob)
                    yield ShamanFileSpecWithStatus(
                        sha=file.sha, size=file.size, path=file.path, status=_unstored(blobs, blob)
                    )

        return await self._in_thread(lambda storage: list(find(storage.blobs)))

    async def status(self, blob: Blob) -> ShamanFileStatus:
        if await self._in_thread(lambda storage: storage.blobs.has(blob)):
            return ShamanFileStatus.STORED
        return _unstored(self._storage().blobs, blob)

    async def put(self, blob: Blob, body: AsyncIterator[bytes]) -> bool:
        """Store a file; return False if it was stored already. See `BlobStore.put`."""
        blobs = await self._in_thread(lambda storage: storage.blobs)
        return await blobs.put(blob, body)

    # --- checkouts

    async def create_checkout(
        self, wanted: str, files: deque[list[ShamanFileSpec]], request: RequestId
    ) -> str:
        """Lay out a job's files in a folder, and return its path below the folder of all jobs.

        `files` is emptied. Raises `InvalidPath`, `FilesMissing` and `CheckoutConflict`; nothing is
        left of the checkout then.
        """

        def act(storage: _Storage) -> str:
            laid_out = []
            # The list is emptied in this thread, as even freeing 100,000 entries takes a while.
            while files:
                laid_out += [(blob_of(file), file.path) for file in files.popleft()]
            return storage.checkouts.create(wanted, laid_out, format_id(request))

        return await self._in_thread(act)

    async def checkout_of(self, path: str) -> str:
        """Return the checkout that contains a path like `{jobs}/a/b.blend`; "" if none does."""
        relative = path.removeprefix(f"{{{JOBS_VARIABLE}}}/")
        if relative == path or not self._settings.now.shaman_enabled:
            return ""
        try:
            return await self._in_thread(
                lambda storage: storage.checkouts.checkout_containing(relative) or ""
            )
        except FarmError as error:
            log.warning("%s", error)
            return ""

    async def remove_checkout(self, name: str) -> None:
        """Remove the checkout of a deleted job, unless another job uses it."""
        if self._settings.now.shaman_enabled and not await self._reads.is_checkout_used(name):
            await self._in_thread(lambda storage: storage.checkouts.remove(name))

    # --- maintenance

    async def run(self) -> None:
        """Maintain the storage until cancelled. Only one node of a farm may do so at a time."""
        self._next_collection_s = clock.steady_s() + FIRST_COLLECTION_S
        await repeat(
            lambda: self.maintain(clock.steady_s(), clock.now_ms()),
            CHECK_INTERVAL_S,
            "maintaining the farm's storage",
        )

    async def maintain(self, steady_s: float, now_ms: int) -> None:
        """Delete leftovers of interrupted uploads and, when that is due, unneeded files."""
        now = self._settings.now
        if not now.shaman_enabled:
            return
        await self._remove_leftovers(now_ms / 1000)
        if now.shaman_period_ms == 0 or steady_s < self._next_collection_s:
            return
        try:
            await self._collect_garbage((now_ms - max(now.shaman_age_ms, MIN_AGE_MS)) / 1000)
        finally:
            self._next_collection_s = clock.steady_s() + now.shaman_period_ms / 1000

    async def _remove_leftovers(self, now_s: float) -> None:
        if self._settings.storage == self._cleaned_storage:
            return

        def act(storage: _Storage) -> str:
            storage.blobs.staging.remove_leftovers(now_s)
            storage.checkouts.remove_abandoned(now_s)
            return storage.path

        self._cleaned_storage = await self._in_thread(act)

    async def _collect_garbage(self, before_s: float) -> None:
        needed, stop = await self.find_needed_blobs(), threading.Event()

        def act(storage: _Storage) -> None:
            jobs = f"{storage.path}/jobs"
            if not Path(jobs).is_dir():
                return  # Without the folder of jobs it is unknown which files are in use.
            done = collect_garbage(storage.blobs, jobs, before_s, stop.is_set, needed)
            log.info("%d unneeded files (%d bytes) deleted", done.blobs, done.size_bytes)

        self._cleaned_storage = ""
        try:
            await self._in_thread(act)
        finally:
            stop.set()  # A cancellation stops the thread, and the next manager deletes the rest.


def _unstored(blobs: BlobStore, blob: Blob) -> ShamanFileStatus:
    return ShamanFileStatus.UPLOADING if blob in blobs.incoming else ShamanFileStatus.UNKNOWN


def blob_of(file: ShamanFileSpec) -> Blob:
    return Blob(file.sha.lower(), file.size)
