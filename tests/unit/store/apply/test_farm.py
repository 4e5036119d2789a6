"""All members raise the level of the tables at the same log entry, and can compare their data."""

import sqlite3
from pathlib import Path

import pytest

from flamenco_p2p.common.errors import ProgramTooOld, Refused
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.events import SettingsChanged, StateHashAgreed
from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.raft.types import MemberId
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.rows import level_of
from flamenco_p2p.store.snapshots import check_snapshot, make_snapshot
from tests.unit.store.in_memory_farm import GID, HERE, FarmOnPaper, hash_at, write_history
from tests.unit.store.newer_program import A_COLUMN, NEWEST, NOTHING, knows
from tests.unit.store.test_snapshots import history


def columns(db: sqlite3.Connection, table: str) -> list[str]:
    """Return the names of a table's columns."""
    return [name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", (table,))]


def test_a_migration_of_the_farms_tables_waits_for_its_decision(
    farm: FarmOnPaper, monkeypatch: pytest.MonkeyPatch
) -> None:
    knows(monkeypatch, A_COLUMN, NOTHING)
    farm.reopen()
    assert level_of(farm.state.db) == NEWEST
    farm.decide(d.AdmitNode(node=HERE, name="anna", public_key=b"key"))
    farm.decide(d.RaiseLevel(level=NEWEST + 1))
    assert level_of(farm.state.db) == NEWEST + 1
    rows = farm.state.db.execute("SELECT name, colour FROM nodes").fetchall()
    assert rows == [("anna", "red; green")]
    farm.decide(d.RaiseLevel(level=NEWEST + 2))
    assert level_of(farm.state.db) == NEWEST + 2
    farm.decide(d.RaiseLevel(level=NEWEST + 1))
    assert level_of(farm.state.db) == NEWEST + 2
    farm.reopen()
    assert "flags" in {name for (name,) in farm.state.db.execute("SELECT name FROM sqlite_schema")}


def test_earlier_decisions_of_the_same_batch_are_in_the_migrated_rows(
    farm: FarmOnPaper, monkeypatch: pytest.MonkeyPatch
) -> None:
    knows(monkeypatch, "UPDATE jobs SET comment = 'seen; ' || priority;")
    job = farm.job()
    entries = [
        farm.append_entry(jd.SetPriority(job=job, priority=7)),
        farm.append_entry(d.RaiseLevel(level=NEWEST + 1)),
    ]
    farm.state.apply(entries)
    assert farm.state.db.execute("SELECT comment FROM jobs").fetchall() == [("seen; 7",)]


def test_a_failed_migration_changes_nothing(
    farm: FarmOnPaper, monkeypatch: pytest.MonkeyPatch
) -> None:
    knows(monkeypatch, A_COLUMN + "CREATE TABLE farms (again);\n")
    entry = farm.append_entry(d.RaiseLevel(level=NEWEST + 1))
    with pytest.raises(sqlite3.OperationalError, match="already exists"):
        farm.state.apply([entry])
    assert level_of(farm.state.db) == NEWEST
    assert "colour" not in columns(farm.state.db, "nodes")
    knows(monkeypatch, A_COLUMN)
    farm.state.apply([entry])
    assert "colour" in columns(farm.state.db, "nodes")


def test_an_unknown_level_is_refused_with_a_message_and_nothing_is_lost(
    farm: FarmOnPaper,
) -> None:
    before = hash_at(farm.path)
    entry = farm.append_entry(d.RaiseLevel(level=NEWEST + 1))
    with pytest.raises(ProgramTooOld, match="newer version") as refusal:
        farm.state.apply([entry])
    assert refusal.value.remedy == "Update flamenco-p2p on this machine."
    assert hash_at(farm.path) == before


def test_a_snapshot_of_a_newer_level_is_refused_and_one_of_an_older_level_accepted(
    farm: FarmOnPaper, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    write_history(farm.path, history(gid=GID, mid=MemberId(HERE + b"test"), index=0))
    farm.reopen()
    old = make_snapshot(farm.path, tmp_path / "copies")
    with monkeypatch.context() as patch:
        knows(patch, A_COLUMN)
        assert check_snapshot(old.path, old.sha256) == old.base
        farm.decide(d.RaiseLevel(level=NEWEST + 1))
        new = make_snapshot(farm.path, tmp_path / "copies")
        assert check_snapshot(new.path, new.sha256) == new.base
    with pytest.raises(ProgramTooOld):
        check_snapshot(new.path, new.sha256)
    farm.close()
    with pytest.raises(ProgramTooOld):
        FarmState(farm.path)


# --- consistency check


def test_a_request_for_the_hash_ends_a_run_of_entries(farm: FarmOnPaper) -> None:
    farm.reopen()
    entries = [
        farm.append_entry(d.AddTrustedNetwork(fingerprint="one")),
        farm.append_entry(d.CheckConsistency()),
        farm.append_entry(d.AddTrustedNetwork(fingerprint="two")),
        farm.append_entry(d.CheckConsistency()),
    ]
    seen: list[int] = []
    while True:
        outcomes, _ = farm.state.apply(entries)
        seen += outcomes
        if not farm.state.hash_requested:
            break
        homes = farm.state.db.execute("SELECT count(*) FROM homes").fetchone()
        assert homes == ((farm.state.applied_index - entries[0].index + 1) // 2,)
    assert seen == [entry.index for entry in entries]


def test_uncommitted_entries_request_no_hash(farm: FarmOnPaper) -> None:
    tail = [
        farm.append_entry(d.CheckConsistency()),
        farm.append_entry(d.AddTrustedNetwork(fingerprint="one")),
    ]
    with farm.state.with_uncommitted(tail) as db:
        assert db.execute("SELECT fingerprint FROM homes").fetchall() == [("one",)]
    assert not farm.state.hash_requested
    farm.state.apply([])
    assert not farm.state.hash_requested


def test_the_expected_hash_is_published_and_changes_no_row(farm: FarmOnPaper) -> None:
    before = hash_at(farm.path)[1]
    _, events = farm.state.apply([farm.append_entry(d.CheckConsistency(index=1, hash=b"hash"))])
    assert events == [StateHashAgreed(index=1, hash=b"hash")]
    assert not farm.state.hash_requested
    assert hash_at(farm.path)[1] == before


def test_a_setting_has_the_value_that_was_set_last(farm: FarmOnPaper) -> None:
    farm.decide(d.ChangeSettings(values={"one": "1", "two": '"2"'}))
    farm.decide(d.ChangeSettings(values={"one": None}))
    farm.reopen()
    assert farm.query("SELECT key, value FROM settings ORDER BY key") == [
        ("one", None), ("two", '"2"'),
    ]  # fmt: skip
    assert farm.events[-1] == SettingsChanged(values={"one": None})


def test_a_farm_keeps_its_id_and_the_newest_names_of_its_nodes(farm: FarmOnPaper) -> None:
    node = NodeId(b"n")
    farm.decide(d.CreateFarm(farm=FarmId(b"f"), name="attic"))
    farm.decide(d.CreateFarm(farm=FarmId(b"f"), name="cellar"))
    farm.decide(d.AdmitNode(node=node, name="old", public_key=b"1"))
    farm.decide(d.AdmitNode(node=node, name="new", public_key=b"2"))
    assert farm.state.identity() == ([(b"f", "attic")], [(node, "new", b"2")])


def test_requests_of_the_future_cannot_be_forgotten(farm: FarmOnPaper) -> None:
    assert isinstance(farm.refusal_of(d.ForgetRequests(before=1 << 62)), Refused)
