"""Recovery of the databases after damage, power loss and restored backups."""

import asyncio
import sqlite3
from collections.abc import Callable, Sequence
from contextlib import closing
from pathlib import Path
from typing import Any

import msgspec
import pytest
from msgspec.structs import replace

from flamenco_p2p.cluster.persistence.recovery import (
    LEFT_FARM_MARK,
    NOTICE_FILE,
    SNAPSHOT_FOLDER,
    WRITE_FAILED_MARK,
    DataLossNotice,
    RecoveredState,
    mark_untrusted,
    open_databases,
)
from flamenco_p2p.common.errors import InternalError, NodeRestarting
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_decisions import SetPriority
from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenesisPayload,
    HardState,
    MemberId,
    Segment,
    SnapshotMetadata,
)
from flamenco_p2p.store import snapshots
from flamenco_p2p.store.farm_state import FarmState, save_metadata
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.snapshots import DamagedDatabase
from tests.unit.cluster.replicas import Member, alone, begin_job, job_id, node_id

JOBS = 6
BIG = "x" * 3000
NEW_MEMBER = MemberId(node_id(1) + b"new!")


class StoppedNode:
    """The folder of a stopped node, the only one of its farm, with `JOBS` jobs.

    `index` is the last applied index.
    """

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.index = 0
        self.member_id = b""
        asyncio.run(self._run())

    async def _run(self) -> None:
        async with alone(self.folder) as member:
            self.member_id = member.replica.members()[0].member_id
            for number in range(JOBS):
                await member.add_job(number, BIG)
            await self._before_stop(member)

    async def _before_stop(self, member: Member) -> None:
        self.index = member.replica.applied_index


@pytest.fixture
def node(tmp_path: Path) -> StoppedNode:
    """A node that was stopped cleanly."""
    return StoppedNode(tmp_path)


ALL = [job_id(number) for number in range(JOBS)]


def jobs_after(folder: Path, *more_jobs: int) -> list[JobId]:
    """Start the node, add further jobs, and return all jobs."""

    async def run() -> list[JobId]:
        async with alone(folder) as member:
            for number in more_jobs:
                await member.add_job(number)
            index = await member.replica.read_index(10.0)
            assert index is not None
            await member.has_applied(index)
            return await member.jobs()

    return asyncio.run(run())


def recover(folder: Path, member_id: MemberId = NEW_MEMBER) -> RecoveredState:
    """Recover the databases and close them."""
    recovered = open_databases(folder, member_id)
    for file in recovered.files:
        file.close()
    return recovered


def quarantined(folder: Path) -> set[str]:
    """Return the names of the quarantined files."""
    return {path.name for path in (folder / "attic").glob("*")}


def test_a_node_that_left_its_farm_begins_anew(node: StoppedNode) -> None:
    (node.folder / LEFT_FARM_MARK).touch()
    assert recover(node.folder).hard_state is None
    assert {"farm.db.1", "raft.db.1"} <= quarantined(node.folder)
    assert not (node.folder / LEFT_FARM_MARK).exists()


# --- kinds of damage


def delete_database(folder: Path, name: str) -> None:
    """Delete a database with its WAL files."""
    for file in folder.glob(f"{name}*"):
        file.unlink()


def overwrite(path: Path) -> None:
    """Overwrite a database with text."""
    path.write_bytes(b"no database " * 500)


