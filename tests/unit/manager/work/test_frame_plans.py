"""What workers report decides which frames each of them gets."""

import asyncio

import pytest
from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.plan.runs import PATIENCE_S
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME
from tests.unit.rules.frames.test_batches import commands

FRAMES = 24
COSTLY = BlenderCosts(restart_s=2.0)


@pytest.fixture
async def workers(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> tuple[WorkerId, WorkerId]:
    monkeypatch.setattr("flamenco_p2p.manager.work.task_window.WINDOW", 5)
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    frames = (Task(commands=commands(f"{n}")) for n in range(1, FRAMES + 1))
    await farm.job(*frames, checkout=CHECKOUT)
    return await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)


async def does(
    farm: SmallFarm, worker: WorkerId, costs: BlenderCosts = UNSET, **more
) -> int | None:
    if (task := await farm.gets(worker)) is None:
        return None
    times = TaskTimes(rendering=1.0)
    update = TaskUpdate(task_status=TaskStatus.COMPLETED, times=times, costs=costs, **more)
    await farm.manager.dispatch.report(worker, task, update)
    return task.no


async def test_frames_stay_in_order_while_jumps_are_cheap(farm: SmallFarm, workers) -> None:
    cheap = BlenderCosts(left_out_s=0.02)
    done = [await does(farm, worker, cheap) for worker in workers * 3]
    assert done == [1, 2, 3, 4, 5, 6]


async def test_each_machine_gets_a_run_after_a_costly_jump(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    done = {anna: [await does(farm, anna)], berta: [await does(farm, berta, COSTLY)]}
    for worker in workers * 12:
        done[worker].append(await does(farm, worker))
    assert done[anna] == [1, *range(15, 25), None, None]
    assert done[berta] == [*range(2, 15)]


async def test_reserved_tasks_and_batches_continue_the_run(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    await does(farm, anna)
    await does(farm, berta, COSTLY)
    first = await farm.gets(anna)
    batch = await farm.manager.dispatch.reserve_next(anna, first, 3)
    assert [first.no, batch.task.no, *(one.frame for one in batch.batch)] == [15, 16, 17, 18]
    assert await does(farm, berta) == 3


async def test_a_waiting_worker_takes_over_the_run_of_one_that_has_left(
    farm: SmallFarm, workers, wait
) -> None:
    anna, berta = workers
    await does(farm, anna, BlenderCosts(left_out_s=1.0))  # so nobody can overtake it
    assert await farm.gets(berta) is None
    async with asyncio.TaskGroup() as group:
        asking = group.create_task(farm.manager.dispatch.long_poll(berta, wait_s=60))
        wait(round(PATIENCE_S))
        await farm.manager.frame_plans.check(0)
        async with asyncio.timeout(30):
            assert (await asking).task.no == 2


async def test_frames_that_a_batch_has_not_reached_come_before_the_reserved_one(
    farm: SmallFarm, workers
) -> None:
    (anna, berta), dispatch = workers, farm.manager.dispatch
    first = await farm.gets(anna)
    batch = await dispatch.reserve_next(anna, first, 4)
    await farm.completes(anna, first)
    assert await farm.gets(anna) == batch.task
    assert (await dispatch.reserve_next(anna, batch.task, 4)).task.no == 6
    costs = BlenderCosts(frame_s=0.1, interruption_s=20.0)
    update = TaskUpdate(task_status=TaskStatus.COMPLETED, costs=costs)
    await dispatch.report(anna, batch.task, update)
    assert (await farm.gets(berta)).no > 5
    assert [await does(farm, anna) for _ in range(3)] == [3, 4, 5]


async def test_a_returned_frame_waits_for_those_ahead_if_going_back_is_costly(
    farm: SmallFarm, workers
) -> None:
    anna, berta = workers
    await farm.gets(berta)
    await does(farm, anna, BlenderCosts(interruption_s=20.0))
    await farm.manager.worker_sessions.sign_off(berta, clock.fresh_request_id())
    assert [task.no for task in await farm.does_all(anna)] == [*range(3, FRAMES + 1), 1]
