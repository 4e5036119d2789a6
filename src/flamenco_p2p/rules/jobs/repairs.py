"""Decide how a job can go on after a failure, without an edit of its scene.

A repair is a change of the job that one click makes. A failed job may have a repair for its error.
A waiting job has a repair if no machine can render it as it is, but an online machine could after
the change.
"""

import re
from collections.abc import Collection
from typing import Final, NamedTuple

from msgspec import UNSET, structs

from flamenco_p2p.common.notices import Notice, errors, warnings
from flamenco_p2p.farm.devices import DENOISER, OPTIX_DENOISER, DeviceNeed, Drawing
from flamenco_p2p.farm.job_reports import Repair, RepairKind
from flamenco_p2p.farm.jobs import Job, Overrides
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.errors import MEMORY_ERRORS, needs_new_file
from flamenco_p2p.rules.jobs.scheduling import can_render

_LABELS: Final = {
    RepairKind.AGAIN: "Look for the file again",
    RepairKind.BLENDER: "Render the rest with another Blender",
    RepairKind.CAMERA: "Use the camera “{camera}”",
    RepairKind.COPY: "Copy and go on",
    RepairKind.CPU: "Render on CPUs",
    RepairKind.DENOISER: "Render without denoising",
    RepairKind.MEMORY: "Render with smaller textures",
    RepairKind.OTHER_DENOISER: "Use OpenImageDenoise",
    RepairKind.SAMPLES: "Render with half the samples",
}
_CYCLES_WANTED_CARD: Final = (
    errors.NO_CARD, errors.NO_OSL_CARD, errors.CARD_TOO_SMALL, errors.USED_CARD,
)  # fmt: skip
"""With these errors, a worker has seen that Cycles was set to a graphics card."""
# For each repair, this lists the errors that it may fix. The best repair comes first.
_ERRORS: Final = {
    RepairKind.COPY: (errors.NOT_COPIED,),
    RepairKind.CAMERA: (errors.NO_CAMERA,),
    RepairKind.DENOISER: (errors.NO_DENOISER,),
    RepairKind.OTHER_DENOISER: (errors.NO_OPTIX,),
    RepairKind.CPU: (*_CYCLES_WANTED_CARD, errors.CARD_FAILED),
    RepairKind.MEMORY: MEMORY_ERRORS,
    RepairKind.SAMPLES: (errors.TIME_LIMIT,),
    RepairKind.AGAIN: (errors.MISSING_FILE,),
}
_TEXTURE_LIMIT: Final = "cycles.texture_limit_render"
# Each time memory runs out, the next smaller size is offered.
_TEXTURE_SIZES: Final = (2048, 1024, 512)
_SAMPLE_PROPERTIES: Final = ("cycles.samples", "eevee.taa_render_samples")
_SAMPLES: Final = re.compile(r"([0-9]+) ?(%?)")
_SENTENCES: Final = {
    RepairKind.BLENDER: "No available machine has the Blender from which its other frames come.",
    RepairKind.CPU: "The scene is set to GPU Compute, and no available machine has a suitable "
    "graphics card.",
    RepairKind.OTHER_DENOISER: "The scene is set to the OptiX denoiser, and no available machine "
    "has a graphics card with OptiX.",
    RepairKind.DENOISER: "The scene is denoised, and no available machine has a Blender that can "
    "do it.",
}
_ONLY_SOFTWARE: Final = (
    "The available machines would draw the scene with their processors, which is far slower than "
    "a graphics card."
)
_LACKED_DENOISERS: Final = {
    RepairKind.DENOISER: (DENOISER, OPTIX_DENOISER),
    RepairKind.OTHER_DENOISER: (OPTIX_DENOISER,),
}
_ABSENT: Final = (WorkerStatus.OFFLINE, WorkerStatus.ERROR)
_END_OF_SENTENCE: Final = re.compile(r"(?<=[.!?])\s+(?=[A-Z“])")


class Obstacle(NamedTuple):
    """Why a job waits until a person acts, and the repair that the person can choose."""

    sentence: str
    repair: Repair


def first_sentence(error: Notice | str) -> str:
    return _END_OF_SENTENCE.split(str(error), maxsplit=1)[0]


def repair_kinds(error: Notice) -> tuple[RepairKind, ...]:
    """Return the repairs that may fix an error without a new file, the best first."""
    kinds = (kind for kind, codes in _ERRORS.items() if error.concerns(*codes))
    stays_missing = error.concerns(errors.CANNOT_START, errors.FORBIDDEN_NAME)
    return tuple(kind for kind in kinds if kind is not RepairKind.AGAIN or not stays_missing)


def is_copy_settled(error: Notice, job: Job) -> bool:
    """Return whether a job's lack of a file is past: the job that goes on for it dismisses it."""
    return job.dismissed and error.concerns(*_ERRORS[RepairKind.COPY])


