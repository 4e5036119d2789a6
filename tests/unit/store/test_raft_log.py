"""Entries that were made durable are read back in order, or the log reports its damage."""

import random
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.types import Entry, EntryKind, Generation, GenerationId, HardState, MemberId
from flamenco_p2p.store.raft_log import DamagedLog, DatabaseSwap, LoadedLog, RaftLog

GIDS = (GenerationId(b"generation one  "), GenerationId(b"generation two  "))
ROOT = Generation(GIDS[0], GenerationId(b""), 0, has_majority=False, weight=1, created_hlc=5)
HARD = HardState((ROOT,), MemberId(b"m" * 20), 1, MemberId(b"m" * 20))
LATER = HardState((ROOT,), MemberId(b"m" * 20), 2)


def entry(index: int, size: int = 20, term: int = 0) -> Entry:
    """Return the test entry at an index."""
    kind = EntryKind.WORK if size else EntryKind.NOOP
    return Entry(index, GIDS[index % 2], term or 1 + index // 3, kind, bytes([index % 251]) * size)


def entries(first: int, last: int, size: int = 20, term: int = 0) -> tuple[Entry, ...]:
    """Return several test entries."""
    return tuple(entry(index, size, term) for index in range(first, last + 1))


def persist(*some: Entry, hard: HardState | None = None, cut_from: int | None = None) -> Persist:
    """Return a request of the consensus core to save entries."""
    return Persist(0, hard, cut_from, some)


@pytest.fixture
def path(tmp_path: Path) -> Path:
    """The path of the log."""
    return tmp_path / "raft.db"


@pytest.fixture
def log(path: Path) -> Iterator[RaftLog]:
    """A log of ten entries."""
    log = RaftLog(path)
    log.load(0)
    log.save([persist(*entries(1, 10), hard=HARD)])
    yield log
    log.close()


def reopened(log: RaftLog, path: Path) -> RaftLog:
    """Close the log, and open it again in the same object, which its owner closes."""
    log.close()
    vars(log).clear()
    log.__init__(path)
    return log


def change(path: Path, sql: str, *values: object) -> None:
    """Change the file as another program would."""
    with closing(sqlite3.connect(path)) as db:
        db.execute(sql, values)
        db.commit()


def test_a_new_log_is_empty_and_begins_after_the_databases_index(path: Path) -> None:
    for after in (0, 7):
        log = RaftLog(path)
        assert log.load(after) == LoadedLog(None, after + 1, after, ())
        assert log.read(after + 1, 1000) == ()
        log.close()
    log = RaftLog(path)
    log.load(7)
    log.save([persist(hard=HARD)])
    assert reopened(log, path).load(7) == LoadedLog(HARD, 8, 7, ())
    log.close()


def test_saved_entries_are_read_back(log: RaftLog, path: Path) -> None:
    again = reopened(log, path)
    assert again.load(0) == LoadedLog(HARD, 1, 10, entries(1, 10))
    assert again.load(7) == LoadedLog(HARD, 1, 10, entries(8, 10))
    assert again.load(10) == LoadedLog(HARD, 1, 10, ())
    again.close()


def test_changes_that_are_saved_together_are_applied_in_order(log: RaftLog, path: Path) -> None:
    log.save([
        persist(*entries(11, 14), hard=LATER),
        persist(cut_from=13),
        persist(*entries(13, 13, term=9)),
        persist(*entries(12, 15, term=10), cut_from=12, hard=HARD),
    ])  # fmt: skip
    after = LoadedLog(HARD, 1, 15, (*entries(1, 11), *entries(12, 15, term=10)))
    assert (log.load(0), log.last, len(log)) == (after, 15, 15)
    assert reopened(log, path).load(0) == after


def test_nothing_is_saved_if_a_part_is_invalid(log: RaftLog, path: Path) -> None:
    before = log.load(0), log.size_bytes
    stranger = Entry(11, GenerationId(b"a third"), 1, EntryKind.WORK, b"")
    for wrong in (
        [persist(stranger, hard=LATER), persist(entry(13))],
        [persist(cut_from=5), persist(entry(10))],
        [persist(stranger), persist(cut_from=0)],
    ):
        with pytest.raises(ValueError, match="cannot"):
            log.save(wrong)
        assert (log.load(0), log.size_bytes) == before
    log.save([persist(stranger)])
    assert reopened(log, path).load(10).entries == (stranger,)


def test_a_full_disk_does_not_change_the_log(log: RaftLog) -> None:
    before = log.load(0), log.size_bytes
    (pages,) = log.db.execute("PRAGMA page_count").fetchone()
    log.db.execute(f"PRAGMA max_page_count = {pages}")
    with pytest.raises(sqlite3.OperationalError, match="full"):
        log.save([persist(*entries(11, 12, size=9999), hard=LATER)])
    assert (log.load(0), log.size_bytes) == before
    log.db.execute(f"PRAGMA max_page_count = {pages + 100}")
    log.save([persist(*entries(11, 12, size=9999), hard=LATER)])
    assert log.load(10) == LoadedLog(LATER, 1, 12, entries(11, 12, size=9999))


# --- reading


def test_a_read_returns_at_least_one_entry_and_respects_the_limit(log: RaftLog) -> None:
    log.save([persist(entry(11, size=5000), entry(12, size=0))])
    assert log.read(1, 0) == (entry(1),)
    assert log.read(4, 220) == entries(4, 6)
    assert log.read(9, 1 << 20) == (entry(9), entry(10), entry(11, 5000), entry(12, 0))
    assert log.read(13, 1 << 20) == ()
    assert log.read(0, 1 << 20) == ()


# --- compaction


def test_a_compacted_log_has_only_its_newer_entries(log: RaftLog, path: Path) -> None:
    assert log.compact(8) == 8
    assert log.compact(3) == 8
    for reopen in (False, True):
        one = reopened(log, path) if reopen else log
        assert one.load(7) == LoadedLog(HARD, 8, 10, entries(8, 10))
        assert one.read(7, 1000) == ()
        with pytest.raises(DamagedLog, match="entry 6 "):
            one.load(5)


def test_compaction_keeps_the_newest_entry(log: RaftLog, path: Path) -> None:
    assert log.compact(99) == 10
    again = reopened(log, path)
    assert again.load(10) == LoadedLog(HARD, 10, 10, ())
    assert again.read(10, 1000) == (entry(10),)
    again.close()


def test_compacting_an_empty_log_is_harmless(path: Path) -> None:
    log = RaftLog(path)
    log.load(0)
    assert log.compact(5) == 1
    log.save([persist(entry(1), hard=HARD)])
    assert log.load(0).entries == (entry(1),)
    log.close()


def test_the_size_follows_the_entries(log: RaftLog, path: Path) -> None:
    full = log.size_bytes
    log.save([persist(cut_from=6)])
    assert log.size_bytes == full // 2
    log.save([persist(*entries(6, 10))])
    log.compact(6)
    assert (log.size_bytes, len(log)) == (full // 2, 5)
    again = reopened(log, path)
    assert (again.size_bytes, len(again)) == (full // 2, 5)
    again.close()


class ExpectedLog:
    """The expected content of the log, as plain lists."""

    def __init__(self) -> None:
        self.first = 1
        self.found: list[Entry] = []

    @property
    def last(self) -> int:
        """Index of the newest entry."""
        return self.first + len(self.found) - 1


@settings(max_examples=40, deadline=None)
@given(
    moves=st.lists(
        st.tuples(st.sampled_from(["add", "add", "truncate", "cut", "reopen"]), st.integers(0, 9)),
        max_size=25,
    )
)
def test_the_log_matches_any_sequence_of_changes(
    tmp_path_factory: pytest.TempPathFactory, moves: list[tuple[str, int]]
) -> None:
    path = tmp_path_factory.mktemp("log") / "raft.db"
    log, paper = RaftLog(path), ExpectedLog()
    log.load(0)
    log.save([persist(hard=HARD)])
    for term, (move, number) in enumerate(moves, start=1):
        if move == "add":
            more = entries(paper.last + 1, paper.last + number, term=term)
            log.save([persist(*more)])
            paper.found += more
        elif move == "truncate" and number < len(paper.found):
            log.save([persist(cut_from=paper.first + number)])
            del paper.found[number:]
        elif move == "cut" and number < len(paper.found):
            assert log.compact(paper.first + number) == paper.first + number
            paper.first += number
            del paper.found[:number]
        elif move == "reopen":
            log = reopened(log, path)
        image = log.load(paper.first - 1)
        assert image == LoadedLog(HARD, paper.first, paper.last, tuple(paper.found))
        assert len(log) == len(paper.found)
    log.close()


# --- swapping the database


def test_an_unfinished_swap_is_known_until_it_is_finished(log: RaftLog, path: Path) -> None:
    assert log.pending_swap is None
    log.begin_swap(LATER, 500, keep_tail=False, keep_as="farm.db.1")
    again = reopened(log, path)
    assert again.pending_swap == DatabaseSwap(500, "farm.db.1")
    again.finish_swap()
    last = reopened(again, path)
    assert last.pending_swap is None
    assert last.load(500) == LoadedLog(LATER, 501, 500, ())
    last.save([persist(entry(501))])
    assert last.load(500) == LoadedLog(LATER, 501, 501, (entry(501),))
    assert last.size_bytes == 70
    last.close()


@pytest.mark.parametrize(("index", "left"), [(6, entries(7, 10)), (10, ()), (12, ())])
def test_entries_after_the_new_database_can_be_kept(
    log: RaftLog, path: Path, index: int, left: tuple[Entry, ...]
) -> None:
    log.begin_swap(LATER, index, keep_tail=True, keep_as="")
    for reopen in (False, True):
        one = reopened(log, path) if reopen else log
        assert one.load(index) == LoadedLog(LATER, index + 1, max(index, 10), left)
        assert one.size_bytes == 70 * len(left)


# --- damage


def test_a_log_that_has_lost_entries_is_detected(log: RaftLog, path: Path) -> None:
    log.save([persist(cut_from=5)])
    with pytest.raises(DamagedLog, match="ends at 4"):
        log.load(7)
    log.compact(3)
    change(path, "DELETE FROM entries")
    again = reopened(log, path)
    with pytest.raises(DamagedLog, match="ends at 2"):
        again.load(4)
    again.close()


@pytest.mark.parametrize(
    "damage",
    [
        "UPDATE entries SET payload = CAST(x'00' || substr(payload, 2) AS BLOB) WHERE idx = 5",
        "UPDATE entries SET payload = substr(payload, 2) WHERE idx = 5",
        "UPDATE entries SET payload = x'' WHERE idx = 5",
        "UPDATE entries SET gid_no = 3 - gid_no WHERE idx = 5",
        "UPDATE entries SET gid_no = 77 WHERE idx = 5",
        "UPDATE entries SET term = term + 1 WHERE idx = 5",
        "UPDATE entries SET term = -1 WHERE idx = 5",
        "UPDATE entries SET kind = 1 WHERE idx = 5",
        "UPDATE entries SET crc32 = crc32 + 1 WHERE idx = 5",
        "UPDATE entries SET crc32 = -crc32 WHERE idx = 5",
        "UPDATE gids SET gid = CAST(x'00' || substr(gid, 2) AS BLOB) WHERE no = 1",
        "DELETE FROM gids",
        "UPDATE entries SET idx = 50 WHERE idx = 5",
        "UPDATE entries SET idx = -5 WHERE idx = 5",
        "DELETE FROM entries WHERE idx = 5",
        "DELETE FROM entries WHERE idx = 1",
        "DELETE FROM hard",
        "UPDATE hard SET crc32 = crc32 + 1",
        "UPDATE hard SET words = CAST(substr(words, 1, length(words) - 1) || x'07' AS BLOB)",
    ],
)
def test_damage_is_reported_and_not_skipped(log: RaftLog, path: Path, damage: str) -> None:
    log.close()
    change(path, damage)
    with pytest.raises(DamagedLog), closing(RaftLog(path)) as damaged:
        damaged.load(0)


def test_an_entry_of_a_newer_version_is_not_damage(log: RaftLog, path: Path) -> None:
    odd = entry(11)
    log.save([persist(Entry(11, odd.generation_id, odd.term, 99, odd.payload))])  # type: ignore[arg-type]
    with pytest.raises(InternalError, match="newer"):
        log.load(10)


def test_a_file_that_is_no_database_is_damaged(path: Path) -> None:
    path.write_bytes(b"this is no database, and long enough to be sure" * 100)
    with pytest.raises(DamagedLog):
        RaftLog(path)


def test_a_flipped_byte_in_the_file_never_gives_a_wrong_entry(path: Path) -> None:
    log = RaftLog(path)
    log.load(0)
    written = entries(1, 40, size=300)
    for one in written:
        log.save([persist(one, hard=HARD)])
    log.close()
    whole = path.read_bytes()
    dice = random.Random(7)
    noticed = 0
    for _ in range(150):
        damaged = bytearray(whole)
        damaged[dice.randrange(len(whole))] ^= 1 << dice.randrange(8)
        copy = path.with_name("copy.db")
        copy.write_bytes(damaged)
        image = _read_all(copy)
        assert image in (None, LoadedLog(HARD, 1, 40, written))
        noticed += image is None
        for side in path.parent.glob("copy.db*"):
            side.unlink()
    assert noticed > 30


def _read_all(path: Path) -> LoadedLog | None:
    try:
        log = RaftLog(path)
    except DamagedLog, sqlite3.DatabaseError:
        return None
    try:
        return log.load(0)
    except DamagedLog, sqlite3.DatabaseError:
        return None
    finally:
        log.close()


WRITER = """
import sys
from pathlib import Path
from flamenco_p2p.store.raft_log import RaftLog
from tests.unit.store.test_raft_log import HARD, entry, persist
log = RaftLog(Path(sys.argv[1]))
log.load(0)
while True:
    index = log.last + 1
    log.save([persist(entry(index, 5000), hard=HARD), persist(entry(index + 1, 5000))])
    print(index + 1, flush=True)
"""


def test_acknowledged_entries_survive_the_end_of_the_process_at_any_moment(path: Path) -> None:
    acknowledged = 0
    for lines in (1, 7, 30):
        writer = subprocess.Popen(
            [sys.executable, "-c", WRITER, str(path)], stdout=subprocess.PIPE, text=True
        )
        assert writer.stdout is not None
        for _ in range(lines):
            acknowledged = int(writer.stdout.readline())
        writer.kill()
        rest = writer.stdout.read().split("\n")[:-1]  # an incomplete line does not count
        writer.wait()
        writer.stdout.close()
        acknowledged = int(rest[-1]) if rest else acknowledged
        copy = path.with_name("seen.db")  # as another process would read it
        for side in path.parent.glob("raft.db*"):
            shutil.copy(side, copy.with_name(side.name.replace("raft", "seen")))
        log = RaftLog(copy)
        assert log.last >= acknowledged
        assert log.last % 2 == 0  # both or none
        assert log.load(0) == LoadedLog(HARD, 1, log.last, entries(1, log.last, 5000))
        log.close()
        for side in path.parent.glob("seen.db*"):
            side.unlink()
