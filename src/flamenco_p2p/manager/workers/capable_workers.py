"""Knows which workers could run a task now, or as soon as they have finished their present one."""

from __future__ import annotations

from collections.abc import Collection

from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.files.availability import FileAvailability
from flamenco_p2p.manager.lookup import find_task
from flamenco_p2p.manager.workers.availability import WorkerAvailability
from flamenco_p2p.manager.workers.trials import Trials
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types
from flamenco_p2p.store.database import FAIR_FAILURES
from flamenco_p2p.store.reads.failures import FailureReads


class CapableWorkers(ManagerPart):
    """Finds them by what they can do, and by whether they are there."""

    def __init__(
        self,
        context: ManagerContext,
        file_availability: FileAvailability,
        worker_availability: WorkerAvailability,
        trials: Trials,
    ) -> None:
        super().__init__(context)
        self._failures = FailureReads(context.reads)
        self._file_availability = file_availability
        self._worker_availability = worker_availability
        self._trials = trials

    async def available(self, job: Job, task_type: str, commands: bytes = b"[]") -> set[WorkerId]:
        """Return the workers that are there for tasks of a type of a job, or with these commands.

        A machine that is off may stay off, so no task waits for it. Workers that fail everything
        are left out, unless all do and nobody has done better.
        """
        blocked = await self._reads.blocked_workers(job.id)
        there = {
            worker.id
            for worker in self._live_state.workers.values()
            if (worker.id, task_type) not in blocked
            and self._is_there(worker, job, task_type)
            and not self._settings.missing_variables(commands, worker.platform)
        }
        good = {one for one in there if not self._trials.streak_of(one).is_long}
        return good or {one for one in there if not self.is_at_fault(one, job, task_type)}

    def takes(self, worker: Worker, job: Job) -> bool:
        """Return whether a worker renders for a job's owner now, and can get its files."""
        renders = self._worker_availability.renders(worker.id, job)
        return renders and self._file_availability.can_access_files(job, worker)

    def is_at_fault(self, worker: WorkerId, job: Job, task_type: str) -> bool:
        """Return whether a worker fails everything because of itself.

        Others have shown it, or it has failed several jobs while the others were away.
        """
        streak = self._trials.streak_of(worker)
        return streak.is_proven or (
            streak.spans_jobs
            and any(
                not self._live_state.is_awake(other.id)
                and task_type in allowed_task_types(job, other)
                for other in self._live_state.workers.values()
            )
        )

    async def untried(self, key: TaskKey, worker: WorkerId) -> set[WorkerId]:
        """Return the other available workers that have not failed a task. Raises `Unknown`."""
        task, job, failed_by = await find_task(self._reads, key)
        return await self.available(job, task.type, task.commands) - {worker, *failed_by}

    async def must_leave(self, worker: WorkerId, job: Job, task_type: str) -> bool:
        """Return whether a worker that failed everything leaves tasks to others for now."""
        return self._trials.is_pausing(worker) and worker not in await self.available(
            job, task_type
        )

    def failed_jobs(self, worker: WorkerId) -> Collection[JobId]:
        """Return the jobs that a worker tries last, as it fails everything."""
        streak = self._trials.streak_of(worker)
        return streak.jobs if streak.is_long else ()

    async def may_repeat(
        self, worker: WorkerId, task: Task, job: Job, failed_by: Collection[WorkerId]
    ) -> bool:
        """Return whether a worker may try a task again that it has failed.

        Others come first: those that have not tried it yet, then those with fewer other failures.
        If the former are busy, the worker has a second try meanwhile.
        """
        there = await self.available(job, task.type, task.commands)
        if worker not in there or await self._reads.level() < FAIR_FAILURES:
            return False
        others = there - {worker}
        own = self._trials.streak_of(worker).tasks - ({*failed_by} == {worker})
        if any(self._trials.streak_of(other).tasks < own for other in others):
            return False
        untried = others - {*failed_by}
        if any(not self._live_state.leases_of(other) for other in untried):
            return False
        return not untried or len(await self._failures.tries(task)) == 1

    def _is_there(self, worker: Worker, job: Job, task_type: str) -> bool:
        return (
            self._live_state.is_awake(worker.id)
            and worker.requested is None
            and task_type in allowed_task_types(job, worker)
            and self.takes(worker, job)
        )
