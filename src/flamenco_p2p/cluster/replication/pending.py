"""What waits for the consensus core or the disk: proposals, messages, and readers of the tables."""

import asyncio
from collections import deque
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple, Protocol

import msgspec
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common import errors
from flamenco_p2p.common.errors import FarmError, NotManager
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import DISTRUSTED_PREFIX
from flamenco_p2p.farm.events import Event
from flamenco_p2p.farm.ids import NodeId, RequestId
from flamenco_p2p.farm.journal import CURRENT_REQUESTER, Requester
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.types import Entry, EntryKind, GenerationId, MemberId, SnapshotMetadata
from flamenco_p2p.store.farm_state import DecisionResult
from flamenco_p2p.store.without_secrets import entry_without_secrets
from flamenco_p2p.wire.cluster.decisions import encode_batch, encode_decision

MAX_IN_ENTRY = 500
MAX_ENTRY_BYTES = 200 * 1024
# A decision of this size still fits into one message between nodes.
MAX_DECISION_BYTES = 768 * 1024
MAX_QUEUED = 20_000
PROPOSAL_TIMEOUT_S = 10.0

SETUP_DECISIONS: Final = (
    d.CreateFarm, d.AdmitNode, d.AddTrustedNetwork, d.RegisterWorker, d.SignOnWorker,
    d.SetWorkerStatus, d.SignOffWorker, jd.HandBackTasks, d.ForgetRequests, d.CheckConsistency,
)  # fmt: skip
"""A farm that has made only these decisions counts as unused, and may join another by itself."""


def _leaves_unused(decision: object) -> bool:
    """Return whether a farm still counts as unused after a decision, and so may join another.

    Withdrawing trust is no use of the farm: a laptop that has done so in a café must still join the
    farm at home.
    """
    if isinstance(decision, d.ChangeSettings):
        keys = decision.values
        return bool(keys) and all(key.startswith(DISTRUSTED_PREFIX) for key in keys)
    return isinstance(decision, SETUP_DECISIONS)


Answer = asyncio.Future[d.Applied]


class _PendingProposal(NamedTuple):
    decision: d.AnyDecision
    request: RequestId | None
    answer: Answer
    requester: Requester | None


