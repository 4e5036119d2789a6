"""Explain what keeps one worker from a task, and what the farm lacks if no worker suits the task.

An obstacle is either permanent (task type, tag, Blender, blocklist, an earlier failure) or
temporary (asleep, busy).
"""

from typing import Final

from msgspec import UNSET

from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.devices import OPTIX_DENOISER, Drawing, feature_names
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import Code, Reason, WorkerCode, WorkerEligibility
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.workers import MachineState, Worker
from flamenco_p2p.rules.jobs.blender_needs import lacking_features, memory_fits, version_fits
from flamenco_p2p.rules.jobs.scheduling import BLENDER_TASK_TYPE, obstacle
from flamenco_p2p.rules.jobs.waiting_facts import FarmContext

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
    """Return which device or memory a worker lacks, given that its Blender version fits."""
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
        return WorkerCode.ASLEEP, f"It is {asleep_text(worker.id, context)}."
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


def no_suitable_worker(
    job: Job, task_type: str, context: FarmContext, best: WorkerEligibility
) -> Reason:
    """Return why no worker suits a task, by what even the most suitable worker, `best`, lacks."""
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
    """Return a phrase for running tasks of a type, such as "render frames", to follow "can"."""
    return "render frames" if task_type == BLENDER_TASK_TYPE else f"run “{task_type}” steps"


def asleep_text(worker: WorkerId, context: FarmContext) -> str:
    return f"asleep until {wakes.text}" if (wakes := context.wakes.get(worker)) else "asleep"
