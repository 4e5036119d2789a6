"""Assigning tasks while other workers wait, and when an assignment fails."""

import asyncio

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm.decisions import AnyDecision, Applied, SignOnWorker
from flamenco_p2p.farm.ids import NodeId, RequestId, TaskKey
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.job_reports import Code
from flamenco_p2p.farm.jobs import Assignment
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.store.reads.history import TaskHistory
from flamenco_p2p.wire.tasks import TaskUpdate
from tests.unit.manager.small_farm import SmallFarm, Task, all_at_once

LONG_S = 30.0


class SlowProposer:
    """A proposer whose first assignment fails after a while."""

    def __init__(self, farm: SmallFarm) -> None:
        self._replica = farm.replica
        self.was_called = asyncio.Event()
        self.give_up = asyncio.Event()

    async def propose(self, decision: AnyDecision, *, request: RequestId | None = None) -> Applied:
        if isinstance(decision, AssignTask) and not self.was_called.is_set():
            self.was_called.set()
            await self.give_up.wait()
            raise TemporarilyUnavailable("The disk is full.")
        return await self._replica.propose(decision, request=request)


async def until_a_worker_waits(farm: SmallFarm) -> None:
    """Return once a worker waits for a task."""
    while WORK_AVAILABLE not in farm.management.wake_ups._waiting:  # noqa: ASYNC110 -- no event tells of it
        await asyncio.sleep(0)


async def test_a_task_that_could_not_be_assigned_goes_to_a_waiting_worker(
    farm: SmallFarm,
) -> None:
    job = await farm.job(Task(), Task(priority=10))
    anna, berta, carl = [await farm.worker(name) for name in ("anna", "berta", "carl")]
    assert await farm.gets(carl) == TaskKey(job, 1)
    proposer = SlowProposer(farm)
    farm.manager.dispatch._proposer = proposer

    async def anna_asks() -> None:
        with pytest.raises(TemporarilyUnavailable):
            await farm.manager.dispatch.long_poll(anna)

    async def then_anna_fails() -> None:
        await proposer.was_called.wait()
        await until_a_worker_waits(farm)
        proposer.give_up.set()

    async def berta_waits() -> object:
        await proposer.was_called.wait()
        return await farm.manager.dispatch.long_poll(berta, LONG_S)

    _, _, given = await all_at_once(anna_asks(), then_anna_fails(), berta_waits())
    assert isinstance(given, Assignment)
    assert given.task == TaskKey(job, 2)


async def test_a_worker_that_has_disconnected_gets_no_task(farm: SmallFarm) -> None:
    anna, berta = await farm.worker("anna"), await farm.worker("berta")
    gone = asyncio.Event()

    async def a_job_comes() -> None:
        await until_a_worker_waits(farm)
        gone.set()
        await farm.job(Task())

    given, _ = await all_at_once(
        farm.manager.dispatch.long_poll(anna, LONG_S, is_connected=lambda: not gone.is_set()),
        a_job_comes(),
    )
    assert given is None
    assert not farm.manager.live_state.claims.leases_of(anna)
    assert await farm.gets(berta) is not None


async def test_a_video_task_comes_with_the_frames_that_were_rendered_for_it(
    farm: SmallFarm,
) -> None:
    def command(name: str, **parameters: object) -> bytes:
        return msgspec.json.encode([{"name": name, "parameters": parameters}])

    renders = [
        Task(commands=command("blender-render", args=["-o", "/f/####", "-f", frames]))
        for frames in ("1..3", "4", "9")
    ]
    await farm.job(*renders, Task(after=(1, 3), commands=command("frames-to-video", fps=24)))
    anna = await farm.worker()
    for _ in renders:
        task = await farm.gets(anna)
        assert task is not None
        await farm.completes(anna, task)
    given = await farm.manager.dispatch.long_poll(anna)
    assert isinstance(given, Assignment)
    (video,) = msgspec.json.decode(await farm.manager.dispatch.commands_of(given, anna))
    assert video["parameters"]["renderedFrames"] == ["1-3,9"]


async def test_a_worker_gets_another_task_of_the_same_job_beside_its_own(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task(), Task())
    anna = await farm.worker("anna")
    first = await farm.gets(anna)
    assert first == TaskKey(job, 1)
    beside = await farm.manager.dispatch.task_beside(anna, first)
    assert beside is not None
    assert beside.task == TaskKey(job, 2)
    await farm.completes(anna, first)
    answer = await farm.manager.dispatch.long_poll(anna, running={beside.task})
    assert isinstance(answer, Assignment)
    assert answer.task == TaskKey(job, 3)


