"""Machines get neighbouring slices of an image, and those of a lost one go to others."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.work import claims, images
from flamenco_p2p.wire.tasks import BatchResult, TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME, LONG_S
from tests.unit.rules.frames.test_image_slices import SLICES, commands


@pytest.fixture
async def anna(farm: SmallFarm):
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    slices = [Task(commands=commands(at)) for at in range(SLICES)]
    await farm.job(
        *slices, Task(after=range(1, SLICES + 1)), checkout=CHECKOUT, type="render-image"
    )
    return await farm.worker("anna", node=HOME)


async def render(farm: SmallFarm, worker) -> list[int]:
    """Let a worker complete a range, which makes no file; return its tasks."""
    task = await farm.manager.dispatch.long_poll(worker)
    others = tuple(
        BatchResult(
            task=one.task, attempt=format_id(one.attempt), epoch=one.epoch, activity="", files=()
        )
        for one in task.batch
    )
    update = TaskUpdate(
        task_status=TaskStatus.COMPLETED, attempt=format_id(task.attempt), batch=others
    )
    await farm.manager.dispatch.report(worker, task.task, update)
    return [task.task.no, *(one.task for one in others)]


async def test_ranges_grow_until_each_slice_is_done_once(farm: SmallFarm, anna) -> None:
    ranges = [await render(farm, anna)]
    while ranges[-1] != [SLICES + 1]:
        ranges.append(await render(farm, anna))
    assert [no for one in ranges for no in one] == [*range(1, SLICES + 2)]
    assert len(ranges[0]) == 1 < len(ranges[1])


async def test_a_returned_range_goes_to_another_machine(farm: SmallFarm, anna, monkeypatch) -> None:
    monkeypatch.setattr(claims, "REPORT_S", 0)
    monkeypatch.setattr(images, "PATIENCE_S", 0.01)
    berta = await farm.worker("berta", node=HOME)
    await render(farm, anna)
    lost = await farm.manager.dispatch.long_poll(anna)
    assert lost.batch
    await farm.manager.dispatch.report(anna, lost.task, TaskUpdate(task_status=TaskStatus.QUEUED))
    done = []
    while SLICES + 1 not in done:
        assert await farm.manager.dispatch.long_poll(berta, LONG_S) is not None
        done += await render(farm, berta)
    assert sorted(done) == [*range(2, SLICES + 2)]


async def test_a_range_whose_answer_was_lost_is_not_timed_by_its_first_slice(
    farm: SmallFarm, anna, monkeypatch
) -> None:
    await render(farm, anna)
    assert (await farm.manager.dispatch.long_poll(anna)).batch
    timed = []
    monkeypatch.setattr(images.rules, "add_range", lambda _, slices, __: timed.append(slices))
    assert await render(farm, anna) == [2]
    assert not timed
