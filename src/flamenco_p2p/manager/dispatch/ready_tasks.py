"""The scheduler's index: finds the next ready task without a database read per request.

For each job and task type it holds a window of the first ready tasks, filled from the database a
thousand at a time and updated by events. So it starts at once, and stays small with a million
tasks. A task taken from here is verified when it is assigned; if that fails, use `put_back`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence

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
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.dispatch.image_ranges import ImageRanges, WholeImages
from flamenco_p2p.manager.dispatch.job_queue import Candidate, Queue
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.queue.frame_links import FrameLinks
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types, is_schedulable
from flamenco_p2p.store.reads.farm import FarmReads


class ReadyTasks:
    """All schedulable jobs with their ready tasks, in the order in which they get workers.

    `reserved`: tasks that nobody gets, even if their job is read anew, as after a pause. Only
    `Reservations` changes it.
    """

    def __init__(
        self,
        reads: FarmReads,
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
        self._queues: dict[JobId, Queue] = {}
        self.held_back: frozenset[JobId] = frozenset()
        self.reserved: dict[TaskKey, Candidate] = {}

    def load(self, jobs: Sequence[Job]) -> None:
        """Start over with these jobs."""
        self._queues.clear()
        self._fair_queue.give_up_all()
        self._frame_links.reset()
        for job in jobs:
            self._update_job(job)

    def hold_back(self, jobs: Iterable[JobId]) -> None:
        """Give out no tasks of these jobs until the next call."""
        self.held_back = frozenset(jobs)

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
            if queue is None or queue.job.tally.ready == 0 or entry.id in self.held_back:
                continue
            job = queue.job
            if allowed_task_types(job, worker) and self._capable_workers.takes(worker, job):
                yield queue

    def put_back(self, chosen: Candidate) -> None:
        """Return a task that was taken out but not assigned."""
        self.drop(chosen)
        if (queue := self._queues.get(chosen.job)) is not None:
            queue.window(chosen.type).add(chosen.position)

    def drop(self, chosen: Candidate) -> None:
        """Note that the worker does not get a task that was taken out for it."""
        self._fair_queue.give_up(chosen.task)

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
        elif queue is None or _begins_anew(queue.job, job):
            self._queues[job.id] = Queue(job, self.reserved)
        else:
            queue.job = job


def _begins_anew(before: Job, job: Job) -> bool:
    """Return whether another Blender renders the finished tasks again; no event names them."""
    return job.spec.blender != before.spec.blender and job.tally.done < before.tally.done
