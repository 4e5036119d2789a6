"""Undelivered results outlast their job's deletion, unless a person gives them up.

The other files of a deleted job do not stay for ever.
"""

import asyncio
from collections.abc import Awaitable, Callable

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId
from tests.unit.manager.small_farm import SmallFarm
from tests.unit.transfers.farm_with_transfers import Member

pytestmark = pytest.mark.on_windows

MINUTE_MS = 60_000
DAY_S = 86_400


async def delete(farm: SmallFarm, job: JobId) -> None:
    """Delete a job as Flamenco's API does."""
    await farm.manager.job_control.delete(job, clock.fresh_request_id())


async def delete_all(farm: SmallFarm, _: JobId) -> None:
    """Delete all jobs that have ended."""
    await farm.manager.job_control.delete_many(
        clock.now_ms() + MINUTE_MS, clock.fresh_request_id(), include_active=False, is_retry=False
    )


async def delete_for_a_while(farm: SmallFarm, job: JobId) -> None:
    """Delete a job so that it can be restored, but not for long."""
    await farm.set(**{"jobs.keep_deleted": "1m"})
    await farm.manager.job_control.set_deleted(job, clock.fresh_request_id(), deleted=True)


async def tidy(farm: SmallFarm) -> None:
    """Do what the manager does within an hour."""
    for minutes in (20, 40, 60):
        await farm.manager.housekeeping.run_once(clock.now_ms() + minutes * MINUTE_MS)


@pytest.mark.parametrize("delete_job", [delete, delete_all, delete_for_a_while])
async def test_results_of_a_deleted_job_wait_for_the_artists_machine(
    farm: SmallFarm,
    trio: list[Member],
    delete_job: Callable[[SmallFarm, JobId], Awaitable[None]],
) -> None:
    anna, bert, carl = trio
    job = await anna.submit()
    for member in (bert, carl):
        await member.run_background_tasks()
    anna.go_offline()
    await bert.render(one=b"1")
    await delete_job(farm, job)
    await tidy(farm)
    assert await farm.manager.files.awaited_results(job) == ["one.png"]
    assert await farm.reads.jobs() == [], "no list shows it"
    anna.go_online()
    await anna.run_background_tasks()
    await tidy(farm)
    assert anna.output_files() == {"one.png": b"1"}
    assert await farm.reads.job(job) is None


async def test_a_person_can_give_undelivered_results_up(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    job = await anna.submit()
    await bert.render(one=b"1")
    await delete(farm, job)
    await farm.manager.job_control.delete(job, clock.fresh_request_id(), lose_results=True)
    assert await farm.reads.job(job) is None


async def test_results_on_a_machine_that_is_off_are_not_forgotten_with_a_deleted_job(
    farm: SmallFarm, trio: list[Member]
) -> None:
    """Nobody renders a deleted job again, so its results must be found when they reappear."""
    anna, bert, _ = trio
    job = await anna.submit()
    await bert.render(one=b"1")
    bert.go_offline()
    await delete_for_a_while(farm, job)
    await farm.manager.output_tracking.check(clock.steady_s() + 3600)
    await tidy(farm)
    bert.go_online()
    await anna.run_background_tasks()
    assert anna.output_files() == {"one.png": b"1"}


async def test_undelivered_results_need_the_node_that_has_or_wants_them(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, carl = trio
    job = await anna.submit()
    await bert.render(one=b"1")
    need = farm.manager.files.results_that_need
    assert [await need(member.id) for member in trio] == [
        {job: ["one.png"]},
        {job: ["one.png"]},
        {},
    ]
    await carl.run_background_tasks()
    assert await need(carl.id) == {}, "others have them, too"
    await anna.run_background_tasks()
    assert [await need(member.id) for member in trio] == [{}, {}, {}]


async def test_files_of_deleted_jobs_are_deleted_after_a_month_and_those_of_others_stay(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    await anna.submit(files={"a.blend": b"a scene"})
    await bert.render(one=b"1")
    await anna.run_background_tasks()
    of_first_job = await bert.count_blobs()
    job = await anna.submit(files={"a.blend": b"a scene", "b.png": b"a texture"})
    await bert.render(two=b"2")
    await anna.run_background_tasks()
    of_both = await bert.count_blobs()
    await delete(farm, job)
    await tidy(farm)
    for days, count in ((30, of_both), (32, of_first_job)):
        await bert.transfers.deleted_jobs.clean_up(clock.now_ms() / 1000 + days * DAY_S)
        assert await bert.count_blobs() == count
    assert of_first_job < of_both
    assert not await asyncio.to_thread(list, (bert.folder / "work/inputs").iterdir())


async def test_records_of_a_deleted_jobs_frames_are_deleted_with_the_frames(
    farm: SmallFarm, trio: list[Member]
) -> None:
    anna, bert, _ = trio
    job = await anna.submit()
    await bert.render(one=b"1", two=b"2")
    await anna.run_background_tasks()
    await asyncio.to_thread((anna.frames / "one.png").unlink)
    for recorded in ({"one.png", "two.png"}, {"two.png"}):
        await anna.transfers.deleted_jobs.clean_up(clock.now_ms() / 1000)
        assert (await asyncio.to_thread(anna.homes.deliveries_in, anna.frames)).keys() == recorded
        if "one.png" in recorded:
            await delete(farm, job)
            await tidy(farm)
