"""Events that the core receives, and effects that it asks the driver for.

Storage is asynchronous: `Persist` and `InstallSnapshot` carry a token, and `Persisted(token)`
reports that everything up to this token is durable. A `Send` must not leave before its token
`after` is durable. So the core decides which messages wait for an fsync, and a simulator can check
it.
"""

from collections.abc import Callable
from enum import Enum

from msgspec import Struct

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.messages import AccessRecord, Envelope
from flamenco_p2p.raft.types import (
    Entry,
    EntryKind,
    GenerationId,
    HardState,
    MemberId,
    SnapshotMetadata,
)

# --- events


class Tick(Struct, frozen=True):
    """`Core.next_tick` has come. `wall_ms` dates new generations and times nothing."""

    wall_ms: int


class Received(Struct, frozen=True):
    envelope: Envelope


class Persisted(Struct, frozen=True):
    """Everything up to this token is durable."""

    token: int


class Propose(Struct, frozen=True):
    """The driver proposes an entry. `Proposed` answers at once; `Apply` follows the commit."""

    ticket: int
    kind: EntryKind
    payload: bytes


class LogEntriesRead(Struct, frozen=True):
    """Answers `ReadLog`; `entries` is empty if the log was compacted."""

    to: MemberId
    first: int
    entries: tuple[Entry, ...]


class SnapshotFetched(Struct, frozen=True):
    """Answers `FetchSnapshot`: a checked snapshot is at `snapshot_path`."""

    snapshot: SnapshotMetadata
    snapshot_path: str


class SnapshotFetchFailed(Struct, frozen=True):
    """Answers `FetchSnapshot`: the download failed."""


class RowsRead(Struct, frozen=True):
    """Answers `ReadRows`. `record`: from the same tables as the rows."""

    transfer: int
    number: int
    payload: bytes
    final: bool
    record: AccessRecord = ()


class RowsPrepared(Struct, frozen=True):
    """Answers `PrepareRows`: the rows as they can be proposed, with clamped stamps."""

    source: NodeId
    transfer: int
    number: int
    payload: bytes


class LogCompacted(Struct, frozen=True):
    """The log on disk begins at `first` now; the database holds everything before it durably."""

    first: int


def _is_never_new(_node: NodeId, _record: AccessRecord) -> bool:
    return False


class FarmIdentity(Struct, frozen=True):
    """The node's farm: tags of all its ids, and its name.

    `record`: this node's. `is_newcomer`: whether a node with a record has a history from outside.
    """

    farms: tuple[bytes, ...]
    name: str
    record: AccessRecord = ()
    is_newcomer: Callable[[NodeId, AccessRecord], bool] = _is_never_new


class Health(Struct, frozen=True):
    """How fit this node is to vote and lead.

    `weight`: how good a voter it is, 0 to 3, or `NEVER_VOTES`. `wired`: its network is wired and it
    reaches its gateway. `slow_event_loop`: it waits longer before it starts an election; a leader
    goes on leading, since managers are busy. `fast_failover`: of two voters, a silent one is down
    (both are wired, or its port refuses connections). `rtt_s`: round trip to the slowest peer.
    `isolated`: no other node is connected.
    """

    weight: int = 2
    zone: str = ""
    wired: bool = False
    slow_disk: bool = False
    slow_event_loop: bool = False
    fast_failover: bool = True
    rtt_s: float = 0.0
    isolated: bool = False


class ConnectionChanged(Struct, frozen=True):
    node: NodeId
    connected: bool


class LeaveRequested(Struct, frozen=True):
    """This node is about to stop or sleep."""


class LeaveCancelled(Struct, frozen=True):
    """This node did not stop, or is awake again."""


class ReadIndex(Struct, frozen=True):
    """The driver asks for the index that a read must wait for to see all acknowledged changes."""

    ticket: int


Event = (
    Tick
    | Received
    | Persisted
    | Propose
    | LogEntriesRead
    | SnapshotFetched
    | SnapshotFetchFailed
    | RowsRead
    | RowsPrepared
    | LogCompacted
    | FarmIdentity
    | Health
    | ConnectionChanged
    | LeaveRequested
    | LeaveCancelled
    | ReadIndex
)

