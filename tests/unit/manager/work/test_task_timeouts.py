"""Timeouts of tasks, by a clock that the tests set."""

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task

MINUTE_MS = 60_000


async def busy_worker(farm: SmallFarm, *, finished: int = 3) -> tuple[WorkerId, Claim]:
    """Return a worker that runs a task, of a job with some finished tasks."""
    await farm.job(*[Task(steps=4)] * (finished + 1))
    anna = await farm.worker()
    for _ in range(finished):
        task = await farm.gets(anna)
        assert task is not None
        await farm.completes(anna, task)
    assert await farm.gets(anna) is not None
    await farm.set(worker_timeout="0s", task_timeout="0s")
    return anna, farm.manager.live_state.claims.leases_of(anna)[0]


async def activity(farm: SmallFarm, task: TaskKey) -> str:
    found = await farm.reads.task(task)
    assert found is not None
    return found[0].activity


async def test_a_task_over_the_time_limit_fails_however_active_it_is(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    await farm.set(task_run_limit="30m", task_freeze_factor=0)
    now_ms = clock.now_ms()
    await farm.manager.dispatch.report(
        anna, lease.task, TaskUpdate(log="Sample 7", steps_completed=2)
    )
    await farm.manager.housekeeping.run_once(now_ms + 29 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases_of(anna)[0] is lease
    lease.last_report_ms = lease.last_progress_ms = now_ms + 31 * MINUTE_MS
    await farm.manager.housekeeping.run_once(now_ms + 31 * MINUTE_MS)
    assert not farm.manager.live_state.claims.leases_of(anna)
    assert "longer than the limit of 30 minutes" in await activity(farm, lease.task)
    attempts = await farm.manager.job_reports.attempts(lease.task)
    assert [attempt.outcome for attempt in attempts] == ["timed-out"]
    answer = await farm.manager.dispatch.renew(anna, lease.task)
    assert not answer.may_keep_running


async def test_a_task_without_progress_has_stalled_even_if_its_worker_reports(
    farm: SmallFarm,
) -> None:
    anna, lease = await busy_worker(farm)
    now_ms = clock.now_ms()
    await farm.manager.housekeeping.run_once(now_ms + 9 * MINUTE_MS)
    assert (await farm.manager.dispatch.renew(anna, lease.task)).may_keep_running
    assert farm.manager.live_state.claims.leases_of(anna)[0] is lease
    lease.last_report_ms = now_ms + 11 * MINUTE_MS
    await farm.manager.housekeeping.run_once(now_ms + 11 * MINUTE_MS)
    assert not farm.manager.live_state.claims.leases_of(anna)
    assert "stalled" in await activity(farm, lease.task)


async def test_log_lines_and_steps_count_as_progress_and_empty_reports_do_not(
    farm: SmallFarm,
) -> None:
    anna, lease = await busy_worker(farm)
    for report in (TaskUpdate(log="Fra:7 Mem:9M Sample 12/4096"), TaskUpdate(steps_completed=2)):
        lease.last_progress_ms = 0
        await farm.manager.dispatch.report(anna, lease.task, report)
        assert lease.last_progress_ms > 0
    for report in (
        TaskUpdate(steps_completed=2),
        TaskUpdate(activity="rendering"),
        TaskUpdate(log=""),
    ):
        lease.last_progress_ms = 0
        await farm.manager.dispatch.report(anna, lease.task, report)
        assert lease.last_progress_ms == 0


async def test_nothing_has_stalled_without_earlier_durations(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm, finished=2)
    await farm.manager.housekeeping.run_once(clock.now_ms() + 23 * 60 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases_of(anna)[0] is lease


async def test_durations_of_other_task_types_do_not_count(farm: SmallFarm) -> None:
    await farm.job(Task(), Task(), Task(), Task("ffmpeg", after=(1, 2, 3)))
    anna = await farm.worker(types=("blender", "ffmpeg"))
    await farm.set(worker_timeout="0s", task_timeout="0s")
    for _ in range(3):
        task = await farm.gets(anna)
        assert task is not None
        await farm.completes(anna, task)
    await farm.gets(anna)
    await farm.manager.housekeeping.run_once(clock.now_ms() + 23 * 60 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases_of(anna)[0].task.no == 4


async def test_a_factor_of_zero_disables_the_check_for_stalled_tasks(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    await farm.set(task_freeze_factor=0)
    await farm.manager.housekeeping.run_once(clock.now_ms() + 23 * 60 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases_of(anna)[0] is lease


async def test_a_new_manager_restarts_the_timeouts(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    lease.last_progress_ms = lease.started_ms = 0  # as a member, this node did not see it
    await farm.management.start_managing()
    lease.started_ms = clock.now_ms()
    await farm.manager.housekeeping.run_once(clock.now_ms() + 9 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases_of(anna)[0] is lease


async def test_the_time_limit_continues_when_the_manager_changes_but_not_while_a_machine_sleeps(
    farm: SmallFarm,
) -> None:
    anna, lease = await busy_worker(farm)
    began_ms = lease.started_ms
    await farm.management.stop_managing()
    await farm.management.start_managing()
    assert farm.manager.live_state.claims.leases_of(anna)[0].started_ms == began_ms
    now_ms = clock.now_ms()
    farm.manager.housekeeping.handle_clock_jump(now_ms)
    farm.manager.housekeeping.handle_clock_jump(now_ms + 600 * MINUTE_MS)
    assert farm.manager.live_state.claims.leases_of(anna)[0].started_ms == now_ms + 600 * MINUTE_MS


async def test_another_worker_may_try_a_task_that_timed_out(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    berta = await farm.worker("berta")
    await farm.set(task_run_limit="1m")
    await farm.manager.housekeeping.run_once(clock.now_ms() + 2 * MINUTE_MS)
    assert not farm.manager.live_state.claims.leases_of(anna)
    assert await farm.gets(berta) == lease.task
    await farm.completes(berta, lease.task)
    found = await farm.reads.task(lease.task)
    assert found is not None
    assert found[0].status is TaskStatus.COMPLETED


async def test_stuck_tasks_are_shown_before_the_farm_ends_them(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    now_ms = clock.now_ms()
    (fine,) = await farm.manager.task_timeouts.running_tasks(now_ms)
    assert (fine.worker_id, fine.task_id) == (format_id(anna), format_task_id(lease.task))
    assert fine.stuck == ""
    (stuck,) = await farm.manager.task_timeouts.running_tasks(now_ms + 3 * MINUTE_MS)
    assert "silent for 3 minutes" in stuck.stuck
    assert stuck.usual_s < 60


async def test_a_task_that_is_moved_goes_to_another_worker(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    berta = await farm.worker("berta")
    request = clock.fresh_request_id()
    await farm.manager.failures.move_to_other_worker(lease.task, request)
    assert not (await farm.manager.dispatch.renew(anna, lease.task)).may_keep_running
    assert await farm.gets(anna) is None
    assert await farm.gets(berta) == lease.task


async def test_a_moved_task_returns_to_its_worker_if_no_other_can_run_it(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    request = clock.fresh_request_id()
    await farm.manager.failures.move_to_other_worker(lease.task, request)
    assert not farm.manager.live_state.claims.leases_of(anna)
    assert await farm.gets(anna) == lease.task


async def test_a_task_that_evaluates_earlier_frames_is_not_listed_as_stuck(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    lease.started_ms -= 60 * MINUTE_MS
    for is_evaluating in (False, True):
        update = TaskUpdate(frame=FrameProgress(0.0, None, is_evaluating=is_evaluating))
        await farm.manager.dispatch.report(anna, lease.task, update)
        [shown] = await farm.manager.task_timeouts.running_tasks(clock.now_ms())
        assert bool(shown.stuck) != is_evaluating


async def test_a_task_that_compiles_kernels_may_be_silent_for_an_hour(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm)
    update = TaskUpdate(frame=FrameProgress(0.0, compiles="kernels"))
    await farm.manager.dispatch.report(anna, lease.task, update)
    timeouts = farm.manager.task_timeouts
    lease.frame_ms = lease.last_progress_ms = clock.now_ms() - 59 * MINUTE_MS
    await timeouts.end_stalled(clock.now_ms())
    [shown] = await timeouts.running_tasks(clock.now_ms())
    assert (shown.compiles, shown.stuck) == ("kernels", "")
    lease.frame_ms -= 2 * MINUTE_MS
    await timeouts.end_stalled(clock.now_ms())
    assert "stalled" in await activity(farm, lease.task)


async def test_a_first_frame_that_samples_is_not_listed_as_stuck(farm: SmallFarm) -> None:
    anna, lease = await busy_worker(farm, finished=0)
    lease.started_ms = lease.last_progress_ms = clock.now_ms() - 11 * MINUTE_MS
    running_tasks = farm.manager.task_timeouts.running_tasks
    assert (await running_tasks(clock.now_ms()))[0].stuck
    update = TaskUpdate(frame=FrameProgress(0.5, None))
    await farm.manager.dispatch.report(anna, lease.task, update)
    assert not (await running_tasks(clock.now_ms()))[0].stuck
