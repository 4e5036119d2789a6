"""The protocol between two nodes beside Raft's messages: greeting, heartbeat, gossip, state hashes.

A frame is one binary WebSocket message: a byte for its kind, then its content. Invalid content is
decoded as None. Nodes of all versions exchange these frames, but for RAFT, EPHEMERAL and
STATE_HASH. So a node ignores the kinds and fields that it does not know, and a record only
gains fields.
"""

from enum import IntEnum
from typing import Annotated, Final, NamedTuple

import msgspec
from msgspec import Meta, Struct

from flamenco_p2p.farm.cluster import NetworkCard
from flamenco_p2p.farm.events import LastRendered, StallsReported, TaskLogged, ThumbnailStored
from flamenco_p2p.farm.ids import AttemptId, FarmId, NodeId, WorkerId
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.farm.workers import Absence, Availability

NODE_HEADER: Final = "X-Flamenco-Node"
ADDRESSEE_HEADER: Final = "X-Flamenco-Addressee"
SHA256_HEADER: Final = "X-Snapshot-Sha256"
INDEX_HEADER: Final = "X-Snapshot-Index"

PROTOCOL: Final = 2
"""It never changes, as nodes with different numbers cannot even update each other."""
MAX_GREETING_BYTES: Final = 64 * 1024
MAX_FRAME_BYTES: Final = 1024 * 1024 + 1024
MAX_GOSSIP: Final = 64
MAX_CARDS: Final = 16

_Port = Annotated[int, Meta(ge=0, le=65535)]
_Node = Annotated[NodeId, Meta(min_length=16, max_length=16)]
_Farm = Annotated[FarmId, Meta(min_length=16, max_length=16)]
_Name = Annotated[str, Meta(max_length=256)]

_encoder = msgspec.msgpack.Encoder()


class FrameKind(IntEnum):
    RAFT = 0
    EPHEMERAL = 1
    HEARTBEAT = 2
    GOSSIP = 3
    GREETING = 4
    STATE_HASH = 5
    CALL_BACK = 6
    NEIGHBOURS = 7


class CloseCode(IntEnum):
    """Why a connection was closed: the WebSocket's close code. Its reason is a sentence."""

    GOING_AWAY = 1001
    PROTOCOL_ERROR = 1002
    TRY_AGAIN_LATER = 1013
    OTHER_FARM = 4001
    DUPLICATE_NODE = 4002
    DUPLICATE_CONNECTION = 4003
    INCOMPATIBLE_VERSION = 4004
    SELF_CONNECTION = 4005
    NOT_NEEDED = 4006


class Address(NamedTuple):
    """The address of a node: an IP address as text, and a port."""

    host: str
    port: int


class KnownNode(Struct, frozen=True, array_like=True):
    """A node, and an address at which it may be reached."""

    node: _Node
    host: _Name
    port: _Port


class Greeting(Struct, frozen=True, kw_only=True):
    """The first frame in either direction.

    `format`: that of the farm's tables and log in this node's version. `boot` and `age_ms`: a
    random id of this run of the program, and how long it has run. `farms`: ids of the farm and of
    all farms that it absorbed; none for a node that never belonged to a farm. `virgin`: the farm
    was never used. `guest`: the node keeps no copy of the farm's data. `port`: the port of its API.
    `cards`: how to wake its machine. `copied_from`: the node of whose data folder it has a copy.
    `temporary`: it never votes, and is forgotten when it has left. `locks`: those in force.
    `manager_key`: in a locked farm, for members that were off when the manager was admitted.
    `addresses`: its IP addresses, also those in VPNs, where nobody can hear it announce itself.
    `can_travel`: its machine may be in a hotel, so its presence confirms no network.
    """

    node: _Node
    name: _Name
    version: _Name
    farm: _Name
    farms: tuple[_Farm, ...] = ()
    virgin: bool = False
    guest: bool = False
    port: _Port = 0
    protocol: int = PROTOCOL
    format: int = 0
    boot: Annotated[bytes, Meta(max_length=64)] = b""
    age_ms: Annotated[int, Meta(ge=0)] = 0
    gossip: Annotated[tuple[KnownNode, ...], Meta(max_length=MAX_GOSSIP)] = ()
    public_key: Annotated[bytes, Meta(max_length=32)] = b""
    cards: Annotated[tuple[NetworkCard, ...], Meta(max_length=MAX_CARDS)] = ()
    copied_from: _Node | None = None
    temporary: bool = False
    signature: bytes = b""
    locks: tuple[_Name, ...] = ()
    manager_key: Annotated[bytes, Meta(max_length=32)] = b""
    addresses: tuple[_Name, ...] = ()
    can_travel: bool = True


