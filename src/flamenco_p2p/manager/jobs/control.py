"""What people can do with jobs and tasks: pause, cancel, requeue, prioritize, delete and more.

Each request becomes decisions with all values fixed. It carries a request id, so that it takes
effect only once when it is repeated after a lost answer.
"""

import asyncio
import logging
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field
from itertools import batched

import msgspec
from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict, FarmError, Refused, Unfitting, Unknown
from flamenco_p2p.common.notices import Notice, causes
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.cluster import DISTRUSTED_PREFIX
from flamenco_p2p.farm.decisions import (
    AcceptFarmMerge,
    AddTrustedNetwork,
    AnyDecision,
    ChangeSettings,
    Proposer,
)
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.ids import (
    FINAL_VIDEO_TASK,
    FarmId,
    JobId,
    RequestId,
    TagId,
    TaskKey,
    WorkerId,
)
from flamenco_p2p.farm.jobs import Job, JobEdit, Overrides, Task
from flamenco_p2p.farm.journal import requested_by
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus, TaskStatus
from flamenco_p2p.manager.context import ManagerPart, find_job, find_task
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.rules.frames.overrides import check_changed_overrides
from flamenco_p2p.rules.jobs import status as rules
from flamenco_p2p.rules.jobs.approval import is_in_review
from flamenco_p2p.rules.jobs.final_video import is_last_task
from flamenco_p2p.rules.jobs.job_sets import affected_statuses
from flamenco_p2p.store.reads.lists import JobQuery
from flamenco_p2p.system.background import run_together

log = logging.getLogger(__name__)

MAX_ATTEMPTS = 3
AT_ONCE = 500
DESIRED = {
    rules.JobAction.RUN: DesiredState.ACTIVE,
    rules.JobAction.PAUSE: DesiredState.PAUSED,
    rules.JobAction.CANCEL: DesiredState.CANCELED,
}
TASK_OUTCOMES = {
    rules.TaskAction.CANCEL: AttemptOutcome.CANCELED,
    rules.TaskAction.FAIL: AttemptOutcome.FAILED,
    rules.TaskAction.COMPLETE: AttemptOutcome.COMPLETED,
}
MAX_REMOVAL_S = 0.5
FIRST_BACKOFF_MS, MAX_BACKOFF_MS = 1000, 600_000


class NoSuchJobs(Refused):
    status = 416

    def __init__(self) -> None:
        super().__init__(
            "There are no such jobs.",
            remedy="Choose a later time, or add `include_active` for jobs that have not ended.",
        )


class NoSuchTag(Refused):
    status = 406

    def __init__(self) -> None:
        super().__init__("There is no such tag.", remedy="Look at the list of tags.")


