"""The ready tasks of one job, and the order in which workers get them.

For each task type, a window holds the first ready tasks. It is filled from the database a thousand
at a time, and updated by events. So a queue starts at once, and stays small with a million tasks.
"""

from __future__ import annotations

import heapq
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain, takewhile

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.work.claims import Candidate, Claim, Claims, QueuePosition, Stage
from flamenco_p2p.rules.frames.holds import HoldOwners, Lane
from flamenco_p2p.rules.frames.raw_passes import PassOwners
from flamenco_p2p.rules.frames.segments import Segments
from flamenco_p2p.rules.jobs.approval import PendingPause
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.rules.queue.waiting import FrameGate
from flamenco_p2p.store.reads.farm import FarmReads, RejectionReason

WINDOW = 1000
MOST_REPEATED = 10
"""How many of the tasks that a worker has failed are considered for a retry."""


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
        self.passes = PassOwners()
        self.knows_owners = not (job.spec.finish_again or job.spec.check_plan)  # in `passes`
        self._owned: set[QueuePosition] = set()  # put aside for the owners of holds or raw passes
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
            elif self._is_owned(position[1]):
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

    # --- owners; see `rules/frames/holds` and `rules/frames/raw_passes`

    def _is_owned(self, no: int) -> bool:
        return self.holds.is_owned(no) or self.passes.is_owned(no)

    def own_holds(self, claim: Claim) -> None:
        for task in (claim.task, *claim.batch):
            self.holds.own(claim.lane, task.no)

    def release_unowned(self) -> bool:
        """Bring tasks back that have lost their owner; return whether there are any."""
        free = {one for one in self._owned if not self._is_owned(one[1])}
        self._owned -= free
        for position in free:
            self.windows[BLENDER_TASK_TYPE].add(position)
        return bool(free)

    def can_copy(self, lane: Lane) -> bool:
        return not all(map(self._is_taken, self.holds.tasks_of(lane)))

    def _preferred_by(self, lane: Lane) -> Iterator[QueuePosition]:
        """Yield the test frames that a Blender may have, and then the tasks that it owns.

        People wait for the test frames, and the job only pauses after them.
        """
        own = {*self._owned_by(lane)} if self._tests else set()
        yield from (one for one in self._tests if one in own or not self._is_owned(one[1]))
        yield from self._owned_by(lane)

    def _owned_by(self, lane: Lane) -> Iterator[QueuePosition]:
        return chain(self.holds.tasks_of(lane), self.passes.tasks_of(lane.worker))

    @property
    def _has_owners(self) -> bool:
        return bool(self.holds.known or self.passes)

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
        """Return whether segments decide. Owners, tests, gates and doubts have their own order."""
        has_own_order = self._has_owners or self._pause or self.gates or any(self.doubted.values())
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
            self.passes.remove(no)
        if status not in (TaskStatus.COMPLETED, TaskStatus.ACTIVE):
            self.passes.note_unfinished(no)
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
        if self._has_owners and task_type == BLENDER_TASK_TYPE:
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