def truncate(path: Path) -> None:
    """Cut off the second half of a database."""
    size = path.stat().st_size
    with path.open("r+b") as file:
        file.truncate(size // 2)


def corrupt_pages(path: Path) -> None:
    """Overwrite all pages of a database except the first."""
    with path.open("r+b") as file:
        size = file.seek(0, 2)
        file.seek(4096)
        file.write(b"\x07" * (size - 4096))


def execute(path: Path, sql: str, *values: object) -> None:
    """Change rows of a database directly."""
    with closing(sqlite3.connect(path)) as db, db:
        db.execute(sql, values)


def rewind_tables(folder: Path, index: int) -> None:
    """Reset the tables to an index, as after a power loss."""
    with closing(RaftLog(folder / "raft.db")) as log:
        entries = log.load(0).entries
    delete_database(folder, "farm.db")
    with closing(FarmState(folder / "farm.db")) as state:
        state.apply([entry for entry in entries if entry.index <= index])


def make_snapshot(folder: Path, index: int) -> None:
    """Add a snapshot at an index, and compact the log up to it."""
    other = folder / "older"
    other.mkdir()
    with closing(RaftLog(folder / "raft.db")) as log:
        entries = log.load(0).entries
        with closing(FarmState(other / "farm.db")) as state:
            state.apply([entry for entry in entries if entry.index <= index])
        snapshots.make_snapshot(other / "farm.db", folder / SNAPSHOT_FOLDER)
        log.compact(index + 1)
    assert entries[-1].index > index + 1


# --- no damage


def test_a_new_folder_has_no_state(tmp_path: Path) -> None:
    recovered = recover(tmp_path)
    assert (recovered.hard_state, recovered.snapshot, recovered.entries, recovered.first_index) == (
        None,
        SnapshotMetadata(),
        (),
        1,
    )
    assert recovered.last_hlc == 0
    assert recover(tmp_path).hard_state is None


def test_after_a_clean_stop_the_member_id_is_kept(node: StoppedNode) -> None:
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == node.member_id
    assert (recovered.snapshot.index, recovered.entries) == (node.index, ())
    assert quarantined(node.folder) == set()


def test_rows_lost_in_a_power_loss_are_restored_from_the_log(node: StoppedNode) -> None:
    rewind_tables(node.folder, 5)
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == node.member_id
    assert (recovered.snapshot.index, len(recovered.entries)) == (5, node.index - 5)
    assert jobs_after(node.folder) == ALL
    assert quarantined(node.folder) == set()


# --- one damaged database


@pytest.mark.parametrize("damage", [overwrite, truncate, corrupt_pages])
def test_damaged_tables_are_quarantined_and_rebuilt_from_the_log(
    node: StoppedNode, caplog: pytest.LogCaptureFixture, damage: Callable[[Path], None]
) -> None:
    damage(node.folder / "farm.db")
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == node.member_id  # the log with its votes is intact
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]
    assert quarantined(node.folder) == {"farm.db.1"}
    assert "farm.db is damaged" in caplog.text


def test_lost_tables_are_rebuilt_from_the_log(node: StoppedNode) -> None:
    delete_database(node.folder, "farm.db")
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]


@pytest.mark.parametrize("damage", [overwrite, truncate, corrupt_pages])
def test_with_a_damaged_log_the_node_becomes_a_new_member_and_keeps_its_tables(
    node: StoppedNode, caplog: pytest.LogCaptureFixture, damage: Callable[[Path], None]
) -> None:
    damage(node.folder / "raft.db")
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert (recovered.hard_state.member_id, recovered.snapshot.index) == (NEW_MEMBER, node.index)
    assert recovered.hard_state.lineage == recovered.snapshot.lineage
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]
    assert quarantined(node.folder) == {"raft.db.1"}
    assert "raft.db is damaged" in caplog.text


def test_a_lost_log_starts_again_after_the_last_applied_entry(node: StoppedNode) -> None:
    delete_database(node.folder, "raft.db")
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert (recovered.hard_state.member_id, recovered.first_index) == (NEW_MEMBER, node.index + 1)
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]


def test_entries_before_a_damaged_one_are_kept(
    node: StoppedNode, caplog: pytest.LogCaptureFixture
) -> None:
    rewind_tables(node.folder, 5)
    execute(node.folder / "raft.db", "UPDATE entries SET payload = x'90' WHERE idx = ?", node.index)
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == NEW_MEMBER
    assert (recovered.snapshot.index, len(recovered.entries)) == (5, node.index - 6)
    assert jobs_after(node.folder, JOBS) == [*ALL[:-1], job_id(JOBS)]  # the last job is incomplete
    assert quarantined(node.folder) == {"raft.db.1"}
    assert f"entry {node.index} is missing or damaged" in caplog.text


