"""Find the frames of a video among files, and list them for FFmpeg."""

import fnmatch
import os
import re
import shutil
from collections import Counter
from collections.abc import Iterable, Sequence
from contextlib import suppress
from fractions import Fraction
from glob import glob
from pathlib import Path
from typing import Final, NamedTuple

from flamenco_p2p.files import partial_files
from flamenco_p2p.rules.files.file_names import split_number
from flamenco_p2p.rules.frames.blender_arguments import FrameNames, expected_image_paths
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.system import disk

_NEEDS_BLENDER: Final = frozenset((".exr", ".hdr", ".dpx", ".cin"))
_HEADER_BYTES: Final = 1 << 16
_PICTURES: Final = (
    *(".png", ".jpg", ".jpeg", ".tif", ".tiff", ".webp", ".bmp", ".tga", ".jp2", ".j2c"),
    *(".exr", ".hdr", ".dpx", ".cin", ".rgb"),
)
_BRACES: Final = re.compile(r"\{([^{}]*,[^{}]*)\}")


class Frame(NamedTuple):
    path: str
    number: int | None


class VideoFrames(NamedTuple):
    found: list[Frame]
    missing: str = ""  # These are the missing frames, written like "3,7-9".


def needs_blender(frames: Sequence[Frame]) -> bool:
    """Return whether FFmpeg would show these frames differently from Blender."""
    return any(Path(frame.path).suffix.lower() in _NEEDS_BLENDER for frame in frames)


def start_of(frame: str) -> bytes:
    with suppress(OSError), Path(frame).open("rb") as file:  # FFmpeg will report a read error.
        return file.read(_HEADER_BYTES)
    return b""


def ffmpeg_input(frames: Sequence[str], rate: Fraction, folder: Path) -> list[str]:
    """List frames in a file of a temporary folder; return FFmpeg's arguments for it. Blocks."""
    lines = ["ffconcat version 1.0\n"]
    for place, frame in enumerate(frames, start=1):
        file = Path(frame).absolute()
        if "%" in str(file):  # FFmpeg would read `%03d` in a name as a number pattern.
            original, file = file, folder / f"{place:08}{file.suffix}"
            if not disk.link(original, file):
                shutil.copyfile(original, file)
        quoted = file.as_posix().replace("'", r"'\''")
        lines.append(f"file '{quoted}'\n")
    names = folder / "frames.txt"
    names.write_text("".join(lines), encoding="utf-8", errors="surrogateescape")
    # Without a frame rate (`-r`) before the input, FFmpeg would drop or repeat frames.
    return ["-r", str(rate), "-f", "concat", "-safe", "0", "-i", str(names)]


def find_frames(pattern: str, rendered: Sequence[tuple[str, str]] = ()) -> VideoFrames:
    """Return the frames for a pattern such as `/shot/*.png`, in order. Blocks. Raises `OSError`.

    `rendered` has Blender's output paths, each with the frames that were rendered to it. If it is
    given, other files are ignored. Brackets in folders are literal. The first view represents a
    stereo frame.
    """
    matching = _matching(pattern)
    folder = _normalized_folder(pattern)
    in_folder = [one for one in rendered if _normalized_folder(one[0]) == folder]
    frames = select_rendered(matching, in_folder or rendered)
    # The frames may have another format than the job type expects.
    if not frames.found and in_folder:
        files = _matching(str(Path(pattern).with_name("*")))
        images = [path for path in files if path.suffix.lower() in _PICTURES]
        frames = select_rendered(images, in_folder)
    if frames.found:
        return frames
    matching.sort(key=_natural_order)
    return VideoFrames([Frame(str(path), _number(path.name)) for path in matching])


