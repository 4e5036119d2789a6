"""The scheduler's index: finds the next ready task without a database read per request.

For each job and task type it holds a window of the first ready tasks, filled from the database a
thousand at a time and updated by events. So it starts at once, and stays small with a million
tasks. A task taken from here is verified when it is assigned; if that fails, use `put_back`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from heapq import nsmallest
from typing import NamedTuple

from flamenco_p2p.farm.events import (
    Event,
    JobChanged,
    JobRemoved,
    SettingsChanged,
    TaskChanged,
    TasksReady,
)
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.files.availability import FileAvailability
from flamenco_p2p.manager.jobs.capable_workers import CapableWorkers
from flamenco_p2p.manager.jobs.image_ranges import ImageRanges
from flamenco_p2p.manager.jobs.task_window import QueuePosition, Window
from flamenco_p2p.manager.jobs.whole_images import WholeImages
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.queue.frame_links import FrameLinks
from flamenco_p2p.manager.workers.availability import WorkerAvailability
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types, is_schedulable
from flamenco_p2p.rules.queue.frame_gate import FrameGate
from flamenco_p2p.store.reads.farm import FarmReads, RejectionReason

MOST_REPEATED = 10
"""So many tasks that a worker has failed are looked at when it asks for one."""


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

    def __init__(self, job: Job) -> None:
        self.job = job
        self._windows: dict[str, Window] = {}
        self._failed: dict[WorkerId, dict[int, Candidate]] = {}
        self._blocked: set[tuple[str, WorkerId]] = set()
        self._doubted: dict[str, Collection[int]] = {}
        self._unfit: dict[WorkerId, set[int]] = {}
        self._unfit_types: set[tuple[str, WorkerId]] = set()
        self.fitting_types: set[tuple[str, str]] = set()  # and systems on which a task can run
        self.gates: Sequence[FrameGate] = ()
        self._gated: dict[int, tuple[str, QueuePosition]] = {}  # wait for frames of other jobs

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
        return nsmallest(MOST_REPEATED, tasks, key=lambda one: one.position)

    # --- frames of other jobs

    def _pop(self, task_type: str) -> QueuePosition | None:
        """Take out the first loaded task that passes the gates; put those before it aside."""
        window = self.window(task_type)
        while (position := window.pop()) is not None and not self._passes(position):
            self._gated[position[1]] = task_type, position
        return position

    def _passes(self, position: QueuePosition) -> bool:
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
        """Give out these failed tasks of a type first, then its last one."""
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
        """Take out the first tasks of a type, unless there are doubts about the job."""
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
                    if window.is_complete:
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


class ReadyTasks:
    """All schedulable jobs with their ready tasks, in the order in which they get workers."""

    def __init__(
        self,
        reads: FarmReads,
        file_availability: FileAvailability,
        worker_availability: WorkerAvailability,
        capable_workers: CapableWorkers,
        image_ranges: ImageRanges,
        whole_images: WholeImages,
        fair_queue: FairQueue,
        frame_links: FrameLinks,
    ) -> None:
        self._frame_links = frame_links
        self._fair_queue = fair_queue
        self._image_ranges = image_ranges
        self._whole_images = whole_images
        self._reads = reads
        self._capable_workers = capable_workers
        self._file_availability = file_availability
        self._worker_availability = worker_availability
        self._queues: dict[JobId, Queue] = {}
        self._held_back: frozenset[JobId] = frozenset()

    def load(self, jobs: Sequence[Job]) -> None:
        """Start over with these jobs."""
        self._queues.clear()
        self._fair_queue.give_up_all()
        self._frame_links.reset()
        for job in jobs:
            self._update_job(job)

    def hold_back(self, jobs: Iterable[JobId]) -> None:
        """Give out no tasks of these jobs until the next call."""
        self._held_back = frozenset(jobs)

    def is_held_back(self, job: JobId) -> bool:
        """Return whether a job's tasks are held back."""
        return job in self._held_back

    async def take(self, worker: Worker) -> Candidate | None:
        """Take out the next task for this worker.

        Those that it has failed come last within their job, and only if nobody else can try them.
        """
        failed = self._capable_workers.failed_jobs(worker.id)
        queues: Iterable[Queue] = self._queues_for(worker)
        if failed:
            queues = sorted(queues, key=lambda one: one.job.id in failed)
        for queue in queues:
            if not self._image_ranges.would_save_time(worker.id, queue.job):
                continue
            if (queue.gates or queue.job.conditions.after) and not await self._update_gates(queue):
                continue
            types = [
                one
                for one in allowed_task_types(queue.job, worker)
                if not await self._capable_workers.must_leave(worker.id, queue.job, one)
            ]
            chosen = await self._repeated(queue, worker, types) if queue.repeats_first else None
            chosen = chosen or await queue.take(self._reads, worker.id, types)
            chosen = chosen or await self._repeated(queue, worker, types)
            if chosen is not None and not await self._leaves_to_others(worker.id, queue, chosen):
                self._fair_queue.choose(worker.id, chosen.task, queue.job)
                return chosen
        return None

    async def _leaves_to_others(self, worker: WorkerId, queue: Queue, chosen: Candidate) -> bool:
        """Return whether a faster machine should get a task, which is then put back."""
        is_left = True  # also if the request ends meanwhile
        try:
            is_left = await self._whole_images.waits_for_faster(worker, queue.job, chosen.task)
        finally:
            if is_left:
                queue.window(chosen.type).add(chosen.position)
        return is_left

    async def _update_gates(self, queue: Queue) -> bool:
        """Return False if the jobs have just changed; waiting workers are woken then."""
        if (gates := await self._frame_links.gates(queue.job)) is None:
            return False
        if gates != queue.gates:
            queue.gates = gates
            queue.try_gates_again(None)
        return True

    async def take_following(self, job: JobId, task_type: str, most: int) -> list[Candidate]:
        """Take out tasks that follow one of this job and type which a worker has got."""
        queue = self._queues.get(job)
        return [] if queue is None else await queue.take_following(self._reads, task_type, most)

    async def _repeated(
        self, queue: Queue, worker: Worker, types: Collection[str]
    ) -> Candidate | None:
        """Take out a task that this worker has failed and may try again."""
        for one in queue.failed_by(worker.id, types):
            found = await self._reads.task(one.task)
            if (
                found is not None
                and await self._capable_workers.may_repeat(worker.id, *found)
                and queue.window(one.type).remove(one.position)
            ):
                return one._replace(again=True)
        return None

    def upcoming(self, worker: Worker) -> Iterator[Job]:
        """Yield the jobs of which a worker may get tasks, the next one first."""
        for queue in self._queues_for(worker):
            yield queue.job

    def _queues_for(self, worker: Worker) -> Iterator[Queue]:
        for entry in self._fair_queue.jobs_for(worker.id):
            queue = self._queues.get(entry.id)
            if queue is None or queue.job.tally.ready == 0 or entry.id in self._held_back:
                continue
            if (
                allowed_task_types(queue.job, worker)
                and self._worker_availability.renders(worker.id, queue.job)
                and self._file_availability.can_access_files(queue.job, worker)
            ):
                yield queue

    def put_back(self, chosen: Candidate) -> None:
        """Return a task that was taken out but not assigned."""
        self.drop(chosen)
        if (queue := self._queues.get(chosen.job)) is not None:
            queue.window(chosen.type).add(chosen.position)

    def drop(self, chosen: Candidate) -> None:
        """Note that the worker does not get a task that was taken out for it."""
        self._fair_queue.give_up(chosen.task)

    def exclude(self, chosen: Candidate, worker: WorkerId, why: RejectionReason) -> None:
        """Note that a worker cannot have this task (`FAILED`), or any of its type (`BLOCKED`)."""
        if (queue := self._queues.get(chosen.job)) is not None:
            queue.exclude(chosen, worker, why)

    def fitting_types(self, job: JobId) -> set[tuple[str, str]]:
        """Return the types of a job's tasks of which one can run, with the system; add to it."""
        queue = self._queues.get(job)
        return set() if queue is None else queue.fitting_types

    def pass_over(self, chosen: Candidate, worker: WorkerId, *, whole_type: bool) -> None:
        """Note that a worker cannot run this task, or any ready one of its type in the job."""
        if (queue := self._queues.get(chosen.job)) is not None:
            queue.pass_over(chosen, worker, whole_type=whole_type)

    def doubt(self, job: JobId, task_type: str, unconfirmed: Collection[int]) -> None:
        """Find out soon whether a job can be rendered at all: none of its tasks was completed.

        `unconfirmed`: failed tasks of which one should fail again before that is likely.
        """
        if (queue := self._queues.get(job)) is not None:
            queue.doubt(task_type, unconfirmed)

    # --- events

    def on_event(
        self, event: JobChanged | JobRemoved | TaskChanged | TasksReady | SettingsChanged
    ) -> None:
        """Update from an event."""
        self._open_gates(event)
        match event:
            case JobChanged(job=job, refresh_tasks=refresh):
                self._update_job(job)
                if refresh and (queue := self._queues.get(job.id)) is not None:
                    queue.clear_exclusions()
            case JobRemoved(job=job_id):
                self._queues.pop(job_id, None)
            case TaskChanged(key=key, status=status):
                if (queue := self._queues.get(key.job)) is not None:
                    queue.update_task(key.no, status)
            case TasksReady(job=job_id, tasks=tasks) if job_id in self._queues:
                for task_type, priority, no in tasks:
                    self._queues[job_id].add_ready(task_type, (-priority, no))
            case SettingsChanged():  # variables may have other values
                for queue in self._queues.values():
                    queue.clear_exclusions()
            case _:
                pass

    def _open_gates(self, event: Event) -> None:
        for waiting, numbers in self._frame_links.on_event(event):
            if (queue := self._queues.get(waiting)) is not None:
                queue.try_gates_again(numbers)

    def _update_job(self, job: Job) -> None:
        queue = self._queues.get(job.id)
        if not is_schedulable(job):
            self._queues.pop(job.id, None)
        elif queue is None:
            self._queues[job.id] = Queue(job)
        else:
            queue.job = job
