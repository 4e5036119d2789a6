"""Judges failed tasks, and carries out what follows for the task, its worker and its job."""

import asyncio
from collections import Counter
from dataclasses import dataclass, field

from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.notices import Notice, causes
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.devices import NO_DEVICE_NEED, DeviceNeed
from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import AddDeviceNeed, FailTask, HandBackTasks
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.manager.context import ManagerPart, find_task
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.activities import scene_activity
from flamenco_p2p.rules.jobs import retry_policy as policy
from flamenco_p2p.rules.jobs.blender_needs import (
    blender_fits,
    common_device_need,
    join_device_needs,
)
from flamenco_p2p.rules.jobs.scheduling import can_render


@dataclass(eq=False)
class Failures(ManagerPart):
    _workers: CapableWorkers
    _ready_tasks: ReadyTasks
    _reported_needs: dict[JobId, dict[WorkerId, DeviceNeed]] = field(default_factory=dict)
    _judging: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def record(
        self,
        worker: WorkerId,
        key: TaskKey,
        attempt: AttemptId | None,
        error: Notice,
        activity: str,
        *,
        timed_out: bool = False,
        needs: DeviceNeed | None = None,
        request: RequestId | None = None,
    ) -> None:
        """Judge a failed attempt, and carry out the verdict for its task, worker and job.

        `activity` is the failure's message. `needs` are the devices that the worker says it lacks.
        Raises `Conflict` and `Unknown`.
        """
        async with self._judging:
            task, job, failed_by = await find_task(self._reads, key)
            others = await self._workers.available(job, task.type, task.commands) - {worker}
            if needs is not None and await self._requeue_for_devices(
                worker, job, attempt, error, needs, others, request
            ):
                return
            now = policy.FailedTry(task=key.no, worker=worker, error=error)
            tries = (*await self._failure_reads.tries(task), now)
            facts = policy.FailureFacts(
                tries=tries,
                untried=len(others - {*failed_by}),
                others=len(others),
                doubtful=self._doubtful(tries, others, job, task.type),
                done_by_others=await self._done_by_others(worker, task),
            )
            verdict = policy.judge_failure(facts, self._settings.now.thresholds)
            why, cause = "", Cause.OTHER
            if policy.stops_job(error):
                why, cause = activity, Cause.FAILED_TASK
            elif (workers := await self._fault_of_scene(job, task, now, facts)) is not None:
                why, cause = scene_activity(workers, error), Cause.SCENE
                error = error.with_values(workers=workers)
            await self._proposer.propose(
                FailTask(
                    job=key.job, task=key.no, worker=worker, attempt=attempt,
                    task_type=task.type, hard=verdict.hard, block=verdict.block,
                    epoch=job.epoch + 1, retry=await self._to_retry(worker, task, verdict),
                    fail_job=why, activity=activity, timed_out=timed_out, cause=cause,
                    notice=error,
                ),
                request=request,
            )  # fmt: skip
        await self._workers.probation.record_failure(worker)
        stamp = clock.local_now().isoformat(timespec="seconds")
        # A worker logs its own failures, so only a timeout is added to the log.
        reason = f"{stamp} {activity}\n" if timed_out else ""
        await self._logs.append(key, reason + _verdict_note(verdict, cause, task, stamp))

    async def _done_by_others(self, worker: WorkerId, task: Task) -> int:
        """Count the tasks of this job and type that a worker has failed and others have completed.

        Returns 0 if all of them belong to the worker's present run of failures. The worker is then
        at fault, whichever job the tasks are of.
        """
        count = await self._failure_reads.done_by_others(task.key.job, worker, task.type)
        await self._workers.probation.update(worker)
        return count if count > self._workers.probation.streak_of(worker).done_by_others else 0

    async def _fault_of_scene(
        self, job: Job, task: Task, now: policy.FailedTry, facts: policy.FailureFacts
    ) -> str | None:
        """Decide whether a job's scene is broken, so that all its tasks would fail.

        If so, return the names of the workers whose failures show it; otherwise None.
        """
        earlier = await self._failure_reads.tries_if_none_succeeded(job, task.type)
        if earlier is None or now.worker in facts.doubtful:
            return None
        doubtful = self._doubtful(earlier, set(), job, task.type)
        tries = (*(one for one in earlier if one.worker not in doubtful), now)
        if len(tries) > 1 and (queue := self._ready_tasks.queue_of(job.id)):
            tries_of = Counter(one.task for one in tries)
            queue.doubted[task.type] = () if max(tries_of.values()) > 1 else frozenset(tries_of)
        if not policy.is_fault_of_scene(tries, facts.others, job.tally.total):
            return None
        workers = dict.fromkeys(one.worker for one in tries if one.is_like(now))
        known = [self._live_state.workers.get(one) for one in workers]
        return join_names([one.name for one in known if one is not None])

    async def _to_retry(
        self, worker: WorkerId, task: Task, verdict: policy.FailureVerdict
    ) -> tuple[int, ...]:
        """Return the tasks that a newly blocked worker has failed for good, for others to try."""
        if not verdict.block:
            return ()
        failed_here = await self._reads.failed_tasks(task.key.job, worker, task.type)
        return tuple(no for no, for_good in failed_here if for_good and no != task.key.no)

    def _doubtful(
        self, tries: tuple[policy.FailedTry, ...], others: set[WorkerId], job: Job, task_type: str
    ) -> frozenset[WorkerId]:
        """Return the workers whose failures prove nothing, because they fail every task.

        If all workers fail every task, only those that are shown to be at fault are returned.
        """
        workers = {*others, *(one.worker for one in tries)}
        bad = {one for one in workers if self._workers.probation.streak_of(one).is_long}
        if bad != workers:
            return frozenset(bad)
        return frozenset(one for one in bad if self._workers.is_at_fault(one, job, task_type))

    async def _requeue_for_devices(
        self,
        worker_id: WorkerId,
        job: Job,
        attempt: AttemptId | None,
        error: Notice,
        needs: DeviceNeed,
        others: set[WorkerId],
        request: RequestId | None,
    ) -> bool:
        """Requeue a task for workers with the devices that its scene needs.

        This counts as a failure neither of the task nor of its worker. One worker's report keeps
        only that worker away; the job's needs change when a second worker confirms it. Returns
        False, and requeues nothing, if the same worker would get the task again.
        """
        worker = self._live_state.workers.get(worker_id)
        if worker is None:
            return False
        known = job.spec.device
        if join_device_needs(known, needs) == known:
            knows_devices = all(one.devices is not UNSET for one in worker.blenders)
            if knows_devices and blender_fits(job.spec, worker.blenders):
                return False
        else:
            confirmed = self._confirmed_need(worker_id, job, needs, others)
            is_unfit = needs.unfit and self._is_unfit(worker_id, job, confirmed, others)
            confirmed = structs.replace(confirmed, unfit=needs.unfit if is_unfit else ())
            if join_device_needs(known, confirmed) != known:
                if not self._is_met_somewhere(job, confirmed):
                    return False
                await self._proposer.propose(AddDeviceNeed(job=job.id, device=confirmed))
            # The need for other devices is not confirmed yet, so only this worker is kept from the
            # job. Other workers may confirm the need, or be able to render the task.
            elif others or needs.unfit:
                self._workers.files.record_decline(job, worker_id, str(error))
            else:
                return False
        await self._proposer.propose(
            HandBackTasks(worker=worker_id, attempt=attempt, notice=error),
            request=request,
        )
        return True

    def _is_met_somewhere(self, job: Job, need: DeviceNeed) -> bool:
        """Return whether some machine has the larger memory or the other Blender in `need`.

        A need for neither always counts as met.
        """
        changed = job.with_device(join_device_needs(job.spec.device, need))
        # The job's chosen Blender cannot render the scene, so machines with any other Blender
        # count, too.
        if need.unfit:
            changed = changed.with_choice(None)
        return not (need.memory_over_mib or need.unfit) or any(
            can_render(changed, worker) for worker in self._live_state.workers.values()
        )

    def _is_unfit(
        self, worker: WorkerId, job: Job, need: DeviceNeed, others: set[WorkerId]
    ) -> bool:
        """Return whether to choose another Blender for a job, as its own fails on this worker.

        That is so unless another worker may have a build of that Blender that works. Once the job
        has frames, machines that are away count, too: with another Blender, all those frames would
        have to be rendered again.
        """
        reported = self._reported_needs.get(job.id, {})
        device = join_device_needs(job.spec.device, structs.replace(need, unfit=()))
        changed = job.with_device(device)
        return not any(
            (other.id in others or job.tally.done)
            and other.id != worker
            and not reported.get(other.id, NO_DEVICE_NEED).unfit
            and can_render(changed, other)
            for other in self._live_state.workers.values()
        )

    def _confirmed_need(
        self, worker: WorkerId, job: Job, needs: DeviceNeed, others: set[WorkerId]
    ) -> DeviceNeed:
        """Record a worker's report of the devices that a job needs, and return the confirmed needs.

        A need is confirmed when two workers report it. A worker that is alone is believed at once,
        except that it must say twice that the scene needs a graphics card.
        """
        if not others and (job.spec.device.gpu or not needs.gpu):
            return needs
        if job.id not in self._reported_needs:
            unfinished = self._live_state.jobs
            self._reported_needs = {
                one: said for one, said in self._reported_needs.items() if one in unfinished
            }
        reported = self._reported_needs.setdefault(job.id, {})
        confirmed = NO_DEVICE_NEED
        for witness, said in reported.items():
            if witness != worker or not others:
                confirmed = join_device_needs(confirmed, common_device_need(said, needs))
        reported[worker] = join_device_needs(reported.get(worker, NO_DEVICE_NEED), needs)
        return confirmed

    async def move_to_other_worker(self, key: TaskKey, request: RequestId) -> None:
        """Take a running task from its worker, and do not give it back if others can run it.

        The attempt counts as a try, but neither fails the task nor blocks the worker. Raises
        `Unknown` and `Conflict`.
        """
        async with self._judging:
            task, job, failed_by = await find_task(self._reads, key)
            lease = self._claims.lease_of(task.worker, key)
            if lease is None:
                raise Conflict("No machine runs this task any more.", remedy="Look at its status.")
            there = await self._workers.available(job, task.type, task.commands)
            decision: FailTask | HandBackTasks
            why = Notice(causes.MOVED_ON_REQUEST)
            if there - {lease.worker, *failed_by}:
                decision = FailTask(
                    job=key.job, task=key.no, worker=lease.worker, attempt=lease.attempt,
                    task_type=task.type, hard=False, block=False, epoch=job.epoch, retry=(),
                    fail_job="", activity="", notice=why, timed_out=True,
                )  # fmt: skip
            else:
                decision = HandBackTasks(worker=lease.worker, attempt=lease.attempt, notice=why)
            await self._proposer.propose(decision, request=request)


def _verdict_note(verdict: policy.FailureVerdict, cause: Cause, task: Task, stamp: str) -> str:
    if cause is Cause.SCENE:
        note = "all tasks fail alike, so the job has failed"
    elif cause is Cause.FAILED_TASK:
        note = "the job stops"
    elif verdict.hard:
        note = "the task has failed and is not tried again; the job goes on"
    else:
        tries = "once more" if verdict.tries_left == 1 else f"{verdict.tries_left} more times"
        note = f"the task may be tried {tries}"
    if verdict.block:
        note += f"; this machine gets no more “{task.type}” tasks of this job"
    return f"{stamp} {note}\n"
