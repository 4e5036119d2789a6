"""Which workers can take tasks: by their abilities, machines' use, failures and access to files."""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.files import ReplicaState
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.levels import FAIR_FAILURES
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.farm.workers import Availability, Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart, find_task
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.rules.jobs.retry_policy import NO_STREAK, LosingStreak, losing_streak
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types, can_work_on
from flamenco_p2p.rules.units import describe_duration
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
        """Return the workers that are there for tasks of a type of a job, or with these commands.

        A machine that is off may stay off, so no task waits for it. Workers that fail everything
        are left out, unless all do and nobody has done better.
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
        """Return whether a worker is awake, and takes a job."""
        state = self._live_state
        return worker_id in state.awake_workers() and self.takes(state.worker(worker_id), job)

    def takes(self, worker: Worker, job: Job) -> bool:
        """Return whether a worker renders for a job's owner now, and can get its files."""
        return self._live_state.renders(worker.id, job) and self.files.can_access_files(job, worker)

    def rivals_of(self, job: Job) -> Callable[[Job], bool]:
        """Return a test of whether another job could now have a worker that suits this one."""
        workers = [one for one in self._live_state.responding_workers() if can_work_on(job, one)]
        return lambda other: (
            not self.files.unavailable_reason(other)
            and any(can_work_on(other, one) and self.takes(one, other) for one in workers)
        )

    def is_at_fault(self, worker: WorkerId, job: Job, task_type: str) -> bool:
        """Return whether a worker fails everything because of itself.

        Others have shown it, or it has failed several jobs while the others were away.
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
        """Return whether a worker that failed everything leaves tasks to others for now.

        If there are no others, it tries each job once: the failed ones may have been at fault.
        """
        if not self.probation.is_pausing(worker):
            return False
        streak = self.probation.streak_of(worker)
        if not (streak.is_proven or streak.spans_jobs or job.id in streak.jobs):
            return False  # it has failed only one job, which nobody else has tried
        there = await self.available(job, task_type)
        failed = self.failed_jobs(worker)
        may_try = not there and job.id not in failed and len(failed) < _MOST_JOBS_TRIED
        return worker not in there and not may_try

    def failed_jobs(self, worker: WorkerId) -> Collection[JobId]:
        """Return the jobs that a worker tries last, as it fails everything."""
        streak = self.probation.streak_of(worker)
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
        own = self.probation.streak_of(worker).tasks - ({*failed_by} == {worker})
        if any(self.probation.streak_of(other).tasks < own for other in others):
            return False
        untried = others - {*failed_by}
        if any(not self._claims.leases_of(other) for other in untried):
            return False
        return not untried or len(await self._failure_reads.tries(task)) == 1


class WorkerAvailability(ManagerPart):
    """Knows for whom each machine renders. Only the manager gets the workers' reports."""

    async def load(self) -> None:
        """Load who has submitted jobs. No events may arrive meanwhile."""
        self._live_state.submitters = set(map(submitter_name, await self._reads.submitters()))

    def on_event(self, event: events.JobChanged | events.WorkerChanged) -> None:
        if isinstance(event, events.JobChanged):
            self._live_state.submitters.add(submitter_name(event.job.spec.submitter))
        else:
            self._forget_old_trouble(event.worker)

    def _forget_old_trouble(self, worker: Worker) -> None:
        """Forget the failures of a worker that a person has just woken, before it is shown."""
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
            self._claims.end(extra)  # it would keep its memory, and the work from other machines

    def show_extra(self, worker: WorkerId) -> None:
        """Show a worker's extra work, which members have no claim for; or tell it of its end."""
        extra = self._claims.extras.get(worker)
        self.show(worker, second_attempt=None if extra is None else extra.task)
        self._wake_ups.wake(worker)

    def show(self, worker: WorkerId, **fields: object) -> None:
        """Change those fields of a worker's availability that are only for people."""
        before = self._live_state.availability_of(worker)
        if (present := structs.replace(before, **fields)) != before:
            self._live_state.availability[worker] = present
            self._bus.publish([events.AvailabilityChanged(worker=worker)])

    def _update(self, worker: WorkerId, present: Availability, now_ms: int) -> None:
        if self._live_state.update_availability(worker, present, now_ms):
            self._bus.publish([events.AvailabilityChanged(worker=worker)])
            self._wake_ups.wake(worker)  # it may wait for a task
            self._wake_ups.wake(WORK_AVAILABLE)

    def would_be_own(self, worker: WorkerId, submitter: str) -> bool:
        """Return `LiveState.is_own` for the next job of a submitter, who may be new to the farm."""
        state = self._live_state
        known = state.submitters | {submitter_name(submitter)}
        return is_own_job(submitter, state.availability_of(worker).person, known)


