"""The durable log of one member, with its hard state (term and vote).

One fsync makes entries and hard state durable together. A wrong checksum always raises
`DamagedLog`; damaged entries are never skipped or cut off. While the farm's database is being
replaced by a snapshot, the log also records that swap.

After a write error other than a full disk, do not use the log again in this process: nobody knows
what the disk holds.
"""

import sqlite3
import struct
import zlib
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from flamenco_p2p.common.errors import ProgramTooOld
from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId, HardState
from flamenco_p2p.store.database import closed_on_error, open_database, queries, require_damage

SQL = queries("log")

ROW_BYTES = 50  # An entry takes about so many bytes on the disk besides its payload.

_checksum_fields = struct.Struct(">qqqI")


class DamagedLog(Exception):
    """The log is not what was written: the disk or another program changed it."""


class DatabaseSwap(msgspec.Struct, frozen=True, array_like=True):
    """The record of an unfinished replacement of the farm's database by a snapshot.

    `index` is the snapshot's last log entry. `keep_as` is the name that the old database gets in
    the quarantine, or "" if it is to be deleted.
    """

    index: int
    keep_as: str


class LoadedLog(Struct, frozen=True):
    """The stored state of the log with which a node starts.

    `first` and `last` are the indexes of the oldest and the newest entry. If the log is empty,
    `last` is `first` - 1.
    """

    hard: HardState | None
    first: int
    last: int
    entries: tuple[Entry, ...]


class _LogHeader(msgspec.Struct, frozen=True, array_like=True):
    """All that the log stores besides its entries. The entries begin after the index `floor`."""

    hard: HardState | None = None
    floor: int = 0
    swap: DatabaseSwap | None = None


def checksum(idx: int, gid: bytes, term: int, kind: int, payload: bytes) -> int:
    return zlib.crc32(payload, zlib.crc32(_checksum_fields.pack(idx, term, kind, len(gid)) + gid))


@contextmanager
def _reporting_damage() -> Iterator[None]:
    try:
        yield
    except sqlite3.DatabaseError as error:
        raise DamagedLog(require_damage(error)) from error


