"""Chooses the job that the panel shows, the button that fixes a job, and the jobs to replace."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import PurePath

from flamenco_p2p.common.frames.keys import is_later_save, is_same_shot
from flamenco_p2p.common.jobs.new_job import SCRIPT_JOB_TYPE, NewJob

from .answers import Job
from .frames import frames_of
from .growing_image import IMAGE_JOB_TYPE

PAUSE, RESUME, CANCEL = "paused", "queued", "cancel-requested"
REQUEUE, ALLOW_CPU, DISMISS, REPAIR = "requeueing", "allow-cpu", "dismiss", "repair"
_CHANGES = {
    REPAIR: REPAIR, ALLOW_CPU: ALLOW_CPU, "continue": "continue", "retry": REQUEUE,
    "requeue": REQUEUE, "resume": RESUME, "approve": RESUME,
}  # fmt: skip


def remedy_for(job: Job) -> str:
    """Return the request for the action that the farm suggests; "" if it has no button."""
    return _CHANGES.get(job.action.kind, "")


def newest_job(jobs: Sequence[Job], blendfile: str, scene: str) -> Job | None:
    """Return the job of a scene to which a faster setting applies.

    Earlier jobs do not count, since the scene may have changed after them.
    """
    return next((one for one in jobs if is_of_scene(one, blendfile, scene)), None)


def is_of_scene(job: Job, blendfile: str, scene: str) -> bool:
    # The job's path may lead to a copy of the .blend, so only the file's name is compared.
    path, name = PurePath(blendfile), PurePath(str(job.settings.get("blendfile"))).name
    source = job.metadata.get("project"), name, job.settings.get("scene", scene)
    return source == (path.parent.name, path.name, scene)


def are_versions(blendfile: str, other: str) -> bool:
    """Return whether two files may be versions of one shot."""
    first, second = PurePath(blendfile), PurePath(other)
    return first.parent == second.parent and is_same_shot(first.stem, second.stem)


def is_of_shot(job: Job, blendfile: str, scene: str) -> bool:
    """Return whether a job renders a scene of this file, or of another version of the file."""
    other = str(PurePath(blendfile).parent / PurePath(str(job.settings.get("blendfile"))).name)
    return is_of_scene(job, other, scene) and are_versions(other, blendfile)


def main_job(jobs: Sequence[Job], blendfile: str, scene: str, submitted: str) -> Job | None:
    """Return the job that the panel shows in full. `jobs` must be ordered newest first.

    It is the newest job that belongs to the open shot or has the id `submitted`, the last job from
    this Blender. Without such a job, it is one that is unfinished or needs the artist.
    """
    own = [
        one for one in jobs if any(is_of_scene(at, blendfile, scene) for at in one.members or [one])
    ]
    shots, stem = {one.shot or one.name for one in own}, PurePath(blendfile).stem

    def is_of_open_shot(job: Job) -> bool:
        names = job.name, job.shot or job.name
        is_continued = names[1] in shots or any(is_later_save(stem, one) for one in names)
        return job in own or (is_continued and is_of_shot(job, blendfile, scene))

    def was_submitted(job: Job) -> bool:
        return any(one.id == submitted for one in (job, *job.members))

    wanted = (one for one in jobs if was_submitted(one) or is_of_open_shot(one))
    busy = (one for one in jobs if not one.has_ended or one.needs_answer or one.undelivered)
    return next(wanted, None) or next(busy, None)


def replaced_tests(jobs: Sequence[Job], new: NewJob) -> list[Job]:
    """Return the test renders awaiting approval that a new job of the same scene replaces.

    A job for a single image or a script replaces no test.
    """
    if new.job_type in (IMAGE_JOB_TYPE, "single-image-render", SCRIPT_JOB_TYPE):
        return []
    return [job for job in jobs if job.awaits_approval and _scene_of(job) == _scene_of(new)]


def superseded_job(jobs: Sequence[Job]) -> Job | None:
    """Return an unfinished job whose files the newest job will all write again, if there is one."""
    if not jobs or (new := jobs[0]).status in ("failed", "canceled") or new.members:
        return None
    for old in jobs[1:]:
        is_wanted = old.status in ("active", "queued") and not old.members
        if is_wanted and new.folder and _destination_of(old) == _destination_of(new):
            own, later = (frames_of(str(one.settings.get("frames"))) for one in (old, new))
            # If `old.total` differs from the frames in its settings, frames were added to the old
            # job later, and the new job may lack them.
            if len(own) == old.total and {*own} <= {*later}:
                return old
    return None


def _destination_of(job: Job) -> tuple[object, ...]:
    keys = ("render_output_path", "format", "node_folders", "other_files")
    return job.folder, *map(job.settings.get, keys)


def _scene_of(job: Job | NewJob) -> tuple[object, ...]:
    return job.name, job.metadata.get("project"), job.settings.get("scene")


def earlier_versions(jobs: Sequence[Job]) -> list[Job]:
    """Return the ended jobs that a newer job of the same shot, scene and type has followed.

    `jobs` and the result are ordered newest first.
    """
    series = [(job.shot or job.name, _scene_of(job)[1:], job.type, not job.members) for job in jobs]
    return [job for at, job in enumerate(jobs) if job.has_ended and series[at] in series[:at]]
