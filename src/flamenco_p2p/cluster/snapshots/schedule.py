"""Makes snapshots of this node's tables when they are due, and fetches those of other nodes."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import Callable
from pathlib import Path

from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.cluster.snapshots.download import download_snapshot
from flamenco_p2p.cluster.snapshots.server import ServedSnapshot
from flamenco_p2p.cluster.snapshots.store import SnapshotStore
from flamenco_p2p.farm.errors import TemporarilyUnavailable
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import MemberRole
from flamenco_p2p.raft.types import GenerationId, SnapshotMetadata
from flamenco_p2p.store.snapshots import DamagedDatabase, check_snapshot

MIN_INTERVAL_S = 5.0
APPLY_TIMEOUT_S = 5.0
BACKUP_INTERVAL_S = 10.0
BACKUP_BYTES_PER_S = 50_000  # to limit the wear of the disk
MAX_FINAL_BACKUP_BYTES = 32 * 1024 * 1024


class SnapshotSchedule:
    """Plans this node's snapshots. `url_of` returns a node's URL; empty if it is unknown."""

    def __init__(
        self,
        node: NodeId,
        folder: Path,
        *,
        store: SnapshotStore,
        replica: Replica,
        url_of: Callable[[NodeId], str],
    ) -> None:
        """`folder`: for snapshots from other nodes."""
        self._node = node
        self._folder = folder
        self._store = store
        self._replica = replica
        self._url_of = url_of
        self._requested = asyncio.Event()

    async def load(self, metadata: SnapshotMetadata) -> None:
        """Find the stored snapshots that belong to the present tables."""
        await self._store.load(metadata)
        self._replica.compaction.newest_snapshot = self._store.newest

    def request_snapshot(self) -> None:
        """Make a snapshot soon."""
        self._requested.set()

    def reset(self) -> None:
        """Forget earlier snapshots, because the tables were replaced."""
        self._store.reset()

    async def run(self) -> None:
        """Make snapshots when they are due, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._run_requested())
            group.create_task(self._run_backups())

    async def _run_backups(self) -> None:
        while True:
            await asyncio.sleep(
                max(BACKUP_INTERVAL_S, self._store.newest_bytes / BACKUP_BYTES_PER_S)
            )
            await self.make_backup()

    async def make_backup(self) -> None:
        """Save a copy of changed tables if no other machine has them, as this disk may fail.

        The log is not compacted because of such a copy.
        """
        replica, newest = self._replica, self._store.newest
        status = replica.status
        if status.role is not MemberRole.LEADER or len(status.voters) > 1 or replica.unused:
            return
        if newest is None or newest.index < replica.applied_index:
            await self._store.make()

    async def make_final_backup(self) -> None:
        """Make a last backup when this node stops, if it does not take long."""
        if self._store.newest_bytes < MAX_FINAL_BACKUP_BYTES:
            await self.make_backup()

    async def _run_requested(self) -> None:
        while True:
            await self._requested.wait()
            await self._store.make()
            self._replica.compaction.newest_snapshot = self._store.newest
            await asyncio.sleep(MIN_INTERVAL_S)
            self._requested.clear()

    async def find_snapshot(self, gid: bytes, min_index: int) -> ServedSnapshot:
        """Return a snapshot of generation `gid` at or above an index.

        Raises `TemporarilyUnavailable`.
        """
        await self._replica.wait_applied(min_index, APPLY_TIMEOUT_S)
        snapshot = await self._store.get_or_make(gid, min_index)
        self._replica.compaction.newest_snapshot = snapshot.base
        return ServedSnapshot(snapshot.path, snapshot.sha256, snapshot.base.index)

    async def replace_tables(self, min_index: int) -> None:
        """Replace this node's tables, whose rows are wrong, by the manager's.

        `min_index`: where the manager's rows are known to be right. Raises `FarmError`.
        """
        leader, generation_id = self._replica.status.leader, self._replica.status.generation_id
        if leader in (None, self._node):
            raise TemporarilyUnavailable("No other machine manages the farm now.")
        metadata, path = await self.fetch_snapshot(leader, generation_id, min_index)
        if not await asyncio.to_thread(_has_room_for_copy, path):
            raise TemporarilyUnavailable("The disk has no room for another copy of the data.")
        if not (
            await self._replica.wait_applied(metadata.index, APPLY_TIMEOUT_S)
            and await self._replica.rebuild_tables("rows differ from the manager's", path)
        ):
            raise TemporarilyUnavailable("The log here does not continue the received copy.")

    async def fetch_snapshot(
        self, source: NodeId, gid: GenerationId, min_index: int
    ) -> tuple[SnapshotMetadata, Path]:
        """Download and check a snapshot of another node. Raises `FarmError`."""
        if not (url := self._url_of(source)):
            raise TemporarilyUnavailable(
                "The manager's address is unknown.", remedy="This machine tries again by itself."
            )
        downloaded = await download_snapshot(url, self._node, self._folder, min_index, gid)
        try:
            metadata = await asyncio.to_thread(check_snapshot, downloaded.path, downloaded.sha256)
        except DamagedDatabase as error:
            downloaded.path.unlink(missing_ok=True)
            raise TemporarilyUnavailable(
                f"The downloaded data of the farm is damaged: {error}."
            ) from error
        return metadata, downloaded.path


def _has_room_for_copy(path: Path) -> bool:
    """Return whether the tables can be replaced by a copy of this file, and then continued."""
    return shutil.disk_usage(path).free > 2 * path.stat().st_size
