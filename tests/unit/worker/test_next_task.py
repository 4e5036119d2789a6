"""A worker begins its next task while the results of the present one are being saved."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.farm.files import OutputFile, ReportProgress, TaskFilesRequest, TaskFolders
from flamenco_p2p.farm.ids import TaskKey, format_id, format_task_id
from flamenco_p2p.worker.loop import WorkerLoop
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.tasks import task_run
from tests.unit.worker.fake_manager import FakeManager, serve_fake_manager

LIMIT_S = 60

pytestmark = pytest.mark.posix


class SlowFileProvider:
    """Saves the results of the first task only once the next one has begun."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.slow: set[int] = set()  # tasks whose files take long to open
        self.closed: list[int] = []

    async def open(self, request: TaskFilesRequest, report_progress: ReportProgress) -> TaskFolders:
        if request.task.no in self.slow:
            await asyncio.sleep(0.3)
        folder = self.root / str(request.task.no)
        await asyncio.to_thread(folder.mkdir)
        return TaskFolders(checkout=str(self.root), outputs=str(folder))

    async def require_free_disk(self) -> None:
        """The disk has room."""

    async def save_outputs(self, request: TaskFilesRequest, only=None) -> tuple[OutputFile, ...]:
        if request.task.no == 1:
            await self.until_begun(2)
        return ()

    async def until_begun(self, number: int) -> None:
        """Return once the program of a task runs."""
        async with asyncio.timeout(LIMIT_S):
            while not await asyncio.to_thread((self.root / str(number) / "begun").exists):  # noqa: ASYNC110 -- another process
                await asyncio.sleep(0.01)

    async def close(self, request: TaskFilesRequest, **_: object) -> None:
        self.closed.append(request.task.no)


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


class Tasks:
    """Tasks of one job whose files are copied. Each leaves a file `begun`, then runs `script`.

    The output folder is the last argument, after our own ones.
    """

    def __init__(self, folder: Path) -> None:
        self._job = clock.fresh_job_id()
        self._folder = folder

    async def task(self, number: int, script: str = "") -> dict[str, Any]:
        exe = self._folder / f"blender-{number}"
        lines = ("#!/bin/sh", 'for last; do :; done; touch "$last/begun"', script)
        await asyncio.to_thread(exe.write_text, "\n".join(lines))
        await asyncio.to_thread(exe.chmod, 0o755)
        command = {
            "name": "blender-render",
            "parameters": {"exe": str(exe), "blendfile": "", "args": ["{outputs}"]},
            "total_step_count": 1,
        }
        return {
            "uuid": format_task_id(TaskKey(self._job, number)), "job": format_id(self._job),
            "name": f"task {number}", "commands": [command],
            "attempt": format_id(clock.fresh_attempt_id()),
            "checkout": {"sha": "ab" * 32, "size": 1},
        }  # fmt: skip


def worker(farm: FakeManager, folder: Path) -> tuple[WorkerLoop, SlowFileProvider]:
    provider = SlowFileProvider(folder / "work")
    provider.root.mkdir()
    options = WorkerOptions(
        client_url=farm.url, folder=folder, name="anna", software="1", programs=Programs(),
        file_provider=provider,
    )  # fmt: skip
    return WorkerLoop(options), provider


async def test_the_next_task_begins_before_the_present_one_has_ended(
    farm: FakeManager, tmp_path: Path
) -> None:
    tasks = Tasks(tmp_path)
    first, second = await tasks.task(1), await tasks.task(2)
    farm.answers["next"].put_nowait((200, second))
    for task in (first, second):
        farm.answers["task"].put_nowait((200, task))
    loop, provider = worker(farm, tmp_path)
    async with asyncio.TaskGroup() as group:
        group.create_task(loop.run())
        for _ in range(2):
            await farm.next_update(taskStatus="completed")
        await loop.stop()
    assert farm.statuses() == ["active", "completed", "completed"]
    assert provider.closed == [1, 2]


async def test_a_prepared_task_ends_silently_if_the_farm_assigns_another_one(
    farm: FakeManager, tmp_path: Path
) -> None:
    tasks = Tasks(tmp_path)
    first, second, third = (
        await tasks.task(1),
        await tasks.task(2, "sleep 600"),
        await tasks.task(3),
    )
    farm.answers["next"].put_nowait((200, second))
    for task in (first, third):
        farm.answers["task"].put_nowait((200, task))
    loop, provider = worker(farm, tmp_path)
    async with asyncio.TaskGroup() as group:
        group.create_task(loop.run())
        for _ in range(2):
            await farm.next_update(taskStatus="completed")
        await loop.stop()
    assert {update["attempt"] for update in farm.updates} == {first["attempt"], third["attempt"]}
    assert sorted(provider.closed) == [1, 2, 3]


