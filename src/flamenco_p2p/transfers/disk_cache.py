"""Keep the job files on this node within their share of the disk.

If space is needed, raw passes are deleted first, then idle work folders, then unneeded blobs,
longest unused first. Then come files that enough other nodes have, once the farm knows that this
node gives them up. The files that `retention` finds to be needed always stay. A node without space
for a task's files does not take the task.

A need for space is *urgent* if a task or a person waits for it. Then recently used files and second
copies are deleted, too. Replicas and downloads in advance are not urgent, or they would displace
each other in turns.
"""

import asyncio
import logging
import shutil
from collections.abc import AsyncIterator, Callable, Collection, Sequence
from contextlib import asynccontextmanager, nullcontext, suppress
from dataclasses import dataclass
from itertools import filterfalse, islice
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p import clock, routes
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.common.errors import FarmError, TemporarilyUnavailable
from flamenco_p2p.common.units import size_text
from flamenco_p2p.farm import files
from flamenco_p2p.farm.files import BATCH_SUFFIX, JOB_INPUTS, Blob, FileLocation, ReplicaState
from flamenco_p2p.farm.ids import JobId, NodeId, format_id
from flamenco_p2p.files.blobs.checkouts import UsedBlobs, find_used_blobs, iterate_blobs
from flamenco_p2p.files.blobs.staging import delete_old_partials
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import Workspaces
from flamenco_p2p.files.raw_passes import RawPassFolder
from flamenco_p2p.rules.files.placement import DISK_FULL_BYTES, REPLICAS, DiskQuota, disk_quota
from flamenco_p2p.system.background import repeat
from flamenco_p2p.transfers.download import Downloader
from flamenco_p2p.transfers.retention import JobRetention, RetainedBlobs, RetentionFinder
from flamenco_p2p.wire.files.transferred_files import MAX_AT_ONCE, Holdings, render_held

log = logging.getLogger(__name__)

CHECK_EVERY_S: Final = 60.0
COUNT_S: Final = 600.0  # The blobs are counted rarely, as a million files take long.
RECENT_S: Final = 600.0  # Partial downloads stay this long, as their task may begin again.
# A new result appears in this node's copy of the farm's tables within this time.
KNOWN_AFTER_S: Final = 60.0
RETENTION_CACHE_S: Final = 5.0
# After a cleanup has freed too little, only an urgent need starts another within this time.
CLEANUP_RETRY_S: Final = 60.0
# Even urgent cleanups pause after a failure, or a thousand results could each start one.
URGENT_RETRY_S: Final = 1.0
# The files of abandoned attempts and transfers stay this long, as these may still continue.
LEFTOVER_AGE_S: Final = 3600.0
# Old raw passes are deleted until this much of the disk share is free for the next task's passes.
RAW_PASSES_PERCENT: Final = 2

PAUSE_S: Final = 1.0
SYNC_WITHIN_S: Final = 5.0
# Reports of this node's files are gathered this long, as each message adds to the farm's log.
GATHER_S: Final = 0.1


class DiskShareFull(files.StorageUnfit):
    """The files of a job do not fit into this node's share of the disk.

    `spare_bytes` is how much would fit after a cleanup. `may_pass` means that the files may fit
    once the present tasks and transfers have ended.
    """

    cause = files.ReturnCause.NO_DISK_SPACE
    may_pass = False

    def __init__(self, needed_bytes: int, spare_bytes: int, machine: str = "This machine") -> None:
        super().__init__(
            f"{machine} has no room for the job's files: they need {size_text(needed_bytes)}, and "
            f"{size_text(max(0, spare_bytes))} are free in its share of the disk.",
            remedy="Free some disk space: 2 GiB must stay free. If the disk has enough, raise that "
            "machine's “Disk limit” on the farm's page.",
        )
        self.needed_bytes = needed_bytes
        self.spare_bytes = spare_bytes


class DiskFull(TemporarilyUnavailable):
    def __init__(self, free_bytes: int) -> None:
        super().__init__(
            f"This machine's disk is full: {size_text(free_bytes)} are free.",
            remedy="Free some disk space.",
        )