def test_damaged_entries_that_were_applied_are_ignored(node: StoppedNode) -> None:
    rewind_tables(node.folder, 5)
    execute(node.folder / "raft.db", "UPDATE entries SET payload = x'90' WHERE idx = 3")
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == node.member_id
    assert jobs_after(node.folder) == ALL


def test_a_log_that_ends_before_the_tables_is_not_reused(
    node: StoppedNode, caplog: pytest.LogCaptureFixture
) -> None:
    execute(node.folder / "raft.db", "DELETE FROM entries WHERE idx > ?", node.index - 2)
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert (recovered.hard_state.member_id, recovered.snapshot.index) == (NEW_MEMBER, node.index)
    assert jobs_after(node.folder) == ALL
    assert "but the farm was at" in caplog.text


def test_a_flipped_bit_in_the_log_never_loses_applied_entries(
    node: StoppedNode,
) -> None:
    path = node.folder / "raft.db"
    content = path.read_bytes()
    for offset in range(0, len(content), len(content) // 60):
        delete_database(node.folder, "raft.db")
        path.write_bytes(
            content[:offset] + bytes((content[offset] ^ 0x10,)) + content[offset + 1 :]
        )
        recovered = recover(node.folder)
        assert recovered.hard_state is not None
        assert recovered.snapshot.index == node.index


def test_quarantined_files_get_different_names(node: StoppedNode) -> None:
    for _ in range(2):
        overwrite(node.folder / "raft.db")
        recover(node.folder)
    assert quarantined(node.folder) == {"raft.db.1", "raft.db.2"}


# --- compacted log


def test_with_a_compacted_log_tables_are_restored_from_the_newest_snapshot(
    node: StoppedNode, caplog: pytest.LogCaptureFixture
) -> None:
    make_snapshot(node.folder, 8)
    overwrite(node.folder / "farm.db")
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == node.member_id
    assert (recovered.snapshot.index, recovered.entries[-1].index) == (8, node.index)
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]
    assert "restored from the snapshot at entry 8" in caplog.text


def test_tables_older_than_the_log_are_replaced_by_a_snapshot(node: StoppedNode) -> None:
    rewind_tables(node.folder, 5)
    make_snapshot(node.folder, 8)
    assert recover(node.folder).snapshot.index == 8
    assert jobs_after(node.folder) == ALL
    assert quarantined(node.folder) == {"farm.db.1"}


def test_an_older_snapshot_replaces_a_damaged_one(
    node: StoppedNode, caplog: pytest.LogCaptureFixture
) -> None:
    make_snapshot(node.folder, 8)
    (snapshot,) = (node.folder / SNAPSHOT_FOLDER).iterdir()
    damaged = snapshot.with_name(f"{9:019d}.{'a' * 64}.db")
    damaged.write_bytes(snapshot.read_bytes())
    (node.folder / SNAPSHOT_FOLDER / f"{10:019d}.{'b' * 64}.db").write_bytes(b"no database " * 400)
    overwrite(node.folder / "farm.db")
    assert jobs_after(node.folder) == ALL
    assert "is damaged, too" in caplog.text
    assert "is not a valid snapshot" in caplog.text


def test_a_snapshot_of_another_generation_is_not_used(node: StoppedNode) -> None:
    make_snapshot(node.folder, 8)
    with closing(RaftLog(node.folder / "raft.db")) as log:
        assert log.hard is not None
        (root,) = log.hard.lineage
        fork = Generation(
            GenerationId(b"another branch.."),
            root.generation_id,
            4,
            has_majority=True,
            weight=1,
            created_hlc=1,
        )
        other = HardState((root, fork), log.hard.member_id, 1, log.hard.member_id)
        log.save([Persist(0, other, None, ())])
    delete_database(node.folder, "farm.db")
    recovered = recover(node.folder)
    assert (recovered.hard_state, recovered.snapshot) == (None, SnapshotMetadata())


