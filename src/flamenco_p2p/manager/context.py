"""What the manager's parts have in common: the farm's state, and the ways to change it."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from msgspec import Struct

from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.decisions import Proposer
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.manager.live_state import LiveState, WakeUps
from flamenco_p2p.manager.settings import Settings
from flamenco_p2p.store.reads.farm import FarmReads
from flamenco_p2p.store.reads.files import FileReads
from flamenco_p2p.store.reads.history import FailureReads, TaskHistory
from flamenco_p2p.store.reads.lists import Lists, TaskSummaries
from flamenco_p2p.store.reads.videos import VideoReads


class ManagerContext(Struct, frozen=True, kw_only=True):
    """The services that all parts of the manager share. A node has one of each.

    `nodes` returns all members of the farm, and whether they are up.
    """

    proposer: Proposer
    reads: FarmReads
    files: FileReads
    live_state: LiveState
    settings: Settings
    nodes: Callable[[], Sequence[NodeView]]
    wake_ups: WakeUps
    bus: EventBus
    logs: TaskLogs


@dataclass(eq=False)
class ManagerPart:
    """The base of the manager's parts, which gives them the shared services as attributes.

    A subclass lists the other parts that it needs as further fields.
    """

    _context: ManagerContext

    def __post_init__(self) -> None:
        context = self._context
        self._proposer = context.proposer
        self._reads = context.reads
        self._files = context.files
        self._history = TaskHistory(context.reads)
        self._failure_reads = FailureReads(context.reads)
        self._lists = Lists(context.reads)
        self._videos = VideoReads(context.reads)
        self._task_summaries = TaskSummaries(context.reads)
        self._live_state = context.live_state
        self._claims = context.live_state.claims
        self._settings = context.settings
        self._nodes = context.nodes
        self._wake_ups = context.wake_ups
        self._bus = context.bus
        self._logs = context.logs

    @property
    def is_managing(self) -> bool:
        return not self._wake_ups.is_suspended


async def find_job(reads: FarmReads, job_id: JobId) -> Job:
    if (job := await reads.job(job_id)) is None:
        raise Unknown(
            "There is no such job.", remedy="It may have been deleted; look at the list of jobs."
        )
    return job


async def find_task(reads: FarmReads, key: TaskKey) -> tuple[Task, Job, tuple[WorkerId, ...]]:
    """Return a task, its job, and the workers that failed it. Raises `Unknown`."""
    if (details := await reads.task(key)) is None:
        raise Unknown("There is no such task.", remedy="Its job may have been deleted.")
    return details