class RaftLog:
    """The log of one node; used by one thread. All methods block.

    `last` is the index of the newest entry. Opening raises `DamagedLog`, or an `sqlite3.Error` if
    the disk fails.
    """

    def __init__(self, path: Path) -> None:
        with _reporting_damage():
            self.db = open_database(path, "log", durable=True)
        with closed_on_error(self.db), _reporting_damage():
            self._open()

    def _open(self) -> None:
        self._stored_header = self._header = self._read_header()
        self._gids: dict[int, GenerationId] = dict(self.db.execute(SQL["gids"]))
        count, first, last, size = self.db.execute(SQL["extent"]).fetchone()
        self.last: int = last if count else self._header.floor
        self._payload_bytes: int = size
        if count and (first, last - first + 1) != (self.first, count):
            raise DamagedLog("entries are missing")
        if count and self._header.hard is None:
            raise DamagedLog("there are entries, but no hard state")

    def _read_header(self) -> _LogHeader:
        row = self.db.execute(SQL["hard"]).fetchone()
        if row is None:
            return _LogHeader()
        data, stored_checksum = row
        if zlib.crc32(data) != stored_checksum:
            raise DamagedLog("the hard state is damaged")
        try:
            return msgspec.msgpack.decode(data, type=_LogHeader)
        except msgspec.MsgspecError:
            raise _too_new() from None

    @property
    def first(self) -> int:
        """The index of the oldest entry, or of the next entry if the log is empty."""
        return self._header.floor + 1

    @property
    def hard(self) -> HardState | None:
        """The term and vote that are stored on the disk; None on a new node."""
        return self._header.hard

    @property
    def pending_swap(self) -> DatabaseSwap | None:
        return self._header.swap

    @property
    def size_bytes(self) -> int:
        """About how many bytes the entries take on the disk."""
        return self._payload_bytes + len(self) * ROW_BYTES

    def __len__(self) -> int:
        return self.last - self._header.floor

    def load(self, after: int) -> LoadedLog:
        """Return the hard state, and the entries that the farm's database has yet to apply.

        `after` is the index of the last entry in that database. A new log, which has no hard state,
        begins after it. Raises `DamagedLog`, also if the next entry is missing, or if the log ends
        before `after` and so has lost entries.
        """
        if self._header.hard is None:
            self._header = replace(self._header, floor=after)
            self.last = after
        if after < self._header.floor:
            raise DamagedLog(f"entry {after + 1} is missing: the log begins at {self.first}")
        if after > self.last:
            raise DamagedLog(f"the log ends at {self.last}, but the farm was at {after} already")
        entries = tuple(self._entries_from(after + 1))
        return LoadedLog(self._header.hard, self.first, self.last, entries)

    def read(self, first: int, most_bytes: int) -> tuple[Entry, ...]:
        """Return the entries from the index `first` on that fit `most_bytes`, but at least one.

        The result is empty if `first` was deleted or does not exist yet. Raises `DamagedLog`.
        """
        if not self._header.floor < first <= self.last:
            return ()
        entries: list[Entry] = []
        for entry in self._entries_from(first):
            most_bytes -= len(entry.payload) + ROW_BYTES
            if entries and most_bytes < 0:
                break
            entries.append(entry)
            if most_bytes <= 0:
                break  # Do not read the next entry: it is not needed, and may be damaged.
        return tuple(entries)

    def _entries_from(self, index: int) -> Iterator[Entry]:
        with _reporting_damage():
            for expected, row in enumerate(self.db.execute(SQL["from"], (index,)), start=index):
                idx, gid_no, term, kind, payload, proof = row
                gid = self._gids.get(gid_no, GenerationId(b""))
                if idx != expected or checksum(idx, gid, term, kind, payload) != proof:
                    raise DamagedLog(f"entry {expected} is missing or damaged")
                try:
                    known = EntryKind(kind)
                except ValueError:
                    raise _too_new() from None
                yield Entry(idx, gid, term, known, payload)

    def save(self, persists: Sequence[Persist]) -> None:
        """Write these changes of entries and hard state in their order, with a single fsync."""
        header, last, size, gids = self._header, self.last, self._payload_bytes, dict(self._gids)
        for persist in persists:
            if persist.hard_state is not None:
                header = replace(header, hard=persist.hard_state)
        with self._transaction(header):
            for persist in persists:
                if persist.truncate_from is not None and persist.truncate_from <= last:
                    if persist.truncate_from <= header.floor:
                        raise ValueError(
                            f"entry {persist.truncate_from} is committed and cannot be deleted"
                        )
                    size -= self._delete(persist.truncate_from, last)
                    last = persist.truncate_from - 1
                size += self._append(persist.entries, last, gids)
                last += len(persist.entries)
        self.last, self._payload_bytes, self._gids = last, size, gids

    def compact(self, before: int) -> int:
        """Delete entries below `before`, which the farm's database holds durably.

        The newest entry always stays. Returns the index at which the log begins now. This also
        keeps SQLite's write-ahead log small, so call it even if there is nothing to delete.
        """
        floor = min(before, self.last) - 1
        if floor > self._header.floor:
            with self._transaction(replace(self._header, floor=floor)):
                size = self._delete(0, floor)
            self._payload_bytes -= size
        self.db.execute("PRAGMA wal_checkpoint(PASSIVE)")
        return self.first

    def begin_swap(self, hard: HardState, index: int, *, keep_tail: bool, keep_as: str) -> None:
        """Record durably that a snapshot up to the log entry `index` replaces the farm's database.

        From now on the snapshot counts as the database, even after a crash. With `keep_tail`, the
        log keeps its entries after `index`. All other entries are deleted.
        """
        last = max(self.last, index) if keep_tail else index
        with self._transaction(_LogHeader(hard, index, DatabaseSwap(index, keep_as))):
            size = self._delete(0, index if keep_tail else max(self.last, index))
        self.last = last
        self._payload_bytes -= size

    def finish_swap(self) -> None:
        """Record durably that the new database is in place."""
        with self._transaction(replace(self._header, swap=None)):
            pass

    def close(self) -> None:
        with suppress(sqlite3.Error):  # A failed checkpoint is made up for after the next start.
            self.db.execute("PRAGMA wal_checkpoint(TRUNCATE)")
        self.db.close()

    @contextmanager
    def _transaction(self, header: _LogHeader) -> Iterator[None]:
        """Commit the changes of the `with` block durably, together with this header."""
        self.db.execute("BEGIN IMMEDIATE")
        try:
            yield
            if header != self._stored_header:
                data = msgspec.msgpack.encode(header)
                self.db.execute(SQL["set_hard"], (data, zlib.crc32(data)))
            self.db.execute("COMMIT")
        except BaseException:
            if self.db.in_transaction:
                self.db.execute("ROLLBACK")
            raise
        self._header = self._stored_header = header

    def _append(self, entries: Sequence[Entry], last: int, gids: dict[int, GenerationId]) -> int:
        numbers = {gid: no for no, gid in gids.items()}
        rows = []
        for expected, entry in enumerate(entries, start=last + 1):
            idx, gid, term, kind, payload = msgspec.structs.astuple(entry)
            if idx != expected:
                raise ValueError(f"entry {idx} cannot follow entry {expected - 1}")
            if (no := numbers.get(gid)) is None:
                no = numbers[gid] = len(numbers) + 1
                gids[no] = gid
                self.db.execute(SQL["insert_gid"], (no, gid))
            rows.append((idx, no, term, kind, payload, checksum(idx, gid, term, kind, payload)))
        self.db.executemany(SQL["append"], rows)
        return sum(len(entry.payload) for entry in entries)

    def _delete(self, first: int, last: int) -> int:
        size: int = self.db.execute(SQL["bytes_between"], (first, last)).fetchone()[0]
        self.db.execute(SQL["delete_between"], (first, last))
        return size


def _too_new() -> ProgramTooOld:
    return ProgramTooOld("The log was written by a newer version of this program.")
