"""Passes workers' timings and presence to each job's plan of which Blender renders which frame.

See `rules/plan`. Plans are only in memory. A new manager gives out frames in order until it has
reports.
"""

from collections import defaultdict
from dataclasses import dataclass
from functools import partial

from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.kept_scenes import SceneOrder
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Claim, Extra, Range, Stage
from flamenco_p2p.manager.work.raw_passes import RawPasses
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.plan.further_blenders import is_start_worthwhile, should_take_over
from flamenco_p2p.rules.plan.kept_scenes import scene_order, tasks_ahead
from flamenco_p2p.rules.plan.runs import BlenderId
from flamenco_p2p.wire.tasks import TaskUpdate


@dataclass(eq=False)
class FramePlans(ManagerPart):
    _workers: CapableWorkers
    _ready_tasks: ReadyTasks
    _raw_passes: RawPasses

    def report(self, lease: Claim, update: TaskUpdate) -> bool:
        """Pass a worker's timings to the job's plan; return whether it left frames unrendered."""
        queue = self._ready_tasks.queue_of(lease.task.job)
        is_result = update.task_status is TaskStatus.COMPLETED and not isinstance(lease, Range)
        if queue is None or not is_result:
            return False
        runs, now_s = queue.frames, clock.steady_s()
        if update.times or update.costs:
            times, frames = update.times or TaskTimes(), max(1, lease.steps_total)
            runs.add_report(lease.blender, update.costs or BlenderCosts(), times, frames, now_s)
        reported = {one.task for one in update.batch}
        left = [one.position for key, one in lease.batch.items() if key.no not in reported]
        runs.keep(lease.blender, left, now_s)
        return bool(left)

    def start_further(self, blender: BlenderId, job: JobId) -> bool:
        """Return whether a further Blender should start for a job; if so, tell the job's plan."""
        if (queue := self._ready_tasks.queue_of(job)) is None:
            return False
        waiting = self._claims.count_waiting(queue.job)
        if not is_start_worthwhile(queue.frames, BlenderId(blender.worker), waiting):
            return False
        queue.frames.start(blender, clock.steady_s())
        return True

    def take_over(self, worker: WorkerId) -> Assignment | None:
        """Move the task of a cold Blender to the worker's idle first one, if the job awaits it."""
        first, now_s = BlenderId(worker), clock.steady_s()
        queue = self._ready_tasks.last_queue_of(first)
        if queue is None or self._claims.count_waiting(queue.job) > 0:
            return None
        for lease in self._claims.leases_of(worker):
            if not (lease.is_cold and lease.task.job == queue.job.id):
                continue
            if should_take_over(queue.frames, first, lease.blender, lease.task.no, now_s):
                lease.slot, lease.is_cold = first.slot, False
                lease.begin_again()
                return lease.offer
        return None

    def further_blenders(self, job: JobId) -> set[BlenderId]:
        """Return the Blenders that work on a job beside their workers' first ones."""
        queue = self._ready_tasks.queue_of(job)
        runs = {} if queue is None else queue.frames.by_blender
        return {blender for blender, run in runs.items() if blender.slot and run.is_present}

    async def scene_order(self, worker: WorkerId, assignment: Assignment) -> SceneOrder | None:
        """Return the permission for Cycles to keep its prepared scene during a task, or None.

        A second attempt never gets it.
        """
        queue = self._ready_tasks.queue_of(assignment.task.job)
        claim = self._claims.last_of(worker, assignment.task)
        if queue is None or claim is None or isinstance(claim, Extra):
            return None
        # The permission is fixed once it is sent, as a worker restarts a reserved task whose
        # instructions change.
        if claim.scene_order is UNSET:
            # A retry prepares the scene anew, as reusing the prepared scene may have caused the
            # failure.
            is_retry = claim.chosen is not None and claim.chosen.again
            epochs = assignment.epoch, *(one.epoch for one in assignment.batch)
            waiting, now_s = self._claims.count_unreserved(queue.job), clock.steady_s()
            tasks = tasks_ahead(queue.frames, claim.blender, len(epochs), waiting, now_s)
            order = scene_order(queue.job, epochs, tasks * max(1, assignment.steps_total))
            may_keep = self._settings.now.keep_scenes and not is_retry
            claim.scene_order = order if may_keep else None
        return claim.scene_order

    async def check(self, _now_ms: int) -> None:
        """Release tasks that are reserved for Blenders that have left, and wake idle workers.

        An idle worker may now take over tasks from a Blender that has left or is slow.
        """
        at_work = defaultdict[JobId, dict[BlenderId, set[int]]](dict)
        for claim in self._claims:
            is_working = claim.stage is not Stage.LOST and claim.suspended_ms is None
            if is_working and not isinstance(claim, Extra):
                tasks = at_work[claim.task.job].setdefault(claim.blender, set())
                tasks.update(one.no for one in (claim.task, *claim.batch))
            if claim.is_cold:
                self._wake_ups.wake(claim.worker)
        for queue in filter(None, map(self._ready_tasks.queue_of, self._live_state.jobs)):
            if any(queue.frames.by_blender.values()):
                self._wake_ups.wake(WORK_AVAILABLE)
            self._raw_passes.forget_useless(queue)
            can_work = partial(self._workers.can_work_on, job=queue.job)
            queue.frames.follow(clock.steady_s(), at_work[queue.job.id], can_work)
