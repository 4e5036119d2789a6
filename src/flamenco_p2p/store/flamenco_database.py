"""Reads and writes the SQLite file of Flamenco's manager. Everything here blocks.

Rows are dictionaries, because the columns differ between Flamenco's versions. A missing column
reads as None. `features/migration/rules` interprets the rows.
"""

import shutil
import sqlite3
import tempfile
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import closing, contextmanager, suppress
from pathlib import Path
from typing import Any, Final

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.store.database import queries

SQL = queries("flamenco")

OLD_TAGS: Final = "worker_clusters"
"""The table of worker tags in early versions of Flamenco, which called them clusters."""

_SIDE_FILES: Final = ("", "-wal", "-journal")
_COPY_TRIES: Final = 3
# If the last row number of a damaged table is unreadable, so many rows are tried one by one.
_MAX_PROBED_ROWS: Final = 100_000

Row = dict[str, Any]


class FlamencoDatabase:
    """An open database of Flamenco's manager.

    `damage` collects a sentence for people about each table that could not be read completely.
    """

    def __init__(self, db: sqlite3.Connection) -> None:
        self._db = db
        self._tables = {name for (name,) in db.execute(SQL["tables"])}
        self._has_old_names = self.has(OLD_TAGS) and not self.has("worker_tags")
        self.damage: list[str] = []

    def has(self, table: str) -> bool:
        return table in self._tables

    def rows(self, table: str) -> list[Row]:
        if self._has_old_names:
            table = table.replace("worker_tag", "worker_cluster")
        if not self.has(table):
            return []
        try:
            return self._select(SQL["all"].format(table=table))
        except sqlite3.DatabaseError:
            return self._rows_one_by_one(table)

    def _rows_one_by_one(self, table: str) -> list[Row]:
        last = _MAX_PROBED_ROWS
        with suppress(sqlite3.DatabaseError):
            last = min(self._db.execute(SQL["last"].format(table=table)).fetchone()[0] or 0, 10**7)
        rows, lost = [], []
        for number in range(1, last + 1):
            try:
                rows += self._select(SQL["one"].format(table=table), number)
            except sqlite3.DatabaseError:
                lost.append(number)
        if not lost:
            which = "Some rows"
        elif lost[-1] == _MAX_PROBED_ROWS:
            which = f"Rows from {lost[0]} on"
        else:
            which = f"Rows between {lost[0]} and {lost[-1]}"
        self.damage.append(f"{which} of the table {table} cannot be read: the file is damaged.")
        return rows

    def tasks(self, job: object) -> tuple[list[Row], list[Row]]:
        """Return the tasks of a job and their dependencies. Raises `ValueError` if damaged."""
        try:
            tasks = self._select(SQL["tasks_of_job"], job)
            return tasks, self._select(SQL["dependencies_of_job"], job)
        except sqlite3.DatabaseError as error:
            raise ValueError(f"its tasks cannot be read ({error})") from None

    def tasks_without_job(self) -> list[int]:
        # Damaged tasks are already reported when their job is read.
        with suppress(sqlite3.DatabaseError):
            return [number for (number,) in self._db.execute(SQL["tasks_without_job"])]
        return []

    def _select(self, query: str, *values: object) -> list[Row]:
        try:
            cursor = self._db.execute(query, values)
        except UnicodeDecodeError:
            raise sqlite3.DatabaseError("the names of its columns are damaged") from None
        names = [column[0] for column in cursor.description]
        if self._has_old_names:
            names = [name.replace("worker_cluster", "worker_tag") for name in names]
        return [defaultdict(lambda: None, zip(names, row, strict=True)) for row in cursor]

    def insert(self, table: str, row: Mapping[str, object]) -> int:
        """Add a row; return its id."""
        query = SQL["insert"].format(
            table=table, columns=", ".join(row), marks=", ".join("?" * len(row))
        )
        return self._db.execute(query, tuple(row.values())).lastrowid or 0


@contextmanager
def opened_copy(path: Path | None) -> Iterator[FlamencoDatabase]:
    """Yield a temporary copy of Flamenco's database, or an empty database if `path` is None.

    The original is not opened, because SQLite changes its folder even when it only reads. Raises
    `Refused`.
    """
    if path is None:
        with closing(sqlite3.connect(":memory:", check_same_thread=False)) as db:
            yield FlamencoDatabase(db)
        return
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-") as folder:
        copy = Path(folder, "copy.sqlite")
        _copy_at_rest(path, copy)
        with closing(sqlite3.connect(copy, check_same_thread=False)) as db:
            db.text_factory = lambda raw: raw.decode("utf-8", "replace")
            try:
                # With this setting, SQLite still reads a file whose end is cut off.
                db.execute("PRAGMA writable_schema = ON")
                database = FlamencoDatabase(db)
            except (sqlite3.DatabaseError, UnicodeDecodeError) as error:
                raise Refused(
                    f"{path} cannot be read ({error}).", remedy="Use a backup of this file."
                ) from None
            if not (database.has("jobs") and database.has("tasks")):
                raise Refused(
                    f"{path} is not the database of a Flamenco 3 manager.",
                    remedy="Check `database` in flamenco-manager.yaml.",
                )
            with suppress(sqlite3.DatabaseError):  # The index only speeds up reading.
                db.execute(SQL["index_tasks"])
            yield database


def _copy_at_rest(path: Path, copy: Path) -> None:
    pairs = [(Path(f"{path}{end}"), Path(f"{copy}{end}")) for end in _SIDE_FILES]

    def state() -> list[tuple[int, int]]:
        found = (source.stat() for source, _ in pairs if source.exists())
        return [(one.st_size, one.st_mtime_ns) for one in found]

    for _ in range(_COPY_TRIES):
        try:
            before = state()
            for source, target in pairs:
                target.unlink(missing_ok=True)
                if source == path or source.exists():
                    shutil.copyfile(source, target)
            if before == state():
                return
        except OSError as error:
            is_source = error.filename2 is None and str(error.filename).startswith(str(path))
            what = "read" if is_source else f"copied to {copy.parent.parent}"
            raise Refused(
                f"{path} cannot be {what}: {error.strerror}.",
                remedy="Check the file, and `database` in flamenco-manager.yaml.",
            ) from None
    raise Refused(f"{path} keeps changing.", remedy="Stop Flamenco's manager first.")


@contextmanager
def created(path: Path) -> Iterator[FlamencoDatabase]:
    """Yield a new, empty database, and save it in the end. Raises `Refused`."""
    try:
        with closing(sqlite3.connect(path, check_same_thread=False)) as db:
            db.executescript(f"BEGIN; {SQL['schema']}")
            yield FlamencoDatabase(db)
            db.commit()
    except sqlite3.OperationalError as error:
        raise Refused(
            f"{path} cannot be written ({error}).", remedy="Choose another folder."
        ) from None
