"""Load of programs that are not the farm's."""

import os
import subprocess
import sys
from collections.abc import Collection
from contextlib import nullcontext
from pathlib import Path
from types import SimpleNamespace

import psutil
import pytest

from flamenco_p2p import clock
from flamenco_p2p.presence import sensor
from flamenco_p2p.presence.sensor import (
    OtherLoad,
    Program,
    Sample,
    cores_by_program,
    is_high,
    waiting_cores,
)
from flamenco_p2p.system import hardware

NODE, BLENDER, TERMINAL, COMPILER, BUILD = 10, 11, 20, 21, 22


def other_cores(before: Sample, now: Sample, own: Collection[int]) -> float:
    return sum(cores_by_program(before, now, own).values())


def sample_of(at_s: float, **used_s: float) -> Sample:
    """Return a moment: the node renders, while somebody compiles."""
    parents = {"node": (NODE, 1), "blender": (BLENDER, NODE), "terminal": (TERMINAL, 1)}
    parents |= {"compiler": (COMPILER, BUILD), "build": (BUILD, TERMINAL)}
    named = ((*parents[name], used) for name, used in used_s.items())
    return Sample(at_s, {pid: Program(parent, used) for pid, parent, used in named})


def test_the_farms_own_programs_are_no_other_load() -> None:
    before = sample_of(0, node=5, blender=100, terminal=1)
    now = sample_of(10, node=6, blender=140, terminal=1)
    assert other_cores(before, now, {NODE}) == 0
    assert other_cores(before, now, ()) == pytest.approx(4.1)
    assert other_cores(before, now, {BLENDER}) == pytest.approx(0.1)


def test_short_programs_count_with_the_one_that_started_them() -> None:
    before = sample_of(0, terminal=1, build=10, compiler=3)
    now = sample_of(10, terminal=1, build=33)  # 3 s are from before
    assert other_cores(before, now, {NODE}) == pytest.approx(2)


def test_a_long_program_that_ends_is_no_load() -> None:
    before = sample_of(0, terminal=1, build=3600)
    assert other_cores(before, sample_of(10, terminal=3601), {NODE}) == 0


@pytest.mark.not_in_wine("it tells the caller's processor time for every process")
def test_the_load_of_real_programs_is_measured() -> None:
    busy = "import time\nwhile time.process_time() < 30: pass"
    with subprocess.Popen([sys.executable, "-c", busy]) as program:
        try:
            before = sensor.sample()
            while sensor.sample().programs[program.pid].used_s < 0.3:
                pass
            now = sensor.sample()
        finally:
            program.kill()
    all_programs = other_cores(before, now, ())
    others = other_cores(before, now, {program.pid})
    assert all_programs - others >= 0.2 / (now.at_s - before.at_s)
    assert other_cores(before, now, {os.getpid()}) <= others


