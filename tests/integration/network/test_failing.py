"""Machines die, sleep and lose their connection while jobs run; no acknowledged change is lost."""

import time
from collections.abc import Callable

import pytest

from tests.integration.network.lab.load import Load
from tests.integration.network.lab.machine import Machine
from tests.integration.network.lab.studio import Studio

StudioFactory = Callable[..., Studio]


def victim(studio: Studio, which: str) -> Machine:
    manager = studio.manager()
    return manager if which == "manager" else studio.others(manager)[0]


@pytest.mark.parametrize("which", ["manager", pytest.param("follower", marks=pytest.mark.long)])
def test_one_of_two_machines_is_killed_and_returns(make_studio: StudioFactory, which: str) -> None:
    studio = make_studio(2)
    studio.start()
    studio.wait_voters(2)
    with Load(studio) as load:
        load.wait_progress()
        dead = victim(studio, which)
        dead.kill()
        load.wait_progress()
        dead.start()
        load.settle()


@pytest.mark.parametrize("kills", [3, pytest.param(12, marks=pytest.mark.long)])
def test_each_of_three_machines_is_killed_in_turn_and_returns(
    make_studio: StudioFactory, kills: int
) -> None:
    studio = make_studio(3)
    studio.start()
    studio.wait_voters(3)
    with Load(studio) as load:
        for turn in range(kills):
            dead = studio.machines[turn % 3]
            load.wait_progress()
            dead.kill()
            load.wait_progress()
            dead.start()
            studio.wait_one_farm()
        load.settle()


@pytest.mark.parametrize(
    ("size", "which", "for_s"),
    [
        (2, "manager", 0),
        *(pytest.param(3, which, 20, marks=pytest.mark.long) for which in ("manager", "follower")),
    ],
)
def test_a_machine_sleeps_and_wakes(
    make_studio: StudioFactory, size: int, which: str, for_s: float
) -> None:
    studio = make_studio(size)
    studio.start()
    with Load(studio) as load:
        load.wait_progress()
        asleep = victim(studio, which)
        since_s = time.monotonic()
        asleep.pause()
        load.wait_progress()
        while time.monotonic() < since_s + for_s:
            load.wait_progress()
        asleep.resume()
        load.settle()


def test_the_last_running_machine_continues(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    studio.start()
    with Load(studio) as load:
        for machine in studio.machines[:2]:
            load.wait_progress()
            machine.stop()
        load.wait_progress()
        for machine in studio.machines[:2]:
            machine.start()
        load.settle()


# --- network faults


@pytest.mark.parametrize(
    ("left", "right"),
    [
        ([0], [1]),
        pytest.param([0], [1, 2], marks=pytest.mark.long),
        pytest.param([0, 1], [2, 3, 4], marks=pytest.mark.long),
    ],
)
def test_both_sides_of_a_partition_continue_and_merge(
    make_studio: StudioFactory, left: list[int], right: list[int]
) -> None:
    studio = make_studio(len(left) + len(right))
    studio.start()
    sides = [[studio.machines[number] for number in side] for side in (left, right)]
    with Load(studio, sides[0]) as here, Load(studio, sides[1], seed=1) as there:
        for load in (here, there):
            load.wait_progress()
        studio.lan.partition(left, right)
        for load in (here, there):
            load.wait_progress()
        studio.lan.heal()
        for load in (here, there):
            load.rest()
        for load in (here, there):
            load.settle()


def test_the_manager_is_isolated_and_returns(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    studio.start()
    studio.wait_voters(3)
    manager = studio.manager()
    with Load(studio, studio.others(manager)) as load:
        load.wait_progress()
        studio.lan.isolate(manager.number)
        load.wait_progress()
        studio.lan.heal()
        load.settle()


@pytest.mark.parametrize("deaf", ["manager", pytest.param("follower", marks=pytest.mark.long)])
def test_a_machine_that_sends_but_receives_nothing_does_not_stop_the_others(
    make_studio: StudioFactory, deaf: str
) -> None:
    studio = make_studio(3)
    studio.start()
    one = victim(studio, deaf)
    with Load(studio, studio.others(one)) as load:
        load.wait_progress()
        for other in studio.others(one):
            studio.lan.cut(other.number, one.number, one_way=True)
        load.wait_progress()
        studio.lan.heal()
        load.settle()


@pytest.mark.long
def test_a_cable_is_unplugged_and_plugged_in_again(make_studio: StudioFactory) -> None:
    studio = make_studio(3)
    studio.start()
    manager = studio.manager()
    with Load(studio, studio.others(manager)) as load:
        load.wait_progress()
        studio.lan.link(manager.number, up=False)
        load.wait_progress()
        studio.lan.link(manager.number, up=True)
        load.settle()


@pytest.mark.parametrize(
    "fault", [{"loss": 0.2}, {"delay_s": 0.2, "jitter_s": 0.05}], ids=["lossy", "slow"]
)
def test_a_bad_network_slows_the_farm_and_loses_nothing(
    make_studio: StudioFactory, fault: dict[str, float]
) -> None:
    studio = make_studio(3, kind="switch")
    studio.start()
    with Load(studio) as load:
        load.wait_progress()
        studio.lan.worsen(**fault)
        for _ in range(3):
            load.wait_progress()
        studio.lan.heal()
        load.settle()
