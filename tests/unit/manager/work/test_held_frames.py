"""The rest of a hold goes to the Blender that has its picture, and wrong copies never count."""

import sqlite3
from contextlib import closing
from pathlib import Path

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.holds import HoldFinding, HoldOrder, HoldReport
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.rules.frames.holds import Holds, rendered_share
from flamenco_p2p.rules.plan.runs import PATIENCE_S
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.manager.work.test_reservations import CHECKOUT, HOME
from tests.unit.rules.frames.test_batches import commands

FRAMES = 24
TWOS = HoldReport(found=12, spans=tuple((n, n + 1) for n in range(1, FRAMES, 2)))
STILL = HoldReport(found=23, spans=((1, FRAMES),))
LOOP = HoldReport(found=18, repeats=tuple((n + 1, n % 6 + 1) for n in range(6, FRAMES)))
COPY = HoldReport(copied=1, saved_s=5700)


@pytest.fixture
async def workers(farm: SmallFarm, monkeypatch: pytest.MonkeyPatch) -> tuple[WorkerId, WorkerId]:
    """Their job has every fourth frame first."""
    monkeypatch.setattr("flamenco_p2p.manager.work.task_window.WINDOW", 5)
    farm.nodes[:] = [NodeView(id=HOME, name="home", online=True)]
    farm.manager.workers.files.check_nodes(clock.steady_s())
    tasks = (
        Task(commands=commands(f"{n}"), priority=50 - bool(n % 4)) for n in range(1, FRAMES + 1)
    )
    await farm.job(*tasks, checkout=CHECKOUT, holds=True, settings=b'{"frames": "1-24"}')
    return await farm.worker("anna", node=HOME), await farm.worker("berta", node=HOME)


async def completes(farm: SmallFarm, worker: WorkerId, task: TaskKey, holds: HoldReport) -> None:
    update = TaskUpdate(task_status=TaskStatus.COMPLETED, holds=holds)
    await farm.manager.dispatch.report(worker, task, update)


async def does(farm: SmallFarm, worker: WorkerId, holds: HoldReport | None = None) -> TaskKey:
    task = await farm.gets(worker)
    await completes(farm, worker, task, holds or HoldReport())
    return task


async def next_order(farm: SmallFarm, worker: WorkerId) -> HoldOrder | None:
    return farm.manager.held_frames.order_for(worker, await farm.manager.dispatch.long_poll(worker))


async def test_each_hold_stays_on_one_machine(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    await farm.gets(berta)
    done = {anna: [(await does(farm, anna, TWOS)).no], berta: [(await does(farm, berta)).no]}
    for turn in range(11):
        for worker in workers:
            done[worker].append((await does(farm, worker, None if turn % 2 else COPY)).no)
    assert done[berta] == [4, 3, 15, 16, 23, 24, 5, 6, 13, 14, 21, 22]


async def test_the_repeats_of_a_loop_go_to_the_machine_with_their_picture(
    farm: SmallFarm, workers
) -> None:
    anna, berta = workers
    first = await does(farm, anna, LOOP)
    done = {anna: [first.no], berta: [(await does(farm, berta)).no]}
    for _ in range(3):
        for worker in workers:
            done[worker].append((await does(farm, worker, COPY)).no)
    assert done == {anna: [4, 10, 16, 22], berta: [2, 8, 14, 20]}
    (attempt,) = await TaskHistory(farm.reads).attempts(first)
    assert attempt.completion.holds == HoldReport(found=18)


def test_chunks_with_the_same_pictures_are_one_hold() -> None:
    holds = Holds()
    chunks = [([*range(first, first + 3)], (0, first)) for first in range(1, FRAMES, 3)]
    holds.learn(LOOP, chunks)
    assert [no for _, no in holds.copies_for(WorkerId(b"anna"), 7)] == [1, 7, 13, 19]


async def test_each_blender_of_a_machine_and_each_batch_gets_whole_holds(
    farm: SmallFarm, workers
) -> None:
    anna, dispatch = workers[0], farm.manager.dispatch
    await does(farm, anna, TWOS)
    await does(farm, anna, COPY)
    first = await farm.gets(anna)
    beside = (await dispatch.task_beside(anna, first)).task
    batch = await dispatch.reserve_next(anna, first, 3)
    assert [first.no, batch.task.no, *(one.frame for one in batch.batch)] == [7, 8, 15, 16]
    await farm.completes(anna, beside)
    assert (beside.no, (await dispatch.task_beside(anna, first)).task.no) == (11, 12)


@pytest.mark.parametrize("holds", [STILL, TWOS], ids=["one hold", "many holds"])
async def test_test_frames_come_before_the_rest_of_their_holds(farm: SmallFarm, holds) -> None:
    tested = (1, 12, FRAMES)
    await farm.job(
        *(Task(commands=commands(f"{n}")) for n in tested),
        Task(type="pause", after=(1, 2, 3)),
        *(Task(commands=commands(f"{n}")) for n in range(1, FRAMES) if n not in tested),
        holds=True,
        settings=b'{"frames": "1-24"}',
    )
    anna = await farm.worker()
    assert [(await does(farm, anna, holds)).no for _ in tested] == [1, 2, 3]


async def test_a_hold_is_finished_before_a_more_urgent_job(farm: SmallFarm, workers) -> None:
    first = await does(farm, workers[0], TWOS)
    urgent = await farm.job(Task(), priority=90)
    assert [(await does(farm, workers[0], COPY)).job for _ in range(2)] == [first.job, urgent]


@pytest.mark.parametrize("renders", [False, True], ids=["leaves", "never copies"])
async def test_others_get_a_hold_that_its_owner_does_not_copy(
    farm: SmallFarm, workers, wait, *, renders: bool
) -> None:
    anna, berta = workers
    await does(farm, anna, STILL)
    await farm.manager.frame_plans.check(0)
    assert await farm.gets(berta) is None
    if renders:
        for _ in range(3):
            await does(farm, anna)
        await farm.gets(anna)
    wait(round(PATIENCE_S))
    await farm.manager.frame_plans.check(0)
    assert await farm.gets(berta) is not None


async def test_a_frame_that_is_requested_again_is_rendered(farm: SmallFarm, workers) -> None:
    anna, berta = workers
    job, no = await does(farm, anna, STILL)
    assert (await next_order(farm, anna)).known == STILL.found
    await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(no,), epoch=2, activity=""))
    assert await next_order(farm, berta) is None


