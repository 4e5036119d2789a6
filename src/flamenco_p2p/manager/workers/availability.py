"""Decides which workers can take tasks.

That depends on their abilities, on whether people use their machines, on their recent failures, and
on their access to a job's files.
"""

from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.text import join_names
from flamenco_p2p.common.units import describe_duration
from flamenco_p2p.farm import events
from flamenco_p2p.farm.files import ReplicaState
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Availability, Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart, find_task
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.rules.jobs.retry_policy import NO_STREAK, LosingStreak, losing_streak
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types, can_work_on
from flamenco_p2p.rules.workers.machine_use import is_own_job, submitter_name
from flamenco_p2p.store.reads.files import Holders

_MOST_JOBS_TRIED: Final = 20
FIRST_BACKOFF_S: Final = 15.0
MAX_BACKOFF_S: Final = 600.0


class CapableWorkers(ManagerPart):
    """Knows which workers could run a task now, or once they have finished their present one."""

    def __init__(self, context: ManagerContext, locations: FileLocations) -> None:
        super().__init__(context)
        self.files = FileAvailability(context, locations)
        self.use = WorkerAvailability(context)
        self.probation = Probation(context, self.use)

    async def available(self, job: Job, task_type: str, commands: bytes = b"[]") -> set[WorkerId]:
        """Return the awake workers that can run a job's tasks of a type, with these commands.

        A machine that is off may stay off, so no task waits for it. Workers that fail every task
        are left out. If all workers do so, only those that are shown to be at fault are left out.
        """
        blocked = await self._reads.blocked_workers(job.id)
        there = {
            worker.id
            for worker in self._live_state.workers.values()
            if (worker.id, task_type) not in blocked
            and self._live_state.is_awake(worker.id)
            and worker.requested is None
            and task_type in allowed_task_types(job, worker)
            and self.takes(worker, job)
            and not self._settings.missing_variables(commands, worker.platform)
        }
        good = {one for one in there if not self.probation.streak_of(one).is_long}
        return good or {one for one in there if not self.is_at_fault(one, job, task_type)}

    def can_work_on(self, worker_id: WorkerId, job: Job) -> bool:
        """Return whether a worker is awake, accepts a job, and can get the job's files."""
        state = self._live_state
        return worker_id in state.awake_workers() and self.takes(state.worker(worker_id), job)

    def takes(self, worker: Worker, job: Job) -> bool:
        """Return whether a worker renders for a job's owner now, and can get its files."""
        return self._live_state.renders(worker.id, job) and self.files.can_access_files(job, worker)

    def rivals_of(self, job: Job) -> Callable[[Job], bool]:
        """Return a function that tells whether another job competes with `job` for a worker now."""
        workers = [one for one in self._live_state.responding_workers() if can_work_on(job, one)]
        return lambda other: (
            not self.files.unavailable_reason(other)
            and any(can_work_on(other, one) and self.takes(one, other) for one in workers)
        )

    def is_at_fault(self, worker: WorkerId, job: Job, task_type: str) -> bool:
        """Return whether a worker that fails every task is itself the cause, rather than the jobs.

        That is so if other workers have completed its failed tasks, or if it has failed several
        jobs while the other workers were away.
        """
        streak = self.probation.streak_of(worker)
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
        """Return whether a worker that fails every task must leave a job to others for now.

        If there are no other workers, it tries each job once, since the failed jobs may have been
        at fault.
        """
        if not self.probation.is_pausing(worker):
            return False
        streak = self.probation.streak_of(worker)
        if not (streak.is_proven or streak.spans_jobs or job.id in streak.jobs):
            # The worker has failed tasks of only one other job, which may itself be broken. So it
            # may work on this job.
            return False
        there = await self.available(job, task_type)
        failed = self.failed_jobs(worker)
        may_try = not there and job.id not in failed and len(failed) < _MOST_JOBS_TRIED
        return worker not in there and not may_try

    def failed_jobs(self, worker: WorkerId) -> Collection[JobId]:
        """Return the jobs that a worker has failed, if it keeps failing. It tries them last."""
        streak = self.probation.streak_of(worker)
        return streak.jobs if streak.is_long else ()

    async def may_repeat(
        self, worker: WorkerId, task: Task, job: Job, failed_by: Collection[WorkerId]
    ) -> bool:
        """Return whether a worker may retry a task that it has failed.

        Other workers come first: those that have not tried the task yet, and those with fewer
        failures of other tasks. If all workers that have not tried it are busy, this worker gets a
        second try meanwhile.
        """
        there = await self.available(job, task.type, task.commands)
        if worker not in there:
            return False
        others = there - {worker}
        own = self.probation.streak_of(worker).tasks - ({*failed_by} == {worker})
        if any(self.probation.streak_of(other).tasks < own for other in others):
            return False
        untried = others - {*failed_by}
        if any(not self._claims.leases_of(other) for other in untried):
            return False
        return not untried or len(await self._failure_reads.tries(task)) == 1


