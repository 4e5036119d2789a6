"""Find where the results of this machine's jobs are, and which of them are gone."""

import os
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from flamenco_p2p.common.frames.output_files import output_files
from flamenco_p2p.rules.files.transfer_mode import OUTPUT_PATH_SETTING, is_inside
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.submit.blend.paths import files_below
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import MadeFile


def result_folders(source: JobSource) -> list[str]:
    """Return a job's result folders, except any that contains its .blend and thus inputs, too."""
    return [one for one in source.folders if not is_inside(source.wanted.blendfile, one)]


def fixed_outputs(settings: Mapping[str, Any]) -> list[str]:
    """Return the paths of a job's results; the list is empty if each job gets a new folder."""
    path, frames = settings.get(OUTPUT_PATH_SETTING), settings.get("frames")
    if not (path and frames) or "{timestamp}" in path:
        return []
    files = output_files(settings, parse_frames(str(frames)))
    return [*files.results, *files.passes]


def lost_files(folder: str, made: Sequence[MadeFile]) -> list[MadeFile]:
    """Return the delivered results that are gone, or empty as after a failed copy. Blocks."""
    files = {f"{folder}/{one.saved_as or one.path}": one for one in made if one.home}
    lost = []
    for path, file in drives.each(files.items()):
        try:
            if not Path(path).stat().st_size and file.size:
                lost.append(file)
        except FileNotFoundError, NotADirectoryError:
            lost.append(file)
        except OSError:  # A locked or unreadable file may still be there.
            continue
    return lost


def lacks_skipped_frames(settings: Mapping[str, Any]) -> bool:
    """Return whether a frame that a job skipped is deleted, or an empty placeholder. Blocks."""
    if not (skipped := settings.get("skipped_frames")):
        return False
    found = set()
    for path, frame in output_files(settings, frames := parse_frames(skipped)).frames.items():
        drives.progress()
        with suppress(OSError):
            found |= {frame} if Path(path).stat().st_size else set()
    return len(found) < len(frames)


def missing_in_shared_folder(source: JobSource) -> list[str]:
    """Return the expected results that a job's shared folder lacks. Blocks.

    The farm has no list of such results, and a job type may choose other names. So if none of the
    expected names exists, any file in the folder is accepted.
    """
    settings = dict(source.job["settings"])
    if source.has_own_folder:
        settings[OUTPUT_PATH_SETTING] = f"{source.folders[0]}/{Path(source.output_path).name}"
    expected = fixed_outputs(settings)
    missing = [one for one in drives.each(expected) if not os.path.exists(one)]  # noqa: PTH110 -- raises nothing
    if missing and missing == expected and not source.recipe.scene_output:
        return [] if any(files_below(source.folders[0])) else missing
    return missing
