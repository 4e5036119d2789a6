"""Checking the database for damage."""

import sqlite3
from collections.abc import AsyncIterator
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p.common.errors import FarmError, NodeRestarting
from flamenco_p2p.store.integrity_check import IntegrityCheck, find_damage
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.tables import open_tables

MINUTE_S = 60.0


class Node:
    """A database, and the damage that was reported."""

    def __init__(self, folder: Path) -> None:
        self.path = folder / "farm.db"
        with closing(sqlite3.connect(self.path)) as db, db:
            rows = [(f"name {number}" * 20,) for number in range(1000)]
            db.execute("CREATE TABLE jobs (name TEXT)")
            db.executemany("INSERT INTO jobs VALUES (?)", rows)
        db.close()
        self.reads = FarmReads(self.path)
        self.period_ms = 10 * 60_000
        self.reported: list[str] = []
        self.check = IntegrityCheck(
            self.reads, period_ms=lambda: self.period_ms, on_damage=self._damaged
        )

    async def _damaged(self, what: str) -> None:
        self.reported.append(what)

    def break_a_page(self) -> None:
        content = bytearray(self.path.read_bytes())
        content[8192:8292] = b"\xff" * 100
        self.path.write_bytes(content)


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    node = Node(tmp_path)
    yield node
    await node.reads.close()


async def test_an_intact_database_is_not_reported(node: Node) -> None:
    assert await find_damage(node.reads) is None
    assert not await node.check.check_if_due(0)
    assert node.reported == []


@pytest.fixture
def farm_db(tmp_path: Path) -> Path:
    """The database of a new farm."""
    open_tables(tmp_path / "farm.db").close()
    return tmp_path / "farm.db"


async def test_the_farms_own_tables_are_intact(farm_db: Path) -> None:
    reads = FarmReads(farm_db)
    assert await find_damage(reads) is None
    await reads.close()


async def test_a_damaged_page_is_found_before_it_is_needed(node: Node) -> None:
    node.break_a_page()
    assert await node.check.check_if_due(0)
    assert len(node.reported) == 1


async def test_a_file_that_is_no_database_is_damage(node: Node) -> None:
    node.path.write_bytes(b"no database " * 1000)
    assert await node.check.check_if_due(0)
    assert node.reported == ["file is not a database"]


async def test_damage_that_a_read_has_reported_is_not_reported_again(node: Node) -> None:
    errors: list[Exception] = []

    async def on_invalid_data(error: Exception) -> FarmError:
        errors.append(error)
        return NodeRestarting("It is damaged.", remedy="It starts again.")

    node.path.write_bytes(b"no database " * 1000)
    node.reads = FarmReads(node.path, on_invalid_data=on_invalid_data)
    soundness = IntegrityCheck(node.reads, period_ms=lambda: 0, on_damage=node._damaged)
    assert await soundness.check_if_due(0)
    assert [str(error) for error in errors] == ["file is not a database"]
    assert node.reported == []


async def test_the_check_runs_as_often_as_it_is_set(node: Node) -> None:
    assert not await node.check.check_if_due(0)
    node.reads.close_connections()
    node.break_a_page()
    assert not await node.check.check_if_due(9 * MINUTE_S)
    node.period_ms = 0  # 0 disables it
    assert not await node.check.check_if_due(99 * MINUTE_S)
    node.period_ms = 60_000
    assert await node.check.check_if_due(99 * MINUTE_S)


async def test_a_disk_that_cannot_be_read_is_tried_again(node: Node) -> None:
    away = node.path.rename(node.path.with_name("away"))
    assert not await node.check.check_if_due(0)
    away.rename(node.path)
    node.break_a_page()
    assert await node.check.check_if_due(10 * MINUTE_S)
