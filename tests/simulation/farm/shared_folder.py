"""Saves a file in a shared folder as Blender and FFmpeg do: through a staging folder."""

from __future__ import annotations

from flamenco_p2p.in_blender.results.staging import new_staging_name, put_staged_in_place
from flamenco_p2p.worker.blender.staged_files import delete_staging


def save_staged(target, content, task):
    """Raises `OSError`. `task`: a text that its attempts share."""
    staging = target.parent / new_staging_name(task)
    staging.mkdir(parents=True)
    (staging / target.name).write_bytes(content)
    for _backup in put_staged_in_place(staging):
        pass
    delete_staging(staging, is_task_done=False)
