"""Explain why a job or a task waits, as codes for programs and as sentences for people.

The most general reason comes first: the job's own status, then its dependencies, then the workers.
What stops a worker is either permanent (task type, tag, Blender, blocklist, an earlier failure) or
temporary (asleep, busy). If every worker has a permanent obstacle, the reason is the one that the
most suitable worker met. Otherwise somebody only has to wait, or to wake a worker.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import UNSET, Struct, structs

from flamenco_p2p.farm.activity import Cause, stop_text
from flamenco_p2p.farm.devices import feature_names
from flamenco_p2p.farm.ids import TagId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import (
    Code,
    Reason,
    WorkerCode,
    WorkerEligibility,
)
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.farm.text import count_noun, end_sentence, join_names
from flamenco_p2p.farm.workers import MachinePresence, MachineState, Worker
from flamenco_p2p.rules.jobs.blender_needs import lacking_features, memory_fits, version_fits
from flamenco_p2p.rules.jobs.job_summary import job_summary, progress_text, was_stopped
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, obstacle
from flamenco_p2p.rules.workers.presence import presence_of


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


# --- Explain what stops a single worker from running a task, permanent obstacles first.
# `scheduling.obstacle` decides whether it suits the task at all, as it does for the dispatch.

PLATFORM_NAMES: Final = {"linux": "Linux", "windows": "Windows", "darwin": "macOS"}


class FarmContext(Struct, frozen=True, kw_only=True):
    """What has to be known about the farm to explain why a job waits.

    `task_of_worker`: the task that each worker runs, and its name. `tags`: the names of all tags.
    `blocked`: workers that get no more tasks of a type of this job. `jobs_ahead`, `tasks_ahead`:
    how many jobs with ready tasks come first, and how many ready tasks they have. `held_back`: the
    manager is new and does not assign tasks of older jobs yet. `missing_files_reason`: why the
    job's files are unavailable, or "". `declined`: workers that returned a task of this job and get
    none for now, each with its reason. `wakes_at_ms`: when workers that sleep by their schedule
    wake up. `in_use`: workers that do not render this job at the moment, as people come first at
    their machines, each with the reason. `missing_variables`: those without a value on a system,
    by task type and system. `condition`: what the job waits for, or its limit; `is_held`: that
    keeps all its tasks from starting. `place`: why other jobs come first.
    """

    workers: tuple[Worker, ...]
    task_of_worker: Mapping[WorkerId, tuple[TaskKey, str]] = {}
    tags: Mapping[TagId, str] = {}
    blocked: frozenset[tuple[WorkerId, str]] = frozenset()
    jobs_ahead: int = 0
    sharers: tuple[str, ...] = ()  # people and projects whose jobs take turns with it
    tasks_ahead: int = 0
    farm_is_paused: bool = False
    has_provider: bool = False
    provider_trouble: str = ""
    held_back: bool = False
    missing_files_reason: str = ""
    declined: Mapping[WorkerId, str] = {}
    wakes_at_ms: Mapping[WorkerId, int] = {}
    in_use: Mapping[WorkerId, str] = {}
    trouble: Mapping[WorkerId, str] = {}
    missing_variables: Mapping[tuple[str, str], tuple[str, ...]] = {}
    condition: Reason | None = None
    is_held: bool = False
    place: str = ""
    presence: Mapping[WorkerId, MachinePresence] = {}

    def presence_of(self, worker: Worker) -> MachinePresence:
        """Return whether a worker's machine is there."""
        return self.presence.get(worker.id) or presence_of(worker)


def worker_eligibility(
    job: Job, task_type: str, failed_by: frozenset[WorkerId], context: FarmContext, worker: Worker
) -> WorkerEligibility:
    """Return whether a worker can run a task of this type, or what stops it.

    `failed_by`: the workers that have failed the task.
    """
    match code := obstacle(job, worker, task_type):
        case WorkerCode.TYPE:
            return eligibility(worker, code, f"It cannot {work_of(task_type)}.")
        case WorkerCode.TAG:
            tag = tag_name(job.spec.worker_tag, context)
            return eligibility(worker, code, f"It does not have the tag “{tag}”.")
        case WorkerCode.FILES:
            sentence = "It cannot copy the job's files; only machines with flamenco-p2p can."
            return eligibility(worker, code, sentence)
        case WorkerCode.DEVICE:
            sentence = f"The scene's add-ons only run on {platform_name(job)}."
            return eligibility(worker, code, sentence)
        case WorkerCode.BLENDER:
            return _blender_obstacle(job, worker)
        case _:
            pass
    if missing := context.missing_variables.get((task_type, worker.platform)):
        system = PLATFORM_NAMES.get(worker.platform, worker.platform)
        sentence = f"The variable {{{missing[0]}}} has no value for {system}."
        return eligibility(worker, WorkerCode.VARIABLE, sentence)
    if (worker.id, task_type) in context.blocked:
        return eligibility(
            worker, WorkerCode.BLOCKED,
            f"It failed too often to {work_of(task_type)} of this job, and gets no more.",
        )  # fmt: skip
    if worker.id in failed_by:
        return eligibility(worker, WorkerCode.FAILED, "It has failed this task.")
    return _temporary_obstacle(job, context, worker)