@dataclass(eq=False)
class Probation(ManagerPart):
    """Knows which workers fail one task after another, and when they may try the next one.

    The facts are in the farm's tables, so a new manager knows the same. After people have changed
    things, they are read again within seconds; until then a worker may have another try.
    """

    _availability: WorkerAvailability
    _streaks: dict[WorkerId, LosingStreak] = field(default_factory=dict)
    _restarted: set[WorkerId] = field(default_factory=set)

    def on_event(self, event: events.JobChanged | events.WorkerChanged) -> None:
        match event:
            case events.JobChanged(refresh_tasks=True):
                self._streaks.clear()  # a person may have requeued its tasks, or unblocked workers
            case events.WorkerChanged(worker=worker) if worker.deleted_ms is not None:
                self._streaks.pop(worker.id, None)
                self._restarted.discard(worker.id)
            case events.WorkerChanged(worker=worker, previous=previous):
                self._streaks.pop(worker.id, None)  # a person may have woken it
                if previous is not None and worker.status is WorkerStatus.STARTING:
                    self._restarted.add(worker.id)  # its machine may have been repaired
            case _:
                pass

    async def check(self, _now_ms: int) -> None:
        """Look at all workers again that are new here or had failures: others may share them."""
        for worker in list(self._live_state.workers):
            if self._streaks.get(worker) != NO_STREAK:
                await self.update(worker)

    async def update(self, worker: WorkerId) -> None:
        """Read again what a worker has failed since its last success."""
        known = self._live_state.workers.get(worker)
        if known is None or await self._reads.level() < FAIR_FAILURES:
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
        """Return whether a worker gets nothing for now that others could do."""
        next_ms = self.streak_of(worker).next_task_ms
        return clock.now_ms() < next_ms and worker not in self._restarted


class _Declined(NamedTuple):
    """A worker that returned a task of a job gets none of it until then. `why`: its message.

    `epoch`: the job's; tasks that are requeued later may not have the same obstacle.
    """

    epoch: int
    until_s: float
    backoff_s: float
    why: str

    def applies(self, job: Job, now_s: float) -> bool:
        return now_s < self.until_s and job.epoch <= self.epoch


class _Needed(NamedTuple):
    """The holders of the results that a returned task needs, while its job is in this `state`."""

    state: tuple[int, int]
    step: str  # the task's name
    holders: Collection[Holders]


class FileLocations(ManagerPart):
    """Knows which nodes have each job's copied files. `FileAvailability` notes which are `up`."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self.of_jobs: dict[JobId, set[NodeId]] = {}
        self.names: dict[NodeId, str] = {}
        self.up: frozenset[NodeId] = frozenset()

    async def load(self) -> None:
        """Load the present state. No events may arrive meanwhile."""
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
    """Knows which workers can get a job's copied files: where these are, and which nodes are up.

    A job for which no node has reported files counts as available. A worker that returned a task,
    for instance because its disk is full, gets other work for a while.
    """

    def __init__(self, context: ManagerContext, locations: FileLocations) -> None:
        super().__init__(context)
        self._locations = locations
        self._down_s: dict[NodeId, float] = {}  # since when, as far as this node knows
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
            self._declined.clear()  # a node that is back may have the missing files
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
        """Keep a worker from a job whose task it returned. `is_growing`: for longer each time."""
        before = self._declined.get((job.id, worker)) if is_growing else None
        pause_s = FIRST_BACKOFF_S if before is None else min(2 * before.backoff_s, MAX_BACKOFF_S)
        if self._missing_holders(job):  # their return ends the pause
            pause_s = MAX_BACKOFF_S
        until_s = clock.steady_s() + pause_s
        self._declined[job.id, worker] = _Declined(job.epoch, until_s, pause_s, why)

    async def record_needed_results(self, job: Job, task: TaskKey) -> None:
        """Note where the results are that a returned task needs, to explain why its job waits."""
        holders = await self._files.holders_of_dependencies(task)
        for awaited in job.conditions.after:
            results = await self._files.of_jobs_before.read(
                task, awaited.job, by_frame=awaited.by_frame, only_newer=False
            )
            holders |= results.holders
        if found := await self._reads.task(task):
            self._needed[job.id] = _Needed((job.epoch, job.tally.done), found[0].name, holders)

    def forget_declines(self, job: JobId) -> None:
        """Let all workers have tasks of a job again, since the reason for returning one is gone."""
        self._declined = {key: entry for key, entry in self._declined.items() if key[0] != job}

    # --- queries

    def any_up(self, nodes: Collection[NodeId]) -> bool:
        return not self._locations.up.isdisjoint(nodes)

    def all_down_for(self, nodes: Collection[NodeId], for_s: float, now_s: float) -> bool:
        """Return whether all these nodes have been down for so long; True if there are none."""
        self._track_uptimes(nodes, now_s)  # `check_nodes` leaves out former members
        return all(now_s - self._down_s.get(node, now_s) >= for_s for node in nodes)

    def is_up_for(self, node: NodeId, for_s: float, now_s: float) -> bool:
        return now_s - self._up_s.get(node, now_s) >= for_s

    def can_access_files(self, job: Job, worker: Worker) -> bool:
        """Return whether a worker can get a job's files, and has not returned a task lately."""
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
        """Return why no worker can get the files of a job; "" if one can."""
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
        if after_ms and is_undelivered and not job.conditions.after:  # not another job's results
            text += f" After {describe_duration(after_ms)} of absence, they are rendered again."
        return text

    def _missing_holders(self, job: Job) -> set[NodeId]:
        """Return the nodes that are off, and alone have results that a returned task needs."""
        needed = self._needed.get(job.id)
        if needed is None or needed.state != (job.epoch, job.tally.done):
            return set()
        return {node for some in needed.holders if not self.any_up(some) for node in some}

    def _named(self, nodes: Collection[NodeId]) -> str:
        names = self._locations.names
        known = [f"“{names[node]}”" for node in sorted(nodes) if node in names]
        return join_names(known) if known else "the machines that have them"
