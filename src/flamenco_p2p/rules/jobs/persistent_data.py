"""Decide when a frame is compared with and without Cycles' Persistent Data, and word the gain.

With that setting, Cycles keeps the prepared scene from frame to frame, but does not refresh all of
it. So the farm only offers it, and only where a frame of the scene had the same pixels both ways.
"""

from __future__ import annotations

import hashlib
from collections.abc import Mapping, Sequence
from functools import lru_cache
from typing import Final

import msgspec

from flamenco_p2p.farm.job_reports import JobState, Preparation, SpeedUp
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.frames.overrides import describe_overrides
from flamenco_p2p.rules.jobs.job_summary import job_state
from flamenco_p2p.rules.jobs.scheduling import is_schedulable

OVERRIDE: Final = "render.use_persistent_data"

LEAST_GAIN: Final = 1.3
"""Less than this may be an error of the measurement."""

_LEAST_SHARE: Final = 1 / 3  # of a frame's time that went into preparing it
_LEAST_SAVING_S: Final = 60.0
_SAVING_PER_COST: Final = 10
_TASKS_BEFORE: Final = 6  # test frames and the first frames never wait for a comparison
_RESTING: Final = (JobState.APPROVAL, JobState.DONE)


def cost_s(frame_s: float, starting_s: float) -> float:
    """Return how long a comparison takes: three frames, and two starts of Blender."""
    return 3 * frame_s + 2 * starting_s


def _saving_s(samples: Sequence[Preparation], frames: int) -> float:
    """Return the most that these frames could save; 0 if that is negligible."""
    least = min(samples, key=lambda one: one.preparing_s)  # the machine may have stalled once
    saving_s = frames * least.preparing_s
    is_large = least.preparing_s >= _LEAST_SHARE * least.frame_s and saving_s >= _LEAST_SAVING_S
    return saving_s if is_large else 0.0


def is_worth_a_delay(job: Job, samples: Sequence[Preparation], starting_s: float) -> bool:
    """Return whether a comparison comes before the job's next frames.

    `samples`: of its latest frames. `starting_s`: how long Blender takes to open its file.
    """
    if not is_schedulable(job) or job.tally.done < _TASKS_BEFORE:
        return False
    if all(one.is_first for one in samples):  # such frames also load Cycles itself
        return False
    saving_s = _saving_s(samples, job.steps_total - job.steps_done)
    frame_s = max(one.frame_s for one in samples)
    return saving_s > _SAVING_PER_COST * cost_s(frame_s, starting_s)


def is_worth_idle_time(job: Job, samples: Sequence[Preparation]) -> bool:
    """Return whether an idle machine compares: for the rest of the job, or for the next one."""
    return job_state(job, 0) in _RESTING and _saving_s(samples, job.steps_total) > 0


def scene_key(job: Job) -> str:
    """Return a text that is equal for jobs that render the same scene of the same files.

    "" if the job's files are not copied: then they may change at any time.
    """
    if job.spec.checkout is None:
        return ""
    others = {name: value for name, value in job.spec.overrides.items() if name != OVERRIDE}
    files = job.spec.checkout.manifest.sha
    return _key(job.spec.settings, files, job.spec.type, describe_overrides(others))


@lru_cache(1024)
def _key(settings: bytes, *more: str) -> str:
    values = msgspec.json.decode(settings)
    scene = [values.get(name) for name in ("blendfile", "scene", "scene_library")]
    return hashlib.sha256(repr((scene, more)).encode()).hexdigest()[:32]


def speed_up(job: Job, gains: Mapping[str, float]) -> SpeedUp | None:
    """Return what Persistent Data gains in a job, if that is known. `gains`: by `scene_key`."""
    gain = gains.get(scene_key(job), 0.0) if gains else 0.0
    chosen = job.spec.overrides.get(OVERRIDE)
    if gain < LEAST_GAIN or (chosen is not None and not chosen):
        return None
    factor = round(gain, 1) if gain < 2 else round(2 * gain) / 2 if gain < 3 else round(gain)
    gains_text = f"{'are' if chosen else 'would be'} about {factor:g} times as fast"
    sentence = f"With Persistent Data, frames {gains_text}, except each machine's first."
    return SpeedUp(factor=factor, sentence=sentence, is_used=bool(chosen))
