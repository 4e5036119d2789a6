"""All decisions of the manager. Only decisions change the farm's data.

Every id, time and choice in a decision is fixed, so that all nodes that apply it get the same rows.
Its time is the hybrid clock stamp of its envelope.

No decision is an increment: epochs and statuses are absolute values, so that a decision can be
applied twice, or its rows merged with another branch of history, with the same result. A log may
outlast an update, so a renamed or retyped field needs a conversion in `store/migrations`.
"""

from functools import reduce
from operator import or_
from typing import TYPE_CHECKING, Final, Protocol

from msgspec import Struct

from flamenco_p2p.common.notices import Notice
from flamenco_p2p.farm.ids import FarmId, NodeId, RequestId, TagId, WorkerId
from flamenco_p2p.farm.job_decisions import Decision
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.journal import Requester
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender, SleepSchedule

FORGOTTEN: Final = b""
_NODE_ID_BYTES: Final = 16


class CreateFarm(Decision, frozen=True, kw_only=True, tag="FoundFarm"):
    """Create the farm. Its id is permanent; ids of farms that are merged into it are added."""

    farm: FarmId
    name: str


class AdmitNode(Decision, frozen=True, kw_only=True):
    """Add a machine's node, or remove it.

    `public_key`: its raw Ed25519 key. `FORGOTTEN` removes it, and so does the id of another node,
    which takes over its jobs and deliveries.
    """

    node: NodeId
    name: str
    public_key: bytes


def is_removed(public_key: bytes) -> bool:
    """Return whether a node with this entry instead of a key was removed from the farm."""
    return public_key == FORGOTTEN or successor_in(public_key) is not None


def successor_in(public_key: bytes) -> NodeId | None:
    """Return the node that has taken over from a removed one."""
    return NodeId(public_key) if len(public_key) == _NODE_ID_BYTES else None


class AddTrustedNetwork(Decision, frozen=True, kw_only=True, tag="AddHome"):
    """Accept new nodes on a network. `fingerprint` is the stored name of the network's id."""

    fingerprint: str


class RegisterWorker(Decision, frozen=True, kw_only=True):
    """Add a worker. It has no status until it signs on."""

    worker: WorkerId
    name: str
    secret_digest: bytes
    platform: str
    address: str
    task_types: tuple[str, ...]
    node: NodeId | None = None


class SignOnWorker(Decision, frozen=True, kw_only=True):
    worker: WorkerId
    name: str
    address: str
    software: str
    task_types: tuple[str, ...]
    can_restart: bool
    blenders: tuple[InstalledBlender, ...] = ()
    node: NodeId | None = None
    can_fetch: bool = False
    is_temporary: bool = False


class SetWorkerStatus(Decision, frozen=True, kw_only=True):
    """Set a worker's status; unless it is awake, its tasks are requeued.

    `heard_ms`: when a silent worker's attempts have ended.
    """

    worker: WorkerId
    status: WorkerStatus
    activity: str = ""
    heard_ms: int = 0
    notice: Notice | None = None


class SignOffWorker(Decision, frozen=True, kw_only=True):
    """Record that a worker signed off; its tasks are requeued, and its status returns with it."""

    worker: WorkerId
    activity: str


class RequestWorkerStatus(Decision, frozen=True, kw_only=True):
    """Request a status from a worker; requesting its present status cancels an older request."""

    worker: WorkerId
    status: WorkerStatus
    is_lazy: bool


class SetWorkerTags(Decision, frozen=True, kw_only=True):
    worker: WorkerId
    tags: tuple[TagId, ...]


class SetSleepSchedule(Decision, frozen=True, kw_only=True):
    worker: WorkerId
    schedule: SleepSchedule | None


class RemoveWorker(Decision, frozen=True, kw_only=True):
    """Remove a worker; its tasks are requeued."""

    worker: WorkerId


class SaveTag(Decision, frozen=True, kw_only=True):
    tag: TagId
    name: str
    description: str


class RemoveTag(Decision, frozen=True, kw_only=True):
    """Remove a tag for good; jobs that require it stay with the workers that had it."""

    tag: TagId


class ChangeSettings(Decision, frozen=True, kw_only=True):
    """Set farm settings, given as JSON text; None resets a setting to its default."""

    values: dict[str, str | None]


class ForgetRequests(Decision, frozen=True, kw_only=True):
    """Forget the answers to requests that were decided before this stamp."""

    before: int


class MergeRows(Decision, frozen=True, kw_only=True):
    """Merge rows of another branch of the farm's history, packed by `store/payloads`."""

    payload: bytes


class CheckConsistency(Decision, frozen=True, kw_only=True, tag="CheckState"):
    """Compare the rows of all nodes. Without `hash`: each node hashes its rows after this entry.

    With `hash`: that is the correct hash after entry `index`; nodes with another one are faulty.
    """

    index: int = 0
    hash: bytes = b""


class AcceptFarmMerge(Decision, frozen=True, kw_only=True, tag="AcceptFarm"):
    """Merge this farm and another one, as a person requested."""

    farm: FarmId
    name: str


class SaveHookProgress(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """Store a hook's progress, as JSON text, without an event.

    `previous`: the SHA-256 of the text that it replaces, or the decision is refused; empty: any.
    `note`: a line for the journal about `job`. `stops_requests`: the line says that the farm asks
    its provider for no more machines.
    """

    hook: str
    progress: str
    previous: bytes = b""
    job: bytes = b""
    note: str = ""
    stops_requests: bool = False


class ChangeAccess(Decision, frozen=True, kw_only=True, omit_defaults=True):
    """Change who may use the farm; see `rules/lock`.

    `deed`, `name`, `detail`: the entry for the journal, if there is one. `deleted`: names of rows.
    """

    rows: dict[str, str]
    deed: str = ""
    name: str = ""
    detail: str = ""
    deleted: tuple[str, ...] = ()


if TYPE_CHECKING:
    AnyDecision = Decision
else:  # msgspec decodes only a union
    AnyDecision = reduce(or_, Decision.__subclasses__())


class Envelope(Struct, frozen=True, array_like=True):
    """A decision with its stamp (milliseconds << 16 | count) and the request that it answers.

    `asker`: the person who requested it, if any. `ahead_ms`: how far the stamp is ahead of the time
    of day, after a machine whose clock was wrong.
    """

    hlc: int
    decision: AnyDecision
    request: RequestId | None = None
    asker: Requester | None = None
    ahead_ms: int = 0


class Applied(Struct, frozen=True):
    """A decision was applied. `assignment`: only after an `AssignTask`."""

    index: int
    assignment: Assignment | None = None


class Proposer(Protocol):
    """Proposes all changes of the farm's data; `cluster/replication/replica` implements it."""

    async def propose(self, decision: AnyDecision, *, request: RequestId | None = None) -> Applied:
        """Return once the decision is durable and applied on this node.

        Raises `Refused` (or a subclass) if the farm's state does not allow it, and
        `TemporarilyUnavailable` if it cannot be made durable now (disk full, no manager). A
        `request` that was answered before gets the same answer, and changes nothing.
        """
