"""Passes events to the consensus core, and carries out the effects on disk and network."""

import asyncio
import logging
import random
import secrets
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine
from contextlib import suppress
from dataclasses import dataclass
from itertools import count, takewhile
from pathlib import Path
from typing import Protocol, assert_never

from msgspec.structs import replace

from flamenco_p2p import clock
from flamenco_p2p.cluster.persistence import writer
from flamenco_p2p.cluster.persistence.recovery import RecoveredState
from flamenco_p2p.cluster.replication import pending
from flamenco_p2p.common.errors import FarmError, InternalError, NotManager
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.decisions import AnyDecision, Applied, Envelope, MergeRows
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.farm.job_decisions import BeginJob
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.core import Core
from flamenco_p2p.raft.initial_state import InitialState
from flamenco_p2p.raft.types import GenerationId, MemberId, SnapshotMetadata, node_id_of
from flamenco_p2p.store.payloads import clamp_timestamps, latest_hlc
from flamenco_p2p.store.reads.farm import FarmReads, ReaderLock
from flamenco_p2p.wire.cluster.decisions import encode_batch

log = logging.getLogger(__name__)

CATCH_UP_WAIT_S = 1.0
REBUILD_TIMEOUT_S = 60.0

STALL_S = 0.2
DELAYS_S = 10.0
RARE_DELAYS = 4

LEADER_SILENT_S = 1.5

MAX_CLOCK_AHEAD_MS = 5 * 60 * 1000
SnapshotFetcher = Callable[[NodeId, GenerationId, int], Awaitable[tuple[SnapshotMetadata, Path]]]


