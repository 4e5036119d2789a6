"""Delete the frames of a scene's own video from the output folder, once the video is there.

Blender leaves only the video. Until then the frames are delivered like others, so that a failure
loses none of them. Everything here blocks.
"""

from __future__ import annotations

import os
from contextlib import suppress
from pathlib import Path

from flamenco_p2p.disk import delete_file
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.integrity_mark import sha256_of
from flamenco_p2p.files.output_folder import DeliveryRecords
from flamenco_p2p.rules.frames.output_paths import VIDEO_FRAMES


def has_video_frames(path: Path) -> bool:
    """Return whether frames wait for this file; without *File Extensions*, nothing else tells."""
    return os.path.isdir(path.with_name(path.stem + VIDEO_FRAMES))  # noqa: PTH112 -- never raises


def delete_video_frames(folder: Path, beside: Path, records: DeliveryRecords) -> None:
    """Delete the unchanged frames that a job has delivered for its video in the folder `beside`."""
    with suppress(OSError):  # then they stay
        for frames in beside.glob(f"*{VIDEO_FRAMES}"):
            for path in frames.iterdir():
                own = records.delivered(folder, path.relative_to(folder).as_posix())
                if own and Blob(sha256_of(str(path)), path.stat().st_size) in own:
                    with suppress(OSError):  # a viewer shows this one
                        delete_file(path)
            with suppress(OSError):  # it has other files
                frames.rmdir()
