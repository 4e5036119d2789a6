"""Explain why a job or a task waits, as codes for programs and as sentences for people.

The most general reason comes first: the job's own status, then its dependencies, then the workers.
If every worker has a permanent obstacle (see `worker_eligibility`), the reason is the obstacle of
the most suitable worker. Otherwise somebody only has to wait, or to wake a worker.
"""

from collections.abc import Sequence
from typing import Final

from msgspec import structs

from flamenco_p2p.common.jobs.progress import progress_text
from flamenco_p2p.common.notices import words
from flamenco_p2p.common.text import count_noun, end_sentence, join_names
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import (
    Code,
    JobState,
    Reason,
    RepairKind,
    WorkerCode,
    WorkerEligibility,
)
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.stalls import StalledMachine
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus
from flamenco_p2p.farm.workers import MachineState, Worker
from flamenco_p2p.rules.jobs.awaited_transfers import stalled_machines_notice
from flamenco_p2p.rules.jobs.job_summary import (
    job_state,
    job_summary,
    stop_text,
    was_stopped,
)
from flamenco_p2p.rules.jobs.progress import small_test_percentage
from flamenco_p2p.rules.jobs.repairs import is_copy_settled
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE
from flamenco_p2p.rules.jobs.waiting_facts import FarmContext, JobWork, TaskFacts
from flamenco_p2p.rules.jobs.worker_eligibility import (
    PERMANENT_OBSTACLES,
    asleep_text,
    no_suitable_worker,
    worker_eligibility,
)

_CAN_RUN = frozenset({WorkerCode.FREE, WorkerCode.BUSY, WorkerCode.RUNNING, WorkerCode.IN_USE})
_OBSTACLE_ORDER = list(WorkerCode)
_FAILED_STATUSES = (TaskStatus.FAILED, TaskStatus.CANCELED)
_LOCKED_OUT: Final = (
    "This machine is locked out; “Needs attention” on its own page says how it can return, as "
    "does `flamenco-p2p status`."
)
_FARM_PAUSED: Final = Reason(
    Code.FARM_PAUSED,
    "The whole farm is paused: running frames or chunks finish; no new ones start.",
    "Press “Resume farm” on its page, or run `flamenco-p2p resume --farm`.",
)
_BY_STATUS: Final = {
    JobStatus.COMPLETED: Reason(Code.COMPLETED, "The job is completed."),
    JobStatus.CANCELED: Reason(
        Code.CANCELED, "The job was canceled.", "Requeue it: finished frames are kept."
    ),
    JobStatus.PAUSED: Reason(Code.PAUSED, "The job is paused.", "Resume it."),
    JobStatus.PAUSE_REQUESTED: Reason(
        Code.PAUSING,
        "The job is pausing: machines may finish the frames that they have, but get no new ones.",
        "Resume it to continue.",
    ),
}


def job_waiting_reasons(
    job: Job,
    ready_types: tuple[str, ...],
    context: FarmContext,
    failed_by: frozenset[WorkerId] = frozenset(),
) -> tuple[Reason, ...]:
    """Return what a job is waiting for; there is always at least one reason.

    `ready_types` are the types of the tasks that could be assigned now. `failed_by` has the workers
    that have failed all of these tasks.
    """
    at_work = [
        _at_work(worker, work, context)
        for worker in context.workers
        if (work := context.work.get(worker.id)) and work.job == job.id
        if not context.is_stalled(worker)
    ]
    if (job_reason := _job_wide_reason(job, context)) is not None:
        stuck = [one for one in at_work if one.code is not WorkerCode.RUNNING]
        is_both = job_reason is context.condition and context.farm_is_paused
        paused = [_FARM_PAUSED] if is_both else []
        return (job_reason, *paused, *([_running_reason(stuck, context)] if stuck else ()))
    reasons = [_stall_reason(context.stalled)] if context.stalled else []
    if job.tally.active and (at_work or not context.stalled):
        reasons.append(_running_reason(at_work, context))
        if job.tally.blocked and not job.tally.ready:
            steps = count_noun(job.tally.blocked, "later step")
            sentence = f"{steps} must wait for the running ones."
            if job.tally.failed or job.tally.canceled:
                sentence += (
                    " What needs a failed or canceled one cannot start until that is requeued."
                )
            reasons.append(Reason(Code.DEPENDENCIES, sentence))
    of_workers = [_worker_reason(job, type_, failed_by, context) for type_ in ready_types]
    reasons += _with_condition([one for one in of_workers if one not in reasons], context)
    return tuple(reasons) or (Reason(Code.SOON, "Its status is about to change."),)


