"""Deliver results into the output folders on this machine.

Results are downloaded and delivered as soon as their task is done. A periodic check also reads the
list of all undelivered results, because a node may have been off, or a disk full. Each job is
delivered in *rounds*. A round is an asyncio task of its own, so a folder that hangs holds up only
its own job.
"""

import asyncio
import logging
import math
import os
import threading
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence, Set
from contextlib import suppress
from functools import partial
from itertools import batched
from pathlib import Path
from threading import Lock
from typing import Final, NamedTuple
from weakref import WeakValueDictionary

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError, Refused
from flamenco_p2p.common.formats.image_names import is_image
from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.common.results.places import Place
from flamenco_p2p.common.results.writer import picture_of
from flamenco_p2p.farm.events import AttemptsMerged, JobChanged, ResultsUndelivered
from flamenco_p2p.farm.files import Blob, Checkout, FileLocation, OutputFile, ReplicaState
from flamenco_p2p.farm.ids import JobId, TaskKey, format_id, short_id
from flamenco_p2p.farm.stalls import Purpose
from flamenco_p2p.files import output_folder
from flamenco_p2p.files.output_folder import delete_video_frames, find_delivered, has_video_frames
from flamenco_p2p.rules.files.file_names import delivered_path
from flamenco_p2p.rules.files.transfer_mode import local_path
from flamenco_p2p.rules.frames.blender_arguments import VIDEO_FRAMES
from flamenco_p2p.rules.frames.frame_state import IfTaken
from flamenco_p2p.rules.frames.image_slices import is_range_file
from flamenco_p2p.store.reads.files import PAGE, JobWithFiles, UndeliveredResults
from flamenco_p2p.system import drives
from flamenco_p2p.system.background import FailureLog
from flamenco_p2p.transfers.context import TransferContext, TransferPart
from flamenco_p2p.transfers.file_locations import NoSource
from flamenco_p2p.transfers.stalls import Transfer

log = logging.getLogger(__name__)

CHECK_EVERY_S: Final = 10.0
# A check for undelivered results waits this long, so that it covers machines that return together.
CHECK_SOON_S: Final = 0.5
MIN_PAUSE_S: Final = 0.1  # Checks for undelivered results are at least this far apart.
# This many downloads run at once in total, and each job delivers this many groups of tasks at once.
AT_ONCE: Final = 4
GROUP_SIZE: Final = 50  # The results of up to this many tasks are delivered together.
IDLE_TIMEOUT_S: Final = 5.0
FIRST_PAUSE_S: Final = 5.0
MAX_PAUSE_S: Final = 300.0


def _how_to_get(job: JobId) -> str:
    return (
        "press “Fetch results” on the job's page, or run `flamenco-p2p fetch "
        f"{short_id(format_id(job))} FOLDER`"
    )


class _Backoff(NamedTuple):
    """A pause before the next try, after the delivery of a task's results has failed."""

    failed_s: float
    length_s: float
    problem: str  # This is the cause of the failure if it lies on this machine, and otherwise "".

    @property
    def until_s(self) -> float:
        return self.failed_s + self.length_s


