"""A small database of this machine, which recovers from damage."""

import logging
import sqlite3
from collections.abc import Callable, Iterator
from contextlib import closing, suppress
from pathlib import Path
from threading import Lock
from typing import Any

from flamenco_p2p.store import database
from flamenco_p2p.store.quarantine import move_to_quarantine

log = logging.getLogger(__name__)


class LocalDatabase:
    """A small database that recovers from damage. All methods block; any thread may call them.

    A damaged file goes to the quarantine, and all its readable rows are copied into a new file.
    `prepare` is called with each new connection before that is used.
    """

    def __init__(
        self, path: Path, kind: str, *, durable: bool, prepare: Callable[[sqlite3.Connection], None]
    ) -> None:
        self._path = path
        self._kind = kind
        self._durable = durable
        self._prepare = prepare
        self._lock = Lock()
        self._db: sqlite3.Connection | None = self._open_or_replace()

    def run[T](self, act: Callable[[sqlite3.Connection], T]) -> T:
        """Call `act` with the connection, under the lock.

        If the file turns out to be damaged, it is replaced and `act` is called again.
        """
        with self._lock:
            if self._db is None:  # The disk was too full to replace a damaged file, so try again.
                self._db = self._open_or_replace()
            try:
                return act(self._db)
            except sqlite3.DatabaseError as error:
                if not database.is_damage(error):
                    if self._db.in_transaction:
                        self._db.execute("ROLLBACK")
                    raise
                damage = str(error)
            self._db.close()
            self._db = None
            self._db = self._replace_damaged(damage)
            return act(self._db)

    def rows(self, statement: str, *values: object) -> list[Any]:
        return self.run(lambda db: db.execute(statement, values).fetchall())

    def run_without_flush(self, act: Callable[[sqlite3.Connection], object]) -> None:
        """Call `act` as `run` does, but do not wait for the disk.

        The changes survive a crash of the program, but perhaps not a power failure.
        """

        def act_quickly(db: sqlite3.Connection) -> None:
            db.execute("PRAGMA synchronous = NORMAL")
            try:
                act(db)
            finally:
                db.execute(f"PRAGMA synchronous = {'FULL' if self._durable else 'NORMAL'}")

        self.run(act_quickly)

    def close(self) -> None:
        with self._lock:
            if self._db is not None:
                self._db.close()

    def _open_or_replace(self) -> sqlite3.Connection:
        try:
            return self._open()
        except sqlite3.DatabaseError as error:
            damage = database.require_damage(error)
        return self._replace_damaged(damage)

    def _open(self) -> sqlite3.Connection:
        db = database.open_database(self._path, self._kind, durable=self._durable)
        with database.closed_on_error(db):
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
    before = db.total_changes
    tables = database.table_names(db)
    with suppress(sqlite3.Error), closing(database.open_reader(damaged)) as old:
        for table in tables:
            columns = [f'"{name}"' for _, name, *_ in db.execute(f'PRAGMA table_info("{table}")')]
            places = ", ".join("?" * len(columns))
            db.execute("BEGIN")
            for row in _readable_rows(old, table, ", ".join(columns)):
                # Skip a row that has a damaged value in an intact page.
                with suppress(sqlite3.Error):
                    db.execute(f'INSERT OR IGNORE INTO "{table}" VALUES ({places})', row)  # noqa: S608 -- from the schema
            db.execute("COMMIT")
    return db.total_changes - before


def _readable_rows(
    db: sqlite3.Connection, table: str, columns: str
) -> Iterator[tuple[object, ...]]:
    """Yield a damaged table's rows by reading from both ends. Some rows may come twice."""
    for order in ("ASC", "DESC"):
        first = columns.partition(",")[0]
        query, count = f'SELECT {columns} FROM "{table}" ORDER BY {first} {order}', 0  # noqa: S608 -- from the schema
        with suppress(sqlite3.Error):
            for row in db.execute(query):
                count += 1
                yield row
        # Python reads one row ahead, and so loses the last row before the damage. Fetch that row by
        # itself.
        with suppress(sqlite3.Error):
            yield from db.execute(f"{query} LIMIT 1 OFFSET {count}")
