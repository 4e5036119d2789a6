"""Open this node's two databases, whatever state the last run left them in.

A damaged file is never repaired and used under the same name. It goes to quarantine, and the node
goes on with the other database or with a snapshot of the tables. Without its log the node goes on
as a new member, because it may have forgotten its votes. Readable entries of the damaged log that
the tables lack go into the new log.

A damaged value in an intact page shows only when it is read, as an invalid row. The tables are then
rebuilt, if a snapshot, the log or another node has their content. This is done only once for each
such row, because the program may be at fault.
"""

import asyncio
import logging
import sqlite3
from collections.abc import Iterator
from contextlib import ExitStack, closing, suppress
from pathlib import Path
from typing import Final

import msgspec

from flamenco_p2p import clock
from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.common.machine.own_folders import Contents, delete_paths
from flamenco_p2p.data_folder import WRITE_FAILED_MARK
from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.in_memory_log import apply_to_metadata
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import EntryKind, HardState, MemberId, node_id_of
from flamenco_p2p.store import database, snapshots
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.log_recovery import recover_entries
from flamenco_p2p.store.migrations import upgrade_entry
from flamenco_p2p.store.quarantine import DAYS_KEPT, QUARANTINE_FOLDER, move_to_quarantine
from flamenco_p2p.store.raft_log import DamagedLog, LoadedLog, RaftLog
from flamenco_p2p.store.snapshots import FARM_DB, INCOMING, DamagedDatabase, Snapshot
from flamenco_p2p.system import disk
from flamenco_p2p.wire.cluster.decisions import decode_batch

log = logging.getLogger(__name__)

RAFT_DB = "raft.db"
SNAPSHOT_FOLDER = "snapshots"
REPLAY_BATCH_BYTES = 4 * 1024 * 1024
REBUILT_MARK = "built-anew-for"
LEFT_FARM_MARK = "left-the-farm"

NOTICE_FILE: Final = "data-was-lost.txt"
POLL_S = 2.0


class RecoveredState(InitialState, frozen=True, kw_only=True):
    files: tuple[RaftLog, FarmState]
    last_hlc: int
    from_snapshot_only: bool  # True if neither database was readable.


def mark_untrusted(folder: Path, error: Exception | None = None) -> bool:
    """Make the next start check the databases first; return whether that can help.

    `error` is the cause of the distrust. A check cannot help if the last start has already rebuilt
    the tables because of the same invalid row. Blocks; raises `OSError`.
    """
    row_error = ascii(error) if error is not None and database.is_invalid_row(error) else ""
    if row_error and row_error == _read_mark(folder / REBUILT_MARK):
        return False
    with (folder / WRITE_FAILED_MARK).open("w" if row_error else "a", encoding="ascii") as mark:
        mark.write(row_error)
    disk.flush(folder)
    return True


def _read_mark(mark: Path) -> str | None:
    return mark.read_text(encoding="ascii") if mark.exists() else None


def open_databases(folder: Path, member_id: MemberId) -> RecoveredState:
    """Open the log and the tables, and recover them if they are damaged. Blocks.

    `member_id` is the id that this node takes if it must enter consensus as a new member. Raises
    `sqlite3.Error` or `OSError` if the disk fails, and `ProgramTooOld` for files of a newer
    program.
    """
    if (folder / LEFT_FARM_MARK).exists():
        for name in (RAFT_DB, FARM_DB):
            move_to_quarantine(folder / name)
        with suppress(OSError):
            delete_paths(Contents(files_in(folder / SNAPSHOT_FOLDER, SNAPSHOT_FOLDER), []))
        (folder / LEFT_FARM_MARK).unlink()
    distrust_reason = _read_mark(folder / WRITE_FAILED_MARK)
    quarantined_before = _quarantined(folder)
    emptied = all(_is_empty(folder / name) for name in (RAFT_DB, FARM_DB))
    if distrust_reason is not None:
        _quarantine_if_damaged(folder / FARM_DB)
    opened: RecoveredState | None = None
    damage = ""
    try:
        opened = _open_databases(folder, member_id, distrust_reason)
    except sqlite3.DatabaseError as error:
        damage = database.require_damage(error)
    # Recovery runs outside the `except` block, as the exception keeps the database file open.
    if opened is None:
        # The damage showed only on use, and the error does not say which database has it.
        moved = [_quarantine_if_damaged(folder / name) for name in (RAFT_DB, FARM_DB)]
        opened = _open_databases(folder, member_id, distrust_reason if any(moved) else damage)
    if distrust_reason:
        disk.replace(folder / WRITE_FAILED_MARK, folder / REBUILT_MARK)
    (folder / WRITE_FAILED_MARK).unlink(missing_ok=True)
    quarantined_now = _quarantined(folder) - quarantined_before
    damaged = {name.rpartition(".")[0] for name in quarantined_now}
    if opened.from_snapshot_only or emptied or {RAFT_DB, FARM_DB} <= damaged:
        write_data_loss_notice(folder, _newest_decision_ms(opened))
    return opened