def with_renamed_frames(
    frames: VideoFrames, pattern: str, rendered: Sequence[tuple[str, str]], outputs: str
) -> VideoFrames:
    """Add missing frames that scripts or templates have saved under other names. Blocks.

    A frame is only added if exactly one file has its number. `outputs` must be a folder with
    nothing but the job's results.
    """
    wanted = {number for _, numbers in rendered for number in parse_frames(numbers)}
    found = {frame.number or 0: frame for frame in frames.found}
    if frames.found and not frames.missing:
        return frames
    candidates: dict[int | None, list[Path]] = {}
    names = FrameNames(format_frames(wanted))
    for path in Path(outputs).rglob(f"*{Path(pattern).suffix}"):
        if path.suffix.lower() in _PICTURES:
            candidates.setdefault(names.frame_of(path.name), []).append(path)
    for number in wanted - found.keys():
        if len(paths := candidates.get(number, [])) == 1:
            found[number] = Frame(str(paths[0]), number)
    missing = format_frames(wanted - found.keys())
    return VideoFrames([found[number] for number in sorted(found)], missing)


def with_skipped_frames(frames: VideoFrames, output: str, numbers: str) -> VideoFrames:
    """Add the frames that the job has skipped because they existed. Blocks. Raises `OSError`.

    `output` is their path with `#` for the number. Empty files are placeholders, and are ignored.
    """
    if not frames.found:
        return frames
    kind, folder = Path(frames.found[0].path).suffix, Path(output).parent
    files = [one for one in folder.glob(f"*{kind}") if one.stat().st_size]
    skipped = select_rendered(files, [(output, numbers)])
    by_number = {frame.number or 0: frame for frame in (*skipped.found, *frames.found)}
    lists = filter(None, (frames.missing, skipped.missing))
    missing = {number for text in lists for number in parse_frames(text)} - by_number.keys()
    return VideoFrames([by_number[number] for number in sorted(by_number)], format_frames(missing))


def _normalized_folder(path: str) -> str:
    return os.path.normcase(os.path.normpath(Path(path).parent))


def _matching(pattern: str) -> list[Path]:
    """Return the files that match a pattern: first taken literally, then as FFmpeg reads it."""
    folder, name = Path(pattern).parent, Path(pattern).name
    if not folder.is_dir():
        return [Path(path) for each in _expand_braces(pattern) for path in glob(each)]  # noqa: PTH207 - the pattern may be absolute
    whole = (one for one in folder.iterdir() if one.suffix != partial_files.SUFFIX)
    names = [one.name for one in whole if not one.name.startswith(".")]
    matching = fnmatch.filter(names, name.replace("[", "[[]"))
    if not matching:
        matching = [one for each in _expand_braces(name) for one in fnmatch.filter(names, each)]
    return [folder / one for one in dict.fromkeys(matching) if (folder / one).is_file()]


def _expand_braces(pattern: str) -> list[str]:
    """Return all patterns for one with braces: `*.{png,jpg}` means `*.png` and `*.jpg`."""
    if (braces := _BRACES.search(pattern)) is None:
        return [pattern]
    start, end = pattern[: braces.start()], pattern[braces.end() :]
    return [one for part in braces[1].split(",") for one in _expand_braces(start + part + end)]


def select_rendered(found: Iterable[Path], rendered: Sequence[tuple[str, str]]) -> VideoFrames:
    """Pick the file for each rendered frame from the `found` files, and list the missing frames."""
    by_stem: dict[str, str] = {}
    for path in sorted(found, key=_preference):
        by_stem.setdefault(path.stem, str(path))
        # With Blender's option File Extensions off, text after a dot is part of the frame's name.
        if path.suffix.lower() not in _PICTURES:
            by_stem.setdefault(path.name, str(path))
    frames: dict[int, str] = {}
    missing: set[int] = set()
    for output, numbers in rendered:
        stems = {
            number: re.split(r"[/\\]", stem)[-1]
            for number, stem in expected_image_paths(output, parse_frames(numbers)).items()
        }
        is_mono = any(stem in by_stem for stem in stems.values())
        view = "" if is_mono else _first_view_suffix(by_stem, stems)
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
    return min(counts, key=lambda tail: (-counts[tail], tail.count("_"), tail), default="")


def _natural_order(path: Path) -> tuple[str, int, str]:
    """Return a sort key by number, so that 1000000 comes after 999999."""
    head, number, tail = split_number(path.name)
    return head, int(number) if number.isdecimal() else -1, tail


def _number(name: str) -> int | None:
    number = split_number(name).number
    return int(number) if number.isdecimal() else None
