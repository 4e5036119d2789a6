"""Decides when the tables need a new snapshot, and deletes the log entries that one contains."""

from __future__ import annotations

from flamenco_p2p.raft.types import SnapshotMetadata
from flamenco_p2p.store.farm_state import FarmState
from flamenco_p2p.store.raft_log import RaftLog
from flamenco_p2p.store.snapshots import is_in_lineage

SNAPSHOT_AFTER_LOG_BYTES = 64 * 1024 * 1024
SNAPSHOT_AFTER_ENTRIES = 50_000
MAX_LOG_FOR_SLOW_MEMBERS_BYTES = 256 * 1024 * 1024


class LogCompaction:
    """The event loop sets the attributes; the writing thread calls the methods."""

    newest_snapshot: SnapshotMetadata | None = None
    keep_from = 0  # the first index that members still need; 0: none

    def is_snapshot_due(self, raft_log: RaftLog, state: FarmState) -> bool:
        """Return whether the log has grown much since the newest snapshot."""
        new = raft_log.last - max(self._snapshot_index(state), raft_log.first)
        return new > SNAPSHOT_AFTER_ENTRIES or (
            raft_log.size_bytes * new > SNAPSHOT_AFTER_LOG_BYTES * len(raft_log)
        )

    def compact(self, raft_log: RaftLog, state: FarmState, durable: int) -> int:
        """Delete entries that the newest snapshot has; slow members keep them for a while."""
        before = min(durable, self._snapshot_index(state))
        if self.keep_from and raft_log.size_bytes < MAX_LOG_FOR_SLOW_MEMBERS_BYTES:
            before = min(before, self.keep_from)
        return raft_log.compact(before)

    def _snapshot_index(self, state: FarmState) -> int:
        """Return the last index in the newest snapshot, or 0.

        A snapshot may be reported only after the tables were replaced. If it belongs to another
        generation, it does not count.
        """
        snapshot = self.newest_snapshot
        return (
            snapshot.index
            if snapshot is not None and is_in_lineage(snapshot, state.base.lineage)
            else 0
        )