def _newest_decision_ms(opened: RecoveredState) -> int:
    stamps = [opened.last_hlc]
    for entry in map(upgrade_entry, opened.entries):
        if entry.kind in (EntryKind.WORK, EntryKind.SETUP):
            stamps += [envelope.hlc for envelope in decode_batch(entry.payload)[1]]
    return max(stamps) >> 16


def _is_empty(path: Path) -> bool:
    """Return whether a database exists but is empty, as some disks leave it after a crash."""
    files = (path, *disk.sqlite_side_files(path))
    return path.exists() and not any(file.stat().st_size for file in files)


def _quarantined(folder: Path) -> set[str]:
    found = (folder / QUARANTINE_FOLDER).glob("*.db.*")
    return {path.name for path in found if path.suffix[1:].isdecimal()}


def _open_databases(
    folder: Path, member_id: MemberId, distrust_reason: str | None
) -> RecoveredState:
    """Open the log and the tables, and make them agree.

    Unless `distrust_reason` is None, the log is verified, and the node enters as a new member. A
    reason that is not empty describes an invalid row, and has the tables rebuilt if possible.
    """
    with ExitStack() as stack:
        raft_log, damaged_log = _open_log(folder)
        stack.enter_context(closing(raft_log))
        snapshots.finish_pending_swap(raft_log, folder)
        state = stack.enter_context(closing(_open_state(folder)))
        has_invalid_row = distrust_reason and state.applied_index
        if has_invalid_row and _is_rebuildable(state, raft_log, folder, member_id):
            state.close()
            _quarantine(folder / FARM_DB, DamagedDatabase(distrust_reason))
            state = stack.enter_context(closing(_open_state(folder)))
        from_snapshot_only = False
        is_empty = not (state.applied_index or raft_log.hard)
        if state.applied_index < raft_log.first - 1 or is_empty:
            if (restored := _restore_from_snapshot(folder, raft_log, state)) is not None:
                state = stack.enter_context(closing(restored))
                from_snapshot_only = is_empty
            elif not state.applied_index and raft_log.first > 1:
                raft_log.close()
                move_to_quarantine(folder / RAFT_DB)
                raft_log = stack.enter_context(closing(RaftLog(folder / RAFT_DB)))
                log.critical(
                    "both databases are lost; other machines may still have the farm's data"
                )
        try:
            if distrust_reason is not None:
                _verify_log(raft_log, folder)
            loaded = raft_log.load(state.applied_index)
        except DamagedLog as error:
            raft_log.close()
            damaged_log = _quarantine(folder / RAFT_DB, error)
            raft_log = stack.enter_context(closing(RaftLog(folder / RAFT_DB)))
            loaded = raft_log.load(state.applied_index)
        if loaded.hard is None:
            loaded = _recover_as_new_member(raft_log, state, member_id, damaged_log)
        if loaded.hard is not None and (
            distrust_reason is not None
            or node_id_of(loaded.hard.member_id) != node_id_of(member_id)
        ):
            # The node takes a new member id: it is unknown which votes became durable, or they are
            # another node's (the folder was copied). The log is kept, so that its entries can be
            # sent to the other nodes before they are replaced.
            raft_log.save([Persist(0, HardState(loaded.hard.lineage, member_id, 0), None, ())])
            loaded = raft_log.load(state.applied_index)
        # Reading the farm's ids and members makes damage in them show now, while it can be
        # repaired.
        state.identity()
        stack.pop_all()
    return RecoveredState(
        files=(raft_log, state), hard_state=loaded.hard, snapshot=state.base,
        entries=loaded.entries, first_index=loaded.first, last_hlc=state.last_hlc,
        from_snapshot_only=from_snapshot_only,
    )  # fmt: skip


def _open_log(folder: Path) -> tuple[RaftLog, Path | None]:
    """Open the log; also return the path of the old log if it was damaged and moved aside."""
    path = folder / RAFT_DB
    try:
        return RaftLog(path), None
    except (DamagedLog, sqlite3.DatabaseError) as error:
        damaged = _quarantine(path, error)
    return RaftLog(path), damaged


