"""Predict the paths of the files that a job saves, as far as its settings tell them.

The add-on's `in_blender/submission/scene_output` writes the settings that are read here.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any, Final, NamedTuple

DEFAULT_FRAME_DIGITS: Final = 4  # Blender appends this many digits to a name without "#".
_LAST_HASHES: Final = re.compile(r"(#+)(?=[^#/\\]*$)")  # A "#" in a folder's name is literal.

VIDEO_FORMATS: Final = ("FFMPEG", "AVI_RAW", "AVI_JPEG")
_VIDEO: Final = re.compile(r"\.(avi|dv|dvd|flv|mkv|mov|mp4|mpe?g|ogg|ogv|vob|webm)$", re.IGNORECASE)


class OutputFiles(NamedTuple):
    frames: dict[str, int]  # This maps paths to frame numbers. A frame has a file for each view.
    videos: list[str]
    passes: list[str]  # File Output nodes save these files.

    @property
    def results(self) -> list[str]:
        """The files that Blender alone would leave, apart from passes: videos, or else frames."""
        return self.videos or [*self.frames]


def output_files(settings: Mapping[str, Any], frames: Collection[int]) -> OutputFiles:
    root = str(settings.get("render_output_root")).rstrip("/\\")
    lines = (line.partition(" ") for line in str(settings.get("frame_files", "")).splitlines())
    patterns = [(int(at), f"{root}/{name}") for at, _, name in lines]
    extension = "" if settings.get("no_extension") else settings.get("image_file_extension", "")
    usual, found = settings["render_output_path"] + extension, OutputFiles({}, [], [])
    for frame in () if saves_only_passes(str(settings.get("output_rules", ""))) else frames:
        first = max((at for at, _ in patterns if at <= frame), default=0)
        for pattern in [path for at, path in patterns if at == first] or [usual]:
            found.frames[frame_path(pattern, frame)] = frame
    for name in str(settings.get("other_files", "")).splitlines():
        if _LAST_HASHES.search(name) and not is_video(name):
            found.passes.extend(frame_path(f"{root}/{name}", frame) for frame in frames)
        else:
            found.videos.append(f"{root}/{name}")
    return found


def overwritten_files(settings: Mapping[str, Any], frames: Collection[int]) -> list[str]:
    """Return the files that a job replaces in a shared folder, as far as its settings tell."""
    if not isinstance(settings.get("render_output_path"), str):
        return []
    known = {**settings, "image_file_extension": frame_extension(settings)}
    try:
        files = output_files(known, frames)
    except ValueError:  # Another job type gives these settings another meaning.
        return []
    return [*(files.frames if settings.get("overwrite") else ()), *files.passes, *files.videos]


def frame_extension(settings: Mapping[str, Any]) -> str:
    """Return the extension with which machines save a job's frames; "" if it is unknown."""
    if format_of_frames(settings) == "PNG":
        return ".png"
    return str(settings.get("image_file_extension") or "")


def saves_only_passes(output_rules: str) -> bool:
    """Return whether only File Output nodes save files, as Blender's Output panel is off."""
    return "only_passes=1" in output_rules.split("&")


def renders_video(settings: Mapping[str, Any]) -> bool:
    """Return whether a job's scene saves a video instead of pictures."""
    return settings.get("format") in VIDEO_FORMATS


def format_of_frames(settings: Mapping[str, Any]) -> str:
    """Return the format in which machines save a job's frames."""
    return "PNG" if renders_video(settings) else str(settings.get("format") or "")


def is_video(path: str) -> bool:
    return _VIDEO.search(path) is not None


def without_existing(
    settings: Mapping[str, Any],
    files: OutputFiles,
    existing: Iterable[str],
    as_text: Callable[[Iterable[int]], str],
) -> dict[str, Any]:
    """Return a job's settings without the frames whose files exist, for *Overwrite* being off.

    The setting "frames" is empty if no frame is left.

    As in Blender, one view of a frame is enough to skip it, even if that is an empty placeholder.
    """
    skipped = {files.frames[path] for path in existing}
    changed = dict(settings)
    if skipped:  # A job that saves only passes has no frame files, so its frames must stay.
        changed["frames"] = as_text({*files.frames.values()} - skipped)
    if "skipped_frames" in settings:
        changed["skipped_frames"] = as_text(skipped)
    return changed


def frame_path(pattern: str, frame: int) -> str:
    """Return the path of one frame: `shot_####` becomes `shot_0012`.

    The last run of `#` in the file's name is the minimum number of digits; a minus sign counts as
    a digit. Without any `#`, four digits are appended.
    """
    hashes = _LAST_HASHES.search(pattern)
    if hashes is None:
        return f"{pattern}{frame:0{DEFAULT_FRAME_DIGITS}d}"
    return f"{pattern[: hashes.start()]}{frame:0{len(hashes[1])}d}{pattern[hashes.end() :]}"