class WorkerAvailability(ManagerPart):
    """Knows whose jobs each machine accepts now.

    Only the manager gets the workers' reports on that.
    """

    async def load(self) -> None:
        """Load who has submitted jobs. No events may arrive meanwhile."""
        self._live_state.submitters = set(map(submitter_name, await self._reads.submitters()))

    def on_event(self, event: events.JobChanged | events.WorkerChanged) -> None:
        if isinstance(event, events.JobChanged):
            self._live_state.submitters.add(submitter_name(event.job.spec.submitter))
        else:
            self._forget_old_trouble(event.worker)

    def _forget_old_trouble(self, worker: Worker) -> None:
        """Clear the note on a worker's failures as soon as a person wakes the worker."""
        known = self._live_state.workers.get(worker.id)
        present = self._live_state.availability.get(worker.id)
        if known and present and present.trouble and worker.requested_ms > known.requested_ms:
            self._live_state.availability[worker.id] = structs.replace(present, trouble="")

    def set_reason(self, worker: WorkerId, reason: str, *, is_asleep: bool = False) -> None:
        before, now_ms = self._live_state.availability_of(worker), clock.now_ms()
        self._update(worker, structs.replace(before, reason=reason, is_asleep=is_asleep), now_ms)

    def report(self, worker: WorkerId, present: Availability) -> None:
        now_ms = clock.now_ms()
        self._live_state.mark_seen(worker, now_ms)
        before = self._live_state.availability_of(worker)
        present = structs.replace(
            present, second_attempt=before.second_attempt, trouble=before.trouble
        )
        self._update(worker, present, now_ms)
        if (extra := self._claims.extras.get(worker)) and extra.task in present.held:
            # A suspended second attempt is ended. It would only occupy memory, and keep other
            # machines from doing that work.
            self._claims.end(extra)

    def show_extra(self, worker: WorkerId) -> None:
        """Tell a worker and the members that its second attempt began or ended.

        Members have no claim for such work, so they learn of it through the worker's availability.
        """
        extra = self._claims.extras.get(worker)
        self.show(worker, second_attempt=None if extra is None else extra.task)
        self._wake_ups.wake(worker)

    def show(self, worker: WorkerId, **fields: object) -> None:
        """Change fields of a worker's availability that are only for display."""
        before = self._live_state.availability_of(worker)
        if (present := structs.replace(before, **fields)) != before:
            self._live_state.availability[worker] = present
            self._bus.publish([events.AvailabilityChanged(worker=worker)])

    def _update(self, worker: WorkerId, present: Availability, now_ms: int) -> None:
        if self._live_state.update_availability(worker, present, now_ms):
            self._bus.publish([events.AvailabilityChanged(worker=worker)])
            self._wake_ups.wake(worker)  # The worker may be waiting for a task.
            self._wake_ups.wake(WORK_AVAILABLE)

    def would_be_own(self, worker: WorkerId, submitter: str) -> bool:
        """Return whether a submitter's next job would belong to the person at a worker's machine.

        Unlike `LiveState.is_own`, this also works for a submitter who is new to the farm.
        """
        state = self._live_state
        known = state.submitters | {submitter_name(submitter)}
        return is_own_job(submitter, state.availability_of(worker).person, known)