def test_without_usable_databases_the_node_starts_empty_and_logs_it(
    node: StoppedNode, caplog: pytest.LogCaptureFixture
) -> None:
    with closing(RaftLog(node.folder / "raft.db")) as log:
        log.compact(8)
    overwrite(node.folder / "farm.db")
    recovered = recover(node.folder)
    assert (recovered.hard_state, recovered.snapshot) == (None, SnapshotMetadata())
    assert "both databases are lost" in caplog.text
    assert quarantined(node.folder) == {"farm.db.1", "raft.db.1"}
    assert jobs_after(node.folder, JOBS) == [job_id(JOBS)]


@pytest.mark.parametrize(
    "damage", [overwrite, lambda path: delete_database(path.parent, path.name)]
)
def test_if_both_databases_are_lost_the_newest_snapshot_is_used(
    node: StoppedNode, damage: Callable[[Path], None]
) -> None:
    make_snapshot(node.folder, 8)
    for name in ("farm.db", "raft.db"):
        damage(node.folder / name)
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert (recovered.hard_state.member_id, recovered.snapshot.index, recovered.first_index) == (
        NEW_MEMBER,
        8,
        9,
    )
    assert jobs_after(node.folder, JOBS) == [*ALL[:2], job_id(JOBS)]


def data_loss_problem(folder: Path) -> str:
    """Return the problem that the farm shows after data loss."""
    notice = DataLossNotice(folder)
    notice.load()
    return notice.problem


def test_if_both_databases_are_damaged_both_are_quarantined(node: StoppedNode) -> None:
    for name in ("farm.db", "raft.db"):
        overwrite(node.folder / name)
    assert data_loss_problem(node.folder) == ""
    assert recover(node.folder).hard_state is None
    assert quarantined(node.folder) == {"farm.db.1", "raft.db.1"}
    assert "jobs, workers and settings are gone" in data_loss_problem(node.folder)
    assert str(node.folder / "attic") in data_loss_problem(node.folder)


def test_readable_rows_of_two_damaged_databases_are_restored(node: StoppedNode) -> None:
    for name in ("farm.db", "raft.db"):
        with (node.folder / name).open("r+b") as file:
            file.write(b"\x07" * 4096)
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]
    assert "has restored the farm" in data_loss_problem(node.folder)
    (node.folder / NOTICE_FILE).unlink()
    assert data_loss_problem(node.folder) == ""


def test_databases_left_empty_by_a_crash_are_reported(node: StoppedNode) -> None:
    for name in ("farm.db", "raft.db"):
        delete_database(node.folder, name)
        (node.folder / name).touch()
    recover(node.folder)
    assert "damaged or missing" in data_loss_problem(node.folder)


# --- member id


def test_a_copied_folder_gets_a_new_member_id(node: StoppedNode) -> None:
    member_id = MemberId(node_id(2) + b"copy")
    recovered = recover(node.folder, member_id)
    assert recovered.hard_state is not None
    assert (
        recovered.hard_state.member_id,
        recovered.hard_state.term,
        recovered.hard_state.voted_for,
    ) == (
        member_id,
        0,
        b"",
    )
    assert recover(node.folder, MemberId(node_id(2) + b"next")).hard_state == recovered.hard_state
    assert quarantined(node.folder) == set()


def test_after_a_failed_write_the_node_is_a_new_member_and_keeps_its_log(node: StoppedNode) -> None:
    rewind_tables(node.folder, 5)
    (node.folder / WRITE_FAILED_MARK).touch()
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == NEW_MEMBER
    assert recovered.entries[-1].index == node.index
    assert not (node.folder / WRITE_FAILED_MARK).exists()
    assert recover(node.folder, MemberId(node_id(1) + b"next")).hard_state == recovered.hard_state


