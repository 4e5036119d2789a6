"""Find the frames that were rendered from other versions of shared files than were submitted.

Only the states of files are compared, as the clock of a file server may be off.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from flamenco_p2p.farm.completion import OpenedFile
from flamenco_p2p.farm.notices import Notice, remarks
from flamenco_p2p.farm.text import join_names, truncate
from flamenco_p2p.in_blender.protocol.shared_files import was_saved_again
from flamenco_p2p.rules.frames.frame_ranges import format_frames

JOB_TYPES: Final = ("simple-blender-render",)  # their frames come from the submitted file itself


def saved_again_notice(
    submitted: Sequence[OpenedFile], results: Iterable[tuple[Sequence[OpenedFile], Sequence[int]]]
) -> Notice | None:
    """`results`: the files that a Blender had opened, with the frames that were made from them."""
    names: set[str] = set()
    frames: set[int] = set()
    versions = [one.version for one in submitted]
    for opened, made in results:
        if changed := {one.name for one in opened if was_saved_again(one.version, versions)}:
            names |= changed
            frames.update(made)
    if not frames:
        return None
    noun = "frame" if len(frames) == 1 else "frames"
    listed = f"{noun} {truncate(format_frames(sorted(frames)))}"
    return Notice(remarks.SAVED_AGAIN, {"files": join_names(sorted(names), 3), "frames": listed})