def task_waiting_reasons(job: Job, facts: TaskFacts, context: FarmContext) -> tuple[Reason, ...]:
    """Return why no worker is running a task; there is always at least one reason."""
    task = facts.task
    if task.status is TaskStatus.COMPLETED:
        return (Reason(Code.COMPLETED, "The task is completed."),)
    if task.status is TaskStatus.FAILED:
        sentence = end_sentence(f"The task has failed. {task.activity}".rstrip())
        return (Reason(Code.FAILED, sentence, "Fix the cause, then requeue the task."),)
    job_was_stopped = job.status in (JobStatus.CANCELED, JobStatus.FAILED)
    if task.status is TaskStatus.CANCELED and not job_was_stopped:
        return (Reason(Code.CANCELED, "The task was canceled.", "Requeue it."),)
    if task.status is TaskStatus.ACTIVE:
        workers = [one for one in context.workers if one.id == task.worker]
        if any(map(context.is_stalled, workers)):
            return (_stall_reason(context.stalled),)
        work = JobWork(job.id, (task.name,))
        return (_running_reason([_at_work(one, work, context) for one in workers], context),)
    if (job_reason := _job_wide_reason(job, context)) is not None:
        return (job_reason,)
    if facts.unmet_dependencies:
        return (_dependency_reason(facts),)
    reason = _worker_reason(job, task.type, facts.failed_by, context, facts.ahead_in_job)
    return tuple(_with_condition([reason], context))


def _stall_reason(machines: Sequence[StalledMachine]) -> Reason:
    said = words(stalled_machines_notice(machines))
    return Reason(Code.NO_FILES, said.details, said.remedy)


def _with_condition(reasons: list[Reason], context: FarmContext) -> list[Reason]:
    """Add the job's condition or limit to the reasons, and any trouble of the machine provider."""
    if reasons and context.provider_trouble:
        remedy = f"{reasons[-1].remedy} {context.provider_trouble}".lstrip()
        reasons = [*reasons[:-1], structs.replace(reasons[-1], remedy=remedy)]
    if context.condition is None or not reasons or reasons[0].code is Code.NO_FILES:
        return reasons
    return [context.condition, *(one for one in reasons if one.code is not Code.SOON)]


def status_reason(job: Job) -> Reason | None:
    if job.delete_requested_ms is not None:
        return Reason(Code.DELETING, "The job is being deleted.")
    if job.status is JobStatus.FAILED:
        return _failure_reason(job)
    if job_state(job, 0) is JobState.APPROVAL:
        percentage = small_test_percentage(job)
        size = f", which have {percentage:g} % resolution" if percentage else ""
        sentence = f"The job waits for approval of its test frames{size}."
        return Reason(Code.PAUSED, sentence, "If they look right, let it render the rest.")
    if job.status is JobStatus.PAUSED and job.cause is Cause.AWAITED_JOB_DELETED:
        sentence = "The job is paused, as a job that it waited for was deleted permanently."
        return Reason(Code.PAUSED, sentence, "Resume it to continue anyway.")
    is_wanted = job.desired is not DesiredState.CANCELED and not job.is_deleted
    if job.status is JobStatus.CANCELED and is_wanted:
        sentence = "Parts of the job were canceled, so it cannot be completed."
        return structs.replace(_BY_STATUS[job.status], sentence=sentence)
    return _BY_STATUS.get(job.status)


