"""Tracks which log entries this node's tables contain, and publishes their events."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Coroutine, Sequence

from flamenco_p2p import clock
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import Event
from flamenco_p2p.raft.types import Entry, GenerationId, SnapshotMetadata


class AppliedTables:
    """The farm's tables, as far as the log was applied to them.

    `index`: of the last applied entry. `spawn` starts a background task.
    """

    def __init__(
        self,
        bus: EventBus,
        spawn: Callable[[Coroutine[None, None, None]], asyncio.Task[None] | None],
    ) -> None:
        self.index = 0
        self._bus = bus
        self._spawn = spawn
        self._generation_id: GenerationId | None = None  # of the newest applied entry
        self._log_end = 0  # last index of the log at the start
        self._waiters: dict[asyncio.Event, int] = {}
        self._is_reloading = False
        self._pending_reloads = 0
        self._deferred: list[Event] = []

    def on_opened(self, snapshot: SnapshotMetadata, log_end: int) -> None:
        """Record what the tables and the log contain at the start."""
        self._log_end = log_end
        self._advance_to_snapshot(snapshot)

    def on_applied(self, entries: Sequence[Entry], events: Sequence[Event]) -> None:
        """Publish the events of applied entries; defer them while the tables are reloaded."""
        if self._pending_reloads:
            self._deferred += events
        else:
            self._bus.publish(events)
        self._generation_id = entries[-1].generation_id
        self._advance_to(entries[-1].index)

    def on_replaced(
        self, snapshot: SnapshotMetadata, reload_state: Callable[[], Awaitable[None]]
    ) -> None:
        """Reload everything that depends on the tables, because a snapshot has replaced them."""
        self._log_end = 0
        self._pending_reloads += 1
        self._advance_to_snapshot(snapshot)
        self._is_reloading = self._spawn(self._reload(reload_state)) is not None

    async def _reload(self, reload_state: Callable[[], Awaitable[None]]) -> None:
        """Reload what depends on the new tables, then publish the deferred events."""
        try:
            await reload_state()
            self._pending_reloads -= 1
            if not self._pending_reloads:
                events, self._deferred = self._deferred, []
                self._bus.publish(events)
        finally:
            self._is_reloading = False

    def _advance_to_snapshot(self, snapshot: SnapshotMetadata) -> None:
        segments = snapshot.segments
        self._generation_id = segments[-1].generation_id if segments else None
        self._advance_to(snapshot.index)

    def _advance_to(self, index: int) -> None:
        """Set the index; it can also fall when the tables are replaced."""
        self.index = index
        for reached, waited_index in self._waiters.items():
            if waited_index <= index:
                reached.set()

    async def wait(self, index: int, timeout_s: float) -> bool:
        """Wait until an index is applied; return False after the time-out."""
        if self.index >= index:
            return True
        self._waiters[reached := asyncio.Event()] = index
        try:
            return await clock.wait_for(reached, timeout_s)
        finally:
            del self._waiters[reached]

    @property
    def is_replaying_log(self) -> bool:
        """Whether the tables lack entries that this node's log had at the start.

        They are applied as soon as they are known to be committed.
        """
        return self.index < self._log_end

    def belong_to(self, generation_id: GenerationId) -> bool:
        """Return whether the tables belong to a generation.

        They belong to none for a moment while the node changes to another generation.
        """
        if self._is_reloading:
            return False
        return not generation_id or self._generation_id == generation_id
