"""Events that this process publishes on its bus, most of them after applying a decision.

`wire/events` defines their form for clients.
"""

from msgspec import Struct

from flamenco_p2p.farm.files import Checkout, ReplicaState
from flamenco_p2p.farm.ids import AttemptId, FarmId, JobId, NodeId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.stalls import Stall
from flamenco_p2p.farm.statuses import FarmStatus, JobStatus, TaskStatus, WorkerStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.farm.workers import Tag, Worker


class JobChanged(Struct, frozen=True, kw_only=True):
    """A job is new or has changed. `refresh_tasks`: many tasks have changed without events."""

    job: Job
    previous: JobStatus | None = None
    refresh_tasks: bool = False


class JobRemoved(Struct, frozen=True, kw_only=True):
    job: JobId


class TaskChanged(Struct, frozen=True, kw_only=True):
    key: TaskKey
    name: str
    status: TaskStatus
    previous: TaskStatus | None
    activity: str
    steps_done: int
    steps_total: int
    updated_ms: int
    worker: WorkerId | None


class TasksReady(Struct, frozen=True, kw_only=True):
    """Tasks can be assigned: (type, priority, number) each. For the scheduler."""

    job: JobId
    tasks: tuple[tuple[str, int, int], ...]


class TaskLeaseChanged(Struct, frozen=True, kw_only=True):
    """A worker got a task, or no longer has it (`attempt` is None). For the live state."""

    worker: WorkerId
    task: TaskKey
    attempt: AttemptId | None = None
    name: str = ""
    role: TaskRole = TaskRole.OTHER
    frames: str = ""
    steps_total: int = 0
    started_ms: int = 0  # if that was before now


class WorkerChanged(Struct, frozen=True, kw_only=True):
    worker: Worker
    previous: WorkerStatus | None = None


class AvailabilityChanged(Struct, frozen=True, kw_only=True):
    """A worker renders for others than before. For clients that show the farm's present state."""

    worker: WorkerId


class TagChanged(Struct, frozen=True, kw_only=True):
    tag: Tag
    removed: bool = False


class SettingsChanged(Struct, frozen=True, kw_only=True):
    """The new values of farm settings as JSON text; None: reset to the default."""

    values: dict[str, str | None]


class TaskLogged(Struct, frozen=True, kw_only=True):
    key: TaskKey
    text: str


class FileLocationChanged(Struct, frozen=True, kw_only=True):
    """A node now has a job's input files, or has them no more. For the manager."""

    job: JobId
    node: NodeId
    how: ReplicaState


class ResultsUndelivered(Struct, frozen=True, kw_only=True):
    """For the node with a finished task's output folder, and for those that keep replicas."""

    task: TaskKey
    checkout: Checkout


class StallsReported(Struct, frozen=True, kw_only=True):
    """A node has told which of its downloads get no bytes at present."""

    node: NodeId
    stalls: tuple[Stall, ...]


class AwaitedTransfersChanged(Struct, frozen=True, kw_only=True):
    """A job waits for other transfers than before. For clients that show the farm's state."""

    job: JobId


class LastRendered(Struct, frozen=True, kw_only=True):
    """A job has a new preview picture."""

    job: JobId


class ThumbnailStored(Struct, frozen=True, kw_only=True):
    key: TaskKey
    frame: int
    at_ms: int
    worker: WorkerId | None = None  # None: the thumbnail does not name it


class ThumbnailsCopied(Struct, frozen=True, kw_only=True):
    """The manager has got thumbnails that another manager had stored."""

    job: JobId


class FarmStatusChanged(Struct, frozen=True, kw_only=True):
    status: FarmStatus


class FarmIdAdded(Struct, frozen=True, kw_only=True):
    """The farm has a first id, or the id of another farm that was merged into it."""

    farm: FarmId
    name: str


class NodeChanged(Struct, frozen=True, kw_only=True):
    """A node joined the farm, or has a new name."""

    node: NodeId
    name: str
    public_key: bytes


class TrustedNetworkAdded(Struct, frozen=True, kw_only=True):
    fingerprint: str


class AttemptsMerged(Struct, frozen=True, kw_only=True):
    """Attempts have arrived from another branch of history. For the shares of the farm."""


class JobMerged(Struct, frozen=True, kw_only=True):
    """Rows of a job have arrived from another branch."""

    job: JobId


class StateHashAgreed(Struct, frozen=True, kw_only=True):
    """The correct hash of all rows after the log entry `index`."""

    index: int
    hash: bytes


class LifeCycle(Struct, frozen=True, kw_only=True):
    starting: bool


Event = (
    JobChanged
    | JobRemoved
    | TaskChanged
    | TasksReady
    | TaskLeaseChanged
    | WorkerChanged
    | AvailabilityChanged
    | TagChanged
    | SettingsChanged
    | TaskLogged
    | FileLocationChanged
    | ResultsUndelivered
    | StallsReported
    | AwaitedTransfersChanged
    | LastRendered
    | ThumbnailStored
    | ThumbnailsCopied
    | FarmStatusChanged
    | FarmIdAdded
    | NodeChanged
    | TrustedNetworkAdded
    | AttemptsMerged
    | JobMerged
    | StateHashAgreed
    | LifeCycle
)
