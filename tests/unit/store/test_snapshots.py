"""Snapshots are complete, and replace the farm's database completely or not at all."""

import os
import shutil
import sqlite3
import subprocess
import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.raft.effects import Persist
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenesisPayload,
    HardState,
    MemberId,
    Segment,
    SnapshotMetadata,
)
from flamenco_p2p.store import snapshots
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.snapshots import (
    DamagedDatabase,
    Snapshot,
    check_snapshot,
    finish_pending_swap,
    install_snapshot,
    make_snapshot,
    stored_snapshots,
)
from flamenco_p2p.wire.cluster.decisions import encode_batch
from tests.unit.store.in_memory_farm import GID, HERE, FarmOnPaper, write_history

MINE, THEIRS = MemberId(b"m" * 20), MemberId(b"t" * 20)
OTHER_GID = GenerationId(b"the other farm..")


def root(gid: GenerationId) -> Generation:
    """Return the first generation of a farm."""
    return Generation(gid, GenerationId(b""), 0, has_majority=False, weight=1, created_hlc=5)


def history(*, gid: GenerationId, mid: MemberId, index: int) -> SnapshotMetadata:
    """Return the history of a farm of one node."""
    return SnapshotMetadata(
        index, (mid,), (Segment(gid, 1, 1, index),) if index else (), lineage=(root(gid),)
    )


OLD_HARD = HardState((root(GID),), MINE, 1, MINE)
NEW_HARD = HardState((root(OTHER_GID),), THEIRS, 4)


def admit(index: int, name: str, gid: GenerationId) -> Entry:
    """Return an entry that admits a node with that name."""
    decision = d.AdmitNode(node=HERE, name=name, public_key=b"key")
    return Entry(
        index, gid, 1, EntryKind.SETUP, encode_batch(HERE, [d.Envelope(index << 16, decision)])
    )


@contextmanager
def farm_at(path: Path, count: int, gid: GenerationId, mid: MemberId) -> Iterator[FarmState]:
    """Open a farm whose node has changed its name so many times."""
    path.parent.mkdir(parents=True, exist_ok=True)
    if is_new := not path.exists():
        write_history(path, history(gid=gid, mid=mid, index=0))
    with closing(FarmState(path)) as state:
        if is_new:
            for index in range(1, count + 1):
                state.apply([admit(index, f"name {index} of {gid!r}", gid)])
        yield state


def name_in(path: Path) -> str:
    """Return the node's name in a database."""
    with closing(sqlite3.connect(path)) as db:
        (name,) = db.execute("SELECT name FROM nodes").fetchone()
    assert isinstance(name, str)
    return name


# --- making and checking


@pytest.fixture
def snapshot(tmp_path: Path) -> Iterator[Snapshot]:
    """A snapshot of another farm at its 30th entry, made while the farm is in use."""
    path = tmp_path / "elsewhere" / "farm.db"
    with farm_at(path, 30, OTHER_GID, THEIRS):
        yield make_snapshot(path, tmp_path / "snapshots")


def test_a_snapshot_has_all_committed_rows_and_its_metadata(
    snapshot: Snapshot, tmp_path: Path
) -> None:
    assert snapshot.base == history(gid=OTHER_GID, mid=THEIRS, index=30)
    assert check_snapshot(snapshot.path, snapshot.sha256) == snapshot.base
    assert snapshot.size == snapshot.path.stat().st_size
    assert name_in(snapshot.path) == f"name 30 of {OTHER_GID!r}"
    assert [path.name for path in (tmp_path / "snapshots").iterdir()] == [snapshot.path.name]


def test_the_writer_continues_while_a_snapshot_is_made(farm: FarmOnPaper, tmp_path: Path) -> None:
    job = farm.job()
    with farm.state.with_uncommitted([farm.append_entry(jd.SetPriority(job=job, priority=99))]):
        made = make_snapshot(farm.path, tmp_path / "snapshots")
    with closing(sqlite3.connect(made.path)) as db:
        assert db.execute("SELECT priority FROM jobs").fetchall() == [(50,)]
    assert made.base == farm.state.base