@dataclass(eq=False)
class Proposals:
    """Queues proposed decisions, writes them to the log in groups, and answers the proposers.

    A group is one log entry and one fsync; the next group gathers meanwhile.
    """

    node: NodeId
    hybrid_clock: clock.HybridClock
    append: Callable[[e.Propose], None]  # This function calls `on_proposed` before it returns.
    can_propose: Callable[[], bool]

    def __post_init__(self) -> None:
        self._queue: deque[_PendingProposal] = deque()
        self._ticket = 0
        self._sent: dict[int, list[_PendingProposal]] = {}

        self._appended_by_index: dict[int, tuple[e.Proposed, list[_PendingProposal]]] = {}
        self._delayed: list[tuple[_PendingProposal, DecisionResult]] | None = None
        self._sending_scheduled = self._refused = False

    async def propose(self, decision: d.AnyDecision, request: RequestId | None) -> d.Applied:
        """Queue a decision, and wait until it is applied.

        Raises `TemporarilyUnavailable` if too many decisions wait, or if this one takes too long.
        """
        answer: Answer = asyncio.get_running_loop().create_future()
        self.enqueue(decision, request, answer)
        self.schedule_sending()
        try:
            async with asyncio.timeout(PROPOSAL_TIMEOUT_S):
                return await answer
        except TimeoutError:
            raise errors.TemporarilyUnavailable(
                "The farm's machines did not save this change in time; a disk may be very slow.",
                remedy="The change may still happen. Check in a moment.",
            ) from None

    def enqueue(self, decision: d.AnyDecision, request: RequestId | None, answer: Answer) -> None:
        if len(self._queue) >= MAX_QUEUED:
            raise errors.TemporarilyUnavailable(
                "There are more changes at present than this machine's disk can save.",
                remedy="Try again in a moment; nothing accepted is lost.",
            )
        self._queue.append(_PendingProposal(decision, request, answer, CURRENT_REQUESTER.get()))

    def schedule_sending(self) -> None:
        if self._queue and not self._sending_scheduled:
            self._sending_scheduled = True
            asyncio.get_running_loop().call_soon(self._send_queued)

    def _send_queued(self) -> None:
        """Pass the queued decisions to the consensus core.

        If the core refuses a group, as too many entries are uncommitted, a later call retries it.
        """
        self._sending_scheduled = self._refused = False
        while self._queue and self.can_propose() and not self._refused:
            if (proposal := self.next_entry()) is None:
                return
            self.append(proposal)

    def next_entry(self) -> e.Propose | None:
        group: list[_PendingProposal] = []
        parts: list[msgspec.Raw] = []
        size = 0
        while self._queue and len(group) < MAX_IN_ENTRY:
            if (part := self._encode(self._queue[0])) is None:
                self._queue.popleft()
                continue
            size += len(part)
            if group and size > MAX_ENTRY_BYTES:
                break
            group.append(self._queue.popleft())
            parts.append(part)
        if not group:
            return None
        is_setup = all(_leaves_unused(pending.decision) for pending in group)
        self._ticket += 1
        self._sent[self._ticket] = group
        payload = encode_batch(self.node, parts)
        return e.Propose(self._ticket, EntryKind.SETUP if is_setup else EntryKind.WORK, payload)

    def _encode(self, pending: _PendingProposal) -> msgspec.Raw | None:
        """Return a decision as stored in the log; None if it is invalid or nobody waits for it."""
        if pending.answer.done():
            return None
        envelope = d.Envelope(
            self.hybrid_clock.stamp(), pending.decision, pending.request, pending.requester,
            self.hybrid_clock.ahead_ms(),
        )  # fmt: skip
        try:
            part = encode_decision(envelope)
        except Exception as error:  # Whatever the error is, only this decision fails.
            problem: FarmError = errors.unexpected(
                "This change could not be saved; nothing else is lost", error
            )
            problem.__cause__ = error
        else:
            if len(part) <= MAX_DECISION_BYTES:
                return part
            problem = errors.TooLarge(
                f"This change has {len(part) // 1024} KiB, which is too large.",
                remedy=f"Make it smaller than {MAX_DECISION_BYTES // 1024} KiB.",
            )
        pending.answer.set_exception(problem)
        return None

    def on_proposed(self, proposed: e.Proposed) -> bool:
        """Record a group's place in the log; queue it again and return False if it was refused."""
        group = self._sent.pop(proposed.ticket)
        self._refused = not proposed.index
        if proposed.index:
            self._appended_by_index[proposed.index] = proposed, group
        else:
            self._queue.extendleft(reversed(group))
        return not self._refused

    def on_applied(
        self, entries: Sequence[Entry], outcomes: dict[int, list[DecisionResult]]
    ) -> None:
        for entry in entries:
            if (appended := self._appended_by_index.pop(entry.index, None)) is None:
                continue
            proposed, group = appended
            if (proposed.generation_id, proposed.term) != (entry.generation_id, entry.term):
                _fail(group, NotManager)
                continue
            for pending, outcome in zip(group, outcomes[entry.index], strict=True):
                if self._delayed is None:
                    _answer(pending.answer, outcome)
                else:
                    self._delayed.append((pending, outcome))

    def delay_answers(self, *, enabled: bool) -> None:
        """Begin or end holding back the answers to proposals.

        They are held back while only this node has the newest changes, and other nodes are about to
        get them.
        """
        if enabled:
            self._delayed = self._delayed or []
            return
        delayed, self._delayed = self._delayed or [], None
        for pending, outcome in delayed:
            _answer(pending.answer, outcome)

    def fail_all(self, error: Callable[[], FarmError] = NotManager) -> None:
        """Fail all pending proposals, because their outcome is unknown here."""
        groups = [[*self._queue], *self._sent.values()]
        groups += [group for _, group in self._appended_by_index.values()]
        groups.append([pending for pending, _ in self._delayed or ()])
        self._queue.clear()
        self._appended_by_index.clear()
        if self._delayed is not None:
            self._delayed = []
        for group in groups:
            _fail(group, error)


def _answer(answer: Answer, outcome: DecisionResult) -> None:
    if answer.done():
        return
    if outcome.refusal is not None:
        answer.set_exception(outcome.refusal)
    else:
        answer.set_result(d.Applied(outcome.index, outcome.assignment))


def _fail(group: Iterable[_PendingProposal], error: Callable[[], FarmError]) -> None:
    for pending in group:
        if not pending.answer.done():
            pending.answer.set_exception(error())


class RaftMessageSender(Protocol):
    """Sends consensus messages to other nodes; a message may be lost."""

    def send(self, node: NodeId, data: bytes, *, droppable: bool) -> None: ...

    def broadcast(self, data: bytes, but: frozenset[NodeId]) -> None: ...


