"""Learns from workers' reports which frames of a job show the same picture, called a *hold*.

See `rules/frames/holds`. The holds are only in memory. Workers report them again to a manager that
knows fewer.
"""

from dataclasses import dataclass, field

from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.farm.holds import HoldFinding, HoldOrder, HoldReport
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Claim, Extra
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.manager.work.task_queue import Queue
from flamenco_p2p.rules.frames.holds import hold_order
from flamenco_p2p.rules.plan.runs import Reason
from flamenco_p2p.wire.tasks import TaskUpdate


@dataclass(eq=False)
class HeldFrames(ManagerPart):
    _ready_tasks: ReadyTasks
    # For each job, this counts the finished frames that show the same picture as another frame, and
    # so can be copied.
    finished: dict[JobId, int] = field(default_factory=dict)

    def order_for(self, worker: WorkerId, assignment: Assignment) -> HoldOrder | None:
        """Return which frames of an assignment the worker may copy instead of rendering them.

        Second attempts are always rendered, so they get None.
        """
        queue = self._ready_tasks.queue_of(assignment.task.job)
        claim = self._claims.last_of(worker, assignment.task)
        if queue is None or claim is None or isinstance(claim, Extra):
            return None
        # The permission to copy frames is fixed once it is sent, as a worker restarts a reserved
        # task whose instructions change.
        if claim.hold_order is UNSET:
            epochs = assignment.epoch, *(one.epoch for one in assignment.batch)
            claim.hold_order = hold_order(queue.job, epochs, queue.holds.known)
        return claim.hold_order

    async def report(self, lease: Claim, update: TaskUpdate) -> None:
        queue = self._ready_tasks.queue_of(lease.task.job)
        if update.task_status is not TaskStatus.COMPLETED or not (queue and queue.job.spec.holds):
            return
        report = sum((one.holds for one in update.batch if one.holds), update.holds or HoldReport())
        holds = queue.holds
        if report.found > holds.known and queue.job.hold_finding is not HoldFinding.DIFFERS:
            holds.learn(report, await self._history.untried_frame_tasks(queue.job))
            for claim in (lease, *self._claims_of(queue)):
                for task in (claim.task, *claim.batch):
                    copies = holds.copies_for(claim.worker, task.no)
                    queue.frames.own(claim.blender, Reason.HOLD, copies, clock.steady_s())
        did_copy = holds.does_copy(lease.worker)
        holds.add_result(lease.worker, lease.task.no, report)
        # This worker no longer copies equal frames. The frames that were set aside for it to copy
        # are released, as it would have to render them all alone.
        if did_copy and not holds.does_copy(lease.worker):
            queue.frames.forget(Reason.HOLD, worker=lease.worker)
            self._wake_ups.wake(WORK_AVAILABLE)

    async def check(self, _now_ms: int) -> None:
        queues = filter(None, map(self._ready_tasks.queue_of, self._live_state.jobs))
        self.finished = {
            one.job.id: one.holds.count_finished() for one in queues if one.holds.known
        }

    def _claims_of(self, queue: Queue) -> list[Claim]:
        claims = (one for one in self._claims if not isinstance(one, Extra))
        return [one for one in claims if one.task.job == queue.job.id]