def test_a_snapshot_can_be_made_of_a_farm_that_is_not_running(tmp_path: Path) -> None:
    path = tmp_path / "farm.db"
    with farm_at(path, 3, GID, MINE):
        pass
    assert make_snapshot(path, tmp_path / "snapshots").base.index == 3


def test_two_snapshots_are_kept_and_found_after_a_restart(tmp_path: Path) -> None:
    folder, path = tmp_path / "snapshots", tmp_path / "farm.db"
    made = []
    with farm_at(path, 9, GID, MINE) as state:
        for index in (10, 11, 12):
            state.apply([admit(index, "another", GID)])
            made.append(make_snapshot(path, folder))
        assert make_snapshot(path, folder) == made[-1]
    assert stored_snapshots(folder) == [made[2], made[1]]
    with farm_at(tmp_path / "other" / "farm.db", 4, OTHER_GID, THEIRS):
        # This node has joined another generation.
        made.append(make_snapshot(tmp_path / "other" / "farm.db", folder))
    assert stored_snapshots(folder) == [made[3], made[2]]
    assert stored_snapshots(tmp_path / "nowhere") == []


def test_a_snapshot_that_could_not_be_made_leaves_no_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path, folder = tmp_path / "farm.db", tmp_path / "snapshots"

    def full(_: Path) -> None:
        raise OSError("no space left")

    with farm_at(path, 3, GID, MINE):
        folder.mkdir()
        (folder / "unfinished").write_bytes(b"of an earlier life" * 1000)
        make_snapshot(path, folder)
        monkeypatch.setattr(snapshots, "flush", full)
        with pytest.raises(OSError, match="no space"):
            make_snapshot(path, folder)
    assert len(list(folder.iterdir())) == 1


def test_no_snapshot_is_made_of_a_damaged_database(tmp_path: Path) -> None:
    path = tmp_path / "farm.db"
    with farm_at(path, 300, GID, MINE):
        pass
    with path.open("r+b") as file:
        file.seek(4096)
        file.write(os.urandom(path.stat().st_size - 8192))
    with pytest.raises(DamagedDatabase):
        make_snapshot(path, tmp_path / "snapshots")
    assert list((tmp_path / "snapshots").iterdir()) == []


def test_a_snapshot_that_changed_during_the_transfer_is_refused(snapshot: Snapshot) -> None:
    whole = snapshot.path.read_bytes()
    for changed in (whole[:-1], whole + b"x", whole[:5000] + b"\xff" + whole[5001:], b""):
        snapshot.path.write_bytes(changed)
        with pytest.raises(DamagedDatabase):
            check_snapshot(snapshot.path, snapshot.sha256)


def test_an_undamaged_file_that_is_no_farm_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "received.part"
    of_one_voter = tmp_path / "farm.db"
    with closing(FarmState(of_one_voter)):
        pass
    for content in (b"", b"no database" * 999, of_one_voter.read_bytes()):
        path.write_bytes(content)
        with pytest.raises(DamagedDatabase):
            check_snapshot(path, snapshots._digest(path))


def test_a_snapshot_of_a_newer_version_is_refused_with_a_message(snapshot: Snapshot) -> None:
    with closing(sqlite3.connect(snapshot.path)) as db:
        db.execute("PRAGMA user_version = 999")
    with pytest.raises(InternalError, match="newer version"):
        check_snapshot(snapshot.path, snapshots._digest(snapshot.path))


# --- replacing the database


def old_folder(folder: Path) -> None:
    """Create the folder of a node at its 20th entry, of which its database has 12."""
    with closing(RaftLog(folder / "raft.db")) as log, farm_at(folder / "farm.db", 12, GID, MINE):
        log.load(0)
        entries = tuple(admit(index, "new", GID) for index in range(1, 21))
        log.save([Persist(1, OLD_HARD, None, entries)])


def bring(snapshot: Snapshot, folder: Path) -> Path:
    """Copy a snapshot into a folder, as if it had been received."""
    return Path(shutil.copy(snapshot.path, folder / "received.part"))