def _open_state(folder: Path) -> FarmState:
    path = folder / FARM_DB
    try:
        return FarmState(path)
    except (sqlite3.DatabaseError, msgspec.MsgspecError) as error:
        _quarantine(path, error)
    return FarmState(path)


def _quarantine(path: Path, error: Exception) -> Path | None:
    if isinstance(error, sqlite3.DatabaseError) and not database.is_damage(error):
        raise error
    aside = move_to_quarantine(path)
    log.error("%s is damaged (%s); it is kept as %s", path.name, error, aside)
    return aside


def _quarantine_if_damaged(path: Path) -> bool:
    if (damage := database.damage_in_pages(path)) is None:
        return False
    _quarantine(path, DamagedDatabase(damage))
    return True


def _is_rebuildable(state: FarmState, raft_log: RaftLog, folder: Path, member_id: MemberId) -> bool:
    """Return whether the content of the tables is available elsewhere, here or on other nodes.

    Other nodes count only if the file itself is damaged. If the program is at fault, their rows are
    just as invalid.
    """
    try:
        _verify_log(raft_log, folder)
        whole = raft_log.hard is not None and raft_log.last >= state.applied_index
    except DamagedLog:
        whole = False
    if whole and (raft_log.first == 1 or any(_valid_snapshots(folder, raft_log))):
        return True
    others = {node_id_of(voter) for voter in state.base.voters} - {node_id_of(member_id)}
    if others and database.damage_in_text(folder / FARM_DB) is not None:
        return True
    log.critical("a row of the tables is invalid, and there is nothing to rebuild them from")
    return False


def _verify_log(raft_log: RaftLog, folder: Path) -> None:
    """Check the whole log. Raises `DamagedLog`."""
    if (damage := database.damage_in_pages(folder / RAFT_DB)) is not None:
        raise DamagedLog(damage)
    raft_log.load(raft_log.first - 1)


def _valid_snapshots(folder: Path, raft_log: RaftLog) -> Iterator[Snapshot]:
    """Yield the intact snapshots that the log continues, newest first."""
    hard = raft_log.hard
    for snapshot in snapshots.stored_snapshots(folder / SNAPSHOT_FOLDER):
        if hard is not None and not (
            raft_log.first - 1 <= snapshot.base.index <= raft_log.last
            and snapshots.is_in_lineage(snapshot.base, hard.lineage)
        ):
            continue
        try:
            snapshots.check_snapshot(snapshot.path, snapshot.sha256)
            if (damage := database.damage_in_text(snapshot.path)) is not None:
                raise DamagedDatabase(damage)
        except DamagedDatabase as error:
            log.error("the snapshot %s is damaged, too: %s", snapshot.path.name, error)
            continue
        yield snapshot


def _restore_from_snapshot(folder: Path, raft_log: RaftLog, state: FarmState) -> FarmState | None:
    path = folder / FARM_DB
    if (snapshot := next(_valid_snapshots(folder, raft_log), None)) is None:
        return None
    was_in_use = bool(state.applied_index)
    state.close()
    if was_in_use:
        move_to_quarantine(path)
    (folder / INCOMING).unlink(missing_ok=True)
    disk.copy(snapshot.path, folder / INCOMING)
    disk.flush(folder / INCOMING)
    for side in disk.sqlite_side_files(path):
        side.unlink()  # A write-ahead log of the old file must not be applied to the snapshot.
    disk.rename_durably(folder / INCOMING, path)
    log.warning("the tables are restored from the snapshot at entry %d", snapshot.base.index)
    return FarmState(path)


def rebuild_tables(
    folder: Path, raft_log: RaftLog, index: int, damage: str, received: Path | None = None
) -> FarmState:
    """Rebuild damaged tables up to an index, from a snapshot and the log.

    If the rows here are wrong, this node's snapshots may be wrong too; `received` is then a
    snapshot of another node to begin with. Nobody may have the tables open; the damaged ones go to
    quarantine. Raises `DamagedDatabase`, before any change, if snapshot and log are not enough, and
    `DamagedLog` if the log is damaged, too.
    """
    if received is not None:
        _adopt(received, folder, raft_log)
    snapshot_needed = raft_log.first > 1 or received is not None
    if snapshot_needed and not any(_valid_snapshots(folder, raft_log)):
        raise DamagedDatabase(damage)
    _quarantine(folder / FARM_DB, DamagedDatabase(damage))
    state = FarmState(folder / FARM_DB)
    if snapshot_needed:
        state = _restore_from_snapshot(folder, raft_log, state) or state
    with database.closed_on_error(state.db):
        while state.applied_index < index:
            entries = raft_log.read(state.applied_index + 1, REPLAY_BATCH_BYTES)
            state.apply([entry for entry in entries if entry.index <= index])
            if not entries:
                raise DamagedLog(f"entry {state.applied_index + 1} is missing")
    log.warning("the tables were rebuilt up to entry %d", index)
    return state


