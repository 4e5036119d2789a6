"""A worker with real programs gives way to the person at its machine."""

import asyncio
import math
import sys
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import psutil
import pytest

from flamenco_p2p.farm.workers import UseSetting
from flamenco_p2p.rules.workers.machine_use import Presence
from flamenco_p2p.worker.giving_way import UseSettings
from flamenco_p2p.worker.loop import WorkerLoop
from flamenco_p2p.worker.options import WorkerOptions
from tests.unit.worker.fake_manager import FakeManager, serve_fake_manager
from tests.unit.worker.test_loop import PROGRAMS, at_work

pytestmark = pytest.mark.on_windows

NOBODY, SOMEBODY = Presence(idle_s=math.inf), Presence(idle_s=0.0)


class Person:
    """Stands for the system's readers, which have tests of their own."""

    def __init__(self) -> None:
        self.presence = NOBODY

    async def look(self, own_pids: Collection[int]) -> Presence:
        return self.presence


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


def worker(farm: FakeManager, folder: Path, person: Person) -> WorkerLoop:
    options = WorkerOptions(
        client_url=farm.url, folder=folder, name="anna", software="1", programs=PROGRAMS,
        sensor=person, person="anna@desktop",
    )  # fmt: skip
    return WorkerLoop(options)


@asynccontextmanager
async def in_an_office(farm: FakeManager, folder: Path) -> AsyncIterator[tuple[WorkerLoop, Person]]:
    """Let a worker run at a machine that nobody uses yet."""
    person = Person()
    loop = worker(farm, folder / "worker", person)
    async with at_work(loop):
        yield loop, person


def spin(count_file: Path) -> dict[str, Any]:
    """A command that uses the processor and leaves signs of life in a file."""
    script = f"with open({str(count_file)!r}, 'ab', 0) as file:\n while True: file.write(b'.')"
    parameters = {"exe": sys.executable, "args": ["-Sc", script]}
    return {"name": "exec", "parameters": parameters, "total_step_count": 0}


async def wait_until_it_runs(loop: WorkerLoop) -> psutil.Process:
    async with asyncio.timeout(30):
        while not (pids := loop._runner._children.pids()):  # noqa: ASYNC110 -- another process
            await asyncio.sleep(0.01)
    return psutil.Process(pids[0])


async def is_stopped(program: psutil.Process) -> bool:
    """Return whether a program that was told to stop has done so, which takes a moment."""
    for _ in range(1000):
        if program.status() == psutil.STATUS_STOPPED:
            return True
        await asyncio.sleep(0.01)
    return False


async def next_report(farm: FakeManager, **expected: object) -> dict[str, Any]:
    while True:
        report = await farm.next_call("availability")
        if all(report[key] == value for key, value in expected.items()):
            return dict(report)


async def comes(loop: WorkerLoop, person: Person, presence: Presence = SOMEBODY) -> None:
    person.presence = presence
    await loop.giving_way.look()


@pytest.mark.not_in_wine("it does not tell that a process is suspended")
async def test_somebody_elses_task_is_suspended_and_goes_on_when_the_person_leaves(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, person):
        farm.assign_task(spin(tmp_path / "count"), is_own=False)
        program = await wait_until_it_runs(loop)
        await comes(loop, person)
        assert await is_stopped(program)
        assert not loop._runner._keep_awake._needed.is_set()  # the machine may sleep
        report = await next_report(farm, takes="own")
        assert report["reason"] == "in use"
        assert report["person"] == "anna@desktop"
        await comes(loop, person, NOBODY)
        assert loop._runner._keep_awake._needed.is_set()
        assert program.status() != psutil.STATUS_STOPPED
        assert (await next_report(farm, takes="everything"))["held"] == []
        assert farm.statuses() == ["active"]


async def test_its_own_persons_task_goes_on_with_the_lowest_priority(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, person):
        farm.assign_task(spin(tmp_path / "count"))
        program = await wait_until_it_runs(loop)
        before = program.nice()
        await comes(loop, person)
        assert program.status() != psutil.STATUS_STOPPED
        assert before != program.nice() == getattr(psutil, "IDLE_PRIORITY_CLASS", 19)


async def test_a_task_that_may_use_a_graphics_card_is_returned_to_the_farm(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, person):
        farm.assign_task(spin(tmp_path / "count"), is_own=False, device={"gpu": True})
        program = await wait_until_it_runs(loop)
        await comes(loop, person)
        update = await farm.next_update(taskStatus="queued")
        assert update["activity"] == "Its machine is in use"
        assert not program.is_running()
        farm.assign_task(spin(tmp_path / "count"))
        assert (await wait_until_it_runs(loop)).status() != psutil.STATUS_STOPPED


async def test_a_machine_that_shall_never_render_returns_every_task(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, _):
        farm.assign_task(spin(tmp_path / "count"))
        await wait_until_it_runs(loop)
        loop.giving_way.settings = UseSettings(use=UseSetting.NEVER)
        loop.giving_way.look_soon()
        update = await farm.next_update(taskStatus="queued")
        assert update["activity"] == "Its machine is set to never render"


@pytest.mark.not_in_wine("it does not tell that a process is suspended")
async def test_a_task_that_arrives_just_after_the_person_is_suspended_at_once(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, person):
        await next_report(farm, takes="everything")
        await comes(loop, person)
        farm.assign_task(spin(tmp_path / "count"), is_own=False)
        program = await wait_until_it_runs(loop)
        assert await is_stopped(program)


async def test_a_suspended_task_ends_when_the_farm_gives_it_to_another_machine(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, person):
        farm.assign_task(spin(tmp_path / "count"), is_own=False)
        program = await wait_until_it_runs(loop)
        await comes(loop, person)
        farm.answers["may-i-run"].put_nowait((200, {"mayKeepRunning": False}))
        async with asyncio.timeout(30):
            while program.is_running():  # noqa: ASYNC110 -- another process
                await asyncio.sleep(0.01)


@pytest.mark.not_in_wine("it does not tell that a process is suspended")
async def test_a_person_does_not_wait_until_the_farm_answers(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with in_an_office(farm, tmp_path) as (loop, person):
        farm.assign_task(spin(tmp_path / "count"), is_own=False)
        program = await wait_until_it_runs(loop)
        farm.silent.add("availability")
        async with asyncio.timeout(10):
            await comes(loop, person)
            await next_report(farm, takes="own")
            await comes(loop, person, NOBODY)
            await comes(loop, person)
        assert await is_stopped(program)
