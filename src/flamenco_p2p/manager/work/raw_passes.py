"""Tells workers when to save and use raw passes, and finds the machines that have them.

Raw passes are a render engine's lossless result; see `rules/frames/raw_passes`. Which machines have
them follows from the results of earlier jobs, so a new manager finds the same machines.
"""

from collections import defaultdict
from dataclasses import dataclass

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId, WorkerId, parse_id
from flamenco_p2p.farm.jobs import Assignment, Job, PassOrder
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.work.claims import Claim, Extra
from flamenco_p2p.manager.work.task_queue import Queue
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames import raw_passes as rules
from flamenco_p2p.rules.frames.frame_ranges import listed_frames
from flamenco_p2p.rules.plan.runs import BlenderId, Position, Reason
from flamenco_p2p.store.reads.kept import KeptReads


@dataclass(eq=False)
class RawPasses(ManagerPart):
    _workers: CapableWorkers

    async def order_for(
        self, worker: WorkerId, assignment: Assignment, queue: Queue | None
    ) -> PassOrder | None:
        """Return whether a worker saves raw passes for an assignment, and which passes it may use.

        Second attempts are always rendered, so they get None.
        """
        claim = self._claims.last_of(worker, assignment.task)
        if queue is None or claim is None or isinstance(claim, Extra):
            return None
        # The instruction on raw passes is fixed once it is sent, as a worker restarts a reserved
        # task whose instructions change.
        if claim.pass_order is UNSET:
            claim.pass_order = await self._new_order(queue, claim, assignment)
        order = claim.pass_order
        if order is None or rules.may_finish_again(queue.job):
            return order
        return structs.replace(order, names=(), checked=())

    async def _new_order(
        self, queue: Queue, claim: Claim, assignment: Assignment
    ) -> PassOrder | None:
        spec = queue.job.spec
        is_frame = spec.type in rules.JOB_TYPES and assignment.role is TaskRole.FRAME
        if not (is_frame and self._settings.now.raw_passes):
            return None
        # The raw passes may have caused the earlier failure.
        is_retry = claim.chosen is None or claim.chosen.again
        names, checked = [], []
        tasks = () if is_retry else (assignment.task.no, *(one.task for one in assignment.batch))
        owners = queue.passes or rules.PassOwners()
        for task in tasks:
            owned = owners.frame_of(task, claim.worker)
            if owned is None or not owned.name:
                continue
            names.append((owned.frame, owned.name))
            plan = spec.check_plan
            if plan and (owners.is_first_check(task) or owned.frame in plan.finished_again):
                checked.append(owned.frame)
        submitted = (spec.shared_files or ()) if names else ()
        return PassOrder(names=tuple(names), submitted=submitted, checked=tuple(checked))

    async def find_owners(self, queue: Queue) -> None:
        """Reserve a job's frames for the machines that have their raw passes.

        A frame that is rendered as a check is reserved for its machine, too. Call this before any
        task of the job is chosen.
        """
        if queue.passes is not None:
            return
        owned = await self._owned_tasks(queue.job)
        queue.passes = rules.PassOwners({task[1]: frame for task, frame in owned})
        groups = defaultdict[tuple[WorkerId, Reason], list[Position]](list)
        for task, frame in owned:
            groups[frame.worker, Reason.RAW_PASSES if frame.name else Reason.CHECK].append(task)
        for (worker, reason), tasks in groups.items():
            queue.frames.own(BlenderId(worker), reason, tasks, clock.steady_s())
            if not self._workers.can_work_on(worker, queue.job):
                queue.frames.dissolve(BlenderId(worker))
        self.forget_useless(queue)

    def forget_useless(self, queue: Queue) -> None:
        """Let any machine render a job's frames once their raw passes may no longer be used."""
        has_passes = rules.may_finish_again(queue.job) and self._settings.now.raw_passes
        if queue.passes and queue.job.spec.finish_again and not has_passes:
            queue.passes = rules.PassOwners()
            queue.frames.forget(Reason.RAW_PASSES, Reason.CHECK)

    async def _owned_tasks(self, job: Job) -> list[tuple[Position, rules.OwnedFrame]]:
        frames = await self._frames_with_passes(job) | await self._checked_frames(job)
        tasks = await self._history.untried_frame_tasks(job) if frames else ()
        return [(at, frames[some[0]]) for some, at in tasks if len(some) == 1 and some[0] in frames]

    async def _checked_frames(self, job: Job) -> dict[int, rules.OwnedFrame]:
        checked = job.spec.check_plan.kept if job.spec.check_plan else ()
        makers = {
            job_id: await KeptReads(self._reads).makers(JobId(parse_id(job_id) or b""))
            for job_id in {one.job_id for one in checked}
        }
        return {
            one.frame: rules.OwnedFrame(worker, one.frame)
            for one in checked
            if (worker := makers[one.job_id].get(one.earlier_frame))
        }

    async def _frames_with_passes(self, job: Job) -> dict[int, rules.OwnedFrame]:
        if not (job.spec.finish_again and rules.may_finish_again(job)):
            return {}
        frames: dict[int, rules.OwnedFrame] = {}
        of_jobs: dict[str, dict[int, tuple[rules.OwnedFrame, int]]] = {}
        for source in job.spec.finish_again.sources:
            if source.job_id not in of_jobs:
                earlier = JobId(parse_id(source.job_id) or b"")
                of_jobs[source.job_id] = await KeptReads(self._reads).raw_passes(earlier)
            for frame in listed_frames(source.frames):
                owned, ended_ms = of_jobs[source.job_id].get(frame - source.shift, (None, 0))
                if owned and ended_ms <= source.until_ms:
                    frames[frame] = owned._replace(frame=frame)
        return frames
