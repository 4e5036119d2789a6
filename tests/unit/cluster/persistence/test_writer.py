"""The writer thread: order and batching of writes, log compaction, snapshots and faults."""

import os
import queue
import sqlite3
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.cluster.persistence import writer
from flamenco_p2p.cluster.persistence import writer as writer_module
from flamenco_p2p.cluster.persistence.recovery import SNAPSHOT_FOLDER, WRITE_FAILED_MARK
from flamenco_p2p.cluster.persistence.writer import (
    DatabaseWriter,
    RebuildTables,
    WriteResult,
    WriterRequest,
)
from flamenco_p2p.common.errors import InternalError, NodeRestarting
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.raft.effects import (
    Apply,
    InstallSnapshot,
    LogCompacted,
    LogEntriesRead,
    Persist,
    Persisted,
    ReadLog,
    ReadRows,
    RowsRead,
)
from flamenco_p2p.raft.in_memory_log import apply_to_metadata, encode
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenesisPayload,
    HardState,
    MemberId,
    SnapshotMetadata,
)
from flamenco_p2p.store import snapshots
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.reads.farm import ReaderLock
from flamenco_p2p.wire.cluster.decisions import encode_batch
from tests.unit.cluster.replicas import begin_job, job_id, node_id

GENERATION_ID = GenerationId(b"generation......")
ROOT = Generation(GENERATION_ID, GenerationId(b""), 0, has_majority=False, weight=1, created_hlc=1)
OTHER = Generation(
    GenerationId(b"another branch.."),
    GenerationId(b""),
    0,
    has_majority=False,
    weight=1,
    created_hlc=2,
)
MEMBER, NEW_MEMBER = MemberId(node_id(1) + b"one."), MemberId(node_id(1) + b"two.")
HARD = HardState((ROOT,), MEMBER, 1, MEMBER)


def entry(index: int, name: str = "a job", root: Generation = ROOT) -> Entry:
    """Return an entry: the first one begins the generation, all others begin a job."""
    if index == 1:
        return Entry(
            1, root.generation_id, 1, EntryKind.GENESIS, encode(GenesisPayload(root, (MEMBER,)))
        )
    batch = [d.Envelope(index << 16, begin_job(index, name))]
    return Entry(index, root.generation_id, 1, EntryKind.WORK, encode_batch(node_id(1), batch))


def entries(first: int, last: int, root: Generation = ROOT) -> tuple[Entry, ...]:
    """Return the entries from `first` to `last`."""
    return tuple(entry(index, root=root) for index in range(first, last + 1))


def metadata_at(index: int) -> SnapshotMetadata:
    """Return the metadata of a snapshot at an index."""
    base = SnapshotMetadata()
    for each in entries(1, index):
        base = apply_to_metadata(base, each)
    return base