def boot(folder: Path) -> tuple[HardState | None, int, int, SnapshotMetadata, str]:
    """Start as a node does; return what it loads."""
    with closing(RaftLog(folder / "raft.db")) as log:
        finish_pending_swap(log, folder)
        assert log.pending_swap is None
        with closing(FarmState(folder / "farm.db")) as state:
            image = log.load(state.applied_index)
            return image.hard, image.first, image.last, state.base, name_in(folder / "farm.db")


OLD = (OLD_HARD, 1, 20, history(gid=GID, mid=MINE, index=12), f"name 12 of {GID!r}")
NEW = (
    NEW_HARD, 31, 30, history(gid=OTHER_GID, mid=THEIRS, index=30), f"name 30 of {OTHER_GID!r}",
)  # fmt: skip


@pytest.mark.parametrize("keep", [True, False])
def test_a_snapshot_replaces_the_nodes_database(
    tmp_path: Path, snapshot: Snapshot, keep: bool
) -> None:
    folder = tmp_path / "node"
    old_folder(folder)
    assert boot(folder) == OLD
    incoming = bring(snapshot, folder)
    with closing(RaftLog(folder / "raft.db")) as log:
        install_snapshot(log, folder, incoming, NEW_HARD, snapshot.base, keep_tail=False, keep=keep)
    assert boot(folder) == NEW
    assert {path.name for path in folder.iterdir()} == {"farm.db", "raft.db"} | (
        {"attic"} if keep else set()
    )
    if keep:
        assert name_in(folder / "attic" / "farm.db.1") == f"name 12 of {GID!r}"


def test_a_new_node_installs_a_snapshot_as_its_first_database(
    tmp_path: Path, snapshot: Snapshot
) -> None:
    folder = tmp_path / "node"
    folder.mkdir()
    incoming = bring(snapshot, folder)
    with closing(RaftLog(folder / "raft.db")) as log:
        install_snapshot(log, folder, incoming, NEW_HARD, snapshot.base, keep_tail=False, keep=True)
    assert boot(folder) == NEW
    assert not (folder / "attic").exists()


def test_entries_after_the_snapshot_can_be_kept(tmp_path: Path) -> None:
    folder = tmp_path / "node"
    old_folder(folder)
    with farm_at(tmp_path / "leader" / "farm.db", 18, GID, MINE):
        ahead = make_snapshot(tmp_path / "leader" / "farm.db", tmp_path / "snapshots")
    incoming = bring(ahead, folder)
    with closing(RaftLog(folder / "raft.db")) as log:
        install_snapshot(log, folder, incoming, OLD_HARD, ahead.base, keep_tail=True, keep=False)
        assert [entry.index for entry in log.load(18).entries] == [19, 20]
    assert boot(folder) == (OLD_HARD, 19, 20, ahead.base, f"name 18 of {GID!r}")


def leave_side_files(folder: Path) -> None:
    """End as in a crash: the newest rows of farm.db are only in its WAL file."""
    with farm_at(folder / "farm.db", 12, GID, MINE) as state:
        state.apply([admit(13, "only in the side file", GID)])
        for name in ("farm.db", "farm.db-wal"):
            shutil.copy(folder / name, folder / f"{name}.seen")
    for name in ("farm.db", "farm.db-wal"):
        (folder / f"{name}.seen").replace(folder / name)


STEPS = ["the new one is here", "noted", "the old one is out of the way", "renamed", "done"]


