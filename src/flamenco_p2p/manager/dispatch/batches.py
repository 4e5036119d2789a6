"""Keeps the tasks of a batch from other workers while one renders them; see `rules/frames/batches`.

Only the first task is assigned. The others are reserved in this manager's memory, and the farm's
data learns of them with their results. Those that are not finished by then are given out again.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from typing import Final

from msgspec import Struct, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobRemoved, TaskChanged, TaskLeaseChanged, WorkerChanged
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment, BatchTask
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.dispatch.image_ranges import ImageRanges
from flamenco_p2p.manager.dispatch.job_queue import Candidate
from flamenco_p2p.manager.dispatch.ready_tasks import ReadyTasks
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.tasks.pause_tasks import PAUSE
from flamenco_p2p.rules.frames.batches import following_frames, granted_size
from flamenco_p2p.rules.frames.image_slices import following_slices
from flamenco_p2p.store.database import BATCHES

REPORT_S: Final = 10.0
"""So long at most, a batch waits for a worker that has lost it to report the finished frames."""

_Following = Callable[[bytes, Iterable[bytes]], list[int]]


class _Batch(Struct):
    """`reporting`: the worker that has lost it, and may still report frames."""

    first: Candidate
    others: list[TaskKey]
    reporting: WorkerId | None = None
    is_completed: bool = False


class Batches(ManagerPart):
    """The reserved tasks, by the first task of their batch."""

    def __init__(
        self, context: ManagerContext, ready_tasks: ReadyTasks, image_ranges: ImageRanges
    ) -> None:
        super().__init__(context)
        self.is_image = image_ranges.is_image
        self._image_ranges = image_ranges
        self._ready_tasks = ready_tasks
        self._batches: dict[TaskKey, _Batch] = {}
        self._reserved = ready_tasks.reserved
        self._without_pause: set[JobId] = set()

    def reset(self) -> None:
        """Forget all batches, as the index of ready tasks begins anew."""
        self._batches.clear()
        self._reserved.clear()

    async def extend(self, first: Assignment, wanted: int) -> Assignment:
        """Return an assignment with the tasks that follow it, `wanted` at most with itself.

        They are reserved until its lease ends, or until `release`.
        """
        return await self._extend(first, self._size(first.task.job, wanted), following_frames)

    async def extend_range(self, first: Assignment, worker: WorkerId) -> Assignment:
        """Return an assignment with the slices of its image that a worker renders with it."""
        size = self._image_ranges.size(worker, first.task.job, self._waiting(first.task.job))
        extended = await self._extend(first, size, following_slices)
        self._image_ranges.begin(worker, first.task, 1 + len(extended.batch))
        return extended

    async def _extend(self, first: Assignment, size: int, following: _Following) -> Assignment:
        if size < 2 or first.checkout is None or await self._reads.level() < BATCHES:
            return first
        if await self._will_pause(first.task.job):
            return first
        queue = self._ready_tasks.queue_of(first.task.job)
        taken = await queue.take_following(self._reads, first.type, size - 1) if queue else []
        batch: tuple[BatchTask, ...] = ()
        try:
            batch = await self._fitting(first, taken, following)
        finally:
            self._put_back(taken[len(batch) :])
        self.release(first.task)  # a worker that has lost it may have had other ones
        own = Candidate(first.task.job, first.type, (-first.priority, first.task.no))
        self._batches[first.task] = _Batch(own, [one.task for one in taken[: len(batch)]])
        self._reserved |= {one.task: one for one in taken[: len(batch)]}
        return structs.replace(first, batch=batch)

    def _size(self, job_id: JobId, wanted: int) -> int:
        job = self._live_state.jobs.get(job_id)
        if wanted < 2 or job is None or any(link.by_frame for link in job.conditions.after):
            return 1  # frame by frame, each task has other files
        workers = sum(one.status is WorkerStatus.AWAKE for one in self._live_state.workers.values())
        return granted_size(wanted, waiting=self._waiting(job_id), workers=workers)

    def _waiting(self, job_id: JobId) -> int:
        job = self._live_state.jobs.get(job_id)
        reserved = sum(len(one.others) for one in self._batches.values() if one.first.job == job_id)
        return 0 if job is None else job.tally.ready - reserved

    async def _will_pause(self, job: JobId) -> bool:
        """Return whether a job's test frames are still to be approved; batches would hurry past."""
        if job not in self._without_pause and not await self._reads.has_waiting_task(job, PAUSE):
            self._without_pause = {job, *(self._without_pause & self._live_state.jobs.keys())}
        return job not in self._without_pause

    async def _fitting(
        self, first: Assignment, taken: list[Candidate], following: _Following
    ) -> tuple[BatchTask, ...]:
        keys = [first.task, *(one.task for one in taken)]
        tasks = (await self._reads.untried_commands(keys))[1:]
        frames = following(first.commands, (commands for _, _, commands in tasks))
        return tuple(
            BatchTask(task=no, attempt=clock.fresh_attempt_id(), epoch=epoch, frame=frame)
            for (no, epoch, _), frame in zip(tasks, frames, strict=False)
        )

    def release(self, first: TaskKey) -> None:
        """Give others the tasks of a batch that have not ended."""
        if first in self._batches:
            self._release(self._batches[first])

    def expect_report(self, worker: WorkerId, first: TaskKey) -> None:
        """Keep a batch that a worker has lost, or will not get, until that one has reported."""
        batch = self._batches.get(first)
        if batch is None or batch.reporting is not None or batch.is_completed:
            return
        batch.reporting = worker
        if batch.others and not self.is_image(first.job):
            batch.others.append(first)
            self._reserved[first] = batch.first
        asyncio.get_running_loop().call_later(REPORT_S, self._release, batch)

    def expect_no_report(self, worker: WorkerId) -> None:
        """Release the batches that a worker has lost. It reports them before anything else."""
        for batch in [one for one in self._batches.values() if one.reporting == worker]:
            self._release(batch)

    def _release(self, batch: _Batch) -> None:
        if self._batches.get(batch.first.task) is batch:  # else that is done
            del self._batches[batch.first.task]
            found = (self._reserved.pop(key, None) for key in batch.others)
            self._put_back([one for one in found if one is not None])

    def _put_back(self, tasks: list[Candidate]) -> None:
        for task in tasks:
            self._ready_tasks.put_back(task)
        if tasks:
            self._wake_ups.wake(WORK_AVAILABLE)

    def on_event(self, event: TaskLeaseChanged | TaskChanged | WorkerChanged | JobRemoved) -> None:
        """Update from an event."""
        match event:
            case TaskLeaseChanged(task=key, attempt=None, worker=worker):
                self.expect_report(worker, key)
            case WorkerChanged(worker=changed) if changed.status is not WorkerStatus.AWAKE:
                asyncio.get_running_loop().call_soon(self.expect_no_report, changed.id)
            case TaskChanged(key=key, status=TaskStatus.COMPLETED):
                self._reserved.pop(key, None)
                if key in self._batches:  # the events of its other tasks follow
                    self._batches[key].is_completed = True
                    asyncio.get_running_loop().call_soon(self._release, self._batches[key])
            case JobRemoved(job=job):
                for key in [key for key in self._batches if key.job == job]:
                    self.release(key)
            case _:
                pass
