"""The facts about a job, its tasks and the farm from which a wait is explained."""

from collections.abc import Mapping
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.ids import JobId, TagId, WorkerId
from flamenco_p2p.farm.job_reports import Reason
from flamenco_p2p.farm.jobs import Task
from flamenco_p2p.farm.stalls import StalledMachine
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.workers import MachinePresence, Worker
from flamenco_p2p.rules.workers.presence import presence_of

# Messages use this text in place of a task's name if a worker repeats another worker's frame.
SECOND_ATTEMPT: Final = "a second attempt"


class Dependency(Struct, frozen=True, kw_only=True):
    no: int
    name: str
    status: TaskStatus


class TaskFacts(Struct, frozen=True, kw_only=True):
    task: Task
    failed_by: frozenset[WorkerId] = frozenset()
    unmet_dependencies: int = 0
    # This has only some of the unmet dependencies; failed and canceled ones come first.
    dependencies: tuple[Dependency, ...] = ()
    ahead_in_job: int = 0  # How many ready tasks of the same job and type come first.


class WakeTime(NamedTuple):
    at_ms: int
    text: str  # The time in the words of the job's submitter, such as "20:00 tomorrow".


class JobWork(NamedTuple):
    """What a worker does in a job.

    `tasks` has the names of its tasks. It is empty if the worker repeats another worker's frame.
    """

    job: JobId
    tasks: tuple[str, ...]

    @property
    def text(self) -> str:
        return join_names([f"“{name}”" for name in self.tasks], 4) or SECOND_ATTEMPT


class FarmContext(Struct, frozen=True, kw_only=True):
    """What has to be known about the farm to explain why a job waits."""

    workers: tuple[Worker, ...]
    work: Mapping[WorkerId, JobWork] = {}
    tags: Mapping[TagId, str] = {}
    # Each pair is a worker and a task type of this job from which it is blocked.
    blocked: frozenset[tuple[WorkerId, str]] = frozenset()
    jobs_ahead: int = 0  # How many jobs with ready tasks come before this job.
    sharers: tuple[str, ...] = ()  # The people and projects whose jobs take turns with this job.
    tasks_ahead: int = 0  # How many ready tasks the jobs ahead have.
    farm_is_paused: bool = False
    has_provider: bool = False
    provider_trouble: str = ""
    # True while a newly elected manager waits before it assigns tasks of this job, which existed
    # before the election.
    held_back: bool = False
    missing_files_reason: str = ""
    stalled: tuple[StalledMachine, ...] = ()  # These machines cannot get the job's files.
    # These workers have returned a task of this job, and get no other now; the values say why.
    declined: Mapping[WorkerId, str] = {}
    is_disconnected: bool = False  # True if the manager's machine has no network.
    is_locked_out: bool = False  # True if the other machines do not admit the manager's machine.
    # The farm can wake the sleeping machines of these workers.
    wakeable: frozenset[WorkerId] = frozenset()
    wakes: Mapping[WorkerId, WakeTime] = {}  # When their schedules wake sleeping workers.
    # The values say why the people at these machines come before this job.
    in_use: Mapping[WorkerId, str] = {}
    trouble: Mapping[WorkerId, str] = {}
    # The keys are a task type and a platform; the values name variables without a value there.
    missing_variables: Mapping[tuple[str, str], tuple[str, ...]] = {}
    condition: Reason | None = None  # What the job waits for, or the limit that restricts it.
    is_held: bool = False  # True if `condition` keeps all of the job's tasks from starting.
    place: str = ""  # Why other jobs come before this job in the queue.
    presence: Mapping[WorkerId, MachinePresence] = {}

    def is_stalled(self, worker: Worker) -> bool:
        return any(one.node == worker.node for one in self.stalled)

    def presence_of(self, worker: Worker) -> MachinePresence:
        return self.presence.get(worker.id) or presence_of(worker)
