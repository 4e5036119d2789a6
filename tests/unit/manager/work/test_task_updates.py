"""What workers report, also late, twice, or while something else happens."""

import pytest

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.common.notices import said
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.events import TaskChanged
from flamenco_p2p.farm.files import ReturnCause
from flamenco_p2p.farm.ids import TaskKey, format_id
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task


async def test_no_progress_is_published_for_a_task_that_ends_during_the_report(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(steps=10))
    anna, task = await farm.worker(), TaskKey(job, 1)
    assert await farm.gets(anna) == task
    append = farm.logs.append

    async def append_and_be_canceled(*args: object, **options: object) -> None:
        await append(*args, **options)  # type: ignore[arg-type]
        await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity=""))

    farm.logs.append = append_and_be_canceled  # type: ignore[method-assign]
    await farm.manager.dispatch.report(anna, task, TaskUpdate(log="hello", steps_completed=5))
    changes = [event.status for event in farm.events if isinstance(event, TaskChanged)]
    assert changes[-1] is TaskStatus.QUEUED
    shown = await farm.shown(job)
    assert farm.manager.live_state.with_current_steps(shown).steps_done == 0


async def test_returning_an_earlier_attempt_does_not_end_the_present_one(farm: SmallFarm) -> None:
    job = await farm.job(Task())
    anna, task = await farm.worker(), TaskKey(job, 1)
    hand_back = TaskUpdate(task_status=TaskStatus.QUEUED)
    for _ in range(2):
        assert await farm.gets(anna) == task
        first = farm.manager.live_state.claims.leases_of(anna)[0].attempt
        hand_back = TaskUpdate(task_status=TaskStatus.QUEUED, attempt=format_id(first))
        await farm.manager.dispatch.report(anna, task, hand_back)
    assert await farm.gets(anna) == task
    with pytest.raises(Conflict):
        await farm.manager.dispatch.report(anna, task, hand_back)
    assert farm.manager.live_state.claims.leases_of(anna)


async def test_a_refused_failure_leaves_no_verdict_in_the_log(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task())
    anna, task = await farm.worker(), TaskKey(job, 1)
    assert await farm.gets(anna) == task
    stale = farm.manager.live_state.claims.leases_of(anna)[0].attempt
    await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity=""))
    assert await farm.gets(anna) == task
    with pytest.raises(Conflict):
        await farm.manager.failures.record(anna, task, stale, said("it broke"), "it broke")
    assert b"worker" not in (await farm.logs.tail(task) or b"").replace(b"assigned to worker", b"")


@pytest.mark.parametrize("alone", [True, False])
async def test_a_job_does_not_wait_for_a_preview_that_no_machine_has_disk_space_for(
    farm: SmallFarm, alone: bool
) -> None:
    video = b'[{"name": "frames-to-video", "parameters": {}}]'
    job = await farm.job(Task(name="preview-video", commands=video))
    anna = await farm.worker()
    if not alone:
        await farm.worker("bert")
    task = await farm.gets(anna)
    assert task is not None
    activity = "This machine has no room."
    await farm.manager.dispatch.report(
        anna,
        task,
        TaskUpdate(
            task_status=TaskStatus.QUEUED, activity=activity, cause=ReturnCause.NO_DISK_SPACE
        ),
    )
    assert (await farm.shown(job)).status == ("completed" if alone else "active")
    remarks = (await farm.manager.job_reports.details(job)).remarks
    assert remarks == ((f"There is no preview video. “anna” says: {activity}",) if alone else ())


async def test_the_facts_of_a_completed_task_are_not_read_from_its_words(farm: SmallFarm) -> None:
    await farm.job(Task())
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    report = TaskUpdate(
        task_status=TaskStatus.COMPLETED,
        activity="Completed with up to 1.20 GB of memory",
        times=TaskTimes(rendering=2.5),
    )
    await farm.manager.dispatch.report(anna, task, report)
    (attempt,) = await farm.manager.job_reports.attempts(task)
    assert attempt.message == report.activity
    assert (attempt.completion.peak_bytes, attempt.completion.times) == (0, report.times)
