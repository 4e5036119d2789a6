"""Opens SQLite databases, migrates them, and tells damage from other errors."""

from __future__ import annotations

import logging
import re
import sqlite3
import threading
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Final

import msgspec

from flamenco_p2p.farm.errors import ProgramTooOld
from flamenco_p2p.farm.levels import FAIR_FAILURES, LAST_WRITE_WINS
from flamenco_p2p.system import errors as system_errors
from flamenco_p2p.system.disk import create_private

log = logging.getLogger(__name__)

HERE = Path(__file__).parent
MIGRATIONS = HERE / "migrations"
BASELINE: Final = {"farm": 7}
"""Up to which level a database is migrated when it is opened; others migrate fully.

The farm's tables go on when all members do, at one entry of the log: see `RaiseLevel`.
"""
ROW_VERSION_LEVELS: Final = (8, 9)
"""The levels from which members know the second and the third version of rows that are merged."""

EARLY_COLUMNS: Final[Mapping[int, Mapping[str, Mapping[str, str]]]] = {
    LAST_WRITE_WINS: {
        "tasks": {
            "stopped": "INTEGER NOT NULL DEFAULT 0", "stopped_as": "INTEGER NOT NULL DEFAULT 0",
        },
        "jobs": {
            "overrides": "TEXT NOT NULL DEFAULT ''",
            "overrides_stamp": "BLOB NOT NULL DEFAULT x''",
            "warnings": "TEXT NOT NULL DEFAULT ''",
        },
    },
    FAIR_FAILURES: {
        "jobs": {
            "dismissed": "INTEGER NOT NULL DEFAULT 0",
            "after_jobs": "BLOB NOT NULL DEFAULT x''", "not_before": "INTEGER NOT NULL DEFAULT 0",
            "max_machines": "INTEGER NOT NULL DEFAULT 0", "limits": "TEXT NOT NULL DEFAULT ''",
            **{f"{column}_stamp": "BLOB NOT NULL DEFAULT x''"
               for column in ("after_jobs", "not_before", "max_machines", "limits")},
        },
        "attempts": {"completion": "TEXT NOT NULL DEFAULT ''"},
    },
}  # fmt: skip
"""Columns that exist before the farm has the level that uses them.

So the same SQL works before and after. Until then they have their default and are not sent to other
members.
"""
KEPT_WAL_BYTES: Final = 64 * 1024 * 1024
"""To this size SQLite cuts the WAL file after a large change."""

_NO_SPACE: Final = ("SQLITE_FULL", "SQLITE_IOERR_WRITE", "SQLITE_IOERR_SHMSIZE")
_INVALID_UTF8: Final = "Could not decode to UTF-8"  # Python raises it, without SQLite's error name


def open_database(path: Path, kind: str, *, durable: bool) -> sqlite3.Connection:
    """Open the database for its only writing thread; create or migrate its tables.

    `kind` names a folder of migrations. `durable`: each commit waits for the disk. Raises
    `sqlite3.DatabaseError` if the file is damaged, `ProgramTooOld` if a newer version wrote it.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    create_private(path)  # SQLite gives its other files the same permissions
    db = sqlite3.connect(path, isolation_level=None, check_same_thread=False, timeout=20)
    with closed_on_error(db):
        db.execute("PRAGMA journal_mode = WAL")
        db.execute(f"PRAGMA synchronous = {'FULL' if durable else 'NORMAL'}")
        db.execute("PRAGMA fullfsync = 1")
        db.execute("PRAGMA checkpoint_fullfsync = 1")
        db.execute("PRAGMA wal_autocheckpoint = 0")
        db.execute(f"PRAGMA journal_size_limit = {KEPT_WAL_BYTES}")
        # A log needs little cache.
        db.execute(f"PRAGMA cache_size = {-2048 if durable else -16384}")
        _migrate(db, kind)
    return db


@contextmanager
def closed_on_error(db: sqlite3.Connection) -> Iterator[None]:
    """Close a new connection if preparing it fails: an open file may not be movable."""
    try:
        yield
    except BaseException:
        db.close()
        raise


def newest_level() -> int:
    """Return the newest level of the farm's tables that this program knows."""
    return len(_migration_files("farm"))


def local_formats() -> str:
    """Return the versions to which this program migrates the databases when it opens them."""
    kinds = sorted(one.name for one in _migration_files("farm")[0].parents[1].iterdir())
    return " ".join(f"{one}:{BASELINE.get(one, len(_migration_files(one)))}" for one in kinds)


def level_of(db: sqlite3.Connection) -> int:
    """Return how many migrations a database has had."""
    (version,) = db.execute("PRAGMA user_version").fetchone()
    return int(version)


def last_write_wins(db: sqlite3.Connection) -> bool:
    """Return whether the farm's tables have the level `LAST_WRITE_WINS`."""
    return level_of(db) >= LAST_WRITE_WINS


def known_row_version(db: sqlite3.Connection) -> int:
    """Return the newest version of merged rows whose columns all members know."""
    return 1 + sum(level_of(db) >= level for level in ROW_VERSION_LEVELS)


def raise_level(db: sqlite3.Connection, level: int) -> None:
    """Raise the farm's tables to a level, within the open transaction."""
    for number in range(level_of(db) + 1, level + 1):
        _run_migration(db, "farm", number)


def _migration_files(kind: str) -> list[Path]:
    return sorted((MIGRATIONS / kind).glob("*.sql"))


def _migrate(db: sqlite3.Connection, kind: str) -> None:
    last = BASELINE.get(kind, len(_migration_files(kind)))
    for number in range(check_version(db, kind) + 1, last + 1):
        db.execute("BEGIN")
        _run_migration(db, kind, number)
        db.execute("COMMIT")
    if kind == "farm":
        _add_early_columns(db)


