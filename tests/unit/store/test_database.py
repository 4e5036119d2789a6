"""Opening databases: new, existing, of a newer version, and damaged."""

import os
import sqlite3
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.common.errors import InternalError, NodeRestarting
from flamenco_p2p.store import database
from flamenco_p2p.store.database import (
    damage_in_pages,
    damage_in_text,
    is_damage,
    is_disk_full,
    is_invalid_row,
    open_database,
    open_reader,
    queries,
)
from flamenco_p2p.store.tables import open_tables

KINDS = ["farm", "log", "outbox", "homes"]


@pytest.mark.parametrize("kind", KINDS)
def test_every_kind_of_database_opens_new_and_again(tmp_path: Path, kind: str) -> None:
    path = tmp_path / "folder" / "x.db"
    schemas = []
    for _ in range(2):
        db = open_tables(path) if kind == "farm" else open_database(path, kind, durable=True)
        with closing(db):
            schemas.append(db.execute("SELECT sql FROM sqlite_schema ORDER BY name").fetchall())
    assert schemas[0] == schemas[1] != []


@pytest.mark.parametrize(("durable", "synchronous"), [(True, 2), (False, 1)])
def test_a_durable_database_waits_for_the_disk(
    tmp_path: Path, durable: bool, synchronous: int
) -> None:
    with closing(open_database(tmp_path / "x.db", "log", durable=durable)) as db:
        assert db.execute("PRAGMA synchronous").fetchone() == (synchronous,)
        assert db.execute("PRAGMA journal_mode").fetchone() == ("wal",)
        assert db.execute("PRAGMA wal_autocheckpoint").fetchone() == (0,)


def test_the_wal_file_shrinks_after_a_large_change(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(database, "KEPT_WAL_BYTES", 1 << 20)
    with closing(open_database(tmp_path / "x.db", "log", durable=False)) as db:
        db.execute("CREATE TABLE large (x)")
        db.execute("INSERT INTO large VALUES (zeroblob(4000000))")
        latest = tmp_path / "x.db-wal"
        assert latest.stat().st_size > 4_000_000
        db.execute("PRAGMA wal_checkpoint(PASSIVE)")
        db.execute("INSERT INTO large VALUES (1)")
        assert latest.stat().st_size <= 1 << 20


def test_a_database_of_a_newer_version_is_not_changed(tmp_path: Path) -> None:
    path = tmp_path / "x.db"
    with closing(open_database(path, "log", durable=True)) as db:
        db.execute("PRAGMA user_version = 999")
    with pytest.raises(InternalError, match="newer version") as refusal:
        open_database(path, "log", durable=True)
    assert "Update" in refusal.value.remedy


def test_a_failed_migration_changes_nothing(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    steps = {"1": "CREATE TABLE kept (x);", "2": "CREATE TABLE half (x);\nCREATE TABLE kept (x);"}
    monkeypatch.setattr(database, "queries", lambda *_: steps)
    path = tmp_path / "x.db"
    with pytest.raises(sqlite3.OperationalError, match="already exists"):
        open_database(path, "toy", durable=False)
    steps["2"] = "ALTER TABLE kept ADD COLUMN y;"
    with closing(open_database(path, "toy", durable=False)) as db:
        tables = db.execute("SELECT name FROM sqlite_schema").fetchall()
        assert tables == [("kept",)]
        assert db.execute("PRAGMA user_version").fetchone() == (2,)


def test_a_full_disk_is_distinguished_from_other_errors(tmp_path: Path) -> None:
    with closing(open_database(tmp_path / "x.db", "log", durable=False)) as db:
        db.execute("PRAGMA max_page_count = 4")
        with pytest.raises(sqlite3.OperationalError) as full:
            db.execute("INSERT INTO entries VALUES (1, 1, 1, 1, zeroblob(99999), 0)")
        with pytest.raises(sqlite3.OperationalError) as typo:
            db.execute("SELEKT")
    assert is_disk_full(full.value)
    assert not is_disk_full(typo.value)
    assert not is_disk_full(sqlite3.IntegrityError("disk is not full"))


def test_an_invalid_value_is_distinguished_from_other_errors(tmp_path: Path) -> None:
    with closing(open_database(tmp_path / "x.db", "log", durable=False)) as db:
        with pytest.raises(sqlite3.OperationalError) as no_text:
            db.execute("SELECT CAST(x'ff' AS TEXT)").fetchone()
        with pytest.raises(sqlite3.OperationalError) as typo:
            db.execute("SELEKT")
        with pytest.raises(UnicodeEncodeError) as question:
            db.execute("SELECT ?", ("\ud800",))
    assert is_damage(no_text.value)
    assert not is_damage(typo.value)
    for error in (no_text.value, msgspec.ValidationError(), ValueError(), KeyError()):
        assert is_invalid_row(error)
    for fault in (typo.value, question.value, OSError(), NodeRestarting("")):
        assert not is_invalid_row(fault)


def test_damage_is_found_in_pages_and_in_text(tmp_path: Path) -> None:
    path = tmp_path / "x.db"
    assert damage_in_pages(path) is None
    with closing(sqlite3.connect(path)) as db, db:
        db.execute("CREATE TABLE some (words TEXT)")
        db.execute("INSERT INTO some VALUES ('sound')")
    assert damage_in_pages(path) is None
    assert damage_in_text(path) is None
    path.write_bytes(path.read_bytes().replace(b"sound", b"s\xffund"))
    assert damage_in_pages(path) is None
    assert "UTF-8" in str(damage_in_text(path))
    path.write_bytes(path.read_bytes()[:4096] + b"\xff" * 4096)
    assert damage_in_pages(path) is not None


def test_a_reader_sees_committed_rows_and_cannot_write(tmp_path: Path) -> None:
    path = tmp_path / "a folder" / ("100% x#.db" if os.name == "nt" else "100% x?.db")
    with (
        closing(open_database(path, "log", durable=False)) as db,
        closing(open_reader(path)) as one,
    ):
        db.execute("INSERT INTO gids VALUES (1, x'01')")
        assert one.execute("SELECT * FROM gids").fetchall() == [(1, b"\1")]
        with pytest.raises(sqlite3.OperationalError, match="readonly"):
            one.execute("DELETE FROM gids")
    with closing(open_reader(path)) as one:
        assert one.execute("SELECT count(*) FROM gids").fetchone() == (1,)


def test_queries_have_names() -> None:
    assert queries("log")["extent"].startswith("SELECT")
    with pytest.raises(TypeError):
        queries("log")["extent"] = ""  # type: ignore[index]
