"""The farm's nodes as people and the API see them."""

from enum import StrEnum
from typing import Final, Literal

from msgspec import Struct

from flamenco_p2p.farm.ids import FarmId, NodeId
from flamenco_p2p.farm.power import NO_PLAN, PowerPlan

DISTRUSTED_PREFIX: Final = "distrusted."
"""Before a network's id in the table of settings; that of trusted networks only grows."""

NodeRole = Literal["leader", "voter", "standby", "observer", "guest"]
Verdict = Literal["ok", "warning", "problem"]


class NetworkCard(Struct, frozen=True, array_like=True):
    """A network card by its hardware address (`02:f2:…`), and its IPv4 network (`10.0.0.0/24`)."""

    mac: str
    network: str


class Contact(StrEnum):
    RESPONDS = "responds"
    UNKNOWN = "unknown"  # it has not tried, or only for a moment
    SILENT = "silent"
    ENDED = "ended"  # its machine refuses connections
    OTHER_VERSION = "other version"  # it runs, but shares no log with this node
    LOCKED_OUT = "locked out"  # the locked farm answers, but does not admit this node

    @property
    def has_left(self) -> bool:
        """Whether the node certainly works on none of this branch's tasks."""
        return self in (Contact.ENDED, Contact.OTHER_VERSION)


class NodeView(Struct, frozen=True, kw_only=True):
    """One node. `url`: "" if unknown; `lag`: entries behind; `why`: why it is off or leaving.

    `copied_from`: the node of whose data folder it has a copy. `clock_ahead_s`: how far its clock
    is ahead of this node's; None if unknown. `temporary`: it is only listed while it is connected.
    `relayed`: `url` is a port of this machine that only this node can use; people get `public_url`.
    `online`: there is a connection with a node of this version. The connection outlasts a short
    silence; `contact` tells of that sooner.
    """

    id: NodeId
    name: str
    url: str = ""
    role: NodeRole = "observer"
    online: bool = False
    applied: int = 0
    lag: int = 0
    seen_s: float | None = None
    version: str = ""
    why: str = ""
    copied_from: NodeId | None = None
    clock_ahead_s: float | None = None
    temporary: bool = False
    relayed: bool = False
    public_url: str = ""
    public_key: bytes = b""
    contact: Contact = Contact.RESPONDS
    power: PowerPlan = NO_PLAN

    @property
    def responds(self) -> bool:
        """Whether it is connected, and was heard in the last seconds."""
        return self.online and self.contact is Contact.RESPONDS


class Unplugging(Struct, frozen=True):
    """Whether a machine's own jobs need it connected, in sentences. `is_warning`: they do.

    `line`: the answer in a few words.
    """

    text: str = ""
    is_warning: bool = False
    line: str = ""


class ForeignFarmView(Struct, frozen=True, kw_only=True):
    """Another farm nearby. `url`: of the node that was found."""

    farm: FarmId
    name: str
    node: NodeId
    node_name: str
    url: str
    seen_s: float


class RefusedMember(Struct, frozen=True):
    """A machine of an open farm that calls from a `network` which the setting `callers` lacks."""

    name: str
    address: str
    network: str


class NearbyNetwork(Struct, frozen=True):
    """A network of this machine, as people see it and as the farm recognises it."""

    interface: str
    network: str
    network_id: str
    is_ambiguous: bool = False  # only its addresses tell it from others
    is_public: bool = False


class Neighbour(Struct, frozen=True):
    """A node on a network that is not trusted. `name`: "" if it tells strangers none."""

    name: str
    address: str
    network: NearbyNetwork


class ClusterView(Struct, frozen=True, kw_only=True):
    """The state of the farm as this node sees it.

    `age_s`: how long ago the node last heard from the manager; None: never. `provisional`: voters
    of the previous generation are missing, and so may be changes that only they have. `notes`:
    warnings for people, in sentences. `refusals`: those of them that say why the node may not join.
    `absences`: those that only follow from machines being away, and ask nothing of anybody.
    `announced`: new machines on its network find this node. `is_reachable`: a connected node can
    dial this one; None if none has told. An open farm is closed on the `foreign_networks`.
    `away_networks`: those of them that people are told of. `neighbour`: a node that could join if
    a person trusted its network.
    """

    farm: str
    farm_id: FarmId | None
    generation: bytes
    depth: int
    term: int
    manager: NodeId | None
    sealed: bool
    provisional: bool
    age_s: float | None
    nodes: tuple[NodeView, ...]
    voters: tuple[NodeId, ...]
    strangers: tuple[ForeignFarmView, ...]
    notes: tuple[str, ...]
    refusals: tuple[str, ...] = ()
    absences: tuple[str, ...] = ()
    refused: tuple[RefusedMember, ...] = ()
    announced: bool = True
    foreign_networks: tuple[NearbyNetwork, ...] = ()
    away_networks: tuple[NearbyNetwork, ...] = ()
    neighbour: Neighbour | None = None
    is_reachable: bool | None = None


class Manager(Struct, frozen=True):
    """The manager and its URL; `here`: it is this node."""

    id: NodeId
    url: str
    here: bool


class Finding(Struct, frozen=True):
    """The result of one of the doctor's checks, in a sentence, and how to fix a problem.

    A remedy's first line is advice; each further line is a command. `is_for_other_machine` says
    that the remedy's commands must be run on another machine.
    """

    name: str
    verdict: Verdict
    finding: str
    remedy: str = ""
    is_for_other_machine: bool = False
