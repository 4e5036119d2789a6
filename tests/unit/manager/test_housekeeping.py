"""The manager's periodic work, by a clock that the tests set."""

import asyncio
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.events import FarmStatusChanged
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey
from flamenco_p2p.farm.statuses import FarmStatus, WorkerStatus
from flamenco_p2p.manager.housekeeping import Check
from flamenco_p2p.system.background import background
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm

MINUTE_MS = 60_000


async def test_an_incomplete_job_is_removed_after_ten_minutes(farm: SmallFarm) -> None:
    half, whole = await farm.begun_job(Task()), await farm.job(Task())
    now_ms = clock.now_ms()
    await farm.manager.housekeeping.run_once(now_ms)
    await farm.manager.housekeeping.run_once(now_ms + 11 * MINUTE_MS)
    with pytest.raises(Unknown):
        await farm.replica.propose(jd.CompleteJob(job=half, task_count=1))
    assert await farm.reads.job(whole) is not None


async def test_a_job_that_is_still_being_submitted_is_kept(farm: SmallFarm) -> None:
    job = await farm.begun_job(Task())
    await farm.manager.housekeeping.run_once(clock.now_ms() + 9 * MINUTE_MS)
    await farm.replica.propose(jd.CompleteJob(job=job, task_count=1))
    assert (await farm.shown(job)).tally.total == 1


async def test_an_incomplete_job_from_before_a_restart_is_completed_or_removed(
    tmp_path: Path,
) -> None:
    async with small_farm(tmp_path) as farm:
        job = await farm.begun_job(Task())
    async with small_farm(tmp_path) as farm:
        assert job not in farm.manager.live_state.jobs
        await farm.manager.housekeeping.run_once(clock.now_ms() + 11 * MINUTE_MS)
        assert not [job for job in await farm.reads.unfinished_jobs() if not job.complete]


async def test_jobs_are_deleted_from_the_bin_when_their_time_is_over(farm: SmallFarm) -> None:
    job, kept = await farm.job(Task()), await farm.job(Task())
    await farm.replica.propose(jd.SetDeleted(job=job, deleted=True))
    now_ms = clock.now_ms()
    for minutes in (0, 11):
        await farm.manager.housekeeping.run_once(now_ms + minutes * MINUTE_MS)
    assert await farm.reads.job(job) is not None
    await farm.set(**{"jobs.keep_deleted": "20m"})
    for minutes in (22, 23):  # marked first, then removed
        await farm.manager.housekeeping.run_once(now_ms + minutes * MINUTE_MS)
    assert await farm.reads.job(job) is None
    assert await farm.reads.job(kept) is not None


@pytest.mark.parametrize(
    ("others_ahead_h", "is_kept"), [([-2], True), ([-2, -2], True), ([-2, 0], False)]
)
async def test_a_manager_whose_clock_is_ahead_does_not_empty_the_bin_early(
    farm: SmallFarm, others_ahead_h: list[int], is_kept: bool
) -> None:
    job = await farm.job(Task())
    await farm.replica.propose(jd.SetDeleted(job=job, deleted=True))
    await farm.set(**{"jobs.keep_deleted": "1h"})
    farm.nodes[:] = [
        NodeView(id=NodeId(bytes([no]) * 16), name=str(no), online=True, clock_ahead_s=hours * 3600)
        for no, hours in enumerate(others_ahead_h)
    ]
    for _ in range(2):
        await farm.manager.housekeeping.run_once(clock.now_ms() + 120 * MINUTE_MS)
    assert (await farm.reads.job(job) is not None) == is_kept


async def test_a_silent_worker_gets_an_error_and_its_task_is_queued_again(farm: SmallFarm) -> None:
    job = await farm.job(Task())
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    assert await farm.gets(anna) == TaskKey(job, 1)
    now_ms = clock.now_ms() + MINUTE_MS + 1
    farm.manager.live_state.mark_seen(berta, now_ms)
    await farm.manager.housekeeping.run_once(now_ms)
    assert farm.manager.live_state.worker(anna).status is WorkerStatus.ERROR
    assert farm.manager.live_state.worker(berta).status is WorkerStatus.AWAKE
    assert await farm.gets(berta) == TaskKey(job, 1)


@pytest.mark.parametrize("jump_ms", [9 * 60 * MINUTE_MS, -9 * 60 * MINUTE_MS])
async def test_no_worker_is_silent_because_this_machine_slept_or_its_clock_was_set(
    farm: SmallFarm, jump_ms: int
) -> None:
    job = await farm.job(Task())
    anna = await farm.worker()
    assert await farm.gets(anna) == TaskKey(job, 1)
    watch, now_ms = farm.manager.housekeeping, clock.now_ms()
    watch.handle_clock_jump(now_ms)
    watch.handle_clock_jump(now_ms + jump_ms)
    await watch.run_once(now_ms + jump_ms)
    assert farm.manager.live_state.claims.leases_of(anna)[0].task == TaskKey(job, 1)
    later_ms = now_ms + jump_ms + MINUTE_MS
    farm.manager.live_state.claims.leases_of(anna)[0].last_report_ms = later_ms
    await watch.run_once(later_ms)
    assert not farm.manager.live_state.claims.leases_of(anna)


@pytest.mark.parametrize("status", [WorkerStatus.OFFLINE, WorkerStatus.ERROR])
async def test_a_worker_that_is_offline_is_not_silent(
    farm: SmallFarm, status: WorkerStatus
) -> None:
    anna = await farm.worker()
    await farm.manager.worker_sessions.record_status(anna, status, clock.fresh_request_id())
    farm.events.clear()
    await farm.manager.housekeeping.run_once(clock.now_ms() + 10 * MINUTE_MS)
    assert not [event for event in farm.events if not isinstance(event, FarmStatusChanged)]


