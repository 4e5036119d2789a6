"""Explain why a job or a task waits, as codes for programs and as sentences for people.

The most general reason comes first: the job's own status, then its dependencies, then the workers.
What stops a worker is either permanent (task type, tag, Blender, blocklist, an earlier failure) or
temporary (asleep, busy). If every worker has a permanent obstacle, the reason is the one that the
most suitable worker met. Otherwise somebody only has to wait, or to wake a worker.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct, structs

from flamenco_p2p.farm.activity import Cause, stop_text
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import (
    Code,
    Reason,
    WorkerCode,
    WorkerEligibility,
)
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.farm.text import count_noun, end_sentence, join_names
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.jobs.job_summary import job_summary, progress_text, was_stopped
from flamenco_p2p.rules.jobs.worker_eligibility import (
    PERMANENT_OBSTACLES,
    FarmContext,
    eligibility,
    no_suitable_worker,
    work_of,
    worker_eligibility,
)


class Dependency(Struct, frozen=True, kw_only=True):
    """A task that another task waits for."""

    no: int
    name: str
    status: TaskStatus


class TaskFacts(Struct, frozen=True, kw_only=True):
    """What has to be known about a task to explain why it waits.

    `unmet_dependencies`: how many tasks it waits for; `dependencies`: some of them, failed and
    canceled ones first. `ahead_in_job`: how many ready tasks of the same job and type come first.
    """

    task: Task
    failed_by: frozenset[WorkerId] = frozenset()
    unmet_dependencies: int = 0
    dependencies: tuple[Dependency, ...] = ()
    ahead_in_job: int = 0


_CAN_RUN = frozenset({WorkerCode.FREE, WorkerCode.BUSY, WorkerCode.RUNNING, WorkerCode.IN_USE})
_OBSTACLE_ORDER = list(WorkerCode)
_FAILED_STATUSES = (TaskStatus.FAILED, TaskStatus.CANCELED)


def job_waiting_reasons(
    job: Job, ready_types: tuple[str, ...], context: FarmContext
) -> tuple[Reason, ...]:
    """Return why a job does not continue, or not faster; at least one reason.

    `ready_types`: the types of the job's tasks that could be assigned now.
    """
    if (job_reason := _job_wide_reason(job, context)) is not None:
        return (job_reason,)
    reasons = []
    running_workers = [
        _at_work(worker, assigned[1], context)
        for worker in context.workers
        if (assigned := context.task_of_worker.get(worker.id)) is not None
        and assigned[0].job == job.id
    ]
    if job.tally.active:
        reasons.append(
            Reason(
                code=Code.RUNNING,
                sentence=_running_sentence(running_workers, context),
                workers=tuple(running_workers),
            )
        )
    ended = job.tally.done + job.tally.failed + job.tally.canceled
    waiting = job.tally.total - ended - job.tally.active - job.tally.ready
    if job.tally.active and not job.tally.ready and waiting:
        reasons.append(
            Reason(
                code=Code.DEPENDENCIES,
                sentence=f"{count_noun(waiting, 'later step')} must wait for the running ones.",
            )
        )
    of_workers = [_worker_reason(job, type_, frozenset(), context) for type_ in ready_types]
    reasons += _with_condition(of_workers, context)
    return tuple(reasons) or (Reason(code=Code.SOON, sentence="Its status is about to change."),)


def task_waiting_reasons(job: Job, facts: TaskFacts, context: FarmContext) -> tuple[Reason, ...]:
    """Return why no worker is running a task; at least one reason."""
    task = facts.task
    match task.status:
        case TaskStatus.COMPLETED:
            return (Reason(code=Code.COMPLETED, sentence="The task is completed."),)
        case TaskStatus.FAILED:
            return (
                Reason(
                    code=Code.FAILED,
                    sentence=end_sentence(f"The task has failed. {task.activity}".rstrip()),
                    remedy="Fix the cause, then requeue the task.",
                ),
            )
        case TaskStatus.CANCELED if job.status not in (JobStatus.CANCELED, JobStatus.FAILED):
            return (
                Reason(code=Code.CANCELED, sentence="The task was canceled.", remedy="Requeue it."),
            )
        case TaskStatus.ACTIVE:
            return (_running_reason(task, context),)
        case _:
            pass
    if (job_reason := _job_wide_reason(job, context)) is not None:
        return (job_reason,)
    if facts.unmet_dependencies:
        return (_dependency_reason(facts),)
    reason = _worker_reason(job, task.type, facts.failed_by, context, facts.ahead_in_job)
    return tuple(_with_condition([reason], context))


def _with_condition(reasons: list[Reason], context: FarmContext) -> list[Reason]:
    """Add what keeps some tasks of a job from machines that are free, or could be requested."""
    if reasons and context.provider_trouble:
        remedy = f"{reasons[-1].remedy} {context.provider_trouble}".lstrip()
        reasons = [*reasons[:-1], structs.replace(reasons[-1], remedy=remedy)]
    if context.condition is None or not reasons:
        return reasons
    return [context.condition, *(one for one in reasons if one.code is not Code.SOON)]


def _job_wide_reason(job: Job, context: FarmContext) -> Reason | None:
    """Return why none of a job's tasks can be assigned, or None."""
    if job.delete_requested_ms is not None:
        return Reason(code=Code.DELETING, sentence="The job is being deleted.")
    match job.status:
        case JobStatus.COMPLETED:
            return Reason(code=Code.COMPLETED, sentence="The job is completed.")
        case JobStatus.FAILED:
            return _failure_reason(job)
        case JobStatus.CANCELED:
            return Reason(
                code=Code.CANCELED,
                sentence="The job was canceled.",
                remedy="Requeue it: finished frames are kept.",
            )
        case JobStatus.PAUSED | JobStatus.PAUSE_REQUESTED if job.cause is Cause.TEST_FRAMES:
            return Reason(
                code=Code.PAUSED,
                sentence="The job waits for approval of its test frames.",
                remedy="If they look right, choose Render All.",
            )
        case JobStatus.PAUSED if job.cause is Cause.AWAITED_JOB_DELETED:
            return Reason(
                code=Code.PAUSED,
                sentence="The job is paused, as a job that it waited for was deleted permanently.",
                remedy="Resume it to continue anyway.",
            )
        case JobStatus.PAUSED:
            return Reason(code=Code.PAUSED, sentence="The job is paused.", remedy="Resume it.")
        case JobStatus.PAUSE_REQUESTED:
            return Reason(
                code=Code.PAUSING,
                sentence="The job is pausing: running frames finish, and no new ones start.",
                remedy="Resume it to continue.",
            )
        case _:
            return context.condition if context.is_held else _farm_wide_reason(context)