def _job_wide_reason(job: Job, context: FarmContext) -> Reason | None:
    if (reason := status_reason(job)) is not None:
        by_people = job.cause in (Cause.PAUSED, Cause.OTHER)
        is_paused = reason.code in (Code.PAUSED, Code.PAUSING) and by_people
        return _with_silent_machines(reason, job, context) if is_paused else reason
    if context.is_held:
        return context.condition
    if context.farm_is_paused:
        return _with_silent_machines(_FARM_PAUSED, job, context)
    if context.held_back:
        return Reason(
            Code.HELD_BACK,
            "The farm has a new manager. Older jobs continue in a moment: machines that "
            "it cannot reach may still be working on them.",
        )
    if context.missing_files_reason:
        remedy = "The job continues by itself when flamenco-p2p runs there and is connected."
        remedy = _LOCKED_OUT if context.is_locked_out else remedy
        return Reason(Code.NO_FILES, context.missing_files_reason, remedy)
    return None


def _with_silent_machines(pause: Reason, job: Job, context: FarmContext) -> Reason:
    """Add to the reason of a pause that silent machines may still be rendering.

    A node that is cut off manages a farm of its own, and does not know of the pause.
    """
    nodes = (one for one in context.workers if one.node is not None)
    silent = [n.name for n in nodes if context.presence_of(n).state is MachineState.NOT_RESPONDING]
    if not (silent and (job.tally.done or job.tally.active)):
        return pause
    more = f"{join_names(silent, 3)} may not know of the pause, and render on until reconnected."
    return structs.replace(pause, sentence=f"{pause.sentence} {more}")


def _failure_reason(job: Job) -> Reason:
    end = job_summary(job, 0)
    progress = progress_text(end.done, end.total, end.noun, end.failures, end.state)
    sentence = f"The job has ended: {progress}."
    if was_stopped(job):
        sentence = f"The job has failed. {stop_text(job)}".rstrip()
    remedy = (
        "Look at the job's errors and fix the cause. Then requeue it: finished frames are kept."
    )
    if job.spec.checkout:
        remedy += " If you change its files, submit it again instead: it has copies of them."
    if was_stopped(job) and not end.can_retry:
        remedy = "Look at the job's errors, correct its file, and submit that again."
    if end.repair and end.repair.kind is RepairKind.COPY:
        remedy = "Copy the file that it lacks; the scene can stay as it is."
    elif job.error and is_copy_settled(job.error, job):
        remedy = "Its failure is dismissed."
    return Reason(Code.FAILED, sentence, remedy)


def _at_work(worker: Worker, work: JobWork, context: FarmContext) -> WorkerEligibility:
    """Return whether a worker is running its task, is gone, or has suspended it for a person."""
    code, sentence = WorkerCode.RUNNING, f"It is working on {work.text}."
    if (presence := context.presence_of(worker)).is_gone:
        code, sentence = WorkerCode.OFFLINE, f"It is {presence.text}."
    elif (why := context.in_use.get(worker.id)) is not None:
        waits = f"{work.text} {'wait' if work.tasks[1:] else 'waits'}"
        code, sentence = WorkerCode.IN_USE, f"{waits[0].upper()}{waits[1:]} there: it is {why}."
    return WorkerEligibility(id=worker.id, name=worker.name, code=code, sentence=sentence)


def _running_reason(workers: Sequence[WorkerEligibility], context: FarmContext) -> Reason:
    there = [one for one in workers if one.code is not WorkerCode.OFFLINE]
    gone = {one.id for one in workers} - {one.id for one in there}
    sentences = [
        f"{one.name} is {context.presence_of(one).text}."
        for one in context.workers
        if one.id in gone
    ]
    # After a sentence about an absent machine, "It" would seem to mean that machine.
    subject = "The job" if sentences else "It"
    if running := [one.name for one in there if one.code is WorkerCode.RUNNING]:
        sentences.append(f"{subject} runs on {join_names(running)}.")
    elif there:
        names = join_names([f"{one.name} ({context.in_use[one.id]})" for one in there])
        sentences.append(f"{subject} waits on {names}.")
    sentence = " ".join(sentences) or "It runs on a machine that cannot be reached."
    return Reason(Code.RUNNING, sentence, workers=tuple(workers))


