"""Small databases for this node alone that recover from damage, and the cache of file digests.

When damage shows, the file goes to the quarantine, and a new one gets all rows that can still be
read. All threads share one connection.
"""

from __future__ import annotations

import logging
import sqlite3
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import closing, suppress
from pathlib import Path
from threading import Lock
from typing import Any, Final, NamedTuple, TypeVar

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.store.database import (
    closed_on_error,
    is_damage,
    open_database,
    open_reader,
    queries,
    require_damage,
)
from flamenco_p2p.store.quarantine import move_to_quarantine

log = logging.getLogger(__name__)

T = TypeVar("T")


class LocalDatabase:
    """The database file. `prepare` is called with each new connection, before others use it."""

    def __init__(
        self, path: Path, kind: str, *, durable: bool, prepare: Callable[[sqlite3.Connection], None]
    ) -> None:
        self._path = path
        self._kind = kind
        self._durable = durable
        self._prepare = prepare
        self._lock = Lock()
        self._db: sqlite3.Connection | None = self._open_or_replace()

    def run(self, act: Callable[[sqlite3.Connection], T]) -> T:
        """Call `act` with the connection, alone; call it again if the file turns out damaged."""
        with self._lock:
            if self._db is None:  # the disk was too full for a new file
                self._db = self._open_or_replace()
            try:
                return act(self._db)
            except sqlite3.DatabaseError as error:
                if not is_damage(error):
                    if self._db.in_transaction:
                        self._db.execute("ROLLBACK")
                    raise
                damage = str(error)
            self._db.close()
            self._db = None
            self._db = self._replace_damaged(damage)
            return act(self._db)

    def rows(self, statement: str, *values: object) -> list[Any]:
        """Run one statement; return its rows."""
        return self.run(lambda db: db.execute(statement, values).fetchall())

    def run_without_flush(self, act: Callable[[sqlite3.Connection], object]) -> None:
        """Call `act` as `run` does. Its changes survive a crash, but perhaps no power failure."""

        def act_quickly(db: sqlite3.Connection) -> None:
            db.execute("PRAGMA synchronous = NORMAL")
            try:
                act(db)
            finally:
                db.execute(f"PRAGMA synchronous = {'FULL' if self._durable else 'NORMAL'}")

        self.run(act_quickly)

    def close(self) -> None:
        """Close the file; it stays intact without this, too."""
        with self._lock:
            if self._db is not None:
                self._db.close()

    def _open_or_replace(self) -> sqlite3.Connection:
        """Open the file, or a new one in its place if it is damaged."""
        try:
            return self._open()
        except sqlite3.DatabaseError as error:
            damage = require_damage(error)
        return self._replace_damaged(damage)

    def _open(self) -> sqlite3.Connection:
        db = open_database(self._path, self._kind, durable=self._durable)
        with closed_on_error(db):
            self._prepare(db)
        return db

    def _replace_damaged(self, damage: str) -> sqlite3.Connection:
        quarantined = move_to_quarantine(self._path)
        db = self._open()
        copied = 0 if quarantined is None else _copy_readable_rows(quarantined, db)
        log.error(
            "%s is damaged (%s) and was moved to %s; %d of its rows could be read",
            self._path, damage, quarantined, copied,
        )  # fmt: skip
        return db


def _copy_readable_rows(damaged: Path, db: sqlite3.Connection) -> int:
    """Copy all rows that can be read; return their number."""
    before = db.total_changes
    tables = db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall()
    with suppress(sqlite3.Error), closing(open_reader(damaged)) as old:
        for (table,) in tables:
            columns = [f'"{name}"' for _, name, *_ in db.execute(f'PRAGMA table_info("{table}")')]
            places = ", ".join("?" * len(columns))
            db.execute("BEGIN")
            for row in _readable_rows(old, table, ", ".join(columns)):
                with suppress(sqlite3.Error):  # a damaged value in an intact page
                    db.execute(f'INSERT OR IGNORE INTO "{table}" VALUES ({places})', row)  # noqa: S608 -- from the schema
            db.execute("COMMIT")
    return db.total_changes - before


def _readable_rows(
    db: sqlite3.Connection, table: str, columns: str
) -> Iterator[tuple[object, ...]]:
    """Yield the rows before and after the damage; some may come twice."""
    for order in ("ASC", "DESC"):
        first = columns.partition(",")[0]
        query, count = f'SELECT {columns} FROM "{table}" ORDER BY {first} {order}', 0  # noqa: S608 -- from the schema
        with suppress(sqlite3.Error):
            for row in db.execute(query):
                count += 1
                yield row
        with suppress(sqlite3.Error):  # Python reads ahead, and drops the row before the damage
            yield from db.execute(f"{query} LIMIT 1 OFFSET {count}")


# --- Remembers what an artist's files contained, so that unchanged ones are not read again.
# The blobs may be gone: callers must check that. All methods block, and any thread may call them.

SQL = queries("digests")

RETENTION_MS: Final = 90 * 24 * 3_600_000


class FileVersion(NamedTuple):
    """A file in its present state: any change of the file changes one of the numbers.

    `edits`: the digest of what a copy of the file should have changed, or empty.
    """

    path: bytes
    edits: bytes
    size: int
    mtime_ns: int
    inode: int


class DigestCache:
    """The cache file. What is lost by damage is read again from the artists' files."""

    def __init__(self, path: Path, now_ms: int) -> None:
        def prepare(db: sqlite3.Connection) -> None:
            db.execute("PRAGMA wal_autocheckpoint = 1000")
            db.execute(SQL["forget_old"], (now_ms - RETENTION_MS,))

        self._database = LocalDatabase(path, "digests", durable=False, prepare=prepare)

    def lookup(self, contents: Sequence[FileVersion]) -> list[Blob | None]:
        """Return the content of each file, or None if it is unknown."""
        rows = self._database.run(
            lambda db: [db.execute(SQL["known"], content).fetchone() for content in contents]
        )
        return [None if row is None else Blob(*row) for row in rows]

    def store(self, contents: Iterable[tuple[FileVersion, Blob]], now_ms: int) -> None:
        """Remember the contents of files."""
        rows = [(*file, *blob, now_ms) for file, blob in contents]

        def write(db: sqlite3.Connection) -> None:
            db.execute("BEGIN")
            db.executemany(SQL["keep"], rows)
            db.execute("COMMIT")

        self._database.run(write)

    def close(self) -> None:
        """Close the file; it is whole whether or not this is called."""
        self._database.close()
