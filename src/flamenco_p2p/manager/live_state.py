"""Keeps workers, running attempts and unfinished jobs in memory, to save database reads.

The state is loaded at the start and updated by events. It also holds the ephemeral state, which is
never replicated: when a worker was last seen, and how far its task is.
"""

import asyncio
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Collection, Hashable, Iterable, Iterator, Mapping, Set
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import NotAllowed, NotManager
from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import JobId, NodeId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import JobState, JobSummary
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.power import WhenDone, down_text
from flamenco_p2p.farm.stalls import AwaitedTransfers, LateResults
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import (
    Absence,
    Availability,
    MachinePresence,
    MachineState,
    Tag,
    Takes,
    Worker,
)
from flamenco_p2p.manager.jobs.versions import JobVersions
from flamenco_p2p.manager.queue.waiting_jobs import WaitingJobs
from flamenco_p2p.manager.work.claims import Claim, Claims
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.rules.jobs.job_summary import (
    headline,
    job_state,
    job_summary,
)
from flamenco_p2p.rules.jobs.job_views import JobFacts
from flamenco_p2p.rules.jobs.repairs import Obstacle, obstacle
from flamenco_p2p.rules.jobs.scheduling import can_work_on, is_schedulable
from flamenco_p2p.rules.jobs.shots import shot_version
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.jobs.waiting_reasons import status_reason
from flamenco_p2p.rules.queue.deadlines import with_deadline
from flamenco_p2p.rules.workers.machine_use import is_own_job
from flamenco_p2p.rules.workers.presence import Others, TaskLabel, presence_of
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.history import FailureReads, QueueReads
from flamenco_p2p.store.reads.lists import Lists

WORK_AVAILABLE = "work"
FAILURES_SHOWN_MS: Final = 24 * 3600 * 1000
MAX_DEPARTED: Final = 1000
MAX_LEFT_EARLY: Final = 200
MAX_PAST_TRANSFERS: Final = 200

BETWEEN_TASKS_MS: Final = 3000
"""For this long after its last task, a worker still counts as at work on that task's job.

Otherwise jobs would change between rendering and waiting with every frame.
"""