@dataclass(eq=False)
class Probation(ManagerPart):
    """Knows which workers fail one task after another, and when they may try the next task.

    The facts are in the farm's tables, so a new manager knows the same. After a person has requeued
    tasks or woken a worker, the facts are read again within seconds. Until then the worker may have
    another try.
    """

    _availability: WorkerAvailability
    _streaks: dict[WorkerId, LosingStreak] = field(default_factory=dict)
    _restarted: set[WorkerId] = field(default_factory=set)

    def on_event(self, event: events.JobChanged | events.WorkerChanged) -> None:
        match event:
            case events.JobChanged(refresh_tasks=True):
                # A person may have requeued the job's tasks, or unblocked workers.
                self._streaks.clear()
            case events.WorkerChanged(worker=worker) if worker.deleted_ms is not None:
                self._streaks.pop(worker.id, None)
                self._restarted.discard(worker.id)
            case events.WorkerChanged(worker=worker, previous=previous):
                # The worker's failures are read again, as a person may have woken it, which gives
                # it a fresh start.
                self._streaks.pop(worker.id, None)
                if previous is not None and worker.status is WorkerStatus.STARTING:
                    # The worker has restarted, so its machine may have been repaired.
                    self._restarted.add(worker.id)
            case _:
                pass

    async def check(self, _now_ms: int) -> None:
        """Read the failures again of all workers that have some, or were not looked at yet.

        Another worker may have failed or completed the same tasks since, which changes whose fault
        they are.
        """
        for worker in list(self._live_state.workers):
            if self._streaks.get(worker) != NO_STREAK:
                await self.update(worker)

    async def update(self, worker: WorkerId) -> None:
        """Read from the tables again which tasks a worker has failed since its last success."""
        known = self._live_state.workers.get(worker)
        if known is None:
            return
        failures = await self._failure_reads.in_a_row(worker, known.requested_ms)
        streak = self._streaks[worker] = losing_streak(failures)
        self._availability.show(worker, trouble=streak.sentence)

    async def record_failure(self, worker: WorkerId) -> None:
        self._restarted.discard(worker)
        await self.update(worker)

    def record_success(self, worker: WorkerId) -> None:
        self._restarted.discard(worker)
        if self._streaks.get(worker) != NO_STREAK:
            self._streaks[worker] = NO_STREAK
            self._availability.show(worker, trouble="")

    def streak_of(self, worker: WorkerId) -> LosingStreak:
        return self._streaks.get(worker, NO_STREAK)

    def is_pausing(self, worker: WorkerId) -> bool:
        """Return whether a failing worker must wait now, and leave tasks to other workers."""
        next_ms = self.streak_of(worker).next_task_ms
        return clock.now_ms() < next_ms and worker not in self._restarted


class _Declined(NamedTuple):
    """Records that a worker has handed back a task, and gets no task of that job until `until_s`.

    `why` is the worker's message. `epoch` is the job's epoch at that time, so the record ends when
    tasks of the job are requeued: these may not have the same obstacle.
    """

    epoch: int
    until_s: float
    backoff_s: float
    why: str

    def applies(self, job: Job, now_s: float) -> bool:
        return now_s < self.until_s and job.epoch <= self.epoch


class _Needed(NamedTuple):
    """The nodes that hold the earlier results that a handed-back task needs.

    The record applies until a task of the job is requeued or finished. `state` has the job's epoch
    and its number of finished tasks, to notice that.
    """

    state: tuple[int, int]
    step: str  # This is the name of the task.
    holders: Collection[Holders]


