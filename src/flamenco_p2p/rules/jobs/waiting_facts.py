"""The facts about a job, its tasks and the farm from which a wait is explained."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.farm.ids import JobId, TagId, WorkerId
from flamenco_p2p.farm.job_reports import Reason
from flamenco_p2p.farm.jobs import Task
from flamenco_p2p.farm.stalls import StalledMachine
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.farm.workers import MachinePresence, Worker
from flamenco_p2p.rules.workers.presence import presence_of

SECOND_ATTEMPT: Final = "a second attempt"  # in place of a task's name


class Dependency(Struct, frozen=True, kw_only=True):
    no: int
    name: str
    status: TaskStatus


class TaskFacts(Struct, frozen=True, kw_only=True):
    task: Task
    failed_by: frozenset[WorkerId] = frozenset()
    unmet_dependencies: int = 0
    dependencies: tuple[Dependency, ...] = ()  # some unmet ones, failed and canceled ones first
    ahead_in_job: int = 0  # ready tasks of the same job and type that come first


class WakeTime(NamedTuple):
    at_ms: int
    text: str  # such as "20:00 tomorrow", for the job's submitter


class JobWork(NamedTuple):
    """What a worker does in a job. `tasks`: their names; none: it makes a second attempt."""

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
    blocked: frozenset[tuple[WorkerId, str]] = frozenset()  # from a task type of this job
    jobs_ahead: int = 0  # with ready tasks
    sharers: tuple[str, ...] = ()  # people and projects whose jobs take turns with it
    tasks_ahead: int = 0  # the ready ones of `jobs_ahead`
    farm_is_paused: bool = False
    has_provider: bool = False
    provider_trouble: str = ""
    held_back: bool = False  # the manager is new, and does not assign tasks of older jobs yet
    missing_files_reason: str = ""
    stalled: tuple[StalledMachine, ...] = ()  # they cannot get the files of this job
    declined: Mapping[WorkerId, str] = {}  # why they returned a task of this job, and get none now
    is_disconnected: bool = False  # the manager's machine has no network
    is_locked_out: bool = False  # the other machines do not admit it
    wakeable: frozenset[WorkerId] = frozenset()  # by a call to their sleeping machines
    wakes: Mapping[WorkerId, WakeTime] = {}  # by their schedules
    in_use: Mapping[WorkerId, str] = {}  # why people at these machines come before this job
    trouble: Mapping[WorkerId, str] = {}
    missing_variables: Mapping[tuple[str, str], tuple[str, ...]] = {}  # by task type and system
    condition: Reason | None = None  # what the job waits for, or its limit
    is_held: bool = False  # the condition keeps all its tasks from starting
    place: str = ""  # why other jobs come first
    presence: Mapping[WorkerId, MachinePresence] = {}

    def is_stalled(self, worker: Worker) -> bool:
        return any(one.node == worker.node for one in self.stalled)

    def presence_of(self, worker: Worker) -> MachinePresence:
        return self.presence.get(worker.id) or presence_of(worker)
