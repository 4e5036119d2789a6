"""Keeps tasks from other workers: a worker's next task, and the tasks of its batches.

They are reserved only in this manager's memory, and the farm's data learns of them with their
results. Those that are not finished by then are given out again.
"""

from __future__ import annotations

import asyncio
import math
from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobRemoved, TaskChanged, TaskLeaseChanged, WorkerChanged
from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus, WorkerStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.ready_tasks import Candidate, ReadyTasks
from flamenco_p2p.rules.frames.batches import LONG_FRAME_S
from flamenco_p2p.rules.jobs.scheduling import are_last_tasks, reserved_epoch

RESERVED_S: Final = 12.0
"""Workers renew a reservation long before, while they need it."""
REPORT_S: Final = 10.0
"""So long at most, a batch waits for a worker that has lost it to report the finished frames."""


class NextTask(NamedTuple):
    """A task that a worker will get after its present one.

    `expiry`: gives it to others, unless the worker asks for it again.
    """

    candidate: Candidate
    assignment: Assignment
    present: TaskKey
    expiry: asyncio.TimerHandle


class _Batch(Struct):
    """`reporting`: the worker that has lost it, and may still report frames."""

    first: Candidate
    others: list[TaskKey]
    began_s: float = math.inf
    reporting: WorkerId | None = None
    is_completed: bool = False


