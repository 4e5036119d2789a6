"""The scheduler's index: finds the next ready task without a database read per request.

It chooses the job, and that job's `task_queue` chooses the task. The choice is verified when the
task is assigned.
"""

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field

from flamenco_p2p import clock
from flamenco_p2p.farm import events
from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK, JobId, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.queue.fair_queue import FairQueue
from flamenco_p2p.manager.work.claims import Candidate, Claim, Range
from flamenco_p2p.manager.work.exclusions import Exclusions
from flamenco_p2p.manager.work.frame_gates import FrameGates
from flamenco_p2p.manager.work.images import Images
from flamenco_p2p.manager.work.preview_videos import PreviewVideos
from flamenco_p2p.manager.work.raw_passes import RawPasses
from flamenco_p2p.manager.work.task_queue import Queue
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.holds import Holds, has_same_holds
from flamenco_p2p.rules.frames.image_slices import IMAGE_JOB_TYPE
from flamenco_p2p.rules.jobs.final_video import can_make
from flamenco_p2p.rules.jobs.scheduling import allowed_task_types, is_schedulable
from flamenco_p2p.rules.plan.runs import BlenderId, Reason
from flamenco_p2p.store.reads.farm import RejectionReason


@dataclass(eq=False)
class ReadyTasks(ManagerPart):
    """All schedulable jobs with their ready tasks.

    The jobs in `held_back` get no workers yet, as unreachable nodes may still work on them.
    """

    _workers: CapableWorkers
    _images: Images
    _preview_videos: PreviewVideos
    _fair_queue: FairQueue
    _gates: FrameGates
    _raw_passes: RawPasses
    _queues: dict[JobId, Queue] = field(default_factory=dict)
    _last_jobs: dict[BlenderId, JobId] = field(default_factory=dict)
    held_back: frozenset[JobId] = frozenset()

    def __post_init__(self) -> None:
        super().__post_init__()
        self._fair_queue.give_up_all()
        for job in self._live_state.jobs.values():
            self._update_job(job)

    async def take(self, worker: Worker, job: JobId | None = None, slot: int = 0) -> Claim | None:
        """Choose the next task for the Blender in a worker's slot, and return the new claim on it.

        With `job`, the task is taken only if it belongs to that job. Tasks that the worker has
        failed usually come last within their job, and only if no better worker can try them.
        """
        failed = self._workers.failed_jobs(worker.id)
        queues: Iterable[Queue] = self.queues_for(worker)
        blender = BlenderId(worker.id, slot)
        last = self.last_queue_of(blender)
        # The worker's last job goes first if its open Blender can copy a frame of that job instead
        # of rendering it, as another job would close that Blender.
        if last and await last.can_copy(blender):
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
            await self._raw_passes.find_owners(queue)
            is_doubted = any(queue.doubted.values())
            chosen = await self._repeated(queue, blender, types) if is_doubted else None
            chosen = chosen or await queue.take(blender, types)
            chosen = chosen or await self._repeated(queue, blender, types)
            if chosen is None or await self._leaves_to_others(worker, queue, chosen):
                continue
            self._fair_queue.choose(worker.id, chosen.task, queue.job)
            if job not in (None, chosen.job):
                self.put_back(chosen)
                return None
            purpose = Range if is_image else Claim
            claim = purpose(worker.id, chosen.task, clock.fresh_attempt_id(), chosen=chosen)
            claim.slot, self._last_jobs[blender] = slot, chosen.job
            self._claims.add(claim)
            return claim
        return None

    async def _leaves_to_others(self, worker: Worker, queue: Queue, chosen: Candidate) -> bool:
        """Return whether a better machine should get a task; if so, put it back."""
        is_left = True  # The task is also put back if the request is cancelled meanwhile.
        try:
            if queue.job.spec.type == IMAGE_JOB_TYPE:
                is_left = await self._images.waits_for_faster(worker.id, queue.job, chosen.task)
            elif chosen.task.no == FINAL_VIDEO_TASK:
                is_left = not can_make(worker, self._nodes())
            else:
                is_left = await self._preview_videos.waits_for_submitter(
                    worker, queue.job, chosen.task, self._last_jobs
                )
        finally:
            if is_left:
                queue.admit(chosen.type, [chosen.position])
        return is_left

    async def _update_gates(self, queue: Queue) -> bool:
        """Update which tasks of a job wait for frames of other jobs.

        Returns False if one of the jobs has just changed. Waiting workers are woken then, and ask
        again.
        """
        if (gates := await self._gates.gates(queue.job)) is None:
            return False
        if gates != queue.gates:
            queue.gates = gates
            queue.try_gates_again(None)
        return True

    def queue_of(self, job: JobId) -> Queue | None:
        """Return the ready tasks of a job; None if it gets no workers."""
        return self._queues.get(job)

    def last_queue_of(self, blender: BlenderId) -> Queue | None:
        """Return the ready tasks of the job that a Blender probably has open."""
        return self._queues.get(self._last_jobs.get(blender, JobId(b"")))

    async def _repeated(
        self, queue: Queue, blender: BlenderId, types: Collection[str]
    ) -> Candidate | None:
        """Take out a task that this worker has failed and may try again."""
        for one in queue.exclusions.failed_by(blender.worker, types):
            found = await self._reads.task(one.task)
            may_repeat = found is not None and await self._workers.may_repeat(
                blender.worker, *found
            )
            if may_repeat and (taken := queue.take_failed(blender, one)):
                return taken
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
            queue.admit(chosen.type, [chosen.position])
        # Workers that have asked meanwhile could not get this task, so they are woken.
        self._wake_ups.wake(WORK_AVAILABLE)

    async def reject(self, chosen: Candidate, worker: WorkerId) -> RejectionReason:
        """Find out why the farm has refused an assignment, so that the choice is not repeated."""
        reason = RejectionReason.WORKER
        try:
            reason = await self._reads.rejection_reason(chosen.task, worker)
        finally:
            # The task is not put back, as an event will announce when it is ready again.
            if reason is RejectionReason.TASK:
                self._fair_queue.give_up(chosen.task)
            else:
                # This object may have been replaced by a change of manager meanwhile. `Claims`
                # returns the task to its present successor.
                self._claims.put_back(chosen)
        if (queue := self.queue_of(chosen.job)) is not None:
            queue.exclusions.exclude(chosen, worker, reason)
        return reason

    async def has_variables(self, worker: Worker, chosen: Candidate) -> bool:
        """Return whether the variables of a task have values on a worker's system.

        If not, the worker gets no such tasks any more. On a system where all variables have values,
        only the first task of each type is read, in case it names a variable that does not exist.
        """
        queue, this = self.queue_of(chosen.job), (chosen.type, worker.platform)
        fitting = queue.exclusions.fitting_types if queue else set()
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
            queue.exclusions.pass_over(chosen, worker.id, whole_type=not has_others)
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
                    queue.exclusions = Exclusions()
            case events.JobRemoved(job=job_id):
                self._queues.pop(job_id, None)
            case events.TaskChanged(key=key, status=status):
                if (queue := self._queues.get(key.job)) is not None:
                    queue.update_task(key.no, status)
            case events.TasksReady(job=job_id, tasks=tasks) if job_id in self._queues:
                self._queues[job_id].add_ready(tasks)
            case events.SettingsChanged():  # Variables that were missing may have values now.
                for queue in self._queues.values():
                    queue.exclusions = Exclusions()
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
                queue.holds = Holds()
                queue.frames.forget(Reason.HOLD)


def _begins_anew(before: Job, job: Job) -> bool:
    """Return whether a job's finished tasks must be rendered again with another Blender.

    No event names these tasks, so the job's ready tasks must be read anew.
    """
    return job.spec.blender != before.spec.blender and job.tally.done < before.tally.done
