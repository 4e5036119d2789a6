"""Explain what stops a single worker from running a task, permanent obstacles first.

`scheduling.obstacle` decides whether it suits the task at all, as it does for the dispatch.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec import UNSET, Struct, structs

from flamenco_p2p.farm.blender_features import feature_names
from flamenco_p2p.farm.ids import TagId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Reason, WorkerCode, WorkerEligibility
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.farm.workers import MachinePresence, MachineState, Worker
from flamenco_p2p.rules.jobs.blender_needs import lacking_features, memory_fits, version_fits
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, obstacle
from flamenco_p2p.rules.workers.presence import presence_of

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