def test_after_a_failed_write_both_databases_are_checked_completely(
    node: StoppedNode, caplog: pytest.LogCaptureFixture
) -> None:
    with closing(sqlite3.connect(node.folder / "farm.db")) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'jobs'").fetchone()
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    with (node.folder / "farm.db").open("r+b") as file:
        file.seek(4096 * (page - 1))
        file.write(b"\x07" * 4096)
    execute(node.folder / "raft.db", "UPDATE entries SET payload = x'90' WHERE idx = ?", node.index)
    recover(node.folder)
    assert quarantined(node.folder) == set()  # the damage is not noticed yet
    (node.folder / WRITE_FAILED_MARK).touch()
    assert jobs_after(node.folder, JOBS) == [*ALL[:-1], job_id(JOBS)]
    assert quarantined(node.folder) == {"farm.db.1", "raft.db.1"}
    assert "farm.db is damaged" in caplog.text
    assert "raft.db is damaged" in caplog.text


# --- unreadable rows


INVALID_TEXT = sqlite3.OperationalError("Could not decode to UTF-8 column 'name'")
INVALID_JSON = msgspec.DecodeError("JSON is malformed")


def corrupt_text(path: Path) -> None:
    """Replace a job's name by bytes that are not UTF-8; the page stays intact."""
    execute(path, "UPDATE jobs SET name = CAST(x'ff6f' AS TEXT) WHERE job_id = ?", ALL[0])


def corrupt_json(path: Path) -> None:
    """Replace a job's metadata by malformed JSON."""
    execute(path, "UPDATE jobs SET metadata = x'7b' WHERE job_id = ?", ALL[0])


def add_voter(folder: Path) -> None:
    """Add another voter to the metadata of the tables."""
    with closing(FarmState(folder / "farm.db")) as state:
        base = state.base
        voters = (*base.voters, MemberId(node_id(2) + b"else"))
        save_metadata(state.db, replace(base, voters=voters), base)


@pytest.mark.parametrize(
    ("corrupt", "error"), [(corrupt_text, INVALID_TEXT), (corrupt_json, INVALID_JSON)]
)
@pytest.mark.parametrize("is_cut", [False, True])
def test_tables_with_an_unreadable_row_are_rebuilt(
    node: StoppedNode, corrupt: Callable[[Path], None], error: Exception, is_cut: bool
) -> None:
    if is_cut:
        make_snapshot(node.folder, 8)
    corrupt(node.folder / "farm.db")
    recover(node.folder)
    assert quarantined(node.folder) == set()  # the damage is not noticed yet
    assert mark_untrusted(node.folder, error)
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert recovered.hard_state.member_id == NEW_MEMBER
    assert jobs_after(node.folder, JOBS) == [*ALL, job_id(JOBS)]
    assert quarantined(node.folder) == {"farm.db.1"}


def test_tables_are_not_rebuilt_twice_for_the_same_error(node: StoppedNode) -> None:
    assert mark_untrusted(node.folder, INVALID_JSON)
    recover(node.folder)
    assert not mark_untrusted(node.folder, INVALID_JSON)
    assert (
        recover(node.folder, MemberId(node_id(1) + b"next")).hard_state
        == recover(node.folder).hard_state
    )
    assert quarantined(node.folder) == {"farm.db.1"}
    assert mark_untrusted(node.folder, INVALID_TEXT)  # another error


def test_tables_are_rebuilt_each_time_that_pages_are_damaged(node: StoppedNode) -> None:
    for _ in range(2):
        with closing(sqlite3.connect(node.folder / "farm.db")) as db:
            db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        corrupt_pages(node.folder / "farm.db")
        assert mark_untrusted(node.folder, DamagedDatabase("database disk image is malformed"))
        assert jobs_after(node.folder) == ALL
    assert quarantined(node.folder) == {"farm.db.1", "farm.db.2"}


@pytest.mark.parametrize(
    "obstacle", ["no snapshot", "damaged log", "snapshot with the same damage"]
)
def test_untrusted_tables_stay_in_use_if_nothing_can_replace_them(
    node: StoppedNode, caplog: pytest.LogCaptureFixture, obstacle: str
) -> None:
    corrupt_text(node.folder / "farm.db")
    match obstacle:
        case "no snapshot":
            with closing(RaftLog(node.folder / "raft.db")) as log:
                log.compact(8)
        case "damaged log":
            sql = "UPDATE entries SET payload = x'90' WHERE idx = 3"
            execute(node.folder / "raft.db", sql)
        case _:
            snapshots.make_snapshot(node.folder / "farm.db", node.folder / SNAPSHOT_FOLDER)
            with closing(RaftLog(node.folder / "raft.db")) as log:
                log.compact(8)
    assert mark_untrusted(node.folder, INVALID_TEXT)
    assert recover(node.folder).snapshot.index == node.index
    assert not (node.folder / "attic" / "farm.db.1").exists()
    assert "nothing to rebuild them from" in caplog.text
    assert not mark_untrusted(node.folder, INVALID_TEXT)