async def test_timeouts_can_be_disabled(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        await farm.set(worker_timeout="0s", task_timeout="0s")
        await farm.job(Task())
        anna = await farm.worker()
        assert await farm.gets(anna) is not None
        await farm.manager.housekeeping.run_once(clock.now_ms() + 23 * 60 * MINUTE_MS)
        assert farm.manager.live_state.worker(anna).status is WorkerStatus.AWAKE
        assert farm.manager.live_state.claims.leases_of(anna)


async def test_a_task_whose_worker_asks_about_it_does_not_time_out(farm: SmallFarm) -> None:
    await farm.job(Task())
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    lease = farm.manager.live_state.claims.leases_of(anna)[0]
    lease.last_report_ms -= 9 * MINUTE_MS
    assert (await farm.manager.dispatch.renew(anna, task)).may_keep_running
    later = clock.now_ms() + 9 * MINUTE_MS
    farm.manager.live_state.mark_seen(anna, later)
    await farm.manager.housekeeping.run_once(later)
    assert farm.manager.live_state.claims.leases_of(anna)


async def test_the_farms_status_is_published_when_it_changes(farm: SmallFarm) -> None:
    watch, now_ms = farm.manager.housekeeping, clock.now_ms()

    async def new_statuses() -> list[FarmStatus]:
        farm.events.clear()
        await watch.run_once(now_ms)
        return [e.status for e in farm.events if isinstance(e, FarmStatusChanged)]

    assert watch.status is FarmStatus.STARTING
    assert await new_statuses() == [FarmStatus.INOPERATIVE]
    anna = await farm.worker()
    assert await new_statuses() == [FarmStatus.IDLE]
    await farm.job(Task())
    assert await new_statuses() == [FarmStatus.WAITING]
    task = await farm.gets(anna)
    assert await new_statuses() == [FarmStatus.ACTIVE]
    assert await new_statuses() == []
    assert task is not None
    await farm.completes(anna, task)
    assert await new_statuses() == [FarmStatus.IDLE]
    await farm.manager.worker_sessions.record_status(
        anna, WorkerStatus.ASLEEP, clock.fresh_request_id()
    )
    assert await new_statuses() == [FarmStatus.ASLEEP]


async def test_a_deleted_jobs_logs_are_deleted_even_if_its_worker_still_sends_some(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())
    task = TaskKey(job, 1)
    await farm.logs.append(task, "hello")
    delete_job = farm.logs.delete_job

    async def delete_and_hear_more(job: JobId) -> None:
        await delete_job(job)
        if await farm.reads.job(job) is not None:
            await farm.logs.append(task, "still there")

    farm.logs.delete_job = delete_and_hear_more  # type: ignore[method-assign]
    await farm.replica.propose(jd.RequestDeletion(job=job))
    await farm.manager.housekeeping.run_once(clock.now_ms())
    assert await farm.logs.size(task) == 0


async def test_a_check_that_keeps_failing_skips_no_other_and_is_logged_once(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(farm.manager.provider, "provider", lambda: 1 / 0)
    await farm.worker()
    now_ms = clock.now_ms()
    for second in range(5):
        await farm.manager.housekeeping.run_once(now_ms + 1000 * second)
    assert farm.manager.housekeeping.status is FarmStatus.IDLE
    assert [one.exc_info[0] for one in caplog.records if one.exc_info] == [ZeroDivisionError]


async def test_a_check_that_hangs_is_left_out_of_the_next_rounds(farm: SmallFarm) -> None:
    calls, begun, released = [], asyncio.Event(), asyncio.Event()

    async def hang(now_ms: int) -> None:
        calls.append(("slow", now_ms))
        begun.set()
        await released.wait()

    async def note(now_ms: int) -> None:
        calls.append(("quick", now_ms))

    housekeeping = farm.manager.housekeeping
    housekeeping.begin_term([Check(hang), Check(note)])
    async with asyncio.TaskGroup() as group:
        group.create_task(housekeeping.run_once(1000))
        await begun.wait()
        await housekeeping.run_once(2000)
        released.set()
    await housekeeping.run_once(3000)
    assert calls == [("slow", 1000), ("quick", 2000), ("slow", 3000), ("quick", 3000)]


async def test_rounds_go_on_while_checks_hang(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("flamenco_p2p.manager.housekeeping.ROUND_INTERVAL_S", 0.01)
    rounds, housekeeping = asyncio.Queue(), farm.manager.housekeeping
    hanging = [Check(lambda _: asyncio.Event().wait()) for _ in range(2)]
    housekeeping.begin_term([*hanging, Check(rounds.put)])
    async with asyncio.timeout(30), background(housekeeping.run()):
        for _ in range(3):
            await rounds.get()


@pytest.mark.parametrize(("took_s", "expected"), [(0, [0, 5, 10, 15]), (0.8, [0, 8])])
async def test_a_check_runs_as_often_as_it_says_unless_it_is_costly(
    monkeypatch: pytest.MonkeyPatch, took_s: float, expected: list[int]
) -> None:
    seconds = []

    async def note(now_ms: int) -> None:
        seconds.append(round(now_ms / 1000))

    check = Check(note, every_s=5, rest=10)
    monkeypatch.setattr(clock, "steady_s", lambda: took_s * len(seconds))
    for second in range(16):
        await check.run_if_due(999 * second)  # rounds are not exactly a second apart
    assert seconds == expected
