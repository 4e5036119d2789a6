"""A worker that reports a costly jump makes the manager give out frames in segments."""

from __future__ import annotations

import asyncio

import pytest
from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import JumpCost
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME
from tests.unit.rules.frames.test_batches import commands

FRAMES = 24
COSTLY = JumpCost(frame_s=0.0, restart_s=2.0)


@pytest.fixture
async def workers(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> tuple[WorkerId, WorkerId]:
    monkeypatch.setattr("flamenco_p2p.manager.work.task_queue.WINDOW", 5)
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    frames = (Task(commands=commands(f"{n}")) for n in range(1, FRAMES + 1))
    await farm.job(*frames, checkout=CHECKOUT)
    return await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)


async def does(farm: SmallFarm, worker: WorkerId, jump: JumpCost | None = None) -> int | None:
    if (task := await farm.gets(worker)) is None:
        return None
    times = TaskTimes(rendering=1.0)
    update = TaskUpdate(task_status=TaskStatus.COMPLETED, times=times, jump=jump or UNSET)
    await farm.manager.dispatch.report(worker, task, update)
    return task.no


async def test_frames_stay_in_order_while_jumps_are_cheap(farm: SmallFarm, workers) -> None:
    cheap = JumpCost(frame_s=0.02, restart_s=0.0)
    done = [await does(farm, worker, cheap) for worker in workers * 3]
    assert done == [1, 2, 3, 4, 5, 6]


async def test_each_machine_gets_a_segment_after_a_costly_jump(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    done = {anna: [await does(farm, anna)], berta: [await does(farm, berta, COSTLY)]}
    for worker in workers * 12:
        done[worker].append(await does(farm, worker))
    assert done[anna] == [1, *range(14, 25), None]
    assert done[berta] == [*range(2, 14), None]


async def test_reserved_tasks_and_batches_continue_the_segment(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    await does(farm, anna)
    await does(farm, berta, COSTLY)
    first = await farm.gets(anna)
    batch = await farm.manager.dispatch.reserve_next(anna, first, 3)
    assert [first.no, batch.task.no, *(one.frame for one in batch.batch)] == [14, 15, 16, 17]
    assert await does(farm, berta) == 3


async def test_a_waiting_worker_takes_over_the_segment_of_one_that_has_left(
    farm: SmallFarm, workers
) -> None:
    anna, berta = workers
    await does(farm, anna, JumpCost(frame_s=1.0, restart_s=0.0))  # so nobody can overtake it
    assert await farm.gets(berta) is None
    async with asyncio.TaskGroup() as group:
        asking = group.create_task(farm.manager.dispatch.long_poll(berta, wait_s=60))
        for _ in range(2):
            await farm.manager.frame_segments.check(0)
        async with asyncio.timeout(30):
            assert (await asking).task.no == 2
