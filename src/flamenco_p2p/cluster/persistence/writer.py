"""The thread that writes this node's databases.

It makes log entries durable (one fsync for all that wait), applies committed entries, and installs
snapshots. When two parts of a split farm merge, it reads the rows to send to the other part.

While the disk is full the thread waits, and proposals fail with a message; nothing is lost or
skipped. Damaged tables are rebuilt from a snapshot and the log, while proposals wait. Any other
fault ends the thread: after a failed fsync it never tries the same file again.
"""

import logging
import sqlite3
import tempfile
import threading
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import ExitStack, closing, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import IO

from msgspec import Struct, field

from flamenco_p2p import clock
from flamenco_p2p.cluster.persistence import recovery
from flamenco_p2p.cluster.persistence.disk_reserve import DiskReserve
from flamenco_p2p.cluster.persistence.version_change import open_as_this_version
from flamenco_p2p.cluster.persistence.way_back import WayBack
from flamenco_p2p.common import errors
from flamenco_p2p.farm.events import Event
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import Entry, MemberId, SnapshotMetadata, node_id_of
from flamenco_p2p.store.database import is_disk_full, require_damage
from flamenco_p2p.store.farm_state import DecisionResult, FarmState, open_pinned
from flamenco_p2p.store.payloads import collect_changes, record_in
from flamenco_p2p.store.quarantine import prune
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.reads.farm import ReaderLock
from flamenco_p2p.store.snapshots import FARM_DB, DamagedDatabase, install_snapshot, is_in_lineage
from flamenco_p2p.store.tables import state_hash

log = logging.getLogger(__name__)

ENTRIES_PER_CHECKPOINT = 2000
BYTES_PER_CHECKPOINT = 4 * 1024 * 1024
DISK_FULL_RETRY_S = 1.0
SLOW_FSYNC_S = 0.2
FSYNC_SAMPLES = 20
MAX_APPLY_GROUP = 200
SNAPSHOT_AFTER_LOG_BYTES = 64 * 1024 * 1024
SNAPSHOT_AFTER_ENTRIES = 50_000
MAX_LOG_FOR_SLOW_MEMBERS_BYTES = 256 * 1024 * 1024
HASH_PAUSE_S = 0.0005

WriterAnswer = e.Persisted | e.LogEntriesRead | e.RowsRead | e.LogCompacted


def disk_full(
    machine: str = "this machine", effect: str = "nothing can be changed"
) -> errors.TemporarilyUnavailable:
    return errors.TemporarilyUnavailable(
        f"The disk that holds the farm's data on {machine} is full, so {effect} now.",
        remedy="Free some space on it; the farm goes on by itself, and nothing accepted is lost.",
    )