def _blender_obstacle(job: Job, worker: Worker) -> WorkerEligibility:
    """Return why a worker's Blenders cannot render the job's scene."""
    if any(version_fits(job.spec.blender, one) for one in worker.blenders):
        if size_mib := _too_small_memory(job, worker):
            sentence = f"The job's frames need more memory than its {memory_text(size_mib)}."
            return eligibility(worker, WorkerCode.MEMORY, sentence)
        if features := lacking_features(job.spec, worker.blenders):
            sentence = f"Its Blender lacks {feature_names(features)}."
            return eligibility(worker, WorkerCode.DEVICE, sentence)
        return eligibility(worker, WorkerCode.DEVICE, _device_obstacle(job, worker))
    series = sorted({(one.major, one.minor) for one in worker.blenders})
    versions = join_names([f"{major}.{minor}" for major, minor in series])
    sentence = f"It only has Blender {versions}"
    if job.spec.blender is not None and (chosen := job.spec.blender.chosen) is not None:
        sentence += f"; this job's frames come from Blender {chosen.series}"
    return eligibility(worker, WorkerCode.BLENDER, f"{sentence}.")


def _too_small_memory(job: Job, worker: Worker) -> int:
    """Return the size of a machine's memory if that is too small, in MiB, else 0."""
    known = [one.devices for one in worker.blenders if one.devices is not UNSET]
    if any(memory_fits(job.spec.device, one) for one in known):
        return 0
    return max((one.memory_mib for one in known), default=0)


def _device_obstacle(job: Job, worker: Worker) -> str:
    """Return what a worker lacks whose Blender can open the job's file."""
    known = [one.devices for one in worker.blenders if one.devices is not UNSET]
    if not job.spec.device.gpu:
        return next(filter(None, (one.eevee_problem for one in known)), "It cannot draw.")
    if names := dict.fromkeys(card.name for one in known for card in one.cards):
        if not any(one.capable_cards(job.spec.device) for one in known):
            return "The scene uses Open Shading Language, for which a graphics card needs OptiX."
        return f"The scene does not fit into the memory of its graphics card: {', '.join(names)}."
    problems = filter(None, (one.problem for one in known))
    return next(problems, "It has no graphics card that Cycles can use.")


def platform_name(job: Job) -> str:
    """Return the name of the only platform on which a job's add-ons run."""
    platform = job.spec.device.platform
    return PLATFORM_NAMES.get(platform, platform)


def _temporary_obstacle(job: Job, context: FarmContext, worker: Worker) -> WorkerEligibility:
    presence = context.presence_of(worker)
    if presence.state is MachineState.ASLEEP:
        asleep = eligibility(worker, WorkerCode.ASLEEP, "It is asleep.")
        return structs.replace(asleep, until_ms=context.wakes_at_ms.get(worker.id))
    if presence.is_gone or presence.state is MachineState.STARTING:
        return eligibility(worker, WorkerCode.OFFLINE, f"It is {presence.text}.")
    if (why := context.declined.get(worker.id)) is not None:
        return eligibility(worker, WorkerCode.DECLINED, f"It returned its work: {why}")
    if worker.id in context.in_use:
        text = presence.text if presence.state is MachineState.IN_USE else context.in_use[worker.id]
        return eligibility(worker, WorkerCode.IN_USE, f"It is {text}.")
    if worker.requested is not None:
        sentence = f"It is about to change to “{worker.requested.status}” and gets no more work."
        return eligibility(worker, WorkerCode.LEAVING, sentence)
    assigned = context.task_of_worker.get(worker.id)
    if assigned is None and (why := context.trouble.get(worker.id)) is not None:
        return eligibility(worker, WorkerCode.TRIAL, f"It gets work only on trial. {why}")
    if assigned is None:
        return eligibility(worker, WorkerCode.FREE, "It is free.")
    if assigned[0].job == job.id:
        return eligibility(
            worker, WorkerCode.RUNNING, f"It is working on “{assigned[1]}” of this job."
        )
    return eligibility(worker, WorkerCode.BUSY, f"It is working on “{assigned[1]}” of another job.")