@dataclass(eq=False)
class Replica:
    """This node's copy of the farm's data, which the consensus core keeps up to date.

    While its disk is full, the node takes no part in consensus, but knows who leads. For the other
    nodes, it is off until it can save what it gets.
    """

    folder: Path
    node: NodeId
    bus: EventBus
    reader_lock: ReaderLock
    reads: FarmReads
    fetch: SnapshotFetcher
    machine: str = "this machine"  # Messages for people call this machine by this name.
    is_temporary: Callable[[NodeId], bool] = lambda _: False

    def __post_init__(self) -> None:
        self._writer = writer.DatabaseWriter(
            self.folder, self.reader_lock, self._on_writer_thread, self.reads.close_connections
        )
        self.compaction, self.way_back = self._writer.compaction, self._writer.way_back
        self._clock = clock.HybridClock()
        # This returns a timestamp that is later than those of all applied changes.
        self.stamp = self._clock.stamp
        self._rng = random.Random(secrets.randbits(128))  # noqa: S311 -- timeouts, not secrets
        self._proposals = pending.Proposals(self.node, self._clock, self.step, self._can_propose)
        self._fetch_task: asyncio.Task[None] | None = None
        self._tickets = count(1)
        self._reads_by_ticket: dict[int, asyncio.Future[int]] = {}
        self.missed_waits = 0  # Counts how often `wait_applied` has failed.
        self.tables = pending.AppliedTables(self.bus, self._spawn)
        self.ticker = Ticker(self._tick)
        self._leader_observer = LeaderObserver()
        self._loop: asyncio.AbstractEventLoop
        self._group: asyncio.TaskGroup | None = None
        self._core: Core
        self._messages: pending.PendingMessages
        self._listener: ReplicaListener
        self.disk_full = False
        # When consensus started here, and how old the newest change was at that time.
        self._began_s = self._offline_s = 0.0
        self._rebuilding: asyncio.Future[bool] | None = None
        self._broken: FarmError | None = None
        self.status: e.RaftStatus

    async def open(self) -> RecoveredState:
        self._loop = asyncio.get_running_loop()
        member_id = MemberId(self.node + secrets.token_bytes(4))
        opened = await asyncio.to_thread(self._writer.open, member_id)
        self._clock.observe(opened.last_hlc)
        if opened.last_hlc:
            self._offline_s = max(0.0, (clock.now_ms() - (opened.last_hlc >> 16)) / 1000)
        log_end = opened.entries[-1].index if opened.entries else 0
        self.tables.on_opened(opened.snapshot, log_end)
        return opened

    def start(
        self, state: InitialState, sender: pending.RaftMessageSender, listener: ReplicaListener
    ) -> None:
        """Begin to take part in the farm. Call `run` next."""
        self._messages = pending.PendingMessages(sender, self.is_temporary)
        self._listener = listener
        now_s = self._began_s = clock.steady_s()
        self._core = Core(node=self.node, initial_state=state, rng=self._rng, now=now_s)
        self.status = self._core.status
        self._writer.start()

    async def run(self) -> None:
        try:
            async with asyncio.TaskGroup() as self._group:
                await self.ticker.run()
        finally:
            self._group = None

    async def close(self) -> None:
        self._proposals.fail_all()
        await asyncio.to_thread(self._writer.stop)

    async def propose(self, decision: AnyDecision, *, request: RequestId | None = None) -> Applied:
        """Append a decision to the log, and wait until it is applied; see `Proposer.propose`.

        Raises `NotManager` on a node that does not manage.
        """
        # Nothing may be awaited here, or later proposals would overtake this one.
        if self._broken is not None:
            raise self._broken
        if self.disk_full:
            raise writer.disk_full(self.machine)
        if self.status.role is not e.MemberRole.LEADER:
            raise NotManager
        # The reserved disk space is for ending jobs, not for new ones.
        reserve = self._writer.reserve
        needs_space = isinstance(decision, BeginJob) and reserve.is_released
        if needs_space and not await asyncio.to_thread(reserve.fill):
            raise writer.disk_full(self.machine, "it accepts no jobs")
        return await self._proposals.propose(decision, request)

    def _can_propose(self) -> bool:
        """Return whether a new log entry may be proposed; earlier ones must be on disk first."""
        return self.status.accepts_proposals and self._messages.all_persisted

    async def read_index(self, timeout_s: float) -> int | None:
        """Return a log index that includes all acknowledged changes.

        Return None if this node cannot prove in time that it still leads.
        """
        ticket = next(self._tickets)
        answer = self._reads_by_ticket[ticket] = self._loop.create_future()
        try:
            self.step(e.ReadIndex(ticket))
            async with asyncio.timeout(timeout_s):
                return await answer or None
        except TimeoutError:
            return None
        finally:
            del self._reads_by_ticket[ticket]

    async def wait_applied(self, index: int, timeout_s: float) -> bool:
        if self.disk_full:
            is_applied = self.applied_index >= index
        else:
            is_applied = await self.tables.wait(index, timeout_s)
        self.missed_waits += not is_applied
        return is_applied

    async def wait_caught_up(self) -> bool:
        """Wait until all committed entries are applied; return False if this node stops leading."""
        index = self._core.commit_index
        while self.status.accepts_proposals:
            if await self.wait_applied(index, CATCH_UP_WAIT_S):
                return self.status.accepts_proposals
        return False

    @property
    def applied_index(self) -> int:
        return self.tables.index

    @property
    def has_own_generation(self) -> bool:
        """Whether the tables belong to the generation of which this node is a member."""
        return self.tables.belong_to(self.status.generation_id)

    @property
    def unused(self) -> bool:
        """Whether nobody has used this farm yet, so that it may join any other farm."""
        return self._core.unused

    @property
    def applies_log(self) -> bool:
        """Whether the farm's changes reach this node's tables, sooner or later."""
        is_member = self.status.role is not e.MemberRole.NON_MEMBER
        return is_member and self.has_own_generation and not self.disk_full

    @property
    def lag(self) -> int:
        """Number of committed entries that are not applied here yet."""
        return max(0, self._core.known_commit_index - self.applied_index)

    def leader_silence_s(self) -> float:
        source = self._leader_observer if self.disk_full else self._core
        return source.leader_silence_s(clock.steady_s())

    def data_age_s(self) -> float:
        """Return for how long this node's copy of the farm's data may lack changes."""
        silent_s = self._core.leader_silence_s(clock.steady_s())
        if silent_s < clock.steady_s() - self._began_s:
            return silent_s
        return silent_s + self._offline_s  # No leader was heard since this node's start.

    def members(self) -> tuple[e.Member, ...]:
        """Return the members as this leader knows them; empty if it does not lead."""
        return self._core.members(clock.steady_s())

    @property
    def disk_is_slow(self) -> bool:
        return self._writer.is_disk_slow or self.disk_full

    async def rebuild_tables(self, damage: str, received: Path | None = None) -> bool:
        """Rebuild tables that were found damaged; return whether this worked.

        `received` is a snapshot of another node to begin with; its last entry must have been
        applied here, too. Callers that find the damage meanwhile wait for the same rebuild.
        """
        if self._broken is not None:
            return False
        if received is not None or self._rebuilding is None or self._rebuilding.done():
            request = writer.RebuildTables(damage, received)
            self._writer.put(request)
            self._rebuilding = asyncio.wrap_future(request.done)
        done, _ = await asyncio.wait({self._rebuilding}, timeout=REBUILD_TIMEOUT_S)
        return bool(done) and self._rebuilding.result()

    def receive(self, node: NodeId, data: bytes) -> None:
        """Handle a consensus message."""
        envelope = m.decode(data)
        if envelope is None or envelope.sender[: len(node)] != node:
            return
        if not self.disk_full:
            self.step(e.Received(envelope))
        elif isinstance(envelope.body, m.Beacon):
            self._leader_observer.on_beacon(node_id_of(envelope.sender), clock.steady_s())
            observed = replace(
                self.status, role=e.MemberRole.NON_MEMBER, leader=self._leader_observer.leader,
                accepts_proposals=False,
            )  # fmt: skip
            if observed != self.status:
                self._on_status(observed)

    def _tick(self) -> None:
        """Tell the consensus core the time, except on a full disk: the core then sleeps."""
        if not self.disk_full:
            self.step(e.Tick(clock.now_ms()))

    def step(self, event: e.Event) -> None:
        if self._broken is not None:
            return
        for effect in self._core.step(event, clock.steady_s()):
            self._execute(effect)
        self.ticker.plan(self._core.next_tick)

    def _execute(self, effect: e.Effect) -> None:  # noqa: C901 -- one line per kind of effect
        match effect:
            case e.Persist() | e.InstallSnapshot():
                self._messages.on_write_requested(effect)
                self._writer.put(effect)
            case e.Apply() | e.ReadLog() | e.ReadRows():
                self._writer.put(effect)
            case e.Send() | e.Broadcast() if self.disk_full:
                pass
            case e.Send():
                self._messages.send(effect)
            case e.Broadcast():
                self._messages.broadcast(effect)
            case e.Proposed():
                self._proposals.on_proposed(effect)
            case e.ReadIndexResult(ticket=ticket, index=index):
                if (answer := self._reads_by_ticket.get(ticket)) is not None and not answer.done():
                    answer.set_result(index)
            case e.FetchSnapshot():
                if self._fetch_task is not None:
                    self._fetch_task.cancel()
                self._fetch_task = self._spawn(self._fetch_snapshot(effect))
            case e.PrepareRows():
                self._spawn(self._prepare_rows(effect))
            case e.StatusChanged(status=status):
                self._on_status(status)
            case e.Halt(reason=reason):
                self._writer.halt()
                why = f"This machine's copy of the farm's data contradicts the others: {reason}."
                remedy = "The node restarts and gets a new copy; the old files are kept."
                self._fail(InternalError(why, remedy=remedy))
            case _:
                assert_never(effect)

    async def _fetch_snapshot(self, wanted: e.FetchSnapshot) -> None:
        try:
            metadata, path = await self.fetch(wanted.source, wanted.generation_id, wanted.min_index)
        except (FarmError, OSError) as error:
            log.warning("could not fetch a snapshot: %s", error)
            self.step(e.SnapshotFetchFailed())
        else:
            self.step(e.SnapshotFetched(metadata, str(path)))

    async def _prepare_rows(self, request: e.PrepareRows) -> None:
        """Turn rows that another part of a split farm has sent into a decision that merges them.

        If that is not possible now, nothing is answered, and the sender sends the rows again.
        """
        rows, decisions = request.payload, []
        try:
            if rows and request.from_newcomer:
                if not await self.wait_caught_up():
                    return
                rows = await self.reads.own_jobs_only(rows, request.source)
            if rows:
                rows = clamp_timestamps(rows, (clock.now_ms() + MAX_CLOCK_AHEAD_MS) << 16)
                self._clock.observe(latest_hlc(rows))
                merge = MergeRows(payload=rows)
                decisions.append(Envelope(self.stamp(), merge, ahead_ms=self._clock.ahead_ms()))
        except (FarmError, TypeError, ValueError) as error:
            # Invalid values from another node must not end this node.
            log.warning("cannot merge the rows of another generation: %s", error)
            return
        payload = encode_batch(self.node, decisions)
        self.step(e.RowsPrepared(request.source, request.transfer, request.number, payload))

    def _spawn(self, work: Coroutine[None, None, None]) -> asyncio.Task[None] | None:
        if self._group is None:
            work.close()
            return None
        return self._group.create_task(work)

    def _on_status(self, status: e.RaftStatus) -> None:
        before, self.status = self.status, status
        if before.role is e.MemberRole.LEADER and status.role is not e.MemberRole.LEADER:
            self._proposals.fail_all()
            self.compaction.keep_from = 0
        self._proposals.delay_answers(enabled=status.delay_answers)
        if status.accepts_proposals:
            self._proposals.schedule_sending()
        self._listener.on_status(status)

    def _on_writer_thread(self, result: writer.WriteResult) -> None:
        with suppress(RuntimeError):  # The loop is closed, so nobody waits for results.
            self._loop.call_soon_threadsafe(self._on_written, result)

    def _on_written(self, result: writer.WriteResult) -> None:
        if result.error is not None:
            self._fail(result.error)
            return
        if result.state_hash is not None:
            self._listener.on_own_state_hash(*result.state_hash)
            return
        if result.disk_full is not None:
            self.disk_full = result.disk_full
            if self.disk_full:
                self._proposals.fail_all(lambda: writer.disk_full(self.machine))
            else:
                self._on_status(self._core.status)
                self._tick()
        self._clock.observe(result.last_hlc)
        if result.installed is not None:
            self.tables.on_replaced(result.installed, self._listener.on_snapshot_installed)
        if result.applied:
            self.tables.on_applied(result.applied, result.events)
            self._proposals.on_applied(result.applied, result.outcomes)
        if result.snapshot_due:
            self._listener.on_snapshot_due()
        for answer in result.answers:
            if isinstance(answer, e.Persisted):
                self._messages.on_persisted(answer.token)
            self.step(answer)
        self._proposals.schedule_sending()

    def _fail(self, error: FarmError) -> None:
        if self._broken is None:
            log.critical("%s", error)
            self._broken = error
            self.ticker.stop()
            self._proposals.fail_all(lambda: error)
            self._listener.fail(error)


