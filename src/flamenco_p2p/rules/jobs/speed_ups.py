"""Decide which faster settings a job offers, and when to compare a frame for Persistent Data.

With Persistent Data, Cycles keeps the prepared scene from frame to frame, but does not refresh all
of it; and a graphics card denoises slightly differently. So the farm only offers these settings.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

import msgspec

from flamenco_p2p.common.jobs.scene_warnings import (
    GPU_DENOISING_KIND,
    GPU_DENOISING_OVERRIDE,
    is_solved,
)
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.farm.job_reports import JobState, JobSummary, Preparation, SpeedUp
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.frames.overrides import describe_overrides
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.scheduling import is_schedulable


class Setting(NamedTuple):
    """A setting of Blender that may make frames faster, and that the farm can offer."""

    override: str
    name: str
    label: str  # The text of the button that switches the setting on.
    place: str  # Where the setting is found in Blender.


PERSISTENT_DATA: Final = Setting(
    "render.use_persistent_data", "Persistent Data", "Use Persistent Data",
    "Performance > Final Render",
)  # fmt: skip
GPU_DENOISING: Final = Setting(
    GPU_DENOISING_OVERRIDE, "Denoise on GPU", "Denoise on GPU", "Sampling > Render > Denoise"
)

LEAST_GAIN: Final = 1.3
"""A smaller speed-up factor than this may be an error of the measurement."""

# Frames are compared at these places, given as shares of a job's tasks. Frames far from the first
# show best what Cycles fails to refresh.
_BEFORE_OFFER: Final = (0.5,)
_AFTER_CLICK: Final = (0.95, 0.25, 0.75)

# Persistent Data is only tried if preparing the scene takes this share of a frame's time.
_LEAST_SHARE: Final = 1 / 3
_LEAST_SAVING_S: Final = 60.0
_SAVING_PER_COST: Final = 10
# Trying a setting may only delay a job after this many tasks, so its first frames come quickly.
_TASKS_BEFORE: Final = 6
_RESTING: Final = (JobState.APPROVAL, JobState.DONE)


def places(job: Job, gain: float | None) -> tuple[float, ...]:
    """Return when to render a frame with and without Persistent Data, as shares of the tasks.

    `gain` is the measured speed-up factor, or None before the first comparison.
    """
    chosen = job.spec.overrides.get(PERSISTENT_DATA.override)
    if gain is None:
        return _BEFORE_OFFER if chosen is None else ()
    return _AFTER_CLICK if chosen and gain >= LEAST_GAIN else ()


def cost_s(frame_s: float, starting_s: float) -> float:
    """Return how long it takes to try a faster setting: three frames, and two starts of Blender."""
    return 3 * frame_s + 2 * starting_s


def _saving_s(samples: Sequence[Preparation], frames: int) -> float:
    """Return the most seconds that Persistent Data could save in this many frames; 0 if tiny."""
    # The shortest time counts, as the machine may have stalled once.
    least = min(samples, key=lambda one: one.preparing_s)
    saving_s = frames * least.preparing_s
    is_large = least.preparing_s >= _LEAST_SHARE * least.frame_s and saving_s >= _LEAST_SAVING_S
    return saving_s if is_large else 0.0


def is_worth_a_delay(job: Job, samples: Sequence[Preparation], starting_s: float) -> bool:
    """Return whether a comparison could save enough to delay the job's next frames for it.

    `samples` are the times of the job's latest frames. `starting_s` is how long Blender takes to
    open the job's file.
    """
    if not is_schedulable(job) or job.tally.done < _TASKS_BEFORE:
        return False
    # The time of a Blender's first frame is misleading, as it includes loading Cycles itself.
    if all(one.is_first for one in samples):
        return False
    saving_s = _saving_s(samples, job.steps_total - job.steps_done)
    frame_s = max(one.frame_s for one in samples)
    return saving_s > _SAVING_PER_COST * cost_s(frame_s, starting_s)


def is_worth_idle_time(job: Job, samples: Sequence[Preparation]) -> bool:
    """Return whether an idle machine should run a comparison, for this job or the next one."""
    return job_state(job, 0) in _RESTING and _saving_s(samples, job.steps_total) > 0


def scene_key(job: Job) -> str:
    """Return the key under which a measured gain is shared by jobs of the same scene and files.

    The key is "" if the job's files are not copied, as they may then change at any time.
    """
    if job.spec.checkout is None:
        return ""
    offered = PERSISTENT_DATA.override, GPU_DENOISING.override
    others = {name: value for name, value in job.spec.overrides.items() if name not in offered}
    more = job.spec.checkout.manifest.sha, job.spec.type, describe_overrides(others)
    return _key(job.spec.settings, *more)


@lru_cache(1024)
def _key(settings: bytes, *more: str) -> str:
    values = msgspec.json.decode(settings)
    scene = [values.get(name) for name in ("blendfile", "scene", "scene_library")]
    return hashlib.sha256(repr((scene, more)).encode()).hexdigest()[:32]


def with_speed_up(summary: JobSummary, job: Job, gains: Mapping[str, float]) -> JobSummary:
    """Add the offer of Persistent Data to a job's summary.

    `gains` has the measured speed-up factors by `scene_key`; 0 means that the pixels differ.
    """
    found = _speed_up(job, gains.get(scene_key(job))) if gains else None
    return msgspec.structs.replace(summary, speed_up=found) if found else summary


def _speed_up(job: Job, gain: float | None) -> SpeedUp | None:
    chosen = job.spec.overrides.get(PERSISTENT_DATA.override)
    if gain == 0 and chosen:
        sentence = "A frame of this scene has other pixels with Persistent Data."
        return SpeedUp(factor=0, sentence=sentence, is_used=True)
    if gain is None or gain < LEAST_GAIN or (chosen is not None and not chosen):
        return None
    factor = round(gain, 1) if gain < 2 else round(2 * gain) / 2 if gain < 3 else round(gain)
    gains_text = f"{'are' if chosen else 'would be'} about {factor:g} times as fast"
    sentence = f"With Persistent Data, frames {gains_text}, except each machine's first."
    return SpeedUp(factor=factor, sentence=sentence, is_used=bool(chosen))


def offers_gpu_denoising(job: Job) -> bool:
    """Return whether the processor denoises for a card, and no override has decided about that."""
    is_found = any(one.code == warnings.PROCESSOR_DENOISES for one in job.warnings)
    return is_found and not is_solved(GPU_DENOISING_KIND, overridden=job.spec.overrides)