class Delivery(TransferPart):
    def __init__(self, context: TransferContext, title: Callable[[JobId, str], str]) -> None:
        super().__init__(context)
        self._title = title
        self._downloads = asyncio.Semaphore(AT_ONCE)
        self._wake_up = asyncio.Event()
        # These tasks' results are due, and go into the next delivery that starts for their job.
        self._due = defaultdict[JobId, set[TaskKey]](set)
        # For these jobs, a full check has put all undelivered tasks into `_due`.
        self._checked: set[JobId] = set()
        self._rounds: dict[JobId, asyncio.Task[None]] = {}
        self._check_all_at_s = self._checked_s = 0.0
        # This maps each job to its output folder; None if this machine knows no folder for it.
        self._folders: dict[JobId, Path | None] = {}
        # These results are delivered, but the farm's tables do not say so yet. Each entry is a task
        # and its epoch, which counts how often the task was requeued.
        self._delivered: set[tuple[TaskKey, int]] = set()
        # This node is known to lack some blobs of these results, each named by task and epoch.
        self._not_downloaded: set[tuple[TaskKey, int]] = set()
        self._backoffs: dict[TaskKey, _Backoff] = {}
        # Each job with a newly delivered video maps to its output folder and the video's folder.
        self._videos: dict[JobId, tuple[Path, Path]] = {}
        self._logged_failure, self._failures = "", FailureLog("delivering results")
        self._jobs: Mapping[JobId, JobWithFiles] = {}
        # Each path has a lock, because two jobs may deliver to the same name at once.
        self._path_locks = WeakValueDictionary[str, Lock]()
        self._new_path_lock = Lock()
        # The notices below are copies of database records, so that reading them does not block.
        self._has_read_notices = False
        self._lost_folders: Mapping[JobId, Path] = {}
        self._renamed: dict[JobId, Path] = {}
        # The lock keeps an outdated reading of the database from undoing a new `_renamed` entry.
        self._renamed_lock = threading.Lock()
        self._withheld: dict[JobId, str] = {}
        # These results were delivered under another name, and their whole folder is missing now.
        self._absent: set[Path] = set()

    def failure(self, job: JobId | None = None) -> str:
        """Return why results of a job, or of any job, cannot be delivered; "" if they can."""
        known = self._jobs.get(job) if job else None
        folder = self._folders.get(known.job) if known and not known.ended else None
        if folder and drives.is_hanging(folder):
            return f"{drives.NotAnswering(folder)} Results are delivered as soon as it is back."
        failures = [
            (backoff.failed_s, backoff.problem)
            for task, backoff in self._backoffs.items()
            if backoff.problem and job in (None, task.job)
        ]
        return max(failures)[1] if failures else ""

    def other_names_notice(self, job: JobId | None = None) -> str:
        """Return a notice about results that got another name because their own was taken.

        Without a `job`, the notice covers the unfinished jobs and the newest job of this machine.
        """
        own = (one for one in self._jobs.values() if one.checkout.submitting_node == self._node)
        newest_ms = max((one.created_ms for one in own), default=0)
        return " ".join(
            f"Some results of “{self._title(one, known.name)}” have other names, such as “{path}”, "
            "because theirs were taken. To get all results with their own names, "
            f"{_how_to_get(one)}."
            for one, path in [*self._renamed.items()]
            if (known := self._jobs.get(one)) and path not in self._absent
            if job == one or (job is None and not known.is_withdrawn)
            if job or known.has_work or known.created_ms >= newest_ms
        )

    def withheld_notice(self, job: JobId | None) -> str:
        if not job or job not in self._withheld:
            return ""
        return (
            f"Some results, such as “{self._withheld[job]}”, were not delivered: a canceled or "
            f"deleted job replaces no file. Requeue or restore it, or {_how_to_get(job)}."
        )

    def lost_folders_notice(self, job: JobId | None = None) -> str:
        """Return a notice about output folders that vanished during a render; "" if none did.

        Without a `job`, the notice covers all jobs.
        """
        return " ".join(
            f"“{folder}” was renamed or deleted after a job had begun, and a new folder with "
            f"that name was made for later results. To get all results, {_how_to_get(one)}."
            for one, folder in self._lost_folders.items()
            if one in self._jobs and job in (None, one)  # Unknown jobs have been deleted.
        )

    async def forget_lost_folder(self, job: JobId) -> None:
        """Clear a job's notices, since the artist has fetched all of its results."""
        await asyncio.to_thread(self._output_folders.dismiss_renamed, job)
        await asyncio.to_thread(self._output_folders.forget_lost_folder, job)
        await asyncio.to_thread(self._read_notices)

    def _read_notices(self) -> None:
        with self._renamed_lock:
            self._renamed = self._output_folders.renamed()
        self._withheld = self._output_folders.withheld()
        self._lost_folders = self._output_folders.lost_folders()
        self._has_read_notices = True

    def on_event(self, event: ResultsUndelivered | AttemptsMerged | JobChanged) -> None:
        if isinstance(event, AttemptsMerged):
            self._cancel_rounds([*self._rounds])
        elif isinstance(event, JobChanged):
            if event.job.id in self._rounds and event.job.is_withdrawn:
                self._cancel_rounds([event.job.id])
        elif event.checkout.submitting_node == self._node:
            self._due[event.task.job].add(event.task)
            self._wake_up.set()

    def _cancel_rounds(self, jobs: Iterable[JobId]) -> None:
        """Cancel the running deliveries of these jobs, and schedule a new check.

        After a job was canceled, or two parts of a split farm have merged, a file on its way to a
        slow folder may no longer belong there.
        """
        for job in jobs:
            self._rounds[job].cancel()
        self.check_soon()

    def check_soon(self) -> None:
        """Look for undelivered results soon, because a machine or a part of the farm is back."""
        self._backoffs = {task: one for task, one in self._backoffs.items() if one.problem}
        self._check_all_at_s = min(self._check_all_at_s, clock.steady_s() + CHECK_SOON_S)
        self._wake_up.set()

    async def run(self) -> None:
        async with asyncio.TaskGroup() as rounds:
            while True:
                with self._failures:
                    if clock.steady_s() >= self._next_check_s():
                        await self._check_all()
                    await self._begin_rounds(rounds)
                pause_s = max(MIN_PAUSE_S, self._next_check_s() - clock.steady_s())
                await clock.wait_for(self._wake_up, pause_s)
                self._wake_up.clear()

    async def deliver(self) -> None:
        """Deliver all results that can be delivered now, and wait until that is done."""
        await self._check_all()
        async with asyncio.TaskGroup() as rounds:
            await self._begin_rounds(rounds)

    def _next_check_s(self) -> float:
        ends = (one.until_s for task, one in self._backoffs.items() if task.job not in self._rounds)
        return max(self._checked_s + MIN_PAUSE_S, min([self._check_all_at_s, *ends]))

    async def _begin_rounds(self, rounds: asyncio.TaskGroup) -> None:
        async def work(job: JobId, tasks: Set[TaskKey], *, is_check: bool) -> None:
            with self._failures:  # After a failure, the next check tries again.
                await self._round(job, sorted(tasks), is_check=is_check)

        def end(job: JobId, _: object) -> None:
            del self._rounds[job]
            self._wake_up.set()

        if not (jobs := self._due.keys() - self._rounds.keys()) <= self._folders.keys():
            await self._claim_output_folders()
        for job in sorted(jobs):
            round_ = work(job, self._due.pop(job), is_check=job in self._checked)
            self._checked.discard(job)
            self._rounds[job] = rounds.create_task(round_)
            self._rounds[job].add_done_callback(partial(end, job))

    async def _check_all(self) -> None:
        """Schedule a delivery for each job with undelivered results, or a folder to look into."""
        self._checked_s = clock.steady_s()
        self._check_all_at_s = clock.aligned_within_s(CHECK_EVERY_S)
        await self._claim_output_folders()
        # New notices reach the copies in memory at once, but old ones expire only in the database.
        if not self._has_read_notices or self._renamed or self._withheld or self._lost_folders:
            await asyncio.to_thread(self._read_notices)
        seen: set[tuple[TaskKey, int]] = set()
        async for page in self._files.undelivered_pages(submitting_node=self._node):
            seen |= {(results.task, results.epoch) for results in page}
        self._delivered &= seen
        self._not_downloaded &= seen
        waiting = {task for task, _ in seen}
        self._backoffs = {task: one for task, one in self._backoffs.items() if task in waiting}
        noticed = {*self._renamed, *self._lost_folders}
        self._checked |= {*self._videos, *(noticed & self._jobs.keys())}
        self._checked |= {task.job for task in waiting}
        self._due |= {job: set() for job in self._checked - self._due.keys()}
        for task in waiting:
            self._due[task.job].add(task)

    async def _round(self, job: JobId, tasks: Sequence[TaskKey], *, is_check: bool) -> None:
        """Deliver the results of some tasks of a job.

        `is_check` means that these are all of the job's undelivered tasks. Then the call also looks
        into the folder, to update the notices and to delete the frames of a finished video.
        """
        slots, is_complete = asyncio.Semaphore(AT_ONCE), True
        for some in batched(tasks, PAGE):
            page = await self._files.undelivered_of(some)
            async with asyncio.TaskGroup() as together:
                for group in await self._groups(page):
                    together.create_task(self._try_delivery(group, slots))
            is_complete &= all((one.task, one.epoch) in self._delivered for one in page)
        if is_check and job in self._jobs:
            await self._check_notices(self._jobs[job])
        # A video's frames are deleted only after a full check has found everything delivered.
        if job in self._videos and not is_check:
            self._check_all_at_s = 0.0
        elif job in self._videos and is_complete:
            (folder, beside), records = self._videos[job], self._output_folders.deliveries_of(job)
            await drives.run(
                folder, delete_video_frames, folder, beside, records, patience_s=math.inf
            )
            del self._videos[job]

    async def _check_notices(self, job: JobWithFiles) -> None:
        """Drop a job's notices about a renamed result that is gone, or a folder that is back."""
        with suppress(drives.NotAnswering):
            if path := self._renamed.get(job.job):
                await drives.run(path.parent, self._check_renamed, job.job, path)
            if job.job in self._lost_folders and not await self._lacks_any(job):
                await asyncio.to_thread(self._output_folders.forget_lost_folder, job.job)
                await asyncio.to_thread(self._read_notices)

    def _check_renamed(self, job: JobId, path: Path) -> None:
        if os.path.lexists(path):
            self._absent.discard(path)
        elif os.path.lexists(path.parent):
            # The folder is still there, so the artist has dealt with the file.
            self._output_folders.dismiss_renamed(job)
            self._read_notices()
        else:
            self._absent.add(path)

    async def _lacks_any(self, job: JobWithFiles) -> bool:
        """Return whether a delivered result is missing in the job's folder."""
        folder = self._folders.get(job.job)
        async for page in self._files.result_pages(job.job):
            paths = [
                one.file.path
                for one in page
                if not one.state.is_undelivered or (one.task, one.state.epoch) in self._delivered
            ]
            if folder and not await drives.run(folder, self._are_in, folder, paths):
                return True
        return False

    def _are_in(self, folder: Path, paths: Iterable[str]) -> bool:
        files = (one for one in paths if not is_range_file(one))
        names = (output_folder.name_candidates(folder, one, self._platform) for one in files)
        return all(any(map(os.path.exists, map(folder.joinpath, some))) for some in names)

    async def _claim_output_folders(self) -> None:
        """Assign output folders to their jobs, before another job can use the same folder id."""
        jobs = await self._files.jobs_with_files()
        self._jobs = {job.job: job for job in jobs}
        for job in jobs:
            if job.checkout.submitting_node == self._node and job.job not in self._folders:
                claim = partial(self._output_folders.claim_folder, job.checkout.folder_id)
                self._folders[job.job] = await asyncio.to_thread(claim, job.job)

    async def _groups(self, page: Sequence[UndeliveredResults]) -> list[list[UndeliveredResults]]:
        """Return the results to deliver now, in groups that are delivered together.

        A task whose delivery has failed before gets a group of its own.
        """
        groups, usual = [], []
        probes = self._probes()
        for results in page:
            backoff = self._backoffs.get(results.task)
            if (results.task, results.epoch) in self._delivered:
                continue
            if backoff and clock.steady_s() < backoff.until_s and results.task not in probes:
                continue
            if self._up().isdisjoint(results.holders) and not await self._is_downloaded(results):
                # All nodes with these results are off, perhaps for long. Waiting for them would
                # hold up other results.
                continue
            if backoff is None:
                usual.append(results)
            else:
                groups.append([results])
        return groups + [usual[at : at + GROUP_SIZE] for at in range(0, len(usual), GROUP_SIZE)]

    def _probes(self) -> set[TaskKey]:
        """Return one failed task of each job to retry early, to see if the disk works again."""
        due_s = clock.steady_s() - FIRST_PAUSE_S
        failed = [(one.failed_s, task) for task, one in self._backoffs.items() if one.problem]
        oldest = {task.job: task for at_s, task in sorted(failed, reverse=True) if at_s <= due_s}
        return set(oldest.values())

    def _end_backoffs(self, job: JobId) -> None:
        """Retry all failed deliveries of a job, because one of them has now succeeded."""
        self._backoffs = {task: one for task, one in self._backoffs.items() if task.job != job}
        self._logged_failure, self._check_all_at_s = "", 0.0
        self._wake_up.set()

    async def _try_delivery(
        self, group: Sequence[UndeliveredResults], slots: asyncio.Semaphore
    ) -> None:
        try:
            async with slots:
                await self.deliver_tasks([one.task for one in group], group[0].checkout)
        except Exception as error:  # One failed delivery must not stop the others.
            if len(group) == 1:
                self._back_off(group[0], error)
                return
            async with asyncio.TaskGroup() as singly:
                for results in group:
                    singly.create_task(self._try_delivery([results], slots))
            return
        for results in group:
            task, epoch = results.task, results.epoch
            if self._backoffs.pop(task, None) is not None:
                self._end_backoffs(task.job)
            self._delivered.add((task, epoch))
            self._report(FileLocation(task.job, task.no, epoch, ReplicaState.DELIVERED))

    def _back_off(self, results: UndeliveredResults, error: Exception) -> None:
        expected = isinstance(error, (FarmError, OSError))
        if str(error) != self._logged_failure:  # Many results fail alike, so log it only once.
            self._logged_failure = str(error)
            why = "no connected machine has them" if isinstance(error, NoSource) else error
            log.info("cannot deliver the results of a task yet: %s", why, exc_info=not expected)
        problem = "" if isinstance(error, NoSource) else f"Results cannot be delivered: {error}"
        before = self._backoffs.get(results.task)
        length_s = FIRST_PAUSE_S if before is None else min(2 * before.length_s, MAX_PAUSE_S)
        self._backoffs[results.task] = _Backoff(clock.steady_s(), length_s, problem)
        # More blobs may have arrived during the failed try.
        self._not_downloaded.discard((results.task, results.epoch))

    async def _is_downloaded(self, results: UndeliveredResults) -> bool:
        """Return whether this node already has the blobs of a task's results.

        An earlier run of the node may have downloaded them, and stopped before the delivery.
        """
        key = (results.task, results.epoch)
        if key in self._not_downloaded:
            return False
        files = await self._files.outputs(results.task)
        blobs = [file.blob for file in files if not is_range_file(file.path)]
        if missing := await asyncio.to_thread(self._blobs.missing, blobs):
            self._not_downloaded.add(key)
        return not missing

    async def deliver_tasks(
        self, tasks: Sequence[TaskKey], checkout: Checkout, patience_s: float = math.inf
    ) -> None:
        """Deliver all results of some tasks of a job. Raises `FarmError`, `OSError`."""
        job = tasks[0].job
        folder, disk = await asyncio.to_thread(self.folder_for, job, checkout)
        in_folder = partial(drives.run, folder, patience_s=patience_s)
        results = await self._files.to_deliver(tasks)
        for some in batched(results, PAGE):
            page = [one.file for one in some]
            unrecorded, is_stored = await in_folder(self._look_at, job, folder, disk, page)
            if not is_stored:
                origins = {
                    one.file.blob: one.task for one in some if not is_range_file(one.file.path)
                }
                with self._downloader.stalls.watching(Transfer(job, Purpose.DELIVERY), origins):
                    await self._download(page)
            earlier = {path: await self._files.results_at(job, path) for path in unrecorded}
            rule = await self._files.if_taken(job)
            await in_folder(self.deliver_files, job, folder, disk, page, earlier, rule)

    async def _download(self, files: Sequence[OutputFile]) -> None:
        """Download the missing blobs of these results, after making room for them.

        While `keep_incoming` is open, no blob that the node uses can be deleted. So this method
        must not wait for an output folder, which may hang.
        """
        async with self._downloads:
            with self._disk_cache.keep_incoming():
                blobs = [file.blob for file in files]
                missing = {*await asyncio.to_thread(self._blobs.missing, blobs)}
                size = sum(blob.size for blob in missing)
                await self._disk_cache.make_room(size, may_exceed_share=True)
                needed = missing & {file.blob for file in files if not is_range_file(file.path)}
                await self._downloader.fetch(needed, idle_timeout_s=IDLE_TIMEOUT_S)
                # The parts of an image that several machines render are not delivered, so their
                # download is only a second copy. If it fails, `ResultRecovery` tries again.
                await self._downloader.fetch_available(
                    missing - needed, idle_timeout_s=IDLE_TIMEOUT_S
                )

    def _look_at(
        self, job: JobId, folder: Path, disk: Path | None, files: Sequence[OutputFile]
    ) -> tuple[list[str], bool]:
        """Look into the output folder before a delivery.

        Return the paths where a file is in the way that this node has not recorded for the job,
        and whether this node has the blobs of all `files`.
        """
        output_folder.require_mounted(folder, disk)
        unrecorded = [file.path for file in files if self._is_unrecorded(job, folder, file.path)]
        return unrecorded, not self._blobs.missing(file.blob for file in files)

    def folder_for(self, job: JobId, checkout: Checkout) -> tuple[Path, Path | None]:
        """Return a job's output folder and its mount point. Blocks. Raises `Refused`."""
        if (folder := self._output_folders.claim_folder(checkout.folder_id, job)) is None:
            raise Refused(
                "This machine does not know the job's output folder.",
                remedy="Press “Fetch results” on the job's page, or run `flamenco-p2p fetch JOB "
                "FOLDER`.",
            )
        return folder, self._output_folders.mount_point(checkout.folder_id)

    def _is_unrecorded(self, job: JobId, folder: Path, path: str) -> bool:
        """Return whether a path holds a file that this node has probably not delivered for a job.

        Only the sizes are compared, so no file has to be read.
        """
        drives.progress()
        path = delivered_path(path, self._platform)
        try:
            size = (folder / path).lstat().st_size
        except OSError:
            return False
        delivered = self._output_folders.deliveries_of(job).delivered(folder, path)
        return size not in {blob.size for blob in delivered}

    def deliver_files(
        self,
        job: JobId,
        folder: Path,
        disk: Path | None,
        files: Iterable[OutputFile],
        earlier: Mapping[str, Set[Blob]],
        rule: IfTaken,
    ) -> list[output_folder.DeliveredFile]:
        """Write results into the output folder, from blobs that this node already has.

        `earlier` has, for each path, all contents that the job has ever made there. `rule` says
        what happens if a name is taken. The call blocks, so it belongs in `drives.run`.
        """
        files = [file for file in files if not is_range_file(file.path)]
        taken = {
            one.path for one in files if rule is IfTaken.WITHHOLD and self._is_taken(folder, one)
        }
        delivered = [
            self._deliver_file(
                job,
                folder,
                disk,
                file,
                earlier.get(file.path, ()) if rule is IfTaken.REPLACE else None,
            )
            for file in files
            if file.path not in taken
        ]
        output_folder.flush_folders(folder, delivered)
        if self._output_folders.withhold(job, taken, [file.path for file in files]):
            self._read_notices()
        for path in (one.path for one in delivered):
            if is_video(path.name) or (not is_image(path.name) and has_video_frames(path)):
                self._videos[job] = folder, path.parent
        return delivered

    def _is_taken(self, folder: Path, file: OutputFile) -> bool:
        is_there = self._are_in(folder, [file.path])
        return is_there and not find_delivered(folder, file.path, file.blob, self._platform)

    def _deliver_file(
        self, job: JobId, folder: Path, disk: Path | None, file: OutputFile,
        earlier: Collection[Blob] | None,
    ) -> output_folder.DeliveredFile:  # fmt: skip
        records = self._output_folders.deliveries_of(job)
        lost = output_folder.find_lost_folder(folder, file.path, records, self._platform)
        if lost and self._lost_folders.get(job) in lost.parents:
            lost = None  # The folder vanished with its parent, which is already reported.
        if lost and not lost.name.endswith(VIDEO_FRAMES):
            # The folder of an unmounted disk is not lost, as it comes back with the disk.
            output_folder.require_mounted(folder, disk)
            log.warning("“%s” was renamed or deleted before all results were there", lost)
            # Record the loss for all unfinished jobs, because the folder is about to be made again,
            # and they would not notice that their results are gone.
            unfinished = {one.job for one in self._jobs.values() if not one.ended}
            self._output_folders.lose_folder(lost, unfinished | {job})
            self._lost_folders = self._output_folders.lost_folders()
            self._check_all_at_s = 0.0  # Check at once, as results may have to be rendered again.
        with self._new_path_lock:
            path_lock = self._path_locks.setdefault(str(folder / file.path).lower(), Lock())
        with path_lock:
            drives.progress()
            if (own := self._jobs.get(job)) and own.overwrites and earlier is not None:
                for path in output_folder.name_candidates(folder, file.path, self._platform):
                    records.take_over(folder, path, lambda job: self._is_superseded(job, own, file))
            self._record_retouched_picture(folder, file)
            delivered = output_folder.deliver_file(
                folder, file.path, file.blob, self._blobs.path(file.blob), records, self._platform,
                disk=disk, earlier=earlier,
                overwrites_until_ms=own.created_ms if own and own.overwrites else 0,
            )  # fmt: skip
        own_name = delivered_path(file.path, self._platform)
        if (name := delivered.path.relative_to(folder).as_posix()) != own_name:
            records.add_other_name(folder, own_name, name, is_news=delivered.is_renamed)
        elif earlier is not None:
            # The result has its own name now, so delete its copies that had to take other names.
            for other in self._output_folders.delivered_as(folder, name).keys() - {name}:
                output_folder.delete_if_unchanged(folder, other, records)
        if delivered.backup:
            log.info("a file that the farm has not made is kept as “%s”", delivered.backup)
        if delivered.is_renamed:
            with self._renamed_lock:
                self._renamed.setdefault(job, delivered.path)
            log.warning(
                "“%s” belongs to the artist or to another job, or was changed; the new result is "
                "“%s”",
                folder / file.path, delivered.path,
            )  # fmt: skip
        return delivered

    def _record_retouched_picture(self, folder: Path, file: OutputFile) -> None:
        """Record which rendered picture a person's retouch has replaced, if that is not known yet.

        Older versions of this program have delivered pictures without such a record.
        """
        name = delivered_path(file.path, self._platform)
        path, contents = folder / name, self._output_folders.contents
        if not is_image(name) or not os.path.lexists(path) or has_output_mark(str(path)):
            return
        if contents.places(path.parent, [path.name]):
            return
        delivered = self._output_folders.delivered_as(folder, name)[name]
        made = [one for one in delivered if contents.has_made(one.sha)]
        if len(made) == 1 and self._blobs.has(made[0]):
            contents.set_place(path, Place(picture_of(Path(self._blobs.path(made[0])))))

    async def jobs_in_its_place(self, job: JobWithFiles) -> list[JobWithFiles]:
        """Return the other jobs of this machine that have the same output path."""

        def path_of(one: JobWithFiles) -> str:
            folder = self._output_folders.folder(one.checkout.folder_id)
            return local_path(one.output_path, str(folder)) if one.output_path and folder else ""

        def find(jobs: Sequence[JobWithFiles]) -> list[JobWithFiles]:
            own = path_of(job)
            return [one for one in jobs if own and path_of(one) == own]

        others = (one for one in await self._files.jobs_with_files() if one.job != job.job)
        here = [one for one in others if one.checkout.submitting_node == self._node]
        return await asyncio.to_thread(find, here)

    def _is_superseded(self, job: JobId, later: JobWithFiles, file: OutputFile) -> bool:
        """Return whether a file of `job` must give way to the `later` job's file of that name.

        That is so if `job` has the lower `rank` or is deleted. The preview videos of unrelated
        scenes are an exception, because they may share a name that nobody has chosen.
        """
        if (known := self._jobs.get(job)) is None:
            return True
        is_unrelated = known.scene != later.scene and known.output_path != later.output_path
        return self.rank(known) < self.rank(later) and not (is_unrelated and is_video(file.path))

    def ranks_above(self, job: JobId, other: JobWithFiles) -> bool:
        """Return whether the files of `job` take precedence over those of `other`. Blocks."""
        return (known := self._jobs.get(job)) is not None and self.rank(known) > self.rank(other)

    def rank(self, job: JobWithFiles) -> int:
        """Return a job's rank among the jobs with the same output files. The highest rank wins.

        The rank is the job's creation time, unless a revert to the job has raised it. Blocks.
        """
        return max(job.created_ms, self._output_folders.revert_rank_ms(job.job))
