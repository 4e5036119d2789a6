"""Jobs that pause after their test frames until somebody has reviewed them."""

from blender_addon.core.answers import read_job
from flamenco_p2p import clock
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import Code, JobState
from flamenco_p2p.farm.statuses import AttemptOutcome, DesiredState, JobStatus, TaskStatus
from flamenco_p2p.manager.work.task_window import WINDOW
from tests.unit.addon.listed_jobs import listed_job
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.notices import TEST_FRAMES_READY

HOUR_MS = 3_600_000
OVERWRITES = b'{"overwrite":true}'


async def after_its_test(farm: SmallFarm) -> tuple[JobId, WorkerId]:
    """Return a job of four frames that has paused after the first one, and its worker."""
    job = await farm.job(Task(), Task("pause", after=[1]), Task(), Task(), priority=51)
    anna = await farm.worker()
    assert await farm.gets(anna) == TaskKey(job, 1)
    await farm.completes(anna, TaskKey(job, 1))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    return job, anna


async def test_a_job_pauses_after_its_test_frames_and_continues_when_resumed(
    farm: SmallFarm,
) -> None:
    job, anna = await after_its_test(farm)
    shown = await farm.shown(job)
    assert (shown.status, shown.activity) == (JobStatus.PAUSED, TEST_FRAMES_READY)
    assert await farm.gets(anna) is None
    _, (why,) = await farm.manager.job_reports.why_job(job)
    assert "approval of its test frames" in why.sentence
    assert "approval" in (await farm.manager.job_reports.details(job)).eta.why
    await farm.replica.propose(
        jd.SetDesiredState(job=job, desired=DesiredState.ACTIVE, activity="fine")
    )
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.does_all(anna) == [TaskKey(job, 3), TaskKey(job, 4)]
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


async def test_free_machines_work_ahead_during_a_test(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task("pause", after=[1]), Task())
    await farm.gets(await farm.worker("anna"))
    assert await farm.gets(await farm.worker("ben")) == TaskKey(job, 3)


async def test_no_frame_replaces_a_file_before_the_approval(farm: SmallFarm) -> None:
    job = await farm.job(
        Task(), Task("pause", after=[1]), *[Task()] * (WINDOW + 1), priority=51, settings=OVERWRITES
    )
    anna, ben = await farm.worker("anna"), await farm.worker("ben")
    test = await farm.gets(anna)
    assert await farm.gets(ben) is None
    assert await farm.manager.dispatch.reserve_next(anna, test, 10) is None
    _, reasons = await farm.manager.job_reports.why_job(job)
    assert [one.code for one in reasons] == [Code.RUNNING, Code.DEPENDENCIES]
    *_, (reason,) = await farm.manager.job_reports.why_task(TaskKey(job, 3))
    assert "approval" in reason.sentence
    await farm.completes(anna, test)
    assert await farm.gets(anna) is None  # although the job has not paused yet
    other = await farm.job(Task())
    assert await farm.gets(ben) == TaskKey(other, 1)


async def test_a_failed_test_frame_fails_the_job_and_a_requeue_repeats_the_test(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), Task("pause", after=[1]), Task(), settings=OVERWRITES)
    anna = await farm.worker()
    while task := await farm.gets(anna):
        assert task.no == 1
        await farm.fails(anna, task)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).status is JobStatus.FAILED
    assert (await farm.shown(job)).activity.startswith("A test frame has failed: ")
    await farm.manager.job_control.requeue(job, "again", clock.fresh_request_id())
    assert await farm.does_all(anna) == [TaskKey(job, 1)]
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).activity == TEST_FRAMES_READY


async def test_a_job_does_not_wait_for_a_canceled_test_frame(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task("pause", after=[1]), Task(), settings=OVERWRITES)
    await farm.replica.propose(
        jd.SetTaskOutcome(job=job, task=1, epoch=1, outcome=AttemptOutcome.CANCELED, activity="")
    )
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).activity == TEST_FRAMES_READY
    await farm.replica.propose(
        jd.SetDesiredState(job=job, desired=DesiredState.ACTIVE, activity="fine")
    )
    assert await farm.does_all(await farm.worker()) == [TaskKey(job, 3)]


