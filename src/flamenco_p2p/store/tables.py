"""Creates the tables of `schema`, raises their level, and hashes their rows."""

import hashlib
import logging
import re
import sqlite3
from collections.abc import Callable
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p.farm.levels import FIRST_LEVEL, ROLES, TYPED_FIELDS
from flamenco_p2p.store import database, released, task_roles
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.rows import JobRow, level_of
from flamenco_p2p.store.schema import SCRIPTS, TABLES

log = logging.getLogger(__name__)

HASH_VERSION: Final = 1
SCHEMA_HASH_BYTES: Final = 4
ROWS_AT_ONCE = 200

_FIELD_LEVELS: Final = {one.level for table in TABLES.values() for one in table.FIELDS.values()}


def newest_level() -> int:
    return max(*_FIELD_LEVELS, *SCRIPTS)


def open_tables(path: Path) -> sqlite3.Connection:
    """Open the farm's database for its only writing thread; its level stays as it is.

    Raises `sqlite3.DatabaseError` if it is damaged, `ProgramTooOld` if a newer version wrote it.
    """
    db = database.connect(path, durable=False)
    with database.closed_on_error(db):
        db.execute("BEGIN")
        level = database.check_version(db, "farm", newest_level())
        _add_columns(db, max(level, FIRST_LEVEL))
        # The database is new, or a released version was stopped while it created the tables.
        if level < FIRST_LEVEL:
            script = SCRIPTS[FIRST_LEVEL] + released.VIEWS
            database.migrate(db, re.sub(r"CREATE \w+", r"\g<0> IF NOT EXISTS", script), FIRST_LEVEL)
        db.execute("COMMIT")
    return db


def raise_level(db: sqlite3.Connection, to_level: int) -> None:
    """Migrate the farm's tables up to `to_level`, within the open transaction."""
    for level in range(level_of(db) + 1, to_level + 1):
        _add_columns(db, level)
        if level == TYPED_FIELDS:
            released.migrate(db)
        database.migrate(db, SCRIPTS.get(level, ""), level)
        if level == ROLES:
            db.execute(task_roles.FILL)
            for job in JobRow.load_all(db, "SELECT * FROM jobs"):
                job.status = job.derive_status()
                job.save(db)  # This fills the job's new columns that count its frames.
        log.info("farm database: now at version %d", level)


def _add_columns(db: sqlite3.Connection, level: int) -> None:
    for name, table in TABLES.items():
        shape, present = layout(table, level), _columns(db, name)
        missing = [one.definition for one in shape.stored.values() if one.column not in present]
        if present:
            for definition in missing:
                db.execute(f"ALTER TABLE {name} ADD COLUMN {definition}")
        else:
            parts = ", ".join([*missing, f"PRIMARY KEY ({', '.join(shape.key)})"])
            db.execute(f"CREATE TABLE {name} ({parts}) WITHOUT ROWID, STRICT")


def _columns(db: sqlite3.Connection, table: str) -> set[str]:
    return {name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", (table,))}


def state_hash(db: sqlite3.Connection, pause: Callable[[], None] = lambda: None) -> bytes:
    """Return the hash by which members compare their rows: 4 bytes for the columns, 16 for rows.

    `pause` is called after every few rows. An exception from it aborts the hashing.
    """
    tables = []
    for name in sorted(TABLES):
        shape = layout(TABLES[name], level_of(db))
        undeclared = _columns(db, name) - shape.stored.keys()
        tables.append((name, sorted(shape.hashed | undeclared), ", ".join(shape.key)))
    encode = msgspec.msgpack.Encoder().encode
    of_schema = hashlib.blake2b(encode((HASH_VERSION, tables)), digest_size=SCHEMA_HASH_BYTES)
    of_rows = hashlib.blake2b(digest_size=16)
    for table, columns, key in tables:
        of_rows.update(encode(table))
        rows = db.execute(f"SELECT {', '.join(columns)} FROM {table} ORDER BY {key}")
        while page := rows.fetchmany(ROWS_AT_ONCE):
            # Each row is encoded by itself, so that the hash does not depend on `ROWS_AT_ONCE`.
            of_rows.update(b"".join(map(encode, page)))
            pause()
    return of_schema.digest() + of_rows.digest()


def hashes_conflict(one: bytes, other: bytes) -> bool:
    """Return whether two members' hashes at the same log index prove that their rows differ.

    Hashes of different sets of columns prove nothing.
    """
    return one != other and one[:SCHEMA_HASH_BYTES] == other[:SCHEMA_HASH_BYTES]
