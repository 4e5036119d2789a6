"""Collects what `rules/queue/forecast` needs, from this node's copy of the farm's data."""

import asyncio
from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_reports import FarmForecast, JobEstimate, PriorityOutlook
from flamenco_p2p.farm.jobs import Job, Overrides, Tally
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.queue.waiting_jobs import local_time
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.manager.work.held_frames import HeldFrames
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.manager.workers.sleep_scheduler import SleepScheduler
from flamenco_p2p.rules.frames.holds import rendered_share
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE, SLICES
from flamenco_p2p.rules.jobs.estimates import (
    MIN_FINISHED_TASKS,
    StepEstimate,
    TaskDuration,
    estimate_step,
    failing_estimate,
    is_reliable,
    is_slower_than,
    remaining_work,
)
from flamenco_p2p.rules.jobs.progress import renders_first_test
from flamenco_p2p.rules.jobs.scheduling import can_work_on, is_schedulable, opens_file
from flamenco_p2p.rules.queue import forecast as rules
from flamenco_p2p.rules.queue.deadlines import with_known_end

MAX_HISTORY_LOOKUPS: Final = 20
"""A forecast looks up earlier jobs for at most this many new jobs; each look-up reads all jobs."""

_FEW_JOBS: Final = 20
_KEPT_S_PER_JOB: Final = 0.02
"""A forecast is reused this long for each job beyond `_FEW_JOBS`, as it is slow for many jobs."""

# A job's time per frame is measured again when the number of its finished frames has grown by this
# factor.
_MEASURED_AGAIN: Final = 1.05

_PLANNED_S: Final = 14 * 24 * 3600

# A night is a worker's planned sleep: its start and end, in seconds from now.
_Night = tuple[float, float]


class _Measure(NamedTuple):
    done: int  # This many frames were done at the time of the measurement.
    step_time: StepEstimate | None
    at_once: float
    overrides: Overrides
    workers: frozenset[WorkerId]


