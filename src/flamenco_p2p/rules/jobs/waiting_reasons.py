"""Explain why a job or a task waits, as codes for programs and as sentences for people.

The most general reason comes first: the job's own status, then its dependencies, then the workers.
What stops a worker is either permanent (task type, tag, Blender, blocklist, an earlier failure) or
temporary (asleep, busy). If every worker has a permanent obstacle, the reason is the one that the
most suitable worker met. Otherwise somebody only has to wait, or to wake a worker.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from msgspec import UNSET, Struct, structs

from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.devices import OPTIX_DENOISER, Drawing, feature_names
from flamenco_p2p.farm.ids import JobId, TagId, WorkerId
from flamenco_p2p.farm.job_reports import Code, JobState, Reason, WorkerCode, WorkerEligibility
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.notices import words
from flamenco_p2p.farm.stalls import StalledMachine
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus
from flamenco_p2p.farm.text import count_noun, end_sentence, join_names
from flamenco_p2p.farm.workers import MachinePresence, MachineState, Worker
from flamenco_p2p.rules.jobs.awaited_transfers import stalled_machines_notice
from flamenco_p2p.rules.jobs.blender_needs import lacking_features, memory_fits, version_fits
from flamenco_p2p.rules.jobs.job_summary import (
    job_state,
    job_summary,
    stop_text,
    was_stopped,
)
from flamenco_p2p.rules.jobs.plain_views import progress_text
from flamenco_p2p.rules.jobs.progress import small_test_percentage
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, obstacle
from flamenco_p2p.rules.workers.presence import presence_of

SECOND_ATTEMPT: Final = "a second attempt"  # in place of a task's name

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

PERMANENT_OBSTACLES: Final = {
    WorkerCode.TYPE: Code.NO_TYPE,
    WorkerCode.TAG: Code.NO_TAG,
    WorkerCode.FILES: Code.NO_FILES,
    WorkerCode.BLENDER: Code.NO_BLENDER,
    WorkerCode.DEVICE: Code.NO_DEVICE,
    WorkerCode.MEMORY: Code.NO_MEMORY,
    WorkerCode.VARIABLE: Code.NO_VARIABLE,
    WorkerCode.BLOCKED: Code.ALL_BLOCKED,
    WorkerCode.DECLINED: Code.ALL_DECLINED,
}


class Dependency(Struct, frozen=True, kw_only=True):
    no: int
    name: str
    status: TaskStatus


class TaskFacts(Struct, frozen=True, kw_only=True):
    task: Task
    failed_by: frozenset[WorkerId] = frozenset()
    unmet_dependencies: int = 0
    dependencies: tuple[Dependency, ...] = ()  # some unmet ones, failed and canceled ones first
    ahead_in_job: int = 0  # ready tasks of the same job and type that come first


class WakeTime(NamedTuple):
    at_ms: int
    text: str  # such as "20:00 tomorrow", for the job's submitter


class JobWork(NamedTuple):
    """What a worker does in a job. `tasks`: their names; none: it makes a second attempt."""

    job: JobId
    tasks: tuple[str, ...]

    @property
    def text(self) -> str:
        return join_names([f"“{name}”" for name in self.tasks], 4) or SECOND_ATTEMPT


class FarmContext(Struct, frozen=True, kw_only=True):
    """What has to be known about the farm to explain why a job waits."""

    workers: tuple[Worker, ...]
    work: Mapping[WorkerId, JobWork] = {}
    tags: Mapping[TagId, str] = {}
    blocked: frozenset[tuple[WorkerId, str]] = frozenset()  # from a task type of this job
    jobs_ahead: int = 0  # with ready tasks
    sharers: tuple[str, ...] = ()  # people and projects whose jobs take turns with it
    tasks_ahead: int = 0  # the ready ones of `jobs_ahead`
    farm_is_paused: bool = False
    has_provider: bool = False
    provider_trouble: str = ""
    held_back: bool = False  # the manager is new, and does not assign tasks of older jobs yet
    missing_files_reason: str = ""
    stalled: tuple[StalledMachine, ...] = ()  # they cannot get the files of this job
    declined: Mapping[WorkerId, str] = {}  # why they returned a task of this job, and get none now
    is_disconnected: bool = False  # the manager's machine has no network
    is_locked_out: bool = False  # the other machines do not admit it
    wakeable: frozenset[WorkerId] = frozenset()  # by a call to their sleeping machines
    wakes: Mapping[WorkerId, WakeTime] = {}  # by their schedules
    in_use: Mapping[WorkerId, str] = {}  # why people at these machines come before this job
    trouble: Mapping[WorkerId, str] = {}
    missing_variables: Mapping[tuple[str, str], tuple[str, ...]] = {}  # by task type and system
    condition: Reason | None = None  # what the job waits for, or its limit
    is_held: bool = False  # the condition keeps all its tasks from starting
    place: str = ""  # why other jobs come first
    presence: Mapping[WorkerId, MachinePresence] = {}

    def is_stalled(self, worker: Worker) -> bool:
        return any(one.node == worker.node for one in self.stalled)

    def presence_of(self, worker: Worker) -> MachinePresence:
        return self.presence.get(worker.id) or presence_of(worker)


def job_waiting_reasons(
    job: Job,
    ready_types: tuple[str, ...],
    context: FarmContext,
    failed_by: frozenset[WorkerId] = frozenset(),
) -> tuple[Reason, ...]:
    """Return at least one reason.

    `ready_types`: of the tasks that could be assigned now. `failed_by`: who has failed all these.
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
    """Return why no worker is running a task; at least one reason."""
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
    """Add what keeps some tasks of a job from machines that are free, or could be requested."""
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
    """A node that is cut off manages a farm of its own."""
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
    return Reason(Code.FAILED, sentence, remedy)


