"""However workers get and lose work, a task is given to one of them, and none is left behind."""

import asyncio
import os
from contextlib import suppress
from random import Random

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm.ids import AttemptId, WorkerId
from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.manager.work import claims
from flamenco_p2p.manager.work.claims import Claims
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_batches import interrupt, report
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME
from tests.unit.rules.frames.test_batches import commands

FRAMES = 40
SEEDS = range(150 if os.environ.get("LONG_TESTS") else 3)


def assert_exclusive(table: Claims) -> None:
    tasks = [task for claim in table for task in {claim.task, *claim.batch}]
    assert len(tasks) == len(set(tasks))


async def work_erratically(farm: SmallFarm, worker: WorkerId, random: Random) -> None:
    dispatch = farm.manager.dispatch
    offers: dict[AttemptId, Assignment] = {}
    for _ in range(8):
        if (given := await dispatch.long_poll(worker)) is None:
            continue
        ask = random.choice([dispatch.reserve_next, dispatch.reserve_next, dispatch.task_beside])
        if offer := await ask(worker, given.task, random.randint(1, 5)):
            offers[offer.attempt] = offer
        assert_exclusive(farm.manager.live_state.claims)
        if random.random() < 0.2:
            await farm.replica.propose(HandBackTasks(worker=worker, activity="silent"))
        with suppress(Conflict):
            if random.random() < 0.8:
                await report(farm, worker, offers.get(given.attempt, given), random.randint(0, 4))
        if random.random() < 0.15:
            await interrupt(farm, given.task.job, JobStatus.PAUSED)
            await interrupt(farm, given.task.job, JobStatus.QUEUED)
    await farm.manager.worker_sessions.sign_off(worker, clock.fresh_request_id())


async def work_with_interruptions(farm: SmallFarm, worker: WorkerId, random: Random) -> None:
    """Requests are cancelled halfway, reservations expire, and the manager is elected again."""
    table = farm.manager.live_state.claims
    for _ in range(10):
        request = farm.manager.dispatch.long_poll(worker)
        if (given := await maybe_cancelled(farm, request, random)) is None:
            continue
        dispatch = farm.manager.dispatch
        ask = random.choice([dispatch.reserve_next, dispatch.task_beside])
        await maybe_cancelled(farm, ask(worker, given.task, random.randint(1, 5)), random)
        if random.random() < 0.2:
            table.withdraw_reserved(worker)
        if random.random() < 0.1:
            await farm.management.stop_managing()
            await farm.management.start_managing()
        with suppress(Conflict):
            await report(farm, worker, given)
    await farm.manager.worker_sessions.sign_off(worker, clock.fresh_request_id())


async def maybe_cancelled(farm: SmallFarm, request, random: Random) -> Assignment | None:
    async with asyncio.TaskGroup() as group:
        running = group.create_task(request)
        if random.random() < 0.5:
            for _ in range(random.randint(1, 8)):
                await farm.reads.workers()  # about as long as a step of the request
            running.cancel()
    return None if running.cancelled() else running.result()


@pytest.mark.parametrize("work", [work_erratically, work_with_interruptions])
@pytest.mark.parametrize("seed", SEEDS)
async def test_no_task_is_held_twice_or_left_behind(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch, seed: int, work
) -> None:
    monkeypatch.setattr(claims, "REPORT_S", 3600)
    monkeypatch.setattr(claims, "RESERVED_S", 3600)
    frames = [Task(commands=commands(f"{n + 1}")) for n in range(FRAMES)]
    job = await farm.job(*frames, Task(type="misc"), checkout=CHECKOUT)  # so it stays unfinished
    workers = {name: await farm.worker(name, node=HOME) for name in ("anna", "berta", "carl")}
    async with asyncio.TaskGroup() as group:
        for name, worker in workers.items():
            group.create_task(work(farm, worker, Random(f"{name} {seed}")))
    await farm.does_all(await farm.worker("dora", node=HOME))
    assert (await farm.shown(job)).tally.done == FRAMES
    assert not list(farm.manager.live_state.claims)
