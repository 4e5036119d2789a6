"""Keeps the order of jobs (`rules/queue/order`) up to date with the farm's events, on every node.

The machine time that each person or project has used is recounted from the stored attempts at the
start, after the parts of a split farm have merged, and when the agreed shares change. In between it
follows the running tasks.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Reason
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import BETWEEN_TASKS_MS, WORK_AVAILABLE
from flamenco_p2p.rules.jobs.scheduling import is_schedulable, opens_file
from flamenco_p2p.rules.queue.order import JobOrder, QueuedJob, why_behind
from flamenco_p2p.rules.queue.shares import Ledger, account_name, account_of_job, parse_amounts
from flamenco_p2p.rules.queue.waiting import limit_reason
from flamenco_p2p.store.reads.history import QueueReads


class FairQueue(ManagerPart):
    """Decides which job gets the next machine, and counts the machines that each job has.

    It must get each event before `live_state` does, as it reads the state before the event.

    A *seat* counts a machine towards a job. Its key is a task while that task runs, a worker and a
    task while the task is chosen but not assigned, or a worker between two tasks.
    """

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self.order = JobOrder(Ledger({}, 0))
        self._agreed: dict[str, int] = {}
        self._chosen: dict[TaskKey, WorkerId] = {}
        # This holds when each worker ended its last task.
        self._between_tasks: dict[WorkerId, float] = {}
        self._open_file: dict[WorkerId, JobId] = {}
        self._outside: frozenset[NodeId] = frozenset()
        self._must_recount = False

    async def load(self) -> None:
        """Rebuild the order of jobs from the live state. No events may arrive meanwhile."""
        self.order = JobOrder(Ledger({}, 0))
        self._chosen.clear()
        self._between_tasks.clear()
        self._use_settings()
        await self._recount()
        for lease in self._claims.leases.values():
            self._begin(lease.worker, lease.task)

    async def check(self) -> None:
        if self._live_state.waiting_jobs.check_times():
            self._wake_ups.wake(WORK_AVAILABLE)
        if self._must_recount:
            await self._recount()
        for worker, since_s in list(self._between_tasks.items()):
            if clock.steady_s() - since_s >= BETWEEN_TASKS_MS / 1000:
                self._end_gap(worker)

    async def _recount(self) -> None:
        self._must_recount = False
        ledger = await QueueReads(self._reads).ledger(self._agreed, clock.now_ms())
        self.order.use_ledger(ledger, clock.steady_s())

    def entry(self, job: Job) -> QueuedJob:
        return QueuedJob.of(job, account_of_job(job.spec, self._agreed))

    def _known_entry(self, job: Job) -> QueuedJob:
        return self.order.jobs.get(job.id) or self.entry(job)

    def jobs_for(self, worker: WorkerId | None) -> Iterator[QueuedJob]:
        """Yield the jobs that a worker may get, the next job first.

        None stands for any idle worker.
        """
        last = None if worker is None else self._open_file.get(worker)
        job = None if last is None else self._live_state.jobs.get(last)
        open_job = job.id if job is not None and job.tally.ready else None
        known = self._live_state.workers.get(worker) if worker and self._outside else None
        outside = known is not None and known.node in self._outside
        jobs = self.order.for_machine(worker, open_job, clock.steady_s(), outside=outside)
        return (one for one in jobs if self._may_run(one, worker))

    def _may_run(self, job: QueuedJob, worker: WorkerId | None) -> bool:
        is_held = job.id in self._live_state.waiting_jobs.held
        return not is_held and self.order.reached_limit(job, worker) is None

    def may_grow(self, job: Job) -> bool:
        return job.tally.ready > 0 and is_schedulable(job) and self._may_run(self.entry(job), None)

    def limit_reason(self, job: Job) -> Reason | None:
        reached = self.order.reached_limit(self.entry(job), None)
        if reached is None:
            return None
        holders = [
            None if one.id == job.id else self._live_state.title(one.id, one.spec.name)
            for one in map(self._live_state.jobs.get, self.order.seats.of_job)
            if one is not None and reached[0] in one.conditions.limits
        ]
        return limit_reason(*reached, holders)

    def place_of(self, job: Job, competes: Callable[[Job], bool]) -> tuple[list[Job], str]:
        """Return the jobs that the next free machine would get before `job`, and the reason.

        A job that has machines is not behind the jobs with which it takes turns. `competes` tells
        whether another job can use one of this job's machines.
        """
        order, own, ahead = self.order, self.entry(job), []
        if job.tally.active and order.reached_limit(own, None):
            return [], ""  # The job already has all the machines that it may have.
        for one in order.for_machine(None, None, clock.steady_s()):
            if one.id == job.id:
                break
            if job.tally.active and order.take_turns(own, one):
                continue
            other = self._live_state.jobs[one.id]
            if other.tally.ready and self._may_run(one, None) and competes(other):
                ahead.append(other)
        if not ahead:
            return [], ""
        title = self._live_state.title(ahead[0].id, ahead[0].spec.name)
        return ahead, why_behind(order, own, self.entry(ahead[0]), title)

    def sharers(
        self, job: Job, ahead: Iterable[Job], competes: Callable[[Job], bool]
    ) -> tuple[str, ...]:
        """Return the names of the other people and projects that share machines with a job.

        A person or project with a job in `ahead` is left out.
        """
        own, jobs = self.entry(job), self._live_state.jobs
        accounts = {
            one.account
            for one in self.order.jobs.values()
            if self.order.take_turns(own, one)
            and (
                jobs[one.id].tally.active or (jobs[one.id].tally.ready and self._may_run(one, None))
            )
            and competes(jobs[one.id])
        }
        return tuple(sorted(map(account_name, accounts - {self.entry(j).account for j in ahead})))

    # --- seats

    def choose(self, worker: WorkerId, task: TaskKey, job: Job) -> None:
        """Count a worker towards a job while a task is chosen for it but not assigned yet."""
        self.give_up(task)
        self._chosen[task] = worker
        self.order.seats.keep((worker, task), worker, self._known_entry(job))
        self._end_gap(worker)

    def give_up(self, task: TaskKey) -> None:
        """Stop counting a worker towards a job, as the chosen task will not be assigned to it."""
        if (worker := self._chosen.pop(task, None)) is not None:
            self._leave((worker, task), worker)

    def give_up_all(self) -> None:
        for task in list(self._chosen):
            self.give_up(task)

    def _begin(self, worker: WorkerId, task: TaskKey) -> None:
        self._open_file.pop(worker, None)
        if (job := self._live_state.jobs.get(task.job)) is not None:
            self.order.seats.begin(task, worker, self._known_entry(job), clock.steady_s())
            if opens_file(job):
                self._open_file[worker] = job.id
        self.give_up(task)
        self._end_gap(worker)

    def _end(self, worker: WorkerId, task: TaskKey) -> None:
        self._end_gap(worker)
        if (lease := self._claims.lease_of(worker, task)) is not None:
            self.order.add_task_time(task.job, max(0, clock.now_ms() - lease.started_ms) / 1000)
        # Used machine time is otherwise booked only when the order of jobs is asked for, which
        # never happens on a node that is not the manager.
        self.order.charge(clock.steady_s())
        if (job := self.order.seats.leave(task, clock.steady_s())) is not None:
            self._between_tasks[worker] = clock.steady_s()
            self.order.seats.keep(worker, worker, job)

    def _end_gap(self, worker: WorkerId) -> None:
        if self._between_tasks.pop(worker, None) is not None:
            self._leave(worker, worker)

    def _leave(self, seat: Hashable, worker: WorkerId) -> None:
        seats = self.order.seats
        job = seats.leave(seat, clock.steady_s())
        if job and (job.max_machines or job.limits) and worker not in seats.of_job.get(job.id, ()):
            self._wake_ups.wake(WORK_AVAILABLE)

    # --- events

    def on_event(
        self,
        event: events.JobChanged
        | events.JobRemoved
        | events.TaskLeaseChanged
        | events.WorkerChanged
        | events.SettingsChanged
        | events.AttemptsMerged,
    ) -> None:
        match event:
            case events.JobChanged(job=job):
                self._update_job(job)
            case events.JobRemoved(job=job_id):
                self.order.remove(job_id)
            case events.TaskLeaseChanged(worker=worker, task=task, attempt=None):
                self._end(worker, task)
            case events.TaskLeaseChanged(worker=worker, task=task):
                self._leave(task, worker)
                self._begin(worker, task)
            case events.WorkerChanged(worker=changed) if changed.deleted_ms is not None:
                self._open_file.pop(changed.id, None)
            case events.SettingsChanged():
                self._use_settings()
            case events.AttemptsMerged():
                self._must_recount = True
            case _:
                pass

    def _update_job(self, job: Job) -> None:
        entry = self.entry(job)
        if entry != self.order.jobs.get(job.id):
            self.order.seats.update(entry, clock.steady_s())
        if is_schedulable(job):
            self.order.put(entry)
        else:
            self.order.remove(job.id)

    def _use_settings(self) -> None:
        settings = self._settings.now
        agreed = parse_amounts(settings.agreed_shares)
        self._must_recount |= agreed != self._agreed
        self._agreed = agreed
        self.order.limits = parse_amounts(settings.limits)
        self.order.is_fair = settings.fair_shares
        self._outside = self._settings.access.outside_nodes()
        for job in self._live_state.jobs.values():
            self._update_job(job)
