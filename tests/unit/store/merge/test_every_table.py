"""Every replicated table and column has a rule for merging two branches."""

import sqlite3
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path
from typing import get_args

import pytest

from flamenco_p2p.farm.decisions import AnyDecision
from flamenco_p2p.farm.jobs import JobEdit
from flamenco_p2p.store.farm_state import HANDLERS
from flamenco_p2p.store.fields import Role
from flamenco_p2p.store.payloads import clamp_timestamps, pack, unpack
from flamenco_p2p.store.schema import TABLES
from flamenco_p2p.store.tables import open_tables
from tests.unit.store.new_tables import LAYOUTS

NOT_REPLICATED = {"meta"}  # the local data of a node


@pytest.fixture(scope="module")
def db(tmp_path_factory: pytest.TempPathFactory) -> Iterator[sqlite3.Connection]:
    """The present tables in SQLite."""
    path: Path = tmp_path_factory.mktemp("schema") / "farm.db"
    with closing(open_tables(path)) as db:
        yield db


def columns(db: sqlite3.Connection, table: str) -> dict[str, int]:
    """Return a table's columns, with their position in the key or 0."""
    return dict(db.execute("SELECT name, pk FROM pragma_table_info(?)", (table,)).fetchall())


def test_every_replicated_table_has_merge_rules(db: sqlite3.Connection) -> None:
    tables = {name for (name,) in db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'")}
    assert tables - NOT_REPLICATED == set(LAYOUTS)


@pytest.mark.parametrize("table", LAYOUTS)
def test_every_column_is_key_merged_or_derived(db: sqlite3.Connection, table: str) -> None:
    join, found = LAYOUTS[table], columns(db, table)
    handled = [field.column for field in TABLES[table].FIELDS.values()]
    assert len(set(handled)) == len(handled)
    assert set(handled) == set(found)
    key = sorted((place, name) for name, place in found.items() if place)
    assert join.key == tuple(name for _, name in key)


@pytest.mark.parametrize("table", LAYOUTS)
def test_every_time_that_is_sent_can_be_limited(db: sqlite3.Connection, table: str) -> None:
    types = dict(db.execute("SELECT name, type FROM pragma_table_info(?)", (table,)).fetchall())
    ahead = {"BLOB": b"\x7f" * 24, "INTEGER": 1 << 62, "TEXT": "text", "ANY": 0}
    row = tuple(ahead[types[column]] for column in LAYOUTS[table].sent)
    ((_, (clamped,)),) = unpack(clamp_timestamps(pack([(table, [row])]), 7 << 16))
    for column, before, after in zip(LAYOUTS[table].sent, row, clamped, strict=True):
        if column.endswith("_ms") or column in ("since", "given_up", "stopped"):
            assert after == 7
        elif column == "hlc":
            assert after == 7 << 16
        elif "stamp" in column or column == "done":
            assert after == (7 << 16).to_bytes(8, "big") + b"\x7f" * 16
        else:
            assert after == before


def test_every_decision_has_a_handler() -> None:
    assert set(HANDLERS) == set(get_args(AnyDecision))


def test_all_that_people_can_edit_is_a_register() -> None:
    fields = TABLES["jobs"].FIELDS
    assert {fields[name].role for name in JobEdit.__struct_fields__} == {Role.REGISTER}
