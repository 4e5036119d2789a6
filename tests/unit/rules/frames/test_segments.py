"""Where leaving out frames is costly, Blenders that render segments finish sooner than in turns."""

from __future__ import annotations

import heapq
from collections.abc import Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import JumpCost
from flamenco_p2p.rules.frames.holds import Lane
from flamenco_p2p.rules.frames.segments import Pace, Segments

ANNA, BERTA = (Lane(WorkerId(name)) for name in (b"anna", b"berta"))


def seconds_for(tasks: int, paces: Sequence[Pace], *, in_segments: bool) -> float:
    """Return how long Blenders take for a job. Each asks again whenever another ends a task."""
    segments, waiting = Segments(), set(range(1, tasks + 1))
    pace_of = {Lane(WorkerId(b"%d" % number)): pace for number, pace in enumerate(paces)}
    last = dict.fromkeys(pace_of, 0)
    claimed: dict[Lane, int] = {}
    ends: list[tuple[float, Lane]] = []
    now_s = 0.0
    while waiting or ends:
        for lane in sorted(pace_of.keys() - claimed.keys()):
            task = min(waiting, default=None)
            if in_segments and segments.are_wanted:
                task = segments.next_task(lane, waiting, claimed, now_s)
            if task is not None:
                waiting.remove(task)
                claimed[lane], pace = task, pace_of[lane]
                jump_s = 0 if task == last[lane] + 1 else pace.seconds_to(task, last[lane])
                heapq.heappush(ends, (now_s + jump_s + pace.task_s, lane))
        now_s, lane = heapq.heappop(ends)  # fails if tasks wait, but nobody renders
        task, pace = claimed.pop(lane), pace_of[lane]
        jump = None if task == last[lane] + 1 else JumpCost(pace.left_out_s, pace.restart_s)
        times = TaskTimes(rendering=pace.task_s, starting=pace.opening_s)
        segments.add_result(lane, task, times, jump, frames=1)
        last[lane] = task
    return now_s


@pytest.mark.parametrize(
    ("paces", "share"),
    [
        pytest.param([Pace(2, 1)] * 2, 0.92, id="half of a frame is its simulation"),
        pytest.param([Pace(2, 0.4, 0, 3)] * 8, 0.85, id="many machines"),
        pytest.param([Pace(0.5, 0, 4, 3)] * 2, 0.2, id="each jump evaluates the set"),
        pytest.param([Pace(1, 0.3, 4, 3), Pace(5, 1.5, 9, 3)], 0.8, id="a desktop and a laptop"),
    ],
)
def test_segments_are_faster_than_turns(paces: list[Pace], share: float) -> None:
    in_turns_s = seconds_for(240, paces, in_segments=False)
    assert seconds_for(240, paces, in_segments=True) < share * in_turns_s


@given(
    st.integers(1, 60),
    st.lists(st.builds(Pace, st.floats(0.01, 9), *[st.floats(0, 9)] * 3), min_size=1, max_size=6),
)
def test_every_task_is_rendered_whatever_jumps_cost(tasks: int, paces: list[Pace]) -> None:
    quickest_s = min(pace.task_s for pace in paces)
    assert seconds_for(tasks, paces, in_segments=True) >= 0.99 * quickest_s * tasks / len(paces)


@pytest.mark.parametrize(("left_out_s", "are_wanted"), [(0.05, False), (0.2, True)])
def test_cheap_jumps_keep_frames_in_order(left_out_s: float, *, are_wanted: bool) -> None:
    segments = Segments()
    segments.add_result(ANNA, 2, TaskTimes(rendering=1), JumpCost(left_out_s, 0), frames=1)
    assert segments.are_wanted == are_wanted


def test_a_blender_that_would_come_too_late_gets_the_segment_only_when_its_owner_has_left() -> None:
    segments, waiting = Segments(), {98, 99, 100}
    segments.add_result(ANNA, 97, TaskTimes(rendering=1), JumpCost(0.5, 0), frames=1)
    for _ in range(2):  # between two tasks, a Blender has none
        assert segments.next_task(BERTA, waiting, {}, 0) is None
        segments.release_idle(set())
    assert segments.next_task(BERTA, waiting, {}, 0) == 98