def _failure_reason(job: Job) -> Reason:
    if was_stopped(job):
        return Reason(
            code=Code.FAILED,
            sentence=end_sentence(f"The job has failed. {stop_text(job.activity)}".rstrip()),
            remedy="Look at the job's errors, fix the cause, then requeue it.",
        )
    summary = job_summary(job, 0)
    counts = (summary.done, summary.total, summary.noun)
    return Reason(
        code=Code.FAILED,
        sentence=f"The job has ended: {progress_text(*counts, summary.failures, is_done=False)}.",
        remedy="Look at the job's errors and fix the cause. Then requeue it: finished frames are "
        "kept.",
    )


def _farm_wide_reason(context: FarmContext) -> Reason | None:
    """Return why the farm assigns no task of a job although its people want it, or None."""
    if context.farm_is_paused:
        return Reason(
            code=Code.FARM_PAUSED,
            sentence="The whole farm is paused: running frames finish, and no new ones start.",
            remedy="Resume the farm on its page, or with `flamenco-p2p resume --farm`.",
        )
    if context.held_back:
        return Reason(
            code=Code.HELD_BACK,
            sentence="The farm has a new manager. Older jobs continue in a moment: machines that "
            "it cannot reach may still be working on them.",
        )
    if context.missing_files_reason:
        return Reason(
            code=Code.NO_FILES,
            sentence=context.missing_files_reason,
            remedy="Start flamenco-p2p there; the job then continues by itself.",
        )
    return None


def _running_reason(task: Task, context: FarmContext) -> Reason:
    worker = next((one for one in context.workers if one.id == task.worker), None)
    if worker is None:
        return Reason(code=Code.RUNNING, sentence="It runs on a machine that cannot be reached.")
    details = _at_work(worker, task.name, context)
    sentence = _running_sentence([details], context)
    return Reason(code=Code.RUNNING, sentence=sentence, workers=(details,))


def _at_work(worker: Worker, task: str, context: FarmContext) -> WorkerEligibility:
    """Return what a worker does with its task: the task waits while a person needs the machine."""
    if (presence := context.presence_of(worker)).is_gone:
        return eligibility(worker, WorkerCode.OFFLINE, f"It is {presence.text}.")
    if (why := context.in_use.get(worker.id)) is not None:
        return eligibility(worker, WorkerCode.IN_USE, f"“{task}” waits there: it is {why}.")
    return eligibility(worker, WorkerCode.RUNNING, f"It is working on “{task}”.")


def _running_sentence(workers: Sequence[WorkerEligibility], context: FarmContext) -> str:
    there = [one for one in workers if one.code is not WorkerCode.OFFLINE]
    gone = {one.id for one in workers} - {one.id for one in there}
    sentences = [
        f"{one.name} is {context.presence_of(one).text}."
        for one in context.workers
        if one.id in gone
    ]
    subject = "The job" if sentences else "It"  # "It" would be the machine that has gone
    if running := [one.name for one in there if one.code is WorkerCode.RUNNING]:
        sentences.append(f"{subject} runs on {join_names(running)}.")
    elif there:
        names = join_names([one.name for one in there])
        sentences.append(f"{subject} waits on {names}, until nobody needs the machine.")
    return " ".join(sentences) or "It runs on a machine that cannot be reached."


