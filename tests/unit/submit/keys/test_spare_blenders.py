"""A Blender that was started ahead serves one request of its kind, and never stays for good."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest

from flamenco_p2p.submit.keys import spare_blenders
from flamenco_p2p.submit.keys.spare_blenders import Launch, SpareBlenders, StartedBlender

USUAL = Launch(["blender", "-y"], {})


class Machine:
    def __init__(self) -> None:
        self.spares = SpareBlenders()
        self.processes: dict[str, SimpleNamespace] = {}

    @asynccontextmanager
    async def running(self, name: str) -> AsyncIterator[StartedBlender]:
        self.processes[name] = SimpleNamespace(returncode=None)
        try:
            yield StartedBlender(self.processes[name], Path(name), 0.0)
        finally:
            del self.processes[name]

    async def start_spare(self) -> asyncio.Task[None]:
        keeping = asyncio.create_task(self.spares.keep(USUAL, self.running("spare")))
        await asyncio.sleep(0)
        return keeping

    async def name_of_taken(self, launch: Launch) -> str:
        async with self.spares.take(launch, self.running("new")) as blender:
            return blender.folder.name


async def test_a_spare_runs_until_its_one_request_is_over() -> None:
    machine = Machine()
    keeping = await machine.start_spare()
    async with machine.spares.take(USUAL, machine.running("new")):
        assert await machine.name_of_taken(USUAL) == "new"
        await keeping
        assert [*machine.processes] == ["spare"]
    assert not machine.processes


@pytest.mark.parametrize(
    ("launch", "status"),
    [(Launch(["blender"], {}), None), (Launch(USUAL.argv, {"OCIO": "own"}), None), (USUAL, 1)],
)
async def test_an_unfit_spare_is_passed_over(launch: Launch, status: int | None) -> None:
    machine = Machine()
    keeping = await machine.start_spare()
    machine.processes["spare"].returncode = status
    assert await machine.name_of_taken(launch) == "new"
    machine.spares.dismiss()
    await asyncio.sleep(0)
    assert keeping.done()
    assert not machine.processes


async def test_a_spare_ends_if_no_submission_follows(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(spare_blenders, "LONGEST_WAIT_S", 0.02)
    machine = Machine()
    await (await machine.start_spare())
    assert not machine.processes
