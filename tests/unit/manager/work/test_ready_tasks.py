"""The order of tasks, also when jobs and tasks change between two requests."""

import asyncio
from collections import Counter
from pathlib import Path
from random import Random

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.events import JobRemoved
from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.farm.statuses import DesiredState, TaskStatus, WorkerStatus
from flamenco_p2p.farm.workers import InstalledBlender
from flamenco_p2p.manager.work import task_window
from flamenco_p2p.store.reads.farm import FarmReads
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once, small_farm


async def set_priority(farm: SmallFarm, job: JobId, priority: int) -> None:
    await farm.replica.propose(jd.SetPriority(job=job, priority=priority))


async def want(farm: SmallFarm, job: JobId, desired: DesiredState) -> None:
    await farm.replica.propose(jd.SetDesiredState(job=job, desired=desired, activity=""))


@pytest.mark.usefixtures("window")
async def test_tasks_are_ordered_by_job_priority_task_priority_job_age_and_number(
    farm: SmallFarm,
) -> None:
    luck = Random(5)
    places = []
    for age, priority in enumerate((50, 80, 50)):
        tasks = [
            Task(type=luck.choice(("blender", "misc")), priority=luck.choice((1, 50, 99)))
            for _ in range(25)
        ]
        job = await farm.job(*tasks, priority=priority)
        places += [
            (-priority, age, -task.priority, no, TaskKey(job, no))
            for no, task in enumerate(tasks, start=1)
        ]
    worker = await farm.worker(types=("misc", "blender"))
    assert await farm.does_all(worker) == [place[-1] for place in sorted(places)]


@pytest.mark.usefixtures("window")
async def test_tasks_come_only_after_their_dependencies(farm: SmallFarm) -> None:
    luck = Random(7)
    tasks = [
        Task(
            priority=luck.choice((10, 50, 90)),
            after=sorted(luck.sample(range(1, no), min(no - 1, luck.randrange(4)))),
        )
        for no in range(1, 41)
    ]
    await farm.job(*tasks)
    done = [task.no for task in await farm.does_all(await farm.worker())]
    assert sorted(done) == list(range(1, 41))
    for no in done:
        assert {*tasks[no - 1].after} <= {*done[: done.index(no)]}


@pytest.mark.usefixtures("window")
async def test_no_task_is_assigned_twice_when_many_workers_ask_at_once(farm: SmallFarm) -> None:
    jobs = [await farm.job(*[Task()] * 35) for _ in range(2)]
    workers = [await farm.worker(f"worker {n}") for n in range(50)]
    rounds = []
    for _ in range(2):
        given = await all_at_once(*(farm.gets(worker) for worker in workers))
        rounds += [task for task in given if task is not None]
        await all_at_once(
            *(farm.completes(w, t) for w, t in zip(workers, given, strict=True) if t is not None)
        )
    assert Counter(rounds) == Counter(TaskKey(job, no) for job in jobs for no in range(1, 36))


@pytest.mark.usefixtures("window")
async def test_a_returned_task_keeps_its_place_in_the_order(farm: SmallFarm) -> None:
    job = await farm.job(*[Task()] * 10)
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    first = await farm.gets(anna)
    assert first == TaskKey(job, 1)
    assert await farm.gets(berta) == TaskKey(job, 2)
    await farm.manager.worker_sessions.sign_off(anna, clock.fresh_request_id())
    carl = await farm.worker("carl")
    assert await farm.gets(carl) == first


@pytest.mark.usefixtures("window")
async def test_a_job_with_a_raised_priority_is_next(farm: SmallFarm) -> None:
    old, new = await farm.job(*[Task()] * 9), await farm.job(*[Task()] * 9)
    worker = await farm.worker()
    for job, expected in ((new, TaskKey(new, 1)), (old, TaskKey(old, 1))):
        await set_priority(farm, job, 90 if job == new else 95)
        assert await farm.gets(worker) == expected
        await farm.completes(worker, expected)


@pytest.mark.usefixtures("window")
async def test_a_paused_job_gets_no_workers_until_it_is_resumed(farm: SmallFarm) -> None:
    job, other = await farm.job(*[Task()] * 5, priority=90), await farm.job(Task())
    worker = await farm.worker()
    assert await farm.gets(worker) == TaskKey(job, 1)
    await farm.completes(worker, TaskKey(job, 1))
    await want(farm, job, DesiredState.PAUSED)
    assert await farm.does_all(worker) == [TaskKey(other, 1)]
    await want(farm, job, DesiredState.ACTIVE)
    assert await farm.does_all(worker) == [TaskKey(job, no) for no in range(2, 6)]


