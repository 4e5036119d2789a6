"""A worker renders short frames in one go, and each of them stays a task of its own."""

import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId, format_id
from flamenco_p2p.farm.jobs import Assignment, JobDependency
from flamenco_p2p.farm.statuses import JobStatus, TaskStatus
from flamenco_p2p.manager.queue import fair_queue
from flamenco_p2p.manager.work import claims
from flamenco_p2p.wire.tasks import BatchResult, TaskUpdate
from tests.unit.manager.queue.test_conditions import change
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME, LONG_S
from tests.unit.rules.frames.test_batches import commands

FRAMES = 20


@pytest.fixture
async def workers(farm: SmallFarm) -> tuple[WorkerId, WorkerId]:
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    await farm.job(*(Task(commands=commands(f"{n + 1}")) for n in range(FRAMES)), checkout=CHECKOUT)
    return await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)


async def begin_batch(farm: SmallFarm, worker: WorkerId) -> Assignment:
    """Let a worker complete frame 1, and get frame 2 with 3 to 5."""
    first = await farm.gets(worker)
    batch = await farm.manager.dispatch.reserve_next(worker, first, 4)
    assert [one.frame for one in batch.batch] == [3, 4, 5]
    await farm.completes(worker, first)
    assert await farm.gets(worker) == batch.task
    return batch


def made(frame: int) -> tuple[OutputFile, ...]:
    return (OutputFile(f"{frame}.png", "ab" * 32, frame),)


async def report(farm: SmallFarm, worker: WorkerId, batch: Assignment, others: int = 3) -> None:
    results = tuple(
        BatchResult(
            task=one.task,
            attempt=format_id(one.attempt),
            epoch=one.epoch,
            activity="",
            files=made(one.frame),
        )
        for one in batch.batch[:others]
    )
    update = TaskUpdate(
        task_status=TaskStatus.COMPLETED, attempt=format_id(batch.attempt),
        files=made(2), batch=results,
    )  # fmt: skip
    await farm.manager.dispatch.report(worker, batch.task, update)


async def results(farm: SmallFarm, batch: Assignment) -> dict[int, str]:
    found = [one async for page in farm.manager.files.result_pages(batch.task.job) for one in page]
    return {one.task.no: one.file.path for one in found}


async def test_frames_of_a_batch_that_lack_new_overrides_are_rendered_again(farm, workers) -> None:
    anna, _ = workers
    batch, request = await begin_batch(farm, anna), clock.fresh_request_id()
    await farm.manager.job_control.set_overrides(batch.task.job, {"samples": 8}, request)
    await report(farm, anna, batch)
    assert await results(farm, batch) == {2: "2.png"}
    assert (await farm.gets(anna)).no == 3