def _dependency_reason(facts: TaskFacts) -> Reason:
    failed = [one for one in facts.dependencies if one.status in _FAILED_STATUSES]
    names = join_names([f"“{one.name}” ({one.status})" for one in failed or facts.dependencies])
    waits = f"It waits for {count_noun(facts.unmet_dependencies, 'task')}"
    if failed:
        sentence = f"{waits} and cannot start without {names}."
        return Reason(Code.DEPENDENCY_FAILED, sentence, "Requeue these tasks.")
    such_as = " such as" if facts.unmet_dependencies > len(facts.dependencies) else ":"
    return Reason(Code.DEPENDENCIES, f"{waits}{such_as} {names}.")


def _worker_reason(
    job: Job, task_type: str, failed_by: frozenset[WorkerId], context: FarmContext, ahead: int = 0
) -> Reason:
    """Return why no worker runs a ready task. `ahead` counts the tasks before it in its job."""
    if not context.workers:
        remedy = (
            "In Blender, press “Add This Machine to the Farm”; or start flamenco-p2p on a "
            "machine with Blender."
        )
        if context.has_provider:
            remedy = "“Machines” and `flamenco-p2p provider` show which machines the farm requests."
        return Reason(Code.NO_WORKERS, "No machine of the farm renders.", remedy)
    others = (one for one in context.workers if not context.is_stalled(one))
    workers = [worker_eligibility(job, task_type, failed_by, context, one) for one in others]
    codes = {one.code for one in workers}
    if context.stalled and codes <= PERMANENT_OBSTACLES.keys():
        return _stall_reason(context.stalled)
    # The wording names this job, as machines that do not suit it may be rendering other jobs.
    work = "render this job" if task_type == BLENDER_TASK_TYPE else f"run its “{task_type}” steps"
    # If no other worker can run the task, the workers that have failed it try again.
    if failed_by and not codes & _CAN_RUN:
        return _worker_reason(job, task_type, frozenset(), context, ahead)
    workers.sort(key=lambda one: (-_OBSTACLE_ORDER.index(one.code), one.name, one.id))
    if free := [one.name for one in workers if one.code is WorkerCode.FREE]:
        are_free = f"{join_names(free)} {'is' if len(free) == 1 else 'are'} free"
        reason = Reason(Code.SOON, f"A machine is about to {work}: {are_free}.")
    elif codes & {WorkerCode.BUSY, WorkerCode.RUNNING}:
        reason = _busy_reason(work, context, ahead, codes)
    elif WorkerCode.IN_USE in codes:
        reason = _in_use_reason(work, context, workers)
    elif codes - PERMANENT_OBSTACLES.keys():
        reason = _not_awake_reason(work, context, workers)
    else:
        reason = no_suitable_worker(job, task_type, context, workers[0])
    return structs.replace(reason, workers=tuple(workers))


