"""Run all file transfers of this node as one service."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Self

from msgspec import Struct

from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.ids import JobId, NodeId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import Workspaces
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.transfers import download, uploads
from flamenco_p2p.transfers.context import TransferContext
from flamenco_p2p.transfers.deleted_jobs import DeletedJobs
from flamenco_p2p.transfers.delivery import Delivery
from flamenco_p2p.transfers.disk_cache import DiskCache
from flamenco_p2p.transfers.download import Downloader
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.transfers.folder_copies import FolderCopies
from flamenco_p2p.transfers.head_start import HeadStart
from flamenco_p2p.transfers.local_task_files import LocalTaskFiles
from flamenco_p2p.transfers.location_reports import LocationReporter
from flamenco_p2p.transfers.replication import Replicator
from flamenco_p2p.transfers.result_recovery import ResultRecovery
from flamenco_p2p.transfers.retention import RetentionFinder
from flamenco_p2p.transfers.shared_storage import SharedStorage
from flamenco_p2p.transfers.uploads import Uploads


class TransferSettings(Struct, frozen=True, kw_only=True):
    """What the transfers need to know about this machine.

    `folder`: for the folders in which tasks work. `jobs`: the folder with Shaman's checkouts, which
    use blobs, too. `url`: this node's own API. `percent`: the share of the disk for files of jobs.
    `shared_folders`: what all machines should see, by name, as paths here.
    """

    node: NodeId
    platform: str
    folder: Path
    jobs: Path
    url: Callable[[], str]
    percent: int
    shared_folders: Callable[[], Mapping[str, str]] = dict


class TransferService:
    """Use it as a context manager and call `run`. `members` returns the other connected nodes.

    `upcoming` returns the jobs of which this node's worker gets tasks next, `temporary` the
    nodes whose copies do not count, `outside` those outside the network.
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
    ) -> None:
        node = settings.node

        def up() -> set[NodeId]:
            return {node, *(member.id for member in members())}

        self._transfer_threads = ThreadPoolExecutor(download.AT_ONCE + uploads.AT_ONCE, "lines")
        self.peers = PeerBlobs(node, self._transfer_threads)
        self.downloader = Downloader(node, blobs, self.peers, members)
        self.uploads = Uploads(blobs, self.downloader.multi_source, self._transfer_threads)
        self.location_reporter = LocationReporter(node, settings.url)
        workspaces = Workspaces(settings.folder, blobs, settings.platform)
        retention = RetentionFinder(node, files, blobs, lambda: up() - temporary())
        self.disk_cache = DiskCache(
            blobs, workspaces, retention, self.location_reporter, self.downloader,
            percent=settings.percent, jobs=settings.jobs,
        )  # fmt: skip
        self.head_start = HeadStart(blobs, self.downloader, self.disk_cache, self.peers, members)
        report = self.location_reporter.report
        context = TransferContext(node, files, self.downloader, blobs, self.disk_cache, report)
        self.folders = FolderCopies(context)
        self.shared_storage = SharedStorage(
            node, settings.shared_folders, members, self.peers, settings.folder.parent
        )
        self.task_files = LocalTaskFiles(context, workspaces, self.shared_storage)
        self.delivery = Delivery(context, output_folders, settings.platform, up)
        self.result_recovery = ResultRecovery(
            context, output_folders, self.delivery, settings.platform
        )
        self.replicator = Replicator(context, up, upcoming, temporary, outside)
        self.deleted_jobs = DeletedJobs(context, workspaces, output_folders, settings.jobs)

    def listen(self, bus: EventBus) -> None:
        """Subscribe to the farm's events."""
        bus.subscribe(self.delivery.on_event)
        bus.subscribe(self.replicator.on_event)

    async def run(self) -> None:
        """Deliver, replicate, report and clean up until cancelled."""
        async with asyncio.TaskGroup() as group:
            for part in (
                self.location_reporter, self.delivery, self.result_recovery, self.replicator,
                self.disk_cache, self.deleted_jobs, self.head_start,
            ):  # fmt: skip
                group.create_task(part.run())

    @property
    def problem(self) -> str:
        """What people should know about the files on this machine, in sentences; or ""."""
        return self.problem_of(None)

    def problem_of(self, job: JobId | None) -> str:
        """What people should know about a job's files on this machine, in sentences; or ""."""
        failure = self.delivery.failure(job) or self.disk_cache.problem
        notices = self.delivery.lost_folders_notice(job), self.delivery.other_names_notice(job)
        return " ".join(filter(None, (failure, *notices)))

    async def __aenter__(self) -> Self:
        await self.peers.__aenter__()
        return self

    async def __aexit__(self, *_error: object) -> None:
        await self.peers.__aexit__()
        await asyncio.to_thread(self._transfer_threads.shutdown)