async def test_each_task_of_a_batch_gets_its_own_result(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    batch = await begin_batch(farm, anna)
    assert (await farm.gets(berta)).no == 6
    for _ in range(2):  # the answer was lost
        await report(farm, anna, batch)
    assert await results(farm, batch) == {no: f"{no}.png" for no in (2, 3, 4, 5)}
    assert [task.no for task in await farm.does_all(anna)] == [*range(7, FRAMES + 1)]


async def test_a_batch_counts_as_one_machine_of_a_limit_until_its_end(
    farm: SmallFarm, workers
) -> None:
    anna, berta = workers
    await farm.set(limits="nuke 2")
    (job,) = farm.manager.live_state.jobs
    await change(farm, job, limits=("nuke",))
    batch = await begin_batch(farm, anna)
    own = await farm.gets(berta)
    carl = await farm.worker("carl", node=HOME)
    assert await farm.manager.dispatch.long_poll(carl) is None
    await farm.set(limits="nuke 1")
    await farm.completes(berta, own)
    assert await farm.manager.dispatch.long_poll(berta) is None
    await report(farm, anna, batch)
    assert len(await results(farm, batch)) == 4


async def test_the_tasks_of_a_finished_batch_keep_no_place_in_a_limit(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, berta = workers
    monkeypatch.setattr(fair_queue, "BETWEEN_TASKS_MS", 0)
    (job,) = farm.manager.live_state.jobs
    await change(farm, job, max_machines=1)
    batch = await begin_batch(farm, anna)
    assert await farm.manager.dispatch.long_poll(berta) is None
    await report(farm, anna, batch, others=1)
    await farm.manager.fair_queue.check()
    assert (await farm.gets(berta)).no == 4


async def test_a_job_that_follows_another_frame_by_frame_has_no_batches(
    farm: SmallFarm, workers
) -> None:
    anna, _ = workers
    (job,) = farm.manager.live_state.jobs
    before = await farm.job(Task(), priority=99)
    await farm.completes(anna, await farm.gets(anna))
    await change(farm, job, after=(JobDependency(before, by_frame=True),))
    assert (await farm.manager.dispatch.reserve_next(anna, await farm.gets(anna), 4)).batch == ()


async def test_the_attempts_of_a_batch_share_its_time(farm: SmallFarm, workers) -> None:
    anna, _ = workers
    await report(farm, anna, await begin_batch(farm, anna))
    query = "SELECT started_ms, ended_ms FROM attempts WHERE task_no > 1 ORDER BY task_no"
    times = await farm.reads.ask(lambda db: db.execute(query).fetchall())
    assert [ended for _, ended in times[:-1]] == [started for started, _ in times[1:]]
    assert len({ended - started for started, ended in times[1:]}) == 1


async def test_unfinished_tasks_of_a_batch_are_given_out_again(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    await report(farm, anna, await begin_batch(farm, anna), others=1)
    assert [task.no for task in await farm.does_all(berta)] == [*range(4, FRAMES + 1)]


async def test_the_batch_of_a_lost_worker_goes_to_others(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(claims, "REPORT_S", 0.01)
    anna, berta = workers
    await begin_batch(farm, anna)
    assert [task.no for task in await farm.does_all(berta)] == [*range(6, FRAMES + 1)]
    await farm.replica.propose(jd.HandBackTasks(worker=anna, activity="silent"))
    given = [(await farm.manager.dispatch.long_poll(berta, LONG_S)).task]
    await farm.completes(berta, given[0])
    assert [task.no for task in (*given, *await farm.does_all(berta))] == [2, 3, 4, 5]


async def test_a_batch_counts_after_its_lease_or_its_manager_is_gone(
    farm: SmallFarm, workers
) -> None:
    anna, berta = workers
    batch = await begin_batch(farm, anna)
    await farm.replica.propose(jd.HandBackTasks(worker=anna, activity="silent"))
    await farm.management.stop_managing()
    await farm.management.start_managing()
    await report(farm, anna, batch)
    assert [task.no for task in await farm.does_all(berta)] == [*range(6, FRAMES + 1)]


async def test_what_people_did_to_tasks_of_a_batch_stays(farm: SmallFarm, workers) -> None:
    anna, _ = workers
    batch = await begin_batch(farm, anna)
    job = batch.task.job
    await farm.replica.propose(jd.CancelTasks(job=job, tasks=(2, 3, 4), activity=""))
    await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(2, 4), epoch=2, activity=""))
    with pytest.raises(Conflict, match="requeued"):
        await report(farm, anna, batch)
    assert await results(farm, batch) == {5: "5.png"}


async def test_a_failed_task_is_rendered_alone(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    first = await farm.gets(anna)
    for _ in range(2):
        await farm.completes(berta, await farm.gets(berta))
    fourth = await farm.gets(berta)
    await farm.fails(berta, fourth)
    alone = await farm.manager.dispatch.reserve_next(anna, first, 4)
    assert (alone.task, alone.batch) == (TaskKey(first.job, 4), ())


async def test_no_batch_hurries_past_test_frames(farm: SmallFarm, workers) -> None:
    frames = [Task(commands=commands(f"{n + 1}")) for n in range(FRAMES)]
    tasks = (*frames[:3], Task(type="pause", after=(1, 2, 3)), *frames[3:])
    job = await farm.job(*tasks, checkout=CHECKOUT, priority=51)
    first = await farm.gets(workers[0])
    second = await farm.manager.dispatch.reserve_next(workers[0], first, 10)
    assert (second.task, second.batch) == (TaskKey(job, 2), ())


async def interrupt(farm: SmallFarm, job: JobId, status: JobStatus) -> None:
    await farm.manager.job_control.set_job_status(job, status, "", clock.fresh_request_id())


@pytest.mark.parametrize("status", [JobStatus.PAUSED, JobStatus.CANCELED])
async def test_nobody_else_gets_the_tasks_of_batches_after_a_short_interruption(
    farm: SmallFarm, workers, status: JobStatus
) -> None:
    anna, berta = workers
    batch = await begin_batch(farm, anna)
    following = await farm.manager.dispatch.reserve_next(anna, batch.task, 4)
    assert [one.frame for one in following.batch] == [7, 8, 9]
    await interrupt(farm, batch.task.job, status)
    await interrupt(farm, batch.task.job, JobStatus.QUEUED)
    assert [task.no for task in await farm.does_all(berta)] == [*range(10, FRAMES + 1)]


@pytest.mark.parametrize("has_frames", [False, True])
async def test_a_batch_that_was_not_assigned_waits_for_the_report_of_its_worker(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch, has_frames: bool
) -> None:
    monkeypatch.setattr(claims, "REPORT_S", 3600)
    anna, berta = workers
    first = await farm.gets(anna)
    batch = await farm.manager.dispatch.reserve_next(anna, first, 4)
    await farm.completes(anna, first)
    await interrupt(farm, first.job, JobStatus.PAUSED)
    assert await farm.gets(anna) is None
    await interrupt(farm, first.job, JobStatus.QUEUED)
    assert [task.no for task in await farm.does_all(berta)] == [*range(6, FRAMES + 1)]
    if has_frames:
        await report(farm, anna, batch, others=1)
    left = [task.no for task in await farm.does_all(anna)]
    assert left == ([4, 5] if has_frames else [2, 3, 4, 5])


async def test_the_batch_of_a_worker_that_has_signed_off_goes_to_others_at_once(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(claims, "REPORT_S", 3600)
    anna, berta = workers
    await begin_batch(farm, anna)
    await farm.manager.worker_sessions.sign_off(anna, clock.fresh_request_id())
    assert [task.no for task in await farm.does_all(berta)] == [*range(2, FRAMES + 1)]


async def test_the_next_batch_of_a_worker_that_has_signed_off_goes_to_others_at_once(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(claims, "REPORT_S", 3600)
    monkeypatch.setattr(claims, "RESERVED_S", 3600)
    anna, berta = workers
    assert (await farm.manager.dispatch.reserve_next(anna, await farm.gets(anna), 4)).batch
    await farm.manager.worker_sessions.sign_off(anna, clock.fresh_request_id())
    assert sorted(task.no for task in await farm.does_all(berta)) == [*range(1, FRAMES + 1)]


async def test_a_new_manager_takes_a_batch_that_was_only_reserved(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    first = await farm.gets(anna)
    batch = await farm.manager.dispatch.reserve_next(anna, first, 4)
    table = farm.manager.live_state.claims
    table.end(table.reserved_for(anna))  # another node never had it
    await farm.management.stop_managing()
    await farm.management.start_managing()
    with pytest.raises(Conflict, match="never given"):
        await report(farm, berta, batch)
    await report(farm, anna, batch)
    assert await results(farm, batch) == {no: f"{no}.png" for no in (2, 3, 4, 5)}


async def test_a_node_that_manages_again_still_knows_its_batches(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    batch = await begin_batch(farm, anna)
    following = await farm.manager.dispatch.reserve_next(anna, batch.task, 4)
    await farm.management.stop_managing()
    await farm.management.start_managing()
    assert [task.no for task in await farm.does_all(berta)] == [*range(10, FRAMES + 1)]
    await report(farm, anna, batch)
    assert (await farm.manager.dispatch.long_poll(anna)).attempt == following.attempt


async def test_a_batch_is_no_slow_frame_until_it_must_be_stuck(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    batch = await begin_batch(farm, anna)
    await farm.does_all(berta)
    await farm.manager.second_attempts.check(clock.now_ms() + 5000)
    assert await farm.gets(berta) is None
    await farm.manager.second_attempts.check(clock.now_ms() + 30_000)
    assert [task.no for task in await farm.does_all(berta)] == [3, 4, 5]  # before any is repeated
    await farm.manager.second_attempts.check(clock.now_ms() + 30_000)
    assert await farm.gets(berta) == batch.task


async def test_a_batch_that_is_being_assigned_is_not_reserved_for_another_worker(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, berta = workers
    dispatch, others = farm.manager.dispatch, []
    first, own = await farm.gets(anna), await farm.gets(berta)
    batch = await dispatch.reserve_next(anna, first, 4)
    await farm.completes(anna, first)
    await interrupt(farm, first.job, JobStatus.PAUSED)
    await interrupt(farm, first.job, JobStatus.QUEUED)  # the queue is read anew for the next one
    propose = farm.replica.propose

    async def assign_late(decision):
        others.append(await dispatch.reserve_next(berta, own, 4))
        return await propose(decision)

    monkeypatch.setattr(farm.replica, "propose", assign_late)
    assert await farm.gets(anna) == batch.task
    assert [one.task.no for one in others] == [7]


async def test_a_slow_machine_gets_no_batch_that_a_quick_one_would_wait_for(
    farm: SmallFarm, workers
) -> None:
    quick, slow = workers
    await farm.manager.dispatch.reserve_next(quick, await farm.gets(quick), 26)
    assert (await farm.manager.dispatch.reserve_next(slow, await farm.gets(slow), 2)).batch == ()


async def test_the_frames_behind_a_long_one_go_to_machines_one_by_one(
    farm: SmallFarm, workers, monkeypatch: pytest.MonkeyPatch
) -> None:
    """They may be long, too: in another batch, they would wait for each other."""
    monkeypatch.setattr(claims, "LONG_FRAME_S", 0)
    anna, berta = workers
    own = await farm.gets(berta)
    await farm.completes(anna, await farm.gets(anna))
    present = await farm.gets(anna)
    batch = await farm.manager.dispatch.reserve_next(anna, present, 4)
    await farm.completes(anna, present)
    assert await farm.gets(anna) == batch.task
    await report(farm, anna, batch, others=0)
    following = await farm.manager.dispatch.reserve_next(berta, own, 4)
    assert (following.task.no, following.batch) == (batch.batch[0].task, ())