class WriterDriver:
    """A writer whose requests can be queued before it starts, and its reports."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.reader_lock = ReaderLock()
        self.reports: queue.Queue[WriteResult] = queue.Queue()
        self.readers_closed = 0
        self.writer = DatabaseWriter(
            folder, self.reader_lock, self.reports.put, self._close_readers
        )
        self.recovered = self.writer.open(MEMBER)
        self.tokens = 0

    def _close_readers(self) -> None:
        self.readers_closed += 1

    def persist(self, *entries_to_save: Entry, hard_state: HardState | None = None) -> Persist:
        """Return a request to save entries."""
        self.tokens += 1
        return Persist(self.tokens, hard_state, None, entries_to_save)

    def put(self, *requests: WriterRequest) -> None:
        """Queue requests."""
        for request in requests:
            self.writer.put(request)

    def next(self) -> WriteResult:
        """Wait for the next report and return it."""
        return self.reports.get(timeout=20)

    def execute(self, *requests: WriterRequest) -> list[WriteResult]:
        """Execute requests one by one, and return the report of each."""
        reports = []
        for request in requests:
            self.put(request)
            reports.append(self.next())
        return reports


@pytest.fixture
def driver(tmp_path: Path) -> Iterator[WriterDriver]:
    """A writer that has not started."""
    driver = WriterDriver(tmp_path)
    yield driver
    driver.writer.stop()


@pytest.fixture
def farm(driver: WriterDriver) -> WriterDriver:
    """A running writer that has applied ten entries."""
    driver.writer.start()
    driver.execute(driver.persist(*entries(1, 10), hard_state=HARD), Apply(entries(1, 10)))
    return driver


# --- order


def test_log_entries_are_saved_together_before_entries_are_applied(driver: WriterDriver) -> None:
    driver.put(
        driver.persist(*entries(1, 3), hard_state=HARD),
        Apply(entries(1, 2)),
        driver.persist(entry(4)),
        Apply(entries(3, 3)),
        driver.persist(entry(5)),
    )
    driver.writer.start()
    first, second = driver.next(), driver.next()
    assert first.answers == [Persisted(3)]
    assert [each.index for each in second.applied] == [1, 2, 3]
    assert second.outcomes[3][0].refusal is None
    assert second.last_hlc == 3 << 16


def test_reading_the_log_does_not_split_batches(driver: WriterDriver) -> None:
    driver.put(
        driver.persist(*entries(1, 3), hard_state=HARD),
        Apply(entries(1, 1)),
        ReadLog(MEMBER, 2, 10_000),
        driver.persist(entry(4)),
        Apply(entries(2, 2)),
    )
    driver.writer.start()
    assert driver.next().answers == [Persisted(2)]
    assert [each.index for each in driver.next().applied] == [1, 2]
    assert driver.next().answers == [LogEntriesRead(MEMBER, 2, entries(2, 4))]


def test_requests_are_not_reordered_around_reading_rows(driver: WriterDriver) -> None:
    driver.put(
        driver.persist(*entries(1, 3), hard_state=HARD),
        Apply(entries(1, 2)),
        ReadRows(1, 0, 0),
        driver.persist(entry(4)),
        Apply(entries(3, 4)),
    )
    driver.writer.start()
    assert driver.next().answers == [Persisted(1)]
    assert [each.index for each in driver.next().applied] == [1, 2]
    assert isinstance(driver.next().answers[0], RowsRead)
    assert driver.next().answers == [Persisted(2)]
    assert [each.index for each in driver.next().applied] == [3, 4]


def test_reading_rows_does_not_apply_entries(farm: WriterDriver) -> None:
    def has_job(index: int) -> bool:
        with Tables(farm.folder) as db:
            row = db.execute("SELECT 1 FROM jobs WHERE job_id = ?", (job_id(index),)).fetchone()
        return row is not None

    farm.execute(farm.persist(entry(11)))
    (report,) = farm.execute(ReadRows(1, 0, 0))
    assert isinstance(report.answers[0], RowsRead)
    assert has_job(10)
    assert not has_job(11)
    (report,) = farm.execute(Apply((entry(11),)))
    assert [each.index for each in report.applied] == [11]


class Tables:
    """A connection to the tables."""

    def __init__(self, folder: Path) -> None:
        self._db = sqlite3.connect(folder / "farm.db")

    def __enter__(self) -> sqlite3.Connection:
        return self._db

    def __exit__(self, *_: object) -> None:
        self._db.close()


# --- log compaction and snapshots


def test_the_log_is_not_compacted_without_a_snapshot(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 1)
    (_, report) = farm.execute(farm.persist(entry(11)), Apply((entry(11),)))
    assert report.answers == [LogCompacted(1)]


def test_the_log_is_compacted_up_to_the_newest_snapshot(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 1)
    farm.writer.compaction.newest_snapshot = metadata_at(6)
    (_, report) = farm.execute(farm.persist(entry(11)), Apply((entry(11),)))
    assert report.answers == [LogCompacted(6)]


def test_entries_for_a_slow_member_are_kept_up_to_a_limit(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 1)
    farm.writer.compaction.newest_snapshot = metadata_at(8)
    farm.writer.compaction.keep_from = 4
    (_, report) = farm.execute(farm.persist(entry(11)), Apply((entry(11),)))
    assert report.answers == [LogCompacted(4)]
    monkeypatch.setattr(writer, "MAX_LOG_FOR_SLOW_MEMBERS_BYTES", 1)
    (_, report) = farm.execute(farm.persist(entry(12)), Apply((entry(12),)))
    assert report.answers == [LogCompacted(8)]


def test_the_log_is_not_compacted_while_a_reader_blocks_the_checkpoint(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 1)
    farm.writer.compaction.newest_snapshot = metadata_at(8)
    with Tables(farm.folder) as db:
        db.execute("BEGIN")
        db.execute("SELECT count(*) FROM jobs").fetchone()
        (_, report) = farm.execute(farm.persist(entry(11)), Apply((entry(11),)))
        assert report.answers == []
    (_, report) = farm.execute(farm.persist(entry(12)), Apply((entry(12),)))
    assert report.answers == [LogCompacted(8)]


def test_checkpoints_are_counted_in_entries_and_in_bytes(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    def compacts_log(size: int, *indices: int) -> bool:
        added = tuple(entry(index, "x" * size) for index in indices)
        (_, report) = farm.execute(farm.persist(*added), Apply(added))
        return bool(report.answers)

    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 13)
    assert not compacts_log(1, 11)
    assert compacts_log(1, 12, 13)
    assert not compacts_log(1, 14)
    monkeypatch.setattr(writer_module, "BYTES_PER_CHECKPOINT", 1000)
    assert compacts_log(1000, 15)


def test_a_snapshot_is_due_after_many_entries_or_bytes(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    def is_due(index: int) -> bool:
        (_, report) = farm.execute(farm.persist(entry(index)), Apply((entry(index),)))
        return report.snapshot_due

    assert not is_due(11)
    monkeypatch.setattr(writer, "SNAPSHOT_AFTER_ENTRIES", 5)
    assert is_due(12)
    farm.writer.compaction.newest_snapshot = metadata_at(12)
    assert not is_due(13)
    monkeypatch.setattr(writer, "SNAPSHOT_AFTER_LOG_BYTES", 300)
    assert is_due(14)


# --- installation of a snapshot


def snapshot_at(folder: Path, last: int, root: Generation = ROOT) -> snapshots.Snapshot:
    """Return a snapshot at another index, or of another generation."""
    state = FarmState(folder / "other" / "farm.db")
    state.apply(entries(1, last, root))
    state.close()
    return snapshots.make_snapshot(folder / "other" / "farm.db", folder / "incoming")


def test_each_change_of_the_tables_gives_them_a_new_version(farm: WriterDriver) -> None:
    snapshot = snapshot_at(farm.folder, 20)
    install = InstallSnapshot(9, HARD, snapshot.base, str(snapshot.path), keep_tail=True)
    farm.execute(farm.persist(entry(11)))
    versions = {None, farm.reader_lock.version}
    for request in (Apply((entry(11),)), RebuildTables("a test"), install):
        farm.execute(request)
        assert farm.reader_lock.version not in versions
        versions.add(farm.reader_lock.version)


def test_a_newer_snapshot_of_the_own_generation_replaces_the_tables(farm: WriterDriver) -> None:
    snapshot = snapshot_at(farm.folder, 20)
    farm.writer.compaction.newest_snapshot = metadata_at(9)
    request = InstallSnapshot(9, HARD, snapshot.base, str(snapshot.path), keep_tail=True)
    (report,) = farm.execute(request)
    assert report.installed == snapshot.base
    assert report.answers == [Persisted(9), LogCompacted(21)]
    assert report.last_hlc == 20 << 16
    assert farm.readers_closed == 1
    assert not (farm.folder / "attic").exists()
    (_, report) = farm.execute(farm.persist(entry(21)), Apply((entry(21),)))
    assert report.outcomes[21][0].refusal is None


def test_tables_of_another_generation_are_quarantined(farm: WriterDriver) -> None:
    snapshot = snapshot_at(farm.folder, 5)
    hard_state = HardState((ROOT,), NEW_MEMBER, 3)
    farm.put(InstallSnapshot(9, hard_state, snapshot.base, str(snapshot.path), keep_tail=False))
    report = farm.next()
    assert report.answers == [Persisted(9), LogCompacted(6)]
    assert [path.name for path in (farm.folder / "attic").iterdir()] == ["farm.db.1"]
    farm.writer.stop()
    restarted = WriterDriver(farm.folder)
    assert (restarted.recovered.hard_state, restarted.recovered.snapshot.index) == (hard_state, 5)
    restarted.writer.stop()


def test_a_snapshot_of_replaced_tables_does_not_compact_the_log(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    snapshot = snapshot_at(farm.folder, 5, OTHER)
    hard_state = HardState((OTHER,), NEW_MEMBER, 3)
    farm.execute(InstallSnapshot(9, hard_state, snapshot.base, str(snapshot.path), keep_tail=False))
    farm.writer.compaction.newest_snapshot = metadata_at(
        10
    )  # reported late, made from the replaced tables
    monkeypatch.setattr(writer_module, "ENTRIES_PER_CHECKPOINT", 1)
    monkeypatch.setattr(writer, "SNAPSHOT_AFTER_ENTRIES", 5)
    new_entries = entries(6, 12, OTHER)
    (_, report) = farm.execute(farm.persist(*new_entries), Apply(new_entries))
    assert report.answers == [LogCompacted(6)]
    assert report.snapshot_due


def test_the_installation_of_a_snapshot_waits_for_free_disk_space(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(writer_module, "DISK_FULL_RETRY_S", 0.001)
    snapshot = snapshot_at(farm.folder, 20)
    steps = []
    begin_swap, finish_swap = RaftLog.begin_swap, RaftLog.finish_swap

    def full_at_first(log: RaftLog, *args: object, **kwargs: object) -> None:
        steps.append("begin")
        if len(steps) == 1:
            raise sqlite3.OperationalError("database or disk is full")
        begin_swap(log, *args, **kwargs)  # type: ignore[arg-type]

    def full_then(log: RaftLog) -> None:
        steps.append("finish")
        if steps.count("finish") == 1:
            raise sqlite3.OperationalError("database or disk is full")
        finish_swap(log)

    monkeypatch.setattr(RaftLog, "begin_swap", full_at_first)
    monkeypatch.setattr(RaftLog, "finish_swap", full_then)
    farm.put(InstallSnapshot(9, HARD, snapshot.base, str(snapshot.path), keep_tail=False))
    full, resumed, report = farm.next(), farm.next(), farm.next()
    assert (full.disk_full, resumed.disk_full) == (True, False)
    assert steps == ["begin", "begin", "finish", "finish"]
    assert report.installed == snapshot.base


# --- faults


def test_after_an_error_the_writer_reports_it_and_stops(
    farm: WriterDriver, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(RaftLog, "save", lambda *_: 1 // 0)
    (report,) = farm.execute(farm.persist(entry(11)))
    assert isinstance(report.error, NodeRestarting)
    assert (farm.folder / WRITE_FAILED_MARK).exists()
    farm.put(Apply((entry(11),)))
    farm.writer.stop()
    assert farm.reports.empty()


def test_an_unknown_decision_does_not_mark_the_files_as_untrusted(farm: WriterDriver) -> None:
    future = Entry(11, GENERATION_ID, 1, EntryKind.WORK, b"\xff")
    (_, report) = farm.execute(farm.persist(future), Apply((future,)))
    assert isinstance(report.error, InternalError)
    assert not (farm.folder / WRITE_FAILED_MARK).exists()


def test_a_halted_writer_writes_nothing_more(farm: WriterDriver) -> None:
    farm.writer.halt()
    farm.put(farm.persist(entry(11)))
    farm.writer.stop()
    assert farm.reports.empty()
    assert (farm.folder / WRITE_FAILED_MARK).exists()


def test_queued_requests_are_executed_before_the_writer_stops(driver: WriterDriver) -> None:
    driver.writer.start()
    driver.put(driver.persist(*entries(1, 3), hard_state=HARD), Apply(entries(1, 3)))
    driver.writer.stop()
    reports = [driver.next(), driver.next()]
    assert [each.index for each in reports[1].applied] == [1, 2, 3]


def test_old_quarantined_files_are_deleted_at_the_start(tmp_path: Path) -> None:
    WriterDriver(tmp_path).writer.stop()
    old = tmp_path / "attic" / "farm.db.1"
    old.parent.mkdir()
    old.write_bytes(b"old")
    long_ago = clock.now_ms() / 1000 - 15 * 86_400
    os.utime(old, (long_ago, long_ago))
    WriterDriver(tmp_path).writer.stop()
    assert not old.exists()
    assert not (tmp_path / SNAPSHOT_FOLDER).exists()
