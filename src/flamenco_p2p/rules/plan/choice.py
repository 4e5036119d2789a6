"""Choose the next task of one job for one Blender."""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from flamenco_p2p.rules.plan.runs import BlenderId, Choice, Position, Run, Runs, Tasks
from flamenco_p2p.rules.plan.takeover import far_end_for


class Wishes(NamedTuple):
    """The preferences that outrank costs when a job's next task is chosen.

    Priorities are not listed here, as they are part of each task's position. Neither are tasks that
    wait for another job or for approval: the plan does not get them until they may start.
    """

    # Test frames go first, because the job can pause for approval only after them.
    tests: Sequence[Position] = ()
    # These are the numbers of the failed tasks of a job in which no task has succeeded; None in any
    # other job. One of them must fail again before the farm blames the scene.
    doubted: Collection[int] | None = None


def choose(runs: Runs, blender: BlenderId, wishes: Wishes, now_s: float) -> Choice | None:
    """Return the task that a Blender should render next.

    Returns None if there is no task for it, or if the other Blenders would finish before it could
    help them.
    """
    own = runs.by_blender[blender]
    return (
        _test_frame(runs, own, wishes.tests)
        # Tasks that this Blender can copy, or finish from raw passes, come before ordinary renders.
        or _first_of(own.reused, own.reused, own)
        or _proof_of_doubt(runs.pool, own, wishes.doubted)
        or _next_to_render(runs, own, own.last)
        or far_end_for(runs, blender, now_s)
    )


def choose_following(runs: Runs, blender: BlenderId, after: int) -> Choice | None:
    """Return the task that can follow the task number `after` in a Blender's batch.

    Only a task that the Blender would get next anyway can join the batch.
    """
    own = runs.by_blender[blender]
    choice = _first_of(own.reused, own.reused, own) or _next_to_render(runs, own, after)
    if choice is None or choice.task[1] <= after:
        return None
    return None if runs.are_turns_costly and choice.task[1] > after + 1 else choice


def _test_frame(runs: Runs, own: Run, tests: Sequence[Position]) -> Choice | None:
    for task in tests:
        for source in (runs.pool, *own.parts):
            if task in source and task[1] not in own.barred:
                return Choice(task, source, is_asked_for=True)
    return None


def _proof_of_doubt(pool: Tasks, own: Run, doubted: Collection[int] | None) -> Choice | None:
    """Return the task that best shows whether a job that has only failed so far is broken.

    This is the first waiting task if that has failed before. Otherwise it is the job's last task,
    because early frames may fail for reasons of their own.
    """
    if doubted is None or (choice := _first_of(pool, pool, own)) is None:
        return None
    if choice.task[1] not in doubted:
        choice = _first_of(pool, reversed(pool.ordered), own) or choice
    return choice._replace(is_asked_for=True)


def _next_to_render(runs: Runs, own: Run, last: int) -> Choice | None:
    """Return the first task among those reserved for this Blender and those reserved for none.

    If going back to an earlier frame is costly, tasks after the task number `last` come first.
    """
    if not runs.is_going_back_costly(own):
        last = 0

    def order(choice: Choice) -> tuple[int, bool, int]:
        priority, no = choice.task
        return priority, no <= last, no

    heads = []
    for source in filter(None, (own.checks, own.row, runs.pool)):
        tasks = source.ordered
        ahead = range(source.index((tasks[0][0], last + 1)), len(tasks))
        heads.append(_first_of(source, tasks, own))
        heads.append(_first_of(source, map(tasks.__getitem__, ahead), own))
    choice = min(filter(None, heads), key=order, default=None)
    if choice and choice.source is runs.pool and runs.are_turns_costly:
        return choice._replace(length=runs.pool.count_in_row(choice.task))
    return choice


def _first_of(source: Tasks, tasks: Iterable[Position], own: Run) -> Choice | None:
    task = next((one for one in tasks if one[1] not in own.barred), None)
    return None if task is None else Choice(task, source)
