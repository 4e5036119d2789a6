"""Every task is rendered once, and where skipping is costly, runs are faster than turns."""

import heapq
from collections.abc import Sequence

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.rules.plan.choice import Wishes, choose
from flamenco_p2p.rules.plan.pace import Pace
from flamenco_p2p.rules.plan.runs import PATIENCE_S, BlenderId, Reason, Runs

ANNA, BERTA = (BlenderId(WorkerId(name)) for name in (b"anna", b"berta"))


def positions(numbers):
    return [(0, no) for no in numbers]


def waiting(numbers) -> Runs:
    runs = Runs()
    runs.add(positions(numbers))
    return runs


def take(runs: Runs, blender: BlenderId, now_s: float = 0.0, barred=()) -> int | None:
    runs.meet(blender, now_s, barred)
    choice = choose(runs, blender, Wishes(), now_s)
    return choice and runs.give(blender, choice, now_s)[1]


def seconds_for(tasks: int, paces: Sequence[Pace], *, are_reported: bool) -> float:
    """Return how long Blenders take for a job. Each asks again whenever another ends a task."""
    runs, done = waiting(range(1, tasks + 1)), []
    pace_of = {BlenderId(WorkerId(b"%d" % number)): pace for number, pace in enumerate(paces)}
    last, claimed, ends, now_s = dict.fromkeys(pace_of, 0), {}, [], 0.0
    while len(done) < tasks:
        for blender in sorted(pace_of.keys() - claimed.keys()):
            if (task := take(runs, blender, now_s)) is not None:
                claimed[blender], pace = task, pace_of[blender]
                end_s = now_s + pace.seconds_to(task, last[blender]) + pace.task_s
                heapq.heappush(ends, (end_s, blender))
        now_s, blender = heapq.heappop(ends)  # fails if tasks wait, but nobody renders
        done.append(task := claimed.pop(blender))
        runs.complete(task, now_s)
        last[blender] = task
        if are_reported:
            runs.set_pace(blender, pace_of[blender], now_s)
    assert sorted(done) == [*range(1, tasks + 1)]
    return now_s


def simulating(task_s, left_out_s, restart_s=0.0, opening_s=0.0):
    return Pace(task_s, left_out_s=left_out_s, restart_s=restart_s, opening_s=opening_s)


@pytest.mark.parametrize(
    ("paces", "share"),
    [
        pytest.param([simulating(2, 1)] * 2, 0.92, id="half of a frame is its simulation"),
        pytest.param([simulating(2, 0.4, 0, 3)] * 8, 0.86, id="many machines"),
        pytest.param([simulating(0.5, 0, 4, 3)] * 2, 0.2, id="each jump evaluates the set"),
        pytest.param(
            [simulating(1, 0.3, 4, 3), simulating(5, 1.5, 9, 3)], 0.8, id="a desktop and a laptop"
        ),
    ],
)
def test_runs_are_faster_than_turns(paces: list[Pace], share: float) -> None:
    in_turns_s = seconds_for(240, paces, are_reported=False)
    assert seconds_for(240, paces, are_reported=True) < share * in_turns_s


@given(
    st.integers(1, 60),
    st.lists(st.builds(Pace, st.floats(0.01, 9), *[st.floats(0, 9)] * 6), min_size=1, max_size=6),
)
def test_every_task_is_rendered_whatever_jumps_cost(tasks: int, paces: list[Pace]) -> None:
    quickest_s = min(pace.task_s for pace in paces)
    assert seconds_for(tasks, paces, are_reported=True) >= 0.99 * quickest_s * tasks / len(paces)


@pytest.mark.parametrize(
    ("left_out_s", "blenders", "are_costly"), [(0.02, 2, False), (0.2, 2, True), (0.02, 20, True)]
)
def test_turns_cost_more_with_each_blender(left_out_s, blenders, are_costly) -> None:
    assert simulating(1, left_out_s).are_turns_costly(blenders) == are_costly


def test_a_blender_that_would_come_too_late_gets_a_run_only_when_its_owner_has_left() -> None:
    runs = waiting(range(97, 101))
    runs.complete(take(runs, ANNA), 0)
    runs.set_pace(ANNA, simulating(1, 0.5), 0)
    for now_s in (PATIENCE_S / 2, PATIENCE_S):  # between two tasks, a Blender has none
        assert take(runs, BERTA) is None
        runs.follow(now_s, {}, lambda _: True)
    assert take(runs, BERTA, PATIENCE_S) == 98


def test_the_run_of_a_blender_that_stalls_is_taken_over() -> None:
    runs = waiting(range(97, 101))
    runs.complete(take(runs, ANNA), 0)
    runs.set_pace(ANNA, simulating(1, 0.5), 0)
    take(runs, ANNA)
    assert take(runs, BERTA, 10) is None
    assert take(runs, BERTA, 100) == 99


@pytest.mark.parametrize(
    ("reason", "first"), [(Reason.HOLD, 505), (Reason.RAW_PASSES, 910), (Reason.CHECK, None)]
)
def test_a_helper_takes_what_it_ends_sooner_than_the_owner_but_no_check(reason, first) -> None:
    runs = waiting(range(1, 1001))
    runs.own(ANNA, reason, positions(range(1, 1001)), 0)
    runs.set_pace(ANNA, Pace(1, reused_s=0.1), 0)
    assert take(runs, BERTA) == (first and pytest.approx(first, abs=2))


def test_a_task_that_a_blender_has_failed_leaves_its_run() -> None:
    runs = waiting(range(1, 10))
    runs.complete(take(runs, ANNA), 0)
    runs.set_pace(ANNA, simulating(1, 0.5), 0)
    runs.add(positions([take(runs, ANNA)]))
    assert take(runs, ANNA, barred={2}) == 3
    assert take(runs, BERTA) == 2
