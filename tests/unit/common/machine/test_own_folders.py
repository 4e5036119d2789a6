"""The program deletes a folder only as far as its mark allows."""

import shutil
from pathlib import Path

import pytest

from flamenco_p2p.common.machine import own_folders
from flamenco_p2p.common.machine.own_folders import MARK, delete_tree, make_folder, own_folders_in


def write(folder: Path, *names: str) -> None:
    for name in names:
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text("content")


def files_in(folder: Path) -> set[str]:
    return {path.relative_to(folder).as_posix() for path in folder.rglob("*") if path.is_file()}


def list_files(folder: Path, *names: str) -> None:
    (folder / MARK).write_bytes(own_folders.list_text(folder.name, map(Path, names)))


@pytest.mark.parametrize("beside", [False, True])
def test_a_marked_folder_is_deleted_with_its_read_only_files(tmp_path: Path, beside: bool) -> None:
    make_folder(folder := tmp_path / "staging", beside=beside)
    assert any(folder.iterdir()) != beside
    write(folder, "a/frame.png")
    (folder / "a/frame.png").chmod(0o444)
    assert own_folders_in(tmp_path) == [folder]
    assert delete_tree(folder)
    assert not any(tmp_path.iterdir())


def test_a_persons_folder_is_neither_taken_nor_deleted(tmp_path: Path) -> None:
    write(tmp_path, "staging/painting.png")
    with pytest.raises(FileExistsError):
        make_folder(tmp_path / "staging")
    assert not delete_tree(tmp_path / "staging")
    assert files_in(tmp_path) == {"staging/painting.png"}


def test_a_persons_copy_of_a_marked_folder_stays(tmp_path: Path) -> None:
    make_folder(tmp_path / "staging")
    write(tmp_path, "staging/frame.png")
    shutil.copytree(tmp_path / "staging", tmp_path / "rescued")
    assert not delete_tree(tmp_path / "rescued")
    assert (tmp_path / "rescued/frame.png").exists()


def test_a_folder_that_a_kill_has_left_without_its_mark_is_used_or_deleted(tmp_path: Path) -> None:
    for name in ("used", "deleted"):
        (tmp_path / name).mkdir()
    make_folder(tmp_path / "used")
    assert delete_tree(tmp_path / "deleted")
    assert own_folders_in(tmp_path) == [tmp_path / "used"]


def test_a_list_limits_the_deletion_to_its_files_and_their_bytecode(tmp_path: Path) -> None:
    theirs = {"program/notes.txt", "program/lib/mine.py", "program/icon/art.svg", "outside"}
    write(tmp_path, *theirs, "program/lib/a.py", "program/lib/__pycache__/a.cpython-311.pyc")
    write(tmp_path, "program/bin/start")
    list_files(tmp_path / "program", "lib/a.py", "bin/start", "icon", "../outside")
    assert not delete_tree(tmp_path / "program" / "lib")
    assert not delete_tree(tmp_path / "program")
    assert files_in(tmp_path) == theirs
    assert not (tmp_path / "program/bin").exists()


@pytest.mark.posix
def test_nothing_is_deleted_through_a_link(tmp_path: Path) -> None:
    make_folder(elsewhere := tmp_path / "disk" / "linked")
    write(elsewhere, "a.py")
    for name in ("whole", "listed"):
        make_folder(tmp_path / name)
        (tmp_path / name / "lib").symlink_to(elsewhere)
    list_files(tmp_path / "listed", "lib/a.py")
    (tmp_path / "linked").symlink_to(elsewhere)

    assert delete_tree(tmp_path / "whole")
    assert not delete_tree(tmp_path / "listed")
    assert not delete_tree(tmp_path / "linked", has_other_record=True)
    assert (elsewhere / "a.py").exists()
