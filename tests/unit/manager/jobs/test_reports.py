"""Reports about jobs, from the live state and the database."""

import asyncio

import pytest
from msgspec import UNSET

from flamenco_p2p import clock
from flamenco_p2p.common.notices import said
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.job_reports import Code
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.farm.workers import Availability, Takes
from flamenco_p2p.manager.queue import forecast
from flamenco_p2p.rules.jobs.estimates import StepEstimate
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task


async def test_a_job_that_a_new_manager_holds_back_says_so(farm: SmallFarm) -> None:
    job = await farm.job(Task())
    await farm.worker()
    await farm.management.start_managing(inherited_wait_s=60)
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.code is Code.HELD_BACK
    later = await farm.job(Task())
    _, (reason,) = await farm.manager.job_reports.why_job(later)
    assert reason.code is Code.SOON


@pytest.mark.parametrize("others_return", [False, True])
async def test_a_waiting_worker_gets_a_job_that_is_no_longer_held_back(
    farm: SmallFarm, others_return: bool
) -> None:
    await farm.job(Task())
    anna = await farm.worker()
    await farm.management.start_managing(inherited_wait_s=3600 if others_return else 0.05)
    if others_return:
        asyncio.get_running_loop().call_later(0.05, farm.management.release_inherited_jobs)
    assert await farm.manager.dispatch.long_poll(anna, wait_s=30) is not None


async def test_jobs_stay_held_back_while_another_part_of_the_farm_has_them(farm: SmallFarm) -> None:
    await farm.job(Task())
    anna, answers = await farm.worker(), [False, True]
    await farm.management.start_managing(0.01, waits_longer=answers.pop)
    assert await farm.manager.dispatch.long_poll(anna, wait_s=30) is not None
    assert not answers


async def test_a_worker_with_tasks_of_two_jobs_is_named_for_both(farm: SmallFarm) -> None:
    jobs = [await farm.job(Task()), await farm.job(Task())]
    anna = await farm.worker("anna")
    await farm.manager.dispatch.long_poll(anna, running={await farm.gets(anna)})
    for job in jobs:
        _, (reason,) = await farm.manager.job_reports.why_job(job)
        assert reason.sentence == "It runs on anna."


async def test_steps_of_canceled_tasks_do_not_count_for_the_estimate(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    job_reports = farm.manager.job_reports
    monkeypatch.setattr(forecast, "estimate_step", lambda *_: StepEstimate(1, 1, 1))
    job = await farm.job(*[Task(steps=10)] * 40)
    await farm.worker()

    async def likely() -> int | None:
        estimate = (await job_reports.details(job)).eta
        return None if estimate is UNSET else estimate.likely_s

    assert await likely() == 400
    for task in (TaskKey(job, no) for no in (3, 4, 5)):
        request = clock.fresh_request_id()
        await farm.manager.job_control.set_task_status(task, TaskStatus.CANCELED, "", request)
    assert await likely() == 370


@pytest.mark.parametrize("chunks", [(12,), (2, 10)])
async def test_the_frames_of_a_running_chunk_give_an_estimate(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch, chunks: tuple[int, ...]
) -> None:
    job = await farm.job(*(Task(steps=size) for size in chunks), Task())
    anna, _idle = await farm.worker("anna"), await farm.worker("berta")
    now_ms, estimates = [clock.now_ms() + 1000], []
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms[0])
    for size in chunks:
        task = await farm.gets(anna)
        for frame in range(1, size + 1):
            now_ms[0] += 5000
            await farm.manager.dispatch.report(anna, task, TaskUpdate(steps_completed=frame))
            estimates.append((await farm.manager.job_reports.details(job)).eta.likely_s)
        await farm.completes(anna, task)
    assert estimates[:10] == [None, None, *range(50, 10, -5)]


async def test_a_pausing_job_has_no_estimate_even_while_a_worker_is_at_it(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), Task(), Task())
    anna = await farm.worker()
    first = await farm.gets(anna)
    assert first is not None
    await farm.completes(anna, first)
    await farm.gets(anna)
    request = clock.fresh_request_id()
    await farm.manager.job_control.set_job_status(job, JobStatus.PAUSED, "", request)
    details = await farm.manager.job_reports.details(job)
    assert details.status is JobStatus.PAUSE_REQUESTED
    assert details.eta is not UNSET
    assert details.eta.why == "The job is pausing."


async def test_a_completed_job_lists_the_remarks_of_its_tasks(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task())
    anna = await farm.worker()
    for notices in ((), (said("There is no video."),)):
        task = await farm.gets(anna)
        assert task is not None
        assert (await farm.manager.job_reports.details(job)).remarks == ()
        report = TaskUpdate(task_status=TaskStatus.COMPLETED, notices=notices)
        await farm.manager.dispatch.report(anna, task, report)
    assert (await farm.manager.job_reports.details(job)).remarks == ("There is no video.",)


async def test_the_headline_counts_a_machine_that_finishes_a_pausing_job(farm: SmallFarm) -> None:
    first, _ = await farm.job(Task(), Task(), priority=90), await farm.job(Task())
    await farm.gets(await farm.worker("anna"))
    request = clock.fresh_request_id()
    await farm.manager.job_control.set_job_status(first, JobStatus.PAUSED, "", request)
    await farm.gets(await farm.worker("bert"))
    assert farm.manager.live_state.overview()[0] == (
        "Rendering one job on one machine; one other finishes its frame before a pause."
    )


async def test_a_machine_that_has_failed_the_only_ready_task_is_not_promised(farm) -> None:
    job = await farm.job(Task(), Task(), Task(after=[1, 2]))
    await farm.gets(await farm.worker("bert"))
    anna = await farm.worker("anna")
    while task := await farm.gets(anna):
        await farm.fails(anna, task)
    _, reasons = await farm.manager.job_reports.why_job(job)
    assert "anna is free" not in " ".join(one.sentence for one in reasons)


async def test_a_machine_with_a_suspended_frame_is_not_at_work(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task()), await farm.worker("anna")
    held = Availability(takes=Takes.NOTHING, reason="on battery", held=(await farm.gets(anna),))
    farm.manager.workers.use.report(anna, held)
    assert not (await farm.manager.job_reports.details(job)).at_work
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.sentence == "It waits on anna (on battery)."


async def test_details_tell_how_far_the_only_running_frame_is(farm: SmallFarm) -> None:
    job, anna = await farm.job(Task(), Task()), await farm.worker("anna")
    progress = FrameProgress(0.6, 75)
    await farm.manager.dispatch.report(anna, await farm.gets(anna), TaskUpdate(frame=progress))
    assert (await farm.manager.job_reports.details(job)).frame == progress
    await farm.gets(await farm.worker("berta"))
    assert (await farm.manager.job_reports.details(job)).frame is UNSET


async def test_a_job_whose_override_chooses_the_processor_asks_for_no_card(farm: SmallFarm) -> None:
    job = await farm.job(Task(), device=DeviceNeed(gpu=True), overrides={"device": "cpu"})
    assert (await farm.manager.job_reports.details(job)).device.cpu_allowed