def _dependency_reason(facts: TaskFacts) -> Reason:
    failed = [one for one in facts.dependencies if one.status in _FAILED_STATUSES]
    names = join_names([f"“{one.name}” ({one.status})" for one in failed or facts.dependencies])
    if failed:
        return Reason(
            code=Code.DEPENDENCY_FAILED,
            sentence=f"It waits for {count_noun(facts.unmet_dependencies, 'task')} and cannot "
            f"start without {names}.",
            remedy="Requeue these tasks.",
        )
    such_as = " such as" if facts.unmet_dependencies > len(facts.dependencies) else ":"
    return Reason(
        code=Code.DEPENDENCIES,
        sentence=f"It waits for {count_noun(facts.unmet_dependencies, 'task')}{such_as} {names}.",
    )


def _worker_reason(
    job: Job,
    task_type: str,
    failed_by: frozenset[WorkerId],
    context: FarmContext,
    ahead_in_job: int = 0,
) -> Reason:
    """Return why no worker runs a task that is ready."""
    if not context.workers:
        return Reason(
            code=Code.NO_WORKERS,
            sentence="No machine of the farm renders.",
            remedy="`flamenco-p2p provider` shows which machines the farm requests."
            if context.has_provider
            else "Start `flamenco-p2p` on a machine with Blender.",
        )
    details = [
        worker_eligibility(job, task_type, failed_by, context, worker) for worker in context.workers
    ]
    if not {one.code for one in details} & _CAN_RUN:  # then those that failed it try again
        details = [
            worker_eligibility(job, task_type, frozenset(), context, one) for one in context.workers
        ]
    details.sort(key=lambda one: (-_OBSTACLE_ORDER.index(one.code), one.name, one.id))
    codes = {one.code for one in details}
    workers = tuple(details)
    if WorkerCode.FREE in codes:
        names = join_names([one.name for one in details if one.code is WorkerCode.FREE])
        return Reason(
            code=Code.SOON,
            sentence=f"It is about to start: {names} can {work_of(task_type)}.",
            workers=workers,
        )
    if codes & {WorkerCode.BUSY, WorkerCode.RUNNING}:
        return _busy_reason(task_type, context, ahead_in_job, workers, codes)
    if needed := [one for one in details if one.code is WorkerCode.IN_USE]:
        uses = join_names([f"{one.name} is {context.in_use[one.id]}" for one in needed])
        return Reason(
            code=Code.IN_USE,
            sentence=f"No machine is free to {work_of(task_type)}: {uses}.",
            remedy="It continues when nobody uses them. To render also meanwhile: "
            "`flamenco-p2p use NAME always`.",
            workers=workers,
        )
    if not all(one.code in PERMANENT_OBSTACLES for one in details):
        states = {one.id: context.presence_of(one).state for one in context.workers}
        away = {one.id: states[one.id] for one in details if one.code is WorkerCode.OFFLINE}
        names = join_names(
            [
                f"{one.name} ({away.get(one.id, one.code)})"
                for one in details
                if one.code not in PERMANENT_OBSTACLES
            ]
        )
        return Reason(
            code=Code.NOT_AWAKE,
            sentence=_not_awake_sentence(task_type, context, workers),
            remedy=f"Wake one up, or start flamenco-p2p there: {names}.",
            workers=workers,
        )
    return no_suitable_worker(job, task_type, context, workers)


def _not_awake_sentence(
    task_type: str, context: FarmContext, workers: Sequence[WorkerEligibility]
) -> str:
    work = work_of(task_type)
    if failing := [one.name for one in workers if one.code is WorkerCode.TRIAL]:
        return f"Only {join_names(failing)} could {work} now, but it failed what others completed."
    if one := next((one for one in workers if one.code is WorkerCode.DECLINED), None):
        why = end_sentence(context.declined[one.id])
        return f"{one.name} returned its work: {why} No other machine can {work} now."
    return f"No machine that can {work} is awake."


def _busy_reason(
    task_type: str,
    context: FarmContext,
    ahead_in_job: int,
    workers: tuple[WorkerEligibility, ...],
    codes: set[WorkerCode],
) -> Reason:
    if codes >= {WorkerCode.BUSY, WorkerCode.RUNNING}:
        sentence = f"The other machines that can {work_of(task_type)} work on other jobs."
    elif WorkerCode.BUSY in codes:
        sentence = f"All machines that can {work_of(task_type)} are busy."
    else:
        sentence = f"All machines that can {work_of(task_type)} already work on this job."
    remedy = ""
    if context.tasks_ahead:
        sentence += f" Ahead of it in the queue: {count_noun(context.jobs_ahead, 'job')}"
        sentence += f", as {context.place}." if context.place else "."
        remedy = "Give it a higher priority to run it sooner."
    if context.sharers:
        sentence += f" The farm is shared with {join_names(context.sharers)}."
    if ahead_in_job:
        sentence += f" Ahead of it in this job: {count_noun(ahead_in_job, 'task')}."
    return Reason(code=Code.BUSY, sentence=sentence, remedy=remedy, workers=workers)
