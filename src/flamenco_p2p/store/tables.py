"""Creates the tables of `schema`, opens them, and hashes their rows."""

import hashlib
import logging
import sqlite3
from collections.abc import Callable
from pathlib import Path

import msgspec

from flamenco_p2p.store import database
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.migrations import FORMAT as FORMAT
from flamenco_p2p.store.migrations import upgrade_tables
from flamenco_p2p.store.schema import TABLES, creation_script

log = logging.getLogger(__name__)

ROWS_AT_ONCE = 200


def open_tables(path: Path) -> sqlite3.Connection:
    """Open the farm's database for its only writing thread; create or upgrade its tables.

    Raises `sqlite3.DatabaseError` if it is damaged, `ProgramTooOld` if a newer version wrote it.
    """
    db = database.connect(path, durable=False)
    with database.closed_on_error(db):
        db.execute("BEGIN")
        stored = database.check_version(db, "farm", FORMAT)
        if not database.table_names(db):
            database.migrate(db, creation_script(), FORMAT)
        elif stored < FORMAT:
            upgrade_tables(db)
            log.info("farm database: now at version %d", FORMAT)
        db.execute("COMMIT")
    return db


def state_hash(db: sqlite3.Connection, pause: Callable[[], None] = lambda: None) -> bytes:
    """Return the hash by which members compare their rows.

    `pause` is called after every few rows. An exception from it aborts the hashing.
    """
    encode = msgspec.msgpack.Encoder().encode
    digest = hashlib.blake2b(digest_size=16)
    for name, table in TABLES.items():
        shape = layout(table)
        columns, key = ", ".join(shape.hashed), ", ".join(shape.key)
        digest.update(encode(name))
        rows = db.execute(f"SELECT {columns} FROM {name} ORDER BY {key}")
        while page := rows.fetchmany(ROWS_AT_ONCE):
            # Each row is encoded by itself, so that the hash does not depend on `ROWS_AT_ONCE`.
            digest.update(b"".join(map(encode, page)))
            pause()
    return digest.digest()
