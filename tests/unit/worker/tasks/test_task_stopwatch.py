"""How a task's time is split into phases."""

import pytest

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.worker.tasks import slot
from flamenco_p2p.worker.tasks.slot import TaskStopwatch


class Clock:
    """A clock that only moves when a test moves it."""

    def __init__(self) -> None:
        self.now_s = 100.0


@pytest.fixture
def clock(monkeypatch: pytest.MonkeyPatch) -> Clock:
    clock = Clock()
    monkeypatch.setattr(slot, "steady_s", lambda: clock.now_s)
    return clock


def test_blender_has_opened_the_file_when_the_first_frame_begins(clock: Clock) -> None:
    stopwatch = TaskStopwatch()
    stopwatch.begin_opening("starting")
    clock.now_s += 10
    stopwatch.add_frame(rendering_s=5, saving_s=1)
    clock.now_s += 8
    stopwatch.add_frame(rendering_s=7, saving_s=1)
    assert stopwatch.result() == TaskTimes(starting=4, rendering=12, saving=2)


def test_time_in_which_the_programs_were_suspended_is_in_no_phase(clock: Clock) -> None:
    stopwatch = TaskStopwatch()
    stopwatch.begin_opening("starting")
    clock.now_s += 30
    stopwatch.add_suspended(28)
    clock.now_s += 3
    stopwatch.add_frame(rendering_s=2, saving_s=0)
    stopwatch.begin_opening("reopening")
    clock.now_s += 21
    stopwatch.add_suspended(15)
    clock.now_s += 2
    stopwatch.add_frame(rendering_s=20, saving_s=1)
    assert stopwatch.result() == TaskTimes(starting=3, reopening=2, rendering=7, saving=1)


def test_waiting_for_the_previous_task_does_not_count(clock: Clock) -> None:
    stopwatch = TaskStopwatch(is_assigned=False)
    with stopwatch.measure("copying"):
        clock.now_s += 5
    with stopwatch.measure("saving"):
        clock.now_s += 5
        stopwatch.confirm()
        clock.now_s += 2
    assert stopwatch.result() == TaskTimes(saving=2)
