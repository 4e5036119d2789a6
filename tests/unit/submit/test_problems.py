"""Problems with a job's files are found before the submission.

Problems that need a real .blend are tested in integration/test_scene_dependencies.
"""

from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from blender_asset_tracer.blendfile.exceptions import BlendFileError

from flamenco_p2p.common.notices import warnings
from flamenco_p2p.submit import problems
from flamenco_p2p.submit.blend import dependencies, file_finder
from flamenco_p2p.submit.blend.data_blocks import FileReference, ReferenceKind, TextSlot
from flamenco_p2p.submit.blend.dependencies import DependencyTracer, ResolvedReference
from flamenco_p2p.submit.blend.file_finder import LARGE_BYTES
from flamenco_p2p.submit.blend.file_references import READERS
from flamenco_p2p.submit.blend.paths import absolute, split_built_path
from flamenco_p2p.submit.blend.scan_child import PathRewriting, folder_problems
from flamenco_p2p.submit.blend.scan_messages import ByteEdit, NeededFile, ScanResult
from flamenco_p2p.submit.preflight import complete_scan
from flamenco_p2p.wire.submissions import BlenderProfile, Problem

pytestmark = pytest.mark.on_windows


class Shot:
    """A .blend in a project, and a texture elsewhere."""

    def __init__(self, folder: Path) -> None:
        self.blend = f"{folder}/project/shot.blend"
        self.texture = folder / "elsewhere" / "wood.png"
        self.texture.parent.mkdir()
        self.texture.write_bytes(b"brown")
        self.tracer = DependencyTracer(self.blend)


def large(shot: Shot) -> Sequence[Problem]:
    with shot.texture.open("r+b") as file:
        file.truncate(LARGE_BYTES)
    shot.tracer.add(str(shot.texture))
    return shot.tracer.problems


def crowded(shot: Shot) -> Sequence[Problem]:
    for number in range(3):
        (shot.texture.parent / str(number)).touch()
    assert not shot.tracer.add(str(shot.texture.parent))
    return shot.tracer.problems


def unshared(shot: Shot) -> Sequence[Problem]:
    shot.tracer.add(str(shot.texture))
    return [*folder_problems(shot.tracer, ["/farm"], warnings.NOT_SHARED)]


def deep(shot: Shot) -> Sequence[Problem]:
    """Give the path only little room in the .blend."""
    shot.tracer.add(str(shot.texture))
    reference = FileReference(str(shot.texture), slot=TextSlot(start=0, room=16))
    resolved = ResolvedReference(reference, str(shot.texture), shot.blend)
    shot.tracer.references[shot.blend].append(resolved)
    assert PathRewriting(shot.tracer).edits(shot.blend) == ()
    return shot.tracer.problems


def built(shot: Shot) -> Sequence[Problem]:
    """Let the scene build paths into a large folder."""
    for number in range(3):
        (shot.texture.parent / f"{number}.png").write_bytes(b"brown")
    reference = FileReference("//../elsewhere/", ReferenceKind.BUILT, TextSlot(0, 99), sure=False)
    resolved = ResolvedReference(reference, str(shot.texture.parent), shot.blend)
    shot.tracer._resolve(shot.blend, resolved, "object “wood”", shown=True)
    assert not shot.tracer.files
    return shot.tracer.problems


def read(structure: bytes, fields: dict[bytes, Any], used_by: str) -> Sequence[Problem]:
    """Return the warnings about a data-block with these fields."""
    block: Any = fields
    found = [one for one in READERS[structure](block, block) if not isinstance(one, FileReference)]
    return [problems.problem(warning.value, "", used_by) for warning in found]


def unsaved(_: Shot) -> Sequence[Problem]:
    return read(b"Image", {b"name": b""}, "image “wood”")


class Case(NamedTuple):
    """A problem and its text. `blocks`: the artist must agree first."""

    see: Callable[[Shot], Sequence[Problem]]
    kind: str
    blocks: bool
    text: str


CASES = (
    Case(large, "large", False, "has 1.0 GB; the job uses it"),
    Case(crowded, "large", True, "has more than 2 files"),
    Case(unshared, "unshared", False, "A file is in “"),
    Case(deep, "deep", True, "wood.png” is too long for the job"),
    Case(built, "folder", False, "The object “wood” builds paths to files in “"),
    Case(unsaved, "unsaved", True, "The image “wood” was never saved"),
)