def test_damaged_tables_are_dropped_if_other_voters_have_the_data(node: StoppedNode) -> None:
    with closing(RaftLog(node.folder / "raft.db")) as log:
        log.compact(8)
    add_voter(node.folder)
    assert mark_untrusted(node.folder, INVALID_JSON)  # may be a fault of the program
    assert recover(node.folder).snapshot.index == node.index
    corrupt_text(node.folder / "farm.db")
    assert mark_untrusted(node.folder, INVALID_TEXT)
    assert recover(node.folder).hard_state is None
    assert quarantined(node.folder) == {"farm.db.1", "raft.db.1"}


def test_an_unreadable_row_that_recovery_needs_is_noticed_at_once(node: StoppedNode) -> None:
    insert = (
        "INSERT INTO nodes (node_id, mod, name, public_key, stamp) VALUES (x'01', 1, ?, x'', x'')"
    )
    execute(node.folder / "farm.db", insert, "anna")
    sql = "UPDATE nodes SET name = CAST(x'ff' AS TEXT)"
    execute(node.folder / "farm.db", sql)
    assert recover(node.folder).snapshot.index == 0
    assert quarantined(node.folder) == {"farm.db.1"}
    assert jobs_after(node.folder) == ALL


def test_a_row_that_prevents_applying_an_entry_is_repaired_at_the_next_start(
    node: StoppedNode,
) -> None:
    sql = "UPDATE jobs SET metadata = x'7b' WHERE job_id = ?"
    execute(node.folder / "farm.db", sql, ALL[0])

    async def propose() -> None:
        async with alone(node.folder) as member:
            with pytest.raises(NodeRestarting):
                await member.replica.propose(SetPriority(job=ALL[0], priority=70))

    asyncio.run(propose())
    assert jobs_after(node.folder) == ALL
    assert quarantined(node.folder) == {"farm.db.1"}