class Reservations(ManagerPart):
    """The next task of each worker, and the batches by their first task.

    `single`: tasks that were left behind a long frame. They may be long, too, so begin no batch.
    """

    def __init__(
        self, context: ManagerContext, ready_tasks: ReadyTasks, is_image: Callable[[JobId], bool]
    ) -> None:
        super().__init__(context)
        self._is_image = is_image
        self._ready_tasks = ready_tasks
        self._reserved = ready_tasks.reserved
        self._next: dict[WorkerId, NextTask] = {}
        self._batches: dict[TaskKey, _Batch] = {}
        self.single: set[TaskKey] = set()

    def reset(self) -> None:
        """Forget all batches, as the events that end them may have been missed."""
        self._batches.clear()
        self._reserved.clear()

    def put_back(self, *tasks: Candidate) -> None:
        """Give others tasks that were taken out of the index."""
        for task in tasks:
            self._ready_tasks.put_back(task)
        if tasks:
            self._wake_ups.wake(WORK_AVAILABLE)  # workers that asked meanwhile have missed them

    async def reserved_epoch(
        self, worker: WorkerId, task: TaskKey, attempt: AttemptId | None
    ) -> int:
        """Return the epoch of a task that was only reserved for a worker, if its frames count.

        The worker may have rendered some before the job was paused, for example. 0: none count.
        """
        lease = self._live_state.lease_of(worker, task)
        if attempt is None or (lease is not None and lease.attempt == attempt):
            return 0
        found = await self._reads.task(task)
        if found is None or any(one.id == attempt for one in await self._history.attempts(task)):
            return 0
        return reserved_epoch(attempt, worker, task, found[0].epoch, found[1])

    # --- next tasks

    def next_of(self, worker: WorkerId) -> NextTask | None:
        """Return the task that is reserved as a worker's next one; it may have begun it."""
        return self._next.get(worker)

    def is_near_end(self, job_id: JobId, worker: WorkerId) -> bool:
        """Return whether other workers may be free for a job's last tasks before this one."""
        if (job := self._live_state.jobs.get(job_id)) is None:
            return False
        at_work = {one.worker for one in self._live_state.leases.values() if one.task.job == job_id}
        following = sum(one.candidate.job == job_id for one in self._next.values())
        left = job.tally.ready - following - self.count_in_batches(job_id)
        return are_last_tasks(left=left, others=len(at_work - {worker}))

    def reserve_next(
        self, worker: WorkerId, chosen: Candidate, assignment: Assignment, present: TaskKey
    ) -> None:
        """Reserve a worker's next task, or renew that."""
        self.take_next(worker)
        expiry = asyncio.get_running_loop().call_later(RESERVED_S, self.release_next, worker)
        self._next[worker] = NextTask(chosen, assignment, present, expiry)
        self._reserved[chosen.task] = chosen

    def take_next(self, worker: WorkerId) -> NextTask | None:
        """End the reservation of a worker's next task; the caller assigns it or puts it back."""
        if (held := self._next.pop(worker, None)) is not None:
            held.expiry.cancel()
            self._reserved.pop(held.candidate.task, None)
        return held

    def release_next(self, worker: WorkerId) -> None:
        """Give others a worker's next task; with a batch, after the worker's report."""
        if (held := self.take_next(worker)) is not None:
            self._expect_report(worker, held.candidate.task)
            self.put_back(held.candidate)

    # --- batches

    def count_in_batches(self, job: JobId) -> int:
        """Return how many tasks of a job are reserved in batches."""
        return sum(len(one.others) for one in self._batches.values() if one.first.job == job)

    def begins_batch(self, task: TaskKey) -> bool:
        """Return whether other frames are rendered together with a task."""
        batch = self._batches.get(task)
        return batch is not None and bool(batch.others) and not self._is_image(task.job)

    def reserve_batch(self, first: Candidate, others: Sequence[Candidate]) -> None:
        """Reserve tasks until the lease of the first one ends, or until `release_batch`."""
        self.release_batch(first.task)  # a worker that has lost it may have had other ones
        self._batches[first.task] = _Batch(first, [one.task for one in others])
        self._reserved |= {one.task: one for one in others}

    def release_batch(self, first: TaskKey) -> None:
        """Give others the tasks of a batch that have not ended."""
        if first in self._batches:
            self._release(self._batches[first])

    def release_unassigned_batch(self, worker: WorkerId, first: Assignment | None) -> None:
        """Release the batch of an assignment unless the worker has just this one."""
        if first is None:
            return
        lease = self._live_state.lease_of(worker, first.task)
        if lease is None and not self._is_image(first.task.job):
            self._expect_report(worker, first.task)  # it may have begun
        elif lease is None or lease.attempt != first.attempt:
            self.release_batch(first.task)

    def _expect_report(self, worker: WorkerId, first: TaskKey) -> None:
        """Keep a batch that a worker has lost, or will not get, until that one has reported."""
        batch = self._batches.get(first)
        if batch is None or batch.reporting is not None or batch.is_completed:
            return
        batch.reporting = worker
        if batch.others and not self._is_image(first.job):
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
            left = [one for one in found if one is not None]
            if clock.steady_s() - batch.began_s >= LONG_FRAME_S:
                self.single.update(one.task for one in left)
            self.put_back(*left)

    def on_event(self, event: TaskLeaseChanged | TaskChanged | WorkerChanged | JobRemoved) -> None:
        """Update from an event."""
        match event:
            case TaskLeaseChanged(task=key, attempt=None, worker=worker):
                self._expect_report(worker, key)
            case TaskLeaseChanged(task=key) if key in self._batches:
                self._batches[key].began_s = min(self._batches[key].began_s, clock.steady_s())
            case WorkerChanged(worker=changed) if changed.status is not WorkerStatus.AWAKE:
                asyncio.get_running_loop().call_soon(self.release_next, changed.id)
                asyncio.get_running_loop().call_soon(self.expect_no_report, changed.id)
            case TaskChanged(key=key, status=TaskStatus.COMPLETED):
                self._reserved.pop(key, None)
                self.single.discard(key)
                if key in self._batches:  # the events of its other tasks follow
                    self._batches[key].is_completed = True
                    asyncio.get_running_loop().call_soon(self._release, self._batches[key])
            case JobRemoved(job=job):
                for key in [key for key in self._batches if key.job == job]:
                    self.release_batch(key)
                self.single = {key for key in self.single if key.job != job}
            case _:
                pass
