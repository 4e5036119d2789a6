"""Tells what went wrong in a job, and carries out the repairs that it offers."""

from __future__ import annotations

from collections.abc import Set
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p.farm.errors import Conflict
from flamenco_p2p.farm.ids import JobId, RequestId
from flamenco_p2p.farm.job_decisions import DismissFailure
from flamenco_p2p.farm.job_reports import ErrorGroup, Repair, RepairKind
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.jobs.control import JobControl, OlderMembers
from flamenco_p2p.manager.jobs.reports import JobReports
from flamenco_p2p.manager.request_ids import derive_request_id
from flamenco_p2p.rules.errors.failed_frames import describe_failure, tasks_to_describe
from flamenco_p2p.rules.jobs.job_summary import was_stopped
from flamenco_p2p.rules.jobs.one_blender import other_choice
from flamenco_p2p.rules.jobs.repairs import overrides_of, repair_of_failure
from flamenco_p2p.store.database import FAIR_FAILURES

_ACTIVITY: Final = "Repaired, to render what is missing"


class JobError(NamedTuple):
    """Equal failures, which frames have failed for good and why, and what removes the cause."""

    group: ErrorGroup
    failure: str
    repair: Repair | None


class Repairs(ManagerPart):
    """Removes the cause of a failure, and lets the farm render what is missing."""

    def __init__(self, context: ManagerContext, control: JobControl, reports: JobReports) -> None:
        super().__init__(context)
        self._control = control
        self._reports = reports

    async def errors(self, job_id: JobId) -> tuple[Job, list[JobError]]:
        """Return a job and its errors. Raises `Unknown`."""
        job, groups = await self._reports.error_groups(job_id)
        wanted = sorted({no for group in groups for no in tasks_to_describe(group)})
        cells = await self._task_summaries.by_number(job_id, wanted)
        failed = {cell.no: cell for cell in cells if cell.status is TaskStatus.FAILED}
        completed = {cell.no for cell in cells if cell.status is TaskStatus.COMPLETED}
        errors = []
        for group in groups:
            concerned = [failed[no] for no in tasks_to_describe(group) if no in failed]
            names, frames = [one.name for one in concerned], [one.frames for one in concerned]
            # Tasks that are tried again by themselves need no repair.
            is_final = (bool(concerned) or was_stopped(job)) and not group.is_consequence
            repair = repair_of_failure(group.example.message, job) if is_final else None
            if job.status is JobStatus.COMPLETED or _has_only(group, completed):
                group = structs.replace(group, remedy="")
            errors.append(JobError(group, describe_failure(group, names, frames), repair))
        return job, errors

    async def dismiss(self, job_id: JobId, request: RequestId) -> None:
        """Let a job's failure need no attention any more. Raises `Unknown`, `Conflict`."""
        job = await self._control.job(job_id)
        if await self._reads.level() < FAIR_FAILURES:
            raise OlderMembers("Update them, or delete the job.")
        if job.status is not JobStatus.FAILED:
            raise Conflict("The job has not failed.", remedy="Look at the job again.")
        await self._proposer.propose(DismissFailure(job=job_id), request=request)

    async def carry_out(self, job_id: JobId, kind: RepairKind, request: RequestId) -> None:
        """Carry out a repair. Raises `Unknown`, and `Conflict` if the job does not offer it."""
        job, errors = await self.errors(job_id)
        [(_, summary)] = self._live_state.with_summaries([job])
        offered = [summary.repair, *(error.repair for error in errors)]
        is_offered = kind in {one.kind for one in offered if one is not None}
        # A repeated request goes on where it was interrupted.
        if not is_offered and not await self._reads.knows_request(request):
            raise Conflict(
                "This repair does not apply to the job any more.", remedy="Look at the job again."
            )
        if kind is RepairKind.CPU:
            await self._control.allow_cpu(job_id, request)
            request = derive_request_id(request)
        if kind is RepairKind.BLENDER:
            if choice := other_choice(job, self._live_state.workers.values()):
                await self._proposer.propose(choice, request=request)
            request = derive_request_id(request)
        if overrides := overrides_of(kind, job):
            changed = job.spec.overrides | overrides
            await self._control.set_overrides(job_id, changed, request)
            request = derive_request_id(request)
        if job.status is JobStatus.FAILED or job.tally.failed or kind is RepairKind.BLENDER:
            await self._control.requeue(job_id, _ACTIVITY, request)


def _has_only(group: ErrorGroup, tasks: Set[int]) -> bool:
    """Return whether all tasks of an error are among these."""
    described = tasks_to_describe(group)
    return len(described) == group.tasks and tasks >= {*described}
