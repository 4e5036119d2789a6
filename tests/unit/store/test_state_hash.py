"""Members with the same data have the same hash, and all others a different one."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import given, settings

from flamenco_p2p.store import tables as module
from flamenco_p2p.store.farm_state import FarmState, open_pinned
from flamenco_p2p.store.tables import state_hash
from tests.unit.store.in_memory_farm import FarmOnPaper, hash_at
from tests.unit.store.random_history import MOVES, Move, RandomHistory
from tests.unit.store.test_random_history import apply_moves, farm_with_history

LOCAL_TABLES = {"meta"}
DERIVED_COLUMNS = {
    "jobs": {
        "slices", "arrived", "status", "n_total", "n_ready", "n_active", "n_done", "n_failed",
        "n_canceled", "steps_total", "steps_done", "counted_tasks", "n_frames", "frames_done",
        "frames_failed", "noun", "approval",
    },
    "tasks": {"before", "unmet", "failed_at", "ready", "away", "counted"},
}  # fmt: skip


@pytest.fixture
def filled_farm(farm: FarmOnPaper) -> FarmOnPaper:
    """A farm with a row in most tables."""
    history = RandomHistory(farm)
    history.begin()
    moves: list[Move] = [
        ("assign", 0, 0, 0), ("hard fail", 0, 0, 0), ("render", 0, 1, 1), ("identity", 0, 0, 0),
        ("new job", 1, 1, 1), ("remove job", 0, 0, 0), ("new job", 1, 2, 3), ("assign", 0, 0, 0),
    ]  # fmt: skip
    apply_moves(farm, history, moves)
    return farm


@settings(max_examples=15, deadline=None)
@given(moves=MOVES)
def test_members_that_applied_the_same_entries_have_the_same_hash(moves: list[Move]) -> None:
    with farm_with_history() as (farm, history):
        apply_moves(farm, history, moves)
        other_path = farm.path.with_name("other.db")
        with closing(FarmState(other_path)) as other:
            for start in range(0, len(farm.log), 7):
                other.apply(farm.log[start : start + 7])
            assert hash_at(other_path) == hash_at(farm.path)
        index, digest = hash_at(farm.path)
        assert index == len(farm.log)
        farm.worker()
        assert hash_at(farm.path)[1] != digest


def columns_of(db: sqlite3.Connection) -> list[tuple[str, str]]:
    """Return the columns of every table."""
    return db.execute(
        "SELECT s.name, c.name FROM sqlite_schema s, pragma_table_info(s.name) c "
        "WHERE s.type = 'table'"
    ).fetchall()


def test_every_column_counts_except_derived_ones(
    filled_farm: FarmOnPaper,
) -> None:
    db = filled_farm.state.db
    before = state_hash(db)
    counted = 0
    for table, column in columns_of(db):
        derived = table in LOCAL_TABLES or column in DERIVED_COLUMNS.get(table, ())
        db.execute("BEGIN")
        changed = db.execute(
            f"UPDATE OR IGNORE {table} SET {column} = CASE typeof({column}) "  # noqa: S608 -- names from the schema
            f"WHEN 'integer' THEN {column} + 1 WHEN 'text' THEN {column} || 'x' "
            f"WHEN 'null' THEN NULL ELSE CAST({column} || x'00' AS BLOB) END "
            f"WHERE {column} IS NOT NULL"
        ).rowcount
        if changed:
            assert (state_hash(db) == before) is derived, f"{table}.{column}"
            counted += not derived
        db.execute("ROLLBACK")
    assert counted > 70
    assert state_hash(db) == before


def test_a_missing_or_additional_row_counts_in_every_table(filled_farm: FarmOnPaper) -> None:
    db = filled_farm.state.db
    before = state_hash(db)
    filled = set()
    for table in {table for table, _ in columns_of(db)} - LOCAL_TABLES:
        db.execute("BEGIN")
        if db.execute(f"DELETE FROM {table}").rowcount:  # noqa: S608 -- names from the schema
            filled.add(table)
            assert state_hash(db) != before
        db.execute("ROLLBACK")
    assert len(filled) > 8


def test_all_derived_columns_exist(farm: FarmOnPaper) -> None:
    columns = set(columns_of(farm.state.db))
    assert {
        (table, column) for table, some in DERIVED_COLUMNS.items() for column in some
    } <= columns
    assert {table for table, _ in columns} >= LOCAL_TABLES


def test_the_order_of_rows_in_the_file_does_not_matter(
    filled_farm: FarmOnPaper, monkeypatch: pytest.MonkeyPatch
) -> None:
    expected = hash_at(filled_farm.path)
    filled_farm.state.db.execute("VACUUM")
    assert hash_at(filled_farm.path) == expected
    monkeypatch.setattr(module, "ROWS_AT_ONCE", 1)
    assert hash_at(filled_farm.path) == expected


def test_a_pinned_connection_keeps_its_state_while_the_farm_continues(
    filled_farm: FarmOnPaper,
) -> None:
    index, digest = hash_at(filled_farm.path)
    at, view = open_pinned(filled_farm.path)
    with closing(view):
        filled_farm.job()
        assert (at, state_hash(view)) == (index, digest)
    assert hash_at(filled_farm.path)[0] == len(filled_farm.log)


def test_the_database_of_a_stopped_farm_can_be_hashed(filled_farm: FarmOnPaper) -> None:
    expected = hash_at(filled_farm.path)
    filled_farm.close()
    assert hash_at(filled_farm.path) == expected
    filled_farm.reopen()
    assert hash_at(filled_farm.path) == expected


def test_hashing_can_be_stopped_between_rows(filled_farm: FarmOnPaper) -> None:
    def enough() -> None:
        raise TimeoutError

    with pytest.raises(TimeoutError):
        state_hash(filled_farm.state.db, enough)


def test_hashing_a_missing_database_fails(tmp_path: Path) -> None:
    with pytest.raises(sqlite3.OperationalError):
        hash_at(tmp_path / "farm.db")
    assert list(tmp_path.iterdir()) == []