class Heartbeat(Struct, frozen=True, array_like=True):
    """A sign of life.

    `sent_s`: the time on the sender's clock. `echo_s`: the `sent_s` of the last heartbeat from the
    other side, which arrived `held_s` ago; below 0: none yet. `wanted`: the sender needs this
    connection. `answer`: answer at once. `applied`: the last log entry that the sender has applied.
    `disk_full`: the sender cannot save changes, and takes no part in consensus until it can.
    `now_ms`: the time of day on the sender's clock; 0: unknown. `can_dial`: the sender can open
    connections to the receiver; None: unknown.
    """

    sent_s: float
    echo_s: float = -1.0
    held_s: float = 0.0
    wanted: bool = True
    answer: bool = False
    applied: int = 0
    disk_full: bool = False
    now_ms: int = 0
    can_dial: bool | None = None


class StateHash(Struct, frozen=True, array_like=True):
    """For the manager: the hash of a member's rows after log entry `index`."""

    index: int
    hash: bytes


_greetings = msgspec.msgpack.Decoder(Greeting)
_heartbeats = msgspec.msgpack.Decoder(Heartbeat)
_neighbours = msgspec.msgpack.Decoder(frozenset[_Node])
_hashes = msgspec.msgpack.Decoder(StateHash)
_gossips = msgspec.msgpack.Decoder(Annotated[tuple[KnownNode, ...], Meta(max_length=MAX_GOSSIP)])


def frame(kind: FrameKind, content: bytes) -> bytes:
    return bytes((kind,)) + content


def encode_greeting(greeting: Greeting) -> bytes:
    return frame(FrameKind.GREETING, _encoder.encode(greeting))


def decode_greeting(data: bytes) -> Greeting | None:
    if len(data) > MAX_GREETING_BYTES or data[:1] != bytes((FrameKind.GREETING,)):
        return None
    return _decode(_greetings, memoryview(data)[1:])


def encode_heartbeat(heartbeat: Heartbeat) -> bytes:
    return frame(FrameKind.HEARTBEAT, _encoder.encode(heartbeat))


def decode_heartbeat(content: bytes) -> Heartbeat | None:
    return _decode(_heartbeats, content)


def encode_gossip(nodes: tuple[KnownNode, ...]) -> bytes:
    return frame(FrameKind.GOSSIP, _encoder.encode(nodes[:MAX_GOSSIP]))


def decode_gossip(content: bytes) -> tuple[KnownNode, ...]:
    return _decode(_gossips, content) or ()


def encode_neighbours(nodes: frozenset[NodeId]) -> bytes:
    """Return the frame that names the nodes to which the sender relays connections."""
    return frame(FrameKind.NEIGHBOURS, _encoder.encode(nodes))


def decode_neighbours(content: bytes) -> frozenset[NodeId]:
    return _decode(_neighbours, content) or frozenset()


def encode_state_hash(hashed: StateHash) -> bytes:
    return frame(FrameKind.STATE_HASH, _encoder.encode(hashed))


def decode_state_hash(content: bytes) -> StateHash | None:
    return _decode(_hashes, content)


def is_same_version(ours: Greeting, theirs: Greeting) -> bool:
    """Return whether two nodes share a log. Between releases, formats change within a version."""
    return (ours.version, ours.format) == (theirs.version, theirs.format)


def _decode[T](decoder: msgspec.msgpack.Decoder[T], content: bytes | memoryview) -> T | None:
    try:
        return decoder.decode(content)
    except msgspec.MsgspecError, UnicodeDecodeError, RecursionError:
        return None


class LeaseProgress(Struct, frozen=True, array_like=True):
    """The progress of a worker in its task. `ran_ms`, `steps_ms`: of it, and of its done steps."""

    worker: WorkerId
    attempt: AttemptId
    touched_ms: int
    steps_done: int
    activity: str
    frame: FrameProgress | None = None
    ran_ms: int | None = None
    steps_ms: int = 0


class EphemeralBatch(Struct, frozen=True, array_like=True):
    """Changes of the state that the manager sends to members but never replicates.

    The message may get lost, and its entries for leases that have ended are void.

    `seen`: when workers were last heard of, in ms since 1970. `availability`: for whom they render.
    `wake`: the machines that members on their networks are to wake. `absent`: all workers that
    have gone without signing off. `stalls`: the nodes' reports since the last message.
    """

    status: FarmStatus
    seen: tuple[tuple[WorkerId, int], ...] = ()
    leases: tuple[LeaseProgress, ...] = ()
    logged: tuple[TaskLogged, ...] = ()
    rendered: tuple[LastRendered, ...] = ()
    thumbnails: tuple[ThumbnailStored, ...] = ()
    availability: tuple[tuple[WorkerId, Availability], ...] = ()
    wake: tuple[NetworkCard, ...] = ()
    absent: dict[WorkerId, Absence] = {}
    stalls: tuple[StallsReported, ...] = ()


_decoder = msgspec.msgpack.Decoder(EphemeralBatch)


def encode_ephemeral_state(batch: EphemeralBatch) -> bytes:
    return _encoder.encode(batch)


def decode_ephemeral_state(data: bytes) -> EphemeralBatch | None:
    return _decode(_decoder, data)
