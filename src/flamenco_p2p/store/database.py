"""Opens SQLite databases, migrates them, and tells damage from other errors."""

import logging
import re
import sqlite3
from base64 import b64encode
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from functools import cache
from pathlib import Path
from types import MappingProxyType
from typing import Final

import msgspec

from flamenco_p2p.common.errors import ProgramTooOld
from flamenco_p2p.system import errors as system_errors
from flamenco_p2p.system.disk import create_private

log = logging.getLogger(__name__)

HERE = Path(__file__).parent
LOCAL_KINDS: Final = ("digests", "homes", "log", "outbox")
KEPT_WAL_BYTES: Final = 64 * 1024 * 1024
"""After a large change, SQLite truncates its write-ahead log to this size."""

_NO_SPACE: Final = ("SQLITE_FULL", "SQLITE_IOERR_WRITE", "SQLITE_IOERR_SHMSIZE")
# Python raises this error itself, so it has no SQLite error name and is known by its text.
_INVALID_UTF8: Final = "Could not decode to UTF-8"


class _Connection(sqlite3.Connection):
    """A connection that allows weak references, which `sqlite3.Connection` does not."""


def open_database(path: Path, kind: str, *, durable: bool) -> sqlite3.Connection:
    """Open a database of one of the `LOCAL_KINDS`, and create or migrate its tables.

    With `durable`, each commit waits for the disk. Raises `sqlite3.DatabaseError` if the file is
    damaged, and `ProgramTooOld` if a newer version wrote it.
    """
    db, scripts = connect(path, durable=durable), queries(kind, "migration")
    with closed_on_error(db):
        for version in range(check_version(db, kind, len(scripts)) + 1, len(scripts) + 1):
            db.execute("BEGIN")
            migrate(db, scripts[str(version)], version)
            db.execute("COMMIT")
            log.info("%s database: now at version %d", kind, version)
    return db


def connect(path: Path, *, durable: bool) -> sqlite3.Connection:
    """Open a database for its only writing thread.

    With `durable`, each commit waits for the disk.
    """
    path.parent.mkdir(parents=True, exist_ok=True)
    create_private(path)  # SQLite gives its side files the same permissions as the database.
    db = _connect(path)
    with closed_on_error(db):
        db.execute("PRAGMA journal_mode = WAL")
        db.execute(f"PRAGMA synchronous = {'FULL' if durable else 'NORMAL'}")
        db.execute("PRAGMA fullfsync = 1")
        db.execute("PRAGMA checkpoint_fullfsync = 1")
        db.execute("PRAGMA wal_autocheckpoint = 0")
        db.execute(f"PRAGMA journal_size_limit = {KEPT_WAL_BYTES}")
        # The durable databases, such as the replicated log, need little cache.
        db.execute(f"PRAGMA cache_size = {-2048 if durable else -16384}")
    return db


@contextmanager
def closed_on_error(db: sqlite3.Connection) -> Iterator[None]:
    """Close a new connection if preparing it fails, so that a damaged file can be moved away."""
    try:
        yield
    except BaseException:
        db.close()
        raise


def newest_version(kind: str) -> int:
    """Return the version to which this program migrates a database of one of the `LOCAL_KINDS`."""
    return len(queries(kind, "migration"))


def stored_version(path: Path) -> int:
    """Return the version in the header of a closed database, which stays untouched; 0 if none."""
    with suppress(FileNotFoundError), path.open("rb") as file:
        return int.from_bytes(file.read(64)[60:])
    return 0


def migrate(db: sqlite3.Connection, script: str, version: int) -> None:
    """Run a migration script within the open transaction, and set the database's version.

    Each statement must end a line. `executescript` is not used because it would commit first.
    """
    statement = ""
    for line in script.splitlines(keepends=True):
        statement += line
        if sqlite3.complete_statement(statement):
            db.execute(statement)
            statement = ""
    db.execute(f"PRAGMA user_version = {version}")


def open_reader(path: Path) -> sqlite3.Connection:
    """Open an existing database read-only, for use by one thread at a time."""
    return _connect(f"{path.absolute().as_uri()}?mode=ro", uri=True)


