"""Prepare a job that saves at its scene's own output path, for workers that get copied files.

The settings come from `in_blender/submission/scene_output`.
"""

import os
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Any, Final
from urllib.parse import parse_qsl

from flamenco_p2p.common.frames.output_files import output_files
from flamenco_p2p.common.notices import warnings
from flamenco_p2p.common.units import size_text
from flamenco_p2p.rules.files.transfer_mode import CHECKOUT_REFERENCE, OUTPUT_PATH_SETTING
from flamenco_p2p.rules.frames.blender_arguments import expected_image_paths
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend.scan_messages import NeededFile, ScanResult
from flamenco_p2p.system import drives

# Frames that a job skips because they exist already are copied for its preview video. They are
# limited to this size, as each machine waits for them before it renders.
MAX_SKIPPED_BYTES: Final = 500_000_000
_FOLDER: Final = "skipped-frames"  # The existing frames go into this folder of the checkout.


def add_scene_output(scan: ScanResult, settings: Mapping[str, Any]) -> dict[str, Any]:
    """Add to a scan the existing frames that a job skips, but needs for its preview video. Blocks.

    Also adds a problem for each result that will differ from a render in Blender. Returns the
    job's settings that must change.
    """
    places = parse_qsl(str(settings.get("node_folders") or ""), keep_blank_values=True)
    scan.problems += [
        problems.problem(warnings.DISTANT_PASSES, named, "compositor")
        for named, place in places
        if not place
    ]
    if not (settings.get("skipped_frames") and settings.get("fps")):
        return {}
    files = list(_skipped_files(settings))
    if (size := sum(file.size for file in files)) > MAX_SKIPPED_BYTES:
        scan.problems.append(problems.problem(warnings.NO_PREVIEW, size=size_text(size)))
        return {"fps": 0}
    scan.files += files
    return {"skipped_folder": f"{CHECKOUT_REFERENCE}/{_FOLDER}"}


def _skipped_files(settings: Mapping[str, Any]) -> Iterator[NeededFile]:
    extension = str(settings.get("image_file_extension") or "")
    if extension == ".exr" and settings.get("has_previews"):
        extension = ".jpg"
    frames = parse_frames(str(settings["skipped_frames"]))
    stems = expected_image_paths(str(settings.get(OUTPUT_PATH_SETTING)), frames).values()
    paths = [Path(stem + extension) for stem in stems]
    if settings.get("frame_files") or settings.get("no_extension"):
        paths += map(Path, output_files(settings, frames).frames)
    usable = (one for one in drives.each(paths) if one.is_file() and os.access(one, os.R_OK))
    for name, path in drives.each({one.name: one for one in usable if one.stat().st_size}.items()):
        yield NeededFile.of(path, f"{_FOLDER}/{name}")
