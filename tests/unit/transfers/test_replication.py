"""Important files are on two nodes."""

import asyncio

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import NodeId, TaskKey
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.transfers import replication
from tests.unit.manager.small_farm import SmallFarm
from tests.unit.transfers.farm_with_transfers import SCENE, Member


async def holders(farm: SmallFarm, task: TaskKey) -> set[NodeId]:
    """Return the nodes that have the results of a task, as the farm knows it."""
    return {*await farm.manager.files.locations(task.job, task.no)}


async def test_a_job_continues_with_a_replica_while_the_artists_node_is_offline(
    trio: list[Member],
) -> None:
    anna, bert, carl = trio
    await anna.submit()
    for _ in range(2):
        for member in trio:
            await member.run_background_tasks()
    assert sorted([await bert.count_blobs(), await carl.count_blobs()]) == [0, len(SCENE) + 1]
    anna.go_offline()
    for member in (bert, carl):
        if not await member.count_blobs():
            await member.render(one=b"1")
            assert await member.count_blobs() == len(SCENE) + 2


async def test_undelivered_results_are_on_two_nodes(farm: SmallFarm, trio: list[Member]) -> None:
    anna, bert, carl = trio
    await anna.submit()
    task = await bert.render(one=b"1")
    await carl.run_background_tasks()
    assert await holders(farm, task) == {bert.id}, "they are about to be delivered"
    anna.go_offline()
    await carl.run_background_tasks()
    assert await holders(farm, task) == {bert.id, carl.id}


async def test_the_next_node_makes_the_replica_if_the_first_one_is_full(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = trio
    monkeypatch.setattr(replication, "TURN_S", 0.0)
    monkeypatch.setattr(bert.transfers.disk_cache, "_percent", lambda: 0)
    job = await anna.submit()
    for member in (bert, carl):
        await member.run_background_tasks()
    assert {*await farm.manager.files.locations(job)} == {anna.id, carl.id}


async def test_lost_results_are_rendered_again(farm: SmallFarm, trio: list[Member]) -> None:
    anna, bert, _ = trio
    await anna.submit()
    task = await bert.render(one=b"1")
    anna.go_offline()
    (file,) = await farm.manager.files.outputs(task)
    await asyncio.to_thread(bert.blobs.delete, file.blob, clock.now_ms())
    await bert.run_background_tasks()
    assert await holders(farm, task) == set()
    await farm.manager.output_tracking.check(clock.steady_s())
    task_and_job = await farm.reads.task(task)
    assert task_and_job is not None
    assert task_and_job[0].status is TaskStatus.QUEUED


async def test_a_node_that_lost_input_files_reports_it_and_copies_them_again(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = trio
    monkeypatch.setattr(replication, "TURN_S", 0.0)
    carl.go_offline()
    job = await anna.submit()
    await bert.run_background_tasks()
    assert {*await farm.manager.files.locations(job)} == {anna.id, bert.id}
    (texture, *_) = await asyncio.to_thread(lambda: [*bert.blobs.root.glob("stored/*/*/4.blob")])
    await asyncio.to_thread(delete_file, texture)
    await bert.run_background_tasks()
    assert {*await farm.manager.files.locations(job)} == {anna.id}
    await bert.run_background_tasks()
    assert {*await farm.manager.files.locations(job)} == {anna.id, bert.id}
    assert await bert.count_blobs() == len(SCENE) + 1


async def test_a_job_with_lost_files_continues_after_they_are_submitted_again(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, *_ = trio
    monkeypatch.setattr(replication, "VERIFY_EVERY_S", 0.0)
    job = await anna.submit()
    for path in await asyncio.to_thread(lambda: [*anna.blobs.root.glob("stored/*/*/*")]):
        await asyncio.to_thread(delete_file, path)
    await anna.run_background_tasks()
    assert not await farm.manager.files.locations(job)
    await anna.submit()
    await anna.run_background_tasks()
    await anna.run_background_tasks()
    assert {*await farm.manager.files.locations(job)} == {anna.id}


async def test_files_of_the_next_job_are_downloaded_in_advance(
    farm: SmallFarm, trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = trio
    monkeypatch.setattr(replication, "TURN_S", 0.0)
    _, next_job = await anna.submit(), await anna.submit()
    for member in (carl, bert):
        await member.run_background_tasks()
    assert {*await farm.manager.files.locations(next_job)} == {anna.id, carl.id}
    await bert.start_task()
    await bert.run_background_tasks()
    assert {*await farm.manager.files.locations(next_job)} == {anna.id, bert.id, carl.id}
