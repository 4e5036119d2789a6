"""Whether jobs can be stored in a folder."""

from pathlib import Path

import pytest

from flamenco_p2p.transfers.shared_storage import (
    PROGRAM_FOLDER,
    why_unusable,
)

pytestmark = pytest.mark.on_windows


def test_a_writable_folder_is_usable_and_left_unchanged(tmp_path: Path) -> None:
    assert why_unusable(str(tmp_path)) == ""
    assert list(tmp_path.iterdir()) == []


def test_the_problem_of_a_folder_is_described(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    assert why_unusable(str(tmp_path / "none")) == "The folder does not exist."
    assert why_unusable(str(tmp_path / "file")) == "This is not a folder."


@pytest.mark.linux
def test_a_folder_that_the_system_refuses_is_described() -> None:
    assert why_unusable("/proc").startswith("Files cannot be written there")
    assert "cannot be opened" in why_unusable("/" + "x" * 5000)


@pytest.mark.not_in_wine("it makes no symbolic links")
def test_the_folder_of_the_program_is_refused(tmp_path: Path) -> None:
    (tmp_path / "link").symlink_to(PROGRAM_FOLDER)
    for path in (PROGRAM_FOLDER, PROGRAM_FOLDER / "docs", tmp_path / "link"):
        assert why_unusable(str(path)).startswith("The program itself")
