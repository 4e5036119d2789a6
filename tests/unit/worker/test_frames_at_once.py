"""How many Blenders a machine runs at once follows from what their frames take of it.

The recordings are from the README of github.com/MKlimenko/PseudoRenderingFarm, commit 6fab38e: the
seconds for all frames with one to four Blenders. It tells nothing of cores, load and memory, so
those are assumed.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from types import SimpleNamespace

import pytest

from flamenco_p2p.farm.devices import CardLoad
from flamenco_p2p.worker.frames_at_once import FrameCost, FramesAtOnce, Room
from flamenco_p2p.worker.tasks import task_runner


def recorded(*seconds):
    return lambda count: seconds[0] / seconds[count - 1]


def up_to(speed):
    return lambda count: min(count, speed)


RTX_4090 = recorded(289, 161, 136, 119)
RTX_4060 = recorded(374, 281, 673, 1193)
M1 = recorded(1481, 1107, 1287, 1581)
CYCLES_ON_PROCESSOR = FrameCost(1, 1)
EEVEE = FrameCost(1, 1, cards=1, draws=True)


@dataclass
class Machine:
    """Renders frames that cost `alone` in one Blender; `speed` is that of several against one."""

    speed: Callable[[int], float] = float
    alone: FrameCost = EEVEE
    cores: int = 16
    busy: float | None = 0.1  # one Blender's share of the card's time; None: the driver is silent
    memory: tuple[float, ...] = (0.01,)  # one Blender's share of each card
    others_memory: tuple[float, ...] = (0.0, 0.0)
    room: Room = field(default_factory=lambda: Room(100))

    def __post_init__(self):
        self.rule = FramesAtOnce(self.cores)
        self.begin("job")

    def begin(self, job, shot="shot"):
        self.rule.begin(job, shot)
        self.rule.add_idle_reading(self._cards(0))
        self.rule.add_unsteady(self.alone)
        self.counts = [1]

    def render(self, rounds=40):
        """Let each Blender render so many frames; return all counts that the rule has wanted."""
        for _ in range(rounds):
            count = self.rule.count
            cost = self.alone._replace(seconds=self.alone.seconds * count / self.speed(count))
            self.rule.add_reading(self._cards(count), count)
            for blender in range(count):
                if self.rule.count == count:
                    self.rule.add(blender, cost, 1, warm=count, room=self.room)
            self.counts += [self.rule.count] * (self.rule.count != self.counts[-1])
        return self.counts

    def _cards(self, count):
        if self.busy is None:
            return []
        busy = count and min(1.0, self.busy * self.speed(count))
        shares = zip(self.memory, self.others_memory, strict=False)
        return [CardLoad(busy, others + count * each) for each, others in shares]


@pytest.mark.parametrize(
    ("used_cores", "cores", "count"),
    [
        pytest.param(8.0, 8, 1, id="full"),
        pytest.param(7.0, 8, 1, id="nearly full"),
        pytest.param(6.0, 8, 2, id="a pause in each frame"),
        pytest.param(4.0, 8, 2, id="half"),
        pytest.param(1.15, 8, 7, id="one thread"),
        pytest.param(1.1, 2, 2, id="one thread on a small machine"),
        pytest.param(0.2, 4, 4, id="waiting for the disk"),
        pytest.param(1.0, 64, 16, id="very many cores"),
    ],
)
def test_the_first_steady_frame_tells_how_many_blenders_fill_the_cores(used_cores, cores, count):
    machine = Machine(up_to(cores / max(1, used_cores)), FrameCost(1, used_cores), cores, None)
    assert machine.render(1)[-1] == count
    assert machine.render()[-1] == count


@pytest.mark.parametrize(("busy", "count"), [(0.12, 9), (0.3, 4), (0.5, 2), (0.7, 2), (0.9, 1)])
def test_the_first_steady_frame_tells_how_many_blenders_fill_the_card(busy, count):
    machine = Machine(up_to(1 / busy), busy=busy)
    assert machine.render(1)[-1] == count
    assert machine.render()[-1] == count


def test_one_blender_samples_while_another_denoises_on_all_cores():
    cost = FrameCost(3, 2 * 16, cards=1)
    assert Machine(up_to(1.5), cost, busy=1 / 3).render() == [1, 2]


def test_a_decision_waits_for_a_reading_of_the_card():
    rule = Machine().rule
    rule.add(0, EEVEE, 9, warm=1, room=Room(100))
    assert rule.count == 1
    assert rule.reading_pause_s < 1


def test_very_short_frames_are_measured_for_some_time():
    machine = Machine(alone=EEVEE._replace(seconds=0.01, processor_s=0.01))
    assert machine.render(40) == [1]
    assert machine.render(20)[-1] > 1


@pytest.mark.parametrize(
    ("speed", "counts"),
    [
        pytest.param(RTX_4090, [1, 2, 4], id="RTX 4090"),
        pytest.param(M1, [1, 2, 4, 3, 2], id="M1"),
        pytest.param(recorded(100, 95), [1, 2, 1], id="a busy card"),
    ],
)
def test_on_a_card_that_tells_nothing_the_count_doubles_and_the_fastest_stays(speed, counts):
    machine = Machine(speed, busy=None)
    assert machine.render() == counts
    assert machine.rule.reading_pause_s is None


@pytest.mark.parametrize(("waiting_share", "counts"), [(0.5, [1, 2]), (0.1, [1])])
def test_on_a_card_that_tells_nothing_cycles_own_times_decide(waiting_share, counts):
    cost = FrameCost(1, 1, cards=1, waiting_share=waiting_share)
    assert Machine(alone=cost, busy=None).render() == counts


def test_a_number_that_is_slower_is_halved_until_it_pays():
    assert Machine(RTX_4060, cores=4).render() == [1, 4, 2, 3, 2]


def test_tasks_that_began_beside_fewer_blenders_are_not_measured():
    machine = Machine(up_to(1), CYCLES_ON_PROCESSOR, cores=2)
    assert machine.render(1) == [1, 2]
    for blender in (0, 1):
        machine.rule.add(blender, CYCLES_ON_PROCESSOR, 1, warm=2, room=Room(100))
    assert machine.render() == [1, 2, 1]


def test_batches_are_short_until_the_number_is_found():
    machine = Machine(up_to(2), EEVEE._replace(seconds=0.1, processor_s=0.1), busy=0.5)
    assert machine.rule.batch == 1
    assert machine.render(6) == [1, 2]
    assert machine.rule.batch == 10
    machine.render()
    assert machine.rule.batch == 40


def test_frames_that_would_differ_after_a_gap_stay_in_one_blender():
    assert Machine(alone=EEVEE._replace(needs_one_blender=True)).render() == [1]


def test_more_blenders_wait_until_other_programs_leave_cores_idle():
    machine = Machine(up_to(4), busy=0.25, room=Room(100, idle_cores=0.1))
    assert machine.render() == [1]
    machine.room = Room(100, idle_cores=math.inf)
    assert machine.render() == [1, 4]


def test_no_blender_is_added_that_does_not_fit_into_the_machines_memory():
    assert Machine(room=Room(0)).render() == [1]
    assert Machine(room=Room(2)).render(1) == [1, 3]


@pytest.mark.parametrize(
    ("memory", "others", "count"),
    [
        ((0.5,), (0.0,), 1),
        ((0.25,), (0.0,), 3),
        pytest.param((0.1,), (0.25,), 5, id="the desktop's memory counts once"),
        pytest.param((0.05, 0.3), (0.0, 0.0), 2, id="the smaller card fills first"),
        pytest.param((0.15, 0.0), (0.0, 0.99), 5, id="another program fills another card"),
    ],
)
def test_no_blender_is_added_that_does_not_fit_on_each_card(memory, others, count):
    assert max(Machine(memory=memory, others_memory=others).render()) == count


def test_a_card_that_another_program_fills_gets_fewer_blenders_for_the_rest_of_the_job():
    machine = Machine(memory=(0.19,))
    assert machine.render() == [1, 4]
    machine.others_memory = (0.3,)
    assert machine.render() == [1, 4, 2]
    machine.others_memory = (0.6,)
    assert machine.render() == [1, 4, 2, 1]
    machine.others_memory = (0.0,)
    assert machine.render() == [1, 4, 2, 1]


def test_blenders_that_fail_together_are_one_step_back():
    machine = Machine(cores=4)
    machine.render()
    for _ in range(3):
        machine.rule.step_back(4)
    assert machine.render() == [1, 4, 2]


@pytest.mark.parametrize(("share", "count"), [(0.5, 1), (0.25, 3), (None, 4)])
def test_processors_get_only_as_many_blenders_as_their_assisting_card_holds(share, count):
    cost = FrameCost(1, 1, card_assists=True)
    assert Machine(alone=cost, busy=share and 0.9, memory=(share,)).render()[-1] == count


def test_all_cards_get_a_blender_before_any_gets_a_second():
    machine = Machine(up_to(6), EEVEE._replace(cards=2), busy=1 / 6)
    assert machine.render() == [1, 2, 6]
    assert [*map(machine.rule.card_of, range(4))] == [0, 1, 0, 1]


def test_a_second_card_that_does_not_help_leaves_the_first_one_to_be_shared():
    machine = Machine(up_to(1), EEVEE._replace(cards=2), cores=2)
    assert machine.render() == [1, 2, 1, 2, 1]
    assert machine.rule.card_of(1) is None


@pytest.mark.parametrize(
    ("busy", "with_person", "alone"), [(0.125, 4, 8), (0.4, 1, 3), (None, 1, 4)]
)
def test_a_person_at_the_machine_keeps_half_of_the_card(busy, with_person, alone):
    machine = Machine(busy=busy)
    for is_in_use, count in [(True, with_person), (False, alone)] * 2:
        machine.rule.is_in_use = is_in_use
        assert machine.render()[-1] == count


def test_a_person_does_not_limit_blenders_that_use_no_card():
    machine = Machine(alone=CYCLES_ON_PROCESSOR, cores=4)
    machine.rule.is_in_use = True
    assert machine.render() == [1, 4]


def test_the_next_version_of_a_shot_skips_the_trials():
    machine = Machine(RTX_4060, cores=4)
    trials = machine.render()
    machine.begin("another shot's job", "another shot")
    assert machine.render() == trials
    machine.begin("the next version")
    assert machine.render() == [1, 2]


def test_a_shot_that_has_become_heavier_is_measured_anew():
    machine = Machine()
    machine.render()
    machine.alone, machine.busy = EEVEE._replace(seconds=9), 0.95
    machine.begin("the next version")
    assert machine.render() == [1]


def test_one_slow_trial_does_not_limit_a_shot_for_good():
    machine = Machine(up_to(1), cores=2)
    assert machine.render() == [1, 2, 1]
    machine.speed = float
    machine.begin("the next version")
    machine.render()
    machine.begin("the one after it")
    assert machine.render() == [1, 2]


def test_quick_probes_are_measured_apart_from_their_job():
    def series(**parameters):
        command = SimpleNamespace(parameters=parameters)
        return task_runner._series_of(SimpleNamespace(job="job", commands=[command]))

    assert series() == series() != series(probeSamples=8)
