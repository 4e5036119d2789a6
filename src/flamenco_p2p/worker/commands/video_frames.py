"""Find the files for a video: exactly the job's frames, in order, each one once.

A job type names them by a pattern such as `/shot/*.png`; brackets in the names of folders have no
special meaning. If the farm sends which frames were rendered to which path, other files in the
folder are ignored. Stereo frames are represented by the first view.
"""

from __future__ import annotations

import fnmatch
import os
import re
from collections import Counter
from collections.abc import Iterable, Sequence
from glob import glob
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.farm.patterns import lazy_pattern
from flamenco_p2p.rules.files.file_sequences import split_number
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.output_paths import expected_image_paths

_PICTURES: Final = (
    *(".png", ".jpg", ".jpeg", ".tif", ".tiff", ".webp", ".bmp", ".tga", ".jp2", ".j2c"),
    *(".exr", ".hdr", ".dpx", ".cin", ".rgb"),
)
_BRACES: Final = lazy_pattern(r"\{([^{}]*,[^{}]*)\}")


class Frame(NamedTuple):
    """A file, and the number of the frame that it shows; None: unknown."""

    path: str
    number: int | None


class VideoFrames(NamedTuple):
    """The frames of a video, and the missing ones, such as "3,7-9"."""

    found: list[Frame]
    missing: str = ""


def find_frames(pattern: str, rendered: Sequence[tuple[str, str]] = ()) -> VideoFrames:
    """Return the frames for a pattern. Blocks. Raises `OSError`.

    `rendered`: Blender's output paths, each with the frames that were rendered to it.
    """
    matching = _matching(pattern)
    folder = _normalized_folder(pattern)
    in_folder = [one for one in rendered if _normalized_folder(one[0]) == folder]
    frames = _select_rendered(matching, in_folder or rendered)
    if not frames.found and in_folder:  # saved in another format than the job type expects
        frames = _select_rendered(_images_beside(pattern), in_folder)
    if frames.found:
        return frames
    return VideoFrames(
        [Frame(str(path), _number(path.name)) for path in sorted(matching, key=_natural_order)]
    )


def with_renamed_frames(
    frames: VideoFrames, pattern: str, rendered: Sequence[tuple[str, str]], outputs: str
) -> VideoFrames:
    """Add the frames that scripts or templates have named, if there is no doubt. Blocks.

    `outputs`: a folder with nothing but the job's results.
    """
    wanted = {number for _, numbers in rendered for number in parse_frames(numbers)}
    found = {frame.number or 0: frame for frame in frames.found}
    if frames.found and not frames.missing:
        return frames
    candidates: dict[int | None, list[Path]] = {}
    for path in Path(outputs).rglob(f"*{Path(pattern).suffix}"):
        if path.suffix.lower() in _PICTURES:
            candidates.setdefault(_number(path.name), []).append(path)
    for number in wanted - found.keys():
        if len(paths := candidates.get(number, [])) == 1:
            found[number] = Frame(str(paths[0]), number)
    missing = format_frames(wanted - found.keys())
    return VideoFrames([found[number] for number in sorted(found)], missing)


def with_skipped_frames(frames: VideoFrames, output: str, numbers: str) -> VideoFrames:
    """Add the frames that existed before their job. Blocks. Raises `OSError`.

    `output`: their path, as for Blender. Empty files are placeholders.
    """
    if not frames.found:
        return frames
    kind, folder = Path(frames.found[0].path).suffix, Path(output).parent
    files = [one for one in folder.glob(f"*{kind}") if one.stat().st_size]
    skipped = _select_rendered(files, [(output, numbers)])
    by_number = {frame.number or 0: frame for frame in (*skipped.found, *frames.found)}
    lists = filter(None, (frames.missing, skipped.missing))
    missing = {number for text in lists for number in parse_frames(text)} - by_number.keys()
    return VideoFrames([by_number[number] for number in sorted(by_number)], format_frames(missing))


def _normalized_folder(path: str) -> str:
    """Return the folder of a path in a form that is the same for all spellings."""
    return os.path.normcase(os.path.normpath(Path(path).parent))


def _matching(pattern: str) -> list[Path]:
    """Return the files that match a pattern: first taken literally, then as FFmpeg reads it."""
    folder, name = Path(pattern).parent, Path(pattern).name
    if not folder.is_dir():
        return [Path(path) for each in _expand_braces(pattern) for path in glob(each)]  # noqa: PTH207 - the pattern may be absolute
    names = [one.name for one in folder.iterdir() if not one.name.startswith(".")]
    matching = fnmatch.filter(names, name.replace("[", "[[]"))
    if not matching:
        matching = [one for each in _expand_braces(name) for one in fnmatch.filter(names, each)]
    return [folder / one for one in dict.fromkeys(matching) if (folder / one).is_file()]


def _images_beside(pattern: str) -> list[Path]:
    files = _matching(str(Path(pattern).with_name("*")))
    return [path for path in files if path.suffix.lower() in _PICTURES]


def _expand_braces(pattern: str) -> list[str]:
    """Return all patterns for one with braces: `*.{png,jpg}` means `*.png` and `*.jpg`."""
    if (braces := _BRACES.search(pattern)) is None:
        return [pattern]
    start, end = pattern[: braces.start()], pattern[braces.end() :]
    return [one for part in braces[1].split(",") for one in _expand_braces(start + part + end)]


def _select_rendered(found: Iterable[Path], rendered: Sequence[tuple[str, str]]) -> VideoFrames:
    """Return those of the found files that show a rendered frame."""
    by_stem: dict[str, str] = {}
    for path in sorted(found, key=_preference):
        by_stem.setdefault(path.stem, str(path))
        if path.suffix.lower() not in _PICTURES:  # without Blender's File Extensions
            by_stem.setdefault(path.name, str(path))
    frames: dict[int, str] = {}
    missing: set[int] = set()
    for output, numbers in rendered:
        stems = {
            number: re.split(r"[/\\]", stem)[-1]
            for number, stem in expected_image_paths(output, parse_frames(numbers)).items()
        }
        view = (
            ""
            if any(stem in by_stem for stem in stems.values())
            else _first_view_suffix(by_stem, stems)
        )
        for number, stem in stems.items():
            if file := by_stem.get(stem + view):
                frames.setdefault(number, file)
            else:
                missing.add(number)
    existing = [Frame(frames[number], number) for number in sorted(frames)]
    return VideoFrames(existing, format_frames(missing - frames.keys()))


def _preference(path: Path) -> tuple[int, str]:
    kind = path.suffix.lower()
    return _PICTURES.index(kind) if kind in _PICTURES else len(_PICTURES), path.name


def _first_view_suffix(by_stem: Iterable[str], stems: dict[int, str]) -> str:
    """Return what follows the frame number in the names of the first view, such as `_L`."""
    frame_stems = set(stems.values())
    counts: Counter[str] = Counter()
    for stem in by_stem:
        cuts = (cut for cut in range(1, len(stem)) if not stem[cut].isdigit())
        counts.update(stem[cut:] for cut in cuts if stem[:cut] in frame_stems)
    return min(counts, key=lambda tail: (-counts[tail], tail), default="")


def _natural_order(path: Path) -> tuple[str, int, str]:
    """Return a sort key by number, so that 1000000 comes after 999999."""
    head, number, tail = split_number(path.name)
    return head, int(number) if number.isdecimal() else -1, tail


def _number(name: str) -> int | None:
    number = split_number(name).number
    return int(number) if number.isdecimal() else None