@dataclass(eq=False)
class JobControl(ManagerPart):
    _requeue_lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def job(self, job_id: JobId) -> Job:
        return await find_job(self._reads, job_id)

    async def set_job_status(
        self, job_id: JobId, status: JobStatus, reason: str, request: RequestId
    ) -> None:
        """Resume, pause, cancel, fail or requeue a job, according to the requested status.

        Raises `Unknown` and `Unfitting`.
        """
        job = await self.job(job_id)
        action = rules.job_action(status, job.status)
        if action is None:
            return
        activity, cause = rules.action_text(action, reason), rules.CAUSES[action]
        decision: AnyDecision
        if action is rules.JobAction.REQUEUE:
            await self.requeue(job_id, activity, request)
            return
        approves = action is rules.JobAction.RUN and job.cause is Cause.TEST_REPEATED
        if approves and (pause := await self._reads.pending_pause(job_id)):
            key, approval = TaskKey(job_id, pause.no), derive_request_id(request, b"approval")
            await self.set_task_status(key, TaskStatus.COMPLETED, "", approval)
        if action in (rules.JobAction.CANCEL, rules.JobAction.FAIL):
            await self._end_stranded_attempts(job_id)
        if action is rules.JobAction.CANCEL and is_last_task(job, await self._videos.of_job(job)):
            # Only the final video is canceled: the job was finished before, and must not look
            # canceled.
            key = TaskKey(job_id, FINAL_VIDEO_TASK)
            await self.set_task_status(key, TaskStatus.COMPLETED, activity, request)
            return
        if action is rules.JobAction.FAIL:
            decision = jd.FailJob(job=job_id, epoch=job.epoch, activity=activity, cause=cause)
        else:
            decision = jd.SetDesiredState(
                job=job_id, desired=DESIRED[action], activity=activity, cause=cause
            )
        await self._proposer.propose(decision, request=request)

    async def _end_stranded_attempts(self, job: JobId, tasks: Collection[int] = ()) -> None:
        """End a job's attempts on absent machines, dated to when those machines went missing.

        Otherwise the time since then would count as work. If `tasks` is not empty, only attempts at
        these tasks are ended.
        """
        in_job = (one for one in self._claims.leases.values() if one.task.job == job)
        leases = [one for one in in_job if not tasks or one.task.no in tasks]
        for one in leases:
            if since_ms := self._live_state.absent_since_ms.get(one.worker):
                decision = jd.HandBackTasks(
                    worker=one.worker, attempt=one.attempt, heard_ms=since_ms,
                    notice=Notice(causes.STOPPED_REPORTING),
                )  # fmt: skip
                with suppress(Refused):
                    await self._proposer.propose(decision)

    async def jobs_of_set(self, set_id: str) -> list[Job]:
        """Return the undeleted jobs of a job set, oldest first. Raises `Unknown`."""
        ids, _ = await self._lists.job_ids(JobQuery(set_id=set_id))
        if not (jobs := await self._lists.jobs(ids)):
            raise Unknown("There is no such set.", remedy="Its jobs may have been deleted.")
        return jobs

    async def set_status_of_set(
        self, set_id: str, status: JobStatus, reason: str, request: RequestId
    ) -> None:
        """Request a status for all jobs that were submitted together as one set.

        Raises `Unknown`, and `Unfitting` for a status that people cannot set.
        """

        async def change(job: JobId) -> None:
            with suppress(Unknown, Unfitting):  # The job has ended meanwhile.
                await self.set_job_status(job, status, reason, derive_request_id(request, job))

        action = rules.job_action(status, JobStatus.QUEUED)
        await self.jobs_of_set(set_id)
        # The request is noted before the jobs are listed, so that a job that is being submitted is
        # either in the list or sees the note.
        if action in rules.INITIAL_STATES:
            note = jd.NoteSetRequest(set=set_id, status=status)
            await self._proposer.propose(note, request=derive_request_id(request, b"set"))
        jobs = await self.jobs_of_set(set_id)
        affected = affected_statuses(status, [job.status for job in jobs])
        # All jobs change at once. Otherwise a worker that loses one job would begin the next.
        await run_together(change(job.id) for job in jobs if job.status in affected)

    async def requeue(self, job_id: JobId, activity: str, request: RequestId) -> None:
        """Requeue a job's unsuccessful tasks, or all tasks if the job is completed.

        Raises `Unknown`.
        """
        epoch = (await self.job(job_id)).epoch + 1
        decision = jd.RequeueJob(job=job_id, epoch=epoch, activity=activity)
        await self._proposer.propose(decision, request=request)

    async def edit(self, job_id: JobId, edit: JobEdit, request: RequestId) -> None:
        """Change the editable fields of a job, such as its priority. Raises `Unknown`."""
        await self.job(job_id)
        if not edit.values:
            return
        decision: AnyDecision = jd.EditJob(job=job_id, edit=edit)
        if edit.priority is not UNSET and len(edit.values) == 1:
            # The journal names the new priority only for this decision.
            decision = jd.SetPriority(job=job_id, priority=edit.priority)
        await self._proposer.propose(decision, request=request)

    async def set_deleted(self, job_id: JobId, request: RequestId, *, deleted: bool) -> None:
        """Delete a job in a way that can be undone, or restore it. Raises `Unknown`, `Conflict`."""
        await self.job(job_id)
        if deleted:
            await self._end_stranded_attempts(job_id)
        await self._proposer.propose(jd.SetDeleted(job=job_id, deleted=deleted), request=request)

    async def delete(
        self, job_id: JobId, request: RequestId, *, lose_results: bool = False
    ) -> None:
        """Request that a job is deleted permanently, once all its results are delivered.

        With `lose_results`, the job is removed at once, and undelivered results are lost. Raises
        `Unknown`.
        """
        job = await self.job(job_id)
        if job.delete_requested_ms is None:
            await self._hide_awaited([job_id], request)
        await self._proposer.propose(jd.RequestDeletion(job=job_id), request=request)
        if lose_results:
            removal = derive_request_id(request, b"with results")
            await self._proposer.propose(jd.RemoveJob(job=job_id), request=removal)

    async def _hide_awaited(self, jobs: Collection[JobId], request: RequestId) -> None:
        """Hide from all lists those deleted jobs that must stay to deliver their results."""
        awaited = await self._files.awaiting_delivery(jobs)
        hidden = {b"bin" + job: jd.SetDeleted(job=job, deleted=True) for job in sorted(awaited)}
        await self._propose_all(hidden, request)

    async def delete_many(
        self, last_ms: int, request: RequestId, *, include_active: bool, is_retry: bool
    ) -> None:
        """Permanently delete the jobs that have ended and have not changed since `last_ms`.

        With `include_active`, jobs that have not ended are deleted, too. Raises `NoSuchJobs` if
        there are none, except with `is_retry`, since the first try may have deleted them.
        """
        jobs = await self._lists.unchanged_since(last_ms, with_unended=include_active)
        if not jobs and not is_retry:
            raise NoSuchJobs
        await self._hide_awaited(jobs, request)
        await self._propose_all({job: jd.RequestDeletion(job=job) for job in jobs}, request)

    async def _propose_all(
        self, decisions: Mapping[bytes, AnyDecision], request: RequestId
    ) -> None:
        """Propose many decisions, each with a request id from its key; skip jobs that are gone."""

        async def propose(key: bytes) -> None:
            with suppress(Unknown):
                await self._proposer.propose(
                    decisions[key], request=derive_request_id(request, key)
                )

        keys = list(decisions)
        for some in batched(keys, AT_ONCE):
            await run_together(map(propose, some))

    async def set_tag(
        self, job_id: JobId, tag: TagId | None, name: str, request: RequestId
    ) -> None:
        """Restrict a job to the workers with a tag, given by its id or else by its name.

        Without either, all workers may get the job. Raises `Unknown` for the job, and `NoSuchTag`.
        """
        await self.job(job_id)
        tags = self._live_state.tags
        if tag is None and name:
            tag = next((known.id for known in tags.values() if known.name == name), None)
        if (tag is not None or name) and tag not in tags:
            raise NoSuchTag
        await self._proposer.propose(jd.SetJobTag(job=job_id, tag=tag), request=request)

    async def allow_cpu(self, job_id: JobId, request: RequestId) -> None:
        """Let machines without a suitable graphics card render a job with their processor.

        Raises `Unknown`.
        """
        await self.job(job_id)
        decision = jd.AddDeviceNeed(job=job_id, device=DeviceNeed(cpu_allowed=True))
        await self._proposer.propose(decision, request=request)

    async def set_overrides(self, job_id: JobId, overrides: Overrides, request: RequestId) -> None:
        """Render the rest of a job with these overrides, restarting the frames that are running.

        Raises `Unknown` and `Refused`.
        """
        job = await self.job(job_id)
        settings = msgspec.json.decode(job.spec.settings or b"{}")
        check_changed_overrides(job.spec.overrides, overrides, settings or {})
        decision = jd.SetOverrides(job=job_id, overrides=overrides)
        await self._proposer.propose(decision, request=request)
        if overrides == job.spec.overrides:
            return
        await self._end_stranded_attempts(job_id)
        why = "Rendered again, as the overrides have changed"
        returned = {
            bytes(one.attempt): jd.HandBackTasks(
                worker=one.worker, attempt=one.attempt, activity=why
            )
            for one in self._claims.leases.values()
            if one.task.job == job_id
        }
        await self._propose_all(returned, request)

    async def clear_blocks(
        self, job_id: JobId, blocks: Collection[tuple[WorkerId, str]], request: RequestId
    ) -> None:
        """Unblock workers, so that they get a job's tasks of the given types again.

        Raises `Unknown`.

        `blocks` may name workers that are not blocked here, since another part of a split farm may
        have blocked them.
        """
        await self.job(job_id)
        known = {*await self._reads.blocked_workers(job_id)} | {
            (worker.id, task_type)
            for worker in self._live_state.workers.values()
            for task_type in worker.task_types
        }
        cleared = {
            worker + kind.encode(): jd.ClearBlock(job=job_id, worker=worker, task_type=kind)
            for worker, kind in sorted(known.intersection(blocks))
        }
        await self._propose_all(cleared, request)

    async def task(self, key: TaskKey) -> tuple[Task, Job]:
        task, job, _ = await find_task(self._reads, key)
        return task, job

    async def set_task_status(
        self, key: TaskKey, status: TaskStatus, reason: str, request: RequestId
    ) -> None:
        """Requeue, cancel, fail or complete a task, according to the requested status.

        Raises `Unknown` and `Unfitting`.
        """
        task, _ = await self.task(key)
        if (action := rules.task_action(status, task.status)) is None:
            return
        await self._end_stranded_attempts(key.job, (key.no,))
        if action is rules.TaskAction.REQUEUE:
            await self._requeue(key.job, (key.no,), reason, request, confirms=status is task.status)
            return
        outcome = TASK_OUTCOMES[action]
        decision = jd.SetTaskOutcome(
            job=key.job, task=key.no, epoch=task.epoch, outcome=outcome, activity=reason
        )
        await self._proposer.propose(decision, request=request)

    async def set_status_of_tasks(
        self,
        job: JobId,
        tasks: tuple[int, ...],
        status: TaskStatus,
        reason: str,
        request: RequestId,
    ) -> None:
        """Requeue many tasks of a job, or cancel those that have not ended.

        This happens in parts, so that other requests are served in between. Raises `Unknown`, and
        `Conflict` for a canceled job.
        """
        for first in range(0, len(tasks), AT_ONCE):
            part = tasks[first : first + AT_ONCE]
            part_request = derive_request_id(request, first.to_bytes(4, "big"))
            await self._end_stranded_attempts(job, part)
            if status is TaskStatus.QUEUED:
                await self._requeue(job, part, reason, part_request)
            else:
                decision = jd.CancelTasks(job=job, tasks=part, activity=reason)
                await self._proposer.propose(decision, request=part_request)

    async def _requeue(
        self,
        job_id: JobId,
        tasks: tuple[int, ...],
        reason: str,
        request: RequestId,
        *,
        confirms: bool = False,
    ) -> None:
        # Each requeue raises the job's epoch by one, so two requeues must not read the same epoch.
        async with self._requeue_lock:
            pauses: set[int] = set()
            if is_in_review(await self.job(job_id)):
                tests = await self._reads.reviewed_tasks(job_id)
                if pauses := {one.pause for one in tests if one.no in tasks}:
                    tasks, reason = (*tasks, *pauses), ""
            for _ in range(MAX_ATTEMPTS):
                epoch = (await self.job(job_id)).epoch + 1
                decision = jd.RequeueTasks(
                    job=job_id, tasks=tasks, epoch=epoch, activity=reason, confirms=confirms,
                    cause=Cause.TEST_REPEATED if pauses else Cause.OTHER,
                )  # fmt: skip
                try:
                    await self._proposer.propose(decision, request=request)
                except Conflict:
                    if (await self.job(job_id)).epoch < epoch:
                        raise
                    # A task's failure has raised the job's epoch meanwhile, so the requeue is tried
                    # again. That needs a new request id, as the refusal is stored under the old
                    # one. The id is derived, so that a repeated request gets the same id.
                    request = derive_request_id(request)
                else:
                    if pauses:
                        await resume_for_test(self._proposer, job_id, request)
                    return
        raise Conflict("The job keeps changing.", remedy="Try again in a moment.")

    async def accept_farm(self, farm: FarmId, name: str, request: RequestId) -> None:
        """Allow a merge with another farm; the two farms merge when they meet."""
        await self._proposer.propose(AcceptFarmMerge(farm=farm, name=name), request=request)

    async def trust_networks(self, network_ids: Iterable[str], request: RequestId) -> None:
        """Open the farm on these networks, and let new nodes join there by themselves."""
        for network_id in network_ids:
            part_request = derive_request_id(request, network_id.encode())
            await self._proposer.propose(
                AddTrustedNetwork(fingerprint=network_id), request=part_request
            )
            if network_id in self._settings.distrusted_networks():
                reset = ChangeSettings(values={DISTRUSTED_PREFIX + network_id: None})
                await self._proposer.propose(reset, request=derive_request_id(part_request))

    async def distrust_networks(self, network_ids: Iterable[str], request: RequestId) -> None:
        """Withdraw the trust in these networks, so that an open farm is closed on them again."""
        change = ChangeSettings(values={DISTRUSTED_PREFIX + one: "true" for one in network_ids})
        await self._proposer.propose(change, request=request)


