"""Messages between nodes, and their encoding: one version byte, then msgpack.

The modules for one generation handle only messages of that generation. The modules between
generations handle all others.
"""

import msgspec
from msgspec import Struct

from flamenco_p2p.raft.types import Entry, GenerationId, Lineage, MemberId, Segment

VERSION = 1
MAX_MESSAGE_BYTES = 1024 * 1024

LogPosition = tuple[int, int, int]  # depth of the generation in the lineage, term, index
AccessRecord = tuple[str, ...]
"""What has let the sender into a locked farm, by its own history."""


class Message(Struct, frozen=True, array_like=True, tag=True):
    """Base class of all messages."""


# --- inside a generation


class VoteRequest(Message, frozen=True, array_like=True, tag=1):
    """Asks for a vote. `force`: the leader itself wants this election."""

    term: int
    last: LogPosition
    pre_vote: bool
    force: bool


class VoteResponse(Message, frozen=True, array_like=True, tag=2):
    """Answers `VoteRequest`. `term`: the requested one if granted, else the sender's own."""

    term: int
    pre_vote: bool
    granted: bool


class AppendEntries(Message, frozen=True, array_like=True, tag=3):
    """From the leader: the entries after index `previous`; none in a heartbeat.

    `calm`: the next heartbeat follows only after `CALM_HEARTBEAT_S`.
    """

    previous: int
    previous_gid: GenerationId
    previous_term: int
    entries: tuple[Entry, ...]
    commit: int
    heartbeat_round: int
    members: int
    calm: bool = False


class AppendResponse(Message, frozen=True, array_like=True, tag=4):
    """Answers `AppendEntries` for durable entries. If rejected, go on after `next_hint`."""

    ok: bool
    match: int
    next_hint: int
    heartbeat_round: int
    slow: bool = False  # the disk is slow, so this node is a poor voter


class SnapshotOffer(Message, frozen=True, array_like=True, tag=5):
    """From the leader: the entries you need are compacted; fetch a snapshot from `index` on."""

    index: int
    heartbeat_round: int


class TimeoutNow(Message, frozen=True, array_like=True, tag=6):
    """From the leader: start an election at once and lead in my place."""


class FollowRequest(Message, frozen=True, array_like=True, tag=7):
    """From a member to its leader: send me entries. `weight`: how good a voter it is, 0 to 3."""

    last: int
    weight: int
    zone: str
    leaving: bool


class LeaveRequest(Message, frozen=True, array_like=True, tag=8):
    """From a member that stops or sleeps: go on without me."""


class LeaveAccepted(Message, frozen=True, array_like=True, tag=9):
    """Answers `LeaveRequest`: the farm no longer needs the member."""


class RejoinRequired(Message, frozen=True, array_like=True, tag=10):
    """From the leader to a removed member with a higher term: join again."""


# --- between generations


class Beacon(Message, frozen=True, array_like=True, tag=20):
    """From a leader: my generation is alive. `farms`: tags of the farm's ids."""

    lineage: Lineage
    farms: tuple[bytes, ...]
    name: str
    unused: bool
    sealed: bool
    members: int
    record: AccessRecord = ()


class BeaconReport(Message, frozen=True, array_like=True, tag=21):
    """From a member to its leader: the beacon of another generation and its sender."""

    leader: bytes
    sender: MemberId
    beacon: Beacon


class SurvivorProbe(Message, frozen=True, array_like=True, tag=22):
    """Asks all nodes for their state, before a takeover."""


class SurvivorStatus(Message, frozen=True, array_like=True, tag=23):
    """Answers `SurvivorProbe`."""

    last: LogPosition
    voter: bool
    weight: int
    sees_leader: bool
    sees_other_generation: bool
    joining: bool


class TakeoverRequest(Message, frozen=True, array_like=True, tag=24):
    """Asks for permission to take over."""


class TakeoverGranted(Message, frozen=True, array_like=True, tag=25):
    """Answers `TakeoverRequest`: I see no leader, and grant it to no other node for a while."""


class TakeoverNudge(Message, frozen=True, array_like=True, tag=26):
    """Asks the best survivor to take over."""


class JoinRequest(Message, frozen=True, array_like=True, tag=27):
    """Asks to join `target`. `generation`: the sender's own with its history; empty if none."""

    target: GenerationId
    generation: GenerationId
    segments: tuple[Segment, ...]
    last: int
    ticket: int


class JoinRowsNeeded(Message, frozen=True, array_like=True, tag=28):
    """Asks for the rows of all entries above `known_index` before a join or merge."""

    known_index: int


class JoinAccepted(Message, frozen=True, array_like=True, tag=29):
    """Answers `JoinRequest`: join as `member_id`.

    `common_index`: the last index that both logs share. `last`: the last index of the request. If
    it is greater than `common_index`, fetch a snapshot from `min_index` on. `ticket`: that of the
    request, so that late answers to earlier requests are ignored.
    """

    member_id: MemberId
    lineage: Lineage
    term: int
    common_index: int
    last: int
    min_index: int
    ticket: int


class MergeRequest(Message, frozen=True, array_like=True, tag=30):
    """From a sealed leader: asks to merge its generation into `target`."""

    target: GenerationId
    generation: GenerationId
    segments: tuple[Segment, ...]
    sealed: int


class RowChunk(Message, frozen=True, array_like=True, tag=31):
    """Rows for `target`; `number` counts the chunks from 0.

    `sealed`: index of the seal, or 0 if a single node sends its rows. `unused`: nobody has used the
    sender's farm. `segments`, `last` and `ticket` are those of `JoinRequest`, for the final answer.
    """

    target: GenerationId
    transfer: int
    number: int
    final: bool
    payload: bytes
    unused: bool
    generation: GenerationId
    segments: tuple[Segment, ...]
    sealed: int
    last: int
    ticket: int
    record: AccessRecord = ()


class RowChunkCommitted(Message, frozen=True, array_like=True, tag=32):
    transfer: int
    number: int


Body = (
    VoteRequest
    | VoteResponse
    | AppendEntries
    | AppendResponse
    | SnapshotOffer
    | TimeoutNow
    | FollowRequest
    | LeaveRequest
    | LeaveAccepted
    | RejoinRequired
    | Beacon
    | BeaconReport
    | SurvivorProbe
    | SurvivorStatus
    | TakeoverRequest
    | TakeoverGranted
    | TakeoverNudge
    | JoinRequest
    | JoinRowsNeeded
    | JoinAccepted
    | MergeRequest
    | RowChunk
    | RowChunkCommitted
)


class Envelope(Struct, frozen=True, array_like=True):
    """A message with its sender. `to`: the member it is for; empty: any member of the node."""

    generation_id: GenerationId
    sender: MemberId
    to: MemberId
    term: int
    body: Body


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Envelope)


def encode(envelope: Envelope) -> bytes:
    return bytes([VERSION]) + _encoder.encode(envelope)


def decode(data: bytes) -> Envelope | None:
    """Return the message; None if it is too long, of another version or invalid."""
    if len(data) > MAX_MESSAGE_BYTES or data[:1] != bytes([VERSION]):
        return None
    try:
        return _decoder.decode(data[1:])
    except msgspec.MsgspecError:
        return None
