"""Workers, leases and progress in memory."""

from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import NotAllowed
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.events import JobChanged
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import JobState
from flamenco_p2p.farm.statuses import DesiredState, WorkerStatus
from flamenco_p2p.farm.workers import Availability
from flamenco_p2p.manager.live_state import BETWEEN_TASKS_MS, WORK_AVAILABLE
from flamenco_p2p.wire.tasks import TaskUpdate
from flamenco_p2p.wire.workers import render_worker
from tests.unit.manager.small_farm import SmallFarm, Task, small_farm


async def test_a_worker_holds_its_task_until_it_is_done(farm: SmallFarm) -> None:
    live_state = farm.manager.live_state
    job = await farm.job(Task(steps=5))
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task == TaskKey(job, 1)
    lease = live_state.claims.lease_of(anna, task)
    assert lease is not None
    assert (lease.name, lease.steps_total, lease.steps_done) == ("task 1", 5, 0)
    assert live_state.claims.lease_of(WorkerId(b"somebody else..."), task) is None
    await farm.completes(anna, task)
    assert live_state.claims.leases == {}


async def test_steps_of_running_tasks_count_for_the_job_until_the_lease_ends(
    farm: SmallFarm,
) -> None:
    live_state = farm.manager.live_state
    job = await farm.job(Task(steps=5), Task(steps=5))
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    for steps in (2, 4, 3, 99):
        await farm.manager.dispatch.report(anna, task, TaskUpdate(steps_completed=steps))
        shown = live_state.with_current_steps(await farm.shown(job))
        assert shown.steps_done == min(steps, 5)
    await farm.manager.worker_sessions.sign_off(anna, clock.fresh_request_id())
    assert live_state.with_current_steps(await farm.shown(job)).steps_done == 0


async def test_steps_are_not_counted_twice_when_a_task_is_done(farm: SmallFarm) -> None:
    job = await farm.job(Task(steps=5), Task(steps=5))
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    await farm.manager.dispatch.report(anna, task, TaskUpdate(steps_completed=5))
    await farm.completes(anna, task)
    shown = farm.manager.live_state.with_current_steps(await farm.shown(job))
    assert shown.steps_done == 5


async def test_waiting_workers_look_again_when_a_job_needs_less(farm: SmallFarm) -> None:
    live_state = farm.manager.live_state
    job = live_state.jobs[await farm.job(Task(), device=DeviceNeed(features=("denoiser",)))]
    repaired = structs.replace(job, spec=structs.replace(job.spec, device=DeviceNeed()))
    with farm.management.wake_ups.subscribe([WORK_AVAILABLE]) as waiter:
        live_state.on_event(JobChanged(job=job))
        assert not await waiter.wait(0)
        live_state.on_event(JobChanged(job=repaired))
        assert await waiter.wait(0)


async def test_ended_jobs_are_dropped_and_return_when_they_are_requeued(
    farm: SmallFarm,
) -> None:
    live_state = farm.manager.live_state
    job = await farm.job(Task())
    assert job in live_state.jobs
    await farm.replica.propose(
        jd.SetDesiredState(job=job, desired=DesiredState.CANCELED, activity="")
    )
    assert job not in live_state.jobs
    await farm.replica.propose(jd.RequeueJob(job=job, epoch=2, activity=""))
    assert job in live_state.jobs
    await farm.replica.propose(jd.RemoveJob(job=job))
    assert job not in live_state.jobs


async def test_an_ended_job_that_is_being_deleted_is_loaded_after_a_restart(
    tmp_path: Path,
) -> None:
    async with small_farm(tmp_path) as farm:
        job = await farm.job(Task())
        await farm.replica.propose(
            jd.SetDesiredState(job=job, desired=DesiredState.CANCELED, activity="")
        )
        await farm.replica.propose(jd.RequestDeletion(job=job))
    async with small_farm(tmp_path) as farm:
        assert job in farm.manager.live_state.jobs