@pytest.mark.parametrize("keep", [True, False])
def test_after_a_crash_at_any_step_the_old_or_the_new_database_is_complete(
    tmp_path: Path, snapshot: Snapshot, keep: bool
) -> None:
    folder = tmp_path / "node"
    old_folder(folder)
    leave_side_files(folder)
    incoming = bring(snapshot, folder)
    seen: list[str] = []

    def copy(step: str) -> None:
        seen.append(step)
        shutil.copytree(folder, tmp_path / step)

    with closing(RaftLog(folder / "raft.db")) as log:
        install_snapshot(log, folder, incoming, NEW_HARD, snapshot.base,
                keep_tail=False, keep=keep, on_step=copy)  # fmt: skip
    assert seen == STEPS
    old = (*OLD[:3], history(gid=GID, mid=MINE, index=13), "only in the side file")
    for step in STEPS:
        for _ in range(2):  # and so it is after the next start
            assert boot(tmp_path / step) == (old if step == STEPS[0] else NEW), step
        left = {path.name for path in (tmp_path / step).iterdir()} - {"attic"}
        assert left == {"farm.db", "raft.db"}, step
        if keep and step != STEPS[0]:
            assert name_in(tmp_path / step / "attic" / "farm.db.1") == "only in the side file"


def test_an_interrupted_start_is_continued_by_the_next_one(
    tmp_path: Path, snapshot: Snapshot
) -> None:
    folder = tmp_path / "node"
    old_folder(folder)
    leave_side_files(folder)
    incoming = bring(snapshot, folder)
    reached: list[str] = []
    for stop in STEPS[1:]:

        def crash(step: str, stop: str = stop) -> None:
            reached.append(step)
            if step == stop:
                raise KeyboardInterrupt

        with closing(RaftLog(folder / "raft.db")) as log:
            if stop == STEPS[1]:
                with pytest.raises(KeyboardInterrupt):
                    install_snapshot(log, folder, incoming, NEW_HARD, snapshot.base,
                            keep_tail=False, keep=True, on_step=crash)  # fmt: skip
            else:
                with pytest.raises(KeyboardInterrupt):
                    finish_pending_swap(log, folder, on_step=crash)
    assert reached == [*STEPS[:2], STEPS[2], STEPS[2], STEPS[3], STEPS[4]]
    assert boot(folder) == NEW
    assert name_in(folder / "attic" / "farm.db.1") == "only in the side file"


INSTALLER = """
import os, sys
from pathlib import Path
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.snapshots import check_snapshot, install_snapshot
from tests.unit.store.test_snapshots import NEW_HARD
folder, sha256, stop = Path(sys.argv[1]), sys.argv[2], sys.argv[3]
incoming = folder / "received.part"
base = check_snapshot(incoming, sha256)
end = lambda step: os._exit(9) if step == stop else None
install_snapshot(RaftLog(folder / "raft.db"), folder, incoming, NEW_HARD, base, keep_tail=False,
                 keep=True, on_step=end)
"""


@pytest.mark.parametrize("step", STEPS)
def test_after_a_process_ends_at_any_step_the_old_or_the_new_database_is_complete(
    tmp_path: Path, snapshot: Snapshot, step: str
) -> None:
    folder = tmp_path / "node"
    old_folder(folder)
    bring(snapshot, folder)
    command = [sys.executable, "-c", INSTALLER, str(folder), snapshot.sha256, step]
    assert subprocess.run(command, check=False).returncode == 9
    assert boot(folder) == (OLD if step == STEPS[0] else NEW)


def test_a_swap_that_was_not_recorded_is_dropped(tmp_path: Path) -> None:
    old_folder(tmp_path)
    (tmp_path / "farm.db.new").write_bytes(b"half of it")
    with closing(RaftLog(tmp_path / "raft.db")) as log:
        assert finish_pending_swap(log, tmp_path) is False
    assert not (tmp_path / "farm.db.new").exists()
    assert boot(tmp_path) == OLD


def test_a_forked_generation_is_known_from_its_snapshot(tmp_path: Path) -> None:
    born = Generation(GenerationId(b"crowned"), GID, 3, has_majority=True, weight=2, created_hlc=9)
    payload = msgspec.msgpack.encode(GenesisPayload(born, (MINE,)))
    with farm_at(tmp_path / "farm.db", 3, GID, MINE) as state:
        state.apply([Entry(4, born.generation_id, 1, EntryKind.GENESIS, payload)])
        made = make_snapshot(tmp_path / "farm.db", tmp_path / "snapshots")
        assert made.base == state.base
    assert made.base.lineage == (root(GID), born)
