"""Recognize a shot that renders in less time than the search for its unchanged frames takes."""

from __future__ import annotations

import os
from collections.abc import Sequence
from pathlib import Path

from flamenco_p2p.in_blender.results.marks import has_output_mark
from flamenco_p2p.in_blender.results.writer import is_backup
from flamenco_p2p.rules.frames import keys as rules
from flamenco_p2p.submit.job_sources import JobSource
from flamenco_p2p.submit.keys.versions import MOST_VERSIONS, Version, versions_for_keys
from flamenco_p2p.submit.out_of_date import Comparison
from flamenco_p2p.system import drives


async def is_quick_shot(comparison: Comparison, new: JobSource, last: Version) -> bool:
    """Return whether a new version should simply render all frames. Raises `FarmError`.

    A shot with retouches never should: a graphics card may render an unchanged frame with slightly
    other pixels, which would take the retouch's place.
    """
    count = len(new.frames)
    is_search_wanted = os.environ.get("FLAMENCO_P2P_ALWAYS_COMPARE") == "1"
    if is_search_wanted or not rules.may_be_rendering_quicker(count, last.finished.frames):
        return False
    versions = await versions_for_keys(comparison, new, MOST_VERSIONS)
    earlier = [one for version in versions for one in version.finished.frames]
    if not rules.is_rendering_quicker(count, earlier):
        return False
    try:
        return not await drives.run(new.wanted.blendfile, _may_have_retouches, versions)
    except (OSError, drives.NotAnswering):
        return False


def _may_have_retouches(versions: Sequence[Version]) -> bool:
    """Return whether the versions' folders have a picture that is not as the farm wrote it.

    A file that was set aside counts, as it returns together with its picture. Blocks.
    """
    paths: set[Path] = set()
    for version in versions:
        for frame in version.finished.frames:
            paths.update(Path(version.source.output, one.path) for one in frame.results)
            paths.update(map(Path, frame.paths))
    kinds = {path.suffix for path in paths}
    for folder in {path.parent for path in paths}:
        drives.progress(folder)
        for path in drives.each(folder.iterdir() if folder.is_dir() else ()):
            if is_backup(path.name) or (path.suffix in kinds and not has_output_mark(str(path))):
                return True
    return False