async def test_a_worker_that_missed_one_of_its_tasks_gets_it_again(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task(), Task())
    anna = await farm.worker("anna")
    first = await farm.gets(anna)
    assert first is not None
    await farm.manager.dispatch.task_beside(anna, first)  # the answer is lost
    await farm.completes(anna, first)
    assert await farm.gets(anna) == TaskKey(job, 2)


async def test_a_worker_that_has_restarted_keeps_only_one_of_its_tasks(farm: SmallFarm) -> None:
    await farm.job(Task(), Task())
    anna, bert = await farm.worker("anna"), await farm.worker("bert")
    first = await farm.gets(anna)
    beside = await farm.manager.dispatch.task_beside(anna, first)
    assert await farm.gets(anna) is not None  # as if both answers were late
    assert await farm.gets(bert) is None
    sessions = farm.manager.worker_sessions
    restart = SignOnWorker(
        worker=anna, name="anna", address="", software="1", task_types=("blender",),
        can_restart=False,
    )  # fmt: skip
    await sessions.sign_on(restart, clock.fresh_request_id())
    await sessions.record_status(anna, WorkerStatus.AWAKE, clock.fresh_request_id())
    assert {await farm.gets(anna), await farm.gets(bert)} == {first, beside.task}


async def test_a_task_that_begins_again_after_a_restart_is_timed_from_then(farm: SmallFarm) -> None:
    await farm.job(Task())
    anna = await farm.worker("anna")
    task = await farm.gets(anna)
    farm.manager.live_state.restart_all_timers(clock.now_ms() - 3_600_000)
    assert await farm.gets(anna) == task
    (running,) = await farm.manager.task_timeouts.running_tasks(clock.now_ms())
    assert running.ran_s < 600


async def test_a_more_urgent_job_is_not_delayed_by_tasks_beside_others(farm: SmallFarm) -> None:
    film = await farm.job(Task(), Task())
    anna = await farm.worker("anna")
    first = await farm.gets(anna)
    assert first is not None
    urgent = await farm.job(Task(), priority=90)
    assert await farm.manager.dispatch.task_beside(anna, first) is None
    await farm.completes(anna, first)
    assert await farm.gets(anna) == TaskKey(urgent, 1)
    await farm.completes(anna, TaskKey(urgent, 1))
    assert await farm.gets(anna) == TaskKey(film, 2)


async def test_a_paused_farm_finishes_tasks_and_starts_no_others(farm: SmallFarm) -> None:
    job = await farm.job(Task(), Task())
    anna = await farm.worker()
    task = await farm.gets(anna)
    assert task == TaskKey(job, 1)
    await farm.set(farm_paused=True)
    assert await farm.gets(anna) == task  # also after a restart of the worker
    await farm.completes(anna, task)
    assert await farm.gets(anna) is None
    _, (reason,) = await farm.manager.job_reports.why_job(job)
    assert reason.code is Code.FARM_PAUSED
    async with asyncio.TaskGroup() as group:
        waiting = group.create_task(farm.manager.dispatch.long_poll(anna, LONG_S))
        await until_a_worker_waits(farm)
        await farm.set(farm_paused=False)
    answer = waiting.result()
    assert isinstance(answer, Assignment)
    assert answer.task == TaskKey(job, 2)


async def test_the_break_of_a_restarted_node_is_no_render_time(farm: SmallFarm, wait) -> None:
    await farm.job(Task())
    node, sessions = NodeId(b"n" * 16), farm.manager.worker_sessions
    anna = await farm.worker("anna", node=node)
    task = await farm.gets(anna)
    restart = SignOnWorker(
        worker=anna, name="anna", address="", software="1", task_types=("blender",),
        can_restart=False, node=node,
    )  # fmt: skip
    for _ in range(2):  # the worker must see the same attempt again to blame the frame
        wait(5)
        await farm.manager.dispatch.report(anna, task, TaskUpdate(activity="Rendering"))
        wait(40)
        await sessions.sign_on(restart, clock.fresh_request_id())
        await sessions.record_status(anna, WorkerStatus.AWAKE, clock.fresh_request_id())
        assert (await farm.manager.dispatch.long_poll(anna, LONG_S)).task == task
    first, second = await TaskHistory(farm.reads).attempts(task)
    assert first.ended_ms - first.started_ms == pytest.approx(5000, abs=2000)
    assert second.started_ms - first.started_ms >= 45_000
