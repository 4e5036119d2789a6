"""People's requests about many jobs or workers at once."""

from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.manager.jobs import control
from flamenco_p2p.manager.jobs.control import NoSuchJobs
from tests.unit.manager.small_farm import SmallFarm, Task


async def ended(farm: SmallFarm, count: int) -> None:
    """Return jobs that were canceled."""
    for _ in range(count):
        job = await farm.job(Task())
        await farm.manager.job_control.set_job_status(
            job, JobStatus.CANCELED, "", clock.fresh_request_id()
        )


async def test_many_jobs_are_marked_for_deletion_and_removed_over_several_rounds(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(control, "MAX_REMOVAL_S", 0.0)
    await ended(farm, 3)
    now_ms = clock.now_ms() + 1000
    await farm.manager.job_control.delete_many(
        now_ms, clock.fresh_request_id(), include_active=False, is_retry=False
    )
    for left in (2, 1, 0, 0):
        await farm.manager.housekeeping.run_once(clock.now_ms())
        assert len(await farm.reads.jobs()) == left


async def test_a_mass_deletion_that_is_repeated_after_a_change_of_manager_succeeds(
    farm: SmallFarm,
) -> None:
    await ended(farm, 1)
    job_control, request = farm.manager.job_control, clock.fresh_request_id()
    now_ms = clock.now_ms() + 1000
    await job_control.delete_many(now_ms, request, include_active=False, is_retry=False)
    with pytest.raises(NoSuchJobs):
        await job_control.delete_many(now_ms, request, include_active=False, is_retry=False)
    await job_control.delete_many(now_ms, request, include_active=False, is_retry=True)


async def test_a_mass_deletion_ignores_jobs_that_were_deleted_meanwhile(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    await ended(farm, 2)
    gone, stays = [job.id for job in await farm.reads.jobs()]
    await farm.replica.propose(jd.RemoveJob(job=gone))

    async def both(*_: object, **__: object) -> object:
        return [gone, stays]

    monkeypatch.setattr(farm.manager.job_control._lists, "unchanged_since", both)
    await farm.manager.job_control.delete_many(
        clock.now_ms(), clock.fresh_request_id(), include_active=False, is_retry=False
    )
    assert (await farm.shown(stays)).delete_requested_ms is not None


async def test_canceling_a_task_that_was_requeued_meanwhile_is_refused(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    job_control = farm.manager.job_control
    key = TaskKey(await farm.job(Task(), Task()), 1)
    await job_control.set_task_status(key, TaskStatus.CANCELED, "", clock.fresh_request_id())
    propose = job_control._proposer.propose

    async def after_a_requeue(decision: d.AnyDecision, **more: Any) -> Any:
        again = jd.RequeueTasks(job=key.job, tasks=(key.no,), epoch=2, activity="")
        await propose(again)
        return await propose(decision, **more)

    monkeypatch.setattr(job_control._proposer, "propose", after_a_requeue)
    with pytest.raises(Conflict, match="requeued meanwhile"):
        await job_control.set_task_status(key, TaskStatus.CANCELED, "", clock.fresh_request_id())