def test_processes_are_only_compared_while_the_machine_is_busy(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    samples = iter([sample_of(20, terminal=1), sample_of(30, terminal=31)])
    busy_s = iter([100.0, 101.0, 131.0, 161.0, 162.0])
    moments_s = iter([0.0, 10.0, 20.0, 30.0, 40.0])
    monkeypatch.setattr(psutil, "cpu_times", lambda: SimpleNamespace(system=0.0, user=next(busy_s)))
    monkeypatch.setattr(clock, "steady_s", lambda: next(moments_s))
    monkeypatch.setattr(sensor, "sample", lambda: next(samples))
    load = OtherLoad()
    load._cores = 8
    assert [load._is_processor_busy({NODE}) for _ in range(5)] == [False, False, False, True, False]


@pytest.mark.parametrize(
    ("cores", "all_cores", "verdict"),
    [(1.0, 2, False), (1.9, 2, True), (1.0, 4, False), (2.0, 8, True), (2.0, 32, False)],
)
def test_upkeep_on_one_core_is_no_high_load(cores: float, all_cores: int, verdict: bool) -> None:
    assert is_high(cores, all_cores) is verdict


class Machine:
    """A machine whose load and time the test sets."""

    def __init__(self, patch: pytest.MonkeyPatch) -> None:
        self.now_s = 1000.0
        self.processor = self.graphics_card = False
        self.graphics_questions = 0
        patch.setattr(clock, "steady_s", lambda: self.now_s)
        patch.setattr(OtherLoad, "_is_processor_busy", lambda *_: self.processor)
        patch.setattr(sensor, "is_graphics_card_busy", self._ask_graphics_card)

    def _ask_graphics_card(self) -> bool:
        self.graphics_questions += 1
        return self.graphics_card


@pytest.fixture
def machine(monkeypatch: pytest.MonkeyPatch) -> Machine:
    return Machine(monkeypatch)


async def test_a_load_is_remembered_through_pauses(machine: Machine) -> None:
    load, machine.processor = OtherLoad(), True
    assert await load.is_high((), 60)
    machine.processor = False
    machine.now_s += sensor.REMEMBERED_S - 1
    assert await load.is_high((), 120)
    machine.now_s += 2
    assert not await load.is_high((), 122)


async def test_the_graphics_card_is_judged_while_the_farm_leaves_it(machine: Machine) -> None:
    load, machine.graphics_card = OtherLoad(), True
    assert not await load.is_high((BLENDER,), 60)
    assert await load.is_high((), 60)


async def test_an_idle_graphics_card_is_left_alone_when_nobody_has_been_here(
    machine: Machine,
) -> None:
    load = OtherLoad()
    for _ in range(1000):
        machine.now_s += 10
        assert not await load.is_high((), machine.now_s)
    assert machine.graphics_questions == 0


@pytest.mark.linux
def test_a_sleeping_graphics_card_is_not_woken(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sensor, "_DRIVERS", tmp_path)
    monkeypatch.setattr(hardware, "graphics_load", lambda: (97.0, 10.0))
    assert not sensor.is_graphics_card_busy()  # there is none
    status = tmp_path / "nvidia" / "0000:01:00.0" / "power" / "runtime_status"
    status.parent.mkdir(parents=True)
    for state, is_busy in (("suspended", False), ("active", True), ("unsupported", True)):
        status.write_text(f"{state}\n")
        assert sensor.is_graphics_card_busy() is is_busy


@pytest.mark.linux
def test_programs_that_share_a_core_wait_for_the_rest() -> None:
    """Two programs on one core want two; each has half of it."""
    busy = "import os\nos.sched_setaffinity(0, {0})\nwhile True: pass"
    programs = [subprocess.Popen([sys.executable, "-c", busy]) for _ in range(2)]
    try:
        while sensor._waited_s([one.pid for one in programs]) < 0.3:
            pass
        assert waiting_cores([one.pid for one in programs]) > 0.5
    finally:
        for one in programs:
            one.kill()
            one.wait()


def test_a_render_that_gets_half_of_two_cores_needs_the_machine(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    samples = iter([sample_of(10, terminal=1), sample_of(20, terminal=11)])
    monkeypatch.setattr(psutil, "cpu_times", lambda: SimpleNamespace(system=0.0, user=next(busy_s)))
    monkeypatch.setattr(clock, "steady_s", lambda: next(moments_s))
    monkeypatch.setattr(sensor, "sample", lambda: next(samples))
    monkeypatch.setattr(sensor, "waiting_cores", lambda pids: len(pids) * 1.0)
    busy_s, moments_s = iter([0.0, 20.0, 40.0]), iter([0.0, 10.0, 20.0])
    load = OtherLoad()
    load._cores = 2
    assert [load._is_processor_busy({NODE}) for _ in range(3)] == [False, False, True]


def test_idle_time_and_metals_compiler_are_no_other_load(monkeypatch: pytest.MonkeyPatch) -> None:
    names = {0: "System Idle Process", 7: "MTLCompilerService", COMPILER: "clang"}
    times = SimpleNamespace(user=1.0, system=2.0)
    processes = [
        SimpleNamespace(
            pid=pid, name=name.__str__, ppid=lambda: 1, cpu_times=lambda: times, oneshot=nullcontext
        )
        for pid, name in names.items()
    ]
    with monkeypatch.context() as patch:
        patch.setattr(psutil, "process_iter", lambda: processes)
        patch.setattr(sys, "platform", "darwin")
        assert sensor.sample().programs == {COMPILER: Program(1, 3.0)}
