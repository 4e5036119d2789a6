"""What people can do with jobs and tasks: pause, cancel, requeue, prioritize, delete and more.

Each request becomes decisions with all values fixed, and carries a request id: when it is repeated
after a lost answer, it takes effect only once.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.farm.activity import TEST_REPEATED, Cause
from flamenco_p2p.farm.decisions import AcceptFarmMerge, AddTrustedNetwork, AnyDecision, Proposer
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.errors import Conflict, Refused, Unknown, single_error
from flamenco_p2p.farm.events import JobRemoved
from flamenco_p2p.farm.ids import FarmId, JobId, RequestId, TagId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import (
    AbandonJob,
    AddDeviceNeed,
    CancelTasks,
    ClearBlock,
    FailJob,
    HandBackTasks,
    RemoveJob,
    RequestDeletion,
    RequeueJob,
    RequeueTasks,
    SetDeleted,
    SetDesiredState,
    SetJobTag,
    SetOverrides,
    SetPriority,
    SetTaskOutcome,
)
from flamenco_p2p.farm.jobs import Job, Overrides, Task
from flamenco_p2p.farm.journal import CURRENT_REQUESTER
from flamenco_p2p.farm.levels import DEVICE_NEEDS, OVERRIDES
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus, TaskStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart, find_job, find_task
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.rules.frames.overrides import check_changed_overrides
from flamenco_p2p.rules.jobs.approval import is_in_review
from flamenco_p2p.rules.jobs.status import (
    JobAction,
    TaskAction,
    action_text,
    job_action,
    task_action,
)
from flamenco_p2p.store.reads.farm import FarmReads

MAX_ATTEMPTS = 3
BATCH_SIZE = 500
DESIRED = {
    JobAction.RUN: DesiredState.ACTIVE,
    JobAction.PAUSE: DesiredState.PAUSED,
    JobAction.CANCEL: DesiredState.CANCELED,
}
TASK_OUTCOMES = {
    TaskAction.CANCEL: AttemptOutcome.CANCELED,
    TaskAction.FAIL: AttemptOutcome.FAILED,
    TaskAction.COMPLETE: AttemptOutcome.COMPLETED,
}


class NoSuchJobs(Refused):
    """No job matches a request to delete several."""

    status = 416

    def __init__(self) -> None:
        super().__init__(
            "There are no such jobs.",
            remedy="Choose a later time, or add `include_active` for jobs that have not ended.",
        )


class NoSuchTag(Refused):
    """No tag has this id or name."""

    status = 406

    def __init__(self) -> None:
        super().__init__("There is no such tag.", remedy="Look at the list of tags.")


class OlderMembers(Conflict):
    """The farm has members with an older version that does not know this."""

    def __init__(self, remedy: str) -> None:
        super().__init__(
            "Some machines of the farm have an older flamenco-p2p that does not know this.",
            remedy=remedy,
        )


async def require_overrides_known(reads: FarmReads) -> None:
    """Raise `OlderMembers` while some members would ignore a job's overrides."""
    if await reads.level() < OVERRIDES:
        raise OlderMembers("Update them, or save the file with these values and submit that.")