@dataclass(eq=False)
class DatabaseWriter:
    """Writes the log (`raft.db`) and the tables (`farm.db`), in a thread of its own."""

    folder: Path
    reader_lock: ReaderLock
    report: Callable[[WriteResult], None]  # This is called in the writing thread.
    close_readers: Callable[[], None]  # This is only called while no thread reads.

    def __post_init__(self) -> None:
        self._queue = WriterQueue()
        self.put, self.halt = self._queue.put, self._queue.halt
        self._thread = threading.Thread(target=self._run, name="farm-writer")
        # These count what was written since the last checkpoint.
        self._new_entries = self._new_bytes = 0
        self.compaction = LogCompaction()
        self._fsyncs: deque[float] = deque(maxlen=FSYNC_SAMPLES)
        self._spool = RowSpool(self.folder)
        # This node's admissions to locked farms, and all unlockings, as of the spooled rows. They
        # are sent with the rows, so that the receiver can tell whether this node is new to its
        # locked farm.
        self._record: tuple[str, ...] = ()
        self._state_hasher = StateHasher(
            self.folder / FARM_DB,
            self.reader_lock,
            lambda index, hash_: self.report(WriteResult(state_hash=(index, hash_))),
        )
        self._is_open = False
        self.reserve = DiskReserve(self.folder)
        self.way_back = WayBack(self.folder)

    def open(self, member_id: MemberId) -> recovery.RecoveredState:
        """Open both databases and make them agree; see `open_as_this_version`. Blocks."""
        self._node = node_id_of(member_id)
        try:
            with self.reader_lock.writing():
                opened = open_as_this_version(self.folder, member_id, self.way_back)
        except (sqlite3.Error, OSError) as error:
            if is_disk_full(error):
                if self.reserve.release():
                    return self.open(member_id)
                raise disk_full() from error
            raise errors.InternalError(
                f"This node cannot open its data in {self.folder}: {error}.",
                remedy="Check that the disk works, is writable and has space; nothing is lost.",
            ) from error
        self._log, self._state = opened.files
        self._is_open = True
        self._checkpoint_if_due(ENTRIES_PER_CHECKPOINT, 0)
        self.reserve.fill()
        prune(self.folder, clock.now_ms() / 1000)
        return opened

    def start(self) -> None:
        self._thread.start()

    @property
    def is_disk_slow(self) -> bool:
        times = sorted(self._fsyncs)
        return len(times) == FSYNC_SAMPLES and times[-2] > SLOW_FSYNC_S

    def stop(self) -> None:
        """Finish all requests, then close the databases. Blocks; call it in a thread."""
        self._queue.stop()
        if self._thread.is_alive():
            self._thread.join()
        self._state_hasher.close()
        self._spool.close()
        if self._is_open:
            self._log.close()
            self._state.close()

    def _run(self) -> None:
        while requests := self._queue.next_group():
            try:
                self.report(self._execute(requests))
            except errors.FarmError as error:
                self.report(WriteResult(error=error))
                return
            except Exception as error:  # Whatever the error is, waiting proposals need an answer.
                log.critical("a request failed; the writer has stopped", exc_info=error)
                self._mark_untrusted(error)
                cause = errors.name_error(error)
                why = f"This node can no longer write its data ({cause}), so it restarts."
                remedy = "Try again in a moment; nothing accepted is lost."
                restart = errors.NodeRestarting(why, remedy=f"{remedy} {errors.how_to_report()}")
                self.report(WriteResult(error=restart))
                return
        if self._queue.halted:
            self._mark_untrusted()

    def _mark_untrusted(self, error: Exception | None = None) -> None:
        with suppress(OSError):
            recovery.mark_untrusted(self.folder, error)

    def _execute(self, requests: list[WriterRequest]) -> WriteResult:
        match first := requests[0]:
            case e.Persist():
                writes = [one for one in requests if isinstance(one, e.Persist)]
                began_s = clock.steady_s()
                self._retry_while_full(lambda: self._log.save(writes))
                self._fsyncs.append(clock.steady_s() - began_s)
                return WriteResult([e.Persisted(writes[-1].token)])
            case e.Apply():
                entries = [one for o in requests if isinstance(o, e.Apply) for one in o.entries]
                with self.reader_lock.writing():
                    result = self._apply_or_rebuild(entries)
                size = sum(len(entry.payload) for entry in entries)
                result.answers += self._checkpoint_if_due(len(entries), size)
                result.snapshot_due = self.compaction.is_snapshot_due(self._log, self._state)
                return result
            case e.ReadLog(to=to, first=start, max_bytes=limit):
                return WriteResult([e.LogEntriesRead(to, start, self._log.read(start, limit))])
            case e.ReadRows():
                return WriteResult(self._read_rows(first))
            case e.InstallSnapshot():
                with self.reader_lock.writing():
                    return self._install_snapshot(first)
            case RebuildTables():
                with self.reader_lock.writing():
                    return self._handle_rebuild(first)

    def _apply_or_rebuild(self, entries: list[Entry]) -> WriteResult:
        before = self._state.applied_index
        try:
            return self._apply(entries)
        except sqlite3.DatabaseError as error:
            # Only the text is kept, as the exception would keep the file open.
            damage = require_damage(error)
        self._rebuild(before, damage)
        return self._apply(entries)

    def _apply(self, entries: list[Entry]) -> WriteResult:
        result = WriteResult(applied=entries)
        # `apply` stops at an entry that requests a hash of the tables. The next call skips the
        # entries that are applied already.
        while True:
            outcomes, events = self._retry_while_full(lambda: self._state.apply(entries))
            result.outcomes |= outcomes
            result.events += events
            result.last_hlc = self._state.last_hlc
            if not self._state.hash_requested:
                return result
            self._state_hasher.start()

    def _handle_rebuild(self, request: RebuildTables) -> WriteResult:
        try:
            self._rebuild(self._state.applied_index, request.damage, request.received)
        except DamagedDatabase:  # Snapshot and log are not enough; the tables are unchanged.
            request.done.set_result(False)
        except BaseException:
            request.done.set_result(False)
            raise
        else:
            request.done.set_result(True)
            if request.received is not None:
                self.compaction.newest_snapshot = None
                return WriteResult(installed=self._state.base)
        return WriteResult()

    def _rebuild(self, index: int, damage: str, received: Path | None = None) -> None:
        log.error("the tables are damaged (%s); rebuilding them", damage)
        with self._tables_closed():
            try:
                self._state = recovery.rebuild_tables(
                    self.folder, self._log, index, damage, received
                )
            except DamagedDatabase:
                self._state = FarmState(self.folder / FARM_DB)
                raise

    @contextmanager
    def _tables_closed(self) -> Iterator[None]:
        """Close the tables, and make their readers wait while they are replaced."""
        self._state_hasher.cancel()
        with self.reader_lock.exclusive():
            self.close_readers()
            self._state.close()
            yield

    def _retry_while_full[T](self, action: Callable[[], T]) -> T:
        reported = False
        while True:
            try:
                result = action()
            except (sqlite3.Error, OSError) as error:
                if not is_disk_full(error):
                    raise
                if self.reserve.release():
                    log.warning("the disk is full; using the space kept for changes")
                    continue
            else:
                if reported:
                    log.warning("the disk has free space again")
                    self.report(WriteResult(disk_full=False))
                return result
            if not reported:
                log.warning("the disk is full; waiting for free space")
                self.report(WriteResult(disk_full=True))
                reported = True
            if self._queue.wait_for_stop(DISK_FULL_RETRY_S):
                raise disk_full()

    def _checkpoint_if_due(self, count: int, size: int) -> list[WriterAnswer]:
        self._new_entries += count
        self._new_bytes += size
        if self._new_entries < ENTRIES_PER_CHECKPOINT and self._new_bytes < BYTES_PER_CHECKPOINT:
            return []
        self._new_entries = self._new_bytes = 0
        if self.reserve.is_released:
            self.reserve.fill()
        try:
            if not (durable := self._state.checkpoint()):
                return []
            return [e.LogCompacted(self.compaction.compact(self._log, self._state, durable))]
        except sqlite3.Error as error:
            if not is_disk_full(error):
                raise
            log.warning("the disk is full; the log is not compacted now")
            return []

    def _read_rows(self, request: e.ReadRows) -> list[WriterAnswer]:
        if request.number == 0:
            if self._queue.has_new_row_transfer():
                return []
            try:
                tail = self._log.load(self._state.applied_index).entries
                with self._state.with_uncommitted(tail) as db:
                    self._spool.fill(request.transfer, db, request.known_index)
                    self._record = record_in(db, self._node)
            except (sqlite3.Error, OSError) as error:
                if not is_disk_full(error):
                    raise
                log.warning("the disk is too full to collect rows for other nodes")
                self._spool.close()
                return []
        chunk = self._spool.read_chunk(request.transfer, request.number)
        return [e.RowsRead(request.transfer, request.number, *chunk, self._record)] if chunk else []

    def _install_snapshot(self, request: e.InstallSnapshot) -> WriteResult:
        install = partial(
            install_snapshot, self._log, self.folder, Path(request.snapshot_path),
            request.hard_state, request.snapshot, keep_tail=request.keep_tail,
            keep=not request.keep_tail and bool(self._state.applied_index),
        )  # fmt: skip
        with self._tables_closed():
            self._retry_while_full(install)
            state = self._state = self._retry_while_full(lambda: FarmState(self.folder / FARM_DB))
        self.compaction.newest_snapshot = None
        prune(self.folder, clock.now_ms() / 1000)
        answers: list[WriterAnswer] = [e.Persisted(request.token), e.LogCompacted(self._log.first)]
        return WriteResult(answers, installed=state.base, last_hlc=state.last_hlc)