class LiveState:
    def __init__(self, reads: FarmReads, wake_ups: WakeUps, is_paused: Callable[[], bool]) -> None:
        self._reads, self._is_paused = reads, is_paused
        self._wake_ups = wake_ups
        self.workers: dict[WorkerId, Worker] = {}
        # These temporary workers have left, the oldest first.
        self._departed: dict[WorkerId, Worker] = {}
        self.tags: dict[TagId, Tag] = {}
        self.claims = Claims()
        self.absent: Mapping[WorkerId, Absence] = {}  # `workers/presence` keeps this up to date.
        self.absent_since_ms: Mapping[WorkerId, int] = {}
        # These workers had tasks when this node started, but have not reported since, and may be
        # long gone.
        self.unheard: set[WorkerId] = set()
        self.were_asleep: set[WorkerId] = set()  # These workers were asleep when they fell silent.
        self.responding: Set[NodeId | None] = frozenset()
        self.is_disconnected = False  # True if this machine has no network; see `missing_nodes`.
        # True if this machine's firewall may be why the other nodes are silent.
        self.is_firewalled = False
        # These nodes have turned off or gone to sleep because the queue was done.
        self.turned_off: Mapping[NodeId | None, WhenDone] = {}
        self.seen_ms: dict[WorkerId, int] = {}
        self.availability: dict[WorkerId, Availability] = {}
        self.submitters: set[str] = set()  # This holds the `submitter_name` of every job.
        self.jobs: dict[JobId, Job] = {}
        self.waiting_jobs = WaitingJobs(self.title)
        self.versions = JobVersions()
        # `files/transfer_watch` keeps this up to date.
        self.awaited_transfers: Mapping[JobId, AwaitedTransfers] = {}
        # These jobs have lately stopped waiting for transfers.
        self.past_transfers = deque[JobId](maxlen=MAX_PAST_TRANSFERS)
        # This counts the jobs by their state, as if no worker were at work on them.
        self._states = Counter[JobState]()
        # This holds when each failed job that still needs attention has ended.
        self._failed: dict[JobId, int] = {}
        # This holds the steps and the frames that each job's running tasks have finished.
        self._steps: dict[JobId, tuple[int, int]] = {}
        # For each idle worker, this holds the job of its last task, and when that task ended.
        self._last_task: dict[WorkerId, tuple[JobId, int]] = {}
        # Each entry is a job that a worker has left for another job, and the time of that change.
        self._left_early = deque[tuple[JobId, int]](maxlen=MAX_LEFT_EARLY)

    async def load(self, now_ms: int) -> None:
        """Load workers, jobs and attempts from the database. No events may arrive meanwhile."""
        self.claims.reset()
        self._steps.clear()
        self._last_task.clear()
        workers = await self._reads.workers()
        self.workers = {w.id: w for w in workers if w.deleted_ms is None}
        for worker in workers:
            self._note_departure(worker)
        self.tags = {tag.id: tag for tag in await self._reads.tags()}
        self.jobs = {job.id: job for job in await self._reads.unfinished_jobs() if job.complete}
        self._failed = await FailureReads(self._reads).needing_attention()
        self.waiting_jobs.load(self.jobs.values(), await QueueReads(self._reads).ended_unfinished())
        self.versions = JobVersions(await Lists(self._reads).shot_versions())
        self._states.clear()
        for job in self.jobs.values():
            self._count_state(job, 1)
        for lease in await self._reads.leases():
            self.on_event(lease)
        self.unheard = {lease.worker for lease in self.claims.leases.values()}
        # Timeouts count from now, as this node has not been listening before.
        self.reset_timeouts(now_ms)

    # --- queries

    def worker(self, worker_id: WorkerId) -> Worker:
        """Return a worker; raise `NotAllowed` if it is unknown, so that it registers again."""
        if (worker := self.workers.get(worker_id)) is None:
            raise NotAllowed(
                "The farm does not know this worker.",
                remedy="Restart the worker; it registers again.",
            )
        return worker

    def named_worker(self, worker_id: WorkerId) -> Worker | None:
        """Return a worker to name in a task's history, even a temporary one that has left."""
        return self.workers.get(worker_id) or self._departed.get(worker_id)

    def with_current_steps(self, job: Job) -> Job:
        """Return a job, counting the steps and frames that its running tasks have done so far."""
        steps, frames = self._steps.get(job.id, (0, 0))
        if not steps:
            return job
        count = structs.replace(job.frames, done=min(job.frames.done + frames, job.frames.total))
        steps = min(job.steps_done + steps, job.steps_total)
        return structs.replace(job, steps_done=steps, frames=count)

    def is_awake(self, worker: WorkerId) -> bool:
        known = self.workers.get(worker)
        is_there = worker not in self.absent
        return is_there and known is not None and known.status is WorkerStatus.AWAKE

    def awake_workers(self) -> set[WorkerId]:
        return set(filter(self.is_awake, self.workers))

    def free_workers(self) -> set[WorkerId]:
        return {one for one in self.awake_workers() if not self.claims.leases_of(one)}

    def availability_of(self, worker: WorkerId) -> Availability:
        return self.availability.get(worker) or Availability()

    def responding_workers(self) -> list[Worker]:
        """Return the workers that are not absent, so that their stored status can be believed."""
        return [one for one in self.workers.values() if one.id not in self.absent]

    def repeated_tasks(self) -> set[TaskKey | None]:
        """Return the tasks at which a responding machine is making a second attempt."""
        present = self.availability.keys() - self.absent.keys()
        return {self.availability[one].second_attempt for one in present}

    def presence(self, worker: Worker) -> MachinePresence:
        leases, absence = self.claims.leases_of(worker.id), self.absent.get(worker.id)
        if (action := self.turned_off.get(worker.node)) and not leases:
            return MachinePresence(MachineState.OFF, down_text(action))
        job = self.jobs.get(leases[0].task.job) if leases and absence else None
        repeated = self.repeated_tasks() if job else ()
        has_several_jobs = len({one.task.job for one in leases}) > 1

        def name(lease: Claim) -> TaskLabel:
            of = self.jobs.get(lease.task.job)
            if of and (has_several_jobs or lease.role is TaskRole.TILE):
                return TaskLabel(f"{of.spec.name}/{lease.name}", lease.role, "")
            return TaskLabel(lease.name, lease.role, lease.frames)

        return presence_of(
            worker, absence, self.availability.get(worker.id),
            running=[name(one) for one in leases if one.suspended_ms is None],
            held=[name(one) for one in leases if one.suspended_ms is not None],
            others=self._others_for(job) if job else Others.NONE,
            repeated=[name(one) for one in leases if one.task in repeated],
            is_on=worker.node in self.responding, is_firewalled=self.is_firewalled,
            job=self.title(job.id, job.spec.name) if job and len(self.jobs) > 1 else "",
        )  # fmt: skip

    def is_own(self, worker: WorkerId, job: Job) -> bool:
        """Return whether a job belongs to the person at a worker's machine."""
        return is_own_job(job.spec.submitter, self.availability_of(worker).person, self.submitters)

    def renders(self, worker: WorkerId, job: Job) -> bool:
        takes = self.availability_of(worker).takes
        return takes is Takes.EVERYTHING or (takes is Takes.OWN and self.is_own(worker, job))

    def _others_for(self, job: Job) -> Others:
        others = {
            one.id
            for one in self.workers.values()
            if self.is_awake(one.id) and self.renders(one.id, job) and can_work_on(job, one)
        }
        if not others or not is_schedulable(job) or self._is_paused():
            return Others.NONE
        free = others.difference(*self.at_work(clock.now_ms()).values())
        return Others.FREE if free else Others.BUSY

    def without_deleted_tag(self, job: Job) -> Job:
        tag = job.spec.worker_tag
        if tag is None or tag in self.tags:
            return job
        return structs.replace(job, spec=structs.replace(job.spec, worker_tag=None))

    def transfers_of(self, job: JobId) -> AwaitedTransfers:
        return self.awaited_transfers.get(job) or AwaitedTransfers()

    def stalled_workers(self, job: JobId) -> set[WorkerId]:
        """Return the workers that cannot get a job's files."""
        nodes = {one.node for one in self.transfers_of(job).machines}
        return {one.id for one in self.workers.values() if one.node in nodes} if nodes else set()

    def late_results(self) -> dict[JobId, LateResults]:
        return {job: one.results for job, one in self.awaited_transfers.items() if one.results}

    def count_undelivered_jobs(self) -> int:
        """Return how many completed jobs wait for the delivery of their results."""
        return sum(one.is_job_completed for one in self.late_results().values())

    # --- summaries for people

    def at_work(self, now_ms: int) -> dict[JobId, set[WorkerId]]:
        """Return the workers at work on each job, except absent, suspended or stalled workers."""
        at_work: dict[JobId, set[WorkerId]] = {}
        for lease in self.claims.leases.values():
            if lease.suspended_ms is None:
                at_work.setdefault(lease.task.job, set()).add(lease.worker)
        for worker, present in self.availability.items():
            if present.second_attempt is not None:
                at_work.setdefault(present.second_attempt.job, set()).add(worker)
        for worker, (job, ended_ms) in self._last_task.items():
            if now_ms - ended_ms < BETWEEN_TASKS_MS and self.is_awake(worker):
                at_work.setdefault(job, set()).add(worker)
        for job in at_work.keys() & self.awaited_transfers.keys():
            at_work[job] -= self.stalled_workers(job)
        return {job: there for job, all_ in at_work.items() if (there := all_ - self.absent.keys())}

    def left_by_workers(self, after_ms: int, until_ms: int) -> set[JobId]:
        """Return the jobs that have lost a worker in this period without an event of their own.

        A worker counts as at work for a moment after its last task, and no event marks the end of
        that moment.
        """
        early = {job for job, at_ms in self._left_early if after_ms <= at_ms <= until_ms}
        return early | {
            job
            for job, ended_ms in self._last_task.values()
            if after_ms < ended_ms + BETWEEN_TASKS_MS <= until_ms
        }

    def title(self, job: JobId, name: str) -> str:
        """Return a job's name with its version, as lists show it."""
        return self.versions.title(job, name)

    def with_summaries(self, jobs: Iterable[Job]) -> Iterator[tuple[Job, JobSummary]]:
        at_work = self.at_work(clock.now_ms())
        for job in jobs:
            current = self.without_deleted_tag(self.with_current_steps(job))
            machines = len(at_work.get(job.id, ()))
            summary = job_summary(current, machines, self._obstacle(current, machines))
            if version := self.versions.number(job.id):
                scene, origin = self.versions.scene(job.id), self.versions.origin(job.id)
                summary = structs.replace(
                    summary, version=version, scene=scene, origin=origin, shot=job.spec.shot or ""
                )
            if current.spec.worker_tag != job.spec.worker_tag:
                summary = structs.replace(summary, has_deleted_tag=True)
            if job.conditions.done_by_ms:
                summary = with_deadline(job, summary, clock.now_ms())
            yield current, self.waiting_jobs.explain(current, summary)

    def facts(self, jobs: Iterable[Job]) -> Iterator[JobFacts]:
        """Yield the facts about each job that are known without reading the database."""
        at_work = self.at_work(clock.now_ms())
        for job, summary in self.with_summaries(jobs):
            reason = self.waiting_jobs.reason(job) if summary.waits_for else None
            if summary.state in (JobState.APPROVAL, JobState.PAUSED):
                reason = status_reason(job)
            reasons = [reason] if reason else []
            transfers = self.transfers_of(job.id)
            yield JobFacts(
                job=job,
                summary=summary,
                reasons=reasons,
                had_machine=job.id in at_work,
                transfers=transfers,
                undelivered=transfers.results.files if transfers.results else 0,
            )

    def _obstacle(self, job: Job, machines: int) -> Obstacle | None:
        """Return what keeps a job from all workers until a person acts; None if nothing does."""
        if machines or not job.tally.ready or not is_schedulable(job) or job.is_deleted:
            return None
        return obstacle(job, self.workers.values())

    def overview(self) -> tuple[str, dict[JobState, int]]:
        """Return what the farm does in a sentence, and how many unfinished jobs have each state."""
        states, machines = +self._states, set[WorkerId]()
        pausing = set[WorkerId]()
        for job_id, workers in self.at_work(clock.now_ms()).items():
            job = self.jobs.get(job_id)
            if job is None or job.is_deleted:
                continue  # The job's last task has just ended, or is about to be canceled.
            state = job_state(job, len(workers))
            states[job_state(job, 0)] -= 1
            states[state] += 1
            if state is JobState.RENDERING or self._is_paused():
                machines |= workers
            elif state is JobState.PAUSING:
                pausing |= workers
        since_ms = clock.now_ms() - FAILURES_SHOWN_MS
        failed = sum(ended_ms > since_ms for ended_ms in self._failed.values())
        repeating = {one for one, use in self.availability.items() if use.second_attempt}
        checking = len(repeating - machines - self.absent.keys())
        text = headline(
            states, machines, failed, is_paused=self._is_paused(), checking=checking,
            finishing=len(pausing - machines - repeating),
            undelivered=self.count_undelivered_jobs(),
            has_silent_machine=any(not one.contact.has_left for one in self.absent.values()),
        )  # fmt: skip
        return text, dict(+states)

    # --- ephemeral state

    def mark_seen(self, worker: WorkerId, now_ms: int) -> None:
        self.seen_ms[worker] = now_ms
        self.unheard.discard(worker)

    def update_availability(self, worker: WorkerId, present: Availability, now_ms: int) -> bool:
        """Note which jobs a worker accepts and which tasks it suspends; return if that is new.

        The time for which a task was suspended does not count as its run time.
        """
        for lease in self.claims.leases_of(worker):
            if lease.task in present.held:
                lease.suspended_ms = lease.suspended_ms or now_ms
            elif lease.suspended_ms is not None:
                lease.started_ms += now_ms - lease.suspended_ms
                lease.last_progress_ms = now_ms
                lease.suspended_ms = None
        is_new = self.availability.get(worker) != present
        self.availability[worker] = present
        return is_new

    def reset_timeouts(self, now_ms: int) -> None:
        self.seen_ms = dict.fromkeys(self.workers, now_ms)
        for lease in self.claims.leases.values():
            lease.last_report_ms = lease.last_progress_ms = now_ms

    def restart_all_timers(self, now_ms: int) -> None:
        self.reset_timeouts(now_ms)
        for lease in self.claims.leases.values():
            lease.started_ms, lease.unseen_ms = now_ms, 0

    def update_steps(self, lease: Claim, steps: int) -> None:
        if steps == lease.steps_done:
            return
        own = len(listed_frames(lease.frames)) if lease.role is TaskRole.FRAME else 0
        now, before = (own * one // max(1, lease.steps_total) for one in (steps, lease.steps_done))
        of_job, frames = self._steps.get(lease.task.job, (0, 0))
        self._steps[lease.task.job] = of_job + steps - lease.steps_done, frames + now - before
        lease.frame, lease.steps_ms = None, max(0, clock.now_ms() - lease.started_ms)
        lease.steps_done = steps

    def progress_events(self, lease: Claim, now_ms: int) -> list[events.Event]:
        task = events.TaskChanged(
            key=lease.task, name=lease.name, status=TaskStatus.ACTIVE, previous=None,
            activity=lease.activity, steps_done=lease.steps_done, steps_total=lease.steps_total,
            updated_ms=now_ms, worker=lease.worker,
        )  # fmt: skip
        job = self.jobs.get(lease.task.job)
        return [task] if job is None else [task, events.JobChanged(job=job)]

    # --- events

    def on_event(
        self,
        event: events.WorkerChanged
        | events.TagChanged
        | events.TaskLeaseChanged
        | events.JobChanged
        | events.JobRemoved
        | events.TasksReady
        | events.SettingsChanged,
    ) -> None:
        match event:
            case events.WorkerChanged(worker=worker):
                self._update_worker(worker)
            case events.TagChanged(tag=tag, removed=False):
                self.tags[tag.id] = tag
            case events.TagChanged(tag=tag):
                self.tags.pop(tag.id, None)
            case events.TaskLeaseChanged():
                self._update_lease(event)
            case events.JobChanged(job=job, refresh_tasks=refresh):
                before = self.jobs.get(job.id)
                self._update_job(job)
                is_new_work = (
                    refresh
                    or before is None
                    or not is_schedulable(before)
                    # Other workers may suit a changed job, for example after a repair.
                    or before.spec != job.spec
                )
                if self.waiting_jobs.update(job) or (is_schedulable(job) and is_new_work):
                    self._wake_ups.wake(WORK_AVAILABLE)
            case events.JobRemoved(job=job_id):
                self._remove_job(job_id)
            # Waiting workers are also woken by a changed setting, which may have ended the pause of
            # the whole farm.
            case events.TasksReady() | events.SettingsChanged():
                self._wake_ups.wake(WORK_AVAILABLE)

    def _update_lease(self, event: events.TaskLeaseChanged) -> None:
        if (ended := self.claims.end_lease(event.task)) is not None:
            self.update_steps(ended, 0)
            if not self.claims.leases_of(ended.worker):
                self._last_task[ended.worker] = (event.task.job, clock.now_ms())
        if event.attempt is not None:
            lease = self.claims.begin_lease(event.worker, event.task, event.attempt)
            lease.name, lease.steps_total = event.name, event.steps_total
            lease.role, lease.frames = event.role, event.frames
            lease.last_report_ms = self.seen_ms.get(event.worker, 0)
            if 0 < event.started_ms < lease.started_ms:
                lease.unseen_ms = lease.started_ms - event.started_ms
                lease.started_ms = event.started_ms
            # When the parts of a split farm merge, a worker may get back a task that it has already
            # suspended.
            if event.task in self.availability_of(event.worker).held:
                lease.suspended_ms = clock.now_ms()
            if (last := self._last_task.pop(event.worker, None)) and last[0] != event.task.job:
                self._left_early.append((last[0], clock.now_ms()))
        self._wake_ups.wake(event.worker)

    def _update_worker(self, worker: Worker) -> None:
        before = self.workers.get(worker.id)
        if worker.status is not WorkerStatus.ERROR:
            self.were_asleep.discard(worker.id)
        elif before is not None and before.status is WorkerStatus.ASLEEP:
            self.were_asleep.add(worker.id)
        if worker.deleted_ms is not None:
            self.workers.pop(worker.id, None)
            self.seen_ms.pop(worker.id, None)
            self.availability.pop(worker.id, None)
            self._last_task.pop(worker.id, None)
            self._note_departure(worker)
        else:
            self.workers[worker.id] = worker
            is_news = before is None or before.status_set_ms != worker.status_set_ms
            # The worker has just reported, though perhaps to another manager.
            if is_news and worker.status is WorkerStatus.AWAKE:
                self.seen_ms[worker.id] = clock.now_ms()
        self._wake_ups.wake(worker.id)

    def _note_departure(self, worker: Worker) -> None:
        if worker.is_temporary and worker.deleted_ms is not None:
            self._departed[worker.id] = structs.replace(worker, deleted_ms=None, blenders=())
            if len(self._departed) > MAX_DEPARTED:
                del self._departed[next(iter(self._departed))]

    def _remove_job(self, job: JobId) -> None:
        self.waiting_jobs.remove(job)
        self.versions.remove(job)
        self._failed.pop(job, None)
        if (removed := self.jobs.pop(job, None)) is not None:
            self._count_state(removed, -1)
        self._steps.pop(job, None)

    def _update_job(self, job: Job) -> None:
        if job.complete:
            self.versions.add(shot_version(job))
        if (before := self.jobs.get(job.id)) is not None:
            self._count_state(before, -1)
        if job.status is JobStatus.FAILED and not job.dismissed and not job.is_deleted:
            self._failed[job.id] = job.ended_ms or job.updated_ms
        else:
            self._failed.pop(job.id, None)
        if job.status in ENDED_STATUSES and job.delete_requested_ms is None:
            self.jobs.pop(job.id, None)
            self._steps.pop(job.id, None)
        else:
            self.jobs[job.id] = job
            self._count_state(job, 1)

    def _count_state(self, job: Job, change: int) -> None:
        """Adjust the count of jobs in a job's state by `change`.

        The counts are kept because going through all jobs for each message would take long.
        """
        if not job.is_deleted:
            self._states[job_state(job, 0)] += change


class WakeUps:
    """Wakes long-polling requests that wait for a name, such as a worker's id.

    A wake-up carries no data, so each request looks for itself what has changed.
    """

    def __init__(self) -> None:
        self._waiting: defaultdict[Hashable, set[asyncio.Event]] = defaultdict(set)
        self.is_shut_down = False
        self.is_suspended = False
        self.terms_ended = 0

    def wake(self, name: Hashable) -> None:
        for event in self._waiting.get(name, ()):
            event.set()

    def shut_down(self) -> None:
        """End all present and future waiting, because the node stops."""
        self.is_shut_down = True
        self._wake_all()

    def suspend(self) -> None:
        """End all waiting with `NotManager` until `resume`, as this node no longer manages."""
        self.is_suspended = True
        self.terms_ended += 1
        self._wake_all()

    def resume(self) -> None:
        self.is_suspended = False

    def _wake_all(self) -> None:
        for name in self._waiting:
            self.wake(name)

    @contextmanager
    def subscribe(self, names: Collection[Hashable]) -> Iterator[Waiter]:
        """Yield a waiter for these names, which misses no wake-up from now on."""
        event = asyncio.Event()
        for name in names:
            self._waiting[name].add(event)
        try:
            yield Waiter(self, event, self.terms_ended)
        finally:
            for name in names:
                self._waiting[name].discard(event)
                if not self._waiting[name]:
                    del self._waiting[name]


@dataclass
class Waiter:
    _wake_ups: WakeUps
    _event: asyncio.Event
    _terms_ended: int

    async def wait(self, seconds: float) -> bool:
        """Wait for a wake-up; return True if one came, and False after `seconds`.

        Returns False at once when the node stops, and raises `NotManager` when the node has stopped
        being the manager. It can be called repeatedly.
        """
        if not self._wake_ups.is_shut_down and not self._wake_ups.is_suspended:
            if not await clock.wait_for(self._event, seconds):
                return False
            self._event.clear()
        if self._wake_ups.is_shut_down:
            return False
        if self._wake_ups.is_suspended or self._wake_ups.terms_ended != self._terms_ended:
            raise NotManager
        return True

    async def wait_until(self, deadline_s: float) -> bool:
        """Wait for a wake-up until an instant of the steady clock; return whether one came.

        After the deadline the result is False, even if a wake-up is pending.
        """
        remaining_s = deadline_s - clock.steady_s()
        return remaining_s > 0 and await self.wait(remaining_s)
