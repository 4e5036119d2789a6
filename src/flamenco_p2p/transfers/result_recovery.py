"""Get back delivered results that this machine lacks, or have them rendered again."""

import asyncio
import logging
from collections.abc import Iterable, Sequence, Set
from pathlib import Path
from typing import Final

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.events import AttemptsMerged, JobChanged
from flamenco_p2p.farm.files import Blob, FileLocation, OutputFile, ReplicaState
from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK, JobId, TaskKey
from flamenco_p2p.farm.jobs import FIRST_EPOCH
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.files import output_folder
from flamenco_p2p.files.output_folder import find_delivered
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import JobResult, JobWithFiles
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import repeat
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.delivery import CHECK_SOON_S, IDLE_TIMEOUT_S, Delivery

log = logging.getLogger(__name__)

# The check for missing results repeats, as this node's copy of the farm's tables may lag behind.
RECOVER_EVERY_S: Final = 30.0


class ResultRecovery(TransferPart):
    """Makes the output folder, and this node's copies, agree with what counts as delivered.

    Results that later tasks need are missing after the data folder was restored from a backup, or
    when an ended job continues after its space was reused. The output folder may be from a backup,
    too. It also lacks the results that a canceled job has withheld, and after two parts of a split
    farm have merged, it may have pictures that no longer count.

    Missing results are taken from the output folder or from other nodes. If neither has them, they
    are rendered again.
    """

    def __init__(self, context: TransferContext, delivery: Delivery) -> None:
        super().__init__(context)
        self._delivery = delivery
        # These ended jobs lack no results, so they are not checked again until they change.
        self._complete: set[JobWithFiles] = set()
        self._wake_up = asyncio.Event()

    def on_event(self, event: AttemptsMerged | JobChanged) -> None:
        if isinstance(event, AttemptsMerged):
            self.check_soon()
        elif event.previous and event.job.spec.checkout:
            is_revived = event.previous in (JobStatus.CANCELED, JobStatus.COMPLETED)
            if is_revived or event.job.epoch > FIRST_EPOCH:
                self.check_soon()

    def check_soon(self) -> None:
        # The delay lets one check cover several events in a row.
        asyncio.get_running_loop().call_later(CHECK_SOON_S, self._wake_up.set)

    async def run(self) -> None:
        await repeat(self.recover, RECOVER_EVERY_S, "looking for missing results", self._wake_up)

    async def recover(self) -> None:
        jobs = await self._files.jobs_with_files()
        jobs = [job for job in jobs if job.checkout.submitting_node == self._node]
        self._complete &= {*jobs}
        for job in jobs:
            try:
                if job not in self._complete and await self._recover(job) and job.ended:
                    self._complete.add(job)
            except (FarmError, OSError) as error:
                log.info("cannot get delivered results back yet: %s", error)

    async def _recover(self, job: JobWithFiles) -> bool:
        """Get a job's missing results back; return False if some must be rendered again."""
        claim = self._output_folders.claim_folder
        if (folder := await asyncio.to_thread(claim, job.checkout.folder_id, job.job)) is None:
            return True
        is_complete = True
        async for page in self._files.result_pages(job.job):
            epochs = {one.task: one.state.epoch for one in page}
            delivered = [one for one in page if not one.state.is_undelivered]
            missing = await asyncio.to_thread(self._missing, delivered) if job.has_work else []
            vanished = await drives.run(folder, self._vanished, folder, delivered)
            if not job.is_withdrawn:
                newest = await self._files.newest(delivered)
                added = await self._files.added_paths(newest)
                others: list[tuple[OutputFile, Blob | None]] = [
                    *await self._files.other_versions(newest),
                    *((one.file, None) for one in newest if one.file.path in added),
                ]
                vanished |= await asyncio.to_thread(self._due, job.job, folder, newest, others)
            if missing or vanished:
                place = await asyncio.to_thread(self._delivery.folder_for, job.job, job.checkout)
                await drives.run(folder, output_folder.require_mounted, *place)
                with self._disk_cache.keep_incoming():
                    await self._take_from_folder(folder, missing)
                    for task in await self._take_from_nodes(job, delivered, vanished):
                        self._report(FileLocation(*task, epochs[task], ReplicaState.GONE))
                        is_complete = False
        return is_complete

    async def _take_from_folder(self, folder: Path, missing: Sequence[JobResult]) -> None:
        found = await drives.run(folder, self._find, folder, missing)
        await self._disk_cache.make_room(sum(blob.size for blob in found))
        for path in found.values():
            await drives.run(folder, self._blobs.put_file, str(path))
        if found:
            log.info("took %d missing results back from “%s”", len(found), folder)

    async def _take_from_nodes(
        self, job: JobWithFiles, delivered: Sequence[JobResult], vanished: Set[TaskKey]
    ) -> Set[TaskKey]:
        """Download the results that are still needed; return the tasks whose results no node has.

        Artists may delete or move delivered results. So a missing result is only needed if its
        task is in `vanished`, or if a later task uses it. A final video does not count as such a
        task, because asking for one must not cause a render.
        """
        needed = vanished
        if not job.ended:
            needed = vanished | await self._files.awaited_tasks(job.job, but_by=FINAL_VIDEO_TASK)
        used = [one for one in delivered if one.task in needed]
        wanted = await asyncio.to_thread(self._missing, used)
        nowhere = await self._downloader.unavailable([one.file.blob for one in wanted])
        lost = {one.task for one in wanted if one.file.blob in nowhere}
        for task in vanished - lost:
            await self._delivery.deliver_tasks([task], job.checkout, patience_s=0)
        blobs = {one.file.blob for one in wanted if one.task not in vanished | lost}
        await self._disk_cache.make_room(sum(blob.size for blob in blobs))
        await self._downloader.fetch(blobs, idle_timeout_s=IDLE_TIMEOUT_S)
        return lost

    def _missing(self, results: Sequence[JobResult]) -> list[JobResult]:
        return [one for one in results if not self._blobs.has(one.file.blob)]

    def _find(self, folder: Path, results: Sequence[JobResult]) -> dict[Blob, Path]:
        return {
            one.file.blob: path
            for one in results
            if (path := find_delivered(folder, one.file.path, one.file.blob, self._platform))
        }

    def _vanished(self, folder: Path, results: Sequence[JobResult]) -> set[TaskKey]:
        """Return the tasks whose results and delivery records are both gone, as after a restore."""
        paths = [one.file.path for one in results if not is_range_file(one.file.path)]
        unrecorded = self._output_folders.unrecorded(folder, paths)
        gone = {path for path in unrecorded if not (folder / path).exists()}

        def has_other_name(file: OutputFile) -> bool:
            own_name = delivered_path(file.path, self._platform)
            names = self._output_folders.delivered_as(folder, own_name)
            return any(file.blob in blobs for blobs in names.values())

        return {
            one.task for one in results if one.file.path in gone and not has_other_name(one.file)
        }

    def _due(
        self, job: JobId, folder: Path, results: Sequence[JobResult],
        others: Iterable[tuple[OutputFile, Blob | None]],
    ) -> set[TaskKey]:  # fmt: skip
        """Return the tasks with a result that must still be delivered, although it counts as done.

        Such a result was withheld when its job was canceled, or the job has delivered a different
        picture in its place. `others` pairs results with the blob of such a picture. None stands
        for any other picture, as several tasks may have made the same frame.
        """
        due, records = (
            self._output_folders.withheld_paths(job),
            self._output_folders.deliveries_of(job),
        )
        for file, other in others:
            own_name = delivered_path(file.path, self._platform)
            names = self._output_folders.delivered_as(folder, own_name)
            is_there = any(file.blob in blobs for blobs in names.values())
            own = {blob for name in names for blob in records.delivered(folder, name)}
            if not is_there and (other in own if other else own):
                due.add(file.path)
        return {one.task for one in results if one.file.path in due}
