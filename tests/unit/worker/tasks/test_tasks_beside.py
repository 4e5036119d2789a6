"""A machine that one task does not fill runs others beside it."""

import asyncio
import os
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import psutil
import pytest

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.worker.frames_at_once import FramesAtOnce
from flamenco_p2p.worker.loop import WorkerLoop
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.tasks import task_runner
from flamenco_p2p.worker.tasks.further_slots import FurtherSlots
from tests.unit.worker.fake_manager import FakeManager, serve_fake_manager
from tests.unit.worker.test_loop import at_work


class ThreeAtOnce(FramesAtOnce):
    """A rule that has learned that three tasks fill this machine."""

    count = 3


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


@pytest.fixture
def worker(farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> WorkerLoop:
    monkeypatch.setattr(task_runner, "FramesAtOnce", ThreeAtOnce)
    options = WorkerOptions(
        client_url=farm.url, folder=tmp_path, name="anna", software="1", programs=Programs()
    )
    return WorkerLoop(options)


def task(number: int, pipe: Path) -> dict[str, Any]:
    """Return a task that ends when something is written into its pipe."""
    if not pipe.exists():
        os.mkfifo(pipe)
    command = {"exe": "cat", "args": [str(pipe)]}
    commands = [{"name": "exec", "parameters": command, "total_step_count": 0}]
    return {"uuid": f"task-{number}", "job": "job-1", "name": "a task", "commands": commands}


async def until(is_so: Callable[[], bool]) -> None:
    """Wait for something that no event tells of."""
    while not is_so():  # noqa: ASYNC110
        await asyncio.sleep(0.01)


async def three_at_work(farm: FakeManager, worker: WorkerLoop, folder: Path) -> list[Path]:
    """Give a worker three tasks at once; return the pipes that their programs read."""
    pipes = [folder / f"pipe{number}" for number in (1, 2, 3)]
    first, *others = [task(number, pipe) for number, pipe in enumerate(pipes, 1)]
    for other in others:
        farm.answers["beside"].put_nowait((200, other))
    farm.answers["task"].put_nowait((200, first))
    for _ in pipes:
        await farm.next_update(taskStatus="active")
    await until(lambda: len(worker._runner._children.pids()) == 3)
    return pipes


@pytest.mark.posix
async def test_each_task_is_reported_and_the_next_one_is_asked_for_beside_the_others(
    farm: FakeManager, worker: WorkerLoop, tmp_path: Path
) -> None:
    async with at_work(worker):
        first, second, third = await three_at_work(farm, worker, tmp_path)
        second.write_text("done")
        await farm.next_update(taskStatus="completed")
        await until(lambda: tuple(worker._runner.further._running) == ("task-3",))
        first.write_text("done")
        await farm.next_update(taskStatus="completed")
        while "running" not in farm.queries["task"]:
            await farm.next_call("task")
        assert farm.queries["task"] == {"running": "task-3"}
        third.write_text("done")
        await farm.next_update(taskStatus="completed")
    assert farm.statuses() == ["active"] * 3 + ["completed"] * 3


@pytest.mark.posix
async def test_a_task_that_is_handed_out_again_moves_to_the_first_slot(
    farm: FakeManager, worker: WorkerLoop, tmp_path: Path
) -> None:
    async with at_work(worker):
        first, second, third = await three_at_work(farm, worker, tmp_path)
        before = [psutil.Process(pid) for pid in worker._runner._children.pids()]
        farm.answers["task"].put_nowait((200, task(2, second)))
        first.write_text("done")
        await farm.next_update(taskStatus="completed")
        await farm.next_update(taskStatus="active")
        assert sum(one.is_running() for one in before) == 1
        await until(lambda: len(worker._runner._children.pids()) == 2)
        for pipe in (second, third):
            pipe.write_text("done")
            await farm.next_update(taskStatus="completed")
    assert farm.statuses().count("completed") == 3


@pytest.mark.posix
async def test_a_canceled_task_ends_while_the_others_go_on(
    farm: FakeManager, worker: WorkerLoop, tmp_path: Path
) -> None:
    async with at_work(worker):
        pipes = await three_at_work(farm, worker, tmp_path)
        farm.answers["may-i-run"].put_nowait((200, {"mayKeepRunning": False, "reason": "gone"}))
        for _ in pipes:
            await farm.next_call("may-i-run")
        await until(lambda: len(worker._runner._children.pids()) == 2)


@pytest.mark.posix
async def test_a_worker_that_stops_ends_all_its_tasks_before_it_signs_off(
    farm: FakeManager, worker: WorkerLoop, tmp_path: Path
) -> None:
    async with at_work(worker):
        await three_at_work(farm, worker, tmp_path)
        programs = [psutil.Process(pid) for pid in worker._runner._children.pids()]
        await worker.stop()
        assert not [one for one in programs if one.is_running()]
    assert farm.order[-1] == "sign-off"
    assert "completed" not in farm.statuses()


@pytest.mark.posix
async def test_a_worker_sleeps_after_the_end_of_its_present_tasks(
    farm: FakeManager, worker: WorkerLoop, tmp_path: Path
) -> None:
    async with at_work(worker):
        first, *others = await three_at_work(farm, worker, tmp_path)
        farm.answers["task"].put_nowait((423, {"status_requested": "asleep"}))
        first.write_text("done")
        await farm.next_update(taskStatus="completed")
        for other in others:
            assert farm.order.count("state-changed") == 1  # awake, at the start
            other.write_text("done")
            await farm.next_update(taskStatus="completed")
        await farm.next_call("state-changed")
        assert await farm.next_call("state-changed") == {"status": "asleep"}


async def test_a_task_that_arrives_while_the_worker_stops_does_not_begin() -> None:
    answer: asyncio.Future[AssignedTask] = asyncio.get_running_loop().create_future()
    farm, begin = Mock(task_beside=Mock(return_value=answer)), Mock()
    slots = FurtherSlots(farm, Mock(), ThreeAtOnce(4), begin, Mock())
    slots.fill_beside("task-1")
    await until(lambda: farm.task_beside.called)
    slots.cancel()
    answer.set_result(AssignedTask("task-2", "job-1", "a task"))
    await slots.finish()
    begin.assert_not_called()
