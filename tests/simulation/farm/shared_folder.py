"""Saves a file in a shared folder as Blender and FFmpeg do: through a staging folder."""

from contextlib import suppress

from flamenco_p2p.common.results.staging import new_staging_name, put_staged_in_place
from flamenco_p2p.worker.blender.staged_files import delete_staging
from flamenco_p2p.worker.commands.video_files import put_videos_in_place, states_of


def save_staged(target, content, task, job=""):
    """Raises `OSError`. `task`: a text that its attempts share. `job`: the id of its job."""
    staging = _staged(target, content, task)
    for _backup in put_staged_in_place(staging, job=job):
        pass
    delete_staging(staging, is_task_done=False)


def save_video(job, video, content, target):
    """Note in `video` the frames beside it. Raises `OSError`."""
    frames = [target.with_name(f"{frame:06}.png") for frame in range(1, job.plan.frames + 1)]
    states = states_of(map(str, frames), target.parent)
    for path in frames:
        with suppress(FileNotFoundError):
            video.made_from[f"{path.parent.name}/{path.name}"] = path.read_bytes()
    put_videos_in_place(staging := _staged(target, content, job.name), states)
    delete_staging(staging, is_task_done=False)


def _staged(target, content, task):
    staging = target.parent / new_staging_name(task)
    staging.mkdir(parents=True)
    (staging / target.name).write_bytes(content)
    return staging