@pytest.mark.usefixtures("window")
async def test_a_soft_failed_task_goes_to_another_worker_first(farm: SmallFarm) -> None:
    job = await farm.job(*[Task()] * 30)
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    task = await farm.gets(anna)
    assert task is not None
    await farm.fails(anna, task)
    assert await farm.gets(anna) == TaskKey(job, 2)
    assert await farm.gets(berta) == task
    await farm.completes(berta, task)
    await farm.completes(anna, TaskKey(job, 2))
    assert len(await farm.does_all(anna)) == 28


@pytest.mark.usefixtures("window")
async def test_a_worker_skips_all_tasks_that_it_failed(farm: SmallFarm) -> None:
    job = await farm.job(*[Task("misc")] * 2, *[Task()] * 28)
    anna, _ = await farm.worker("anna", ("misc", "blender")), await farm.worker("b", ("misc",))
    for no in (1, 2):
        assert await farm.gets(anna) == TaskKey(job, no)
        await farm.fails(anna, TaskKey(job, no))
    assert len(await farm.does_all(anna)) == 28
    assert await farm.gets(anna) is None


async def test_a_requeued_task_may_go_to_the_worker_that_failed_it(farm: SmallFarm) -> None:
    job = await farm.job(*[Task()] * 30)
    anna, _ = await farm.worker("anna"), await farm.worker("berta")
    task = await farm.gets(anna)
    assert task is not None
    await farm.fails(anna, task)
    assert await farm.gets(anna) == TaskKey(job, 2)
    await farm.completes(anna, TaskKey(job, 2))
    await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(1,), epoch=9, activity=""))
    assert await farm.gets(anna) == task


@pytest.mark.parametrize(
    ("need", "have", "fits"),
    [
        (BlenderNeed(major=4, minor=2), [(4, 2)], True),
        (BlenderNeed(major=4, minor=2), [(4, 5)], True),
        (BlenderNeed(major=4, minor=2), [(3, 6)], False),
        (BlenderNeed(major=4, minor=2), [(3, 6), (5, 0)], True),
        (BlenderNeed(major=4, minor=2, newer_allowed=False), [(5, 0)], False),
        (BlenderNeed(major=4, minor=2), [], True),
        (None, [(3, 6)], True),
    ],
)
async def test_only_a_worker_with_a_suitable_blender_renders_but_every_worker_does_other_tasks(
    farm: SmallFarm, need: BlenderNeed | None, have: list[tuple[int, int]], *, fits: bool
) -> None:
    job = await farm.job(Task("blender"), Task("misc"), blender=need)
    blenders = tuple(InstalledBlender(major=major, minor=minor) for major, minor in have)
    worker = await farm.worker("anna", ("blender", "misc"), blenders)
    done = await farm.does_all(worker)
    assert done == [TaskKey(job, 1), TaskKey(job, 2)][0 if fits else 1 :]


async def test_a_job_that_is_being_deleted_gets_no_workers(farm: SmallFarm) -> None:
    job = await farm.job(Task())
    await farm.replica.propose(jd.RequestDeletion(job=job))
    assert await farm.gets(await farm.worker()) is None


async def test_a_job_that_was_deleted_at_the_last_moment_is_skipped(farm: SmallFarm) -> None:
    gone, there = await farm.job(Task(), priority=90), await farm.job(Task())
    worker = await farm.worker()
    listeners = farm.manager.events._listeners[JobRemoved]  # the index must miss the event
    listeners.remove(
        next(x for x in listeners if getattr(x, "__self__", 0) is farm.manager.ready_tasks)
    )
    await farm.replica.propose(jd.RemoveJob(job=gone))
    assert await farm.gets(worker) == TaskKey(there, 1)


async def test_a_task_is_not_lost_when_its_worker_is_asked_to_sleep_at_the_last_moment(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task())
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    request = d.RequestWorkerStatus(worker=anna, status=WorkerStatus.ASLEEP, is_lazy=False)
    given = await all_at_once(farm.replica.propose(request), farm.manager.dispatch.long_poll(anna))
    if given[1] is None:
        assert await farm.gets(berta) == TaskKey(job, 1)


class ReadsWithPause(FarmReads):
    """Calls a function after a page was read and before it is returned."""

    meanwhile: asyncio.Event | None = None
    read: asyncio.Event

    async def ready_tasks(
        self, job_id: JobId, task_type: str, after: tuple[int, int] | None, limit: int
    ) -> list[tuple[int, int]]:
        page = await super().ready_tasks(job_id, task_type, after, limit)
        if self.meanwhile is not None:
            self.read.set()
            await self.meanwhile.wait()
        return page