class ReplicaListener(Protocol):
    def on_status(self, status: e.RaftStatus) -> None: ...

    async def on_snapshot_installed(self) -> None:
        """Reload everything, because this node's copy of the farm's data was replaced."""

    def on_snapshot_due(self) -> None: ...

    def on_own_state_hash(self, index: int, state: bytes) -> None: ...

    def fail(self, error: FarmError) -> None:
        """Stop this node because of an error."""


class Ticker:
    """Wakes the consensus core when it needs a tick, and measures how late the event loop is."""

    def __init__(self, tick: Callable[[], None]) -> None:
        """The function `tick` must call `plan`, or no further tick follows."""
        self._tick = tick
        self._due_s = float("-inf")
        self._timer: asyncio.TimerHandle | None = None
        self._is_due = asyncio.Event()
        self._is_stopped = False
        self._delays: deque[tuple[float, float]] = deque(maxlen=500)

    async def run(self) -> None:
        self._due_s = clock.steady_s()
        while not self._is_stopped:
            self._is_due.clear()
            now_s = clock.steady_s()
            late_s = now_s - self._due_s
            self._delays.append((now_s, late_s))
            # After a stall, handle the messages that have arrived first, or the core would see
            # false timeouts.
            if late_s > STALL_S:
                for _ in range(20):
                    await asyncio.sleep(0)
            self._due_s = float("inf")
            self._tick()
            await self._is_due.wait()

    def plan(self, due_s: float) -> None:
        """Set when the next tick is due. An overdue tick stays due, so that stalls are noticed."""
        now_s = clock.steady_s()
        if due_s == self._due_s or self._due_s <= now_s:
            return
        if self._timer is not None:
            self._timer.cancel()
        self._due_s = max(due_s, now_s)
        loop = asyncio.get_running_loop()
        self._timer = loop.call_later(self._due_s - now_s, self._is_due.set)

    def stop(self) -> None:
        self._is_stopped = True
        self._is_due.set()

    @property
    def event_loop_delay_s(self) -> float:
        """How late the event loop has been in the last ten seconds, ignoring its 4 worst ticks."""
        since_s = clock.steady_s() - DELAYS_S
        recent = takewhile(lambda delay: delay[0] > since_s, reversed(self._delays))
        longest = sorted((late_s for _, late_s in recent), reverse=True)
        return longest[RARE_DELAYS] if len(longest) > RARE_DELAYS else 0.0


class LeaderObserver:
    """Finds the leader by its beacons, for a node that takes no part in consensus."""

    leader: NodeId | None = None
    _heard_s = float("-inf")

    def on_beacon(self, leader: NodeId, now_s: float) -> None:
        """Handle a leader's beacon. If there are several leaders, keep one until it is silent."""
        if leader == self.leader or self.leader_silence_s(now_s) > LEADER_SILENT_S:
            self.leader = leader
            self._heard_s = now_s

    def leader_silence_s(self, now_s: float) -> float:
        return now_s - self._heard_s