class _CachedBlob(NamedTuple):
    used_s: float
    blob: Blob


class _Room(NamedTuple):
    """How many more bytes fit on this node, as a cleanup has found out."""

    now_bytes: int
    later_bytes: int  # At most this much will fit once no task or transfer uses any blob.


@dataclass(eq=False)
class DiskCache:
    """Limits the blobs and work folders of this node to a share of the disk, while `run` runs."""

    _blobs: BlobStore
    _workspaces: Workspaces
    retention: RetentionFinder
    _reporter: LocationReporter
    _downloader: Downloader
    _percent: Callable[[], int]
    # This folder has the checkouts of Shaman, Flamenco's file store. Their blobs must stay.
    _checkouts: Path
    raw_passes: RawPassFolder
    _keeps_raw_passes: Callable[[], bool] = lambda: True

    def __post_init__(self) -> None:
        self.keep_incoming = self._blobs.holds.hold
        # Room has been made for the blobs of these running downloads.
        self._promised: list[Collection[Blob]] = []
        self._promise_lock = asyncio.Lock()
        self._cleanup_lock = asyncio.Lock()
        # The disk space in use is this number, plus the bytes stored since the node started.
        self._before_bytes = 0
        self._counted_s = float("-inf")
        # This is when a cleanup last failed, and the most bytes that it could have made free.
        self._failed_cleanup = float("-inf"), 0
        self._next_urgent_s = float("-inf")
        self._retention_lock = asyncio.Lock()
        self._retained_jobs: Collection[JobRetention] = ()
        self._next_retention_check_s = float("-inf")
        self.problem = ""

    async def share(self) -> DiskQuota:
        """Return how much of the disk is used and free. Raises `StorageError`."""
        if clock.steady_s() - self._counted_s > COUNT_S:
            kept_bytes = self._blobs.staging.committed_bytes
            sizes = (blob.size for blob in iterate_blobs(self._blobs))
            self._before_bytes = await self._blobs.in_thread(lambda: sum(sizes)) - kept_bytes
            self._counted_s = clock.steady_s()
        passes_bytes, (total_bytes, free_bytes) = await self._blobs.in_thread(
            lambda: (self.raw_passes.size_bytes(), self._disk())
        )
        return disk_quota(
            total_bytes=total_bytes, free_bytes=free_bytes - self._blobs.staging.reserved_bytes,
            used_bytes=self._before_bytes + self._blobs.staging.committed_bytes + passes_bytes,
            percent=self._percent(),
        )  # fmt: skip

    def _disk(self) -> tuple[int, int]:
        self._blobs.root.mkdir(parents=True, exist_ok=True)  # A person may have deleted it.
        disk = shutil.disk_usage(self._blobs.root)
        return disk.total, disk.free

    async def retained_jobs(self) -> Collection[JobRetention]:
        """Return what this node keeps for each job, from a cache if finding it out takes long."""
        async with self._retention_lock:
            start_s = clock.steady_s()
            if start_s >= self._next_retention_check_s:
                self._retained_jobs = (await self.retention.find()).of_jobs.values()
                took_s = clock.steady_s() - start_s
                self._next_retention_check_s = start_s + max(RETENTION_CACHE_S, 50 * took_s)
            return self._retained_jobs

    async def spare_bytes(self) -> int:
        """Return how many more bytes fit without deleting anything."""
        return (await self.share()).available_bytes

    async def make_room(self, size: int, *, may_exceed_share: bool = False) -> None:
        """Make room for `size` more bytes, by deleting files if necessary. Raises `DiskShareFull`.

        With `may_exceed_share`, only the space on the disk is the limit. A size of 0 always fits.
        """
        if not size or await self.spare_bytes() >= size:
            return
        most_bytes, _ = await self._free_space(size, is_urgent=not may_exceed_share)
        if may_exceed_share:
            lacking = size - (await self.share()).usable_free_bytes
            if lacking > 0 and clock.steady_s() >= self._next_urgent_s:
                await self._free_space(await self.spare_bytes() + lacking)
                if (await self.share()).usable_free_bytes < size:
                    self._next_urgent_s = clock.steady_s() + URGENT_RETRY_S
            most_bytes = (await self.share()).usable_free_bytes
        if most_bytes < size:
            raise DiskShareFull(size, most_bytes)

    @asynccontextmanager
    async def room_for(self, missing: Collection[Blob], *, is_urgent: bool) -> AsyncIterator[None]:
        """Make room for a download, and reserve that room until the context ends.

        Raises `DiskShareFull`.
        """
        size = sum(blob.size for blob in missing)
        if size and set(missing).difference(*self._promised):
            async with self._promise_lock:
                promised = list(self._promised)
                total = await asyncio.to_thread(self._missing_bytes, missing, *promised)
                if total and await self.spare_bytes() < total:
                    room = await self._free_space(total, is_urgent=is_urgent)
                    if room.now_bytes < total:
                        error = DiskShareFull(size, room.now_bytes + size - total)
                        error.may_pass = bool(promised) or room.later_bytes >= total
                        raise error
        self._promised.append(missing)
        try:
            yield
        finally:
            self._promised.remove(missing)

    def _missing_bytes(self, *groups: Collection[Blob]) -> int:
        return sum(blob.size for blob in filterfalse(self._blobs.has, set[Blob]().union(*groups)))

    async def room_for_raw_passes(self) -> int:
        """Return how many bytes of new raw passes fit. Only older passes are deleted for them."""
        try:
            share = await self.share()
            if share.available_bytes < (wanted := share.quota_bytes * RAW_PASSES_PERCENT // 100):
                # Free twice as much as needed, so that not every frame has to scan all files.
                await asyncio.to_thread(self.raw_passes.free, 2 * wanted - share.available_bytes)
                share = await self.share()
        except FarmError:
            return 0
        return max(0, share.available_bytes)

    async def free_disk(self, size: int) -> None:
        """Delete files, if that lets a task write `size` bytes without filling the disk."""
        now = await self.share()
        await self._free_space(now.available_bytes + size + DISK_FULL_BYTES - now.free_bytes)

    async def require_free_disk(self, *, tidied: bool = True) -> None:
        """Raise `DiskFull` if tasks may fail for lack of space. With `tidied`, clean up first."""
        share = await self.share()
        if tidied and share.is_disk_full:
            await self._free_space(0)
            share = await self.share()
        if share.is_disk_full:
            raise DiskFull(share.free_bytes)

    async def run(self) -> None:
        await repeat(self._clean_up, CHECK_EVERY_S, "cleaning up the disk")

    async def _clean_up(self) -> None:
        await asyncio.to_thread(self._delete_leftovers, LEFTOVER_AGE_S)
        if not self._keeps_raw_passes():
            await asyncio.to_thread(self.raw_passes.free)
        if await self.spare_bytes() < 0:
            await self._free_space(0)
        now = await self.share()
        self.problem = str(DiskFull(now.free_bytes)) if now.is_disk_full else ""

    def _delete_leftovers(self, age_s: float) -> None:
        """Delete files of earlier runs of this program and of abandoned transfers."""
        now_s = clock.now_ms() / 1000
        self._blobs.staging.remove_leftovers(now_s)
        delete_old_partials(self._blobs.root, now_s - age_s)
        self.raw_passes.delete_leftovers(now_s - age_s)
        for attempt in self._workspaces.idle_attempts():
            if attempt.name.endswith(BATCH_SUFFIX) or attempt.used_s < now_s - LEFTOVER_AGE_S:
                self._workspaces.delete_outputs(attempt.name)

    async def _free_space(self, size: int, *, is_urgent: bool = True) -> _Room:
        """Delete files until `size` more bytes fit.

        If that goal is out of reach, delete only what exceeds the share, because the other files
        may be needed again.
        """
        async with self._cleanup_lock:
            if await asyncio.to_thread(self.raw_passes.size_bytes):
                await asyncio.to_thread(self.raw_passes.free, size - await self.spare_bytes())
            failed_s, most_bytes = self._failed_cleanup
            has_just_failed = clock.steady_s() - failed_s < CLEANUP_RETRY_S
            if not is_urgent and has_just_failed and size > most_bytes:
                return _Room(most_bytes, most_bytes)
            self._counted_s = float("-inf")
            if (spare_bytes := await self.spare_bytes()) >= size:
                return _Room(spare_bytes, spare_bytes)
            # The cleanup reads the farm's tables once. A task or upload may release its blobs after
            # that, while that reading does not name them yet. So every blob that is protected at
            # any time during the cleanup stays until the cleanup is over.
            with self._blobs.holds.hold(inherits=True):
                room = await self._evict(size, is_urgent=is_urgent)
                if room.now_bytes < size and is_urgent and await self._delete_partials():
                    room = await self._evict(size, is_urgent=True)
            if room.now_bytes < size:
                self._failed_cleanup = clock.steady_s(), room.now_bytes
            return room

    async def _evict(self, size: int, *, is_urgent: bool) -> _Room:
        before_s, known_s = self.retention.keep_since_s(), clock.now_ms() / 1000 - KNOWN_AFTER_S
        wants_recent = is_urgent and await asyncio.to_thread(self._any_used_since, known_s)
        if not (wants_recent and await self._reporter.sync()):
            before_s = min(before_s, known_s)
        replicas = 1 if is_urgent else REPLICAS
        await asyncio.to_thread(self._delete_idle_inputs)
        retained = await self.retention.find(replicas)
        deletable, held_bytes = await asyncio.to_thread(self._deletable, retained, before_s)
        most_bytes = await self.spare_bytes() + sum(one.blob.size for one in deletable)
        goal = size if most_bytes >= size else 0
        spare_bytes = await self._delete(deletable, retained, goal)
        blobs = (one.blob for one in deletable)
        for job in await asyncio.to_thread(retained.releasable_jobs, blobs):
            if spare_bytes < goal and await self._release_job(job, retained, replicas):
                spare_bytes = await self._delete(deletable, retained, goal)
        return _Room(spare_bytes if goal == size else most_bytes, most_bytes + held_bytes)

    def _any_used_since(self, since_s: float) -> bool:
        return not all(self._blobs.is_old(blob, since_s) for blob in iterate_blobs(self._blobs))

    async def _delete_partials(self) -> bool:
        """Delete interrupted downloads; return whether that has made room."""
        spare_bytes = await self.spare_bytes()
        if not self._downloader.partials:
            await asyncio.to_thread(delete_old_partials, self._blobs.root, clock.now_ms() / 1000)
        return await self.spare_bytes() > spare_bytes

    def _delete_idle_inputs(self) -> None:
        self._delete_leftovers(RECENT_S)
        for idle in self._workspaces.idle_inputs():
            self._workspaces.delete_inputs(idle.name)

    def _deletable(self, retained: RetainedBlobs, before_s: float) -> tuple[list[_CachedBlob], int]:
        """Return the blobs that may be deleted, and the total size of those that are still in use.

        The blob that has been unused for the longest time comes first.
        """
        used, blobs, held_bytes = UsedBlobs(set(), set()), [], 0
        with suppress(FileNotFoundError):
            used = find_used_blobs(str(self._checkouts))
        for blob in iterate_blobs(self._blobs):
            used_s = self._blobs.last_used_s(blob)
            if used_s is None or used.has(blob) or retained.is_pinned(blob):
                continue
            if used_s >= before_s or self._blobs.path(blob) in self._blobs.holds:
                held_bytes += blob.size
            else:
                blobs.append(_CachedBlob(used_s, blob))
        return sorted(blobs), held_bytes

    async def _delete(
        self, deletable: Sequence[_CachedBlob], retained: RetainedBlobs, size: int
    ) -> int:
        """Delete blobs until `size` more bytes fit; return how many fit."""
        left = iter(deletable)

        def delete(missing_bytes: int) -> tuple[int, int]:
            count = freed = 0
            for used_s, blob in left:
                if blob not in retained and self._blobs.delete(blob, used_s + 1):
                    count, freed = count + 1, freed + blob.size
                    self._before_bytes -= blob.size  # Count here, as the caller may be cancelled.
                if freed >= missing_bytes:
                    break
            return count, freed

        # Measure again after each pass, because other programs write to the disk, too.
        while (spare_bytes := await self.spare_bytes()) < size:
            count, freed = await asyncio.to_thread(delete, size - spare_bytes)
            if not count:
                break
            log.info("deleted %d unused files (%s)", count, size_text(freed))
        return spare_bytes

    async def _release_job(self, job: JobId, retained: RetainedBlobs, replicas: int) -> bool:
        """Give up a job's input files if `replicas` other nodes keep them; return whether it did.

        This node reports the files as gone before it checks the other nodes for the last time. So
        if two nodes count on each other, at least the later one learns that the other has given up.
        """
        retention = self.retention
        blobs = await asyncio.to_thread(list, retention.manifest_blobs(retained.manifests[job]))
        holders = await self._downloader.nodes_with_all(blobs, await retention.other_holders(job))
        if len(holders) < replicas:
            return False
        self._reporter.report(FileLocation(job, JOB_INPUTS, 0, ReplicaState.GONE))
        is_released = False
        try:
            if await self._reporter.sync():
                is_released = len(holders & await retention.other_holders(job)) >= replicas
        finally:
            if is_released:
                retained.release(job)
            else:
                self._reporter.report(FileLocation(job, JOB_INPUTS, 0, ReplicaState.HELD))
        return is_released


class LocationReporter:
    """Tells the manager which files this node has, and retries until a manager answers.

    The reports go through the node's own API at `url`. Queued reports are lost when the node stops,
    but `replication` and `delivery` find the same facts again.
    """

    def __init__(self, node: NodeId, url: Callable[[], str]) -> None:
        self._node = node
        self._url = url
        self._farm: FarmClient | None = None  # The client stays open while `run` runs.
        self._pending: dict[tuple[bytes, int], FileLocation] = {}
        self._wake_up = asyncio.Event()
        self._in_order = asyncio.Lock()
        self.missed_waits: Callable[[], int] = int
        """Returns how many requests this node has answered before its tables had their changes."""

    def report(self, location: FileLocation) -> None:
        self._pending[location.job, location.task] = location
        self._wake_up.set()

    async def report_now(self, locations: Sequence[FileLocation]) -> None:
        """Send reports, and return when the farm has saved them. Raises `FarmError`."""
        async with (
            self._in_order,
            nullcontext(self._farm) if self._farm else FarmClient(self._url()) as farm,
        ):
            for start in range(0, len(locations) or 1, MAX_AT_ONCE):
                page = [render_held(each) for each in locations[start : start + MAX_AT_ONCE]]
                holdings = Holdings(node=format_id(self._node), held=page)
                await farm.call(routes.REPORT_FILE_LOCATIONS, body=holdings)

    async def sync(self) -> bool:
        """Send queued reports; return whether this node's copy of the farm's tables is current."""
        with suppress(FarmError, TimeoutError):
            async with asyncio.timeout(SYNC_WITHIN_S):
                await self.send_pending()
                missed = self.missed_waits()
                await self.report_now([])  # This returns once this node's tables are current.
                return self.missed_waits() == missed
        return False

    async def run(self) -> None:
        # Wait for the first report, because the node may not know its own address before that.
        await self._wake_up.wait()
        try:
            async with FarmClient(self._url()) as self._farm:
                while await self._wake_up.wait():
                    self._wake_up.clear()
                    await self.send_pending()
                    await asyncio.sleep(GATHER_S)
        finally:
            self._farm = None

    async def send_pending(self) -> None:
        """Send all queued reports, and return when the farm has saved them."""
        while page := list(islice(self._pending.items(), MAX_AT_ONCE)):
            try:
                await self.report_now([location for _, location in page])
            except FarmError as error:
                log.debug("cannot report this node's files yet: %s", error)
                await asyncio.sleep(PAUSE_S)
                continue
            for key, location in page:
                if self._pending.get(key) is location:  # A newer report must stay queued.
                    del self._pending[key]
