"""The quarantine: a folder for replaced and damaged databases, limited in age and size."""

import shutil
from pathlib import Path

from msgspec import Struct

from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.system.disk import (
    PRIVATE_FOLDER_MODE,
    SQLITE_SUFFIXES,
    rename_durably,
    sqlite_side_files,
)

QUARANTINE_FOLDER = "attic"
MAX_BYTES = 2 * 1024**3
MAX_OF_FREE = 0.1
DAYS_KEPT = 14


class _StoredDatabase(Struct, frozen=True):
    files: tuple[Path, ...]
    since_s: float
    size: int


def unused_name(path: Path) -> str:
    number = 1
    while (path.parent / QUARANTINE_FOLDER / f"{path.name}.{number}").exists():
        number += 1
    return f"{path.name}.{number}"


def move_to_quarantine(path: Path, name: str = "", data_dir: Path | None = None) -> Path | None:
    """Move a database, with its side files, to the quarantine; return its new path.

    Nobody may have the database open. After an interruption, call this again with the same `name`.
    The side files are moved first, because SQLite would otherwise take them for those of the next
    database at this path. `data_dir` has the quarantine; by default it is the database's folder.
    """
    if not path.exists():
        return None
    data_dir = data_dir or path.parent
    target = data_dir / QUARANTINE_FOLDER / (name or unused_name(data_dir / path.name))
    target.parent.mkdir(mode=PRIVATE_FOLDER_MODE, exist_ok=True)
    for side in sqlite_side_files(path):
        rename_durably(side, target.with_name(target.name + side.name[len(path.name) :]))
    rename_durably(path, target)
    target.touch()  # `prune` counts the file's age from this moment.
    return target


def prune(folder: Path, now_s: float, free_bytes: int | None = None) -> list[Path]:
    """Delete databases older than 14 days, then the oldest until the rest fits the budget.

    The budget is 2 GiB, or a tenth of the space that would be free without the quarantine if that
    is less. The newest database is only deleted for its age. `now_s` is Unix time. Returns the
    deleted files.
    """
    kept = _stored_databases(folder / QUARANTINE_FOLDER)
    deleted: list[_StoredDatabase] = []
    while kept and kept[0].since_s < now_s - DAYS_KEPT * 86_400:
        deleted.append(kept.pop(0))
    used = sum(database.size for database in kept)
    free = shutil.disk_usage(folder).free if free_bytes is None else free_bytes
    budget = min(MAX_BYTES, MAX_OF_FREE * (free + used))
    while len(kept) > 1 and used > budget:
        used -= kept[0].size
        deleted.append(kept.pop(0))
    files = [file for database in deleted for file in database.files]
    for file in files:
        file.unlink(missing_ok=True)
    return files


def _stored_databases(quarantine: Path) -> list[_StoredDatabase]:
    """Return each database in the quarantine with its side files, oldest first."""
    databases = []
    for path in files_in(quarantine, QUARANTINE_FOLDER):
        if not path.name.endswith(SQLITE_SUFFIXES):
            files = (path, *sqlite_side_files(path))
            sizes = [file.stat().st_size for file in files]
            databases.append(_StoredDatabase(files, path.stat().st_mtime, sum(sizes)))
    return sorted(databases, key=lambda database: (database.since_s, database.files))