class JobControl(ManagerPart):
    """Carries out requests about jobs, tasks and the farm."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._requeue_lock = asyncio.Lock()

    async def job(self, job_id: JobId) -> Job:
        """Return a job. Raises `Unknown`."""
        return await find_job(self._reads, job_id)

    async def set_job_status(
        self, job_id: JobId, status: JobStatus, reason: str, request: RequestId
    ) -> None:
        """Carry out what setting this status means. Raises `Unknown`, `Unfitting`."""
        job = await self.job(job_id)
        action = job_action(status, job.status)
        if action is None:
            return
        activity = action_text(action, reason)
        decision: AnyDecision
        if action is JobAction.REQUEUE:
            await self.requeue(job_id, activity, request)
            return
        approves = action is JobAction.RUN and job.cause is Cause.TEST_REPEATED
        if approves and (pause := await self._reads.pending_pause(job_id)):
            key, approval = TaskKey(job_id, pause.no), derive_request_id(request, b"approval")
            await self.set_task_status(key, TaskStatus.COMPLETED, "", approval)
        if action is JobAction.FAIL:
            decision = FailJob(job=job_id, epoch=job.epoch, activity=activity, cause=Cause.OTHER)
        else:
            decision = SetDesiredState(
                job=job_id, desired=DESIRED[action], activity=activity, cause=Cause.OTHER
            )
        await self._proposer.propose(decision, request=request)

    async def requeue(self, job_id: JobId, activity: str, request: RequestId) -> None:
        """Run the tasks again that did not succeed; all, if the job was completed.

        Raises `Unknown`.
        """
        epoch = (await self.job(job_id)).epoch + 1
        decision = RequeueJob(job=job_id, epoch=epoch, activity=activity)
        await self._proposer.propose(decision, request=request)

    async def set_priority(self, job_id: JobId, priority: int, request: RequestId) -> None:
        """Set the priority of a job. Raises `Unknown`."""
        await self.job(job_id)
        await self._proposer.propose(SetPriority(job=job_id, priority=priority), request=request)

    async def set_deleted(self, job_id: JobId, request: RequestId, *, deleted: bool) -> None:
        """Delete a job, or restore it. Raises `Unknown`, `Conflict`."""
        await self.job(job_id)
        await self._proposer.propose(SetDeleted(job=job_id, deleted=deleted), request=request)

    async def delete(
        self, job_id: JobId, request: RequestId, *, lose_results: bool = False
    ) -> None:
        """Request that housekeeping deletes a job permanently. Raises `Unknown`.

        It does so once all results are delivered. `lose_results`: delete them now.
        """
        job = await self.job(job_id)
        if job.delete_requested_ms is None:
            await self._hide_awaited([job_id], request)
        await self._proposer.propose(RequestDeletion(job=job_id), request=request)
        if lose_results:
            removal = derive_request_id(request, b"with results")
            await self._proposer.propose(RemoveJob(job=job_id), request=removal)

    async def _hide_awaited(self, jobs: Collection[JobId], request: RequestId) -> None:
        """Take those jobs out of all lists that will stay until their results are delivered."""
        awaited = await self._files.awaiting_delivery(jobs)
        await self._propose_all(
            [
                (SetDeleted(job=job, deleted=True), derive_request_id(request, b"bin" + job))
                for job in sorted(awaited)
            ]
        )

    async def delete_many(
        self, last_ms: int, request: RequestId, *, include_active: bool, is_retry: bool
    ) -> None:
        """Delete the jobs permanently that have ended and not changed since `last_ms`.

        `include_active`: also jobs that have not ended. `is_retry`: finding none is no error, since
        the first try may have deleted them. Raises `NoSuchJobs`.
        """
        jobs = await self._lists.unchanged_since(last_ms, with_unended=include_active)
        if not jobs and not is_retry:
            raise NoSuchJobs
        await self._hide_awaited(jobs, request)
        decisions = [(RequestDeletion(job=job), derive_request_id(request, job)) for job in jobs]
        await self._propose_all(decisions)

    async def _propose_all(self, decisions: Sequence[tuple[AnyDecision, RequestId]]) -> None:
        """Propose many decisions in batches; ignore jobs that were deleted meanwhile."""
        for first in range(0, len(decisions), BATCH_SIZE):
            with single_error():
                async with asyncio.TaskGroup() as group:
                    for decision, request in decisions[first : first + BATCH_SIZE]:
                        group.create_task(self._propose(decision, request))

    async def _propose(self, decision: AnyDecision, request: RequestId) -> None:
        with suppress(Unknown):
            await self._proposer.propose(decision, request=request)

    async def set_tag(
        self, job_id: JobId, tag: TagId | None, name: str, request: RequestId
    ) -> None:
        """Give a job only to workers with a tag: by its id, else by its name; neither: to all.

        Raises `Unknown` for the job, `NoSuchTag`.
        """
        await self.job(job_id)
        if tag is None and name:
            tag = next(
                (known.id for known in self._live_state.tags.values() if known.name == name), None
            )
            if tag is None:
                raise NoSuchTag
        if tag is not None and tag not in self._live_state.tags:
            raise NoSuchTag
        await self._proposer.propose(SetJobTag(job=job_id, tag=tag), request=request)

    async def allow_cpu(self, job_id: JobId, request: RequestId) -> None:
        """Let machines without a suitable graphics card render a job with their processor.

        Raises `Unknown`, and `Conflict` while the farm has members that do not know this choice.
        """
        await self.job(job_id)
        if await self._reads.level() < DEVICE_NEEDS:
            raise OlderMembers("Update them, or set the scene to CPU and submit it again.")
        decision = AddDeviceNeed(job=job_id, device=DeviceNeed(cpu_allowed=True))
        await self._proposer.propose(decision, request=request)

    async def set_overrides(self, job_id: JobId, overrides: Overrides, request: RequestId) -> None:
        """Render what is left of a job with these overrides, including its present frames.

        Raises `Unknown`, `Refused`, and `Conflict` while some members do not know overrides.
        """
        job = await self.job(job_id)
        await require_overrides_known(self._reads)
        settings = msgspec.json.decode(job.spec.settings or b"{}")
        check_changed_overrides(job.spec.overrides, overrides, settings or {})
        decision = SetOverrides(job=job_id, overrides=overrides)
        await self._proposer.propose(decision, request=request)
        if overrides == job.spec.overrides:
            return
        leases = [one for one in self._live_state.holds.leases.values() if one.task.job == job_id]
        await self._propose_all(
            [
                (
                    HandBackTasks(
                        worker=lease.worker, attempt=lease.attempt,
                        activity="Rendered again, as the overrides have changed",
                    ),
                    derive_request_id(request, lease.attempt),
                )
                for lease in leases
            ]
        )  # fmt: skip

    async def clear_blocks(
        self, job_id: JobId, blocks: Collection[tuple[WorkerId, str]], request: RequestId
    ) -> None:
        """Let workers have tasks of a type in a job again. Raises `Unknown`.

        Workers that are not blocked here may be named: another part of a split farm may block them.
        """
        await self.job(job_id)
        known = {*await self._reads.blocked_workers(job_id)} | {
            (worker.id, task_type)
            for worker in self._live_state.workers.values()
            for task_type in worker.task_types
        }
        decisions = [
            (
                ClearBlock(job=job_id, worker=worker, task_type=task_type),
                derive_request_id(request, worker + task_type.encode()),
            )
            for worker, task_type in sorted(known.intersection(blocks))
        ]
        await self._propose_all(decisions)

    async def task(self, key: TaskKey) -> tuple[Task, Job]:
        """Return a task and its job. Raises `Unknown`."""
        task, job, _ = await find_task(self._reads, key)
        return task, job

    async def set_task_status(
        self, key: TaskKey, status: TaskStatus, reason: str, request: RequestId
    ) -> None:
        """Carry out what setting this status means. Raises `Unknown`, `Unfitting`."""
        task, _ = await self.task(key)
        if (action := task_action(status, task.status)) is None:
            return
        if action is TaskAction.REQUEUE:
            await self._requeue(key.job, (key.no,), reason, request, confirms=status is task.status)
            return
        decision = SetTaskOutcome(
            job=key.job,
            task=key.no,
            epoch=task.epoch,
            outcome=TASK_OUTCOMES[action],
            activity=reason,
        )
        try:
            await self._proposer.propose(decision, request=request)
        except Conflict:
            now, _ = await self.task(key)
            # Farms with older members refuse a status that is set already.
            if status is not now.status:
                raise

    async def set_status_of_tasks(
        self,
        job: JobId,
        tasks: tuple[int, ...],
        status: TaskStatus,
        reason: str,
        request: RequestId,
    ) -> None:
        """Requeue many tasks of a job, or cancel those that have not ended.

        This happens in batches, so that other requests are served in between. Raises `Unknown`, and
        `Conflict` for a canceled job.
        """
        for first in range(0, len(tasks), BATCH_SIZE):
            batch = tasks[first : first + BATCH_SIZE]
            batch_request = derive_request_id(request, first.to_bytes(4, "big"))
            if status is TaskStatus.QUEUED:
                await self._requeue(job, batch, reason, batch_request)
            else:
                decision = CancelTasks(job=job, tasks=batch, activity=reason)
                await self._proposer.propose(decision, request=batch_request)

    async def _requeue(
        self,
        job_id: JobId,
        tasks: tuple[int, ...],
        reason: str,
        request: RequestId,
        *,
        confirms: bool = False,
    ) -> None:
        async with self._requeue_lock:  # each requeue needs its own epoch
            pauses: set[int] = set()
            if is_in_review(await self.job(job_id)):
                tests = await self._reads.reviewed_tasks(job_id)
                if pauses := {one.pause for one in tests if one.no in tasks}:
                    tasks, reason = (*tasks, *pauses), TEST_REPEATED
            for _ in range(MAX_ATTEMPTS):
                epoch = (await self.job(job_id)).epoch + 1
                decision = RequeueTasks(
                    job=job_id, tasks=tasks, epoch=epoch, activity=reason, confirms=confirms,
                    cause=Cause.TEST_REPEATED if pauses else Cause.OTHER,
                )  # fmt: skip
                try:
                    await self._proposer.propose(decision, request=request)
                except Conflict:
                    if (await self.job(job_id)).epoch < epoch:
                        raise
                    # A failure has used that epoch meanwhile. The refusal is stored as the answer
                    # to this request id, so the next try needs another one, always the same.
                    request = derive_request_id(request)
                else:
                    if pauses:
                        await resume_for_test(self._proposer, job_id, request)
                    return
        raise Conflict("The job keeps changing.", remedy="Try again in a moment.")

    async def accept_farm(self, farm: FarmId, name: str, request: RequestId) -> None:
        """Accept another farm; the two merge when they meet."""
        await self._proposer.propose(AcceptFarmMerge(farm=farm, name=name), request=request)

    async def trust_networks(self, fingerprints: Iterable[str], request: RequestId) -> None:
        """Let new nodes join by themselves on these networks."""
        for fingerprint in fingerprints:
            part_request = derive_request_id(request, fingerprint.encode())
            await self._proposer.propose(
                AddTrustedNetwork(fingerprint=fingerprint), request=part_request
            )


# --- Removes jobs that were deleted permanently or never submitted completely, and their logs.

MAX_REMOVAL_S = 0.5
INCOMPLETE_JOB_TIMEOUT_MS = 10 * 60 * 1000


class JobRemoval(ManagerPart):
    """A deleted job can be restored until it is deleted permanently; then its rows are removed."""

    def __init__(self, context: ManagerContext, shaman: ShamanStorage) -> None:
        super().__init__(context)
        self._shaman = shaman
        self._removed: list[JobId] = []

    def on_event(self, event: JobRemoved) -> None:
        """Update from an event."""
        self._removed.append(event.job)

    async def check(self) -> None:
        """Remove permanently deleted jobs for half a second; the next round continues.

        Those with undelivered results stay until these have arrived.
        """
        until_s = clock.steady_s() + MAX_REMOVAL_S
        deleted = [
            job for job in self._live_state.jobs.values() if job.delete_requested_ms is not None
        ]
        if not deleted:
            return
        awaited = await self._files.awaiting_delivery([job.id for job in deleted])
        for job in deleted:
            if job.id not in awaited and self._shaman.is_checkout_released(job):
                await self._logs.delete_job(job.id)
                await self._proposer.propose(RemoveJob(job=job.id))
                if clock.steady_s() >= until_s:
                    return

    async def delete_expired(self, now_ms: int) -> None:
        """Abandon unfinished submissions; permanently delete jobs that were deleted long ago."""
        for job in await self._reads.unfinished_jobs():
            if not job.complete and now_ms - job.updated_ms > INCOMPLETE_JOB_TIMEOUT_MS:
                await self._proposer.propose(AbandonJob(job=job.id))
        kept_since_ms = max(0, now_ms - self._settings.now.keep_deleted_ms)
        for job_id in await self._lists.deleted_before(kept_since_ms << 16):
            await self._proposer.propose(RequestDeletion(job=job_id))

    async def delete_logs(self) -> None:
        """Delete the logs of removed jobs.

        Any node may have such logs from a time when it was the manager. The manager itself may have
        received lines while it removed the job.
        """
        while self._removed:
            await self._logs.delete_job(self._removed.pop())


async def resume_for_test(proposer: Proposer, job: JobId, request: RequestId) -> None:
    """Resume a job whose test frames and pause were requeued; it pauses again after them."""
    decision = SetDesiredState(
        job=job, desired=DesiredState.ACTIVE, activity=TEST_REPEATED, by_itself=True,
        cause=Cause.TEST_REPEATED,
    )  # fmt: skip
    token = CURRENT_REQUESTER.set(None)  # in the journal, a person's resuming reads as approval
    try:
        await proposer.propose(decision, request=derive_request_id(request, b"test"))
    finally:
        CURRENT_REQUESTER.reset(token)
