"""Snapshots of the farm's database: makes and checks them, and replaces the database by one.

The replacement survives a crash at any point. A snapshot is a database without side files; its name
contains its log index and digest.
"""

import hashlib
import logging
import sqlite3
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path

import msgspec
from msgspec import Struct

from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.raft.types import HardState, Lineage, SnapshotMetadata
from flamenco_p2p.store.database import check_version, open_reader, require_damage
from flamenco_p2p.store.farm_state import load_metadata
from flamenco_p2p.store.quarantine import move_to_quarantine, unused_name
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.tables import FORMAT
from flamenco_p2p.store.without_secrets import copy_without_secrets
from flamenco_p2p.system.disk import PRIVATE_FOLDER_MODE, flush, rename_durably, sqlite_side_files

log = logging.getLogger(__name__)

FARM_DB = "farm.db"
INCOMING = "farm.db.new"
MAX_KEPT = 2


class DamagedDatabase(Exception):
    """A snapshot is not what was sent, or its source is damaged."""


class Snapshot(Struct, frozen=True):
    """A complete copy of the farm's database at the log index `base.index`.

    `sha256` is the file's digest in hexadecimal.
    """

    path: Path
    base: SnapshotMetadata
    size: int
    sha256: str


def make_snapshot(farm_db: Path, folder: Path) -> Snapshot:
    """Copy the farm's database into the folder, also while it is in use; keep one older snapshot.

    This blocks until the copy is written, but the database can be changed meanwhile. Raises
    `DamagedDatabase`, and `sqlite3.Error` or `OSError` if the disk is full.
    """
    folder.mkdir(mode=PRIVATE_FOLDER_MODE, parents=True, exist_ok=True)
    part = folder / "unfinished"
    _delete(part)
    try:
        base = _copy(farm_db, part)
        sha256 = _digest(part)
        flush(part)
        path = folder / f"{base.index:019d}.{sha256}.db"
        rename_durably(part, path)
    finally:
        _delete(part)
    made = Snapshot(path, base, path.stat().st_size, sha256)
    for old in [known for known in _files(folder) if known != path][MAX_KEPT - 1 :]:
        old.unlink(missing_ok=True)
    return made


def snapshot_without_secrets(whole: Snapshot, folder: Path) -> Snapshot:
    """Make the copy of a snapshot that temporary nodes get, in place of the previous one.

    Blocks; raises `OSError` and `sqlite3.Error`.
    """
    part, path = folder / "unfinished", folder / "without-secrets"
    _delete(part)
    try:
        copy_without_secrets(whole.path, part)
        rename_durably(part, path)
    finally:
        _delete(part)
    return Snapshot(path, whole.base, path.stat().st_size, _digest(path))


def stored_snapshots(folder: Path) -> list[Snapshot]:
    """Return the intact snapshots in a folder, newest first."""
    snapshots = []
    for path in _files(folder):
        try:
            with closing(open_reader(path)) as db:
                base = load_metadata(db)
        except (sqlite3.DatabaseError, msgspec.MsgspecError) as error:
            log.warning("%s is not a valid snapshot: %s", path.name, error)
            continue
        snapshots.append(Snapshot(path, base, path.stat().st_size, path.suffixes[-2][1:]))
    return snapshots


def adopt_snapshot(received: Path, folder: Path) -> Path:
    """Move a checked snapshot from another node into the folder, which must be on the same disk."""
    folder.mkdir(mode=PRIVATE_FOLDER_MODE, parents=True, exist_ok=True)
    with closing(open_reader(received)) as db:
        index = load_metadata(db).index
    path = folder / f"{index:019d}.{_digest(received)}.db"
    rename_durably(received, path)
    return path


def is_in_lineage(base: SnapshotMetadata, lineage: Lineage) -> bool:
    """Return whether a snapshot is an earlier state of the history that `lineage` describes."""
    depth = len(base.lineage)
    return base.lineage == lineage[:depth] and (
        depth == len(lineage) or base.index <= lineage[depth].fork_index
    )


