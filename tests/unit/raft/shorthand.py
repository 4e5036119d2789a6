"""Shorthand for the tests of raft/: members by name, logs as strings."""

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.types import (
    NO_MEMBER,
    NODE_BYTES,
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenerationOrigin,
    GenesisPayload,
    MemberId,
)

GID = GenerationId(b"G" * 16)
ROOT = Generation(GID, GenerationId(b""), 0, has_majority=False, weight=2, created_hlc=0)
FOUNDED = GenerationOrigin()


def node(name: str) -> NodeId:
    """Return the id of a node with a name."""
    return NodeId(name.encode().ljust(NODE_BYTES, b"\0"))


def mid(name: str, number: int = 1) -> MemberId:
    """Return the first or a later member id of a node; "" is no member."""
    return MemberId(node(name) + number.to_bytes(4, "big")) if name else NO_MEMBER


def mids(names: str) -> tuple[MemberId, ...]:
    """Return members by their names, separated by spaces."""
    return tuple(mid(name) for name in names.split())


def name_of(id_: bytes) -> str:
    """Return the name of a node, also by its member id."""
    return id_[:NODE_BYTES].rstrip(b"\0").decode()


def work(index: int, term: int, text: str = "") -> Entry:
    """Return an entry that changes the farm."""
    return Entry(index, GID, term, EntryKind.WORK, text.encode())


def log(text: str, voters: str, origin: GenerationOrigin = FOUNDED) -> tuple[Entry, ...]:
    """Return a log in short: "1 1 2n 2:anna,bert" is one entry for each term.

    The first is GENESIS with the voters; `n` is a NOOP, `s` a SEAL, names are VOTERS, others WORK.
    """
    entries: list[Entry] = []
    for index, word in enumerate(text.split(), 1):
        term, _, names = word.partition(":")
        kind, payload = EntryKind.WORK, b""
        if index == 1:
            kind, payload = EntryKind.GENESIS, encode(GenesisPayload(ROOT, mids(voters), origin))
        elif names:
            kind, payload = EntryKind.VOTERS, encode(mids(names.replace(",", " ")))
        elif term[-1] in "ns":
            kind = EntryKind.NOOP if term[-1] == "n" else EntryKind.SEAL
        entries.append(Entry(index, GID, int(term.rstrip("ns")), kind, payload))
    return tuple(entries)


def accepted(match: int, round_: int = 0, *, slow: bool = False) -> m.AppendResponse:
    """Return the answer of a member whose log matches up to `match`."""
    return m.AppendResponse(ok=True, match=match, next_hint=0, heartbeat_round=round_, slow=slow)


def names(members: tuple[MemberId, ...]) -> set[str]:
    """Return the names of members."""
    return {name_of(member) for member in members}
