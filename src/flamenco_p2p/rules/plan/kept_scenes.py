"""Decide for which tasks Cycles may keep its prepared scene, and tell people the time saved.

The plan tells a Blender how many frames it can expect. Only the Blender knows whether keeping its
scene is safe, and what preparing the scene costs (`in_blender/kept_scene`).
"""

import math
from collections.abc import Iterable

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices.jobs import KEPT_SCENE
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.rules.frames.holds import JOB_TYPES, first_epoch
from flamenco_p2p.rules.plan.runs import BlenderId, Runs


def scene_order(job: Job, epochs: Iterable[int], frames_ahead: int) -> SceneOrder | None:
    """Return the permission to keep the prepared scene between frames; None if there is none.

    `epochs` count the assigned tasks' requeues, as a frame that is rendered again gets a new scene.
    """
    is_chosen = any(name.endswith("use_persistent_data") for name in job.spec.overrides)
    if is_chosen or job.spec.type not in JOB_TYPES or job.hold_finding is HoldFinding.DIFFERS:
        return None
    if max(epochs) > (first := first_epoch(job.requeued, job.restarted)):
        return None
    return SceneOrder(round=f"{job.id.hex()}-{first}", frames_ahead=frames_ahead)


def tasks_ahead(runs: Runs, blender: BlenderId, taken: int, waiting: int, now_s: float) -> int:
    """Return how many `waiting` tasks a Blender can count on after those that it has just `taken`.

    A Blender checks its scene when it expects no more. If it gets none although it has expected
    some, its unchecked frames are rendered again, so the others are assumed to take much.
    """
    own = runs.by_blender.get(blender)
    others = [run for run in runs.by_blender.values() if run.is_present and run is not own]
    for run in others:
        lead_s = max(0.0, own.delay_s(now_s) - run.delay_s(now_s)) if own is not None else 0.0
        pace = runs.pace_of(run)
        waiting -= taken + (math.ceil(lead_s / pace.task_s) if pace and pace.task_s else 0)
    return max(0, math.ceil(waiting / (len(others) + 1)))


def kept_scene_notice(total: SceneReport) -> Notice:
    """Return what a job says about the frames that were rendered from a kept scene."""
    frame_s = total.saved_s / total.frames
    seconds = f"{frame_s:.0f}" if frame_s >= 10 else f"{frame_s:.2g}"
    return Notice(KEPT_SCENE, {"frames": count_noun(total.frames, "frame"), "seconds": seconds})
