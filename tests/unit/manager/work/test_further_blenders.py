"""A machine's further Blenders share a job's frames, and delay no job while they start."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.job_reports import BlenderCosts
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.plan.runs import BlenderId, Reason
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.work.test_batches import FRAMES, workers  # noqa: F401 -- a fixture


@pytest.fixture
def anna(workers):  # noqa: F811
    return workers[0]


@pytest.fixture
def now(monkeypatch):
    """Return a list whose only item is the manager's time."""
    now_s = [clock.steady_s()]
    monkeypatch.setattr(clock, "steady_s", lambda: now_s[0])
    return now_s


async def renders(farm, worker, task, *, frame_s=1.0, start_s=3.0):
    update = TaskUpdate(
        task_status=TaskStatus.COMPLETED,
        times=TaskTimes(rendering=frame_s),
        costs=BlenderCosts(frame_s=frame_s, starting_s=start_s),
    )
    await farm.manager.dispatch.report(worker, task, update)


async def begin_cold(farm, worker, **costs):
    first = await farm.gets(worker)
    await renders(farm, worker, first, **costs)
    return await farm.manager.dispatch.task_beside(worker, first, 10, is_cold=True)


async def render_the_rest(farm, worker, cold, **costs):
    for _ in range(FRAMES - 2):
        task = await farm.manager.dispatch.long_poll(worker, running={cold.task})
        assert task.task != cold.task
        await renders(farm, worker, task.task, **costs)


async def test_a_cold_blender_gets_one_frame_and_a_warm_one_a_batch(farm, anna):
    cold = await begin_cold(farm, anna)
    assert not cold.batch
    await renders(farm, anna, cold.task)
    assert (await farm.manager.dispatch.task_beside(anna, cold.task, 10)).batch


async def test_no_blender_starts_for_a_job_that_would_end_during_its_start(farm, anna):
    assert await begin_cold(farm, anna, start_s=FRAMES) is None


async def test_the_warm_blender_takes_the_last_frame_from_a_cold_one(farm, anna, now):
    cold = await begin_cold(farm, anna)
    await render_the_rest(farm, anna, cold)
    again = await farm.manager.dispatch.long_poll(anna, running={cold.task})
    assert (again.task, again.attempt) == (cold.task, cold.attempt)
    assert await farm.manager.dispatch.long_poll(anna, running={cold.task}) is None


async def test_a_cold_blender_keeps_a_long_frame_until_it_is_overdue(farm, anna, now):
    cold = await begin_cold(farm, anna, frame_s=60)
    await render_the_rest(farm, anna, cold, frame_s=60)
    now[0] += 30
    assert await farm.manager.dispatch.long_poll(anna, running={cold.task}) is None
    waiting = asyncio.create_task(farm.manager.dispatch.long_poll(anna, 999, running={cold.task}))
    await asyncio.sleep(1)
    now[0] += 100
    await farm.manager.frame_plans.check(0)
    assert (await asyncio.wait_for(waiting, 60)).task == cold.task


async def test_all_blenders_of_a_machine_may_ask_at_the_same_moment(farm, anna):
    first, dispatch = await farm.gets(anna), farm.manager.dispatch
    asking = [dispatch.task_beside(anna, first, slot=slot) for slot in range(1, 6)]
    assert len({one.task for one in await asyncio.gather(*asking)}) == 5


async def test_batches_shrink_with_the_number_of_a_machines_blenders(farm, anna):
    first, dispatch = await farm.gets(anna), farm.manager.dispatch
    for slot in range(1, 7):
        await dispatch.task_beside(anna, first, slot=slot, is_cold=True)
    assert not (await dispatch.reserve_next(anna, first, 8)).batch


async def test_a_waiting_request_does_not_get_a_task_that_has_begun_beside_since(farm, anna):
    dispatch = farm.manager.dispatch
    first = await farm.gets(anna)
    await renders(farm, anna, first, start_s=0)
    await dispatch.task_beside(anna, first)
    owned = farm.manager.ready_tasks.queue_of(first.job).frames
    owned.own(BlenderId(anna, 1), Reason.CHECK, [*owned.pool], clock.steady_s())
    running = {one.task for one in farm.manager.live_state.claims.leases_of(anna)}
    waiting = asyncio.create_task(dispatch.long_poll(anna, 1, running=running))
    await asyncio.sleep(0.5)
    assert await dispatch.task_beside(anna, first) is not None
    farm.manager.dispatch._wake_ups.wake(anna)
    assert await waiting is None