class FileLocations(ManagerPart):
    """Knows which nodes have the copied files of each job.

    `up` are the nodes that are online; `FileAvailability` keeps that set up to date.
    """

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self.of_jobs: dict[JobId, set[NodeId]] = {}
        self.names: dict[NodeId, str] = {}
        self.up: frozenset[NodeId] = frozenset()

    async def load(self) -> None:
        """Load which nodes have each job's files. No events may arrive meanwhile."""
        self.of_jobs = {}
        for job, node, how in await self._files.input_locations():
            self.of_jobs.setdefault(job, set()).update({node} if how else ())

    def on_event(self, event: events.FileLocationChanged | events.JobRemoved) -> None:
        match event:
            case events.FileLocationChanged(job=job, node=node, how=ReplicaState.GONE):
                self.of_jobs.setdefault(job, set()).discard(node)
            case events.FileLocationChanged(job=job, node=node):
                self.of_jobs.setdefault(job, set()).add(node)
                self._wake_ups.wake(WORK_AVAILABLE)
            case events.JobRemoved(job=job):
                self.of_jobs.pop(job, None)


class FileAvailability(ManagerPart):
    """Knows which workers can get a job's copied files, by where these are and which nodes are up.

    A job for which no node has reported files counts as available. A worker that has handed back a
    task, for instance because its disk is full, gets other work for a while.
    """

    def __init__(self, context: ManagerContext, locations: FileLocations) -> None:
        super().__init__(context)
        self._locations = locations
        # This holds since when each node has been down, as far as this node knows.
        self._down_s: dict[NodeId, float] = {}
        self._up_s: dict[NodeId, float] = {}
        self._declined: dict[tuple[JobId, WorkerId], _Declined] = {}
        self._needed: dict[JobId, _Needed] = {}
        self._checked_s = 0.0

    def on_event(self, event: events.JobRemoved) -> None:
        self._needed.pop(event.job, None)
        self.forget_declines(event.job)

    async def check(self, _now_ms: int) -> None:
        if self.check_nodes(clock.steady_s()):
            self._wake_ups.wake(WORK_AVAILABLE)

    def check_nodes(self, now_s: float) -> bool:
        """Update which nodes are up; return whether a worker may get work it could not before."""
        nodes, before = self._nodes(), self._locations.up
        self._locations.up = up = frozenset(node.id for node in nodes if node.online)
        self._locations.names.update({node.id: node.name for node in nodes if not node.temporary})
        self._up_s = {node: since_s for node, since_s in self._up_s.items() if node in up}
        self._track_uptimes({node.id for node in nodes}, now_s)
        since_s, self._checked_s = self._checked_s, now_s
        if not up <= before:
            self._declined.clear()  # A node that is back may have the missing files.
            return True
        return any(since_s < entry.until_s <= now_s for entry in self._declined.values())

    def _track_uptimes(self, nodes: Collection[NodeId], now_s: float) -> None:
        for node in nodes:
            if node in self._locations.up:
                self._down_s.pop(node, None)
                self._up_s.setdefault(node, now_s)
            else:
                self._up_s.pop(node, None)
                self._down_s.setdefault(node, now_s)

    def record_decline(
        self, job: Job, worker: WorkerId, why: str, *, is_growing: bool = True
    ) -> None:
        """Keep a worker from a job for a while, as it has handed back one of the job's tasks.

        With `is_growing`, the pause doubles each time.
        """
        before = self._declined.get((job.id, worker)) if is_growing else None
        pause_s = FIRST_BACKOFF_S if before is None else min(2 * before.backoff_s, MAX_BACKOFF_S)
        # The longest pause is used, as a retry is useless until the nodes with the needed results
        # return. Their return ends the pause anyway.
        if self._missing_holders(job):
            pause_s = MAX_BACKOFF_S
        until_s = clock.steady_s() + pause_s
        self._declined[job.id, worker] = _Declined(job.epoch, until_s, pause_s, why)

    async def record_needed_results(self, job: Job, task: TaskKey) -> None:
        """Note which nodes have the results that a handed-back task needs, to explain the wait."""
        holders = await self._files.holders_of_dependencies(task)
        for awaited in job.conditions.after:
            results = await self._files.of_jobs_before.read(
                task, awaited.job, by_frame=awaited.by_frame, only_newer=False
            )
            holders |= results.holders
        if found := await self._reads.task(task):
            self._needed[job.id] = _Needed((job.epoch, job.tally.done), found[0].name, holders)

    def forget_declines(self, job: JobId) -> None:
        """Let all workers have a job's tasks again, as their reason to decline them is gone."""
        self._declined = {key: entry for key, entry in self._declined.items() if key[0] != job}

    # --- queries

    def any_up(self, nodes: Collection[NodeId]) -> bool:
        return not self._locations.up.isdisjoint(nodes)

    def all_down_for(self, nodes: Collection[NodeId], for_s: float, now_s: float) -> bool:
        """Return whether all these nodes have been down for `for_s`; True if there are none."""
        # The nodes may include former members, which `check_nodes` does not track.
        self._track_uptimes(nodes, now_s)
        return all(now_s - self._down_s.get(node, now_s) >= for_s for node in nodes)

    def is_up_for(self, node: NodeId, for_s: float, now_s: float) -> bool:
        return now_s - self._up_s.get(node, now_s) >= for_s

    def can_access_files(self, job: Job, worker: Worker) -> bool:
        """Return whether a worker can get a job's files, and has not lately declined the job."""
        declined = self._declined.get((job.id, worker.id))
        if declined is not None and declined.applies(job, clock.steady_s()):
            return False
        if job.spec.checkout is None:
            return True
        locations = self._locations.of_jobs.get(job.id)
        return locations is None or worker.node in locations or self.any_up(locations)

    def declined_by(self, job: Job) -> dict[WorkerId, str]:
        """Return the workers that get no tasks of a job for now, with their reasons."""
        now_s = clock.steady_s()
        return {
            worker: declined.why
            for (of, worker), declined in self._declined.items()
            if of == job.id and declined.applies(job, now_s)
        }

    def unavailable_reason(self, job: Job) -> str:
        """Return why no worker can get the files of a job; "" if some worker can."""
        locations = self._locations.of_jobs.get(job.id)
        if job.spec.checkout is None or locations is None or self.any_up(locations):
            return self._stranded_reason(job)
        if not locations:
            return "No machine has its files any more. Submit the job again."
        return f"Its files are unavailable: {self._named(locations)} cannot be reached."

    def _stranded_reason(self, job: Job) -> str:
        if job.tally.active or not (off := self._missing_holders(job)):
            return ""
        step = f"Its next step, “{self._needed[job.id].step}”,"
        text = f"{step} needs earlier results, but {self._named(off)} cannot be reached."
        checkout, after_ms = job.spec.checkout, self._settings.now.lost_after_ms
        is_undelivered = checkout is not None and checkout.submitting_node not in off
        # The promise to render the results again is not made for a job with dependencies, as the
        # missing results may be another job's.
        if after_ms and is_undelivered and not job.conditions.after:
            text += f" After {describe_duration(after_ms)} of absence, they are rendered again."
        return text

    def _missing_holders(self, job: Job) -> set[NodeId]:
        """Return the nodes that are off and have the only copies of results that a job needs."""
        needed = self._needed.get(job.id)
        if needed is None or needed.state != (job.epoch, job.tally.done):
            return set()
        return {node for some in needed.holders if not self.any_up(some) for node in some}

    def _named(self, nodes: Collection[NodeId]) -> str:
        names = self._locations.names
        known = [f"“{names[node]}”" for node in sorted(nodes) if node in names]
        return join_names(known) if known else "the machines that have them"
