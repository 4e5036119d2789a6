"""A worker learns its next task before the present one has ended."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.manager.work import claims
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once

LONG_S = 30.0
HOME = NodeId(b"h" * 16)
CHECKOUT = Checkout(
    manifest=Blob("ab" * 32, 24), files=1, size_bytes=9, submitting_node=HOME, folder_id="x"
)


@pytest.fixture(autouse=True)
def _files_are_available(farm: SmallFarm) -> None:
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())


async def test_a_reserved_task_is_given_to_its_worker_only(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task(), Task(), checkout=CHECKOUT)
    anna, berta = await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)
    dispatch = farm.manager.dispatch
    first = await farm.gets(anna)
    assert first is not None
    reserved = await dispatch.reserve_next(anna, first)
    assert reserved is not None
    assert reserved.task == TaskKey(job, 2)
    assert await farm.gets(berta) == TaskKey(job, 3)
    await farm.completes(anna, first)
    assert await dispatch.long_poll(anna) == reserved


@pytest.mark.parametrize(
    ("machines", "left", "is_early", "is_reserved"),
    [(2, 1, True, False), (3, 4, True, False), (3, 5, True, True), (2, 1, False, True),
     (1, 1, True, True)],
)  # fmt: skip
async def test_the_last_frames_go_to_the_machines_that_are_free_first(
    farm: SmallFarm, machines: int, left: int, is_early: bool, is_reserved: bool
) -> None:
    await farm.job(*[Task()] * (machines + left), checkout=CHECKOUT)
    for number in range(machines):
        worker = await farm.worker(f"machine-{number}", node=HOME)
        present = await farm.gets(worker)
    reserved = await farm.manager.dispatch.reserve_next(worker, present, is_early=is_early)
    assert (reserved is not None) == is_reserved


async def test_frames_that_others_have_reserved_are_not_left(farm: SmallFarm) -> None:
    job = await farm.job(*[Task()] * 5, checkout=CHECKOUT)
    anna, berta = await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)
    first, second = await farm.gets(anna), await farm.gets(berta)
    assert await farm.manager.dispatch.reserve_next(anna, first, is_early=True)
    assert not await farm.manager.dispatch.reserve_next(berta, second, is_early=True)
    await farm.completes(berta, second)
    assert await farm.gets(berta) == TaskKey(job, 4)


async def test_repeated_requests_reserve_the_same_attempt(farm: SmallFarm) -> None:
    await farm.job(*[Task()] * 4, checkout=CHECKOUT)
    anna = await farm.worker("anna", node=HOME)
    first = await farm.gets(anna)
    assert first is not None
    dispatch = farm.manager.dispatch
    answers = await all_at_once(*(dispatch.reserve_next(anna, first) for _ in range(3)))
    assert answers == [answers[0]] * 3
    given = []
    while first is not None:
        given.append(first.no)
        await farm.completes(anna, first)
        first = await farm.gets(anna)
    assert sorted(given) == [1, 2, 3, 4]


async def test_a_reservation_ends_when_the_worker_does_not_come(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(claims, "RESERVED_S", 0.01)
    job = await farm.job(Task(), Task(), checkout=CHECKOUT)
    anna, berta = await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)
    first = await farm.gets(anna)
    assert first is not None
    assert await farm.manager.dispatch.reserve_next(anna, first) is not None
    given = await farm.manager.dispatch.long_poll(berta, LONG_S)
    assert isinstance(given, Assignment)
    assert given.task == TaskKey(job, 2)


async def test_no_task_is_reserved_without_a_present_one_or_without_own_folders(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), Task())
    anna = await farm.worker("anna", node=HOME)
    assert await farm.manager.dispatch.reserve_next(anna, TaskKey(job, 1)) is None
    first = await farm.gets(anna)
    assert first is not None
    assert await farm.manager.dispatch.reserve_next(anna, first) is None
    await farm.completes(anna, first)
    assert await farm.gets(anna) == TaskKey(job, 2)


async def test_a_reservation_lasts_while_the_worker_renews_it(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(claims, "RESERVED_S", 0.3)
    job = await farm.job(Task(), Task(), checkout=CHECKOUT)
    anna, berta = await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)
    dispatch = farm.manager.dispatch
    first = await farm.gets(anna)
    assert first is not None
    async with asyncio.TaskGroup() as group:
        waiting = group.create_task(dispatch.long_poll(berta, 1.0))
        while not waiting.done():
            reserved = await dispatch.reserve_next(anna, first)
            assert reserved is not None
            assert reserved.task == TaskKey(job, 2)
            await asyncio.sleep(0.02)
    assert waiting.result() is None


@pytest.mark.parametrize("is_changed", [False, True])
async def test_a_frame_of_a_reserved_task_counts_after_a_pause_unless_the_job_was_changed(
    farm: SmallFarm, is_changed: bool
) -> None:
    job = await farm.job(Task(), Task(), Task(), checkout=CHECKOUT)
    anna, dispatch = await farm.worker("anna", node=HOME), farm.manager.dispatch
    first = await farm.gets(anna)
    reserved = await dispatch.reserve_next(anna, first)
    await farm.completes(anna, first)
    await farm.manager.job_control.set_job_status(
        job, JobStatus.PAUSED, "", clock.fresh_request_id()
    )
    if is_changed:
        await farm.manager.job_control.set_overrides(job, {"samples": 1}, clock.fresh_request_id())
    async with asyncio.timeout(LONG_S):
        assert await dispatch.long_poll(anna, 3600) is None, "so that the worker ends that task"
    epoch = await farm.manager.task_updates._reserved_epoch(anna, reserved.task, reserved.attempt)
    assert epoch == (0 if is_changed else reserved.epoch)
    assert not await farm.manager.task_updates._reserved_epoch(
        anna, TaskKey(job, 3), reserved.attempt
    )


async def test_no_frame_of_another_job_gets_between_the_last_frame_and_its_video(
    farm: SmallFarm,
) -> None:
    urgent = await farm.job(Task(), Task(after=[1]), checkout=CHECKOUT, priority=90)
    await farm.job(Task(), checkout=CHECKOUT)
    anna = await farm.worker("anna", node=HOME)
    frame = await farm.gets(anna)
    assert await farm.manager.dispatch.reserve_next(anna, frame) is None
    await farm.completes(anna, frame)
    assert await farm.gets(anna) == TaskKey(urgent, 2)
