"""A set of jobs causes one notification."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from pathlib import Path

import pytest
from aiohttp import web

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.jobs import ConditionsChange, JobDependency, SetMember
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState
from flamenco_p2p.rules.jobs import job_sets
from tests.unit.integrations.notifying_node import until
from tests.unit.integrations.test_chat import Room, managing, reported_jobs
from tests.unit.loopback import served
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

SET = "5e700000-0000-4000-8000-000000000001"


@dataclass
class Studio:
    farm: SmallFarm
    room: Room

    async def submits(self, size: int, *variants: str) -> list[JobId]:
        members = [
            SetMember(id=SET, name="chair", size=size, labels={"variant": one}) for one in variants
        ]
        return [
            await self.farm.job(Task(), name=one.labels["variant"], in_set=one) for one in members
        ]

    async def ends(self, *jobs: JobId, outcome=AttemptOutcome.COMPLETED) -> None:
        for job in jobs:
            end = jd.SetTaskOutcome(job=job, task=1, epoch=1, outcome=outcome, activity="it broke")
            await self.farm.replica.propose(end)

    async def news(self) -> list[str]:
        """Return all lines up to the message about a job that ends now."""
        await self.ends(await self.farm.job(Task(), name="marker"))
        lines: list[str] = []
        while not any("marker" in line for line in lines):
            lines += (await self.room.messages.get()).splitlines()
        return [line for line in lines if "marker" not in line]


@pytest.fixture
async def studio(tmp_path: Path) -> AsyncIterator[Studio]:
    room, app = Room(), web.Application()
    app.router.add_post("/hook", room.receive)
    async with small_farm(tmp_path) as farm, served(app) as url:
        await farm.set(**{"chat.webhook": f"{url}/hook"})
        async with managing(farm):
            await room.messages.get()
            await until(lambda: farm.manager.settings.stored("chat.told") is not None)
        yield Studio(farm, room)


async def test_sixty_jobs_are_reported_once_though_the_first_ends_before_the_others_arrive(studio):
    async with managing(studio.farm):
        await studio.ends(*await studio.submits(60, "first"))
        assert await studio.news() == []
        *others, last = await studio.submits(60, *map(str, range(59)))
        await studio.ends(*others)
        assert await studio.news() == []
        await until(lambda: reported_jobs(studio.farm) == 61)
    async with managing(studio.farm):  # the next manager
        await studio.ends(last)
        (line,) = await studio.news()
        assert line.startswith("The farm finished the set “chair” (60 done)")
        assert line.endswith(f"http://anna/jobs/{SET}")
        await studio.farm.replica.propose(jd.SetDeleted(job=last, deleted=True))
        assert await studio.news() == []


async def test_failures_are_reported_with_the_set_and_so_is_a_second_try(studio):
    async with managing(studio.farm):
        red, blue, after_red = await studio.submits(3, "red", "blue", "after red")
        waits = ConditionsChange(after=(JobDependency(red),))
        await studio.farm.replica.propose(jd.SetConditions(job=after_red, change=waits))
        await studio.ends(red, outcome=AttemptOutcome.FAILED)
        assert await studio.news() == []
        await studio.ends(blue)
        (line,) = await studio.news()
        assert "could not finish the set “chair” (1 done, 1 failed, 1 waiting). “red”: " in line
        assert "it broke" in line.lower()
        await studio.farm.replica.propose(jd.RequeueJob(job=red, epoch=2, activity=""))
        await studio.ends(after_red)
        await studio.farm.does_all(await studio.farm.worker())
        (line,) = await studio.news()
        assert "finished the set “chair” (3 done)" in line


async def test_missing_jobs_are_not_expected_for_ever(studio, monkeypatch):
    async with managing(studio.farm):
        await studio.ends(*await studio.submits(3, "red", "blue"))
        assert await studio.news() == []
        monkeypatch.setattr(job_sets, "ARRIVAL_MS", 1)
        (line,) = await studio.news()
        assert "finished a part of the set “chair” (2 done, 1 missing)." in line
        assert await studio.news() == []


async def test_approval_is_asked_for_once(studio):
    async with managing(studio.farm):
        for job in await studio.submits(2, "red", "blue"):
            assert await studio.news() == []
            await studio.farm.replica.propose(
                jd.SetDesiredState(
                    job=job, desired=DesiredState.PAUSED, activity="", cause=Cause.TEST_FRAMES
                )
            )
        (line,) = await studio.news()
        assert "approval of the test frames of the set “chair” (2 to approve)" in line
