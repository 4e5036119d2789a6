"""Track which log entries this node's tables contain, and let them catch up."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from pathlib import Path

from flamenco_p2p import clock
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.decisions import Envelope, MergeRows
from flamenco_p2p.farm.errors import FarmError, ProgramTooOld
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft.types import Entry, GenerationId, SnapshotMetadata
from flamenco_p2p.store.payloads import clamp_timestamps, latest_hlc
from flamenco_p2p.wire.cluster.decisions import encode_batch

log = logging.getLogger(__name__)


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


# --- Fetches snapshots and prepares rows of other generations for the consensus core.

MAX_CLOCK_AHEAD_MS = 5 * 60 * 1000

SnapshotFetcher = Callable[[NodeId, GenerationId, int], Awaitable[tuple[SnapshotMetadata, Path]]]


class CatchUp:
    """Carries out the core's requests and passes the results back to it.

    `spawn` starts a background task. `on_too_old` is called if this program cannot read a snapshot.
    """

    def __init__(
        self,
        node: NodeId,
        hybrid_clock: clock.HybridClock,
        fetch: SnapshotFetcher,
        *,
        step: Callable[[e.Event], None],
        on_too_old: Callable[[ProgramTooOld], None],
        spawn: Callable[[Coroutine[None, None, None]], asyncio.Task[None] | None],
    ) -> None:
        self._node = node
        self._hybrid_clock = hybrid_clock
        self._fetch = fetch
        self._step = step
        self._on_too_old = on_too_old
        self._spawn = spawn
        self._fetch_task: asyncio.Task[None] | None = None

    def fetch_snapshot(self, request: e.FetchSnapshot) -> None:
        """Fetch a snapshot; cancel an earlier request."""
        if self._fetch_task is not None:
            self._fetch_task.cancel()
        self._fetch_task = self._spawn(self._run_fetch(request))

    async def _run_fetch(self, request: e.FetchSnapshot) -> None:
        try:
            metadata, path = await self._fetch(
                request.source, request.generation_id, request.min_index
            )
        except ProgramTooOld as error:
            self._on_too_old(error)
        except (FarmError, OSError) as error:
            log.warning("could not fetch a snapshot: %s", error)
            self._step(e.SnapshotFetchFailed())
        else:
            self._step(e.SnapshotFetched(metadata, str(path)))

    def prepare_rows(self, request: e.PrepareRows) -> None:
        """Turn rows of another generation into a decision of this node, with clamped timestamps."""
        latest = (clock.now_ms() + MAX_CLOCK_AHEAD_MS) << 16
        batch: list[Envelope] = []
        try:
            if request.payload:
                clamped = clamp_timestamps(request.payload, latest)
                self._hybrid_clock.observe(latest_hlc(clamped))
                batch.append(
                    Envelope(
                        self._hybrid_clock.stamp(), MergeRows(payload=clamped),
                        ahead_ms=self._hybrid_clock.ahead_ms(),
                    )
                )  # fmt: skip
        except FarmError as error:
            log.warning("cannot merge the rows of another generation: %s", error)
            return
        payload = encode_batch(self._node, batch)
        self._step(e.RowsPrepared(request.source, request.transfer, request.number, payload))
