"""Run all file transfers of this node as one service."""

import asyncio
import logging
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Final, Self

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.common.notices import jobs as codes
from flamenco_p2p.common.units import size_text
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.ids import JobId, NodeId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.files.blobs.checkouts import collect_garbage
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import Workspaces
from flamenco_p2p.files.folders import RAW_PASSES
from flamenco_p2p.files.raw_passes import RawPassFolder
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import repeat
from flamenco_p2p.transfers import download, uploads
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.delivery import Delivery
from flamenco_p2p.transfers.disk_cache import DiskCache, LocationReporter
from flamenco_p2p.transfers.download import Downloader
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.transfers.folder_contents.service import FolderReader
from flamenco_p2p.transfers.folder_frames import FolderFrames
from flamenco_p2p.transfers.head_start import HeadStart
from flamenco_p2p.transfers.local_task_files import LocalTaskFiles
from flamenco_p2p.transfers.replication import Replicator
from flamenco_p2p.transfers.result_recovery import ResultRecovery
from flamenco_p2p.transfers.retention import RetentionFinder
from flamenco_p2p.transfers.reverts import Reverts
from flamenco_p2p.transfers.shared_storage import SharedStorage
from flamenco_p2p.transfers.stall_reports import StallReporter
from flamenco_p2p.transfers.uploads import Uploads

log = logging.getLogger(__name__)

# The first cleanup waits until the farm's data has arrived, and the system's clock is set.
FIRST_AFTER_S: Final = 600.0
DAY_S: Final = 86_400.0
KEEP_UNUSED_S: Final = 31 * DAY_S
KEEP_RAW_PASSES_S: Final = 14 * DAY_S  # Raw passes are deleted this long after their last use.


class TransferSettings(Struct, frozen=True, kw_only=True):
    node: NodeId
    platform: str
    folder: Path  # The tasks' work folders are made in this folder.
    # The job folders made by Shaman, Flamenco's upload API, are here; their blobs must be kept.
    jobs: Path
    url: Callable[[], str]  # Returns the address of this node's own API.
    percent: Callable[[], int]  # Returns how much of the disk the files of jobs may use.
    job_title: Callable[[JobId, str], str]  # Returns a job's name with its version number.
    # Returns the path on this machine for the name of each shared folder.
    shared_folders: Callable[[], Mapping[str, str]] = dict
    keeps_raw_passes: Callable[[], bool] = lambda: True
    # After a revert to a job, this records that the job counts as its shot's latest version again.
    on_reverted: Callable[[JobId], None] = lambda _: None
    to_local: Callable[[str], str] = str  # Translates a shared folder's path for this machine.


