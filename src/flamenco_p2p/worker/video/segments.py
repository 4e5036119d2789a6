"""Cut a video into segments, and keep encoded segments under names that say what they show.

A segment's name is a digest of its pictures and its encoder. So a stored segment is never outdated:
other pictures have another name.
"""

import hashlib
import os
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple, Self

from PIL import Image

from flamenco_p2p import __version__
from flamenco_p2p.common.machine import own_files
from flamenco_p2p.files.images import IMAGE_FORMATS
from flamenco_p2p.system import disk
from flamenco_p2p.worker.video.encoders import Blender, Encoder
from flamenco_p2p.worker.video.mp4 import CannotJoin, Clip

FOLDER: Final = "worker/segments"  # This is a path in the data folder.

_MIN_FRAMES: Final = 8
"""Each segment begins with a keyframe, which is large. But a job waits for its last segments."""

_MIN_PIXELS: Final = 4_000_000
"""Small pictures come in longer segments, or starting FFmpeg would take most of the time."""

_KEPT_BYTES: Final = 512 << 20


class Picture(NamedTuple):
    path: str
    digest: str


class Segment(NamedTuple):
    name: str
    paths: tuple[str, ...]

    @classmethod
    def of(cls, pictures: Sequence[Picture], encoder: Encoder) -> Self:
        facts = ascii((__version__, encoder, [one.digest for one in pictures]))
        name = hashlib.sha256(facts.encode()).hexdigest()
        return cls(name, tuple(one.path for one in pictures))


def segment_length(picture: str, encoder: Encoder) -> int | None:
    """Return how many frames like this one make a segment; None if it gets none. Blocks.

    Pillow cannot read the formats that need the scene's view transform, such as EXR. Blender's
    video shows the shape of the pixels, which without the scene only a PNG tells.
    """
    formats = ("PNG",) if isinstance(encoder, Blender) else IMAGE_FORMATS
    try:
        with Image.open(picture, formats=formats) as image:
            return max(_MIN_FRAMES, _MIN_PIXELS // (image.width * image.height))
    except OSError, ValueError, Image.DecompressionBombError:
        return None


def cut[Item](frames: Sequence[Item], length: int | None) -> list[Sequence[Item]]:
    """Return the frames of each segment; no segments if the video is best made in one piece."""
    if length is None or len(frames) <= length:
        return []
    return [frames[at : at + length] for at in range(0, len(frames), length)]


class SegmentCache:
    """The encoded segments in a node's data folder. Everything here blocks."""

    def __init__(self, data_folder: Path) -> None:
        self._folder = data_folder / FOLDER

    def path(self, segment: Segment) -> Path:
        return self._folder / f"{segment.name}.mp4"

    def has(self, segment: Segment) -> bool:
        return self.path(segment).is_file()

    def add(self, segment: Segment, encoded: Path) -> None:
        """Store an encoder's file, if it has all pictures. Raises `CannotJoin` and `OSError`."""
        content = encoded.read_bytes()
        # FFmpeg leaves out a picture that it cannot read, and Blender shows nothing for a lost one.
        has_all = len(Clip(content).sizes) == len(segment.paths)
        if not (has_all and all(Path(one).is_file() for one in segment.paths)):
            raise CannotJoin("a segment lacks pictures")
        disk.write_atomically(self.path(segment), content)

    def mark_used(self, segments: Sequence[Segment]) -> None:
        for segment in segments:
            with suppress(OSError):
                os.utime(self.path(segment))

    def trim(self, kept_bytes: int = _KEPT_BYTES) -> None:
        """Delete the longest unused segments that exceed a size."""
        files = []
        for path in own_files.files_in(self._folder, FOLDER):
            with suppress(OSError):
                status = path.stat()
                files.append((status.st_mtime, status.st_size, path))
        for _, size, path in sorted(files, reverse=True):
            kept_bytes -= size
            if kept_bytes < 0:
                with suppress(OSError):
                    disk.delete_file(path)