def _add_early_columns(db: sqlite3.Connection) -> None:
    for table, columns in [each for tables in EARLY_COLUMNS.values() for each in tables.items()]:
        there = {name for (name,) in db.execute("SELECT name FROM pragma_table_info(?)", (table,))}
        for column, declaration in columns.items():
            if column not in there:
                db.execute(f"ALTER TABLE {table} ADD COLUMN {column} {declaration}")


def _run_migration(db: sqlite3.Connection, kind: str, number: int) -> None:
    migration = _migration_files(kind)[number - 1]
    for statement in _statements(migration.read_text(encoding="utf-8")):
        db.execute(statement)
    db.execute(f"PRAGMA user_version = {number}")
    log.info("%s database: now at version %d (%s)", kind, number, migration.stem)


def _statements(script: str) -> Iterator[str]:
    """Yield the statements of a script, each ending a line; `executescript` would commit first."""
    statement = ""
    for line in script.splitlines(keepends=True):
        statement += line
        if sqlite3.complete_statement(statement):
            yield statement
            statement = ""


def open_reader(path: Path) -> sqlite3.Connection:
    """Open an existing database for reading; any one thread may use the connection.

    It never writes or checkpoints.
    """
    where = f"{path.absolute().as_uri()}?mode=ro"
    return sqlite3.connect(
        where, uri=True, isolation_level=None, check_same_thread=False, timeout=20
    )


def check_version(db: sqlite3.Connection, kind: str) -> int:
    """Return how many migrations a database has had.

    Raises `ProgramTooOld` if a newer version wrote it.
    """
    version = level_of(db)
    if version > len(_migration_files(kind)):
        raise ProgramTooOld(f"The {kind} database was written by a newer version of this program.")
    return version


def is_disk_full(error: sqlite3.Error | OSError) -> bool:
    """Return whether the disk is full, the only error that freeing space can fix."""
    if isinstance(error, OSError):
        return system_errors.is_disk_full(error)
    return isinstance(error, sqlite3.OperationalError) and (
        getattr(error, "sqlite_errorname", "") in _NO_SPACE or "disk is full" in str(error)
    )


def is_damage(error: sqlite3.Error) -> bool:
    """Return whether the file is damaged; other errors come from the disk or from a program."""
    name = getattr(error, "sqlite_errorname", "")
    return name.startswith(("SQLITE_CORRUPT", "SQLITE_NOTADB")) or _INVALID_UTF8 in str(error)


def require_damage(error: sqlite3.Error) -> str:
    """Return the message of an error about a damaged file; raise any other error again."""
    if not is_damage(error):
        raise error
    return str(error)


def is_invalid_row(error: Exception) -> bool:
    """Return whether a row is invalid: damaged within an intact page, or written by mistake.

    `error`: what reading or converting the row has raised. Query parameters that SQLite cannot
    encode do not count.
    """
    if isinstance(error, sqlite3.Error):
        return _INVALID_UTF8 in str(error)
    kinds = (msgspec.MsgspecError, ValueError, TypeError, LookupError)
    return isinstance(error, kinds) and not isinstance(error, UnicodeEncodeError)


def damage_in_pages(path: Path) -> str | None:
    """Check all pages of a database; return the damage. A missing file has none."""
    if not path.exists():
        return None
    try:
        with closing(sqlite3.connect(path)) as db:
            (verdict,) = db.execute("PRAGMA integrity_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        return require_damage(error)
    return None if verdict == "ok" else str(verdict)


def damage_in_text(path: Path) -> str | None:
    """Read all rows of a database with intact pages; return the damage in their texts."""
    try:
        with closing(sqlite3.connect(path)) as db:
            names = db.execute("SELECT name FROM sqlite_schema WHERE type = 'table'").fetchall()
            for (name,) in names:
                for _ in db.execute(f'SELECT * FROM "{name}"'):  # noqa: S608 -- from the schema
                    pass
    except sqlite3.DatabaseError as error:
        return require_damage(error)
    return None


@cache
def queries(noun: str) -> Mapping[str, str]:
    """Return the named queries of `sql/<noun>.sql`: each follows a line `-- name: some_name`.

    What several queries share follows `-- part: some_part`, and stands for `@some_part`.
    """
    text = (HERE / "sql" / f"{noun}.sql").read_text(encoding="utf-8")
    _, *pieces = re.split(r"^-- (name|part): (\w+)\n", text, flags=re.MULTILINE)
    found: dict[str, dict[str, str]] = {"name": {}, "part": {}}
    for kind, name, sql in zip(pieces[::3], pieces[1::3], pieces[2::3], strict=True):
        found[kind][name] = re.sub(r"@(\w+)", lambda use: found["part"][use[1]], sql)
    return MappingProxyType(found["name"])


# --- Keeps readers out while the farm's database file is replaced.
# Apart from that, readers and the writer do not wait for each other.


class ReaderLock:
    """Counts the readers; `exclusive` waits until there are none."""

    def __init__(self) -> None:
        self._changed = threading.Condition()
        self._inside = 0
        self._closed = False

    @contextmanager
    def reading(self) -> Iterator[None]:
        """Use the database as a reader; first wait while it is being replaced."""
        with self._changed:
            self._changed.wait_for(lambda: not self._closed)
            self._inside += 1
        try:
            yield
        finally:
            with self._changed:
                self._inside -= 1
                self._changed.notify_all()

    @contextmanager
    def exclusive(self) -> Iterator[None]:
        """Wait until there are no readers, and let none in meanwhile."""
        with self._changed:
            self._closed = True
            self._changed.wait_for(lambda: self._inside == 0)
        try:
            yield
        finally:
            with self._changed:
                self._closed = False
                self._changed.notify_all()