def _connect(where: Path | str, *, uri: bool = False) -> sqlite3.Connection:
    db = sqlite3.connect(
        where, uri=uri, isolation_level=None, check_same_thread=False, timeout=20,
        factory=_Connection,
    )  # fmt: skip
    # JSON columns hold ids in Base64, so queries need this function to compare them with other ids.
    db.create_function("base64", 1, lambda id_: id_ and b64encode(id_).decode(), deterministic=True)
    return db


def check_version(db: sqlite3.Connection, kind: str, newest: int) -> int:
    version: int = db.execute("PRAGMA user_version").fetchone()[0]
    if version > newest:
        raise ProgramTooOld(f"The {kind} database was written by a newer version of this program.")
    return version


def table_names(db: sqlite3.Connection) -> list[str]:
    rows = db.execute("SELECT name FROM sqlite_schema WHERE type = 'table' ORDER BY name")
    return [name for (name,) in rows]


def is_disk_full(error: sqlite3.Error | OSError) -> bool:
    """Return whether the disk is full, the only error that freeing space can fix."""
    if isinstance(error, OSError):
        return system_errors.is_disk_full(error)
    return isinstance(error, sqlite3.OperationalError) and (
        getattr(error, "sqlite_errorname", "") in _NO_SPACE or "disk is full" in str(error)
    )


def is_damage(error: Exception) -> bool:
    """Return whether an error means that the database file is corrupt."""
    if not isinstance(error, sqlite3.Error):
        return False
    name = getattr(error, "sqlite_errorname", "")
    return name.startswith(("SQLITE_CORRUPT", "SQLITE_NOTADB")) or _INVALID_UTF8 in str(error)


def require_damage(error: sqlite3.Error) -> str:
    """Return the message of an error about a damaged file; raise any other error again."""
    if not is_damage(error):
        raise error
    return str(error)


def is_invalid_row(error: Exception) -> bool:
    """Return whether an error from reading or converting a row means that the row is invalid.

    Such a row was damaged within an intact page, or written by mistake. An error about a query
    parameter that SQLite cannot encode does not count.
    """
    if isinstance(error, sqlite3.Error):
        return _INVALID_UTF8 in str(error)
    kinds = (msgspec.MsgspecError, ValueError, TypeError, LookupError)
    return isinstance(error, kinds) and not isinstance(error, UnicodeEncodeError)


def damage_in_pages(path: Path) -> str | None:
    """Check all pages of a database, and return SQLite's message if one is damaged.

    Returns None if the file is intact or missing.
    """
    if not path.exists():
        return None
    try:
        with closing(sqlite3.connect(path)) as db:
            (verdict,) = db.execute("PRAGMA integrity_check(1)").fetchone()
    except sqlite3.DatabaseError as error:
        return require_damage(error)
    return None if verdict == "ok" else str(verdict)


def damage_in_text(path: Path) -> str | None:
    """Read all rows of a database, and return the error message if a text is damaged.

    This finds invalid UTF-8 within intact pages, which `damage_in_pages` misses.
    """
    try:
        with closing(sqlite3.connect(path)) as db:
            for name in table_names(db):
                for _ in db.execute(f'SELECT * FROM "{name}"'):  # noqa: S608 -- from the schema
                    pass
    except sqlite3.DatabaseError as error:
        return require_damage(error)
    return None


@cache
def queries(noun: str, section: str = "name") -> Mapping[str, str]:
    """Return the queries of `sql/<noun>.sql` by their names.

    Each query follows a line `-- name: some_name`. SQL that several queries share follows a line
    `-- part: some_part`, in the same file or in `shared.sql`, and is inserted for `@some_part`. The
    scripts that create the tables follow `-- migration: 1` and so on; `section="migration"` returns
    these instead.
    """
    text = "".join((HERE / "sql" / f"{one}.sql").read_text("utf-8") for one in ("shared", noun))
    _, *pieces = re.split(r"^-- (name|part|migration): (\w+)\n", text, flags=re.MULTILINE)
    found: dict[str, dict[str, str]] = {"name": {}, "part": {}, "migration": {}}
    for kind, name, sql in zip(pieces[::3], pieces[1::3], pieces[2::3], strict=True):
        found[kind][name] = re.sub(r"@(\w+)", lambda use: found["part"][use[1]], sql)
    return MappingProxyType(found[section])