async def test_a_deleted_worker_is_unknown(farm: SmallFarm) -> None:
    anna = await farm.worker()
    await farm.replica.propose(d.RemoveWorker(worker=anna))
    with pytest.raises(NotAllowed):
        farm.manager.live_state.worker(anna)


async def test_no_worker_is_silent_directly_after_a_restart(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        anna = await farm.worker()
        await farm.job(Task())
        assert await farm.gets(anna) is not None
        begun_ms = farm.manager.live_state.seen_ms[anna]
    async with small_farm(tmp_path) as farm:
        live_state = farm.manager.live_state
        assert live_state.seen_ms[anna] >= begun_ms
        assert live_state.claims.leases_of(anna)[0].last_report_ms == live_state.seen_ms[anna]
        await farm.manager.housekeeping.run_once(live_state.seen_ms[anna] + 59_000)
        assert live_state.claims.leases_of(anna)


async def test_a_job_is_rendered_also_between_two_tasks(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    live_state = farm.manager.live_state
    job = await farm.job(Task(), Task())
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    await farm.completes(anna, task)
    now_ms = clock.now_ms()
    assert live_state.at_work(now_ms) == {job: {anna}}
    later_ms = now_ms + BETWEEN_TASKS_MS
    assert live_state.at_work(later_ms) == {}
    assert live_state.left_by_workers(now_ms, later_ms) == {job}
    assert live_state.left_by_workers(later_ms, 2 * later_ms) == set()
    monkeypatch.setattr(clock, "now_ms", lambda: later_ms)
    ((_, summary),) = live_state.with_summaries([await farm.shown(job)])
    assert (summary.state, summary.machines) == (JobState.WAITING, 0)


async def test_pages_learn_that_a_worker_has_gone_on_to_another_job(farm: SmallFarm) -> None:
    first, anna = await farm.job(Task(), Task()), await farm.worker()
    await farm.completes(anna, await farm.gets(anna))
    looked_ms, urgent = clock.now_ms(), await farm.job(Task(), priority=90)
    assert (await farm.gets(anna)).job == urgent
    assert farm.manager.live_state.left_by_workers(looked_ms, clock.now_ms()) == {first}


async def test_a_task_that_waits_for_a_person_is_not_being_rendered(farm: SmallFarm) -> None:
    job = await farm.job(Task())
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task is not None
    now_ms = clock.now_ms()
    farm.manager.live_state.update_availability(anna, Availability(held=(task,)), now_ms)
    ((_, summary),) = farm.manager.live_state.with_summaries([await farm.shown(job)])
    assert summary.state is JobState.WAITING


async def test_a_worker_that_has_just_completed_a_job_is_not_at_work(farm: SmallFarm) -> None:
    await farm.job(Task())
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    last = await farm.gets(anna)
    assert last is not None
    await farm.job(Task(), Task())
    assert await farm.gets(bert) is not None
    await farm.completes(anna, last)
    headline, _ = farm.manager.live_state.overview()
    assert headline == "Rendering one job on one machine."


async def test_the_headline_does_not_hide_a_failure(farm: SmallFarm) -> None:
    def headline() -> str:
        return farm.manager.live_state.overview()[0]

    job, anna = await farm.job(Task()), await farm.worker()
    while (task := await farm.gets(anna)) is not None:
        await farm.fails(anna, task)
    assert headline() == "Nothing to render, but one failed job needs attention."
    await farm.management.reload()
    assert headline() == "Nothing to render, but one failed job needs attention."
    await farm.manager.repairs.dismiss(job, clock.fresh_request_id())
    assert headline() == "Nothing to render."


async def test_a_machine_is_off_since_the_same_time_whoever_manages(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna = await farm.worker()
    await farm.manager.worker_sessions.record_status(
        anna, WorkerStatus.OFFLINE, clock.fresh_request_id()
    )

    def off_since() -> object:
        live_state = farm.manager.live_state
        return render_worker(live_state.workers[anna], live_state.seen_ms[anna]).last_seen

    before, now_ms = off_since(), clock.now_ms()
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms + 600_000)
    await farm.management.start_managing()
    assert off_since() == before