@dataclass(eq=False)
class Forecast(ManagerPart):
    _fair_queue: FairQueue
    _workers: CapableWorkers
    _scheduler: SleepScheduler
    _held_frames: HeldFrames
    _earlier_times: dict[JobId, list[TaskDuration]] = field(default_factory=dict)
    _step_times: dict[JobId, _Measure] = field(default_factory=dict)
    _last: tuple[float, rules.Queue, dict[JobId, JobEstimate]] | None = None
    _lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def forecast(self) -> FarmForecast | None:
        """Return when all jobs may be finished; None if there is nothing to do."""
        if not (jobs := await self._shown_estimates()):
            return None
        likely = [one for one in jobs.values() if one.likely_s is not None]
        if unknown := len(jobs) - len(likely):
            is_stuck = all(one.lacks_machine for one in jobs.values())
            why = "No machine is available." if is_stuck else "It is too early to say."
            return FarmForecast(estimate=JobEstimate(why=why), unknown=unknown, jobs=jobs)
        last = JobEstimate(
            earliest_s=max(one.earliest_s or 0 for one in likely),
            likely_s=max(one.likely_s or 0 for one in likely),
            latest_s=max(one.latest_s or 0 for one in likely),
        )
        return FarmForecast(estimate=last, unknown=0, jobs=jobs)

    async def of_job(self, job: Job) -> JobEstimate:
        """Return when a job that has not ended may be completed."""
        if job.desired is DesiredState.PAUSED:
            state = "is pausing" if job.status is JobStatus.PAUSE_REQUESTED else "is paused"
            state = "waits for approval" if job.cause is Cause.TEST_FRAMES else state
            return JobEstimate(why=f"The job {state}.")
        if not is_schedulable(job):
            return JobEstimate(why="The job is not in the queue.")
        jobs = await self._shown_estimates()
        return jobs.get(job.id, JobEstimate(why="It has only just come into the queue."))

    async def remaining(self) -> list[rules.Remaining]:
        """Return what is left of the jobs in the queue, except those that keep failing."""
        queue, estimates = await self._estimates()
        return [job for job in queue.jobs if not estimates[job.entry.id].is_failing]

    async def place_of(self, job: Job) -> tuple[rules.Queue, rules.Remaining | None, JobEstimate]:
        """Return the queue, the remaining work of a job, and the job's estimate.

        The remaining work is None if the job is not in the queue, or the farm is paused.
        """
        queue, estimates = await self._estimates()
        own = next((one for one in queue.jobs if one.entry.id == job.id), None)
        if own is None or self._settings.now.is_paused:
            return queue, None, await self.of_job(job)
        return queue, own, estimates[job.id]

    async def workers_for(self, job: Job) -> list[WorkerId]:
        groups = await self._by_nights()
        return [one.id for _, workers in groups for one in workers if self._suits(one, job)]

    async def finished_holds(self, job: Job) -> int:
        if not await self._history.may_have_copies(job):
            return job.held_frames
        copied, _ = await self._history.copies(job)
        return max(copied, self._held_frames.finished.get(job.id, 0))

    async def with_priority(self, job: Job, priority: int) -> PriorityOutlook:
        queue, before = await self._estimates()
        if job.id in before and before[job.id].latest_s is not None and not renders_first_test(job):
            changed = queue.with_priority(job.id, priority)
            after = await asyncio.to_thread(rules.estimate_jobs, changed)
            if after[job.id].latest_s is not None:
                after[job.id] = with_known_end(job, after[job.id], clock.now_ms(), before[job.id])
        else:
            after = {job.id: await self.of_job(job)}
        now, state = local_time(job, clock.now_ms()), self._live_state
        return rules.priority_outlook(job, priority, state.jobs, before, after, now, state.title)

    async def _shown_estimates(self) -> dict[JobId, JobEstimate]:
        _, estimates = await self._estimates()
        jobs, now_ms = self._live_state.jobs, clock.now_ms()
        shown = dict(estimates)
        for job in filter(None, map(jobs.get, estimates)):
            shown[job.id] = with_known_end(job, estimates[job.id], now_ms)
            if shown[job.id].latest_s is not None and renders_first_test(job):
                shown[job.id] = JobEstimate(why="After its test frames, it may wait for approval.")
            elif job.tally.active and _only_joins(job):
                why = (
                    "It is rendered in one piece." if job.undivided else "Its last step is running."
                )
                shown[job.id] = JobEstimate(why=why)
        return shown

    async def _estimates(self) -> tuple[rules.Queue, dict[JobId, JobEstimate]]:
        async with self._lock:
            if self._last is None or self._last[0] <= clock.steady_s():
                queue = await self._queue()
                if self._settings.now.is_paused:
                    paused = JobEstimate(why="The farm is paused.")
                    return queue, {job.entry.id: paused for job in queue.jobs}
                estimates = await asyncio.to_thread(rules.estimate_jobs, queue)
                estimates |= await self._failing() | self._without_files()
                kept_s = _KEPT_S_PER_JOB * (len(queue.jobs) - _FEW_JOBS)
                self._last = clock.steady_s() + kept_s, queue, estimates
            return self._last[1:]

    async def _failing(self) -> dict[JobId, JobEstimate]:
        begun = [job.id for job in self._live_state.jobs.values() if job.status is JobStatus.ACTIVE]
        return {
            job: estimate
            for job in begun
            if (estimate := failing_estimate(await self._history.failed_in_a_row(job))) is not None
        }

    def _without_files(self) -> dict[JobId, JobEstimate]:
        waiting = (job for job in self._live_state.jobs.values() if not job.tally.active)
        return {
            job.id: JobEstimate(why=why)
            for job in filter(is_schedulable, waiting)
            if (why := self._workers.files.unavailable_reason(job))
        }

    async def _queue(self) -> rules.Queue:
        live_state = self._live_state
        queued = filter(is_schedulable, live_state.jobs.values())
        due = {job.id: live_state.with_current_steps(job) for job in queued}
        now_ms, leases = clock.now_ms(), defaultdict[JobId, list[Claim]](list)
        stranded = defaultdict[JobId, list[tuple[float, int]]](list)
        repeated = live_state.repeated_tasks()
        for lease in live_state.claims.leases.values():
            if (absence := live_state.absent.get(lease.worker)) is None:
                leases[lease.task.job].append(lease)
            else:  # The worker is absent, so its task must be rendered from the start.
                wait_s = 0 if lease.task in repeated else absence.requeue_in_s or 0
                stranded[lease.task.job].append((wait_s, max(1, lease.steps_total)))
        pools, workers, periods = await self._pools(due.values())
        running_s = {
            job: [max(0, now_ms - one.started_ms - one.steps_ms) / 1000 for one in leases[job]]
            for job in due
        }
        await self._look_up_earlier_jobs(due, running_s)
        for job in due.values():
            self._step_times[job.id] = await self._measure(
                job, leases[job.id], workers[pools[job.id]]
            )
        jobs = [
            rules.Remaining(
                # The forecast ignores the higher priority that a job has only during its test
                # frames.
                self._fair_queue.entry(job)._replace(priority=job.priority),
                *remaining_work(job, [one.steps_total - one.steps_done for one in leases[job.id]]),
                step_time=self._step_times[job.id].step_time,
                at_once=self._step_times[job.id].at_once,
                running_s=running_s[job.id],
                batches=[1 + len(one.batch) for one in leases[job.id]],
                pool=pools[job.id],
                start_s=max(0, job.conditions.not_before_ms - now_ms) / 1000,
                after=live_state.waiting_jobs.unmet_dependencies(job),
                stranded=stranded[job.id],
            )
            for job in due.values()
        ]
        self._fair_queue.order.charge(clock.steady_s())
        return rules.Queue.of(self._fair_queue.order, jobs, periods)

    async def _look_up_earlier_jobs(
        self, due: Mapping[JobId, Job], running_s: Mapping[JobId, Sequence[float]]
    ) -> None:
        """Fetch earlier jobs' frame times for new jobs, and drop cached times that are stale."""
        step_times = self._step_times = {
            job: one
            for job, one in self._step_times.items()
            if job in due and one.overrides == due[job].spec.overrides
        }
        earlier = self._earlier_times = {
            j: t for j, t in self._earlier_times.items() if j in step_times
        }
        new = [job for job in due.values() if job.id not in earlier and not is_reliable(job.tally)]
        for job in new[:MAX_HISTORY_LOOKUPS]:
            earlier[job.id] = await self._history.previous_job_duration(job, clock.now_ms())
            step_times.pop(job.id, None)
        for id_, times in earlier.items():
            if times and is_slower_than(times, running_s[id_]):
                earlier[id_] = []
                step_times.pop(id_, None)

    async def _measure(
        self, job: Job, leases: Sequence[Claim], workers: frozenset[WorkerId]
    ) -> _Measure:
        # An image that cannot be divided has empty slices, whose times say nothing.
        if job.undivided:
            return _Measure(0, None, 1.0, job.spec.overrides, workers)
        has_chunks = job.steps_total > job.tally.total
        tally = Tally(total=job.steps_total, done=job.steps_done) if has_chunks else job.tally
        known, earlier = self._step_times.get(job.id), self._earlier_times.get(job.id, ())
        done = tally.done
        if known and known.workers == workers:
            is_settled = known.step_time is not None and known.step_time.is_reliable
            if known.done <= done <= known.done * (_MEASURED_AGAIN if is_settled else 1):
                return known
        own = await self._history.task_durations(job) if done else []
        begun = (one for one in leases if one.steps_done)
        own += [TaskDuration(one.steps_ms / 1000, one.steps_done, one.worker) for one in begun]
        measured = sum(max(1, one.steps) for one in own)
        if measured < min(MIN_FINISHED_TASKS, tally.done) and not job.held_frames:
            # Test frames and frames with earlier overrides are done, but give no usable time.
            tally = Tally(total=tally.total, done=measured)
        if earlier and is_slower_than(earlier, [one.step_s for one in own]):
            earlier = ()
        step_time = estimate_step(tally, own, earlier, workers)
        # Frame times from an earlier job already include the effect of several tasks on one
        # machine.
        at_once = 1.0
        if step_time and (is_reliable(tally) or not earlier):
            at_once = await self._history.tasks_at_once(job.id, clock.now_ms())
            if job.held_frames:
                step_time = step_time.times(rendered_share(job, await self.finished_holds(job)))
        return _Measure(done, step_time, at_once, job.spec.overrides, workers)

    async def _pools(
        self, jobs: Iterable[Job]
    ) -> tuple[dict[JobId, int], list[frozenset[WorkerId]], list[rules.Period]]:
        """Group the workers into pools, each with the machines that suit some jobs.

        Returns the index of each job's pool, the pools, and their sizes over time. The first pool
        has all machines.
        """
        groups = await self._by_nights()
        workers = [worker for _, some in groups for worker in some]
        pools = {frozenset(worker.id for worker in workers): 0}
        of_needs: dict[Hashable, int] = {}
        of_job = {}
        for job in jobs:
            spec = job.spec
            if not job.tally.active and self._workers.files.unavailable_reason(job):
                of_job[job.id] = pools.setdefault(frozenset(), len(pools))
                continue
            needs = (
                spec.worker_tag, spec.blender, spec.device_of_frames, spec.checkout is None,
                spec.submitter, opens_file(job),
            )  # fmt: skip
            if needs not in of_needs:
                pool = frozenset(worker.id for worker in workers if self._suits(worker, job))
                of_needs[needs] = pools.setdefault(pool, len(pools))
            of_job[job.id] = of_needs[needs]
        return of_job, list(pools), _periods(groups, list(pools))

    def _suits(self, worker: Worker, job: Job) -> bool:
        return can_work_on(job, worker) and (
            worker.status is WorkerStatus.ASLEEP or self._live_state.renders(worker.id, job)
        )

    async def _by_nights(self) -> list[tuple[list[_Night], list[Worker]]]:
        """Group the workers by sleep schedule; return each group's planned sleep and workers.

        Workers that sleep and will not wake by themselves are left out.
        """
        now_ms = clock.now_ms()
        alike: dict[Hashable, list[Worker]] = {}
        for worker in self._live_state.responding_workers():
            if worker.status in (WorkerStatus.AWAKE, WorkerStatus.ASLEEP):
                alike.setdefault((worker.sleep, _stays_awake(worker)), []).append(worker)
        groups = []
        for first, *others in alike.values():
            planned = await self._scheduler.planned_sleep(
                [first], now_ms, now_ms + _PLANNED_S * 1000
            )
            nights = [
                ((one.start_ms - now_ms) / 1000, (one.end_ms - now_ms) / 1000) for one in planned
            ]
            has_begun = bool(nights) and nights[0][0] <= 0
            if _stays_awake(first):
                # A worker that is awake during its night was probably woken by a person, so that
                # night is ignored.
                groups.append((nights[has_begun:], [first, *others]))
            elif has_begun:
                groups.append((nights, [first, *others]))
        return groups


