"""The farm, its nodes, networks and journal in the API, and the API's errors."""

from typing import Annotated, Literal

from msgspec import UNSET, Meta, Struct, UnsetType

from flamenco_p2p.farm import journal as farm
from flamenco_p2p.farm.cluster import NodeRole, RefusedMember, Unplugging
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.network_obstacle import NetworkObstacle, TrustQuestion
from flamenco_p2p.farm.power import NO_PLAN, PowerPlan
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.wire.json import Timestamp, rfc3339

_Fingerprint = Annotated[str, Meta(min_length=1, max_length=200)]


class FlamencoVersion(Struct, frozen=True, kw_only=True):
    """The version of the manager. Flamenco's add-ons require `shortversion` to equal their own."""

    version: str
    shortversion: str
    name: str
    git: str


class FarmStatusReport(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The status of the farm. `headline`: what it does, in a sentence.

    `jobs`: how many unfinished jobs are in each state. `undelivered_jobs`: how many completed ones
    wait for the delivery of their results.
    """

    status: FarmStatus
    headline: str
    jobs: dict[JobState, int]
    undelivered_jobs: int = 0


class Error(Struct, frozen=True, kw_only=True):
    """An error: what went wrong, and what to do about it. `code` repeats the HTTP status.

    `is_for_other_machine` is present if the message names commands to run on another machine.
    """

    code: int
    message: str
    is_for_other_machine: bool | UnsetType = UNSET


class ManagerNode(Struct, frozen=True, kw_only=True):
    """The node that is the farm's manager at present."""

    id: str
    name: str
    url: str


class ClusterNode(Struct, frozen=True, kw_only=True):
    """A node, as the answering node sees it.

    `applied`: the last log entry that the node has applied. `lag`: how many entries it is behind
    the manager. `seen_s`: seconds since it was last heard of; null: unknown. `why`: what is wrong
    with it, in a sentence; "" if nothing is. `temporary`: it never votes, and leaves by itself.
    `relayed`: the answering node reaches it by a call back, or through a third machine.
    """

    id: str
    name: str
    url: str
    role: NodeRole
    online: bool
    applied: int
    lag: int
    seen_s: float | None = None
    version: str = ""
    why: str = ""
    temporary: bool = False
    power: PowerPlan = NO_PLAN
    relayed: bool = False


class Autostart(Struct, frozen=True, kw_only=True):
    """Whether this node starts by itself: when its user logs in, or `at_boot`, with the machine.

    `started_by`: the system's entry, such as a file; "" if there is none.
    """

    is_on: bool
    at_boot: bool = False
    started_by: str = ""


class StrangeFarm(Struct, frozen=True, kw_only=True):
    """Another farm nearby, and one of its nodes. It merges only if accepted (`acceptFarm`)."""

    farm: str
    name: str
    node: str
    node_name: str
    url: str
    seen_s: float


class Cluster(Struct, frozen=True, kw_only=True):
    """The farm, its generation and its nodes, as the answering node sees them.

    `manager`: null while one is being elected or cannot be reached. `age_s`: seconds since the
    manager was last heard of; null: never. `voters`: nodes that keep a copy of the farm's data and
    vote. `strangers`: other farms nearby. `sealed`: this generation is being merged into another
    one. `provisional`: nodes are missing, and with them the changes that only they have. `now`:
    this node's clock. `notes`: what is missing and why, in sentences. `unreachable`: why no other
    machine can join through the answering node, and which setting changes that; "" if they can.
    `disconnected`: says that the others are missing as this machine has no network; else "".
    `unplugging`: whether this machine can be disconnected; empty for callers on other machines.
    `locked`: only admitted machines and links may use the farm. `removed`: this machine, from it.
    `failing_channels`: the notes about "chat" and "mail". `hanging_drives`: those about drives.
    `absences`: those that only follow from machines being away, and need no attention.
    `refusals`: the notes that say why a farm refuses this machine, and what to do in that farm.
    `refused`: members of an open farm that call from a network which is not allowed.
    `has_provider`: the farm asks for machines when tasks wait. `paused`: no job gets machines.
    `obstacle`: a firewall, a missing permission or a network that is not trusted; null for callers
    on other machines. `trust_question`: another node is on a network that nobody has decided on
    yet; likewise. `addon_is_gone`: this node came with the add-on, no Blender has that any
    more, and its user has not said whether it stays; false for callers on other machines.
    """

    farm: str
    farm_id: str | None = None
    generation: str
    depth: int = 0
    term: int
    manager: ManagerNode | None
    nodes: tuple[ClusterNode, ...]
    voters: tuple[str, ...] = ()
    sealed: bool = False
    provisional: bool = False
    age_s: float | None = None
    strangers: tuple[StrangeFarm, ...] = ()
    refused: tuple[RefusedMember, ...] = ()
    notes: tuple[str, ...] = ()
    absences: tuple[str, ...] = ()
    refusals: tuple[str, ...] = ()
    hanging_drives: tuple[str, ...] = ()
    unreachable: str = ""
    disconnected: str = ""
    unplugging: Unplugging = Unplugging()
    locked: bool = False
    removed: bool = False
    failing_channels: dict[str, str] = {}
    has_provider: bool = False
    paused: bool = False
    obstacle: NetworkObstacle | None = None
    trust_question: TrustQuestion | None = None
    addon_is_gone: bool = False
    now: Timestamp


class ResultsHere(Struct, frozen=True, kw_only=True):
    """A job of which `count` undelivered results are on one machine only."""

    job_id: str
    name: str
    count: int


class LeavingCosts(Struct, frozen=True, kw_only=True):
    """What is lost if a node leaves its farm for good.

    `is_last`: the farm has no other node. `warning`: names the jobs that others would go on
    rendering for this machine; "" if there are none. `only_here`: the first job with such results.
    """

    is_last: bool
    warning: str
    only_here: ResultsHere | None = None


class Removal(Struct, frozen=True, kw_only=True):
    """The node has left its farm, and stops to delete itself.

    `report`: a path that then answers once, with `remarks` on what stays, and with the `problem`
    that has ended the removal early, or "".
    """

    report: str


class NamedMachine(Struct, frozen=True, kw_only=True):
    """`address`: HOST[:PORT] of a machine, or the address of its page."""

    address: str


class Meeting(Struct, frozen=True, kw_only=True):
    """What has come of connecting with a machine.

    "joined": both are in one farm now. "foreign": both have a farm with jobs or with its own name,
    which merge once the `stranger` is accepted. "locked": that farm needs a code.
    """

    outcome: Literal["joined", "foreign", "locked"]
    machine: str = ""
    stranger: FarmAcceptance | None = None


class FarmAcceptance(Struct, frozen=True, kw_only=True):
    """Another farm nearby, by its id, that a person accepts: it merges with this farm."""

    farm: str
    name: str = ""


class HomeNetworks(Struct, frozen=True, kw_only=True):
    """Networks on which an open farm admits everybody, by fingerprint (see `fetchNetworks`)."""

    fingerprints: Annotated[tuple[_Fingerprint, ...], Meta(min_length=1, max_length=32)]


class JoinedMachine(Struct, frozen=True):
    """A machine that has joined the farm on a network that is no longer trusted."""

    id: str
    name: str


class Network(Struct, frozen=True, kw_only=True):
    """A network of the answering node. `fingerprint`: how the farm recognises the network.

    `is_public`: its addresses are public ones, so its other machines are likely strangers'.
    `joined`: the farm's machines that have joined there, once its trust is withdrawn.
    """

    interface: str
    address: str
    network: str
    fingerprint: str
    is_trusted: bool = False
    is_public: bool = False
    joined: tuple[JoinedMachine, ...] = ()


class Networks(Struct, frozen=True, kw_only=True):
    """The networks on which the answering node searches for other nodes, and its `vpns`.

    `url`: its best address for other machines; without a network, one of the machine itself.
    If no machine can dial this node, it is that of another member.
    """

    networks: tuple[Network, ...]
    url: str = ""
    vpns: tuple[Network, ...] = ()


class Reach(Struct, frozen=True, kw_only=True):
    """Whether the answering node can connect to the caller. If not, `why` is the system's error."""

    address: str
    reached: bool
    why: str = ""


class JournalLine(Struct, frozen=True, kw_only=True):
    """An entry of the journal: `who` did `what` at `time`.

    `name`: the name that the person's program sent; nobody has checked it. `machine`: the machine
    that the person used. Both are empty for what the farm did by itself. `topic` and `deed`: the
    kind of change, for programs. `about`: the id of the job, worker or tag, if there is one.
    """

    id: str
    time: Timestamp
    who: str
    what: str
    name: str
    machine: str
    topic: str
    deed: str
    about: str


class JournalLines(Struct, frozen=True, kw_only=True):
    """Entries of the journal, newest first."""

    lines: list[JournalLine]


def render_line(line: farm.JournalEntry) -> JournalLine:
    return JournalLine(
        id=line.id.hex(),
        time=rfc3339(line.at_ms),
        who=line.who,
        what=line.what,
        name=line.asker.name,
        machine=line.asker.place,
        topic=line.topic,
        deed=line.deed,
        about=format_id(line.about) if len(line.about) == 16 else "",
    )
