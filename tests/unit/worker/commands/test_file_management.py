"""The commands for files and folders."""

import asyncio
import errno
import os
import threading
from collections.abc import Mapping
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p.farm.files import TaskFolders
from flamenco_p2p.worker.commands import CommandFailed, file_management, run_command
from tests.unit.worker.recording_context import RecordingContext

pytestmark = pytest.mark.on_windows


async def failure(name: str, parameters: Mapping[str, Any], context: RecordingContext) -> str:
    with pytest.raises(CommandFailed) as failed:
        await run_command(name, parameters, context)
    return str(failed.value)


def logged(path: Path) -> str:
    return str(path).replace("\\", "\\\\")


def names_in(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def change_at(path: Path, when: datetime) -> None:
    os.utime(path, (when.timestamp(), when.timestamp()))


async def test_an_existing_directory_is_no_error(tmp_path: Path) -> None:
    context = RecordingContext()
    path = tmp_path / "a" / "b"
    for _ in range(2):
        await run_command("make-directory", {"path": str(path)}, context)
    assert path.is_dir()
    assert context.lines == [f'make-directory: creating directory "{logged(path)}"'] * 2


async def test_a_directory_that_cannot_be_created_fails_the_task(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    path = tmp_path / "file" / "folder"
    context = RecordingContext()
    text = await failure("make-directory", {"path": str(path)}, context)
    assert text.startswith(f'make-directory: could not create directory "{logged(path)}": ')
    assert context.lines[-1] == text


async def test_moving_renames_the_directory_and_logs_it(tmp_path: Path) -> None:
    source, target = tmp_path / "from", tmp_path / "to"
    source.mkdir()
    (source / "frame.png").write_text("image")
    context = RecordingContext()
    await run_command("move-directory", {"src": str(source), "dest": str(target)}, context)
    assert (target / "frame.png").read_text() == "image"
    assert not source.exists()
    assert context.lines == [f'move-directory: moving "{logged(source)}" to "{logged(target)}"']


async def test_an_existing_target_gets_its_date_as_suffix(tmp_path: Path) -> None:
    target = tmp_path / "dest"
    half_second_down = datetime(2006, 1, 2, 15, 4, 4, 600_000).astimezone()
    for when in (half_second_down, datetime(2006, 1, 2, 15, 4, 5).astimezone()):
        (tmp_path / "src").mkdir()
        target.mkdir(exist_ok=True)
        change_at(target, when)
        values = {"src": str(tmp_path / "src"), "dest": str(target)}
        await run_command("move-directory", values, RecordingContext())
    assert names_in(tmp_path) == ["dest", "dest-2006-01-02_150405", "dest-2006-01-02_150405-001"]


@pytest.mark.parametrize(
    ("there", "new"),
    [((), "t-001"), (("t-1", "t-003", "t-46"), "t-047"), (("t-46", "t-10327"), "t-10328")],
)
def test_the_next_free_number_follows_the_highest_one(
    tmp_path: Path, there: tuple[str, ...], new: str
) -> None:
    for name in (*there, "t-x", "u-99999"):
        (tmp_path / name).touch()
    assert file_management._numbered(tmp_path / "t").name == new


async def test_a_missing_source_is_an_error(tmp_path: Path) -> None:
    source, target = tmp_path / "none", tmp_path / "dest"
    target.mkdir()
    context = RecordingContext()
    text = await failure("move-directory", {"src": str(source), "dest": str(target)}, context)
    assert text == (
        f'move-directory: parameter "src" has invalid value {source}: path does not exist'
    )
    assert context.lines == [
        f'move-directory: source path "{logged(source)}" does not exist, not moving anything'
    ]
    assert names_in(tmp_path) == ["dest"]


@pytest.fixture
def no_renames_across(monkeypatch: pytest.MonkeyPatch) -> None:
    """Make renaming between two folders fail as between file systems, which would need root."""
    rename = Path.rename

    def refuse(self: Path, target: Path) -> Path:
        if self.parent != target.parent:
            raise OSError(errno.EXDEV, "Invalid cross-device link")
        return rename(self, target)

    monkeypatch.setattr(Path, "rename", refuse)


@pytest.mark.usefixtures("no_renames_across")
@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_moving_works_between_file_systems(tmp_path: Path) -> None:
    source = tmp_path / "one" / "folder"
    (source / "sub").mkdir(parents=True)
    (source / "sub" / "frame.png").write_text("image")
    (source / "link").symlink_to("sub")
    change_at(source / "sub" / "frame.png", datetime(2020, 1, 1).astimezone())
    (tmp_path / "two").mkdir()
    target = tmp_path / "two" / "folder"
    await run_command(
        "move-directory", {"src": str(source), "dest": str(target)}, RecordingContext()
    )
    assert (target / "sub" / "frame.png").read_text() == "image"
    assert (target / "link").readlink() == Path("sub")
    assert (target / "sub" / "frame.png").stat().st_mtime < 1_600_000_000
    assert names_in(tmp_path / "one") == []
    assert names_in(tmp_path / "two") == ["folder"]


@pytest.mark.usefixtures("no_renames_across")
async def test_a_source_that_cannot_be_deleted_is_still_moved(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = tmp_path / "one" / "folder", tmp_path / "two" / "folder"
    source.mkdir(parents=True)
    target.parent.mkdir()
    (source / "frame.png").write_text("image")

    def refuse(path: str, **_: object) -> None:
        Path(path, "frame.png").unlink()
        raise PermissionError(errno.EACCES, "Permission denied")

    monkeypatch.setattr("shutil.rmtree", refuse)
    await run_command(
        "move-directory", {"src": str(source), "dest": str(target)}, RecordingContext()
    )
    assert names_in(target) == ["frame.png"]


@pytest.mark.usefixtures("no_renames_across")
async def test_a_cancelled_move_between_file_systems_keeps_the_source(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "one").mkdir()
    (tmp_path / "two").mkdir()
    source, target = tmp_path / "one" / "file", tmp_path / "two" / "file"
    source.write_text("content")
    copying, cancelled = threading.Event(), threading.Event()
    copy = file_management._copy_content

    def copy_late(a: Path, b: Path) -> None:
        copying.set()
        cancelled.wait(10)
        copy(a, b)

    monkeypatch.setattr(file_management, "_copy_content", copy_late)
    values = {"src": str(source), "dest": str(target)}
    running = asyncio.Task(run_command("move-directory", values, RecordingContext()))
    await asyncio.to_thread(copying.wait, 10)
    running.cancel()
    await asyncio.sleep(0)  # it notices
    cancelled.set()
    with pytest.raises(asyncio.CancelledError):
        await running
    assert source.read_text() == "content"
    assert names_in(tmp_path / "two") == []


async def test_copying_creates_missing_folders(tmp_path: Path) -> None:
    source, target = tmp_path / "a", tmp_path / "x" / "y" / "b"
    source.write_bytes(b"1" * 3_000_000)
    context = RecordingContext()
    await run_command("copy-file", {"src": str(source), "dest": str(target)}, context)
    assert target.read_bytes() == source.read_bytes()
    assert names_in(target.parent) == ["b"]
    assert (tmp_path / "x").stat().st_mode & 0o777 == (0o777 if os.name == "nt" else 0o750)
    assert context.lines == [
        f'copy-file: copying "{logged(source)}" to "{logged(target)}"',
        f'copy-file: copied "{logged(source)}" to "{logged(target)}"',
    ]


@pytest.mark.parametrize(
    ("source", "target", "says"),
    [
        ("{folder}/file", "{folder}/there", "already exists"),
        ("{folder}/sub", "{folder}/new", "not a regular file"),
        ("file", "{folder}/new", "must be absolute"),
        ("{folder}/file", "new", "must be absolute"),
        ("{folder}/none", "{folder}/new", "does not exist"),
        ("", "{folder}/new", 'mandatory parameter "src" is missing'),
        ("{folder}/file", "", 'mandatory parameter "dest" is missing'),
    ],
)
async def test_an_invalid_copy_changes_nothing(
    tmp_path: Path, source: str, target: str, says: str
) -> None:
    (tmp_path / "file").write_text("new")
    (tmp_path / "there").write_text("old")
    (tmp_path / "sub").mkdir()
    values = {"src": source.format(folder=tmp_path), "dest": target.format(folder=tmp_path)}
    context = RecordingContext()
    text = await failure("copy-file", values, context)
    assert says in text
    assert text.startswith("copy-file: ")
    assert context.lines[-1] == text
    assert (tmp_path / "there").read_text() == "old"
    assert names_in(tmp_path) == ["file", "sub", "there"]


async def test_a_file_that_appears_while_copying_is_not_replaced(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    source, target = tmp_path / "a", tmp_path / "b"
    source.write_text("ours")
    copy = file_management._copy_content

    def copy_while_another_comes(a: Path, b: Path) -> None:
        copy(a, b)
        target.write_text("theirs")

    monkeypatch.setattr(file_management, "_copy_content", copy_while_another_comes)
    context = RecordingContext()
    text = await failure("copy-file", {"src": str(source), "dest": str(target)}, context)
    assert "file exists" in text
    assert target.read_text() == "theirs"
    assert names_in(tmp_path) == ["a", "b"]


@pytest.mark.not_in_wine("it makes no symbolic links")
async def test_a_job_with_transferred_files_can_only_use_its_own_folders(tmp_path: Path) -> None:
    for name in ("in", "out", "mine"):
        (tmp_path / name).mkdir()
    (tmp_path / "in/scene.blend").write_text("scene")
    (tmp_path / "mine/letter").write_text("secret")
    (tmp_path / "out/link").symlink_to(tmp_path / "mine")
    folders = TaskFolders(checkout=str(tmp_path / "in"), outputs=str(tmp_path / "out"))
    context = RecordingContext(folders=folders)
    theirs = {"src": f"{tmp_path}/in/scene.blend", "dest": f"{tmp_path}/out/a/scene.blend"}
    await run_command("copy-file", theirs, context)
    assert (tmp_path / "out/a/scene.blend").read_text() == "scene"
    for command, parameters in (
        ("copy-file", {**theirs, "src": f"{tmp_path}/out/link/letter"}),
        ("copy-file", {**theirs, "dest": f"{tmp_path}/out/../mine/scene.blend"}),
        ("move-directory", {"src": f"{tmp_path}/mine", "dest": f"{tmp_path}/out/mine"}),
        ("move-directory", {"src": f"{tmp_path}/out/a", "dest": f"{tmp_path}/out/link/a"}),
        ("make-directory", {"path": f"{tmp_path}/outside"}),
    ):
        assert "may only use {checkout} and {outputs}" in await failure(
            command, parameters, context
        )
    assert names_in(tmp_path) == ["in", "mine", "out"]
    assert names_in(tmp_path / "mine") == ["letter"]
