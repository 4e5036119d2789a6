"""End attempts that are silent, too long or stalled, or whose machine is in use or gone.

This module also lists the running tasks, beginning with those that look stuck.
"""

import logging
from dataclasses import dataclass

from msgspec import structs

from flamenco_p2p.common.errors import FarmError, Unknown
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.ids import format_id, format_task_id
from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.manager.work.failures import Failures
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.image_slices import has_usual_time
from flamenco_p2p.rules.jobs import estimates
from flamenco_p2p.wire.machines import RunningTask

log = logging.getLogger(__name__)


@dataclass(eq=False)
class TaskTimeouts(ManagerPart):
    _workers: CapableWorkers
    _failures: Failures
    _fair_queue: FairQueue

    async def check(self, now_ms: int) -> None:
        limits = self._settings.now
        for lease in self._running_leases():
            silent_ms, ran_ms = now_ms - lease.last_report_ms, lease.seen_run_ms(now_ms)
            if why := (
                estimates.silence_timeout(silent_ms=silent_ms, limit_ms=limits.task_timeout_ms)
                or estimates.run_time_limit(ran_ms=ran_ms, limit_ms=limits.run_limit_ms)
            ):
                await self._time_out(lease, why)

    def _running_leases(self) -> list[Claim]:
        """Return all assigned attempts except those suspended while a person uses the machine."""
        return [one for one in self._claims.leases.values() if one.suspended_ms is None]

    async def running_tasks(self, now_ms: int) -> list[RunningTask]:
        """Return the running tasks: first those that look stuck, then by run time."""
        absent = self._live_state.absent
        leases = [one for one in self._running_leases() if one.worker not in absent]
        before_ms = now_ms - estimates.MIN_SUSPICIOUS_MS
        long_running = [lease.task for lease in leases if lease.started_ms <= before_ms]
        types = await self._history.task_types(long_running)
        usual_ms = {
            (job_id, type_): estimates.usual_step_ms(await self._history.task_durations(job, type_))
            for job_id, type_ in {(task.job, type_) for task, type_ in types.items()}
            if (job := self._live_state.jobs.get(job_id)) is not None
        }
        running = [
            self._describe(one, now_ms, usual_ms.get((one.task.job, types.get(one.task, "")), 0))
            for one in leases
        ]
        for extra in [one for one in self._claims.extras.values() if one.worker not in absent]:
            # Second attempts have timeouts of their own, so they are never shown as stuck.
            shown = structs.replace(self._describe(extra, now_ms, 0), stuck="", is_repetition=True)
            # The job is read from the database, as it may have ended.
            job = await self._reads.job(extra.task.job)
            running.append(structs.replace(shown, job_name=job.spec.name) if job else shown)
        return sorted(running, key=lambda one: (not one.stuck, -one.ran_s, one.worker_id))

    def _describe(self, lease: Claim, now_ms: int, usual_ms: int) -> RunningTask:
        ran_ms = max(0, now_ms - lease.started_ms)
        silent_ms = max(0, now_ms - lease.last_progress_ms)
        job = self._live_state.jobs.get(lease.task.job)
        worker = self._live_state.workers.get(lease.worker)
        if job is not None and not has_usual_time(job, lease.role):
            usual_ms = 0
        is_evaluating = bool(lease.frame and lease.frame.is_evaluating)
        stuck = estimates.suspicious_reason(
            steps_done=lease.steps_done,
            # While Blender evaluates earlier frames to reach this one, the run time is ignored, as
            # there is no usual duration to compare it with.
            ran_ms=0 if is_evaluating else lease.seen_run_ms(now_ms),
            silent_ms=silent_ms,
            usual_ms=usual_ms,
        )
        return RunningTask(
            task_id=format_task_id(lease.task),
            job_id=format_id(lease.task.job),
            name=lease.name,
            role=lease.role,
            frames=lease.frames,
            job_name="" if job is None else job.spec.name,
            worker_id=format_id(lease.worker),
            worker_name="" if worker is None else worker.name,
            ran_s=ran_ms / 1000,
            silent_s=silent_ms / 1000,
            usual_s=usual_ms / 1000,
            is_evaluating=is_evaluating,
            compiles=lease.compiles,
            stuck="" if lease.compiles else stuck,
        )

    async def end_stalled(self, now_ms: int) -> None:
        for lease in self._running_leases() if self._settings.now.freeze_factor else ():
            if lease.compiles or now_ms - lease.last_progress_ms < estimates.MIN_STALLED_MS:
                continue  # The task cannot have stalled yet, so the database is not read.
            found = await self._reads.task(lease.task)
            durations = await self._history.task_durations(found[1], found[0].type) if found else []
            why = estimates.stalled_reason(
                # The task may have made progress during the reads above.
                silent_ms=now_ms - lease.last_progress_ms,
                steps_done=lease.steps_done,
                steps_total=lease.steps_total,
                finished_tasks=durations,
                factor=self._settings.now.freeze_factor,
            )
            if why:
                await self._time_out(lease, why)

    async def _time_out(self, lease: Claim, why: Notice) -> None:
        """End an attempt as timed out, unless it has just ended by itself."""
        try:
            await self._failures.record(
                lease.worker, lease.task, lease.attempt, why, str(why), timed_out=True
            )
        except FarmError as error:
            log.info("task %s ended by itself meanwhile: %s", format_task_id(lease.task), error)

    async def move_waiting_tasks(self, now_ms: int) -> None:
        """Requeue tasks that are suspended on a machine in use, or whose node has ended.

        Another worker must render a suspended frame from the start, and nobody knows when the
        machine will be free again. So the frame waits for as long as it has been rendered. That
        costs at most twice the time of moving it at once or never, whichever would have been
        better. It does not wait if the person at that machine has a job for it.
        """
        for lease in list(self._claims.leases.values()):
            try:
                activity = await self._why_move(lease, now_ms)
            except Unknown:  # The task's job has just been removed.
                continue
            if activity:
                decision = HandBackTasks(
                    worker=lease.worker, attempt=lease.attempt, activity=activity,
                    heard_ms=self._live_state.absent_since_ms.get(lease.worker, 0),
                )  # fmt: skip
                await self._proposer.propose(decision)

    async def _why_move(self, lease: Claim, now_ms: int) -> str:
        absence, since_ms = self._live_state.absent.get(lease.worker), lease.suspended_ms
        if absence and absence.contact.has_left and await self._has_taker(lease):
            return "Given to another machine, as flamenco-p2p has ended on its own one"
        if since_ms is None:
            return ""
        if now_ms - since_ms >= since_ms - lease.started_ms and await self._has_taker(lease):
            return "Given to another machine, as its own one is in use"
        if await self._blocks_own_job(lease):
            return "Returned, as its machine renders a job of the person who uses it"
        return ""

    async def _has_taker(self, lease: Claim) -> bool:
        free = self._live_state.free_workers()
        return bool(free and free & await self._workers.untried(lease.task, lease.worker))

    async def _blocks_own_job(self, lease: Claim) -> bool:
        """Return whether a suspended task keeps its machine from a job of the person using it.

        Only a job for which no other worker is free counts.
        """
        state, capable = self._live_state, self._workers
        worker = state.workers.get(lease.worker)
        if worker is None or self._settings.now.is_paused:
            return False
        for job in list(state.jobs.values()):
            if job.id == lease.task.job or state.waiting_jobs.unmet_dependencies(job):
                continue
            if self._fair_queue.may_grow(job) and capable.takes(worker, job):
                for task_type in await self._history.ready_types(job.id):
                    able = await capable.available(job, task_type)
                    if worker.id in able and not able & self._live_state.free_workers():
                        return True
        return False