class TransferService:
    """Builds and runs all parts that move this node's files. Enter its context, then call `run`.

    `members` returns the other connected nodes. `upcoming` returns the jobs of which this node's
    worker gets tasks next. `temporary` returns the nodes that are soon gone, so that their copies
    do not count. `outside` returns the nodes outside the local network. `other_versions` returns
    the connected nodes with another version of the program, which only serve as sources of blobs.
    """

    def __init__(
        self,
        settings: TransferSettings,
        blobs: BlobStore,
        output_folders: OutputFolders,
        files: FileReads,
        members: Callable[[], Sequence[Peer]],
        upcoming: Callable[[], Iterable[Job]],
        temporary: Callable[[], frozenset[NodeId]] = frozenset,
        outside: Callable[[], frozenset[NodeId]] = frozenset,
        other_versions: Callable[[], Sequence[Peer]] = tuple,
    ) -> None:
        node = settings.node

        def up() -> set[NodeId]:
            return {node, *(member.id for member in members())}

        def sources() -> list[Peer]:
            return [*members(), *other_versions()]

        self._transfer_threads = ThreadPoolExecutor(download.AT_ONCE + uploads.AT_ONCE, "transfer")
        self.peers = PeerBlobs(node, self._transfer_threads)
        self.downloader = Downloader(node, blobs, self.peers, sources)
        self.uploads = Uploads(blobs, self.downloader, self._transfer_threads)
        self.location_reporter = LocationReporter(node, settings.url)
        self.workspaces = workspaces = Workspaces(settings.folder, blobs, settings.platform)
        retention = RetentionFinder(node, files, blobs, lambda: up() - temporary())
        self.disk_cache = DiskCache(
            blobs, workspaces, retention, self.location_reporter, self.downloader,
            settings.percent, settings.jobs, RawPassFolder(settings.folder.parent / RAW_PASSES),
            settings.keeps_raw_passes,
        )  # fmt: skip
        self.head_start = HeadStart(blobs, self.downloader, self.disk_cache, self.peers, members)
        context = TransferContext(
            node, settings.platform, up, files, blobs, workspaces, output_folders,
            self.downloader, self.disk_cache, self.location_reporter.report,
        )  # fmt: skip
        self.shared_storage = SharedStorage(
            node, settings.shared_folders, members, self.peers, settings.folder.parent
        )
        self.folder_frames = FolderFrames(context, self.peers, members)
        self.task_files = LocalTaskFiles(context, self.shared_storage, self.folder_frames)
        self.delivery = Delivery(context, settings.job_title)
        self.result_recovery = ResultRecovery(context, self.delivery)
        self.reverts = Reverts(context, self.delivery, settings.job_title, settings.on_reverted)
        self.folder_reader = FolderReader(
            context, self.delivery, settings.job_title, settings.to_local
        )
        self.replicator = Replicator(context, upcoming, temporary, outside)
        self.stall_reporter = StallReporter(context, settings.url)
        self.deleted_jobs = DeletedJobs(context, settings.jobs)

    def listen(self, bus: EventBus) -> None:
        bus.subscribe(self.delivery.on_event)
        bus.subscribe(self.result_recovery.on_event)
        bus.subscribe(self.replicator.on_event)
        self.stall_reporter.publish = bus.publish

    def on_reconnected(self) -> None:
        self.delivery.check_soon()
        self.result_recovery.check_soon()
        self.replicator.expect_merge()

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            for part in (
                self.location_reporter, self.delivery, self.result_recovery, self.replicator,
                self.disk_cache, self.deleted_jobs, self.head_start, self.stall_reporter,
                self.reverts, self.folder_reader,
            ):  # fmt: skip
                group.create_task(part.run())

    @property
    def problem(self) -> str:
        return "\n".join(filter(None, (*drives.problems(), self.problem_of(None))))

    def problem_of(self, job: JobId | None) -> str:
        """Return the problems with a job's files on this machine, as sentences; "" if none."""
        return " ".join(self.problems_of(job).values())

    def problems_of(self, job: JobId | None) -> dict[str, str]:
        """Return the problems with a job's files on this machine, the gravest first.

        Each key is a short title, and its value explains the problem in sentences.
        """
        failure = self.delivery.failure(job)
        problems = {
            codes.CANNOT_DELIVER: failure,
            codes.DISK_FULL: "" if failure else self.disk_cache.problem,
            codes.FOLDER_LOST: self.delivery.lost_folders_notice(job),
            codes.OTHER_NAMES: self.delivery.other_names_notice(job),
            codes.WITHHELD: self.delivery.withheld_notice(job),
        }
        return {cause: text for cause, text in problems.items() if text}

    async def __aenter__(self) -> Self:
        await self.peers.__aenter__()
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.peers.__aexit__()
        await asyncio.to_thread(self._transfer_threads.shutdown)


class DeletedJobs(TransferPart):
    """Once a day, deletes the files that deleted jobs have left on this node.

    The files stay for a month, as new versions of a scene use most of them again. `checkouts` is
    the folder of Shaman's checkouts, whose blobs must stay.
    """

    def __init__(self, context: TransferContext, checkouts: Path) -> None:
        super().__init__(context)
        self._checkouts = checkouts

    async def run(self) -> None:
        await asyncio.sleep(FIRST_AFTER_S)
        await repeat(lambda: self.clean_up(clock.now_ms() / 1000), DAY_S, "deleting files of jobs")

    async def clean_up(self, now_s: float) -> None:
        """Delete idle work folders, unused raw passes and blobs, and records of missing files."""
        passes = self._disk_cache.raw_passes
        await asyncio.to_thread(passes.free, unused_since_s=now_s - KEEP_RAW_PASSES_S)
        await asyncio.to_thread(self._delete_idle_inputs, now_s - DAY_S)
        before_s = min(now_s - KEEP_UNUSED_S, self._retention.keep_since_s())
        named = await self._retention.find_of_all_jobs()
        await asyncio.to_thread(self._checkouts.mkdir, parents=True, exist_ok=True)
        deleted = await asyncio.to_thread(
            collect_garbage, self._blobs, str(self._checkouts), before_s, lambda: False, named
        )
        if deleted.blobs:
            size = size_text(deleted.size_bytes)
            log.info("deleted %d files of deleted jobs (%s)", deleted.blobs, size)
        jobs = {job.job for job in await self._files.jobs_with_files()}
        for folder, disk in await asyncio.to_thread(self._output_folders.forget_old, jobs):
            # The records of a folder's files are kept while that folder cannot be read.
            with suppress(OSError, drives.NotAnswering):
                await drives.run(folder, self._output_folders.forget_missing_files, folder, disk)

    def _delete_idle_inputs(self, before_s: float) -> None:
        for idle in self._workspaces.idle_inputs():
            if idle.used_s < before_s:
                self._workspaces.delete_inputs(idle.name)
