"""Predict the frame files of a Blender run, and deal with those that an earlier run has left.

Blender skips frames that exist. So the worker tells it which ones are outdated or unfinished, or
moves unfinished ones away. The worker only looks at files of the run's own frames, because other
workers may be writing other files in the same folder.
"""

import os
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from glob import escape, glob
from pathlib import Path
from typing import Final

from flamenco_p2p.common.frames.output_files import frame_path
from flamenco_p2p.common.results.marks import has_output_mark
from flamenco_p2p.common.results.writer import UNFINISHED, Writer, is_backup
from flamenco_p2p.files.images import ImageState, check_image
from flamenco_p2p.rules.frames import blender_arguments
from flamenco_p2p.rules.frames.blender_arguments import render_commands
from flamenco_p2p.system import drives

# This maps format names, of Blender's Python API and of its command line, to file extensions.
# Blender keeps the second extension of a format if the path already has it.
_EXTENSIONS: Final = {
    "AVIF": (".avif",),
    "BMP": (".bmp",),
    "CINEON": (".cin",),
    "DPX": (".dpx",),
    **dict.fromkeys(("EXR", "MULTILAYER", "OPEN_EXR", "OPEN_EXR_MULTILAYER"), (".exr",)),
    "HDR": (".hdr",),
    "IRIS": (".rgb",),
    "IRIZ": (".rgb",),
    "JP2": (".jp2", ".j2c"),
    "JPEG": (".jpg", ".jpeg"),
    "JPEG2000": (".jp2", ".j2c"),
    "PNG": (".png",),
    **dict.fromkeys(("RAWTGA", "TARGA", "TARGA_RAW", "TGA"), (".tga",)),
    "TIFF": (".tif", ".tiff"),
    "WEBP": (".webp",),
}
_ALL_EXTENSIONS: Final = tuple(sorted({one for many in _EXTENSIONS.values() for one in many}))
_MOVIES: Final = ("FFMPEG", "MPEG", "AVI_RAW", "AVIRAW", "AVI_JPEG", "AVIJPEG")


def count_frames(args: Sequence[str]) -> int:
    """Return how many frames this Blender command line renders at least."""
    return sum(
        # A range counts as one frame, as the .blend may have a frame step that leaves out the rest.
        1 if "start" in command.options else max(1, len(command.frames))
        for command in render_commands(args)
    )


def expected_frame_patterns(args: Sequence[str], blendfile: str) -> list[str]:
    """Return absolute glob patterns for the frames that a Blender command line will write.

    `args` are the arguments after the blend file, in Blender's order. The list is empty for movies,
    and if only the blend file has the output path or the frame range.
    """
    patterns = [
        pattern
        for render in render_commands(args)
        for pattern in _patterns(render.options, blendfile, render.frames)
    ]
    return list(dict.fromkeys(patterns))


def matching_files(patterns: Iterable[str]) -> list[str]:
    """Return the image files that match glob patterns. Blocks."""
    return [
        path
        for pattern in patterns
        for path in sorted(glob(pattern))  # noqa: PTH207 - the pattern is absolute
        if not pattern.endswith(".*") or path.lower().endswith(_ALL_EXTENSIONS)
    ]


def outdated_frames(
    patterns: Iterable[str], *, known: Collection[str], stale: Iterable[str], from_scratch: bool
) -> list[str]:
    """Return the existing files that a run must render again instead of skipping them. Blocks.

    These are all `stale` files; with `from_scratch`, also the files that `patterns` match. `known`
    files are up to date. An outdated file stays in place until its replacement arrives.
    """
    found = {*stale, *(matching_files(patterns) if from_scratch else ())}
    return sorted(found - {*known})


def unfinished_frames(patterns: Iterable[str], *, known: Collection[str]) -> list[str]:
    """Return the files that `patterns` match and that are not complete pictures. Blocks.

    `known` files, and files that are still as the farm wrote them, count as complete unread.
    """
    unknown = (path for path in dict.fromkeys(matching_files(patterns)) if path not in known)
    unmarked = (path for path in unknown if not has_output_mark(path))
    return [path for path in unmarked if check_image(Path(path)) is not ImageState.WHOLE]