def check_snapshot(path: Path, sha256: str) -> SnapshotMetadata:
    """Check a snapshot that was received; return its metadata.

    Raises `DamagedDatabase` if it is incomplete or not what was sent, `ProgramTooOld` if a newer
    version wrote it.
    """
    if _digest(path) != sha256:
        raise DamagedDatabase(f"{path.name} is not what was sent")
    try:
        with closing(open_reader(path)) as db:
            _check_pages(db)
            check_version(db, "farm", FORMAT)
            base = load_metadata(db)
    except (sqlite3.DatabaseError, msgspec.MsgspecError) as error:
        raise DamagedDatabase(f"{path.name}: {error}") from error
    if not base.lineage:
        raise DamagedDatabase(f"{path.name} does not say to which farm it belongs")
    return base


def install_snapshot(
    raft_log: RaftLog,
    folder: Path,
    incoming: Path,
    hard: HardState,
    base: SnapshotMetadata,
    *,
    keep_tail: bool,
    keep: bool,
    on_step: Callable[[str], None] = lambda _: None,
) -> None:
    """Replace `farm.db` in the folder by a checked snapshot, a file on the same disk.

    Nobody may have `farm.db` open, not even a reader, which would delete the side files of the new
    database when it closes. A crash before the log has recorded the swap leaves the old database
    and the old hard state. After a later crash, `finish_pending_swap` completes the swap.

    With `keep`, the old database goes to the quarantine. The call can be repeated if the disk was
    full. Tests simulate crashes in `on_step`.
    """
    if raft_log.pending_swap is None:
        if incoming.exists() or not (folder / INCOMING).exists():
            with suppress(OSError):  # Some disks do not support permissions.
                # The file is about to leave the private folder that protects it.
                incoming.chmod(0o600)
            flush(incoming)
            rename_durably(incoming, folder / INCOMING)
        on_step("the new one is here")
        keep_as = unused_name(folder / FARM_DB) if keep else ""
        raft_log.begin_swap(hard, base.index, keep_tail=keep_tail, keep_as=keep_as)
        on_step("noted")
    finish_pending_swap(raft_log, folder, on_step=on_step)


def finish_pending_swap(
    raft_log: RaftLog, folder: Path, *, on_step: Callable[[str], None] = lambda _: None
) -> bool:
    """Finish a swap of databases that was interrupted; return whether there was one.

    Call it when a node starts, before `farm.db` is opened. A swap that the log has not recorded is
    dropped.
    """
    incoming, current = folder / INCOMING, folder / FARM_DB
    swap = raft_log.pending_swap
    if swap is None:
        _delete(incoming)
        return False
    if incoming.exists():
        if swap.keep_as:
            move_to_quarantine(current, swap.keep_as)
            log.info("the previous database is kept in the attic as %s", swap.keep_as)
        for side in sqlite_side_files(current):
            side.unlink()  # SQLite would take old side files for those of the new database.
        flush(folder)
        on_step("the old one is out of the way")
        rename_durably(incoming, current)
        on_step("renamed")
    raft_log.finish_swap()
    on_step("done")
    return True


def _copy(source_path: Path, target_path: Path) -> SnapshotMetadata:
    with (
        closing(open_reader(source_path)) as source,
        closing(sqlite3.connect(target_path, isolation_level=None)) as target,
    ):
        target.execute("PRAGMA synchronous = OFF")  # The finished file is flushed as a whole later.
        try:
            source.backup(target)
            # Without a write-ahead log, the snapshot is a single file that can be read as it is.
            target.execute("PRAGMA journal_mode = DELETE")
            _check_pages(target)
        except sqlite3.DatabaseError as error:
            raise DamagedDatabase(f"{source_path.name}: {require_damage(error)}") from error
        return load_metadata(target)


def _check_pages(db: sqlite3.Connection) -> None:
    (verdict,) = db.execute("PRAGMA quick_check(1)").fetchone()
    if verdict != "ok":
        raise DamagedDatabase(verdict)


def _digest(path: Path) -> str:
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def _files(folder: Path) -> list[Path]:
    # Snapshots are sorted by time and not by log index: after a split of the farm, an older
    # snapshot may have the higher index.
    found = (path for path in files_in(folder, "snapshots") if path.suffix == ".db")
    return sorted(found, key=lambda path: path.stat().st_mtime_ns, reverse=True)


def _delete(path: Path) -> None:
    for file in (path, *sqlite_side_files(path)):
        file.unlink(missing_ok=True)
