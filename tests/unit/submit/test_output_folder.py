"""An unusable output folder is noticed before rendering."""

import errno
import os
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.submit.preflight import output_folder_problem
from tests.support.small_disk import small_disk

pytestmark = pytest.mark.on_windows


@pytest.mark.parametrize("place", ["there", "there/new/deeper [1]"])
def test_the_check_leaves_nothing_behind(tmp_path: Path, place: str) -> None:
    (tmp_path / "there").mkdir()
    assert output_folder_problem(str(tmp_path / place)) is None
    assert [*tmp_path.rglob("*")] == [tmp_path / "there"]


@pytest.mark.parametrize("place", ["file", "file/below", "x" * 300, "no\0name"])
def test_an_impossible_path_is_reported(tmp_path: Path, place: str) -> None:
    (tmp_path / "file").touch()
    problem = output_folder_problem(str(tmp_path / place))
    assert problem is not None
    assert problem.blocks


@pytest.mark.parametrize("folder", ["\\\\nas\\film\\out", "P:\\out"])
@pytest.mark.posix
def test_a_path_of_windows_is_no_folder_on_other_systems(folder: str) -> None:
    problem = output_folder_problem(folder)
    assert problem is not None
    assert "path of Windows" in problem.sentence


def test_a_missing_drive_is_reported(monkeypatch: pytest.MonkeyPatch) -> None:
    """On Windows even the root of a path may be missing."""
    monkeypatch.setattr(os.path, "lexists", lambda _: False)
    monkeypatch.setattr(Path, "is_dir", lambda _: False)
    problem = output_folder_problem("/render")
    assert problem is not None
    assert f"“{Path.cwd().anchor}” is not connected" in problem.sentence


@pytest.mark.linux
def test_a_read_only_disk_is_reported(tmp_path: Path) -> None:
    mount = ["mount", "-t", "tmpfs", "-o", "ro", "tmpfs", str(tmp_path)]
    if subprocess.run(mount, check=False).returncode:
        pytest.skip("no disk can be mounted here")
    try:
        problem = output_folder_problem(str(tmp_path / "render"))
    finally:
        subprocess.run(["umount", str(tmp_path)], check=True)
    assert problem is not None
    assert "read-only" in problem.sentence


@pytest.mark.linux
def test_a_full_disk_is_reported(tmp_path: Path) -> None:
    with small_disk(tmp_path / "disk") as disk:
        assert output_folder_problem(str(disk.folder)) is None
        disk.fill()
        assert output_folder_problem(str(disk.folder / "render")) is not None


def test_a_forbidden_folder_is_tried_only_once(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """On Windows, `mkdtemp` would take the refusal for a name that is in use."""
    tries = []

    def refuse(path: str, *_: object) -> None:
        tries.append(path)
        assert len(tries) == 1
        raise PermissionError(errno.EACCES, "Access is denied")

    monkeypatch.setattr(os, "mkdir", refuse)
    assert output_folder_problem(str(tmp_path)) is not None
