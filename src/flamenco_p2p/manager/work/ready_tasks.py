"""The scheduler's index: finds the next ready task without a database read per request.

For each job and task type it holds a window of the first ready tasks, filled from the database a
thousand at a time and updated by events. So it starts at once, and stays small with a million
tasks. A task taken from here is verified when it is assigned.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import takewhile

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.work.claims import Candidate, Claim, Claims, QueuePosition, Range, Stage
from flamenco_p2p.manager.work.images import Images
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.holds import HoldOwners, Lane, has_same_holds
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.rules.frames.segments import Segments
from flamenco_p2p.rules.jobs.approval import PendingPause
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, allowed_task_types, is_schedulable
from flamenco_p2p.rules.queue.waiting import FrameGate
from flamenco_p2p.store.reads.farm import FarmReads, RejectionReason
from flamenco_p2p.store.reads.history import QueueReads

WINDOW = 1000
MOST_REPEATED = 10
"""How many of the tasks that a worker has failed are considered for a retry."""

Freed = tuple[JobId, Sequence[int] | None]
"""Tasks of a job that may be free now; None: any of them."""


@dataclass(eq=False)
class ReadyTasks(ManagerPart):
    """All schedulable jobs with their ready tasks. `held_back`: jobs that get no workers yet."""

    _workers: CapableWorkers
    _images: Images
    _fair_queue: FairQueue
    _gates: FrameGates
    _queues: dict[JobId, Queue] = field(default_factory=dict)
    _last_jobs: dict[WorkerId, JobId] = field(default_factory=dict)
    held_back: frozenset[JobId] = frozenset()

    def __post_init__(self) -> None:
        super().__post_init__()
        self._fair_queue.give_up_all()
        for job in self._live_state.jobs.values():
            self._update_job(job)

    async def take(self, worker: Worker, job: JobId | None = None) -> Claim | None:
        """Choose a worker's next task. `job`: only if it is of this job.

        Those that it has failed come last within their job, and only if nobody else can try them.
        """
        failed = self._workers.failed_jobs(worker.id)
        queues: Iterable[Queue] = self.queues_for(worker)
        lane = Lane(worker.id, is_beside=job is not None)
        last = self._queues.get(self._last_jobs.get(worker.id, JobId(b"")))
        if last and last.can_copy(lane):  # another job would close the Blender with the picture
            queues = sorted(queues, key=lambda one: one is not last)
        if failed:
            queues = sorted(queues, key=lambda one: one.job.id in failed)
        for queue in queues:
            is_image = queue.job.spec.type == IMAGE_JOB_TYPE
            if is_image and not self._images.would_save_time(worker.id, queue.job):
                continue
            if (queue.gates or queue.job.conditions.after) and not await self._update_gates(queue):
                continue
            types = [
                one
                for one in allowed_task_types(queue.job, worker)
                if not await self._workers.must_leave(worker.id, queue.job, one)
            ]
            is_doubted = any(queue.doubted.values())
            chosen = await self._repeated(queue, worker, types) if is_doubted else None
            chosen = chosen or await queue.take(lane, types)
            chosen = chosen or await self._repeated(queue, worker, types)
            if chosen is None or (
                is_image and await self._leaves_to_others(worker.id, queue, chosen)
            ):
                continue
            self._fair_queue.choose(worker.id, chosen.task, queue.job)
            if job not in (None, chosen.job):
                self.put_back(chosen)
                return None
            purpose = Range if is_image else Claim
            claim = purpose(worker.id, chosen.task, clock.fresh_attempt_id(), chosen=chosen)
            claim.is_beside, self._last_jobs[worker.id] = lane.is_beside, chosen.job
            queue.own_holds(claim)
            self._claims.add(claim)
            return claim
        return None

    async def _leaves_to_others(self, worker: WorkerId, queue: Queue, chosen: Candidate) -> bool:
        """Return whether a faster machine should get a task, which is then put back."""
        is_left = True  # also if the request ends meanwhile
        try:
            is_left = await self._images.waits_for_faster(worker, queue.job, chosen.task)
        finally:
            if is_left:
                queue.windows[chosen.type].add(chosen.position)
        return is_left

    async def _update_gates(self, queue: Queue) -> bool:
        """Return False if the jobs have just changed; waiting workers are woken then."""
        if (gates := await self._gates.gates(queue.job)) is None:
            return False
        if gates != queue.gates:
            queue.gates = gates
            queue.try_gates_again(None)
        return True

    def queue_of(self, job: JobId) -> Queue | None:
        """Return the ready tasks of a job; None if it gets no workers."""
        return self._queues.get(job)

    async def _repeated(
        self, queue: Queue, worker: Worker, types: Collection[str]
    ) -> Candidate | None:
        """Take out a task that this worker has failed and may try again."""
        for one in queue.failed_by(worker.id, types):
            found = await self._reads.task(one.task)
            if (
                found is not None
                and await self._workers.may_repeat(worker.id, *found)
                and not self._claims.is_taken(one.task)
                and queue.windows[one.type].remove(one.position)
            ):
                return one._replace(again=True)
        return None

    def queues_for(self, worker: Worker) -> Iterator[Queue]:
        """Yield the jobs of which a worker may get tasks, the next one first."""
        for entry in self._fair_queue.jobs_for(worker.id):
            queue = self._queues.get(entry.id)
            if queue is None or queue.job.tally.ready == 0 or entry.id in self.held_back:
                continue
            job = queue.job
            if allowed_task_types(job, worker) and self._workers.takes(worker, job):
                yield queue

    def put_back(self, chosen: Candidate) -> None:
        """Return a task that was taken out but not assigned."""
        self._fair_queue.give_up(chosen.task)
        if (queue := self._queues.get(chosen.job)) is not None:
            queue.windows[chosen.type].add(chosen.position)
        self._wake_ups.wake(WORK_AVAILABLE)  # workers that asked meanwhile have missed it

    async def reject(self, chosen: Candidate, worker: WorkerId) -> RejectionReason:
        """Find out why the farm has refused a choice, so that it is not made again."""
        reason = RejectionReason.WORKER
        try:
            reason = await self._reads.rejection_reason(chosen.task, worker)
        finally:
            if reason is RejectionReason.TASK:  # an event follows when it is ready again
                self._fair_queue.give_up(chosen.task)
            else:
                self._claims.put_back(chosen)  # another term may have begun meanwhile
        if (queue := self.queue_of(chosen.job)) is not None:
            queue.exclude(chosen, worker, reason)
        return reason

    async def has_variables(self, worker: Worker, chosen: Candidate) -> bool:
        """Return whether the variables of a task have values on a worker's system.

        If not, the worker gets no such tasks any more. Where all variables have values, only the
        first task of a type is read, as it may name a variable that does not exist.
        """
        queue, this = self.queue_of(chosen.job), (chosen.type, worker.platform)
        fitting = queue.fitting_types if queue else set()
        if this in fitting and not self._settings.variables.has_gaps(worker.platform):
            return True
        found = await self._reads.task(chosen.task)
        missing = found and self._settings.missing_variables(found[0].commands, worker.platform)
        if not missing:
            fitting.add(this)
            return True
        variable = f"{{{missing[0]}}}"
        has_others = await self._reads.has_ready_task_without(chosen.job, chosen.type, variable)
        if queue := self.queue_of(chosen.job):
            queue.pass_over(chosen, worker.id, whole_type=not has_others)
        return False

    # --- events

    def on_event(
        self,
        event: events.JobChanged
        | events.JobRemoved
        | events.TaskChanged
        | events.TasksReady
        | events.SettingsChanged,
    ) -> None:
        self._open_gates(event)
        match event:
            case events.JobChanged(job=job, refresh_tasks=refresh):
                self._update_job(job)
                if refresh and (queue := self._queues.get(job.id)) is not None:
                    queue.clear_exclusions()
            case events.JobRemoved(job=job_id):
                self._queues.pop(job_id, None)
            case events.TaskChanged(key=key, status=status):
                if (queue := self._queues.get(key.job)) is not None:
                    queue.update_task(key.no, status)
            case events.TasksReady(job=job_id, tasks=tasks) if job_id in self._queues:
                self._queues[job_id].add_ready(tasks)
            case events.SettingsChanged():  # variables may have other values
                for queue in self._queues.values():
                    queue.clear_exclusions()
            case _:
                pass

    def _open_gates(self, event: events.Event) -> None:
        for waiting, numbers in self._gates.on_event(event):
            if (queue := self._queues.get(waiting)) is not None:
                queue.try_gates_again(numbers)

    def _update_job(self, job: Job) -> None:
        queue = self._queues.get(job.id)
        if not is_schedulable(job):
            self._queues.pop(job.id, None)
        elif queue is None or _begins_anew(queue.job, job):
            self._queues[job.id] = Queue(job, self._reads, self._claims)
        else:
            before, queue.job = queue.job, job
            if queue.holds.known and not has_same_holds(before, job):
                queue.holds = HoldOwners()
                queue.release_unowned()


def _begins_anew(before: Job, job: Job) -> bool:
    """Return whether another Blender renders the finished tasks again; no event names them."""
    return job.spec.blender != before.spec.blender and job.tally.done < before.tally.done


class Window:
    """The next ready tasks of one type in one job."""

    def __init__(self) -> None:
        self._heap: list[QueuePosition] = []
        self._members: set[int] = set()
        self._loaded_to: QueuePosition | None = None
        self._arrived_during_refill: list[QueuePosition] | None = None
        self.is_complete = False

    @property
    def is_refilling(self) -> bool:
        return self._arrived_during_refill is not None

    def reaches(self, position: QueuePosition) -> bool:
        """Return whether the tasks up to a position have been loaded."""
        return self.is_complete or (self._loaded_to is not None and position <= self._loaded_to)

    def push(self, position: QueuePosition) -> None:
        """Add a task if its position lies within the window."""
        if self._arrived_during_refill is not None:
            # The refill decides how far the window reaches.
            self._arrived_during_refill.append(position)
        elif self.reaches(position):
            self.add(position)

    def add(self, position: QueuePosition) -> None:
        if position[1] not in self._members:
            self._members.add(position[1])
            heapq.heappush(self._heap, position)

    def pop(self) -> QueuePosition | None:
        if not self._heap:
            return None
        position = heapq.heappop(self._heap)
        self._members.discard(position[1])
        return position

    def remove(self, position: QueuePosition) -> bool:
        """Remove a task; return whether it was here."""
        if position[1] not in self._members:
            return False
        self._members.discard(position[1])
        self._heap.remove(position)
        heapq.heapify(self._heap)
        return True

    def __iter__(self) -> Iterator[QueuePosition]:
        return iter(self._heap)

    def __len__(self) -> int:
        return len(self._heap)

    async def refill(self, reads: FarmReads, job: JobId, task_type: str) -> None:
        last = self._loaded_to
        after = None if last is None else (-last[0], last[1])
        self._arrived_during_refill = []
        try:
            page = await reads.ready_tasks(job, task_type, after, WINDOW)
            for priority, no in page:
                self.add((-priority, no))
            if len(page) < WINDOW:
                self.is_complete = True
            else:
                priority, no = page[-1]
                self._loaded_to = (-priority, no)
        finally:
            arrived, self._arrived_during_refill = self._arrived_during_refill, None
            for position in arrived:
                self.push(position)


class Queue:
    """The ready tasks of one job, and which workers cannot have them."""

    def __init__(self, job: Job, reads: FarmReads, claims: Claims) -> None:
        self.job = job
        self._reads = reads
        self._claims = claims
        self.windows: defaultdict[str, Window] = defaultdict(Window)  # by task type
        self._failed: dict[WorkerId, dict[int, Candidate]] = {}
        self._blocked: set[tuple[str, WorkerId]] = set()
        # While no task of the job has succeeded, by type: failed tasks of which one must fail again
        # to blame the scene. They are given out first, then the last task of their type.
        self.doubted: dict[str, Collection[int]] = {}
        self._unfit: dict[WorkerId, set[int]] = {}
        self._unfit_types: set[tuple[str, WorkerId]] = set()
        self.fitting_types: set[tuple[str, str]] = set()  # and systems on which a task can run
        self.gates: Sequence[FrameGate] = ()
        self._gated: dict[int, tuple[str, QueuePosition]] = {}  # wait for other jobs or approval
        self._pause: PendingPause | None = None
        self._may_pause = True
        self._tests: list[QueuePosition] = []  # the ready tasks before the pause
        self.holds = HoldOwners()
        self._owned: set[QueuePosition] = set()  # put aside for the owners of their holds
        self.segments = Segments()

    def exclude(self, task: Candidate, worker: WorkerId, why: RejectionReason) -> None:
        """Note that a worker cannot have a task, or any task of its type."""
        if why is RejectionReason.FAILED:
            self._failed.setdefault(worker, {})[task.position[1]] = task
        elif why is RejectionReason.BLOCKED:
            self._blocked.add((task.type, worker))

    def pass_over(self, task: Candidate, worker: WorkerId, *, whole_type: bool) -> None:
        """Note that a worker cannot run a task, or any ready one of its type."""
        if whole_type:
            self._unfit_types.add((task.type, worker))
        else:
            self._unfit.setdefault(worker, set()).add(task.position[1])

    def add_ready(self, tasks: Sequence[tuple[str, int, int]]) -> None:
        """Add tasks, given as type, priority and number.

        More than a window of them are read from the database later: a manager that adds 100,000 at
        once may miss its heartbeats.
        """
        if len(tasks) > WINDOW and not any(one.is_refilling for one in self.windows.values()):
            self.windows.clear()
            self.clear_exclusions()
            return
        for task_type, priority, no in tasks:
            self.clear_exclusions(no)
            self._unfit_types = {one for one in self._unfit_types if one[0] != task_type}
            self.windows[task_type].push((-priority, no))

    def clear_exclusions(self, no: int | None = None) -> None:
        """Let all workers have a task again, or all tasks: something has changed."""
        if no is None:
            self._failed.clear()
            self._blocked.clear()
            self._unfit.clear()
            self._unfit_types.clear()
            self.fitting_types.clear()
        else:
            for tasks in self._failed.values():
                tasks.pop(no, None)

    def failed_by(self, worker: WorkerId, types: Collection[str]) -> list[Candidate]:
        tasks = (one for one in self._failed.get(worker, {}).values() if one.type in types)
        return heapq.nsmallest(MOST_REPEATED, tasks, key=lambda one: one.position)

    # --- frames of other jobs, and approval

    async def pending_pause(self) -> PendingPause | None:
        """Read anew which pause holds the later tasks, until there is none."""
        if self._may_pause:
            pause = await self._reads.pending_pause(self.job.id)
            if self._pause and (pause is None or pause.no != self._pause.no):
                self.try_gates_again(None)
            self._may_pause = pause is not None
            early = pause.tasks[:-1] if pause else ()
            self._tests = sorted((-one.priority, one.no) for one in early if one.is_ready)
            self._pause = pause if pause and pause.holds(self.job) else None
        return self._pause

    def _has_loaded_all(self, window: Window) -> bool:
        """Return whether further pages have no task that may start."""
        if self._pause is None:
            return window.is_complete
        return all(window.reaches((-one.priority, one.no)) for one in self._pause.tasks)

    async def _all_frames(self) -> Window:
        """Load all tasks for Blender: a hold or a new segment may be far down the queue."""
        window = self.windows[BLENDER_TASK_TYPE]
        while not window.is_complete:
            await window.refill(self._reads, self.job.id, BLENDER_TASK_TYPE)
        return window

    def _pop(self, task_type: str) -> QueuePosition | None:
        """Take out the first loaded task that passes the gates; put those before it aside."""
        window = self.windows[task_type]
        while (position := window.pop()) is not None:
            if not self._passes(position):
                self._gated[position[1]] = task_type, position
            elif self.holds.is_owned(position[1]):
                self._owned.add(position)
            elif not self._is_taken(position):  # else it comes back when its claim ends
                return position
        return None

    def _is_taken(self, position: QueuePosition) -> bool:
        return self._claims.is_taken(TaskKey(self.job.id, position[1]))

    def _passes(self, position: QueuePosition) -> bool:
        if self._pause and position[1] > self._pause.no:
            return False
        return not self.gates or all(gate.allows(position[1]) for gate in self.gates)

    def try_gates_again(self, numbers: Iterable[int] | None) -> None:
        """Bring tasks back that were put aside; None: all of them."""
        for no in list(self._gated) if numbers is None else numbers:
            if (gated := self._gated.pop(no, None)) is not None:
                self.windows[gated[0]].add(gated[1])

    # --- holds; see `rules/frames/holds`

    def own_holds(self, claim: Claim) -> None:
        for task in (claim.task, *claim.batch):
            self.holds.own(claim.lane, task.no)

    def release_unowned(self) -> bool:
        """Bring tasks back whose holds have lost their owner; return whether there are any."""
        free = {one for one in self._owned if not self.holds.is_owned(one[1])}
        self._owned -= free
        for position in free:
            self.windows[BLENDER_TASK_TYPE].add(position)
        return bool(free)

    def can_copy(self, lane: Lane) -> bool:
        return not all(map(self._is_taken, self.holds.tasks_of(lane)))

    def _preferred_by(self, lane: Lane) -> Iterator[QueuePosition]:
        """Yield the test frames that a Blender may have, and then the tasks of its holds.

        People wait for the test frames, and the job only pauses after them.
        """
        own = {*self.holds.tasks_of(lane)} if self._tests else set()
        yield from (one for one in self._tests if one in own or not self.holds.is_owned(one[1]))
        yield from self.holds.tasks_of(lane)

    def _pop_first_of(self, positions: Iterable[QueuePosition]) -> QueuePosition | None:
        """Take out the first of these tasks that may start, wherever it is in the queue."""
        for position in positions:
            is_free = self._passes(position) and not self._is_taken(position)
            if is_free and (
                self.windows[BLENDER_TASK_TYPE].remove(position) or position in self._owned
            ):
                self._owned.discard(position)
                return position
        return None

    def _start_of_hold(self, position: QueuePosition) -> QueuePosition:
        """Exchange a task for the first one of its hold, as the frames of a batch must ascend."""
        earlier = takewhile(position.__ne__, self.holds.tasks_with(position[1]))
        if (first := self._pop_first_of(earlier)) is not None:
            self.windows[BLENDER_TASK_TYPE].add(position)
        return first or position

    # --- segments; see `rules/frames/segments`

    def _has_segments(self, task_type: str) -> bool:
        """Return whether segments decide. Holds, tests, gates and doubts have their own order."""
        has_own_order = self.holds.known or self._pause or self.gates or any(self.doubted.values())
        return self.segments.are_wanted and task_type == BLENDER_TASK_TYPE and not has_own_order

    def last_claimed(self) -> dict[Lane, int]:
        """Return the last task that each Blender has, unless a person needs its machine."""
        claims = (one for one in self._claims if one.task.job == self.job.id and one.chosen)
        return {
            claim.lane: max(task.no for task in (claim.task, *claim.batch))
            for claim in claims
            if claim.stage is not Stage.LOST and claim.suspended_ms is None
        }

    async def _pop_for_segment(self, lane: Lane) -> QueuePosition | None:
        """Take out the task that continues a Blender's segment, or that begins a new one."""
        window = await self._all_frames()
        while window:
            priority, _ = min(window)
            waiting = {no for of_task, no in window if of_task == priority}
            no = self.segments.next_task(lane, waiting, self.last_claimed(), clock.steady_s())
            if no is None:
                return None
            window.remove((priority, no))
            if not self._is_taken((priority, no)):  # else it comes back when its claim ends
                return priority, no
        return None

    def _pop_following(self, after: int) -> QueuePosition | None:
        """Take out the next task of a segment."""
        window = self.windows[BLENDER_TASK_TYPE]
        return self._pop_first_of([(min(window)[0], after + 1)]) if window else None

    # --- choosing

    def update_task(self, no: int, status: TaskStatus) -> None:
        if status not in (TaskStatus.QUEUED, TaskStatus.ACTIVE):
            self.holds.remove(no)
        if status not in (TaskStatus.SOFT_FAILED, TaskStatus.ACTIVE):
            self.clear_exclusions(no)
        if status is TaskStatus.COMPLETED:
            self.doubted.clear()

    async def take(self, lane: Lane, types: Sequence[str]) -> Candidate | None:
        """Take out the first task that this worker can have."""
        await self.pending_pause()
        firsts: list[tuple[QueuePosition, str]] = []
        try:
            for task_type in types:
                if (task_type, lane.worker) not in self._blocked | self._unfit_types:
                    position = await self._next_position(lane, task_type)
                    if position is not None:
                        firsts.append((position, task_type))
            if not firsts:
                return None
            position, task_type = firsts.pop(firsts.index(min(firsts)))
            return Candidate(self.job.id, task_type, position)
        finally:
            for position, task_type in firsts:
                self.windows[task_type].add(position)

    async def take_following(self, after: int, task_type: str, most: int) -> list[Candidate]:
        """Take out the tasks that follow one, unless the job is doubted or not approved yet."""
        await self.pending_pause()
        if self._may_pause:  # a batch would hurry past the approval
            return []
        window, taken = self.windows[task_type], list[Candidate]()
        if not window and not window.is_complete:
            await window.refill(self._reads, self.job.id, task_type)
        while not self.doubted and len(taken) < most:
            if self._has_segments(task_type):
                position = self._pop_following(after)
            elif (position := self._pop_first_of(self.holds.tasks_with(after))) is None:
                position = self._pop(task_type)
                position = position and self._start_of_hold(position)
            if position is None:
                break
            after = position[1]
            taken.append(Candidate(self.job.id, task_type, position))
        return taken

    async def _next_position(self, lane: Lane, task_type: str) -> QueuePosition | None:
        window, barred = self.windows[task_type], {*self._failed.get(lane.worker, ())}
        barred |= self._unfit.get(lane.worker, set())
        if self._has_segments(task_type) and not barred:
            return await self._pop_for_segment(lane)
        if self.holds.known and task_type == BLENDER_TASK_TYPE:
            await self._all_frames()
            if own := self._pop_first_of(p for p in self._preferred_by(lane) if p[1] not in barred):
                return own
        excluded: list[QueuePosition] = []
        try:
            while True:
                position = self._pop(task_type)
                if position is None:
                    if self._has_loaded_all(window):
                        return None
                    await window.refill(self._reads, self.job.id, task_type)
                elif position[1] in barred:
                    excluded.append(position)
                elif position[1] in self.doubted.get(task_type, (position[1],)):
                    return position if barred else self._start_of_hold(position)
                else:
                    window.add(position)
                    last = max(p for p in window if p[1] not in barred and not self._is_taken(p))
                    last = last if self._passes(last) else position
                    window.remove(last)
                    return last
        finally:
            for position in excluded:
                window.add(position)


