"""How many Blenders draw on one graphics card, by figures that were recorded on real ones.

The figures are from the README of github.com/MKlimenko/PseudoRenderingFarm, commit 1ea04e1: the
seconds for all frames with one to four Blenders. It tells nothing of cores, memory and starts, so
those are assumed.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import pytest

from flamenco_p2p.worker.frames_at_once import FrameCost, FramesAtOnce


class Recording(NamedTuple):
    frames: int
    seconds: Sequence[float]


CUBE_ON_RTX: Final = Recording(100, (30.6, 25.1, 16.8, 17.1))
CUBE_ON_M1: Final = Recording(100, (119, 98, 100.7, 127))
EPISODE_ON_RTX: Final = Recording(810, (413, 265, 195, 172))
EPISODE_ON_M1: Final = Recording(810, (1481, 1107, 1287, 1581))


@dataclass
class Machine:
    """Draws frames at the recorded pace. Further Blenders add to it once they have started."""

    recording: Recording = EPISODE_ON_RTX
    cores: int = 8
    used_cores: float = 1.0
    others_cores: float = 0.0
    start_s: float = 3.0
    card_share: float = 0.0  # of each Blender
    others_card_share: float = 0.0
    room_for_more: int = 100

    def __post_init__(self) -> None:
        self.rule = FramesAtOnce(self.cores)
        self.rule.begin("job")
        self.now_s = self._ready_s = 0.0
        self.counts = [1]
        self._running = 1

    def draw(self, frames: int) -> list[int]:
        """Draw frames; return all counts that the rule has wanted so far."""
        for _ in range(frames):
            if self.rule.count < self._running or self.now_s >= self._ready_s:
                self._running = self.rule.count
            self._draw_frame(self._running)
            if self.rule.count != self.counts[-1]:
                self.counts.append(self.rule.count)
                self._ready_s = self.now_s + self.start_s
        return self.counts

    def _draw_frame(self, running: int) -> None:
        frame_s = self.recording.seconds[running - 1] / self.recording.frames
        self.now_s += frame_s
        seconds = running * frame_s
        cost = FrameCost(seconds, self.used_cores * seconds, 1, draws=True, start_s=self.start_s)
        self.rule.add_card_memory(self.others_card_share + running * self.card_share, running)
        self.rule.add(
            "job", cost, ended_s=self.now_s, running=running, room_for_more=self.room_for_more,
            idle_cores=self.cores - self.others_cores - running * self.used_cores,
        )  # fmt: skip


@pytest.mark.parametrize(
    ("recording", "counts"),
    [
        pytest.param(EPISODE_ON_RTX, [1, 2, 4], id="episode on an RTX 4070 Super"),
        pytest.param(CUBE_ON_RTX, [1, 2, 4], id="cube on an RTX 4070 Super"),
        pytest.param(EPISODE_ON_M1, [1, 2, 4, 2], id="episode on an M1"),
        pytest.param(CUBE_ON_M1, [1, 2, 4, 2], id="cube on an M1"),
    ],
)
def test_the_count_doubles_and_the_fastest_one_stays(
    recording: Recording, counts: list[int]
) -> None:
    assert Machine(recording).draw(810) == counts


@pytest.mark.parametrize(("recording", "speed"), [(EPISODE_ON_RTX, 1.9), (EPISODE_ON_M1, 1.3)])
def test_an_episode_is_faster_with_all_its_trials(recording: Recording, speed: float) -> None:
    machine = Machine(recording)
    machine.draw(recording.frames)
    assert recording.seconds[0] / machine.now_s > speed


def test_a_card_that_one_blender_keeps_busy_gets_one_trial() -> None:
    assert Machine(Recording(100, (100, 95))).draw(999) == [1, 2, 1]


def test_the_start_of_a_further_blender_does_not_count_against_it() -> None:
    assert Machine(start_s=20).draw(2000) == [1, 2, 4]


def test_a_job_of_one_minute_does_not_risk_a_slow_start() -> None:
    machine = Machine(start_s=5)
    assert machine.draw(120) == [1]
    assert machine.now_s > 60
    assert not machine.rule.watches_card


def test_frames_that_depend_on_earlier_ones_stay_in_one_blender() -> None:
    machine = Machine(start_s=math.inf)
    assert machine.draw(9999) == [1]
    assert not machine.rule.watches_card


def test_very_short_frames_are_measured_for_seconds() -> None:
    machine = Machine(Recording(1000, (10, 5, 4, 3)), start_s=0)
    assert machine.draw(190) == [1]
    assert machine.draw(9999) == [1, 2, 4]


@pytest.mark.parametrize(
    ("cores", "used_cores", "counts"),
    [
        pytest.param(1, 1.0, [1], id="one core"),
        pytest.param(2, 1.9, [1], id="drawn in software"),
        pytest.param(2, 1.4, [1], id="half of the time in software"),
        pytest.param(2, 1.1, [1, 2], id="two cores"),
        pytest.param(3, 1.0, [1, 2, 3], id="three cores"),
        pytest.param(64, 1.0, [1, 2, 4], id="very many cores"),
    ],
)
def test_each_blender_needs_idle_cores(cores: int, used_cores: float, counts: list[int]) -> None:
    assert Machine(cores=cores, used_cores=used_cores).draw(810) == counts


def test_a_trial_waits_until_other_programs_leave_cores_idle() -> None:
    machine = Machine(others_cores=6.8)
    assert machine.draw(400) == [1]
    assert not machine.rule.watches_card
    machine.others_cores = 0
    assert machine.draw(400) == [1, 2, 4]


@pytest.mark.parametrize(
    ("card_share", "counts"), [(0.5, [1]), (0.35, [1, 2]), (0.25, [1, 2, 3]), (0.1, [1, 2, 4])]
)
def test_no_blender_is_added_that_does_not_fit_on_the_card(
    card_share: float, counts: list[int]
) -> None:
    assert Machine(card_share=card_share).draw(810) == counts


def test_no_blender_is_added_that_does_not_fit_into_the_machines_memory() -> None:
    assert Machine(room_for_more=0).draw(810) == [1]


def test_a_card_that_another_program_fills_gets_fewer_blenders_for_the_rest_of_the_job() -> None:
    machine = Machine(card_share=0.15)
    assert machine.draw(400) == [1, 2, 4]
    machine.others_card_share = 0.35
    assert machine.draw(10) == [1, 2, 4, 2]
    machine.others_card_share = 0.65
    assert machine.draw(10) == [1, 2, 4, 2, 1]
    machine.others_card_share = 0
    assert machine.draw(400) == [1, 2, 4, 2, 1]
    assert not machine.rule.watches_card


def test_blenders_that_fail_together_are_one_step_back() -> None:
    machine = Machine()
    machine.draw(400)
    for _ in range(3):
        machine.rule.step_back(4)
    assert machine.draw(400) == [1, 2, 4, 2]


def test_a_pause_is_not_taken_for_the_pace_of_one_blender() -> None:
    machine = Machine(Recording(100, (100, 100)), start_s=0)
    machine.draw(4)
    machine.now_s += 600
    machine.rule.time_frames("job", None)
    assert machine.draw(99) == [1, 2, 1]


def render_with_assisting_card(
    rule: FramesAtOnce, share_of_each: float, *, used_cores: float = 1.0, began_s: float = 0.0
) -> int:
    """Render frames of a second with the processor, and return the count that the rule wants."""
    rule.begin("job")
    cost = FrameCost(1.0, used_cores, card_assists=True)
    now_s = began_s
    for _ in range(100):
        now_s += 1 / rule.count
        rule.add_card_memory(rule.count * share_of_each, rule.count)
        rule.add("job", cost, ended_s=now_s, running=rule.count, room_for_more=100)
    return rule.count


@pytest.mark.parametrize(("share", "count"), [(0.9, 1), (0.5, 1), (0.25, 3), (0.01, 4), (0.0, 4)])
def test_processors_get_only_as_many_blenders_as_their_assisting_card_holds(
    share: float, count: int
) -> None:
    assert render_with_assisting_card(FramesAtOnce(64), share) == count


def test_processors_get_fewer_blenders_when_their_assisting_card_fills() -> None:
    rule = FramesAtOnce(64)
    assert render_with_assisting_card(rule, 0.1) == 4
    assert render_with_assisting_card(rule, 0.24, began_s=100) == 1


def test_an_assisting_card_is_not_watched_if_one_blender_fills_the_processor() -> None:
    rule = FramesAtOnce(8)
    assert render_with_assisting_card(rule, 0.1, used_cores=8) == 1
    assert not rule.watches_card


def counts_on_cards(rule: FramesAtOnce, cost: FrameCost, speeds: dict[int, float]) -> list[int]:
    """Render at so many frames a second with each count; return the counts that the rule wants."""
    rule.begin("job")
    counts, now_s = [rule.count], 0.0
    for _ in range(400):
        now_s += 1 / speeds[rule.count]
        rule.add_card_memory(0.1, rule.count)
        rule.add("job", cost, ended_s=now_s, running=rule.count, room_for_more=100)
        counts += [rule.count] * (rule.count != counts[-1])
    return counts


@pytest.mark.parametrize(("waiting_share", "counts"), [(0.5, [1, 2, 4, 2]), (0.3, [1])])
def test_cycles_shares_a_card_that_waits_for_over_a_third_of_a_frame(
    waiting_share: float, counts: list[int]
) -> None:
    cost = FrameCost(1, 1, cards=1, start_s=2, waiting_share=waiting_share)
    assert counts_on_cards(FramesAtOnce(16), cost, {1: 1, 2: 1.8, 4: 1.9}) == counts


@pytest.mark.parametrize("engine", [{"draws": True}, {"waiting_share": 0.6}], ids=str)
def test_all_cards_get_a_blender_before_any_gets_a_second(engine: dict) -> None:
    rule, cost = FramesAtOnce(16), FrameCost(1, 1, cards=2, start_s=2, **engine)
    assert counts_on_cards(rule, cost, {1: 1, 2: 1.9, 4: 2.7, 8: 2.8}) == [1, 2, 4, 8, 4]
    assert [*map(rule.card_of, range(4))] == [0, 1, 0, 1]


def test_a_second_card_that_does_not_help_leaves_the_first_one_to_be_shared() -> None:
    rule, cost = FramesAtOnce(2), FrameCost(1, 1, cards=2, draws=True)
    assert counts_on_cards(rule, cost, {1: 1, 2: 1}) == [1, 2, 1, 2, 1]
    assert rule.card_of(1) is None


def test_one_blender_has_the_card_while_a_person_uses_the_machine() -> None:
    machine = Machine()
    machine.rule.is_in_use = True
    assert machine.draw(400) == [1]
    machine.rule.is_in_use = False
    assert machine.draw(400) == [1, 2, 4]
    machine.rule.is_in_use = True
    assert machine.draw(100) == [1, 2, 4, 1]
    machine.rule.is_in_use = False
    assert machine.draw(100) == [1, 2, 4, 1, 4]


def test_a_person_does_not_limit_blenders_that_use_no_card() -> None:
    rule = FramesAtOnce(4)
    rule.is_in_use = True
    assert counts_on_cards(rule, FrameCost(1, 1), {1: 1, 4: 4}) == [1, 4]
