"""After a merge, the manager requeues what lacks a change of the other part of the farm."""

import pytest

from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from flamenco_p2p.manager.jobs.outdated_results import LACKS_OVERRIDES
from flamenco_p2p.store.payloads import collect_changes
from tests.unit.manager.small_farm import Task


async def merge_a_frame_without_the_overrides(farm, *decisions):
    """Nobody takes the frame from its worker, as if that were in another part of the farm."""
    job, anna = await farm.job(Task()), await farm.worker()
    task = await farm.gets(anna)
    await farm.replica.propose(jd.SetOverrides(job=job, overrides={"samples": 8}))
    for decision in decisions:
        await farm.replica.propose(decision(job))
    await farm.replica.propose(
        jd.CompleteTask(job=job, task=task.no, worker=anna, attempt=None, activity="done")
    )
    for payload in await farm.reads.ask(lambda db: [*collect_changes(db, 0)]):
        await farm.replica.propose(d.MergeRows(payload=payload))
    return job, anna


@pytest.mark.parametrize("manager_changes", [False, True])
async def test_a_frame_without_the_overrides_is_rendered_again_once(farm, manager_changes):
    job, anna = await merge_a_frame_without_the_overrides(farm)
    if manager_changes:
        await farm.management.stop_managing()
        await farm.management.start_managing()
    await farm.manager.outdated_results.check()
    assert (await farm.shown(job)).activity == LACKS_OVERRIDES
    assert await farm.does_all(anna) == [TaskKey(job, 1)]
    await farm.management.start_managing()
    await farm.manager.outdated_results.check()
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


def cancel(job):
    return jd.SetDesiredState(job=job, desired=DesiredState.CANCELED, activity="")


async def test_a_canceled_job_that_was_finished_anyway_stays_canceled(farm):
    job, anna = await merge_a_frame_without_the_overrides(farm, cancel)
    await farm.manager.outdated_results.check()
    assert (await farm.shown(job)).status is JobStatus.CANCELED
    assert await farm.gets(anna) is None
