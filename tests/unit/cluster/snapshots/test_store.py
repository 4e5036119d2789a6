"""The store of this node's snapshots."""

from pathlib import Path

import pytest

from flamenco_p2p.cluster.persistence.recovery import SNAPSHOT_FOLDER
from flamenco_p2p.cluster.snapshots import SnapshotStore
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.raft.types import GenerationId
from flamenco_p2p.store.reads.farm import ReaderLock
from tests.unit.cluster.replicas import Member, alone


def reopen_store(member: Member) -> SnapshotStore:
    """Return a new store for a member's folder, as after a restart."""
    return SnapshotStore(member.folder / "farm.db", member.folder / SNAPSHOT_FOLDER, ReaderLock())


async def test_a_snapshot_is_reused_until_a_newer_one_is_needed(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        applied = await member.add_job(1)
        generation_id = member.replica.status.generation_id
        first = await member.snapshots.get_or_make(generation_id, applied.index)
        assert first.base.index >= applied.index
        await member.add_job(2)
        assert await member.snapshots.get_or_make(generation_id, applied.index) == first
        newer = await member.snapshots.get_or_make(generation_id, first.base.index + 1)
        assert newer.base.index > first.base.index
        assert member.snapshots.newest == newer.base


async def test_snapshots_of_unknown_entries_or_generations_are_unavailable(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        applied = await member.add_job(1)
        generation_id = member.replica.status.generation_id
        with pytest.raises(TemporarilyUnavailable):
            await member.snapshots.get_or_make(generation_id, applied.index + 100)
        with pytest.raises(TemporarilyUnavailable):
            await member.snapshots.get_or_make(GenerationId(b"another farm's.."), 1)


async def test_a_deleted_snapshot_is_made_again(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        applied = await member.add_job(1)
        generation_id = member.replica.status.generation_id
        first = await member.snapshots.get_or_make(generation_id, applied.index)
        first.path.unlink()
        remade = await member.snapshots.get_or_make(generation_id, applied.index)
        assert remade.path.exists()


async def test_snapshots_are_kept_over_a_restart(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        await member.snapshots.make()
        newest = member.snapshots.newest
        assert newest is not None
    async with alone(tmp_path) as member:
        assert member.snapshots.newest == newest


async def test_a_snapshot_newer_than_the_tables_is_ignored(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        empty_state = member.recovered.snapshot
        await member.snapshots.make()
        store = reopen_store(member)
        await store.load(empty_state)
        assert store.newest is None


async def test_a_reset_drops_the_newest_snapshot(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        await member.snapshots.make()
        member.snapshots.reset()
        assert member.snapshots.newest is None


async def test_a_failed_snapshot_is_logged_and_the_last_one_stays(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    async with alone(tmp_path) as member:
        await member.add_job(1)
        await member.snapshots.make()
        newest = member.snapshots.newest
        await member.add_job(2)
        store = SnapshotStore(tmp_path / "no such.db", tmp_path / SNAPSHOT_FOLDER, ReaderLock())
        await store.make()
        assert store.newest is None
        assert "could not make a snapshot" in caplog.text
        await store.load(member.recovered.snapshot)
        assert member.snapshots.newest == newest