def move_unfinished_frames_aside(patterns: Iterable[str], *, known: Collection[str]) -> list[str]:
    """Rename the `unfinished_frames`; return a log line for each. Blocks. Raises `OSError`."""
    return [
        f"moved an unfinished frame of an earlier attempt to {_set_aside(path)}"
        for path in unfinished_frames(patterns, known=known)
    ]


def check_skipped_frames(skipped: Iterable[str]) -> str | None:
    """Rename frames that Blender skipped as existing, but that are incomplete. Blocks.

    Only files that the farm has written are checked; a power failure may have damaged them. Returns
    a sentence about the first such frame, or None.
    """
    marked = (path for path in dict.fromkeys(skipped) if has_output_mark(path))
    broken = [path for path in marked if check_image(Path(path)) is ImageState.BROKEN]
    move_doubtful_frames_aside(broken)
    return f"The existing frame {broken[0]} was incomplete." if broken else None


def move_doubtful_frames_aside(paths: Iterable[str]) -> list[str]:
    """Rename frames that may be wrong, or a retry would skip them; return log lines. Blocks."""
    lines = []
    for path in dict.fromkeys(paths):
        try:
            if Path(path).is_file():
                new_path = _set_aside(path)
                lines.append(f"moved a frame that may be wrong to {new_path}")
        except OSError as error:  # Raising would hide the reason why the task has failed.
            lines.append(f"{path} may be wrong, and cannot be renamed: {error}")
    return lines


def _set_aside(path: str) -> Path:
    return Writer(None, drives.progress).set_aside(Path(path), UNFINISHED)


def claim_saved(path: str) -> None:
    """Mark a file as made by the farm, if Blender has saved it straight to its place. Blocks."""
    with suppress(OSError):  # `check_saved_frames` reports a file that cannot be read.
        if not has_output_mark(path):
            Writer.for_shared(Path(path).parent, drives.progress).claim(Path(path))


def check_saved_frames(saved: Iterable[str]) -> str | None:
    """Return sentences about files that Blender reported as saved, but did not save. Blocks."""
    problems = []
    for path in dict.fromkeys(saved):
        state = check_image(Path(path))
        if state is ImageState.ABSENT:
            problems.append(f"Blender said it saved {path}, but there is no such file.")
        elif state is ImageState.BROKEN:
            problems.append(f"Blender said it saved {path}, but the file is incomplete: disk full?")
    return " ".join(problems) or None


def results_below(folder: str) -> Iterator[str]:
    """Yield the path of each result anywhere below a folder. Blocks."""
    for parent, _, names in os.walk(folder):
        yield from (str(Path(parent, name)) for name in names if not is_backup(name))


def has_files(folder: str) -> bool:
    """Return whether there is a result anywhere below a folder. Blocks."""
    return any(results_below(folder))


def file_identity(path: str) -> tuple[int, ...]:
    """Return numbers that change when the file is saved again; () if it cannot be read."""
    try:
        status = Path(path).stat()
    except OSError:
        return ()
    return status.st_ino, status.st_size, status.st_mtime_ns


def _patterns(options: Mapping[str, str], blendfile: str, frames: Iterable[int]) -> Iterator[str]:
    image_format = options.get("format")
    output = options.get("output")
    if not output or image_format in _MOVIES:
        return
    if output.startswith("//"):
        output = os.path.join(os.path.dirname(blendfile), output[2:])  # noqa: PTH118, PTH120 - keeps a final slash
    output = os.path.join(os.getcwd(), output)  # noqa: PTH109, PTH118 - keeps a final slash
    if options.get("extension", "1") in ("0", "false"):
        yield from (escape(frame_path(output, frame)) for frame in frames)
        return
    for stem in blender_arguments.expected_image_paths(output, frames).values():
        for extension in _EXTENSIONS.get(image_format or "", (".*",)):
            yield f"{escape(stem)}{extension}"