class RebuildTables(Struct, frozen=True):
    """A request to rebuild damaged tables with `recovery.rebuild_tables`.

    The future `done` tells whether the rebuild was possible.
    """

    damage: str
    received: Path | None = None
    done: Future[bool] = field(default_factory=Future)


WriterRequest = e.Persist | e.InstallSnapshot | e.Apply | e.ReadLog | e.ReadRows | RebuildTables


class WriteResult(Struct):
    """What the writing thread reports to the event loop.

    `outcomes` has the results of the applied decisions, by log index. `state_hash` is a log index
    and the hash of all rows at that index.
    """

    answers: list[WriterAnswer] = []
    applied: Sequence[Entry] = ()
    outcomes: dict[int, list[DecisionResult]] = {}
    events: list[Event] = []
    last_hlc: int = 0
    installed: SnapshotMetadata | None = None
    disk_full: bool | None = None
    snapshot_due: bool = False
    state_hash: tuple[int, bytes] | None = None
    error: errors.FarmError | None = None


class WriterQueue:
    """The requests that wait for the writing thread, which takes them in groups.

    While one group is written, the next gathers, so a slow disk only makes the groups larger.
    """

    def __init__(self) -> None:
        self._waiting: deque[WriterRequest] = deque()
        self._wake = threading.Condition()
        self._stopping = False
        self.halted = False  # Once this is true, waiting requests are dropped.

    def put(self, request: WriterRequest) -> None:
        with self._wake:
            self._waiting.append(request)
            self._wake.notify()

    def stop(self) -> None:
        """Let the writing thread end once the waiting requests are done."""
        with self._wake:
            self._stopping = True
            self._wake.notify()

    def halt(self) -> None:
        """End the writing thread at once, as the files contradict what other nodes committed."""
        with self._wake:
            self.halted = True
            self._wake.notify()

    def wait_for_stop(self, pause_s: float) -> bool:
        """Pause before a retry; return whether the queue is ending, which makes a retry useless."""
        with self._wake:
            self._wake.wait(pause_s)
            return self._stopping or self.halted

    def has_new_row_transfer(self) -> bool:
        """Return whether a request waits that begins a new transfer of rows to another node.

        Such a transfer replaces the present one.
        """
        with self._wake:
            return any(isinstance(o, e.ReadRows) and o.number == 0 for o in self._waiting)

    def next_group(self) -> list[WriterRequest]:
        """Wait for requests, and return a group that can be done together.

        An empty list tells the writing thread to end.
        """
        with self._wake:
            self._wake.wait_for(lambda: self._waiting or self._stopping or self.halted)
            return [] if self.halted or not self._waiting else self._take_group()

    def _take_group(self) -> list[WriterRequest]:
        # Log writes (Persist) overtake Apply, because other nodes wait for them. Requests that use
        # both databases keep their place.
        if not isinstance(self._waiting[0], e.Persist | e.Apply):
            return [self._waiting.popleft()]
        movable: list[WriterRequest] = []
        while self._waiting and isinstance(self._waiting[0], e.Persist | e.Apply | e.ReadLog):
            movable.append(self._waiting.popleft())
        group: list[WriterRequest] = [one for one in movable if isinstance(one, e.Persist)]
        if not group:
            group += [one for one in movable if isinstance(one, e.Apply)][:MAX_APPLY_GROUP]
        taken = {*map(id, group)}
        self._waiting.extendleft(one for one in reversed(movable) if id(one) not in taken)
        return group