@pytest.mark.usefixtures("window")
async def test_a_task_that_becomes_ready_during_a_read_is_not_lost(tmp_path: Path) -> None:
    async with small_farm(tmp_path, reads_type=ReadsWithPause) as farm:
        reads = farm.reads
        assert isinstance(reads, ReadsWithPause)
        job = await farm.job(Task("misc"), *[Task(after=(1,))] * 5, *[Task()] * 8)
        maker, anna = await farm.worker("maker", ("misc",)), await farm.worker("anna")
        first = await farm.gets(maker)
        assert first == TaskKey(job, 1)
        reads.read, reads.meanwhile = asyncio.Event(), asyncio.Event()

        async def meanwhile() -> None:
            assert reads.meanwhile is not None
            await reads.read.wait()
            await farm.completes(maker, first)
            reads.meanwhile.set()

        task, _ = await all_at_once(farm.gets(anna), meanwhile())
        reads.meanwhile = None
        await farm.completes(anna, task)
        rest = await farm.does_all(anna)
        assert {task.no, *(key.no for key in rest)} == set(range(2, 15))
        assert (await farm.shown(job)).tally.done == 14


async def test_tasks_continue_after_a_restart(tmp_path: Path) -> None:
    async with small_farm(tmp_path) as farm:
        job = await farm.job(*[Task()] * 6, Task(after=(1, 2, 3, 4, 5, 6)))
        anna = await farm.worker("anna")
        first = await farm.gets(anna)
        assert first is not None
        await farm.completes(anna, first)
        second = await farm.gets(anna)
    async with small_farm(tmp_path) as farm:
        assert farm.manager.live_state.claims.leases_of(anna)[0].task == second
        berta = await farm.worker("berta")
        assert await farm.gets(berta) == TaskKey(job, 3)
        assert await farm.gets(anna) == second
        await all_at_once(
            farm.completes(anna, TaskKey(job, 2)), farm.completes(berta, TaskKey(job, 3))
        )
        assert [task.no for task in await farm.does_all(anna)] == [4, 5, 6, 7]
        found = await farm.reads.task(TaskKey(job, 7))
        assert found is not None
        assert found[0].status is TaskStatus.COMPLETED


async def test_tasks_that_wait_again_do_not_block_others(
    farm: SmallFarm,
) -> None:
    after_first = Task(after=(1,))
    job = await farm.job(Task(), after_first, after_first, after_first, Task())
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    first = TaskKey(job, 1)
    assert await farm.gets(anna) == first
    await farm.completes(anna, first)  # so the three are next
    await farm.replica.propose(jd.RequeueTasks(job=job, tasks=(1,), epoch=2, activity=""))
    assert await farm.gets(anna) == first
    assert await farm.gets(berta) == TaskKey(job, 5)
    await farm.completes(anna, first)
    assert [task.no for task in await farm.does_all(anna)] == [2, 3, 4]


class FailingReads(FarmReads):
    """Cannot read the ready tasks of one type."""

    broken = "misc"

    async def ready_tasks(
        self, job_id: JobId, task_type: str, after: tuple[int, int] | None, limit: int
    ) -> list[tuple[int, int]]:
        if task_type == self.broken:
            raise ZeroDivisionError
        return await super().ready_tasks(job_id, task_type, after, limit)


async def test_a_choice_that_fails_half_way_loses_no_task(tmp_path: Path) -> None:
    async with small_farm(tmp_path, reads_type=FailingReads) as farm:
        job = await farm.job(Task("blender"), Task("misc"))
        anna = await farm.worker("anna", ("blender", "misc"))
        with pytest.raises(ZeroDivisionError):
            await farm.gets(anna)
        assert isinstance(farm.reads, FailingReads)
        farm.reads.broken = ""
        assert await farm.does_all(anna) == [TaskKey(job, 1), TaskKey(job, 2)]


async def test_many_tasks_that_become_ready_at_once_are_loaded_a_window_at_a_time(
    farm: SmallFarm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(task_window, "WINDOW", 4)
    job = await farm.job(Task(), Task(priority=10), *[Task(after=[1])] * 20)
    worker = await farm.worker()
    await farm.completes(worker, await farm.gets(worker))
    assert sum(map(len, farm.manager.ready_tasks.queue_of(job).runs.values())) <= 4
    assert [task.no for task in await farm.does_all(worker)] == [*range(3, 23), 2]
