"""Who this node is, and which farm it belongs to."""

from __future__ import annotations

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