def repair_of_failure(error: Notice, job: Job) -> Repair | None:
    """Return the best repair for a job's error that would still change something, or None."""
    if is_copy_settled(error, job):
        return None
    for kind in repair_kinds(error):
        overrides = overrides_of(kind, job)
        needs_overrides = kind not in (RepairKind.AGAIN, RepairKind.COPY, RepairKind.CPU)
        if needs_overrides and overrides.items() <= job.spec.overrides.items():
            continue
        if kind is RepairKind.CPU and not _would_leave_cards(error, job):
            continue
        if kind is RepairKind.AGAIN and job.spec.checkout and needs_new_file(error):
            continue  # The job has its own copies of the files, so looking again finds nothing new.
        return Repair(kind=kind, label=_LABELS[kind].format(camera=overrides.get("camera")))
    return None


def _would_leave_cards(error: Notice, job: Job) -> bool:
    """Return whether allowing processors would change how a job renders.

    Only Cycles that is set to a graphics card can move to the processor.
    """
    need = job.spec.overridden_device
    if need.cpu_allowed:
        return False
    # If the farm has read the scene, `need` names at least its render engine. An unread scene may
    # be set to a graphics card.
    is_scene_known = need.eevee or bool(need.features)
    return need.gpu or not is_scene_known or error.concerns(*_CYCLES_WANTED_CARD)


def overrides_of(kind: RepairKind, job: Job) -> Overrides:
    """Return the overrides that a repair adds to those of the job."""
    # One of the job's warnings names a camera that the scene has, but has not made active.
    if kind is RepairKind.CAMERA:
        unchosen = (one.values for one in job.warnings if one.code == warnings.CAMERA_TO_CHOOSE)
        return next(({"camera": str(one["camera"])} for one in unchosen if "camera" in one), {})
    if kind is RepairKind.DENOISER:
        return {"cycles.use_denoising": False}
    if kind is RepairKind.OTHER_DENOISER:
        return {"cycles.denoiser": DENOISER}
    engine = str(job.spec.overrides.get("engine") or job.spec.metadata.get("engine", "")).upper()
    if kind is RepairKind.SAMPLES and _has_scene(job) and "WORKBENCH" not in engine:
        return _half_the_samples(job.spec.overrides)
    if kind is RepairKind.MEMORY and _has_scene(job) and engine in ("", "CYCLES"):
        return _smaller_textures(job.spec.overrides)
    return {}


def _has_scene(job: Job) -> bool:
    return job.spec.blender is not None or b".blend" in job.spec.settings.lower()


def _half_the_samples(overrides: Overrides) -> Overrides:
    # If the job overrides a sample property of Blender directly, that override is halved, as it
    # could undo the override `samples`.
    name = next((one for one in _SAMPLE_PROPERTIES if one in overrides), "samples")
    found = _SAMPLES.fullmatch(str(overrides.get(name, "100%")))
    if found is None or not (half := int(found[1]) // 2):
        return {}
    return {name: f"{half}%" if found[2] else half}


def _smaller_textures(overrides: Overrides) -> Overrides:
    limit = str(overrides.get(_TEXTURE_LIMIT, ""))
    sizes = [size for size in _TEXTURE_SIZES if not limit.isdecimal() or size < int(limit)]
    return {"render.use_simplify": True, _TEXTURE_LIMIT: str(sizes[0])} if sizes else {}


def obstacle(job: Job, workers: Collection[Worker]) -> Obstacle | None:
    """Return why no machine that is online can render a waiting job, if a repair changes that."""
    online = [one for one in workers if one.status not in _ABSENT]
    if any(can_render(job, one) for one in online):
        return None
    for kind in _SENTENCES:
        changed = _repaired(job, kind, workers)
        if changed != job and any(can_render(changed, one) for one in online):
            is_drawn = kind is RepairKind.CPU and not job.spec.device.gpu
            sentence = _ONLY_SOFTWARE if is_drawn else _SENTENCES[kind]
            return Obstacle(sentence, Repair(kind=kind, label=_LABELS[kind]))
    return None


def _repaired(job: Job, kind: RepairKind, workers: Collection[Worker]) -> Job:
    device = job.spec.device
    if kind is RepairKind.BLENDER:
        return job.with_choice(None)
    if kind is RepairKind.OTHER_DENOISER and not _has_denoiser(workers):
        return job
    if kind in _LACKED_DENOISERS:
        features = tuple(one for one in device.features if one not in _LACKED_DENOISERS[kind])
        return job.with_device(structs.replace(device, features=features))
    if device.wants_card and _has_cards(workers, device):
        return job.with_device(structs.replace(device, cpu_allowed=True))
    return job


def _has_denoiser(workers: Collection[Worker]) -> bool:
    """Return whether any Blender may have OpenImageDenoise; Linux distributions often omit it."""
    blenders = [one for worker in workers for one in worker.blenders]
    return any(not one.devices or DENOISER not in one.devices.missing_features for one in blenders)


def _has_cards(workers: Collection[Worker], need: DeviceNeed) -> bool:
    """Return whether any machine has a suitable graphics card.

    Without one, no repair is needed: the farm soon allows processors by itself.
    """
    blenders = [one for worker in workers for one in worker.blenders]
    known = [one.devices for one in blenders if one.devices is not UNSET]
    return any(one.cards if need.gpu else one.eevee is Drawing.GPU for one in known)
