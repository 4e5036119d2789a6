"""`submit --output scene`: renders to where Blender's *Render Animation* would write.

Frames that are there already are left out, or make room, as the scene's *Overwrite* says. With
*Placeholders*, other Blenders leave empty files for the frames that they are rendering, which count
as well.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import Any, Final

from flamenco_p2p.farm.errors import Refused
from flamenco_p2p.rules.frames.blender_arguments import backup_path, frame_path
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.submit.scene_output import frame_files
from flamenco_p2p.system.disk import replace

SCENE: Final = "scene"
"""The value of `--output`; a folder of this name is `./scene`."""


def existing_frames(settings: dict[str, Any]) -> dict[int, Path]:
    """Return a file of each frame that exists; for Blender, one view is enough. Blocks."""
    return {frame: path for frame, path in frame_files(settings) if path.exists()}


def passes_of(settings: Mapping[str, Any]) -> list[Path]:
    """Return the files that the File Output nodes of a job save."""
    patterns = [path for path in _other_files(settings) if "#" in path.name]
    frames = parse_frames(settings["frames"])
    return [Path(frame_path(str(pattern), frame)) for pattern in patterns for frame in frames]


def files_to_replace(settings: dict[str, Any]) -> list[Path]:
    """Return the files that have the names of a job's frames, passes or video. Blocks."""
    videos = [path for path in _other_files(settings) if "#" not in path.name]
    others = [path for path in (*videos, *passes_of(settings)) if path.exists()]
    frames = () if videos else frame_files(settings)
    return [*(path for _, path in frames if path.exists()), *others]


def _other_files(settings: Mapping[str, Any]) -> list[Path]:
    names = str(settings.get("other_files", "")).splitlines()
    return [Path(settings["render_output_root"], name) for name in names]


def without_frames(settings: dict[str, Any], existing: Collection[int]) -> dict[str, Any]:
    """Return a job's settings without the frames that exist. Raises `Refused` if none is left."""
    missing = {*parse_frames(settings["frames"])}.difference(existing)
    if not missing:
        raise Refused(
            "All of these frames are there already, and the scene does not overwrite them.",
            remedy="Choose others with --frames, or turn on “Overwrite” in Blender.",
        )
    skipped = {"skipped_frames": format_frames(existing)} if "skipped_frames" in settings else {}
    return settings | skipped | {"frames": format_frames(missing)}


def skipped_text(existing: Mapping[int, Path]) -> str:
    """Say how many frames are left out, and which are only placeholders. Blocks."""
    text = f"{_count_text(len(existing))} skipped, as the scene does not overwrite files."
    if empty := [frame for frame, path in existing.items() if not path.stat().st_size]:
        return (
            f"{text} The files of {format_frames(empty)} are empty: delete them, and submit again."
        )
    return text


@contextmanager
def replaced(
    existing: Iterable[Path],
    find_others: Callable[[Sequence[Path]], Collection[Path]],
    *,
    confirm: Callable[[str], None] | None,
    say: Callable[[str], None] | None,
    noun: str = "frame",
) -> Iterator[None]:
    """Let a new job replace frames. Those that the farm did not write get other names.

    `confirm` raises unless a person agrees; if the body fails, it is undone. `find_others` returns
    these frames; if there are none, it lets the job replace all.
    """
    frames = sorted(existing)
    others = sorted(find_others(frames))  # also without any, for the preview video
    if others and confirm is not None:
        confirm(f"{_count_text(len(others), noun)} there already, such as {others[0]}. Replace?")
    if frames and say is not None:
        say(_replaced_text(len(frames), len(others), noun))
    if others:
        find_others(sorted({*frames}.difference(others)))
    moved: dict[Path, Path] = {}
    try:
        for path in others:
            moved[path] = _free_name(path)
            replace(path, moved[path])
        yield
    except BaseException:
        for path, backup in moved.items():
            if backup.exists() and not path.exists():
                replace(backup, path)
        raise


def _replaced_text(count: int, others: int, noun: str) -> str:
    text = f"{_count_text(count, noun)} replaced"
    if not others:
        return f"{text}."
    if others == count:
        return f"{text}; the old files get names that end in “.old”."
    return f"{text}; {others:,} of the old files, not written by the farm, get the ending “.old”."


def _count_text(count: int, noun: str = "frame") -> str:
    return f"1 {noun} is" if count == 1 else f"{count:,} {noun}s are"


def _free_name(path: Path) -> Path:
    number = 1
    while (free := Path(backup_path(str(path), unfinished=False, number=number))).exists():
        number += 1
    return free