async def test_the_programs_of_a_task_wait_for_those_of_the_one_before(
    farm: FakeManager, tmp_path: Path
) -> None:
    """The worker reserves the third task at once, as the first one was short."""
    tasks = Tasks(tmp_path)
    first = await tasks.task(2)
    second = await tasks.task(3, 'sleep 0.2; touch "$last/ended"')
    third = await tasks.task(4, 'ls "$last/../3/ended"')
    for answer in ((204, None), (200, third)):
        farm.answers["next"].put_nowait(answer)
    for task in (first, second, third):
        farm.answers["task"].put_nowait((200, task))
    loop, provider = worker(farm, tmp_path)
    provider.slow.add(3)
    async with asyncio.TaskGroup() as group:
        group.create_task(loop.run())
        for _ in range(3):
            await farm.next_update(taskStatus="completed")
        await loop.stop()


async def test_a_task_is_not_kept_from_others_behind_a_long_one(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The worker reserved it as it expected a short one, and asks again at its end."""
    monkeypatch.setattr(task_run, "TURN_WITHIN_S", 0.1)
    tasks = Tasks(tmp_path)
    first, second = await tasks.task(1), await tasks.task(2, "sleep 1")
    third, fourth = await tasks.task(3), await tasks.task(4)
    for task in (second, third, fourth):
        farm.answers["next"].put_nowait((200, task))
    for task in (first, second, fourth):
        farm.answers["task"].put_nowait((200, task))
    loop, provider = worker(farm, tmp_path)
    async with asyncio.TaskGroup() as group:
        group.create_task(loop.run())
        for _ in range(3):
            await farm.next_update(taskStatus="completed")
        await loop.stop()
    assert not (provider.root / "3" / "begun").exists()
    assert provider.closed[-1] == 4


async def test_an_attempt_begins_anew_only_after_its_dropped_run_has_tidied_up(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Both use the same folders, so the dropped one would delete the results of the new one."""
    tasks = Tasks(tmp_path)
    first, second = await tasks.task(1), await tasks.task(2)
    farm.answers["next"].put_nowait((200, second))
    for task in (first, second | {"name": "changed meanwhile"}):
        farm.answers["task"].put_nowait((200, task))
    loop, provider = worker(farm, tmp_path)
    seen, open_folders = [], provider.open

    async def open_and_tell(request: TaskFilesRequest, report: ReportProgress) -> TaskFolders:
        seen.append((request.task.no, "opened"))
        return await open_folders(request, report)

    async def close_slowly(request: TaskFilesRequest, **_: object) -> None:
        await asyncio.sleep(0.3)  # as for large results
        await asyncio.to_thread(shutil.rmtree, provider.root / str(request.task.no))
        seen.append((request.task.no, "closed"))

    monkeypatch.setattr(provider, "open", open_and_tell)
    monkeypatch.setattr(provider, "close", close_slowly)
    async with asyncio.TaskGroup() as group:
        group.create_task(loop.run())
        await farm.next_update(taskStatus="completed")
        async with asyncio.timeout(LIMIT_S):
            while len(seen) < 5:  # noqa: ASYNC110 -- there is no event
                await asyncio.sleep(0.01)
        await loop.stop()
    assert [what for number, what in seen if number == 2][:3] == ["opened", "closed", "opened"]


async def test_a_prepared_task_keeps_its_work_if_its_job_is_canceled_during_the_assignment(
    farm: FakeManager, tmp_path: Path
) -> None:
    tasks = Tasks(tmp_path)
    first, second = await tasks.task(1), await tasks.task(2)
    farm.answers["next"].put_nowait((200, second))
    for task in (first, second | {"is_own": False}):  # an ended job is nobody's own
        farm.answers["task"].put_nowait((200, task))
    loop, provider = worker(farm, tmp_path)
    async with asyncio.TaskGroup() as group:
        group.create_task(loop.run())
        await farm.next_update(taskStatus="completed")
        await farm.next_update(attempt=second["attempt"])
        await loop.stop()
    assert farm.statuses().count("active") == 1, "the second task began anew"
    assert provider.closed == [1, 2]
