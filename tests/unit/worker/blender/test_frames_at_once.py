"""How many frames a machine renders at once follows from what frames take of it."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from flamenco_p2p.worker.frames_at_once import FrameCost, FramesAtOnce
from flamenco_p2p.worker.tasks import task_runner

PLENTY = 100


class Machine:
    """Renders frames of a job; `count` at once take `seconds[count]` each."""

    def __init__(self, seconds: dict[int, float], *, cores: int = 8, cards: int = 0) -> None:
        self.rule = FramesAtOnce(cores)
        self._seconds = seconds
        self._cards = cards
        self._now_s = 0.0

    def render(
        self, frames: int, *, used_cores: float = 1.0, room: int = PLENTY, idle_cores: float = 99.0
    ) -> int:
        """Render frames, and return how many the rule wants at once then."""
        self.rule.begin("job")
        for _ in range(frames):
            count = self.rule.count
            self._now_s += self._seconds.get(count, 1.0) / count
            cost = FrameCost(1.0, used_cores, self._cards)
            self.rule.add(
                "job", cost, ended_s=self._now_s, running=count, room_for_more=room,
                idle_cores=idle_cores,
            )  # fmt: skip
        return self.rule.count


@pytest.mark.parametrize(
    ("used_cores", "cores", "count"),
    [
        pytest.param(8.0, 8, 1, id="full"),
        pytest.param(7.0, 8, 1, id="nearly full"),
        pytest.param(6.0, 8, 2, id="a pause in each frame"),
        pytest.param(4.0, 8, 2, id="half"),
        pytest.param(1.1, 8, 7, id="one thread"),
        pytest.param(1.1, 2, 2, id="one thread on a small machine"),
        pytest.param(0.2, 4, 4, id="waiting for the disk"),
        pytest.param(1.0, 64, 16, id="very many cores"),
    ],
)
def test_frames_that_leave_cores_idle_are_rendered_together(
    used_cores: float, cores: int, count: int
) -> None:
    machine = Machine({}, cores=cores)
    assert machine.render(2, used_cores=used_cores) == 1
    assert machine.render(1, used_cores=used_cores) == count
    assert machine.render(99, used_cores=used_cores) == count


def test_a_trial_that_is_no_faster_ends_until_the_next_job() -> None:
    machine = Machine({1: 1.0, 2: 1.9}, cores=2)
    assert machine.render(3) == 2
    assert machine.render(7) == 1
    assert machine.render(99) == 1
    machine.rule.begin("another job")
    machine.rule.begin("job")
    assert machine.render(3) == 2


def test_cores_that_other_programs_use_are_not_tried() -> None:
    assert Machine({}, cores=8).render(9, used_cores=1.0, idle_cores=0.1) == 1
    assert Machine({}, cores=8).render(9, used_cores=1.0, idle_cores=3.0) == 4


def test_memory_limits_the_frames() -> None:
    assert Machine({}).render(3, room=2) == 3


def test_several_cards_render_a_frame_each_if_that_is_faster() -> None:
    faster = Machine({1: 1.0, 4: 3.0}, cards=4)
    assert [*map(faster.rule.card_of, range(faster.render(99)))] == [0, 1, 2, 3]
    slower = Machine({1: 1.0, 4: 3.9}, cards=4)
    assert (slower.render(99), slower.rule.card_of(0)) == (1, None)


def test_one_card_renders_one_frame() -> None:
    assert Machine({}, cards=1).render(99) == 1


def test_quick_probes_are_not_taken_for_a_gain_of_rendering_frames_together() -> None:
    def series(**parameters: int) -> str:
        command = SimpleNamespace(parameters=parameters)
        return task_runner._series_of(SimpleNamespace(job="job", commands=[command]))

    rule, frames, probes = FramesAtOnce(8), series(), series(probeSamples=8)
    rule.begin(frames)
    for ended_s in range(3):
        rule.add(frames, FrameCost(1, 4), ended_s=ended_s, running=1, room_for_more=PLENTY)
    rule.begin(series())
    assert rule.count == 2
    rule.begin(probes)
    assert rule.count == 1
