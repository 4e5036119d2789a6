"""Who this node is, which farm it belongs to, and which farms it has left."""

from __future__ import annotations

from collections.abc import Set as AbstractSet
from pathlib import Path

from msgspec import Struct, field

from flamenco_p2p.farm.ids import FarmId, NodeId


class NodeIdentity(Struct, frozen=True):
    """This node's identity.

    `joins_named_nodes`: a person named other nodes to join. `returns`: just now, so that this also
    counts for a farm that it has left. `founds_farm`: it has to have a farm of its own, whoever
    finds it. `copied_from`: the node whose data folder this one has a copy of. `temporary`: it
    never votes, and is forgotten when it has left.
    """

    node: NodeId
    name: str
    farm_name: str
    public_key: bytes
    joins_named_nodes: bool
    returns: bool = False
    founds_farm: bool = False
    copied_from: NodeId | None = None
    temporary: bool = False


class FarmInfo(Struct):
    """The farm as its tables describe it. `farms`: oldest first, as ids contain the time."""

    farms: dict[FarmId, str] = field(default_factory=dict)
    nodes: dict[NodeId, tuple[str, bytes]] = field(default_factory=dict)
    trusted_networks: set[str] = field(default_factory=set)
    level: int = 0


# --- Remembers over restarts which farms this node has left, was removed from, or must rejoin.

LEFT_FARMS = "left-farms"
REMOVED_BY = "removed-by"
FARMS_TO_REJOIN = "returns-to"  # written by version 0.1.0 before it deleted its data


def former_member(lock: str, key: bytes, own_key: bytes) -> bytes:
    """Name a member so that the name ends with its lock, and when this node gets a new key."""
    return lock.encode() + key + own_key


class FarmAffiliation:
    """The farms that this node has left or must rejoin, kept in files of its data folder.

    `known`: the ids of the farm in this node's tables, as of now. `removed_by`: the members of
    locks that have removed this node, as `former_member` names them.
    """

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        self._left: frozenset[FarmId] = frozenset()
        self._to_rejoin: frozenset[FarmId] = frozenset()
        self.removed_by: frozenset[bytes] = frozenset()

    def load(self) -> None:
        """Read the files. Blocks."""
        self._left = self._read(LEFT_FARMS)
        self._to_rejoin = self._read(FARMS_TO_REJOIN)
        self.removed_by = self._read(REMOVED_BY)

    def farms_to_rejoin(self, known: AbstractSet[FarmId]) -> frozenset[FarmId]:
        """Return the farms to join again, because this node has lost their data."""
        return self._to_rejoin - self._left - known

    def farms_to_avoid(self, known: AbstractSet[FarmId]) -> frozenset[FarmId]:
        """Return the farms that this node has left and was not asked to join again."""
        return self._left - known

    def record_farm_left(self, known: AbstractSet[FarmId]) -> None:
        """Remember not to join this farm again unless asked. Blocks."""
        self._write(LEFT_FARMS, self._left | known)

    def record_removal(self, by: AbstractSet[bytes]) -> None:
        """Add to `removed_by`. Blocks."""
        self.removed_by = self.removed_by.union(by)
        self._write(REMOVED_BY, self.removed_by)

    def _write(self, name: str, ids: AbstractSet[bytes]) -> None:
        text = "".join(f"{one.hex()}\n" for one in sorted(ids))
        (self._folder / name).write_text(text, encoding="ascii")

    def _read(self, name: str) -> frozenset[FarmId]:
        try:
            peers = (self._folder / name).read_text(encoding="ascii").split()
            return frozenset(FarmId(bytes.fromhex(line)) for line in peers)
        except (OSError, ValueError):
            return frozenset()
