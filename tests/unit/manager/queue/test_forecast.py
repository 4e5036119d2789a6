"""Forecasting when all jobs are finished."""

import re
from collections.abc import Callable

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.workers import SleepSchedule
from tests.unit.manager.small_farm import SmallFarm, Task

SCENE = {"settings": b'{"blendfile": "/shots/7.blend"}'}
OTHER = {"settings": b'{"blendfile": "/shots/8.blend"}'}


async def test_a_new_job_is_estimated_from_the_previous_job_of_the_same_file(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    forecast = farm.manager.forecast
    assert await forecast.forecast() is None
    anna = await farm.worker()
    await farm.job(Task(), Task(), **SCENE)
    began = clock.now_ms()
    for minute in (1, 2):
        task = await farm.gets(anna)
        assert task is not None
        monkeypatch.setattr(clock, "now_ms", lambda at=began + minute * 60_000: at)
        await farm.completes(anna, task)
    assert await forecast.forecast() is None
    await farm.job(*[Task()] * 10, **SCENE)
    result = await forecast.forecast()
    assert result is not None
    assert result.estimate.likely_s == pytest.approx(600, abs=10)
    await farm.job(Task(), **OTHER)
    await farm.job(Task(), type="render-image", **SCENE)  # its steps are no frames
    result = await forecast.forecast()
    assert result is not None
    assert result.unknown == 2


async def test_a_machine_with_two_frames_at_a_time_needs_half_as_long(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    job, anna = await farm.job(*[Task()] * 24), await farm.worker()
    for _ in range(2):
        first = await farm.gets(anna)
        beside = await farm.manager.dispatch.task_beside(anna, first)
        wait(60)
        await farm.completes(anna, first)
        await farm.completes(anna, beside.task)
    estimate = await farm.manager.forecast.of_job(await farm.shown(job))
    assert estimate.likely_s == pytest.approx(600, abs=10)


async def measured_job(farm: SmallFarm, wait: Callable[[int], None], person: str) -> JobId:
    """Submit a job of which three frames have taken a minute each, and 30 are left."""
    job = await farm.job(*[Task(type=person)] * 33, submitter=person, name=f"by {person}")
    worker = await farm.worker(person, types=(person,))
    for _ in range(3):
        task = await farm.gets(worker)
        assert task is not None
        wait(60)
        await farm.completes(worker, task)
    await farm.replica.propose(d.RemoveWorker(worker=worker))
    return job


async def test_a_higher_priority_says_whose_job_would_be_later(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    await measured_job(farm, wait, "ben")
    ana = await farm.shown(await measured_job(farm, wait, "ana"))
    await farm.replica.propose(jd.SetPriority(job=ana.id, priority=40))
    await farm.worker(types=("ana", "ben"))
    assert (await farm.manager.forecast.of_job(ana)).likely_s == pytest.approx(3600, rel=0.05)
    outlook = await farm.manager.forecast.with_priority(ana, 70)
    assert outlook.estimate.likely_s == pytest.approx(1800, rel=0.05)
    assert re.fullmatch(
        r"At 70 it is done at .*, and ben's “by ben” 3\d min later.", outlook.sentence
    )


async def test_the_estimate_leaves_out_the_hours_in_which_machines_sleep(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    job = await farm.shown(await measured_job(farm, wait, "ana"))
    minute = clock.now_ms() // 60_000
    schedule = SleepSchedule(
        is_active=True, start=(minute + 10) % 1440, end=(minute + 130) % 1440, time_zone="UTC"
    )
    worker = await farm.worker(types=("ana",))
    await farm.replica.propose(d.SetSleepSchedule(worker=worker, schedule=schedule))
    assert (await farm.manager.forecast.of_job(job)).likely_s == pytest.approx(9000, abs=120)


async def test_why_says_who_is_ahead_and_for_what_reason(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    ana = await measured_job(farm, wait, "ana")
    await farm.job(Task(type="ana"), priority=99)
    await farm.gets(await farm.worker(types=("ana",)))
    await farm.job(*[Task()] * 20, submitter="ben@desk")
    wait(5)
    await farm.manager.fair_queue.check()
    _, (reason,) = await farm.manager.job_reports.why_job(ana)
    assert reason.sentence.endswith(
        "1 job, as ben has had less of the farm lately than ana (0 min against 3 min)."
    )


async def time_left(farm: SmallFarm, job: JobId) -> int | None:
    return (await farm.manager.forecast.of_job(await farm.shown(job))).likely_s


async def renders(farm: SmallFarm, wait: Callable[[int], None], worker, *seconds: int) -> None:
    for one in seconds:
        task = await farm.gets(worker)
        wait(one)
        await farm.completes(worker, task)


async def test_the_estimate_follows_the_machines_that_are_left(farm: SmallFarm, wait) -> None:
    job = await farm.job(*[Task()] * 84)
    laptop, box = await farm.worker("laptop"), await farm.worker("box")
    await renders(farm, wait, laptop, 60, 60)
    await renders(farm, wait, box, *[10] * 12)
    assert await time_left(farm, job) == pytest.approx(600, rel=0.05)
    await farm.replica.propose(d.RemoveWorker(worker=box))
    assert await time_left(farm, job) == pytest.approx(70 * 60, rel=0.05)


async def test_small_test_frames_give_no_estimate(farm: SmallFarm, wait) -> None:
    job = await farm.job(*(Task(name=f"test-{no}") for no in (1, 2, 3)), *[Task()] * 13)
    anna = await farm.worker()
    await renders(farm, wait, anna, 1, 1, 1, 60)
    assert await time_left(farm, job) is None
    await renders(farm, wait, anna, 60, 60)
    assert await time_left(farm, job) == pytest.approx(600, rel=0.05)


async def test_frames_from_before_an_override_give_no_estimate(farm: SmallFarm, wait) -> None:
    job, anna = await farm.job(*[Task()] * 22), await farm.worker()
    await renders(farm, wait, anna, *[60] * 9)
    assert await time_left(farm, job) == pytest.approx(13 * 60, rel=0.05)
    await farm.manager.job_control.set_overrides(job, {"samples": 1}, clock.fresh_request_id())
    assert await time_left(farm, job) is None
    await renders(farm, wait, anna, 5, 5, 5)
    assert await time_left(farm, job) == pytest.approx(50, rel=0.1)


async def test_a_far_slower_first_frame_ends_the_estimate_from_the_draft(
    farm: SmallFarm, wait
) -> None:
    await farm.job(Task(), Task(), **SCENE)
    await renders(farm, wait, anna := await farm.worker(), 2, 2)
    job = await farm.job(*[Task()] * 100, **SCENE)
    assert await time_left(farm, job) == pytest.approx(200, rel=0.1)
    await renders(farm, wait, anna, 60)
    assert await time_left(farm, job) is None


async def test_a_job_behind_an_unmeasured_one_has_only_a_range(farm: SmallFarm, wait) -> None:
    job, anna = await farm.job(*[Task()] * 33), await farm.worker()
    await renders(farm, wait, anna, 60, 60, 60)
    await farm.job(*[Task()] * 200, priority=90)
    estimate = await farm.manager.forecast.of_job(await farm.shown(job))
    assert estimate.likely_s is None
    assert estimate.earliest_s < estimate.latest_s


async def test_an_urgent_job_waits_for_the_frame_that_is_running(farm: SmallFarm, wait) -> None:
    anna = await farm.worker()
    await farm.job(Task(), Task(), **SCENE)
    await renders(farm, wait, anna, 5, 5)
    await farm.job(*[Task()] * 30, **OTHER)
    await renders(farm, wait, anna, 600, 600, 600)
    await farm.gets(anna)
    urgent = await farm.job(*[Task()] * 20, priority=90, **SCENE)
    assert await time_left(farm, urgent) == pytest.approx(700, rel=0.05)
