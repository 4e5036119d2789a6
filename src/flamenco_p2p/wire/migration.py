"""Jobs and workers as they move between Flamenco's manager and a farm."""

import heapq
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Annotated, Any, Final

from msgspec import Meta, Struct

from flamenco_p2p.farm.ids import MAX_TASK_NUMBER
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.wire.workers import WorkerSleepSchedule

MAX_TASKS_AT_ONCE: Final = 500
MAX_IDS_AT_ONCE: Final = 2000

Number = Annotated[int, Meta(ge=1, le=MAX_TASK_NUMBER)]
Priority = Annotated[int, Meta(ge=-(1 << 31), le=1 << 31)]
Ranges = list[tuple[Number, Number]]


class MovedCommand(Struct, frozen=True, kw_only=True):
    """A command of a task, with its variables."""

    name: str
    parameters: dict[str, Any]
    total_step_count: Annotated[int, Meta(ge=-(1 << 31), le=1 << 31)] = 0


class MovedTask(Struct, frozen=True, kw_only=True):
    """A task. `waits_for`: numbers of tasks, as ascending ranges of a first and a last one."""

    number: Number
    name: str
    type: str
    priority: Priority
    status: TaskStatus
    activity: str
    commands: list[MovedCommand]
    waits_for: Ranges

    @property
    def steps(self) -> int:
        return sum(max(1, command.total_step_count) for command in self.commands)


class MovedTasks(Struct, frozen=True, kw_only=True):
    """A page of a job's tasks; an empty one follows the last."""

    tasks: list[MovedTask]


class MovedJob(Struct, frozen=True, kw_only=True):
    """A job without its tasks. `worker_tag`: an id, or ""."""

    name: str
    type: str
    priority: Priority
    status: JobStatus
    activity: str
    created_ms: Annotated[int, Meta(ge=1, lt=1 << 45)]
    settings: dict[str, Any]
    metadata: dict[str, str]
    worker_tag: str = ""
    shaman_checkout_id: str = ""


class TaskOutcome(Struct, frozen=True, kw_only=True):
    """How a task has ended: completed, failed or canceled."""

    number: Number
    status: TaskStatus
    activity: str


class JobImportStep(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """A step of importing a job whose tasks exist already. It may be repeated.

    The steps with `tasks` come first and count from 1 in `slice`; a task waits only for earlier
    ones, and its status is ignored. Then come `outcomes`. The job appears with the step that has
    `task_count`. One step may have all three.
    """

    job: MovedJob
    slice: Annotated[int, Meta(ge=0, le=MAX_TASK_NUMBER)] = 0
    tasks: Annotated[list[MovedTask], Meta(max_length=MAX_TASKS_AT_ONCE)] = []
    outcomes: Annotated[list[TaskOutcome], Meta(max_length=MAX_TASKS_AT_ONCE)] = []
    task_count: Annotated[int, Meta(ge=0, le=MAX_TASK_NUMBER)] | None = None


class MovedWorker(Struct, frozen=True, kw_only=True):
    """A worker without its password. `tags`: ids."""

    id: str
    name: str
    platform: str
    address: str
    task_types: tuple[str, ...]
    tags: tuple[str, ...]
    sleep_schedule: WorkerSleepSchedule | None = None


class IdList(Struct, frozen=True, kw_only=True):
    """Ids of jobs, workers and tags."""

    ids: Annotated[list[str], Meta(max_length=MAX_IDS_AT_ONCE)]


def from_ranges(ranges: Iterable[tuple[int, int]]) -> list[int]:
    return [number for first, last in ranges for number in range(first, last + 1)]


def in_order(waits_for: Mapping[int, Collection[int]]) -> list[int]:
    """Return tasks in ascending order, except that none comes before one that it waits for.

    Raises `ValueError` if there is no such order.
    """
    unmet = {task: len(before) for task, before in waits_for.items()}
    dependents = defaultdict(list)
    for task, before in waits_for.items():
        for one in before:
            dependents[one].append(task)
    ready, ordered = sorted(task for task, count in unmet.items() if not count), []
    while ready:
        ordered.append(heapq.heappop(ready))
        for task in dependents[ordered[-1]]:
            unmet[task] -= 1
            if not unmet[task]:
                heapq.heappush(ready, task)
    if len(ordered) < len(waits_for):
        raise ValueError("its tasks wait for each other")
    return ordered
