"""Get delivered results back that this machine lacks.

This node keeps a copy of the delivered results of active jobs, for their later tasks. It lacks them
after its data folder was restored from a backup, and when a job continues that had ended: then the
space may have been needed. If the output folder is from a backup, too, it lacks results as well.
They come from the output folder or from other nodes, or else they are rendered again.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Sequence, Set
from pathlib import Path
from typing import Final

from flamenco_p2p.background import repeat
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.files import Blob, FileLocation, ReplicaState
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.files.blobs.consistent_copy import FileChanged
from flamenco_p2p.files.output_folder import find_delivered
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.local.output_folders import OutputFolders
from flamenco_p2p.store.reads.files import JobResult, JobWithFiles
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.delivery import IDLE_TIMEOUT_S, Delivery

log = logging.getLogger(__name__)

CHECK_EVERY_S: Final = 30.0  # the farm's data may arrive long after the start


class ResultRecovery(TransferPart):
    """Call `run` to start. `platform` determines which file names are valid."""

    def __init__(
        self,
        context: TransferContext,
        output_folders: OutputFolders,
        delivery: Delivery,
        platform: str,
    ) -> None:
        super().__init__(context)
        self._output_folders = output_folders
        self._delivery = delivery
        self._platform = platform
        self._complete: set[JobId] = set()  # ended jobs that lack nothing

    async def run(self) -> None:
        """Look for missing results until cancelled."""
        await repeat(self.recover, CHECK_EVERY_S, "looking for missing results")

    async def recover(self) -> None:
        """Get the missing results of all jobs that were submitted here."""
        jobs = [
            job
            for job in await self._files.jobs_with_files()
            if job.checkout.submitting_node == self._node
        ]
        self._complete &= {job.job for job in jobs if job.ended}
        for job in jobs:
            try:
                if job.job not in self._complete and await self._recover(job) and job.ended:
                    self._complete.add(job.job)
            except (FarmError, OSError, FileChanged) as error:
                log.info("cannot get delivered results back yet: %s", error)

    async def _recover(self, job: JobWithFiles) -> bool:
        """Return whether nothing is lost."""
        claim = self._output_folders.claim_folder
        if (folder := await asyncio.to_thread(claim, job.checkout.folder_id, job.job)) is None:
            return True
        is_complete, after = True, (0, "")
        while page := await self._files.result_details(job.job, after):
            epochs = {one.result.task: one.epoch for one in page}
            delivered = [one.result for one in page if not one.result.away]
            missing = await asyncio.to_thread(self._missing, delivered) if job.has_work else []
            vanished = await asyncio.to_thread(self._vanished, folder, delivered)
            if missing or vanished:
                # Raises if its drive is not mounted.
                await asyncio.to_thread(self._delivery.folder_for, job.job, job.checkout)
                with self._disk_cache.keep_incoming():
                    await self._take_from_folder(folder, missing)
                    for task in await self._take_from_nodes(job, delivered, vanished):
                        self._report(FileLocation(*task, epochs[task], ReplicaState.GONE))
                        is_complete = False
            after = (page[-1].result.task.no, page[-1].result.file.path)
        return is_complete

    async def _take_from_folder(self, folder: Path, missing: Sequence[JobResult]) -> None:
        found = await asyncio.to_thread(self._find, folder, missing)
        await self._disk_cache.make_room(sum(blob.size for blob in found))
        for path in found.values():
            await asyncio.to_thread(self._blobs.put_file, str(path))
        if found:
            log.info("took %d missing results back from “%s”", len(found), folder)

    async def _take_from_nodes(
        self, job: JobWithFiles, delivered: Sequence[JobResult], vanished: Set[TaskKey]
    ) -> Set[TaskKey]:
        """Download what is still needed; return the tasks whose results no connected node has.

        Artists may delete or move their results, so these only count if later tasks use them.
        """
        needed = vanished if job.ended else vanished | await self._files.awaited_tasks(job.job)
        wanted = await asyncio.to_thread(
            self._missing, [one for one in delivered if one.task in needed]
        )
        nowhere = await self._downloader.unavailable([one.file.blob for one in wanted])
        lost = {one.task for one in wanted if one.file.blob in nowhere}
        for task in vanished - lost:
            await self._delivery.deliver_tasks([task], job.checkout)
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
        """Return the tasks with results that are gone together with the record of their delivery.

        Then the folder is from a backup, too.
        """
        paths = [one.file.path for one in results if not is_range_file(one.file.path)]
        unrecorded = self._output_folders.unrecorded(folder, paths)
        if not (gone := {path for path in unrecorded if not (folder / path).exists()}):
            return set()
        recorded, own_names = self._output_folders.deliveries_in(folder), set(paths)
        renamed = {blob for path in recorded.keys() - own_names for blob in recorded[path]}
        return {
            one.task for one in results if one.file.path in gone and one.file.blob not in renamed
        }
