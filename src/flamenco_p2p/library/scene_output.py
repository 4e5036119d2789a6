"""`submit --output scene`: renders to where Blender's *Render Animation* would write.

Frames that are there already are left out, or make room, as the scene's *Overwrite* says. With
*Placeholders*, other Blenders leave empty files for the frames that they are rendering, which count
as well.
"""

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from msgspec import structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.frames.output_files import output_files, without_existing
from flamenco_p2p.common.results.retouches import retouches_text
from flamenco_p2p.library.node_submission import find_existing_output
from flamenco_p2p.library.target import TargetNode
from flamenco_p2p.rules.files.transfer_mode import output_folder
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames, parse_frames
from flamenco_p2p.submit.profile_files import brings_addons
from flamenco_p2p.system import drives
from flamenco_p2p.wire.files.transferred_files import ExistingOutputWanted
from flamenco_p2p.wire.submissions import SubmissionWanted


class AllFramesExist(Refused):
    """A job would have nothing to render."""


def skip_existing(settings: dict[str, Any]) -> str:
    """Remove the frames that exist from a job's settings; return a note on them, or "". Blocks.

    Raises `Refused` if no frame is left.
    """
    files = output_files(settings, parse_frames(settings["frames"]))
    existing = [path for path in files.frames if _exists(path)]
    settings |= without_existing(settings, files, existing, format_frames)
    skipped = {files.frames[path]: Path(path) for path in existing}
    if not settings["frames"]:
        raise AllFramesExist(
            "All of these frames are there already, and the scene does not overwrite them.",
            remedy=_placeholders_text(skipped)
            or "Choose other frames, delete their files, or turn on “Overwrite” in Blender.",
        )
    return skipped_text(skipped) if skipped else ""


def _exists(path: str | Path) -> bool:
    drives.progress(path)
    return Path(path).exists()


def skipped_text(existing: Mapping[int, Path]) -> str:
    """Say how many frames are left out, and which are only placeholders. Blocks."""
    text = f"{_count_text(len(existing))} skipped, as the scene does not overwrite files."
    return f"{text} {_placeholders_text(existing)}".rstrip()


def _placeholders_text(existing: Mapping[int, Path]) -> str:
    if empty := [frame for frame, path in drives.each(existing.items()) if not path.stat().st_size]:
        if len(empty) == 1:
            return f"The file of frame {empty[0]} is empty: delete it, and submit again."
        return (
            f"The files of frames {format_frames(empty)} are empty: delete them, and submit again."
        )
    return ""


class OldFiles:
    """The existing files with the names of a job's frames, passes or video. Creating it blocks."""

    def __init__(self, wanted: SubmissionWanted, settings: Mapping[str, Any]) -> None:
        self._wanted, self._settings = wanted, settings
        files = output_files(settings, listed_frames(settings["frames"]))
        self._passes = {*map(Path, files.passes)}
        self.paths = sorted(filter(_exists, (*map(Path, files.results), *self._passes)))
        self._noun = "file" if files.videos or files.passes else "frame"
        self._frames = {Path(path).as_posix(): frame for path, frame in files.frames.items()}
        self._retouched: list[Path] = []

    async def release(self, target: TargetNode, *, is_agreed: bool = False) -> list[Path]:
        """Return those that the farm did not make. If none, or as agreed, release all names."""
        folder, way = Path(output_folder(self._settings)), self._wanted.way
        names = {one: one.relative_to(folder).as_posix() for one in self.paths}
        wanted = ExistingOutputWanted(
            blendfile=self._wanted.blendfile,
            folder=str(folder),
            names=tuple(name for path, name in names.items() if path not in self._passes),
            passes=tuple(name for path, name in names.items() if path in self._passes),
            way="peer" if way == "auto" and brings_addons(self._wanted.profile) else way,
            overwrites=bool(self._settings.get("overwrite")),
            replace=is_agreed,
        )
        found = await find_existing_output(target, wanted)
        self._retouched = [folder / name for name in found.retouched]
        if found.existing and not found.others and "overwrite" not in self._settings:
            # The job's type lacks that setting, so its results replace only what is released.
            await find_existing_output(target, structs.replace(wanted, replace=True))
        return sorted({folder / name for name in found.others})

    def to_set_aside(self, others: Sequence[Path]) -> list[Path]:
        """Return those of the other files that make room whatever their frames show."""
        return [one for one in others if one not in self._retouched]

    def _retouches_text(self) -> str:
        return retouches_text([one.as_posix() for one in self._retouched], self._frames)

    def question(self, others: Sequence[Path]) -> str:
        retouches = self._retouches_text()
        if not (foreign := self.to_set_aside(others)):
            return f"{retouches} Render?"
        count = _count_text(len(self.paths), self._noun)
        return f"{retouches} {count} there already, such as {foreign[0]}. Replace?".lstrip()

    def note(self, others: int) -> str:
        """`others`: how many files the farm has not made, with the retouches."""
        replaced, others = len(self.paths) - len(self._retouched), others - len(self._retouched)
        text = f"{_count_text(replaced, self._noun)} replaced"
        if self.paths and self._passes.issuperset(self.paths):  # not in the frames' folder, perhaps
            text += f", such as {self.paths[0]}"
        if others == replaced:
            text += "; the old files get names that end in “.old”"
        elif others:
            text += f"; {others:,} of the old files, not written by the farm, will end in “.old”"
        retouches = self._retouches_text()
        return f"{text}. {retouches}".rstrip() if replaced else retouches


def _count_text(count: int, noun: str = "frame") -> str:
    return f"1 {noun} is" if count == 1 else f"{count:,} {noun}s are"