def _in_use_reason(work: str, context: FarmContext, workers: list[WorkerEligibility]) -> Reason:
    states = {one.id: context.presence_of(one).state for one in context.workers}
    needed = [one for one in workers if one.code is WorkerCode.IN_USE]
    uses = [f"{one.name} is {context.in_use[one.id]}" for one in needed]
    uses += [f"{one.name} is {states[one.id]}" for one in workers if one.code is WorkerCode.OFFLINE]
    uses += [
        f"{one.name} is {asleep_text(one.id, context)}"
        for one in workers
        if one.code is WorkerCode.ASLEEP
    ]
    if all(states[one.id] is MachineState.UNAVAILABLE for one in needed):
        remedy = (
            "To let a machine render, choose “While nobody uses it” on its page, and “Also on "
            "battery” for a laptop that is not plugged in. Or run `flamenco-p2p use NAME auto`, "
            "with `--battery`."
        )
    else:
        remedy = (
            "It continues when a machine is no longer in use. To render while in use, too, "
            "choose “Always” on its page, or run `flamenco-p2p use NAME always`."
        )
    if any(one.code is WorkerCode.ASLEEP for one in workers):
        remedy += (
            " To wake one that is asleep, press “Wake” or run `flamenco-p2p worker NAME wake`."
        )
    return Reason(Code.IN_USE, f"No machine is free to {work}: {join_names(uses)}.", remedy)


def _not_awake_reason(work: str, context: FarmContext, workers: list[WorkerEligibility]) -> Reason:
    text = f"No machine that can {work} is available."
    if failing := [one.name for one in workers if one.code is WorkerCode.PROBATION]:
        text = f"Only {join_names(failing)} could {work} now, but it keeps failing."
    elif first := next((one for one in workers if one.code is WorkerCode.DECLINED), None):
        why = end_sentence(context.declined[first.id])
        text = f"{first.name} returned its work: {why} No other machine can {work} now."
    states = {one.id: context.presence_of(one).state for one in context.workers}
    names = [
        f"{one.name} ({states[one.id] if one.code is WorkerCode.OFFLINE else one.code})"
        for one in workers
        if one.code not in PERMANENT_OBSTACLES
    ]
    gone = [one for one in workers if one.code is WorkerCode.OFFLINE]
    remedy = "Wake one up, or start flamenco-p2p there again"
    if gone and context.is_disconnected:
        remedy = "Connect this machine to the network again. It knows of"
    elif gone and context.is_locked_out:
        remedy = f"{_LOCKED_OUT} It knows of"
    elif called := [one.name for one in gone if one.id in context.wakeable]:
        remedy = (
            f"The farm will try to wake {join_names(called)}. If that fails, check power "
            "and network, or wake a machine by hand"
        )
    elif any(states[one.id] is MachineState.NOT_RESPONDING for one in gone):
        remedy = "Check power and network, or wake a machine by hand"
    elif gone and all(states[one.id] is MachineState.NOT_RENDERING for one in gone):
        remedy = "Restart flamenco-p2p on a machine that was stopped, or wake one that is asleep"
    remedy += f": {join_names(names)}."
    if scheduled := [(context.wakes[one.id], one.name) for one in workers if one.until_ms]:
        soonest = min(scheduled)[0]
        woken = join_names([name for wakes, name in scheduled if wakes == soonest])
        remedy += f" Otherwise a schedule wakes {woken} at {soonest.text}."
    return Reason(Code.NOT_AWAKE, text, remedy)


def _busy_reason(work: str, context: FarmContext, ahead: int, codes: set[WorkerCode]) -> Reason:
    are_some_away = codes - {WorkerCode.BUSY, WorkerCode.RUNNING, *PERMANENT_OBSTACLES}
    machines = f"{'available ' if are_some_away else ''}machines that can {work}"
    if codes >= {WorkerCode.BUSY, WorkerCode.RUNNING}:
        sentence = f"The other {machines} work on other jobs."
    elif WorkerCode.BUSY in codes:
        sentence = f"All {machines} are busy."
    else:
        sentence = f"All {machines} already work on it."
    remedy = ""
    if context.tasks_ahead:
        sentence += f" Ahead of it in the queue: {count_noun(context.jobs_ahead, 'job')}"
        sentence += f", as {context.place}." if context.place else "."
        remedy = "Give it a higher priority to run it sooner."
    if context.sharers:
        sentence += f" The farm is shared with {join_names(context.sharers)}."
    if ahead:
        sentence += f" Ahead of it in this job: {count_noun(ahead, 'task')}."
    return Reason(Code.BUSY, sentence, remedy)
