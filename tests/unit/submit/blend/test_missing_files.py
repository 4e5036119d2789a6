"""Files that a scene lacks, and where they may be."""

from pathlib import Path

import pytest

from flamenco_p2p.submit.blend.data_blocks import FileReference
from flamenco_p2p.submit.blend.file_finder import MissingFiles

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize("former", ["/home/anna/film", "C:\\Users\\anna\\film"])
@pytest.mark.parametrize("place", ["film/shots/wood.png", "film/textures/oak/wood.png"])
def test_a_file_of_a_project_that_was_moved_is_found(
    tmp_path: Path, former: str, place: str
) -> None:
    now = tmp_path / place
    now.parent.mkdir(parents=True)
    now.touch()
    folder = tmp_path / "film" / "shots"
    folder.mkdir(exist_ok=True)
    path = f"{former}/{place.removeprefix('film/')}"
    assert f"“{now.as_posix()}” now" in remedy_for(path, folder)


def test_another_file_with_the_same_name_is_not_taken_for_a_missing_one(tmp_path: Path) -> None:
    (tmp_path / "wood.png").touch()
    folder = tmp_path / "shots"
    folder.mkdir()
    assert remedy_for("/home/anna/textures/wood.png", folder).startswith("Restore the file")


def test_a_file_that_was_moved_within_its_project_is_found_if_only_one_has_its_name(
    tmp_path: Path,
) -> None:
    for folder in ("shots", "maps/oak", "maps/pine"):
        (tmp_path / folder).mkdir(parents=True)
    (tmp_path / "maps/oak/wood.png").touch()
    former = f"{tmp_path.as_posix()}/textures/wood.png"
    now = (tmp_path / "maps/oak/wood.png").as_posix()
    assert f"“{now}” now" in remedy_for(former, tmp_path / "shots")
    (tmp_path / "maps/pine/wood.png").touch()
    assert remedy_for(former, tmp_path / "shots").startswith("Restore the file")


@pytest.mark.parametrize(
    ("numbers", "gap"),
    [("1 2 4 5", "s_003.png"), ("1 2 3", None), ("1 3 5 7", None), ("1 2 8 9", None)],
)
def test_a_gap_in_a_sequence_is_named_unless_it_has_a_step(numbers: str, gap: str | None) -> None:
    files = [f"/seq/s_00{number}.png" for number in numbers.split()]
    missing = MissingFiles(files, "/")
    missing.check_sequence(files, "image “smoke”")
    assert [*missing.problems] == ([f"/seq/{gap}"] if gap else [])


def remedy_for(path: str, folder: Path) -> str:
    """Return what to do about a missing file of a .blend in a folder."""
    missing = MissingFiles(set(), folder.as_posix())
    missing.add(FileReference(path), path, "image “wood”", shown=True)
    return missing.problems[path].remedy
