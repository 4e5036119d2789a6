"""The history that the farm's database records about itself, in its table `meta`.

Two values hold it: `applied_index` changes with every transaction, and `history`, the rest, is only
written when it changes.
"""

from __future__ import annotations

import sqlite3
from typing import Any

import msgspec
from msgspec.structs import replace

from flamenco_p2p.raft.types import SnapshotMetadata
from flamenco_p2p.store.database import queries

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