class PendingMessages:
    """Holds each consensus message back until the data that it promises is on disk."""

    def __init__(
        self, sender: RaftMessageSender, is_temporary: Callable[[NodeId], bool] = lambda _: False
    ) -> None:
        self._sender = sender
        self._is_temporary = is_temporary
        self._requested_token = self._persisted_token = 0
        self._held: list[e.Send] = []
        self._member_id: MemberId | None = None

    def on_write_requested(self, write: e.Persist | e.InstallSnapshot) -> None:
        """Record that a write was requested. Each write has a higher token than the one before."""
        self._requested_token = write.token
        if write.hard_state is not None:
            self._member_id = write.hard_state.member_id

    def on_persisted(self, token: int) -> None:
        """Send the messages that have waited for the writes up to `token`.

        Messages under an earlier member id of this node are dropped, as that member has ended.
        """
        self._persisted_token = token
        held, self._held = self._held, []
        for send in held:
            if self._member_id in (None, send.envelope.sender):
                self.send(send)

    @property
    def all_persisted(self) -> bool:
        return self._persisted_token >= self._requested_token

    def send(self, send: e.Send) -> None:
        if send.after > self._persisted_token:
            self._held.append(send)
            return
        envelope, body = send.envelope, send.envelope.body
        if isinstance(body, m.AppendEntries) and body.entries and self._is_temporary(send.to):
            entries = tuple(map(entry_without_secrets, body.entries))
            envelope = structs.replace(envelope, body=structs.replace(body, entries=entries))
        droppable = isinstance(body, m.AppendEntries | m.SnapshotOffer | m.RowChunk)
        self._sender.send(send.to, m.encode(envelope), droppable=droppable)

    def broadcast(self, broadcast: e.Broadcast) -> None:
        """Send a message to all nodes without waiting, as a broadcast promises nothing on disk."""
        self._sender.broadcast(m.encode(broadcast.envelope), broadcast.but)


@dataclass(eq=False)
class AppliedTables:
    """Follows up to which `index` the log is applied to the tables, and publishes the events."""

    bus: EventBus
    spawn: Callable[[Coroutine[None, None, None]], asyncio.Task[None] | None]

    def __post_init__(self) -> None:
        self.index = 0
        # The generation to which the newest applied entry belongs.
        self._generation_id: GenerationId | None = None
        self._log_end = 0  # The last index that the log had when this node started.
        self._waiters: dict[asyncio.Event, int] = {}
        self._is_reloading = False
        self._pending_reloads = 0
        self._deferred: list[Event] = []

    def on_opened(self, snapshot: SnapshotMetadata, log_end: int) -> None:
        self._log_end = log_end
        self._advance_to_snapshot(snapshot)

    def on_applied(self, entries: Sequence[Entry], events: Sequence[Event]) -> None:
        """Publish the events of applied entries; defer them while the tables are reloaded."""
        if self._pending_reloads:
            self._deferred += events
        else:
            self.bus.publish(events)
        self._generation_id = entries[-1].generation_id
        self._advance_to(entries[-1].index)

    def on_replaced(
        self, snapshot: SnapshotMetadata, reload_state: Callable[[], Awaitable[None]]
    ) -> None:
        self._log_end = 0
        self._pending_reloads += 1
        self._advance_to_snapshot(snapshot)
        self._is_reloading = self.spawn(self._reload(reload_state)) is not None

    async def _reload(self, reload_state: Callable[[], Awaitable[None]]) -> None:
        try:
            await reload_state()
            self._pending_reloads -= 1
            if not self._pending_reloads:
                events, self._deferred = self._deferred, []
                self.bus.publish(events)
        finally:
            self._is_reloading = False

    def _advance_to_snapshot(self, snapshot: SnapshotMetadata) -> None:
        segments = snapshot.segments
        self._generation_id = segments[-1].generation_id if segments else None
        self._advance_to(snapshot.index)

    def _advance_to(self, index: int) -> None:
        """Set the applied log index, and wake its waiters. Replaced tables may lower the index."""
        self.index = index
        for reached, waited_index in self._waiters.items():
            if waited_index <= index:
                reached.set()

    async def wait(self, index: int, timeout_s: float) -> bool:
        if self.index >= index:
            return True
        self._waiters[reached := asyncio.Event()] = index
        try:
            return await clock.wait_for(reached, timeout_s)
        finally:
            del self._waiters[reached]

    @property
    def is_replaying_log(self) -> bool:
        """Whether entries that were in the log at this node's start are not applied yet."""
        return self.index < self._log_end

    def belong_to(self, generation_id: GenerationId) -> bool:
        """Return whether the tables have this generation's data; False while they are replaced."""
        if self._is_reloading:
            return False
        return not generation_id or self._generation_id == generation_id
