"""Predict which files Blender writes for a frame, given its output path with `#` characters.

The scene's format decides the file extension. Suffixes of stereo views and the `{…}` templates of
Blender 5 are not handled here.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import Final

from flamenco_p2p.farm.patterns import lazy_pattern

VIDEO_FRAMES: Final = " (farm frames)"
"""Ends the name of the folder in which the frames of a scene's own video wait for it."""

_VIDEO: Final = lazy_pattern(
    r"\.(avi|dv|dvd|flv|mkv|mov|mp4|mpe?g|ogg|ogv|vob|webm)$", re.IGNORECASE
)
_LAST_HASHES: Final = lazy_pattern(r"(#+)(?=[^#/\\]*$)")  # those in folder names are literal
_DIGITS_WITHOUT_HASHES: Final = 4
_BACKUP_NAME: Final = lazy_pattern(r"\.(old|unfinished)[0-9]*$")

# Blender replaces these extensions, and appends its own to other names.
_IMAGE_EXTENSION: Final = lazy_pattern(
    r"\.(avif|bmp|cin|dds|dpx|exr|hdr|j2c|jp2|jpe?g|pdd|png|psb|psd|rgba?|sgi|tga|tiff?|tx|webp)$",
    re.IGNORECASE,
)


def frame_path(pattern: str, frame: int) -> str:
    """Return the path of one frame: `shot_####` becomes `shot_0012`.

    The last run of `#` in the file's name is the minimum number of digits; a minus sign counts as
    one. Without any `#`, four digits are appended.
    """
    hashes = _LAST_HASHES.search(pattern)
    if hashes is None:
        return f"{pattern}{frame:0{_DIGITS_WITHOUT_HASHES}d}"
    return f"{pattern[: hashes.start()]}{frame:0{len(hashes[1])}d}{pattern[hashes.end() :]}"


def expected_image_paths(pattern: str, frames: Iterable[int]) -> dict[int, str]:
    """Return the path of each frame's image, without the extension that Blender adds."""
    return {frame: _IMAGE_EXTENSION.sub("", frame_path(pattern, frame)) for frame in frames}


def is_image(path: str) -> bool:
    """Return whether a file has the extension of one of Blender's images."""
    return _IMAGE_EXTENSION.search(path) is not None


def is_video(path: str) -> bool:
    """Return whether a file has the extension of one of Blender's videos."""
    return _VIDEO.search(path) is not None


def is_frame_of_video(path: str) -> bool:
    """Return whether a result, with slashes in its path, is only kept until its video is there."""
    return path.rpartition("/")[0].endswith(VIDEO_FRAMES)


def backup_path(path: str, *, unfinished: bool, number: int) -> str:
    """Return a name for a file that must not be mistaken for a frame."""
    return f"{path}.{'unfinished' if unfinished else 'old'}{number if number > 1 else ''}"


def is_backup(name: str) -> bool:
    """Return whether a name is one of those that `backup_path` returns."""
    return _BACKUP_NAME.search(name) is not None
