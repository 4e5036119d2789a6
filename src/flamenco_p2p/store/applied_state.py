"""What the farm's database records about its history, and the hash of its replicated rows.

Two values hold it: `applied_index` changes with every transaction, and `history`, the rest, is only
written when it changes.
"""

from __future__ import annotations

import hashlib
import sqlite3
from collections.abc import Callable
from pathlib import Path
from typing import Any

import msgspec
from msgspec.structs import replace

from flamenco_p2p.raft.types import SnapshotMetadata
from flamenco_p2p.store.database import (
    EARLY_COLUMNS,
    closed_on_error,
    level_of,
    open_reader,
    queries,
)

FARM = queries("farm")


def load_metadata(db: sqlite3.Connection) -> SnapshotMetadata:
    """Return the history. Raises `msgspec.ValidationError` if it is missing."""
    index = meta_value(db, "applied_index") or 0
    history = meta_value(db, "history")
    if history is None:
        if index:
            raise msgspec.ValidationError("the history of its entries is missing")
        return SnapshotMetadata()
    return _with_index(msgspec.msgpack.decode(history, type=SnapshotMetadata), index)


def save_metadata(db: sqlite3.Connection, base: SnapshotMetadata, known: SnapshotMetadata) -> None:
    """Save the history in the transaction of its rows. `known`: what is already stored."""
    if not known.index or _with_index(base, 0) != _with_index(known, 0):
        db.execute(FARM["set_meta"], ("history", msgspec.msgpack.encode(_with_index(base, 0))))
    db.execute(FARM["set_meta"], ("applied_index", base.index))


def _with_index(base: SnapshotMetadata, index: int) -> SnapshotMetadata:
    """Return the same history with another index for its last segment."""
    if not base.segments:
        return replace(base, index=index)
    newest = replace(base.segments[-1], last=index)
    return replace(base, index=index, segments=(*base.segments[:-1], newest))


def meta_value(db: sqlite3.Connection, key: str) -> Any:
    """Return a value of the table `meta`; None if it has none."""
    row = db.execute(FARM["get_meta"], (key,)).fetchone()
    return row[0] if row else None


# --- A hash of all replicated rows at one log index, to find members whose data differs.
# Tables, columns and rows have a fixed order. Data of a single node (`meta`) and derived columns do
# not count. The hash begins with one of the tables' columns: two programs with different columns
# have hashes that cannot be compared.

LOCAL_TABLES = {"meta"}
DERIVED_COLUMNS = {
    "jobs": {
        "slices", "arrived", "status", "n_total", "n_ready", "n_active", "n_done", "n_failed",
        "n_canceled", "steps_total", "steps_done",
    },
    "tasks": {"before", "unmet", "failed_at", "ready", "away"},
}  # fmt: skip

VERSION = 1
SCHEMA_HASH_BYTES = 4
ROWS_AT_ONCE = 200


def open_pinned(path: Path) -> tuple[int, sqlite3.Connection]:
    """Return the log index of a database, and a connection that keeps seeing this state.

    This is quick, so the thread that applies entries can pin the state for another one to hash.
    """
    db = open_reader(path)
    with closed_on_error(db):
        db.execute("BEGIN")
        return load_metadata(db).index, db


def hashes_conflict(one: bytes, other: bytes) -> bool:
    """Return whether two hashes of the same index prove that the rows differ."""
    return one != other and one[:SCHEMA_HASH_BYTES] == other[:SCHEMA_HASH_BYTES]


def state_hash(db: sqlite3.Connection, pause: Callable[[], None] = lambda: None) -> bytes:
    """Return the hash of all replicated rows: 4 bytes for the columns, 16 for the rows.

    `pause` is called after every few rows; what it raises ends the work.
    """
    tables = _tables(db)
    encode = msgspec.msgpack.Encoder().encode
    schema_hash = hashlib.blake2b(encode((VERSION, tables)), digest_size=SCHEMA_HASH_BYTES).digest()
    digest = hashlib.blake2b(digest_size=16)
    for table, columns, key in tables:
        digest.update(encode(table))
        rows = db.execute(f"SELECT {', '.join(columns)} FROM {table} ORDER BY {key}")  # noqa: S608 -- names from the schema
        while page := rows.fetchmany(ROWS_AT_ONCE):
            # Row by row, so that `ROWS_AT_ONCE` makes no difference.
            digest.update(b"".join(map(encode, page)))
            pause()
    return schema_hash + digest.digest()


def _tables(db: sqlite3.Connection) -> list[tuple[str, list[str], str]]:
    """Return each replicated table with the columns that count, and its primary key."""
    tables = []
    level = level_of(db)
    unused = [tables for used_from, tables in EARLY_COLUMNS.items() if used_from > level]
    names = db.execute("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name")
    for (table,) in names.fetchall():
        if table in LOCAL_TABLES or table.startswith("sqlite_"):
            continue
        info = db.execute("SELECT name, pk FROM pragma_table_info(?)", (table,)).fetchall()
        excluded = {*DERIVED_COLUMNS.get(table, ())}.union(*(one.get(table, ()) for one in unused))
        columns = sorted(name for name, _ in info if name not in excluded)
        key = [name for name, position in sorted(info, key=lambda column: column[1]) if position]
        tables.append((table, columns, ", ".join(key)))
    return tables
