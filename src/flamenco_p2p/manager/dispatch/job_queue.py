"""The first ready tasks of one job, and which workers cannot have them."""

from __future__ import annotations

import heapq
from collections.abc import Collection, Container, Iterable, Sequence
from typing import NamedTuple

from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.jobs.approval import PendingPause
from flamenco_p2p.rules.queue.waiting import FrameGate
from flamenco_p2p.store.reads.farm import FarmReads, RejectionReason

WINDOW = 1000
MOST_REPEATED = 10
"""So many tasks that a worker has failed are looked at when it asks for one."""

QueuePosition = tuple[int, int]  # (-priority, number): the smallest is given out first


class Window:
    """The next ready tasks of one type in one job."""

    def __init__(self) -> None:
        self._heap: list[QueuePosition] = []
        self._members: set[int] = set()
        self._loaded_to: QueuePosition | None = None
        self._arrived_during_refill: list[QueuePosition] | None = None
        self.is_complete = False

    @property
    def is_empty(self) -> bool:
        """Whether no task is loaded."""
        return not self._heap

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
        """Add a task."""
        if position[1] not in self._members:
            self._members.add(position[1])
            heapq.heappush(self._heap, position)

    def pop(self) -> QueuePosition | None:
        """Remove and return the first task."""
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

    def last(self, without: Container[int]) -> QueuePosition | None:
        """Return the last task that is loaded, except for some."""
        return max((one for one in self._heap if one[1] not in without), default=None)

    async def refill(self, reads: FarmReads, job: JobId, task_type: str) -> None:
        """Load the next page of tasks."""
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


class Candidate(NamedTuple):
    """A task that was taken out of the index, and its position there.

    `again`: the worker has failed it before.
    """

    job: JobId
    type: str
    position: QueuePosition
    again: bool = False

    @property
    def task(self) -> TaskKey:
        """Return the task."""
        return TaskKey(self.job, self.position[1])