def _stays_awake(worker: Worker) -> bool:
    returns = worker.requested is None or worker.requested.status is WorkerStatus.RESTART
    return worker.status is WorkerStatus.AWAKE and returns


def _only_joins(job: Job) -> bool:
    """Return whether a divided image lacks only its last task, which joins and denoises the slices.

    The times of the slices say nothing about how long that takes.
    """
    return job.spec.type == IMAGE_JOB_TYPE and job.tally.done == job.tally.total - 1 >= SLICES


def _periods(
    groups: Sequence[tuple[list[_Night], list[Worker]]], pools: Sequence[frozenset[WorkerId]]
) -> list[rules.Period]:
    """Return how many machines each pool has over time; beyond `_PLANNED_S`, the average counts."""
    sizes = [[sum(one.id in pool for one in workers) for _, workers in groups] for pool in pools]

    def period(start_s: float, awake: Sequence[float]) -> rules.Period:
        counts = (sum(n * part for n, part in zip(size, awake, strict=True)) for size in sizes)
        return rules.Period(start_s, dict(enumerate(counts)))

    changes = {0.0, *(at_s for nights, _ in groups for night in nights for at_s in night)}
    periods = [
        period(at_s, [not any(a <= at_s < b for a, b in nights) for nights, _ in groups])
        for at_s in sorted(changes - {_PLANNED_S})
    ]
    usual = [1 - sum(b - a for a, b in nights) / _PLANNED_S for nights, _ in groups]
    return [*periods, period(_PLANNED_S, usual)]
