"""Recovering entries from a damaged log."""

import random
import shutil
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.types import Entry, EntryKind, Generation, GenerationId, HardState, MemberId
from flamenco_p2p.store.log_recovery import PAGE_BYTES, recover_entries
from flamenco_p2p.store.raft_log import RaftLog

GID = GenerationId(b"a generation....")
HARD = HardState(
    (Generation(GID, GenerationId(b""), 0, has_majority=False, weight=1, created_hlc=1),),
    MemberId(b"m" * 20),
    1,
)
SIZES = (0, 10, 3000, 4061, 4062, 5000, 20_000, 300)


@pytest.fixture
def log(tmp_path: Path) -> RaftLog:
    """Entries of all sizes, some of them only in the WAL file."""
    log = RaftLog(tmp_path / "raft.db")
    luck = random.Random(1)
    for index in range(1, 41):
        payload = luck.randbytes(SIZES[index % len(SIZES)])
        entry = Entry(index, GID, 1, EntryKind.WORK, payload)
        log.save([Persist(0, HARD, None, (entry,))])
        if index == 25:
            log.compact(1)
    return log


def test_all_entries_of_an_intact_log_are_found(log: RaftLog, tmp_path: Path) -> None:
    with closing(log):
        entries = log.load(0).entries
        assert tuple(recover_entries(tmp_path / "raft.db", 0)) == entries
        assert tuple(recover_entries(tmp_path / "raft.db", 30)) == entries[30:]
    assert tuple(recover_entries(tmp_path / "raft.db", 0)) == entries


def test_the_entries_before_any_damaged_page_are_found(log: RaftLog, tmp_path: Path) -> None:
    with closing(log):
        entries = log.load(0).entries
    damaged, found = tmp_path / "damaged.db", set()
    for page in range((tmp_path / "raft.db").stat().st_size // PAGE_BYTES):
        shutil.copy(tmp_path / "raft.db", damaged)
        with damaged.open("r+b") as file:
            file.seek(page * PAGE_BYTES)
            file.write(random.Random(page).randbytes(PAGE_BYTES))
        some = tuple(recover_entries(damaged, 0, [GID]))
        assert some == entries[: len(some)]
        found.add(len(some))
    assert {0, len(entries)} < found