class LogCompaction:
    """Decides when a snapshot is due, and which log entries can be deleted.

    The event loop sets the attributes; the writing thread calls the methods.
    """

    newest_snapshot: SnapshotMetadata | None = None
    keep_from = 0  # The first log index that members still need, or 0 if they need nothing.

    def is_snapshot_due(self, raft_log: RaftLog, state: FarmState) -> bool:
        new = raft_log.last - max(self._snapshot_index(state), raft_log.first)
        return new > SNAPSHOT_AFTER_ENTRIES or (
            raft_log.size_bytes * new > SNAPSHOT_AFTER_LOG_BYTES * len(raft_log)
        )

    def compact(self, raft_log: RaftLog, state: FarmState, durable: int) -> int:
        """Delete the log entries that the newest snapshot covers.

        Entries that slow members still need are kept, until the log grows too large.
        """
        before = min(durable, self._snapshot_index(state))
        if self.keep_from and raft_log.size_bytes < MAX_LOG_FOR_SLOW_MEMBERS_BYTES:
            before = min(before, self.keep_from)
        return raft_log.compact(before)

    def _snapshot_index(self, state: FarmState) -> int:
        """Return the index of the newest snapshot, or 0 if it does not fit the present tables.

        After the tables were replaced, a snapshot of the former tables may still be reported.
        """
        newest = self.newest_snapshot
        return newest.index if newest and is_in_lineage(newest, state.base.lineage) else 0


