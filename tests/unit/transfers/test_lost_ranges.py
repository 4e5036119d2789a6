"""An image does not wait for a machine that is gone with a finished range."""

import asyncio

import pytest

from flamenco_p2p.transfers import delivery, local_task_files, result_recovery
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.transfers.farm_with_transfers import Member, ignore_progress
from tests.unit.transfers.test_local_task_files import below


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(local_task_files, "RANGE_TIMEOUT_S", 0.0)
    monkeypatch.setattr(delivery, "IDLE_TIMEOUT_S", 0.0)
    monkeypatch.setattr(result_recovery, "IDLE_TIMEOUT_S", 0.0)


async def test_the_last_task_begins_with_the_ranges_that_are_left(trio: list[Member]) -> None:
    anna, bert, carl = trio
    await anna.submit(Task(), Task(), Task(after=[1, 2]))
    await bert.render(**{".ranges/top": b"1"})
    await carl.render(**{".ranges/bottom": b"2"})
    bert.go_offline()
    _, request = await anna.start_task()
    folders = await anna.transfers.task_files.open(request, ignore_progress)
    assert await asyncio.to_thread(below, folders.outputs) == {".ranges/bottom.png": b"2"}


async def test_delivery_waits_for_lost_images_but_not_for_lost_ranges(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    await anna.submit(Task(), Task())
    await bert.render(**{".ranges/top": b"1"})
    of_image = await bert.render(**{".ranges/bottom": b"2", "image": b"12"})
    bert.go_offline()
    await anna.run_background_tasks()
    assert [one.task for one in await farm.manager.files.undelivered()] == [of_image]


async def test_a_range_gets_its_second_copy_if_its_machine_is_back_in_time(
    trio: list[Member],
) -> None:
    anna, bert, carl = trio
    await anna.submit(Task(), Task(after=[1]))
    await bert.render(**{".ranges/top": b"1"})
    for change in (bert.go_offline, bert.go_online, bert.go_offline):
        change()
        await anna.run_background_tasks()
    _, request = await carl.start_task()
    folders = await carl.transfers.task_files.open(request, ignore_progress)
    assert await asyncio.to_thread(below, folders.outputs) == {".ranges/top.png": b"1"}
