"""Find the frames that were rendered after somebody had saved a job's shared files again.

Files are compared with their states at submission, not by time, as a file server's clock may be
wrong.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from flamenco_p2p.common.notices import Notice, remarks
from flamenco_p2p.common.protocol.shared_files import was_saved_again
from flamenco_p2p.common.text import join_names, truncate
from flamenco_p2p.farm.completion import OpenedFile
from flamenco_p2p.rules.frames.frame_ranges import format_frames

# Only these job types render their frames from the submitted file itself.
JOB_TYPES: Final = ("simple-blender-render",)


def saved_again_notice(
    submitted: Sequence[OpenedFile], results: Iterable[tuple[Sequence[OpenedFile], Sequence[int]]]
) -> Notice | None:
    """Return a remark that names the frames made from files changed since the submission, or None.

    Each item of `results` has the files that a Blender had opened, and the frames made from them.
    """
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