class RowSpool:
    """Keeps the rows for a merge of two generations in a file while they are sent. Methods block.

    The rows are collected in one go, because the transaction that shows uncommitted entries must
    not stay open for as long as the receiver takes.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._transfer: int | None = None
        self._file: IO[bytes] | None = None
        self._offsets: list[int] = []  # Where each chunk begins, and where the last one ends.

    def fill(self, transfer: int, db: sqlite3.Connection, known_index: int) -> None:
        """Collect the rows changed after `known_index`; forget those of an earlier transfer."""
        self.close()
        self._file = tempfile.TemporaryFile(dir=self._folder)  # noqa: SIM115 -- closed by `close`
        self._offsets = [0]
        for chunk in collect_changes(db, known_index):
            self._file.write(chunk)
            self._offsets.append(self._file.tell())
        self._transfer = transfer

    def read_chunk(self, transfer: int, number: int) -> tuple[bytes, bool] | None:
        """Return a chunk and whether it is the last; None if another transfer has begun since."""
        count = len(self._offsets) - 1
        if self._file is None or transfer != self._transfer or number >= max(1, count):
            return None
        if not count:
            return b"", True  # A transfer without rows consists of one empty chunk.
        start = self._file.seek(self._offsets[number])
        return self._file.read(self._offsets[number + 1] - start), number == count - 1

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
        self._file, self._transfer = None, None


class _Cancelled(Exception):
    """The hash is no longer needed."""


@dataclass(eq=False)
class StateHasher:
    """Hashes the tables at one log index, in a pausing thread, as a million tasks take seconds."""

    farm_db: Path
    reader_lock: ReaderLock
    report: Callable[[int, bytes], None]

    def __post_init__(self) -> None:
        self._cancelled = threading.Event()
        self._reporting = threading.Lock()
        self._thread: threading.Thread | None = None

    def start(self) -> None:
        """Begin to hash the tables as they are now; called in the thread that writes them."""
        self.cancel()
        with ExitStack() as stack:
            stack.enter_context(self.reader_lock.reading())
            try:
                index, db = open_pinned(self.farm_db)
            except sqlite3.Error as error:
                log.warning("cannot compare the tables with those of other nodes: %s", error)
                return
            stack.enter_context(closing(db))
            resources = stack.pop_all()
        self._cancelled = threading.Event()
        self._thread = threading.Thread(
            target=self._hash, args=(resources, index, db, self._cancelled), name="farm-hash"
        )
        self._thread.start()

    def _hash(
        self, resources: ExitStack, index: int, db: sqlite3.Connection, cancelled: threading.Event
    ) -> None:
        def pause() -> None:
            if cancelled.wait(HASH_PAUSE_S):
                raise _Cancelled

        with resources:
            try:
                hash_ = state_hash(db, pause)
            except _Cancelled:
                return
            except sqlite3.Error as error:
                log.warning("cannot compare the tables with those of other nodes: %s", error)
                return
        # A cancelled hash must not be reported: it would displace the hash for the next consistency
        # check, and the manager would wait in vain.
        with self._reporting:
            if not cancelled.is_set():
                self.report(index, hash_)

    def cancel(self) -> None:
        """Make sure that the present hash is not reported from now on."""
        with self._reporting:
            self._cancelled.set()

    def close(self) -> None:
        """Stop hashing and wait for the thread. Blocks."""
        self.cancel()
        if self._thread is not None:
            self._thread.join()
