"""Re-rendering frames requeues and adds the right tasks."""

from collections.abc import Sequence

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.ids import FIRST_ADDED_TASK, MAX_TASK_NUMBER
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.farm.tasks import PackedTask
from flamenco_p2p.rules.jobs.rerendering import (
    CompiledTask,
    ExistingTask,
    RerenderPlan,
    TaskPage,
    first_task_number,
    plan_rerender,
)

FIRST = FIRST_ADDED_TASK + 1000
SHARED = ("prepare", "video")


def compiled(*tasks: tuple[str, Sequence[int]], commands: bytes = b"[]") -> list[CompiledTask]:
    """Return tasks with these names, and the numbers (from 1) of those that they depend on."""
    return [
        CompiledTask(no, name, "blender", 50, 1, commands, depends_on=tuple(waits))
        for no, (name, waits) in enumerate(tasks, start=1)
    ]


def job(*names: str, **states: TaskState) -> dict[str, list[ExistingTask]]:
    """Return a job that has tasks with these names, in this order; they are done by default."""
    done = TaskState.DONE
    return {
        name: [ExistingTask(no, states.get(name, done), b"[]")]
        for no, name in enumerate(names, start=1)
    }


def shots(*frames: int) -> list[CompiledTask]:
    """Return a script's tasks for these frames: a preparation, the frames, and a video."""
    count = len(frames)
    return compiled(
        ("prepare", ()),
        *((f"render-{frame}", (1,)) for frame in frames),
        ("video", range(2, count + 2)),
    )


THERE = job("prepare", "render-1", "render-2", "render-3", "video")


def test_an_existing_frame_is_requeued_with_its_dependents() -> None:
    assert plan_rerender(shots(2), SHARED, THERE, FIRST) == RerenderPlan(
        requeued=(3, 5), added=(), pages=[TaskPage([], [])]
    )


def test_a_new_frame_is_added_and_the_video_depends_on_it() -> None:
    found = plan_rerender(shots(40), SHARED, THERE, FIRST)
    assert found.requeued == (5,)
    assert found.added == (FIRST + 1,)
    ((tasks, waits),) = found.pages
    assert tasks == [PackedTask(FIRST + 1, "render-40", "blender", 50, 1, b"[]")]
    assert waits == [(FIRST + 1, [(1, 1)]), (5, [(FIRST + 1, FIRST + 1)])]


def test_shared_tasks_are_requeued_only_if_they_failed_or_were_canceled() -> None:
    for state in (TaskState.FAILED, TaskState.CANCELED):
        there = job("prepare", "render-1", "video", prepare=state)
        assert plan_rerender(shots(1), SHARED, there, FIRST).requeued == (1, 2, 3)
    there = job("prepare", "render-1", "video", prepare=TaskState.WAITING)
    assert plan_rerender(shots(1), SHARED, there, FIRST).requeued == (2, 3)


def test_shared_tasks_are_not_requeued_with_all_frames() -> None:
    assert plan_rerender(shots(1, 2, 3), SHARED, THERE, FIRST).requeued == (2, 3, 4, 5)


def test_a_frame_in_a_chain_is_requeued_alone() -> None:
    chain = compiled(("render-2", ()))
    assert plan_rerender(chain, (), job("render-1", "render-2", "render-3"), FIRST).requeued == (2,)


def test_a_repeated_request_gives_the_same_plan() -> None:
    before = plan_rerender(shots(2, 40), SHARED, THERE, FIRST)
    there = THERE | {"render-40": [ExistingTask(FIRST + 2, TaskState.DONE, b"[]")]}
    assert plan_rerender(shots(2, 40), SHARED, there, FIRST) == before


def test_tasks_that_an_earlier_request_added_are_requeued() -> None:
    there = THERE | {"render-40": [ExistingTask(FIRST + 2, TaskState.DONE, b"[]")]}
    found = plan_rerender(shots(40), SHARED, there, FIRST + 5000)
    assert (found.requeued, found.added) == ((5, FIRST + 2), ())


def test_one_of_two_tasks_that_two_parts_of_a_farm_added_is_requeued() -> None:
    twice = [
        ExistingTask(FIRST + 9, TaskState.DONE, b"[]"),
        ExistingTask(FIRST + 7, TaskState.DONE, b"[]"),
    ]
    found = plan_rerender(shots(40), SHARED, THERE | {"render-40": twice}, FIRST + 5000)
    assert (found.requeued, found.added) == ((5, FIRST + 9), ()), "the frame is counted by that one"


def test_ambiguous_task_names_are_rejected() -> None:
    with pytest.raises(Refused, match="“render”"):
        plan_rerender(compiled(("render", ()), ("render", ())), (), {}, FIRST)
    several = {
        "render": [ExistingTask(1, TaskState.DONE, b"[1]"), ExistingTask(2, TaskState.DONE, b"[2]")]
    }
    with pytest.raises(Refused, match="unclear"):
        plan_rerender(compiled(("render", ())), (), several, FIRST)


def test_a_script_without_separate_tasks_for_frames_is_rejected() -> None:
    with pytest.raises(Refused, match="no separate tasks"):
        plan_rerender(compiled(("render all", ())), ("render all",), job("render all"), FIRST)
    with pytest.raises(Refused, match="no separate tasks"):
        plan_rerender([], (), {}, first_task_number(b"luck" * 8, [], {}))


def test_many_tasks_are_added_in_batches_after_their_dependencies() -> None:
    count = 1200
    tasks = [
        CompiledTask(1, "video", "ffmpeg", 50, 1, b"[]", depends_on=tuple(range(2, count + 2))),
        *(CompiledTask(no, f"render-{no}", "blender", 50, 1, b"[]") for no in range(2, count + 2)),
    ]
    found = plan_rerender(tasks, ("video",), {}, FIRST)
    assert [len(part.tasks) for part in found.pages] == [500, 500, 201]
    assert found.pages[-1].tasks[-1].name == "video"
    assert found.pages[-1].dependencies == [(FIRST, [(FIRST + 1, FIRST + count)])]
    with_video = plan_rerender(tasks, ("video",), job("video"), FIRST)
    assert [waits for _, waits in with_video.pages] == [
        [(1, [(FIRST + 1, FIRST + 500)])],
        [(1, [(FIRST + 501, FIRST + 1000)])],
        [(1, [(FIRST + 1001, FIRST + 1200)])],
    ]


def test_large_tasks_make_small_batches() -> None:
    tasks = [CompiledTask(no, f"t{no}", "misc", 50, 1, b"x" * 150_000) for no in range(1, 4)]
    assert [len(part.tasks) for part in plan_rerender(tasks, (), {}, FIRST).pages] == [1, 1, 1]


def test_numbers_of_added_tasks_are_unique() -> None:
    tasks = shots(1, 2)
    for lot in (b"\0" * 32, b"\xff" * 32, b"luck" * 8):
        first = first_task_number(lot, tasks, {})
        assert FIRST_ADDED_TASK <= first <= MAX_TASK_NUMBER - len(tasks) + 1
        assert first_task_number(lot, tasks, {first + 1: "render-1"}) == first
        other = first_task_number(lot, tasks, {first + 1: "render-7"})
        assert other != first
        assert FIRST_ADDED_TASK <= other <= MAX_TASK_NUMBER - len(tasks) + 1
