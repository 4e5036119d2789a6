"""Store the jobs that are imported from Flamenco's manager; see README.md."""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

import msgspec

from flamenco_p2p.common.errors import Conflict, Refused
from flamenco_p2p.common.text import normalize_name
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import JobId, TagId, parse_id
from flamenco_p2p.farm.jobs import JobSpec
from flamenco_p2p.farm.journal import requested_by
from flamenco_p2p.farm.statuses import (
    AttemptOutcome,
    DesiredState,
    JobStatus,
    TaskStatus,
)
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.work.updates import TaskLogNotes
from flamenco_p2p.rules.activities import quoted_error
from flamenco_p2p.system.background import run_together
from flamenco_p2p.wire.migration import JobImportStep, MovedJob, MovedTask, TaskOutcome

_MAX_DEPENDENCIES: Final = 1_000_000  # of one step
_DESIRED: Final = {
    JobStatus.PAUSED: DesiredState.PAUSED,
    JobStatus.PAUSE_REQUESTED: DesiredState.PAUSED,
    JobStatus.CANCELED: DesiredState.CANCELED,
    JobStatus.CANCEL_REQUESTED: DesiredState.CANCELED,
}
_OUTCOMES: Final = {
    TaskStatus.COMPLETED: AttemptOutcome.COMPLETED,
    TaskStatus.FAILED: AttemptOutcome.FAILED,
    TaskStatus.CANCELED: AttemptOutcome.CANCELED,
}


@dataclass(eq=False)
class JobImports(ManagerPart):
    _log_notes: TaskLogNotes

    async def step(self, job: JobId, step: JobImportStep) -> None:
        """Carry out a step; a job that the farm has is left as it is. Raises `Refused`."""
        if job[13:] != bytes(3):
            raise Refused("The id of a job must end in 000000.")
        if await self._reads.job(job) is not None:
            return
        payload = _packed(step.tasks)
        with requested_by(None):  # the journal gets one line for each job
            if step.slice == 1:
                await self._proposer.propose(
                    jd.BeginJob(job=job, spec=_spec(step.job), created_ms=step.job.created_ms)
                )
            if step.tasks:
                tasks = jd.AddTasks(job=job, slice=step.slice, payload=payload)
                await self._proposer.propose(tasks)
            await self._end_tasks(job, step.outcomes)
            if step.task_count is not None:
                await self._set_status(job, step.job)
        if step.task_count is not None:
            await self._proposer.propose(jd.CompleteJob(job=job, task_count=step.task_count))

    async def _end_tasks(self, job: JobId, outcomes: Sequence[TaskOutcome]) -> None:
        async def end(task: TaskOutcome) -> None:
            with suppress(Conflict):  # the step is repeated
                await self._proposer.propose(
                    jd.SetTaskOutcome(
                        job=job, task=task.number, epoch=1, outcome=_OUTCOMES[task.status],
                        activity=task.activity,
                    )
                )  # fmt: skip

        with self._log_notes.leaving_out(job):
            await run_together(end(task) for task in outcomes if task.status in _OUTCOMES)

    async def _set_status(self, job: JobId, moved: MovedJob) -> None:
        # Flamenco stores only a sentence about a job's status.
        activity, cause = moved.activity, Cause.OTHER
        if (desired := _DESIRED.get(moved.status)) is not None:
            await self._proposer.propose(
                jd.SetDesiredState(job=job, desired=desired, activity=activity, cause=cause)
            )
        elif moved.status is JobStatus.FAILED:
            error = quoted_error(activity) if activity else None
            failure = jd.FailJob(job=job, epoch=1, activity=activity, cause=cause, notice=error)
            await self._proposer.propose(failure)
            # People have seen the failure in Flamenco.
            await self._proposer.propose(jd.DismissFailure(job=job))


def _spec(job: MovedJob) -> JobSpec:
    tag = parse_id(job.worker_tag)
    return JobSpec(
        name=normalize_name(job.name) or normalize_name(job.type), type=job.type,
        priority=job.priority, settings=msgspec.json.encode(job.settings), metadata=job.metadata,
        submitter_platform="", submitter=normalize_name(job.metadata.get("user.name", "")),
        shaman_checkout_id=job.shaman_checkout_id, worker_tag=None if tag is None else TagId(tag),
    )  # fmt: skip


def _packed(tasks: Sequence[MovedTask]) -> bytes:
    """Return tasks as `AddTasks` has them. Raises `Refused`: nodes apply them without a check."""
    count = 0
    for task in tasks:
        previous = 0
        for first, last in task.waits_for:
            if not previous < first <= last < task.number:
                raise Refused(f"Task {task.number} must wait for earlier tasks, each named once.")
            previous, count = last, count + last + 1 - first
    if count > _MAX_DEPENDENCIES:
        raise Refused("These tasks have too many dependencies.", remedy="Send fewer at a time.")
    rows = [
        (task.number, normalize_name(task.name), task.type, task.priority, task.steps,
         msgspec.json.encode(task.commands))
        for task in tasks
    ]  # fmt: skip
    waits = [(task.number, task.waits_for) for task in tasks if task.waits_for]
    return msgspec.msgpack.encode((rows, waits))
