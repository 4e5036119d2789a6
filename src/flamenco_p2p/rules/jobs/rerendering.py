"""Plan which tasks to add or requeue when people want frames of a job, again or for the first time.

The job's script is run once for the wanted frames and once for other frames. Tasks whose names are
in only one of the results belong to frames. These are requeued or added, and so are tasks that
depend on them, such as a video. Other tasks do not change, unless they have failed or were
canceled: otherwise one frame would repeat the whole job.

Added tasks are numbered as in the script, starting at a random number. A repeated request has the
same random number, so it finds the tasks that it has added before.
"""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from graphlib import TopologicalSorter
from typing import Final, NamedTuple

from msgspec import structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.frames.frame_grammar import FrameRange, merge_ranges
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, MAX_TASK_NUMBER
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.tasks import PackedTask
from flamenco_p2p.rules.graphs import reachable

MAX_TASKS_PER_PAGE: Final = 500
MAX_BYTES_PER_PAGE: Final = 200 * 1024

_TASK_BYTES: Final = 70  # A packed task has about this size, without its texts.
_RANGE_BYTES: Final = 11

Ranges = list[tuple[int, int]]


class CompiledTask(PackedTask, frozen=True):
    """A task as the job's script has made it.

    `no` and `depends_on` have the script's task numbers, not those of the job.
    """

    depends_on: tuple[int, ...] = ()


class ExistingTask(NamedTuple):
    no: int
    state: TaskState
    commands: bytes


class TaskPage(NamedTuple):
    """Tasks that are added to a job in one decision, and the dependencies that come with them.

    All task numbers are those of the job.
    """

    tasks: list[PackedTask]
    dependencies: list[tuple[int, Ranges]]


class RerenderPlan(NamedTuple):
    requeued: tuple[int, ...]  # These task numbers are sent together with the first of `pages`.
    added: tuple[int, ...]
    # There is at least one page, and no task comes before a task that it depends on.
    pages: list[TaskPage]


def first_task_number(
    random_bytes: bytes, tasks: Sequence[CompiledTask], existing: Mapping[int, str]
) -> int:
    """Choose the number that the script's task 1 gets in the job, from random bytes.

    `existing` maps the numbers of tasks that were added to the job before to their names. These
    numbers are avoided, except for tasks of the same name.
    """
    count = max((task.no for task in tasks), default=1)
    room = MAX_TASK_NUMBER + 1 - FIRST_ADDED_TASK - count
    start = int.from_bytes(random_bytes, "big") % room
    while any(
        existing.get(FIRST_ADDED_TASK + start + task.no - 1, task.name) != task.name
        for task in tasks
    ):
        start = (start + count) % room
    return FIRST_ADDED_TASK + start


def plan_rerender(
    tasks: Sequence[CompiledTask],
    shared_names: Collection[str],
    existing: Mapping[str, Sequence[ExistingTask]],
    first_no: int,
) -> RerenderPlan:
    """Return what to requeue and to add so that these tasks run, again or for the first time.

    `shared_names` are the task names that the script also creates for other frames. `existing` has
    the job's tasks by name. Raises `Refused` if the names do not tell which tasks belong to the
    frames.
    """
    _check_task_names(tasks, shared_names)
    numbers: dict[int, int] = {}
    known: dict[int, ExistingTask] = {}
    for task in tasks:
        match = _find_existing(task, existing.get(task.name, ()), first_no + task.no - 1)
        if match is not None:
            known[task.no] = match
        numbers[task.no] = first_no + task.no - 1 if match is None else match.no
    affected = _with_dependents({t.no for t in tasks if t.name not in shared_names}, tasks)
    given_up = (TaskState.FAILED, TaskState.CANCELED)
    requeued = {no for no, task in known.items() if no in affected or task.state in given_up}
    new = [task for task in _in_dependency_order(tasks) if task.no not in known]
    requeued_tasks = [task for task in tasks if task.no in requeued]
    return RerenderPlan(
        requeued=tuple(sorted(numbers[no] for no in requeued)),
        added=tuple(sorted(numbers[task.no] for task in new)),
        pages=list(_split_into_pages(new, requeued_tasks, numbers)),
    )


def _check_task_names(tasks: Sequence[CompiledTask], shared_names: Collection[str]) -> None:
    if all(task.name in shared_names for task in tasks):
        raise Refused(
            "Jobs of this type have no separate tasks for frames.",
            remedy="Requeue the job, or submit another one for these frames.",
        )
    name, times = Counter(task.name for task in tasks).most_common(1)[0]
    if times > 1:
        raise _ambiguous_name(name)


def _ambiguous_name(name: str) -> Refused:
    return Refused(
        f"Several of the job's tasks are called “{name}”, so it is unclear which one to re-render.",
        remedy="Requeue the task itself.",
    )


def _find_existing(
    task: CompiledTask, existing: Sequence[ExistingTask], own_no: int
) -> ExistingTask | None:
    """Return the job's task that corresponds to a script's task; None if it must be added.

    The result is also None if the same request has added the task before. If two parts of a split
    farm have added the same task with different numbers, the task with the greater number is
    returned, as the job's progress counts that one.
    """
    if not existing or any(one.no == own_no for one in existing):
        return None
    if len(existing) == 1:
        return existing[0]
    same = [one for one in existing if one.commands == task.commands]
    if not same:
        raise _ambiguous_name(task.name)
    return max(same)


def _with_dependents(selected: set[int], tasks: Sequence[CompiledTask]) -> set[int]:
    dependents: dict[int, list[int]] = {}
    for task in tasks:
        for before in task.depends_on:
            dependents.setdefault(before, []).append(task.no)
    return set(reachable(selected, lambda no: dependents.get(no, ())))


def _in_dependency_order(tasks: Sequence[CompiledTask]) -> Iterator[CompiledTask]:
    by_no = {task.no: task for task in tasks}
    graph = {task.no: sorted(task.depends_on) for task in tasks}
    return (by_no[no] for no in TopologicalSorter(graph).static_order())


def _split_into_pages(
    new: Sequence[CompiledTask], waiting: Sequence[CompiledTask], numbers: Mapping[int, int]
) -> Iterator[TaskPage]:
    """Yield the `new` tasks in groups, with the dependencies of `waiting` tasks on each group."""
    page, size = TaskPage([], []), 0

    def complete() -> TaskPage:
        numbers_in_page = {task.no for task in page.tasks}
        for task in waiting:
            if found := numbers_in_page.intersection(numbers[no] for no in task.depends_on):
                page.dependencies.append((numbers[task.no], number_ranges(found)))
        return page

    for task in new:
        ranges = number_ranges(numbers[no] for no in task.depends_on)
        texts = len(task.commands) + len(task.frames) + 4 * (len(task.name) + len(task.type))
        size_of_task = _TASK_BYTES + texts + _RANGE_BYTES * len(ranges)
        full = len(page.tasks) == MAX_TASKS_PER_PAGE or size + size_of_task > MAX_BYTES_PER_PAGE
        if page.tasks and full:
            yield complete()
            page, size = TaskPage([], []), 0
        no = numbers[task.no]
        page.tasks.append(PackedTask(no, *structs.astuple(task)[1:-1]))
        if ranges:
            page.dependencies.append((no, ranges))
        size += size_of_task
    yield complete()


def number_ranges(numbers: Iterable[int]) -> Ranges:
    """Return numbers as ranges, with both ends included."""
    return [(first, last) for first, last in merge_ranges(FrameRange(no, no) for no in numbers)]
