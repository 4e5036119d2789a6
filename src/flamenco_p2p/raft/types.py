"""Types of the consensus: members, generations, log entries, and a database's history.

A node id has 16 bytes. A member id is a node id and 4 random bytes; a node gets a new one each time
it enters a generation, and votes with it. Member ids are never used again.
"""

from enum import IntEnum
from typing import NewType

from msgspec import Struct

from flamenco_p2p.farm.ids import NodeId

MemberId = NewType("MemberId", bytes)
GenerationId = NewType("GenerationId", bytes)

NODE_BYTES = 16
NO_MEMBER = MemberId(b"")
NEVER_VOTES = (
    -1
)  # the weight of a temporary node: it neither votes nor leads, nor counts as a member


def node_id_of(mid: MemberId) -> NodeId:
    return NodeId(mid[:NODE_BYTES])


class Generation(Struct, frozen=True, array_like=True):
    """One Raft group, begun by founding a farm (`parent` empty) or by a takeover.

    `fork_index`: the last index of the parent's log that it has. `has_majority`: more than half of
    the known members took part. `weight`: how good a voter its first node was. `created_hlc`:
    hybrid clock stamp.
    """

    generation_id: GenerationId
    parent: GenerationId
    fork_index: int
    has_majority: bool
    weight: int
    created_hlc: int


Lineage = tuple[Generation, ...]


class Segment(Struct, frozen=True, array_like=True):
    """A run of entries of one term, from `first` to `last`, both included."""

    generation_id: GenerationId
    term: int
    first: int
    last: int


class EntryKind(IntEnum):
    """What an entry means to the consensus. Only SETUP and WORK carry changes of the farm."""

    NOOP = 0
    SETUP = 1  # changes the farm, which still counts as unused
    WORK = 2  # changes the farm, which is in use from then on
    VOTERS = 3
    GENESIS = 4
    SEAL = 5
    ABSORBED = 6


class Entry(Struct, frozen=True, array_like=True):
    """One entry of the log, identified by generation, term and index."""

    index: int
    generation_id: GenerationId
    term: int
    kind: EntryKind
    payload: bytes = b""


class HardState(Struct, frozen=True, array_like=True):
    """State that must be durable before a node answers: its identity, term and vote."""

    lineage: Lineage
    member_id: MemberId
    term: int
    voted_for: MemberId = NO_MEMBER


class GenerationOrigin(Struct, frozen=True, array_like=True):
    """How a forked generation began.

    `parent_voters`: the voters of its parent. `complete`: it has all acknowledged changes of the
    parent. `forked_by_voter`: one of these voters began it.
    """

    parent_voters: tuple[MemberId, ...] = ()
    complete: bool = True
    forked_by_voter: bool = True


class SnapshotMetadata(Struct, frozen=True, array_like=True):
    """The history of a database that holds all entries up to `index`.

    `absorbed_generations`: merged generations, each with the index of its seal. `sealed`: index of
    the own generation's seal, or 0. `used`: somebody has used the farm.
    """

    index: int = 0
    voters: tuple[MemberId, ...] = ()
    segments: tuple[Segment, ...] = ()
    absorbed_generations: tuple[tuple[GenerationId, int], ...] = ()
    sealed: int = 0
    used: bool = False
    lineage: Lineage = ()
    origin: GenerationOrigin = GenerationOrigin()


class GenesisPayload(Struct, frozen=True, array_like=True):
    generation: Generation
    voters: tuple[MemberId, ...]
    origin: GenerationOrigin = GenerationOrigin()


class AbsorbedPayload(Struct, frozen=True, array_like=True):
    """Content of an ABSORBED entry: this generation has another one's rows up to its seal."""

    generation_id: GenerationId
    sealed: int
