"""Decide when to compare a frame with and without a faster setting, and word the gain.

With Persistent Data, Cycles keeps the prepared scene from frame to frame, but does not refresh all
of it; and a graphics card denoises slightly differently. So the farm only offers these settings.
"""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Mapping, Sequence
from functools import lru_cache
from operator import attrgetter
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p.farm.job_reports import JobState, JobSummary, Preparation, SpeedUp
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.frames.overrides import describe_overrides
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.scheduling import is_schedulable


class Setting(NamedTuple):
    """A setting of Blender that may make frames faster, and that the farm can offer.

    `phase_s` returns the part of a frame's time that the setting can shorten. With `keeps_pixels`,
    the setting is only of use if the pixels stay the same.
    """

    override: str
    name: str
    label: str  # The text of the button that switches the setting on.
    field: str  # The field of `JobSummary` that holds the offer.
    place: str  # Where the setting is found in Blender.
    caveat: str
    phase_s: Callable[[Preparation], float]
    keeps_pixels: bool


PERSISTENT_DATA: Final = Setting(
    "render.use_persistent_data", "Persistent Data", "Use Persistent Data", "speed_up",
    "Performance > Final Render", "except each machine's first", attrgetter("preparing_s"),
    keeps_pixels=True,
)  # fmt: skip
GPU_DENOISING: Final = Setting(
    "cycles.denoising_use_gpu", "Denoise on GPU", "Denoise on GPU", "gpu_denoising",
    "Sampling > Render > Denoise", "with very slightly different pixels",
    attrgetter("denoising_s"), keeps_pixels=False,
)  # fmt: skip
SETTINGS: Final = {one.override: one for one in (PERSISTENT_DATA, GPU_DENOISING)}

LEAST_GAIN: Final = 1.3
"""A smaller speed-up factor than this may be an error of the measurement."""

# Frames are compared at these places, given as shares of a job's tasks. Frames far from the first
# show best what Cycles fails to refresh.
_BEFORE_OFFER: Final = (0.5,)
_AFTER_CLICK: Final = (0.95, 0.25, 0.75)

# A setting is only tried if the work that it can shorten takes this share of a frame's time.
_LEAST_SHARE: Final = 1 / 3
_LEAST_SAVING_S: Final = 60.0
_SAVING_PER_COST: Final = 10
# Trying a setting may only delay a job after this many tasks, so its first frames come quickly.
_TASKS_BEFORE: Final = 6
_RESTING: Final = (JobState.APPROVAL, JobState.DONE)


def places(job: Job, setting: Setting, gain: float | None) -> tuple[float, ...]:
    """Return when to render a frame with and without a setting, as shares of the job's tasks.

    `gain` is the measured speed-up factor, or None before the first comparison.
    """
    chosen = job.spec.overrides.get(setting.override)
    if gain is None:
        return _BEFORE_OFFER if chosen is None else ()
    return _AFTER_CLICK if chosen and setting.keeps_pixels and gain >= LEAST_GAIN else ()


def cost_s(frame_s: float, starting_s: float) -> float:
    """Return how long it takes to try a faster setting: three frames, and two starts of Blender."""
    return 3 * frame_s + 2 * starting_s


def _saving_s(setting: Setting, samples: Sequence[Preparation], frames: int) -> float:
    """Return the most seconds that a setting could save in this many frames; 0 if tiny."""
    # The shortest time counts, as the machine may have stalled once.
    least = min(samples, key=setting.phase_s)
    phase_s = setting.phase_s(least)
    is_large = phase_s >= _LEAST_SHARE * least.frame_s and frames * phase_s >= _LEAST_SAVING_S
    return frames * phase_s if is_large else 0.0


def is_worth_a_delay(
    job: Job, setting: Setting, samples: Sequence[Preparation], starting_s: float
) -> bool:
    """Return whether a comparison could save enough to delay the job's next frames for it.

    `samples` are the times of the job's latest frames. `starting_s` is how long Blender takes to
    open the job's file.
    """
    if not is_schedulable(job) or job.tally.done < _TASKS_BEFORE:
        return False
    # The time of a Blender's first frame is misleading, as it includes loading Cycles itself.
    if all(one.is_first for one in samples):
        return False
    saving_s = _saving_s(setting, samples, job.steps_total - job.steps_done)
    frame_s = max(one.frame_s for one in samples)
    return saving_s > _SAVING_PER_COST * cost_s(frame_s, starting_s)


def is_worth_idle_time(job: Job, setting: Setting, samples: Sequence[Preparation]) -> bool:
    """Return whether an idle machine should run a comparison, for this job or the next one."""
    return job_state(job, 0) in _RESTING and _saving_s(setting, samples, job.steps_total) > 0


def scene_key(job: Job, setting: Setting) -> str:
    """Return the key under which a measured gain is shared by jobs of the same scene and files.

    The key is "" if the job's files are not copied, as they may then change at any time.
    """
    if job.spec.checkout is None:
        return ""
    others = {name: value for name, value in job.spec.overrides.items() if name not in SETTINGS}
    more = job.spec.checkout.manifest.sha, job.spec.type, describe_overrides(others)
    # The key for Persistent Data names no setting, to stay as older members know it.
    own = () if setting is PERSISTENT_DATA else (setting.override,)
    return _key(job.spec.settings, *more, *own)


@lru_cache(1024)
def _key(settings: bytes, *more: str) -> str:
    values = msgspec.json.decode(settings)
    scene = [values.get(name) for name in ("blendfile", "scene", "scene_library")]
    return hashlib.sha256(repr((scene, more)).encode()).hexdigest()[:32]


def with_speed_ups(summary: JobSummary, job: Job, gains: Mapping[str, float]) -> JobSummary:
    """Add the offers of faster settings to a job's summary.

    `gains` has the measured speed-up factors by `scene_key`; 0 means that the pixels differ.
    """
    for setting in SETTINGS.values() if gains else ():
        if found := _speed_up(job, setting, gains.get(scene_key(job, setting))):
            summary = msgspec.structs.replace(summary, **{setting.field: found})
    return summary


def speed_ups(summary: JobSummary) -> dict[Setting, SpeedUp]:
    return {one: found for one in SETTINGS.values() if (found := getattr(summary, one.field))}


def _speed_up(job: Job, setting: Setting, gain: float | None) -> SpeedUp | None:
    chosen = job.spec.overrides.get(setting.override)
    if gain == 0 and chosen:
        sentence = f"A frame of this scene has other pixels with {setting.name}."
        return SpeedUp(factor=0, sentence=sentence, is_used=True)
    if gain is None or gain < LEAST_GAIN or (chosen is not None and not chosen):
        return None
    factor = round(gain, 1) if gain < 2 else round(2 * gain) / 2 if gain < 3 else round(gain)
    gains_text = f"{'are' if chosen else 'would be'} about {factor:g} times as fast"
    sentence = f"With {setting.name}, frames {gains_text}, {setting.caveat}."
    return SpeedUp(factor=factor, sentence=sentence, is_used=bool(chosen))