def _adopt(received: Path, folder: Path, raft_log: RaftLog) -> None:
    """Replace all snapshots of this node by one that was received from another node.

    Raises `DamagedDatabase`, before any change, if the file is gone or the log does not continue
    it.
    """
    if not received.exists():
        raise DamagedDatabase("another download has replaced the received snapshot")
    adopted = snapshots.adopt_snapshot(received, folder / SNAPSHOT_FOLDER)
    if adopted not in (snapshot.path for snapshot in _valid_snapshots(folder, raft_log)):
        adopted.unlink()
        raise DamagedDatabase("the log does not continue the received snapshot")
    for path in files_in(adopted.parent, SNAPSHOT_FOLDER):
        if path != adopted and path.suffix == ".db":
            path.unlink()


def _recover_as_new_member(
    raft_log: RaftLog, state: FarmState, member_id: MemberId, damaged_log: Path | None
) -> LoadedLog:
    """Go on as a new member with the tables and the readable entries of the damaged log."""
    base, tail = state.base, []
    gids = [generation.generation_id for generation in base.lineage]
    for entry in recover_entries(damaged_log, base.index, gids) if damaged_log is not None else ():
        extended = apply_to_metadata(base, entry)
        if entry.generation_id not in {generation.generation_id for generation in extended.lineage}:
            break
        base = extended
        tail.append(entry)
    if base.lineage:
        raft_log.save([Persist(0, HardState(base.lineage, member_id, 0), None, tuple(tail))])
    return raft_log.load(state.applied_index)


def write_data_loss_notice(folder: Path, newest_ms: int) -> None:
    """Write the notice that tells people that both databases were lost.

    `newest_ms` is the time of the last change that was still readable, or 0 if nothing was.
    """
    if newest_ms:
        details = (
            "This machine has restored the farm from what was still readable, as it was on "
            f"{_local_time(newest_ms)}. Later changes are lost: check the jobs, and submit missing "
            "ones again."
        )
    else:
        details = (
            "Nothing was readable any more: the farm's jobs, workers and settings are gone on this "
            "machine. If another machine has this farm, turn it on, and they come back from there. "
            "Otherwise submit the jobs again."
        )
    text = (
        f"On {_local_time(clock.now_ms())} both databases of the farm in “{folder}” were damaged "
        f"or missing. {details} Delivered frames are still in their output folders. Damaged files "
        f"are kept for {DAYS_KEPT} days in “{folder / QUARANTINE_FOLDER}”. To hide this message, "
        f"delete “{folder / NOTICE_FILE}”."
    )
    log.critical("%s", text)
    disk.write_atomically(folder / NOTICE_FILE, text.encode())


class DataLossNotice:
    """The notice that a damaged disk has destroyed data.

    It is a text file beside the databases; `problem` has its text, or is empty. It stays until a
    person deletes it, the damaged files are deleted, or another machine has sent the farm's data.
    """

    def __init__(self, folder: Path) -> None:
        self._notice = folder / NOTICE_FILE
        self._is_resolved = False
        self.problem = ""

    def load(self) -> None:
        """Read the notice; delete it once it is resolved or the damaged files are gone. Blocks."""
        try:
            age_s = clock.now_ms() / 1000 - self._notice.stat().st_mtime
            if self._is_resolved or age_s > DAYS_KEPT * 86_400:
                self._notice.unlink()
            self.problem = self._notice.read_text("utf-8", "replace").strip()
        except OSError:
            self.problem = ""

    async def run(self) -> None:
        while self.problem:
            await asyncio.sleep(POLL_S)
            await asyncio.to_thread(self.load)

    def resolve(self) -> None:
        """Delete the notice soon, because another machine is sending the farm's data."""
        self._is_resolved = True


def _local_time(milliseconds: int) -> str:
    return f"{clock.utc_datetime(milliseconds).astimezone():%Y-%m-%d at %H:%M}"
