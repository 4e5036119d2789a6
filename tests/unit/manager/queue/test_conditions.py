"""Jobs wait for jobs and for a time, and keep to their limits of machines."""

from collections.abc import Callable
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.job_reports import Code, JobSummary
from flamenco_p2p.farm.jobs import Assignment, ConditionsChange, JobDependency
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once
from tests.unit.notices import TEST_FRAMES_READY


async def change(farm: SmallFarm, job: JobId, **values: Any) -> None:
    request = clock.fresh_request_id()
    await farm.manager.condition_changes.change(job, ConditionsChange(**values), request)


async def chain(farm: SmallFarm, *names: str) -> list[JobId]:
    """Submit jobs that each wait for the one before; without that, the last would be first."""
    jobs: list[JobId] = []
    for priority, name in enumerate(names):
        jobs.append(await farm.job(Task(), name=name, priority=priority))
        await change(farm, jobs[-1], after=tuple(map(JobDependency, jobs[-2:-1])))
    return jobs


async def summary(farm: SmallFarm, job: JobId) -> JobSummary:
    return next(farm.manager.live_state.with_summaries([await farm.shown(job)]))[1]


async def why(farm: SmallFarm, job: JobId) -> dict[Code, str]:
    return {one.code: one.sentence for one in (await farm.manager.job_reports.why_job(job))[1]}


async def cancel(farm: SmallFarm, job: JobId) -> None:
    await farm.replica.propose(
        jd.SetDesiredState(job=job, desired=DesiredState.CANCELED, activity="")
    )


async def test_a_chain_runs_in_its_order_also_after_a_restart(farm: SmallFarm) -> None:
    jobs = await chain(farm, "sim", "render", "encode")
    assert await why(farm, jobs[2]) == {Code.AFTER: "It waits for “render”."}
    await farm.management.reload()
    assert [task.job for task in await farm.does_all(await farm.worker())] == jobs


async def test_an_idle_worker_starts_as_soon_as_the_awaited_job_is_completed(
    farm: SmallFarm,
) -> None:
    first, second = await chain(farm, "sim", "render")
    anna, ben = await farm.worker("anna"), await farm.worker("ben")
    await farm.gets(anna)
    assert await farm.gets(ben) is None
    assignment, _ = await all_at_once(
        farm.manager.dispatch.long_poll(ben, wait_s=20), farm.completes(anna, TaskKey(first, 1))
    )
    assert isinstance(assignment, Assignment)
    assert assignment.task.job == second


async def test_a_canceled_job_holds_up_its_chain_until_that_continues_anyway(
    farm: SmallFarm,
) -> None:
    sim, render, encode = await chain(farm, "sim", "render", "encode")
    await cancel(farm, sim)
    await farm.management.reload()
    worker = await farm.worker()
    assert await farm.gets(worker) is None
    assert (await summary(farm, sim)).holds_up == "It holds up “render”, “encode”."
    held = await summary(farm, render)
    assert (held.waits_for, held.needs_attention) == (
        "It waits for “sim”, which was canceled.",
        True,
    )
    await farm.manager.condition_changes.continue_anyway(render, clock.fresh_request_id())
    assert [task.job for task in await farm.does_all(worker)] == [render, encode]


async def test_a_job_is_paused_when_the_unfinished_one_before_it_is_removed(
    farm: SmallFarm,
) -> None:
    sim, render, encode = await chain(farm, "sim", "render", "encode")
    worker = await farm.worker()
    await farm.gets(worker)
    await farm.completes(worker, TaskKey(sim, 1))
    await farm.replica.propose(jd.RemoveJob(job=sim))
    assert (await farm.shown(render)).status is JobStatus.QUEUED
    await farm.replica.propose(jd.RemoveJob(job=render))
    assert await farm.gets(worker) is None
    assert "was deleted" in (await why(farm, encode))[Code.PAUSED]


async def test_circles_and_unknown_jobs_and_limits_are_refused(farm: SmallFarm) -> None:
    sim, _, encode = await chain(farm, "sim", "render", "encode")
    for awaited, words in ((sim, "itself"), (encode, "neither"), (clock.fresh_job_id(), "no job")):
        with pytest.raises(Refused, match=words):
            await change(farm, sim, after=(JobDependency(awaited),))
    with pytest.raises(Refused, match="no limit “nuke”"):
        await change(farm, sim, limits=("nuke",))


async def test_a_circle_from_a_merge_needs_attention(farm: SmallFarm) -> None:
    sim, render = await chain(farm, "sim", "render")
    circle = ConditionsChange(after=(JobDependency(render),))
    await farm.replica.propose(jd.SetConditions(job=sim, change=circle))
    assert await why(farm, sim) == {
        Code.HELD_UP: "It waits for “render”, which waits for it in turn."
    }


@pytest.mark.usefixtures("window")
async def test_frame_by_frame_each_task_waits_for_its_own_frames(farm: SmallFarm) -> None:
    render = await farm.job(*[Task(name=f"render-{frame}") for frame in range(1, 7)])
    names = ("encode", "comp-7", "comp-5-6", "comp-3-4", "comp-1-2")
    comp = await farm.job(*[Task(name=name) for name in names], priority=90)
    await change(farm, comp, after=(JobDependency(render, by_frame=True),))
    done = await farm.does_all(await farm.worker())
    order = [task.no if task.job == render else names[task.no - 1] for task in done]
    assert order == [1, 2, "comp-1-2", 3, 4, "comp-3-4", 5, 6, "encode", "comp-7", "comp-5-6"]


