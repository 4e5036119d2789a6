"""Put videos in their places: whole or not at all, and never over a person's own file."""

import os
import shutil
from collections.abc import AsyncIterator, Iterable, Mapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

from flamenco_p2p.common.protocol.videos import FINAL_STEM
from flamenco_p2p.common.results.ledger import VideoFrames, ledger_of
from flamenco_p2p.common.results.staging import put_staged_in_place
from flamenco_p2p.common.results.writer import version_of
from flamenco_p2p.system import disk, drives
from flamenco_p2p.worker.blender.staged_files import delete_staging
from flamenco_p2p.worker.commands.context import CommandContext, CommandFailed


@asynccontextmanager
async def saving_video(
    planned: str, frames: Iterable[str], context: CommandContext
) -> AsyncIterator[str]:
    """Yield the path at which to save a video; then move all files of that folder into place.

    In a shared folder, record the state of the `frames` that it is made from. Raises
    `CommandFailed`.
    """
    if not context.staging_name:  # The output folder is this task's own, so no staging is needed.
        yield planned
        return
    target = Path(planned)
    staging, is_done = target.parent / context.staging_name, False
    try:
        await drives.wait(target, partial(staging.mkdir, parents=True, exist_ok=True))
        states = await drives.wait(target, states_of, frames, target.parent)
        yield str(staging / target.name)
        await context.remark_on_backups(
            await drives.wait(target, put_videos_in_place, staging, states)
        )
        is_done = True
    except OSError as error:
        raise cannot_write(error.filename2 or planned, error) from error
    finally:
        with suppress(drives.NotAnswering):
            await drives.run(target, partial(delete_staging, staging, is_task_done=is_done))


def cannot_write(video: str | Path, error: OSError) -> CommandFailed:
    return CommandFailed(
        f"“{video}” cannot be written: {error.strerror or error}. Close it in other programs, or "
        "make room on its disk."
    )


def copy_final_video(made: str, planned: str) -> None:
    """Copy a video to its planned path, keeping its stereo suffix and extension. Blocks."""
    target = Path(planned)
    target.parent.mkdir(parents=True, exist_ok=True)
    name = target.stem + Path(made).name.removeprefix(FINAL_STEM)
    shutil.copyfile(made, target.with_name(name))


def states_of(frames: Iterable[str], folder: Path) -> dict[str, str]:
    """Map the paths of frames, relative to `folder`, to their sizes and times of change. Blocks."""
    states = {}
    for frame in drives.each(frames):
        with suppress(ValueError):  # A frame on another drive has no relative path.
            if version := version_of(frame, follow_link=True):
                states[Path(os.path.relpath(frame, folder)).as_posix()] = version.state
    return states


def put_videos_in_place(staging: Path, frames: Mapping[str, str]) -> list[Path]:
    """Move staged videos into place, and record the `frames` that they were made from. Blocks.

    `frames` comes from `states_of`. Returns the new paths of the files that were set aside.
    """
    folder, names = staging.parent.parent, [file.name for file in staging.iterdir()]
    for name in drives.each(names):
        disk.flush(staging / name)
    backups, ledger = [*put_staged_in_place(staging, drives.progress)], ledger_of(folder)
    for name in names:
        if ledger and (video := version_of(folder / name)):
            ledger.set_video_frames(folder / name, VideoFrames(video.state, frames))
    return backups
