"""Decide for which tasks Cycles may keep its prepared scene, and tell people the time saved.

The plan tells a Blender how many frames it can expect. Only the Blender knows whether keeping its
scene is safe, and what preparing the scene costs (`in_blender/kept_scene`).
"""

from collections.abc import Iterable

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices.jobs import KEPT_SCENE
from flamenco_p2p.common.text import count_noun
from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.kept_scenes import SceneOrder, SceneReport
from flamenco_p2p.rules.frames.holds import JOB_TYPES, first_epoch


def scene_order(job: Job, epochs: Iterable[int], blenders: int) -> SceneOrder | None:
    """Return the permission to keep the prepared scene between frames; None if there is none.

    `epochs` count the assigned tasks' requeues, as a frame that is rendered again gets a new scene.
    `blenders` is the number of Blenders that work on the job.
    """
    is_chosen = any(name.endswith("use_persistent_data") for name in job.spec.overrides)
    if is_chosen or job.spec.type not in JOB_TYPES or job.hold_finding is HoldFinding.DIFFERS:
        return None
    if max(epochs) > (first := first_epoch(job.requeued, job.restarted)):
        return None
    frames_ahead = (job.steps_total - job.steps_done) // max(1, blenders)
    return SceneOrder(round=f"{job.id.hex()}-{first}", frames_ahead=frames_ahead)


def kept_scene_notice(total: SceneReport) -> Notice:
    """Return what a job says about the frames that were rendered from a kept scene."""
    frame_s = total.saved_s / total.frames
    seconds = f"{frame_s:.0f}" if frame_s >= 10 else f"{frame_s:.2g}"
    return Notice(KEPT_SCENE, {"frames": count_noun(total.frames, "frame"), "seconds": seconds})
