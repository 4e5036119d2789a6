"""Scheduled snapshots, and snapshots for other nodes."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from flamenco_p2p.cluster import snapshots
from flamenco_p2p.cluster.persistence.recovery import SNAPSHOT_FOLDER
from flamenco_p2p.cluster.snapshots import SnapshotSchedule, SnapshotStore
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.raft.types import GenerationId
from tests.unit.api.peer_routes import GID, Shelf, connected
from tests.unit.cluster.replicas import Member, alone, node_id


def schedule_of(member: Member, store: SnapshotStore | None = None) -> SnapshotSchedule:
    """Return the snapshot schedule of a member; no other node's address is known."""
    return SnapshotSchedule(
        member.id, member.folder / "incoming",
        store=store or member.snapshots, replica=member.replica, url_of=lambda _: "",
    )  # fmt: skip


class RecordingStore(SnapshotStore):
    """A store that sets `made` after each snapshot."""

    def __init__(self, member: Member) -> None:
        super().__init__(
            member.folder / "farm.db", member.folder / SNAPSHOT_FOLDER, member.reader_lock
        )
        self.made = asyncio.Event()

    async def make(self) -> None:
        """Make a snapshot and set the event."""
        await super().make()
        self.made.set()


async def test_a_requested_snapshot_is_made(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        applied = await member.add_job(1)
        store = RecordingStore(member)
        schedule = schedule_of(member, store)
        async with asyncio.TaskGroup() as group, asyncio.timeout(60):
            task = group.create_task(schedule.run())
            schedule.request_snapshot()
            await store.made.wait()
            task.cancel()
        assert store.newest is not None
        assert store.newest.index >= applied.index


async def test_a_snapshot_of_later_entries_waits_until_they_are_applied(tmp_path: Path) -> None:
    async with alone(tmp_path) as member, asyncio.TaskGroup() as group:
        applied = await member.add_job(1)
        generation_id = member.replica.status.generation_id
        search = group.create_task(
            schedule_of(member).find_snapshot(generation_id, applied.index + 1)
        )
        await asyncio.sleep(0)
        await member.add_job(2)
        assert (await search).index > applied.index


async def test_a_node_without_a_known_address_cannot_be_asked(tmp_path: Path) -> None:
    async with alone(tmp_path) as member:
        with pytest.raises(TemporarilyUnavailable, match="manager's address is unknown"):
            await schedule_of(member).fetch_snapshot(
                node_id(2), member.replica.status.generation_id, 1
            )


@asynccontextmanager
async def following(folder: Path, rebuild_tables: AsyncMock) -> AsyncIterator[SnapshotSchedule]:
    """Yield the schedule of a node whose manager serves a snapshot."""
    async with alone(folder / "manager") as manager:
        await manager.add_job(1)
        made = await manager.snapshots.get_or_make(manager.replica.status.generation_id, 1)
    async with connected(Shelf(folder, made.path.read_bytes())) as (url, follower, _):
        replica = Mock(
            status=Mock(leader=manager.id, generation_id=GID),
            wait_applied=AsyncMock(return_value=True), rebuild_tables=rebuild_tables,
        )  # fmt: skip
        yield SnapshotSchedule(follower.id, folder / "incoming", Mock(), replica, lambda _: url)


async def test_catching_up_and_replacing_wrong_rows_keep_each_others_download(
    tmp_path: Path,
) -> None:
    async def rebuild_tables(_: str, received: Path) -> bool:
        _metadata, meanwhile = await schedule.fetch_snapshot(node_id(1), GenerationId(GID), 1)
        await asyncio.to_thread(received.rename, tmp_path / "adopted.db")
        downloads.append(meanwhile)
        return True

    downloads = list[Path]()
    async with following(tmp_path, AsyncMock(side_effect=rebuild_tables)) as schedule:
        await schedule.replace_tables(1)
    assert [path.exists() for path in downloads] == [True]


@pytest.mark.parametrize("step", ["check_snapshot", "_has_room_for_copy"])
async def test_a_download_that_cannot_be_read_only_delays_the_new_rows(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, step: str
) -> None:
    monkeypatch.setattr(snapshots, step, Mock(side_effect=FileNotFoundError(2, "It is gone")))
    async with following(tmp_path, AsyncMock()) as schedule:
        with pytest.raises(TemporarilyUnavailable, match="cannot be read: It is gone"):
            await schedule.replace_tables(1)