async def test_re_rendering_a_test_frame_does_not_pause_the_job(farm: SmallFarm) -> None:
    job, anna = await after_its_test(farm)
    again = jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity="again")
    await farm.replica.propose(again)
    await farm.replica.propose(
        jd.SetDesiredState(job=job, desired=DesiredState.ACTIVE, activity="fine")
    )
    assert await farm.gets(anna) == TaskKey(job, 1)
    await farm.completes(anna, TaskKey(job, 1))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.does_all(anna) == [TaskKey(job, 3), TaskKey(job, 4)]
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


async def test_a_repeated_test_frame_that_fails_does_not_approve_the_job(farm: SmallFarm) -> None:
    job, anna = await after_its_test(farm)
    control, test = farm.manager.job_control, TaskKey(job, 1)
    await control.set_task_status(test, TaskStatus.QUEUED, "again", clock.fresh_request_id())
    for status in (JobStatus.PAUSED, JobStatus.QUEUED):
        await control.set_job_status(job, status, "lunch", clock.fresh_request_id())
    while task := await farm.gets(anna):
        assert task == test
        await farm.fails(anna, task)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).status is JobStatus.FAILED
    await control.requeue(job, "again", clock.fresh_request_id())
    assert await farm.does_all(anna) == [test]
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).activity == TEST_FRAMES_READY


async def test_resuming_while_a_test_frame_is_repeated_approves_the_job(farm: SmallFarm) -> None:
    job, anna = await after_its_test(farm)
    control, test = farm.manager.job_control, TaskKey(job, 1)
    await control.set_task_status(test, TaskStatus.QUEUED, "again", clock.fresh_request_id())
    assert await farm.gets(anna) == test
    await control.set_job_status(job, JobStatus.QUEUED, "fine", clock.fresh_request_id())
    await farm.completes(anna, test)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.does_all(anna) == [TaskKey(job, 3), TaskKey(job, 4)]
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


async def test_a_job_asks_for_no_approval_if_all_its_tasks_have_begun(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task("pause", after=[1]), Task())
    anna = await farm.worker()
    await farm.completes(anna, await farm.gets(anna))
    last = await farm.gets(anna)
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).status is JobStatus.ACTIVE
    await farm.completes(anna, last)
    assert (await farm.shown(job)).status is JobStatus.COMPLETED


async def test_a_job_that_nobody_reviews_is_resumed_if_the_farm_is_set_so(farm: SmallFarm) -> None:
    job, _ = await after_its_test(farm)
    await farm.manager.pause_tasks.check(clock.now_ms() + HOUR_MS)
    assert (await farm.shown(job)).status is JobStatus.PAUSED
    await farm.set(pause_limit="1h")
    await farm.manager.pause_tasks.check(clock.now_ms() + HOUR_MS // 2)
    assert (await farm.shown(job)).status is JobStatus.PAUSED
    await farm.manager.pause_tasks.check(clock.now_ms() + HOUR_MS)
    assert (await farm.shown(job)).status is JobStatus.ACTIVE


async def test_a_canceled_job_stays_canceled(farm: SmallFarm) -> None:
    job = await farm.job(Task("pause"), Task())
    await farm.replica.propose(
        jd.SetDesiredState(job=job, desired=DesiredState.CANCELED, activity="no")
    )
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert (await farm.shown(job)).status is JobStatus.CANCELED


def test_an_add_on_recognizes_such_jobs_by_their_state() -> None:
    assert read_job(listed_job("1", "paused", {"state": JobState.APPROVAL})).awaits_approval
    assert not read_job(listed_job("1", "paused", {"state": JobState.PAUSED})).awaits_approval


async def test_a_priority_that_was_set_during_the_test_stays(farm: SmallFarm) -> None:
    pause = Task("pause", commands=b'[{"name":"pause-job","parameters":{"priority":50}}]')
    urgent, other = [await farm.job(pause, Task(), priority=51) for _ in range(2)]
    await farm.replica.propose(jd.SetPriority(job=urgent, priority=90))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert [(await farm.shown(job)).priority for job in (urgent, other)] == [90, 50]