async def test_copies_are_counted_but_are_no_measure_for_renders(farm: SmallFarm, workers) -> None:
    for holds in (TWOS, COPY, None, COPY):
        job = await farm.shown((await does(farm, workers[0], holds)).job)
    summary = (await farm.manager.job_reports.details(job.id)).holds
    assert summary.sentence == "2 of 24 frames were copied as holds; saved up to 3 h 10 min."
    assert len(await TaskHistory(farm.reads).task_durations(job)) == 2
    assert rendered_share(job, summary.copied) == 0.5


async def test_what_both_parts_of_a_farm_have_done_counts_once(
    farm: SmallFarm, workers, tmp_path: Path
) -> None:
    for holds in (TWOS, COPY):
        job = await farm.shown((await does(farm, workers[0], holds)).job)
    with closing(sqlite3.connect(tmp_path / "farm.db")) as db:  # as a merge does
        db.executescript("""
            CREATE TEMP TABLE other AS SELECT * FROM attempts;
            UPDATE other SET attempt_id = randomblob(16), ended_ms = ended_ms + 1;
            INSERT INTO attempts SELECT * FROM other""")
    assert await TaskHistory(farm.reads).copies(job) == (1, COPY.saved_s)


async def test_held_frames_that_were_rendered_are_not_expected_as_copies(
    farm: SmallFarm, workers
) -> None:
    for holds in (TWOS, *[None] * 11):
        job = await farm.shown((await does(farm, workers[0], holds)).job)
    await farm.manager.held_frames.check(0)
    assert rendered_share(job, await farm.manager.forecast.finished_holds(job)) >= 0.5


async def test_a_difference_requeues_earlier_and_later_copies_under_any_manager(
    farm: SmallFarm, workers
) -> None:
    anna, berta = workers
    job, _ = await does(farm, anna, TWOS)
    earlier = await does(farm, anna, COPY)
    later = await farm.gets(berta)
    await does(farm, anna, HoldReport(finding=HoldFinding.DIFFERS))
    await farm.management.stop_managing()
    await farm.management.reload()
    await farm.management.start_managing()
    await completes(farm, berta, later, COPY)
    assert await next_order(farm, anna) is None
    rest = await farm.does_all(anna)
    assert (len(rest), earlier in rest, later in rest) == (FRAMES - 2, True, True)
    assert "No frame is copied" in (await farm.manager.job_reports.details(job)).holds.sentence