async def test_a_requeued_frame_is_waited_for_again(farm: SmallFarm) -> None:
    render = await farm.job(Task(name="render-1"), Task(name="render-2"))
    comp = await farm.job(Task(name="comp-1", type="ffmpeg"))
    await change(farm, comp, after=(JobDependency(render, by_frame=True),))
    anna, ben = await farm.worker("anna"), await farm.worker("ben", types=("ffmpeg",))
    await farm.gets(anna)
    assert await farm.gets(ben) is None
    await farm.completes(anna, TaskKey(render, 1))
    await farm.replica.propose(jd.RequeueTasks(job=render, tasks=(1,), epoch=2, activity=""))
    assert await farm.gets(ben) is None
    await farm.gets(anna)
    await farm.completes(anna, TaskKey(render, 1))
    assert await farm.gets(ben) == TaskKey(comp, 1)


async def test_a_job_does_not_start_before_its_time(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    job, worker = await farm.job(Task()), await farm.worker()
    await change(farm, job, not_before_ms=clock.now_ms() + 60_000)
    await farm.manager.fair_queue.check()
    assert await farm.gets(worker) is None
    await farm.set(farm_paused=True)
    assert {Code.NOT_BEFORE, Code.FARM_PAUSED} <= {*await why(farm, job)}
    await farm.set(farm_paused=False)
    wait(61)
    await farm.manager.fair_queue.check()
    assert await farm.gets(worker) == TaskKey(job, 1)


async def test_a_machine_keeps_its_place_in_a_limited_job_between_two_tasks(
    farm: SmallFarm, wait: Callable[[int], None]
) -> None:
    job = await farm.job(*[Task()] * 5)
    await change(farm, job, max_machines=1)
    anna, ben = await farm.worker("anna"), await farm.worker("ben")
    for no in (1, 2):
        assert (await farm.gets(anna), await farm.gets(ben)) == (TaskKey(job, no), None)
        await farm.completes(anna, TaskKey(job, no))
        assert await farm.gets(ben) is None
    assert await why(farm, job) == {Code.LIMIT: "It is limited to 1 machine."}
    wait(4)
    await farm.manager.fair_queue.check()
    assert await farm.gets(ben) == TaskKey(job, 3)


async def test_no_job_is_ahead_of_one_that_has_all_its_machines(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task())
    await change(farm, job, max_machines=1)
    await farm.gets(await farm.worker("anna"))
    await farm.job(Task(), priority=90)
    assert "Ahead" not in (await why(farm, job))[Code.BUSY]


async def test_jobs_share_a_limit_also_with_the_frames_that_run_already(farm: SmallFarm) -> None:
    await farm.set(limits="Nuke 3")
    jobs = [await farm.job(*[Task()] * 20, submitter=name) for name in ("ana", "ben")]
    workers = [await farm.worker(f"worker {no}") for no in range(8)]
    await farm.gets(workers.pop())
    for job in jobs:
        await change(farm, job, limits=("nuke",))
    tasks = await all_at_once(*map(farm.gets, workers))
    assert sum(task is not None for task in tasks) == 2


async def test_a_job_waits_while_its_limit_is_missing(farm: SmallFarm) -> None:
    await farm.set(limits="nuke 1")
    job, worker = await farm.job(Task()), await farm.worker()
    await change(farm, job, limits=("nuke",))
    await farm.set(limits="nas 2")
    assert await farm.gets(worker) is None
    sentence = "Its limit “nuke” is 0 or missing in the setting “limits”."
    assert await why(farm, job) == {Code.LIMIT: sentence}
    assert (await farm.manager.forecast.of_job(await farm.shown(job))).why == sentence
    await farm.set(limits="nuke 1")
    assert await farm.gets(worker) == TaskKey(job, 1)


async def test_why_names_the_job_that_has_the_machines_of_a_limit(farm: SmallFarm) -> None:
    await farm.set(limits="nuke 1")
    first, second = await farm.job(Task(), Task(), name="first"), await farm.job(Task())
    for job in (first, second):
        await change(farm, job, limits=("nuke",))
    await farm.gets(await farm.worker())
    assert (await why(farm, first))[Code.LIMIT].endswith("used up by this job.")
    assert (await why(farm, second))[Code.LIMIT].endswith("used up by “first”.")
    await farm.job(Task(), name="first")
    assert (await why(farm, second))[Code.LIMIT].endswith("used up by “first v1”.")


async def test_mistakes_in_limits_are_named(farm: SmallFarm) -> None:
    with pytest.raises(Refused, match="“nuke” is there twice"):
        await farm.manager.settings.change({"limits": "nuke 1, Nuke 2"}, clock.fresh_request_id())
    await farm.set(limits="nuke 1")
    with pytest.raises(Refused, match="Do you mean “nuke”"):
        await change(farm, await farm.job(Task()), limits=("nuek",))


@pytest.mark.parametrize(
    ("desired", "cause", "words"),
    [
        (DesiredState.CANCELED, Cause.OTHER, "was canceled"),
        (DesiredState.PAUSED, Cause.OTHER, "is paused"),
        (DesiredState.PAUSED, Cause.TEST_FRAMES, "waits for approval"),
    ],
)
async def test_why_names_what_has_stopped_a_chain(
    farm: SmallFarm, desired: DesiredState, cause: Cause, words: str
) -> None:
    sim, _, encode = await chain(farm, "sim", "render", "encode")
    activity = TEST_FRAMES_READY if cause else ""
    await farm.replica.propose(
        jd.SetDesiredState(job=sim, desired=desired, activity=activity, cause=cause)
    )
    assert await why(farm, encode) == {
        Code.AFTER: f"It waits for “render”. “sim” must be completed first, but {words}."
    }