@pytest.mark.parametrize("case", CASES, ids=lambda case: case.see.__name__)
def test_a_problem_is_reported_with_a_remedy(
    case: Case, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for module in (dependencies, file_finder):
        monkeypatch.setattr(module, "MAX_IN_FOLDER", 2)
    monkeypatch.setattr(file_finder, "MAX_UNASKED", 2)
    (problem,) = case.see(Shot(tmp_path))
    assert (problem.kind, problem.blocks) == (case.kind, case.blocks)
    assert case.text in problem.sentence
    assert problem.remedy


@pytest.mark.parametrize("listed", ["Wave_2.PNG", "wave_2.png"])
def test_frames_are_found_whatever_the_case_of_their_names(
    tmp_path: Path, listed: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On disks of Windows and macOS, both names are one file."""
    (tmp_path / "wave_1.png").touch()
    (tmp_path / "wave_2.png").touch()
    monkeypatch.setattr(file_finder.os, "listdir", lambda _: ["wave_1.png", listed])
    named = FileReference("", ReferenceKind.FRAMES)
    finder = file_finder.FileFinder((), [])
    found = finder.matching_files(named, f"{tmp_path}/wave_1.png", "", shown=True)
    assert {*found} == {f"{tmp_path}/wave_1.png", f"{tmp_path}/wave_2.png"}


def test_a_chosen_folder_outside_needs_relative_paths_in_scripts(tmp_path: Path) -> None:
    shot = Shot(tmp_path)
    shot.tracer.add(shot.texture.parent.as_posix())
    [problem] = folder_problems(shot.tracer, [f"{tmp_path}/project"], warnings.OUTSIDE)
    assert "relative to the .blend" in problem.remedy


def test_a_folder_that_the_artist_chose_is_copied_whatever_its_size(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_finder, "MAX_IN_FOLDER", 0)
    monkeypatch.setattr(file_finder, "MAX_UNASKED", 0)
    shot = Shot(tmp_path)
    Path(shot.blend).parent.mkdir()
    Path(shot.blend).write_bytes(b"no blend")
    shot.tracer.whole_folders = (shot.texture.parent.as_posix(),)
    with pytest.raises(BlendFileError):
        shot.tracer.run()
    assert shot.texture.as_posix() in shot.tracer.files
    reference = FileReference("//../elsewhere/", ReferenceKind.BUILT, TextSlot(0, 99), sure=False)
    resolved = ResolvedReference(reference, str(shot.texture.parent), shot.blend)
    shot.tracer._resolve(shot.blend, resolved, "object “wood”", shown=True)
    assert not shot.tracer.problems


@pytest.mark.parametrize("text", ["/", "/wood", "//", "//wood_{frame}.png"])
def test_only_files_that_a_built_path_may_mean_are_copied(tmp_path: Path, text: str) -> None:
    """Texts that nodes join are often only a separator, or the middle of a path."""
    shot = Shot(tmp_path)
    for name in ("shot.blend", "wood_1.png", "wood_2.png", "other.png"):
        (tmp_path / "project").mkdir(exist_ok=True)
        (tmp_path / "project" / name).write_bytes(b"-")
    reference = FileReference(text, ReferenceKind.BUILT, TextSlot(0, 99), sure=False)
    folder = absolute(split_built_path(text)[0], shot.blend)
    resolved = ResolvedReference(reference, folder, shot.blend)
    shot.tracer._resolve(shot.blend, resolved, "object “wood”", shown=True)
    found = {"//": 4, "//wood_{frame}.png": 2}
    assert len(shot.tracer.files) == found.get(text, 0)
    assert [one.kind for one in shot.tracer.problems] == (["built"] if text == "//" else [])


@pytest.mark.parametrize("paths_differ", [True, False])
async def test_absolute_paths_are_reported_if_a_shared_folder_has_other_paths_elsewhere(
    tmp_path: Path, paths_differ: bool
) -> None:
    edits, scan = (ByteEdit(0, 8, b"//a.png"),), ScanResult()
    scan.files += [NeededFile(path=b"S:/a", place="a", size=1, mtime_ns=0, inode=0, edits=edits)]
    await complete_scan(
        scan, tmp_path / "a.blend", "", BlenderProfile(), tmp_path,
        copies_files=False, paths_differ=paths_differ,
    )  # fmt: skip
    assert [problems.is_lasting(one) for one in scan.problems] == [True] * paths_differ
