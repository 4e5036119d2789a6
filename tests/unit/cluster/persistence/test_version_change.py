"""Another version takes over a node's data, is killed meanwhile, or hands the data back."""

import asyncio
import os
import shutil
import sqlite3
import sys
from contextlib import closing, contextmanager
from pathlib import Path

import pytest

from flamenco_p2p.cli.node import own_data
from flamenco_p2p.cluster.persistence import version_change
from flamenco_p2p.cluster.persistence.recovery import RAFT_DB, SNAPSHOT_FOLDER
from flamenco_p2p.cluster.persistence.way_back import FOLDER, WayBack
from flamenco_p2p.common.errors import ProgramTooOld
from flamenco_p2p.data_folder import DataFolder
from flamenco_p2p.raft.types import MemberId
from flamenco_p2p.store import database, tables
from flamenco_p2p.store.snapshots import FARM_DB, stored_snapshots
from tests.support.sweeps import LONG
from tests.unit.cluster.replicas import alone, job_id, node_id

ALL = [job_id(1), job_id(2), job_id(3)]


@contextmanager
def next_version(*, new_format: bool = True):
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(version_change, "__version__", "99.0")
        if new_format:
            patch.setattr(version_change, "FORMAT", tables.FORMAT + 1)
            patch.setattr(tables, "FORMAT", tables.FORMAT + 1)
            patch.setattr(tables, "upgrade_tables", _add_column)
        yield


def _add_column(db: sqlite3.Connection) -> None:
    db.execute("ALTER TABLE nodes ADD COLUMN colour TEXT")  # fails if it is done twice
    db.execute(f"PRAGMA user_version = {tables.FORMAT}")


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """A data folder after a power cut: two of its three jobs are only in the log."""
    folder = tmp_path / "node"
    asyncio.run(_add_jobs(folder, 1))
    earlier_tables = (folder / FARM_DB).read_bytes()
    asyncio.run(_add_jobs(folder, 2, 3))
    (folder / FARM_DB).write_bytes(earlier_tables)
    return folder


async def _add_jobs(folder: Path, *numbers: int) -> None:
    async with alone(folder) as member:
        for number in numbers:
            await member.add_job(number)


class Start:
    """What a start finds, once it has applied its log."""

    def __init__(self, folder: Path) -> None:
        self.way_back = WayBack(folder)
        member_id = MemberId(node_id(1) + b"new!")
        opened = version_change.open_as_this_version(folder, member_id, self.way_back)
        raft_log, state = opened.files
        with closing(raft_log), closing(state):
            self.entries, self.history, self.hard = len(raft_log), state.base, raft_log.hard
            state.apply(opened.entries)
            self.jobs = [job for (job,) in state.db.execute("SELECT job_id FROM jobs ORDER BY 1")]


def test_a_new_version_has_all_jobs_and_no_older_entry(folder: Path) -> None:
    before = Start(shutil.copytree(folder, folder.with_name("copy")))
    with next_version():
        started = Start(folder)
        again = Start(folder)
    assert started.jobs == ALL
    assert started.entries == 1
    assert started.history.lineage[:-1] == before.history.lineage
    assert started.hard.member_id not in started.history.voters
    assert [one.base for one in stored_snapshots(folder / SNAPSHOT_FOLDER)] == [started.history]
    assert again.history == started.history


def test_the_former_version_goes_back_with_its_data(folder: Path) -> None:
    before = Start(shutil.copytree(folder, folder.with_name("copy")))
    with next_version():
        assert Start(folder).way_back.is_open
        assert Start(folder).way_back.is_open
    back = Start(folder)
    assert (back.jobs, back.hard, back.entries) == (ALL, before.hard, before.entries)
    assert not back.way_back.is_open
    assert not (folder / FOLDER).exists()


def test_an_older_program_leaves_newer_data_alone_once_the_way_back_is_closed(folder: Path) -> None:
    with next_version():
        started = Start(folder)
        started.way_back.give_up()
    assert {FARM_DB, RAFT_DB} == {path.stem for path in (folder / "attic").glob("*.db.1")}
    with pytest.raises(ProgramTooOld):
        Start(folder)
    with next_version():
        again = Start(folder)
    assert (again.jobs, again.history) == (ALL, started.history)
    assert not again.way_back.is_open


def test_with_the_same_format_the_former_version_keeps_later_changes(folder: Path) -> None:
    with next_version(new_format=False):
        assert not Start(folder).way_back.is_open
        asyncio.run(_add_jobs(folder, 4))
    assert Start(folder).jobs == [*ALL, job_id(4)]


@pytest.mark.parametrize("is_converted", [True, False])
def test_a_database_of_this_machine_goes_back_only_if_its_format_has_changed(
    folder: Path, monkeypatch: pytest.MonkeyPatch, *, is_converted: bool
) -> None:
    path, version = folder / "homes.db", database.newest_version("homes")
    database.open_database(path, "homes", durable=False).close()
    before = path.read_bytes()
    with next_version(), monkeypatch.context() as patch:
        patch.setattr(database, "newest_version", lambda _: version + is_converted)
        Start(folder)
        with closing(sqlite3.connect(path)) as db:
            db.execute("CREATE TABLE later (one)")
    Start(folder)
    assert (path.read_bytes() == before) is is_converted


def test_removing_the_program_during_a_trial_deletes_the_former_data(folder: Path) -> None:
    with next_version():
        assert Start(folder).way_back.is_open
    own_data.delete(DataFolder(folder))
    assert not (folder / FOLDER).exists()


def test_damaged_tables_are_rebuilt_before_the_log_is_cut(folder: Path) -> None:
    with (folder / FARM_DB).open("r+b") as file:
        file.seek(-8192, os.SEEK_END)
        file.write(b"\xff" * 8192)
    with next_version():
        assert Start(folder).jobs == ALL


def _states_after_kills(folder: Path, action) -> list[Path]:
    """Run an action, and return a copy of the folder for each state that it passes through."""
    copies, seen = [], None

    def look(_frame, event: str, called) -> None:
        nonlocal seen
        owner = getattr(called, "__module__", None) or type(getattr(called, "__self__", 0))
        if event != "c_return" or owner not in ("posix", "_io", database._Connection):
            return
        files = (one for one in folder.rglob("*") if not one.name.endswith("-shm"))
        now = {(one, (status := one.stat()).st_size, status.st_mtime_ns) for one in files}
        if now != seen:
            seen = now
            copy = folder.with_name(f"{folder.name}-{len(copies)}")
            copies.append(shutil.copytree(folder, copy, ignore=shutil.ignore_patterns("*-shm")))

    sys.setprofile(look)
    try:
        action(folder)
    finally:
        sys.setprofile(None)
    assert len(copies) > 10
    return copies


@pytest.mark.posix
def test_a_migration_may_be_killed_at_any_moment(folder: Path) -> None:
    with next_version():
        killed = _states_after_kills(folder, Start)
    for number, copy in enumerate(killed):
        if LONG or number % 2:
            assert Start(shutil.copytree(copy, copy.with_suffix(".back"))).jobs == ALL
        if LONG or not number % 2:
            with next_version():
                started = Start(copy)
            assert (started.jobs, started.entries, started.way_back.is_open) == (ALL, 1, True)


@pytest.mark.posix
def test_going_back_may_be_killed_at_any_moment(folder: Path) -> None:
    before = Start(shutil.copytree(folder, folder.with_name("copy")))
    with next_version():
        Start(folder)
    for copy in _states_after_kills(folder, Start):
        back = Start(copy)
        assert (back.jobs, back.hard) == (ALL, before.hard)