@dataclass(eq=False)
class JobRemoval(ManagerPart):
    """Removes the rows, logs and checkouts of jobs that were deleted permanently."""

    _shaman: ShamanStorage
    # These jobs stay until their Shaman checkouts are removed.
    _to_release: dict[JobId, Job] = field(default_factory=dict)
    _released: set[JobId] = field(default_factory=set)
    # After a failed removal, this holds the time of the job's next try, and the length of the
    # pause.
    _backoffs: dict[JobId, tuple[int, int]] = field(default_factory=dict)

    async def check(self) -> None:
        """Remove permanently deleted jobs for up to half a second; the next call continues.

        A job with undelivered results stays until these have arrived.
        """
        until_s = clock.steady_s() + MAX_REMOVAL_S
        jobs = self._live_state.jobs.values()
        deleted = [job for job in jobs if job.delete_requested_ms is not None]
        if not deleted:
            return
        awaited = await self._files.awaiting_delivery([job.id for job in deleted])
        for job in deleted:
            if job.id in awaited:
                continue
            if job.spec.shaman_checkout_id and job.id not in self._released:
                self._to_release[job.id] = job
            else:
                await self._logs.delete_job(job.id)
                await self._proposer.propose(jd.RemoveJob(job=job.id))
                self._released.discard(job.id)
                if clock.steady_s() >= until_s:
                    return

    async def release_checkouts(self, now_ms: int) -> None:
        """Remove the Shaman checkouts of deleted jobs; after each failure, wait longer to retry."""
        for job in list(self._to_release.values()):
            until_ms, pause_ms = self._backoffs.get(job.id, (0, FIRST_BACKOFF_MS // 2))
            if now_ms < until_ms:
                continue
            try:
                await self._shaman.remove_checkout(job.spec.shaman_checkout_id)
            except Exception as error:  # One job's failure must not affect the other jobs.
                pause_ms = min(2 * pause_ms, MAX_BACKOFF_MS)
                self._backoffs[job.id] = (now_ms + pause_ms, pause_ms)
                name, unforeseen = job.spec.name, not isinstance(error, FarmError)
                log.warning(
                    "the job “%s” cannot be deleted yet: %s", name, error, exc_info=unforeseen
                )
            else:
                self._backoffs.pop(job.id, None)
                self._released.add(self._to_release.pop(job.id).id)


async def resume_for_test(proposer: Proposer, job: JobId, request: RequestId) -> None:
    """Resume a job so that it renders its requeued test frames, and pauses again for review."""
    decision = jd.SetDesiredState(
        job=job, desired=DesiredState.ACTIVE, activity="", by_itself=True,
        cause=Cause.TEST_REPEATED,
    )  # fmt: skip
    # No person is named, as the journal would show a person's resuming as an approval.
    with requested_by(None):
        await proposer.propose(decision, request=derive_request_id(request, b"test"))
