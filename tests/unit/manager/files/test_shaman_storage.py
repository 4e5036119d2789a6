"""Deleting the checkouts of jobs, also while the storage is not available."""

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.manager.jobs.control import MAX_BACKOFF_MS
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm


@pytest.fixture
async def farm(tmp_path: Path) -> AsyncIterator[SmallFarm]:
    """A farm whose storage is not mounted."""
    async with small_farm(tmp_path) as farm:
        await farm.set(shared_storage_path=str(tmp_path / "not mounted"))
        yield farm


async def test_a_job_that_cannot_be_deleted_is_retried_at_growing_intervals(
    farm: SmallFarm, tmp_path: Path
) -> None:
    job = await farm.shown(await farm.job(Task(), shaman_checkout_id="job"))
    await farm.replica.propose(jd.RequestDeletion(job=job.id))
    removal, now_ms, tries = farm.manager.job_removal, clock.now_ms(), []
    await removal.check()
    for second in range(2 * 3600):
        before = removal._backoffs.get(job.id)
        await removal.release_checkouts(now_ms + second * 1000)
        if removal._backoffs.get(job.id) != before:
            tries.append(second)
    assert tries[:6] == [0, 1, 3, 7, 15, 31]
    assert tries[-1] - tries[-2] == MAX_BACKOFF_MS // 1000
    await removal.check()
    assert await farm.reads.job(job.id) is not None
    (tmp_path / "not mounted").mkdir()
    await removal.release_checkouts(now_ms + 3 * 3_600_000)
    await removal.check()
    assert await farm.reads.job(job.id) is None


async def test_a_job_without_checkout_is_deleted_at_once(farm: SmallFarm) -> None:
    job = await farm.job(Task())
    await farm.replica.propose(jd.RequestDeletion(job=job))
    await farm.manager.job_removal.check()
    assert await farm.reads.job(job) is None
