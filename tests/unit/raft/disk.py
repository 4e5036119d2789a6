"""The disk of a test node, also in the explorer (tests/simulation/explorer).

A write becomes durable only when the test or the explorer syncs it; a crash loses all others.
"""

from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import Entry, HardState, SnapshotMetadata


class Disk:
    """Synced state, pending writes, and the messages that wait for them."""

    def __init__(
        self, hard: HardState | None, base: SnapshotMetadata, entries: tuple[Entry, ...]
    ) -> None:
        self.hard_state = hard
        self.snapshot = base
        self.entries = {entry.index: entry for entry in entries}
        self.instant = True
        self.pending: list[e.Persist | e.InstallSnapshot] = []
        self.held_messages: list[e.Send] = []
        self.token = 0

    def sync(self) -> None:
        """Make the oldest pending write durable."""
        write = self.pending.pop(0)
        self.token = write.token
        self.hard_state = write.hard_state or self.hard_state
        if isinstance(write, e.InstallSnapshot):
            kept = {i: x for i, x in self.entries.items() if i > write.snapshot.index}
            self.snapshot, self.entries = write.snapshot, kept if write.keep_tail else {}
            return
        if write.truncate_from is not None:
            self.entries = {i: x for i, x in self.entries.items() if i < write.truncate_from}
        self.entries |= {entry.index: entry for entry in write.entries}

    def initial_state(self, listen_s: float = 0.0) -> InitialState:
        """Return the state from which a core starts."""
        after = tuple(self.entries[i] for i in sorted(self.entries) if i > self.snapshot.index)
        first = min(self.entries, default=self.snapshot.index + 1)
        return InitialState(
            hard_state=self.hard_state,
            snapshot=self.snapshot,
            entries=after,
            first_index=first,
            listen_s=listen_s,
        )