class Queue:
    """The ready tasks of one job, and which workers cannot have them."""

    def __init__(self, job: Job, reserved: Container[TaskKey]) -> None:
        self.job = job
        self._reserved = reserved
        self._windows: dict[str, Window] = {}
        self._failed: dict[WorkerId, dict[int, Candidate]] = {}
        self._blocked: set[tuple[str, WorkerId]] = set()
        self._doubted: dict[str, Collection[int]] = {}
        self._unfit: dict[WorkerId, set[int]] = {}
        self._unfit_types: set[tuple[str, WorkerId]] = set()
        self.fitting_types: set[tuple[str, str]] = set()  # and systems on which a task can run
        self.gates: Sequence[FrameGate] = ()
        self._gated: dict[int, tuple[str, QueuePosition]] = {}  # wait for other jobs or approval
        self._pause: PendingPause | None = None
        self._may_pause = True

    def window(self, task_type: str) -> Window:
        """Return the window of a type."""
        if (window := self._windows.get(task_type)) is None:
            window = self._windows[task_type] = Window()
        return window

    def exclude(self, task: Candidate, worker: WorkerId, why: RejectionReason) -> None:
        """Note that a worker cannot have a task, or any task of its type."""
        if why is RejectionReason.FAILED:
            self._failed.setdefault(worker, {})[task.position[1]] = task
        else:
            self._blocked.add((task.type, worker))

    def pass_over(self, task: Candidate, worker: WorkerId, *, whole_type: bool) -> None:
        """Note that a worker cannot run a task, or any ready one of its type."""
        if whole_type:
            self._unfit_types.add((task.type, worker))
        else:
            self._unfit.setdefault(worker, set()).add(task.position[1])

    def add_ready(self, task_type: str, position: QueuePosition) -> None:
        """Note that a task is ready."""
        self.clear_exclusions(position[1])
        self._unfit_types = {one for one in self._unfit_types if one[0] != task_type}
        self.window(task_type).push(position)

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
        """Return the first ready tasks that a worker has failed."""
        tasks = (one for one in self._failed.get(worker, {}).values() if one.type in types)
        return heapq.nsmallest(MOST_REPEATED, tasks, key=lambda one: one.position)

    # --- frames of other jobs, and approval

    async def pending_pause(self, reads: FarmReads) -> PendingPause | None:
        """Read anew which pause holds the later tasks, until there is none."""
        if self._may_pause:
            pause = await reads.pending_pause(self.job.id)
            if self._pause and (pause is None or pause.no != self._pause.no):
                self.try_gates_again(None)
            self._may_pause = pause is not None
            self._pause = pause if pause and pause.holds(self.job) else None
        return self._pause

    def _has_loaded_all(self, window: Window) -> bool:
        """Return whether further pages have no task that may start."""
        if self._pause is None:
            return window.is_complete
        return all(window.reaches((-one.priority, one.no)) for one in self._pause.tasks)

    def _pop(self, task_type: str) -> QueuePosition | None:
        """Take out the first loaded task that passes the gates; put those before it aside."""
        window = self.window(task_type)
        while (position := window.pop()) is not None:
            if not self._passes(position):
                self._gated[position[1]] = task_type, position
            elif TaskKey(self.job.id, position[1]) not in self._reserved:
                return position
        return None

    def _passes(self, position: QueuePosition) -> bool:
        if self._pause and position[1] > self._pause.no:
            return False
        return not self.gates or all(gate.allows(position[1]) for gate in self.gates)

    def try_gates_again(self, numbers: Iterable[int] | None) -> None:
        """Bring tasks back that were put aside; None: all of them."""
        for no in list(self._gated) if numbers is None else numbers:
            if (gated := self._gated.pop(no, None)) is not None:
                self.window(gated[0]).add(gated[1])

    # --- doubts about the whole job

    @property
    def repeats_first(self) -> bool:
        """Whether a worker tries first what it has failed."""
        return any(self._doubted.values())

    def doubt(self, task_type: str, unconfirmed: Collection[int]) -> None:
        """Find out soon whether the job can be rendered at all: none of its tasks was completed.

        `unconfirmed`: failed tasks of which one should fail again before that is likely. They are
        given out first, then the last task of their type.
        """
        self._doubted[task_type] = unconfirmed

    def update_task(self, no: int, status: TaskStatus) -> None:
        """Note that a task has another status."""
        if status not in (TaskStatus.SOFT_FAILED, TaskStatus.ACTIVE):
            self.clear_exclusions(no)
        if status is TaskStatus.COMPLETED:
            self._doubted.clear()

    async def take(
        self, reads: FarmReads, worker: WorkerId, types: Sequence[str]
    ) -> Candidate | None:
        """Take out the first task that this worker can have."""
        await self.pending_pause(reads)
        firsts: list[tuple[QueuePosition, str]] = []
        try:
            for task_type in types:
                if (task_type, worker) not in self._blocked | self._unfit_types:
                    position = await self._next_position(reads, worker, task_type)
                    if position is not None:
                        firsts.append((position, task_type))
            if not firsts:
                return None
            position, task_type = firsts.pop(firsts.index(min(firsts)))
            return Candidate(self.job.id, task_type, position)
        finally:
            for position, task_type in firsts:
                self.window(task_type).add(position)

    async def take_following(self, reads: FarmReads, task_type: str, most: int) -> list[Candidate]:
        """Take out the first tasks of a type, unless the job is doubted or not approved yet."""
        await self.pending_pause(reads)
        if self._may_pause:  # a batch would hurry past the approval
            return []
        window, taken = self.window(task_type), list[Candidate]()
        if window.is_empty and not window.is_complete:
            await window.refill(reads, self.job.id, task_type)
        while not self._doubted and len(taken) < most and (position := self._pop(task_type)):
            taken.append(Candidate(self.job.id, task_type, position))
        return taken

    async def _next_position(
        self, reads: FarmReads, worker: WorkerId, task_type: str
    ) -> QueuePosition | None:
        window, barred = self.window(task_type), {*self._failed.get(worker, ())}
        barred |= self._unfit.get(worker, set())
        excluded: list[QueuePosition] = []
        try:
            while True:
                position = self._pop(task_type)
                if position is None:
                    if self._has_loaded_all(window):
                        return None
                    await window.refill(reads, self.job.id, task_type)
                elif position[1] in barred:
                    excluded.append(position)
                elif position[1] in self._doubted.get(task_type, (position[1],)):
                    return position
                else:
                    window.add(position)
                    last = window.last(without=barred) or position
                    last = last if self._passes(last) else position
                    window.remove(last)
                    return last
        finally:
            for position in excluded:
                window.add(position)