class FrameGates(ManagerPart):
    """The gates of jobs that follow others frame by frame, read when a worker first needs them."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._gates: dict[JobId, dict[JobId, FrameGate]] = {}  # by the awaited job, and the other
        self._missed: list[events.Event] | None = None  # while a gate is read

    async def gates(self, job: Job) -> list[FrameGate] | None:
        """Return the gates that a job's tasks must pass; None: ask again. One call at a time."""
        awaited = [one.job for one in self._live_state.waiting_jobs.unmet_dependencies(job)]
        for other in awaited:
            if job.id not in self._gates.get(other, ()):
                await self._read(job.id, other)
        gates = [self._gates.get(other, {}).get(job.id) for other in awaited]
        return None if None in gates else [gate for gate in gates if gate is not None]

    async def _read(self, job: JobId, awaited: JobId) -> None:
        missed = self._missed = []
        try:
            gate = await QueueReads(self._reads).frame_gate(job, awaited)
        finally:
            self._missed = None
        self._gates.setdefault(awaited, {})[job] = gate
        for event in missed:
            self.on_event(event)

    def on_event(self, event: events.Event) -> list[Freed]:
        """Update from an event; return which tasks it may have freed."""
        if self._missed is not None:
            self._missed.append(event)
        if not self._gates:
            return []
        freed: list[Freed] = []
        match event:
            case events.TaskChanged(key=key, status=status) if key.job in self._gates:
                for job, gate in self._gates[key.job].items():
                    if tasks := gate.update(key.no, is_done=status is TaskStatus.COMPLETED):
                        freed.append((job, tasks))
            case events.JobChanged(job=job) if (
                event.refresh_tasks or job.tally.done == job.tally.total
            ):
                freed = self._forget(job.id)
            case events.JobRemoved(job=job_id):
                freed = self._forget(job_id)
            case _:
                pass
        if freed:
            self._wake_ups.wake(WORK_AVAILABLE)
        return freed

    def _forget(self, job: JobId) -> list[Freed]:
        """Forget the gates before and behind a job, whose tasks or dependencies have changed."""
        opened = [*self._gates.pop(job, ())]
        opened += [job for gates in self._gates.values() if gates.pop(job, None) is not None]
        return [(one, None) for one in opened]