def tag_name(tag: TagId | None, context: FarmContext) -> str:
    """Return the name of a tag."""
    return "" if tag is None else context.tags.get(tag, "(deleted)")


def eligibility(worker: Worker, code: WorkerCode, sentence: str) -> WorkerEligibility:
    """Return what is said about a worker."""
    return WorkerEligibility(id=worker.id, name=worker.name, code=code, sentence=sentence)


def memory_text(mib: int) -> str:
    """Return a size of main memory."""
    return f"{mib / 1024:.0f} GB"


def work_of(task_type: str) -> str:
    """Return what machines do with a job's tasks of a type, to follow "can"."""
    return "render frames" if task_type == BLENDER_TASK_TYPE else f"run “{task_type}” steps"


# --- Say what no machine of the farm has, although a job needs it, and what helps.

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


def no_suitable_worker(
    job: Job, task_type: str, context: FarmContext, workers: tuple[WorkerEligibility, ...]
) -> Reason:
    """Return what the most suitable worker lacks; `workers` begins with it."""
    code = PERMANENT_OBSTACLES[workers[0].code]
    match code:
        case Code.NO_TYPE if task_type == BLENDER_TASK_TYPE and not any(
            one.blenders for one in context.workers
        ):
            sentence = f"No machine can {work_of(task_type)}: no working Blender was found yet."
            remedy = _how_to_get_blender(job)
        case Code.NO_TYPE:
            sentence = f"No machine can {work_of(task_type)}."
            remedy = "Install the program they need on a machine, then restart flamenco-p2p."
        case Code.NO_TAG:
            tag = job.spec.worker_tag
            sentence = f"No machine that can run it has the tag “{tag_name(tag, context)}”."
            remedy = "Give a machine this tag, or remove the tag from the job."
        case Code.NO_FILES:
            sentence = (
                "The job's files must be copied, but no machine that can run it copies files."
            )
            remedy = "Start flamenco-p2p on a machine with Blender: it copies files."
        case Code.NO_BLENDER:
            sentence, remedy = _missing_blender(job)
        case Code.NO_DEVICE:
            suitable = next(one for one in context.workers if one.id == workers[0].id)
            sentence, remedy = _missing_device(job, suitable)
        case Code.NO_MEMORY:
            size = memory_text(job.spec.device.memory_over_mib)
            sentence = f"Its frames need more than {size} of memory, and no machine has that."
            remedy = "Start flamenco-p2p on a machine with more memory, or simplify the scene."
        case Code.NO_VARIABLE:
            suitable = next(one for one in context.workers if one.id == workers[0].id)
            name = context.missing_variables[task_type, suitable.platform][0]
            sentence = f"{workers[0].sentence} The job needs it to {work_of(task_type)}."
            remedy = (
                f"Set it with `flamenco-p2p variables set {name} --{suitable.platform} VALUE`, or "
                "start flamenco-p2p on a machine whose system has a value."
            )
        case Code.ALL_BLOCKED:
            sentence = f"All machines that can {work_of(task_type)} of this job failed too often."
            remedy = "Look at the job's errors, fix the cause, then clear its blocklist."
        case _:
            name, why = workers[0].name, context.declined[workers[0].id]
            sentence = f"All machines that can run it returned its work. {name}: {why}"
            remedy = "They will try again in a few minutes."
    return Reason(code=code, sentence=sentence, remedy=remedy, workers=workers)


def _missing_blender(job: Job) -> tuple[str, str]:
    """Return which Blender no worker has, and what helps."""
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
    """Return which device no worker has, and what helps. `suitable`: the most suitable worker."""
    need = job.spec.device
    if features := lacking_features(job.spec, suitable.blenders):
        return (
            f"The scene uses {feature_names(features)}, and no machine has a Blender with it.",
            f"Install {_required_blender(job)} from blender.org on a machine, then "
            "restart flamenco-p2p there.",
        )
    if need.platform and not need.gpu and not need.eevee:
        return (
            f"The scene's add-ons only run on {platform_name(job)}, and no such machine fits.",
            "Start flamenco-p2p on a machine with that system.",
        )
    if not need.gpu or need.cpu_allowed:
        return (
            "No machine that can run it can draw, which EEVEE needs.",
            "Install a graphics driver on a machine, then restart the machine.",
        )
    if need.larger_than_mib:
        size = f"{need.larger_than_mib / 1024:.0f} GB"
        sentence = f"The scene needs a graphics card with more than {size}, and no machine has one."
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