# --- effects


class Persist(Struct, frozen=True):
    """Make durable in one transaction: hard state, truncation, entries. Each may be missing."""

    token: int
    hard_state: HardState | None
    truncate_from: int | None
    entries: tuple[Entry, ...]


class InstallSnapshot(Struct, frozen=True):
    """Replace the database by the fetched one and store the hard state, in one transaction.

    The log keeps the entries after `snapshot.index` if `keep_tail`, else none.
    """

    token: int
    hard_state: HardState
    snapshot: SnapshotMetadata
    snapshot_path: str
    keep_tail: bool


class Send(Struct, frozen=True):
    """Send a message to a node, not before token `after` is durable (0: at once)."""

    to: NodeId
    envelope: Envelope
    after: int


class Broadcast(Struct, frozen=True):
    """Send a message to every reachable node at once, except those in `but`."""

    envelope: Envelope
    but: frozenset[NodeId] = frozenset()


class Apply(Struct, frozen=True):
    """Apply these committed entries, in order; each comes exactly once between snapshots."""

    entries: tuple[Entry, ...]


class Proposed(Struct, frozen=True):
    """Where a proposal is in the log; `index` 0: refused, this node does not lead or is sealed.

    The proposal is committed when an entry with this index, generation and term is applied. It is
    lost when another entry is applied at its index.
    """

    ticket: int
    generation_id: GenerationId
    term: int
    index: int


class ReadLog(Struct, frozen=True):
    to: MemberId
    first: int
    max_bytes: int


class FetchSnapshot(Struct, frozen=True):
    """Download a snapshot of a generation, at or above `min_index`, from a node."""

    source: NodeId
    generation_id: GenerationId
    min_index: int


class ReadRows(Struct, frozen=True):
    """Read chunk `number` of the rows changed after `known_index`, uncommitted entries included.

    Chunk 0 begins the transfer; the driver applies nothing while it lasts.
    """

    transfer: int
    known_index: int
    number: int


class PrepareRows(Struct, frozen=True):
    """Prepare rows of another generation so that they can be proposed; see `RowsPrepared`."""

    source: NodeId
    transfer: int
    number: int
    payload: bytes
    from_newcomer: bool = False


class ReadIndexResult(Struct, frozen=True):
    """Answers `ReadIndex`; `index` 0: this node does not lead, ask the leader."""

    ticket: int
    index: int


class MemberRole(Enum):
    NON_MEMBER = "guest"  # belongs to no generation yet
    LEARNER = "learner"
    VOTER = "voter"
    LEADER = "leader"


class Member(Struct, frozen=True):
    """A member as its leader knows it."""

    member_id: MemberId
    voter: bool
    match_index: int
    silence_s: float
    weight: int
    leaving: bool


class RaftStatus(Struct, frozen=True):
    """The node's view of its generation; reported whenever it changes."""

    role: MemberRole
    generation_id: GenerationId
    term: int
    leader: NodeId | None
    voters: tuple[MemberId, ...]
    sealed: bool
    accepts_proposals: bool  # leads, and has committed an entry of its own term
    delay_answers: bool  # only this node has the newest changes while others are near: wait a bit
    depth: int  # number of generations in the lineage
    provisional: bool  # voters of the parent are missing, and perhaps changes that only they have
    missing_voters: tuple[MemberId, ...]  # these voters, as far as the leader knows
    incomplete: bool  # a minority forked this generation; it may lack acknowledged changes
    forked_by_voter: bool  # if incomplete: a voter of the parent forked it
    has_left: bool  # after LeaveRequested: the farm no longer needs this node


class StatusChanged(Struct, frozen=True):
    status: RaftStatus


class Halt(Struct, frozen=True):
    """An invariant is broken: stop this node and keep its files."""

    reason: str


Effect = (
    Persist
    | InstallSnapshot
    | Send
    | Broadcast
    | Apply
    | Proposed
    | ReadLog
    | FetchSnapshot
    | ReadRows
    | PrepareRows
    | ReadIndexResult
    | StatusChanged
    | Halt
)