def test_damage_found_while_saving_the_log_quarantines_the_log(
    node: StoppedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The node gets a new member id, which it first saves in the log."""
    with closing(sqlite3.connect(node.folder / "raft.db")) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'log_v1'").fetchone()
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    save = RaftLog.save

    def corrupt_save(log: RaftLog, persists: Sequence[Persist]) -> None:
        if not (node.folder / "attic").exists():
            log.db.execute("INSERT INTO log_v1 SELECT * FROM log_v1").fetchall()
        save(log, persists)

    with (node.folder / "raft.db").open("r+b") as file:
        file.seek(4096 * (page - 1))
        file.write(b"\x07" * 4096)
    monkeypatch.setattr(RaftLog, "save", corrupt_save)
    recovered = recover(node.folder, MemberId(node_id(2) + b"copy"))
    assert recovered.hard_state is not None
    assert recovered.snapshot.index == node.index
    assert quarantined(node.folder) == {"raft.db.1"}


def test_damage_found_while_applying_entries_is_repaired_during_recovery(
    node: StoppedNode,
) -> None:
    with closing(sqlite3.connect(node.folder / "farm.db")) as db:
        (page,) = db.execute("SELECT rootpage FROM sqlite_schema WHERE name = 'jobs'").fetchone()
        db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
    with (node.folder / "farm.db").open("r+b") as file:
        file.seek(4096 * (page - 1))
        file.write(b"\x07" * 4096)

    async def propose() -> None:
        async with alone(node.folder) as member:
            await member.replica.propose(begin_job(JOBS))

    asyncio.run(propose())
    assert jobs_after(node.folder) == ALL
    assert quarantined(node.folder) == {"farm.db.1"}


# --- interrupted installation of a snapshot


class _Killed(Exception):
    """The process is killed at this step."""


@pytest.mark.parametrize(
    "where",
    ["the new one is here", "noted", "the old one is out of the way", "renamed", "done"],
)
def test_an_interrupted_installation_is_finished_or_undone(
    node: StoppedNode, tmp_path: Path, where: str
) -> None:
    other = StoppedNode(tmp_path / "other")
    snapshot = snapshots.make_snapshot(other.folder / "farm.db", tmp_path / "made")
    hard_state = HardState(snapshot.base.lineage, MemberId(node_id(1) + b"join"), 7)

    def kill_at_step(step: str) -> None:
        if step == where:
            raise _Killed

    with closing(RaftLog(node.folder / "raft.db")) as log, pytest.raises(_Killed):
        snapshots.install_snapshot(
            log, node.folder, snapshot.path, hard_state, snapshot.base,
            keep_tail=False, keep=True, on_step=kill_at_step,
        )  # fmt: skip
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    if where == "the new one is here":
        assert (recovered.hard_state.member_id, recovered.snapshot.index) == (
            node.member_id,
            node.index,
        )
        assert quarantined(node.folder) == set()
    else:
        assert (recovered.hard_state, recovered.snapshot) == (hard_state, snapshot.base)
        assert quarantined(node.folder) == {"farm.db.1"}
    assert recover(node.folder).hard_state == recovered.hard_state


def test_a_log_of_a_newer_program_is_not_treated_as_damaged(node: StoppedNode) -> None:
    with closing(RaftLog(node.folder / "raft.db")) as log:
        version = log.db.execute("PRAGMA user_version").fetchone()[0]
        log.db.execute(f"PRAGMA user_version = {version + 1}")
    with pytest.raises(InternalError, match="newer version"):
        recover(node.folder)
    assert quarantined(node.folder) == set()


def test_failed_recovery_closes_all_databases(
    node: StoppedNode, monkeypatch: pytest.MonkeyPatch
) -> None:
    closed = set()

    def recording(kind: type[RaftLog] | type[FarmState]) -> Callable[[Any], None]:
        close = kind.close

        def recording_close(file: Any) -> None:
            closed.add(kind)
            close(file)

        return recording_close

    for kind in (RaftLog, FarmState):
        monkeypatch.setattr(kind, "close", recording(kind))
    monkeypatch.setattr(FarmState, "identity", lambda _: 1 // 0)
    with pytest.raises(ZeroDivisionError):
        open_databases(node.folder, NEW_MEMBER)
    assert closed == {RaftLog, FarmState}


def test_generations_that_begin_in_the_intact_part_of_a_damaged_log_are_kept(
    node: StoppedNode,
) -> None:
    with closing(RaftLog(node.folder / "raft.db")) as log:
        assert log.hard is not None
        (root,) = log.hard.lineage
        child = Generation(
            GenerationId(b"a new generation"),
            root.generation_id,
            node.index,
            has_majority=True,
            weight=1,
            created_hlc=1,
        )
        genesis = encode(GenesisPayload(child, (log.hard.member_id,)))
        hard_state = HardState((root, child), log.hard.member_id, 1, log.hard.member_id)
        entries = [
            Entry(node.index + 1, child.generation_id, 1, EntryKind.GENESIS, genesis),
            Entry(node.index + 2, child.generation_id, 1, EntryKind.NOOP),
            Entry(node.index + 3, child.generation_id, 1, EntryKind.NOOP),
        ]
        log.save([Persist(0, hard_state, None, tuple(entries))])
    execute(node.folder / "raft.db", "UPDATE entries SET term = 9 WHERE idx = ?", node.index + 3)
    recovered = recover(node.folder)
    assert recovered.hard_state is not None
    assert (recovered.hard_state.lineage, recovered.hard_state.member_id) == (
        (root, child),
        NEW_MEMBER,
    )
    assert list(recovered.entries) == entries[:2]
    assert recovered.snapshot.segments[-1] == Segment(root.generation_id, 1, 1, node.index)