def _at_work(worker: Worker, work: JobWork, context: FarmContext) -> WorkerEligibility:
    """Return what a worker does with its task: the task waits while a person needs the machine."""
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
    subject = "The job" if sentences else "It"  # "It" would be the machine that has gone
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
    """Return why no worker runs a task that is ready. `ahead`: tasks before it in its job."""
    if not context.workers:
        remedy = (
            "In Blender, press “Add This Machine to the Farm”; or start `flamenco-p2p` on a "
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
    # Machines that do not suit this job may be rendering others.
    work = "render this job" if task_type == BLENDER_TASK_TYPE else f"run its “{task_type}” steps"
    if failed_by and not codes & _CAN_RUN:  # then those that failed it try again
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
        reason = _no_suitable_worker(job, task_type, context, workers[0])
    return structs.replace(reason, workers=tuple(workers))


def _in_use_reason(work: str, context: FarmContext, workers: list[WorkerEligibility]) -> Reason:
    states = {one.id: context.presence_of(one).state for one in context.workers}
    needed = [one for one in workers if one.code is WorkerCode.IN_USE]
    uses = [f"{one.name} is {context.in_use[one.id]}" for one in needed]
    uses += [f"{one.name} is {states[one.id]}" for one in workers if one.code is WorkerCode.OFFLINE]
    uses += [
        f"{one.name} is {_asleep_text(one.id, context)}"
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


def _asleep_text(worker: WorkerId, context: FarmContext) -> str:
    return f"asleep until {wakes.text}" if (wakes := context.wakes.get(worker)) else "asleep"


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


def worker_eligibility(
    job: Job, task_type: str, failed_by: frozenset[WorkerId], context: FarmContext, worker: Worker
) -> WorkerEligibility:
    permanent = _permanent_obstacle(job, task_type, failed_by, context, worker)
    code, sentence = permanent or _temporary_obstacle(job, context, worker)
    wakes = context.wakes.get(worker.id) if code is WorkerCode.ASLEEP else None
    until_ms = wakes.at_ms if wakes else None
    return WorkerEligibility(
        id=worker.id, name=worker.name, code=code, sentence=sentence, until_ms=until_ms
    )


def _permanent_obstacle(
    job: Job, task_type: str, failed_by: frozenset[WorkerId], context: FarmContext, worker: Worker
) -> tuple[WorkerCode, str] | None:
    match code := obstacle(job, worker, task_type):
        case WorkerCode.TYPE:
            return code, f"It cannot {_work_of(task_type)}."
        case WorkerCode.TAG:
            return code, f"It does not have the tag “{_tag_name(job, context)}”."
        case WorkerCode.FILES:
            return code, "It cannot copy the job's files; only machines with flamenco-p2p can."
        case WorkerCode.DEVICE:
            system = _platform_name(job.spec.device.platform)
            return code, f"The scene's add-ons only run on {system}."
        case WorkerCode.BLENDER:
            return _blender_obstacle(job, worker)
        case _:
            pass
    if missing := context.missing_variables.get((task_type, worker.platform)):
        system = _platform_name(worker.platform)
        return WorkerCode.VARIABLE, f"The variable {{{missing[0]}}} has no value for {system}."
    if (worker.id, task_type) in context.blocked:
        return WorkerCode.BLOCKED, "It is blocked from this job after failures or wrong pictures."
    if worker.id in failed_by:
        return WorkerCode.FAILED, "It has failed this task."
    return None


def _blender_obstacle(job: Job, worker: Worker) -> tuple[WorkerCode, str]:
    if any(version_fits(job.spec.blender, one) for one in worker.blenders):
        return _device_obstacle(job, worker)
    series = sorted({(one.major, one.minor) for one in worker.blenders})
    versions = join_names([f"{major}.{minor}" for major, minor in series])
    sentence = f"It only has Blender {versions}"
    if job.spec.blender is not None and (chosen := job.spec.blender.chosen) is not None:
        sentence += f"; this job's frames come from Blender {chosen.series}"
    return WorkerCode.BLENDER, f"{sentence}."


def _device_obstacle(job: Job, worker: Worker) -> tuple[WorkerCode, str]:
    """Return what a worker lacks whose Blender can open the job's file."""
    need = job.spec.device
    known = [one.devices for one in worker.blenders if one.devices is not UNSET]
    size_mib = max((one.memory_mib for one in known), default=0)
    if size_mib and not any(memory_fits(need, one) for one in known):
        size = _memory_text(size_mib)
        return WorkerCode.MEMORY, f"The job's frames need more memory than its {size}."
    features = lacking_features(job.spec, worker.blenders)
    if OPTIX_DENOISER in features:
        text = "It has no graphics card for the OptiX denoiser."
    elif features:
        text = f"Its Blender lacks {feature_names(features)}."
    elif not need.gpu and any(one.eevee is Drawing.CPU for one in known):
        text = "It would draw with its processor, which is far slower than a graphics card."
    elif not need.gpu:
        text = next(filter(None, (one.eevee_problem for one in known)), "It cannot draw.")
    elif not (names := dict.fromkeys(card.name for one in known for card in one.cards)):
        problems = filter(None, (one.problem for one in known))
        text = next(problems, "It has no graphics card that Cycles can use.")
    elif any(one.capable_cards(need) for one in known):
        text = f"The scene does not fit into the memory of its graphics card: {', '.join(names)}."
    else:
        text = "The scene uses Open Shading Language, for which a graphics card needs OptiX."
    return WorkerCode.DEVICE, text


def _temporary_obstacle(job: Job, context: FarmContext, worker: Worker) -> tuple[WorkerCode, str]:
    presence = context.presence_of(worker)
    if presence.state is MachineState.ASLEEP:
        return WorkerCode.ASLEEP, f"It is {_asleep_text(worker.id, context)}."
    if presence.is_gone or presence.state is MachineState.STARTING:
        return WorkerCode.OFFLINE, f"It is {presence.text}."
    if (why := context.declined.get(worker.id)) is not None:
        return WorkerCode.DECLINED, f"It returned its work: {why}"
    if worker.id in context.in_use:
        text = presence.text if presence.state is MachineState.IN_USE else context.in_use[worker.id]
        return WorkerCode.IN_USE, f"It is {text}."
    if worker.requested is not None:
        sentence = f"It is about to change to “{worker.requested.status}” and gets no more work."
        return WorkerCode.LEAVING, sentence
    work = context.work.get(worker.id)
    if work is None and (why := context.trouble.get(worker.id)) is not None:
        return WorkerCode.PROBATION, f"It is on probation. {why}"
    if work is None:
        return WorkerCode.FREE, "It is free."
    if work.job == job.id:
        return WorkerCode.RUNNING, f"It is working on {work.text} of this job."
    return WorkerCode.BUSY, f"It is working on {work.text} of another job."


def _no_suitable_worker(
    job: Job, task_type: str, context: FarmContext, best: WorkerEligibility
) -> Reason:
    """Return what even the most suitable worker, `best`, lacks."""
    code = PERMANENT_OBSTACLES[best.code]
    suitable = next(one for one in context.workers if one.id == best.id)
    has_blender = any(one.blenders for one in context.workers)
    match code:
        case Code.NO_TYPE if task_type == BLENDER_TASK_TYPE and not has_blender:
            sentence = f"No machine can {_work_of(task_type)}: no working Blender was found yet."
            remedy = _how_to_get_blender(job)
        case Code.NO_TYPE:
            sentence = f"No machine can {_work_of(task_type)}."
            remedy = "Install the program they need on a machine, then restart flamenco-p2p."
        case Code.NO_TAG:
            sentence = f"No machine that can run it has the tag “{_tag_name(job, context)}”."
            remedy = "Give a machine this tag, or remove the tag from the job."
        case Code.NO_FILES:
            sentence = (
                "The job's files must be copied, but no machine that can run it copies files."
            )
            remedy = "Start flamenco-p2p on a machine with Blender: it copies files."
        case Code.NO_BLENDER:
            sentence, remedy = _missing_blender(job)
        case Code.NO_DEVICE:
            sentence, remedy = _missing_device(job, suitable)
        case Code.NO_MEMORY:
            size = _memory_text(job.spec.device.memory_over_mib)
            sentence = f"Its frames need more than {size} of memory, and no machine has that."
            remedy = "Start flamenco-p2p on a machine with more memory, or simplify the scene."
        case Code.NO_VARIABLE:
            name = context.missing_variables[task_type, suitable.platform][0]
            sentence = f"{best.sentence} The job needs it to {_work_of(task_type)}."
            remedy = (
                "Set it under “Files” in the settings, or with `flamenco-p2p variables set "
                f"{name} --{suitable.platform} VALUE`. Or start flamenco-p2p on a machine whose "
                "system has a value."
            )
        case Code.ALL_BLOCKED:
            sentence = f"All machines that can {_work_of(task_type)} of this job are blocked."
            remedy = "Look at the job's errors, fix the cause, then clear its blocklist."
        case _:
            name, why = best.name, context.declined[best.id]
            sentence = f"All machines that can run it returned its work. {name}: {why}"
            remedy = "They try again by themselves."
    return Reason(code, sentence, remedy)


def _missing_blender(job: Job) -> tuple[str, str]:
    sentence = f"No machine that can run it has {_required_blender(job)}"
    remedy = _how_to_get_blender(job)
    if job.spec.blender_of_frames == job.spec.blender:
        return f"{sentence}.", remedy
    return (
        f"{sentence}, from which its other frames come.",
        f"{remedy} Or requeue the job: then another Blender renders what is left.",
    )


def _how_to_get_blender(job: Job) -> str:
    need = job.spec.blender_of_frames
    series = "" if need is None else f"Blender{need.major}.{need.minor}/"
    return (
        "One that was just unpacked is found and copied by itself. Otherwise, get it from "
        f"https://download.blender.org/release/{series} for one machine."
    )


def _missing_device(job: Job, suitable: Worker) -> tuple[str, str]:
    need = job.spec.device
    features = lacking_features(job.spec, suitable.blenders)
    if OPTIX_DENOISER in features:
        return (
            "The scene is set to the OptiX denoiser, which needs a graphics card from NVIDIA.",
            "Press “Use OpenImageDenoise” or “Render without denoising”, whichever the job offers, "
            "or start flamenco-p2p on a machine with such a card.",
        )
    if features:
        return (
            f"The scene uses {feature_names(features)}, and no machine has a Blender with it.",
            f"Install {_required_blender(job)} from blender.org on a machine, then "
            "restart flamenco-p2p there.",
        )
    if need.platform and not need.gpu and not need.eevee:
        return (
            f"The scene's add-ons only run on {_platform_name(need.platform)}, and no such "
            "machine fits.",
            "Start flamenco-p2p on a machine with that system.",
        )
    if not need.wants_card or need.cpu_allowed:
        return (
            "No machine that can run it can draw, which EEVEE and Workbench need.",
            "Install a graphics driver on a machine, then restart the machine.",
        )
    if need.larger_than_mib:
        size = _memory_text(need.larger_than_mib)
        sentence = f"The scene needs a graphics card with more than {size}, and no machine has one."
    elif not need.gpu:
        sentence = "The scene needs a graphics card to be drawn quickly, and no machine has one."
    else:
        sentence = "The scene is set to GPU Compute, but no machine has a suitable graphics card."
    return (
        sentence,
        "Let processors render it (“Render on CPUs” or `flamenco-p2p allow-cpu`), or start "
        "flamenco-p2p on a machine with such a card.",
    )


def _required_blender(job: Job) -> str:
    if (need := job.spec.blender_of_frames) is None:
        return "a suitable Blender"
    return f"Blender {need.major}.{need.minor}{' or newer' if need.newer_allowed else ''}"


def _tag_name(job: Job, context: FarmContext) -> str:
    return "" if (tag := job.spec.worker_tag) is None else context.tags.get(tag, "(deleted)")


def _platform_name(platform: str) -> str:
    return {"linux": "Linux", "windows": "Windows", "darwin": "macOS"}.get(platform, platform)


def _memory_text(mib: int) -> str:
    return f"{mib / 1024:.0f} GB"


def _work_of(task_type: str) -> str:
    """Return what machines do with a job's tasks of a type, to follow "can"."""
    return "render frames" if task_type == BLENDER_TASK_TYPE else f"run “{task_type}” steps"
