"""A whole worker with real sockets, files and processes, against a fake manager."""

import asyncio
import os
import re
import stat
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import msgspec
import psutil
import pytest

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.worker import loop as farm_requests
from flamenco_p2p.worker import process
from flamenco_p2p.worker.loop import Credentials, WorkerLoop, load_credentials, save_credentials
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from flamenco_p2p.worker.state_machine import Event, State, StopRequested
from tests.unit.worker.fake_manager import CUT, WORKER, FakeManager, serve_fake_manager

PROGRAMS = Programs(blenders=(BlenderProgram((4, 2, 1), "installed", ("/b",), "/b"),))

ECHO = {"name": "echo", "parameters": {"message": "hi"}, "total_step_count": 0}


def _exec(exe: str, *args: str) -> dict[str, Any]:
    return {"name": "exec", "parameters": {"exe": exe, "args": args}, "total_step_count": 0}


LONG = _exec("sleep", "600")


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


def worker(farm: FakeManager, folder: Path, **more: Any) -> WorkerLoop:
    options = WorkerOptions(
        client_url=farm.url,
        folder=folder,
        name="anna",
        software="1.2.3",
        programs=PROGRAMS,
        node_id=bytes(range(16)),
        **more,
    )
    return WorkerLoop(options)


@asynccontextmanager
async def at_work(loop: WorkerLoop) -> AsyncIterator[Callable[[], Awaitable[State]]]:
    """The loop runs; what is yielded waits for its exit."""
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(loop.run())

        async def ended() -> State:
            async with asyncio.timeout(60):
                return await running

        try:
            yield ended
        finally:
            running.cancel()


async def test_a_new_worker_registers_saves_its_secret_and_signs_on(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with at_work(worker(farm, tmp_path)):
        registration = await farm.next_call("register-worker")
        sign_on = await farm.next_call("sign-on")
        await farm.next_call("task")
    saved = await asyncio.to_thread(load_credentials, tmp_path)
    assert saved == Credentials(WORKER, registration["secret"])
    assert len(registration["secret"]) == 64
    if os.name == "posix":
        assert stat.S_IMODE((tmp_path / "credentials.json").stat().st_mode) == 0o600
    assert sign_on == {
        "name": "anna",
        "supported_task_types": ["blender", "ffmpeg", "file-management", "misc"],
        "software_version": "1.2.3",
        "can_restart": False,
        "can_fetch": False,
        "blenders": [{"version": "4.2.1", "kind": "installed"}],
        "node": "00010203-0405-0607-0809-0a0b0c0d0e0f",
    }
    assert farm.headers["task"]["Prefer"] == "wait=30"
    assert farm.headers["task"]["Authorization"].startswith("Basic ")


@pytest.mark.parametrize("during", ["sign-on", "state-changed", "task"])
async def test_an_idle_worker_tells_the_farm_at_once_what_it_has_learned_of_its_blenders(
    farm: FakeManager, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, during: str
) -> None:
    monkeypatch.setattr(farm_requests, "_LONG_POLL_S", 3600)
    loop = worker(farm, tmp_path)
    async with at_work(loop):
        await farm.next_call("sign-on")
        if during != "sign-on":
            await farm.next_call(during)
        loop.update_programs(Programs((BlenderProgram((5, 0, 0), "installed", ("/b",), "/b"),)))
        assert (await farm.next_call("sign-on"))["blenders"][0]["version"] == "5.0.0"


async def test_a_repeated_registration_after_a_lost_answer_creates_no_second_worker(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.answers["register-worker"].put_nowait((CUT, None))
    async with at_work(worker(farm, tmp_path)):
        first = await farm.next_call("register-worker")
        key = farm.headers["register-worker"]["Idempotency-Key"]
        assert await farm.next_call("register-worker") == first
        assert farm.headers["register-worker"]["Idempotency-Key"] == key


async def test_a_restarted_worker_signs_on_with_its_old_id(
    farm: FakeManager, tmp_path: Path
) -> None:
    mine = Credentials(WORKER, "s" * 64)
    await asyncio.to_thread(save_credentials, tmp_path, mine)
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("task")
    assert "register-worker" not in farm.order


@pytest.mark.parametrize(("refusals", "warnings"), [(1, 0), (2, 1)])
async def test_a_worker_of_a_former_farm_registers_and_warns_only_if_it_is_refused_again(
    farm: FakeManager,
    tmp_path: Path,
    caplog: pytest.LogCaptureFixture,
    refusals: int,
    warnings: int,
) -> None:
    await asyncio.to_thread(save_credentials, tmp_path, Credentials(WORKER, "s" * 64))
    for _ in range(refusals):
        farm.answers["sign-on"].put_nowait((403, {"message": "unknown worker"}))
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("register-worker")
        await farm.next_call("task" if refusals == 1 else "register-worker")
    assert caplog.text.count("SignOn: 403") == warnings


async def test_damaged_credentials_are_reported_and_the_worker_registers_again(
    farm: FakeManager, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    (tmp_path / "credentials.json").write_bytes(b'{"worker": ')
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("register-worker")
    assert "credentials.json is ignored" in caplog.text


async def test_a_worker_waits_for_its_node_to_start(farm: FakeManager, tmp_path: Path) -> None:
    farm.answers["register-worker"].put_nowait((CUT, None))
    farm.answers["sign-on"].put_nowait((CUT, None))
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("task")
    assert farm.order == ["register-worker"] * 2 + ["sign-on"] * 2 + ["state-changed", "task"]


async def test_a_worker_runs_and_reports_a_task_and_asks_for_the_next_one(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.assign_task(ECHO, ECHO, attempt="attempt-1")
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("task")
        await farm.next_update(taskStatus="completed")
        await farm.next_call("task")
    assert farm.statuses() == ["active", "completed"]
    assert {update["attempt"] for update in farm.updates} == {"attempt-1"}
    log = "".join(update.get("log", "") for update in farm.updates)
    assert log == 'echo: "hi"\necho: "hi"\n'


@pytest.mark.posix
async def test_a_task_that_may_not_continue_ends_without_a_report(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.assign_task(LONG)
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("may-i-run")
        child = await _only_child("sleep")
        farm.answers["may-i-run"].put_nowait((200, {"mayKeepRunning": False, "reason": "gone"}))
        await farm.next_call("task")
        await farm.next_call("task")
        assert not child.is_running()
    assert farm.statuses() == ["active"]


@pytest.mark.posix
async def test_a_task_continues_when_the_farm_sends_invalid_answers(
    farm: FakeManager, tmp_path: Path
) -> None:
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    farm.assign_task(_exec("cat", str(pipe)))
    farm.answers["may-i-run"].put_nowait((500, {"message": "?"}))
    farm.answers["may-i-run"].put_nowait((CUT, None))
    async with at_work(worker(farm, tmp_path)):
        for _ in range(3):
            await farm.next_call("may-i-run")
        await asyncio.to_thread(pipe.write_text, "enough")  # the program ends by itself
        await farm.next_update(taskStatus="completed")


@pytest.mark.parametrize("status", [State.OFFLINE, State.RESTART])
async def test_a_worker_told_to_leave_signs_off_and_ends(
    farm: FakeManager, tmp_path: Path, status: State
) -> None:
    farm.answers["task"].put_nowait((423, {"status_requested": status}))
    async with at_work(worker(farm, tmp_path)) as ended:
        assert await ended() is status
    assert farm.order[-1] == "sign-off"


async def test_a_worker_for_one_task_leaves_after_it(farm: FakeManager, tmp_path: Path) -> None:
    farm.assign_task(ECHO)
    async with at_work(worker(farm, tmp_path, once=True)) as ended:
        assert await ended() is State.OFFLINE
    assert farm.statuses() == ["active", "completed"]
    assert (farm.order.count("task"), farm.order[-1]) == (1, "sign-off")


@pytest.mark.linux
async def test_programs_get_the_configured_oom_score(farm: FakeManager, tmp_path: Path) -> None:
    farm.assign_task(_exec("cat", "/proc/self/oom_score_adj"))
    async with at_work(worker(farm, tmp_path, oom_score_adjust=717)):
        await farm.next_update(taskStatus="completed")
    assert "> 717\n" in "".join(update.get("log", "") for update in farm.updates)


async def test_a_worker_reports_that_it_can_be_restarted(farm: FakeManager, tmp_path: Path) -> None:
    async with at_work(worker(farm, tmp_path, can_restart=True)):
        assert (await farm.next_call("sign-on"))["can_restart"] is True


async def test_a_sleeping_worker_wakes_up_on_request(farm: FakeManager, tmp_path: Path) -> None:
    farm.answers["sign-on"].put_nowait((200, {"status_requested": "asleep"}))
    async with at_work(worker(farm, tmp_path)):
        assert await farm.next_call("state-changed") == {"status": "asleep"}
        await farm.next_call("state")
        farm.answers["state"].put_nowait((200, {"status_requested": "awake"}))
        assert await farm.next_call("state-changed") == {"status": "awake"}
        await farm.next_call("task")


@pytest.mark.posix
async def test_a_stopped_worker_ends_its_process_and_signs_off(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.assign_task(LONG)
    loop = worker(farm, tmp_path)
    async with at_work(loop) as ended:
        await farm.next_call("may-i-run")
        child = await _only_child("sleep")
        await loop.stop()
        assert await ended() is State.OFFLINE
        assert not child.is_running()
    assert farm.statuses() == ["active"]
    assert farm.order[-1] == "sign-off"


async def test_a_worker_stops_at_the_moment_at_which_it_gets_a_task(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.assign_task(LONG)
    loop = worker(farm, tmp_path)
    post = loop._post

    def post_with_a_stop(event: Event) -> None:
        post(event)
        if isinstance(event, AssignedTask):
            post(StopRequested())

    loop._post = post_with_a_stop
    async with at_work(loop) as ended:
        assert await ended() is State.OFFLINE
    assert "sign-off" in farm.order


@pytest.mark.posix
async def test_programs_of_a_killed_worker_are_ended_after_its_restart(
    farm: FakeManager, tmp_path: Path
) -> None:
    left = await asyncio.create_subprocess_exec("sleep", "600", start_new_session=True)
    record = msgspec.json.encode([await asyncio.to_thread(process.process_identity, left.pid)])
    (tmp_path / "running.json").write_bytes(record)
    try:
        async with at_work(worker(farm, tmp_path)):
            await farm.next_call("register-worker")
            assert await left.wait() != 0
    finally:
        if left.returncode is None:
            left.kill()
            await left.wait()


@pytest.mark.posix
async def test_running_programs_are_recorded_on_disk(farm: FakeManager, tmp_path: Path) -> None:
    farm.assign_task(LONG)
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("may-i-run")  # a quarter of a second after the start
        child = await _only_child("sleep")
        ((pid, _),) = msgspec.json.decode((tmp_path / "running.json").read_bytes())
        assert pid == child.pid


async def test_undelivered_reports_are_sent_before_a_restarted_worker_asks_for_a_task(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.assign_task(ECHO)
    farm.answers["update"].put_nowait((204, None))
    for _ in range(3):  # the log, the step, the end: whichever of them comes first is cut off
        farm.answers["update"].put_nowait((CUT, None))
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("task")
        await farm.next_call("task")  # the task is over, but the farm has not heard of it
    assert farm.statuses() == ["active"]
    while not farm.answers["update"].empty():
        farm.answers["update"].get_nowait()
    before = len(farm.order)
    async with at_work(worker(farm, tmp_path)):
        await farm.next_call("task")
    assert farm.statuses() == ["active", "completed"]
    assert farm.order[before] == "sign-on"
    assert farm.order[-2:] == ["state-changed", "task"]
    assert farm.order[before + 1] == "update"


async def _only_child(name: str) -> psutil.Process:
    (child,) = [one for one in psutil.Process().children() if one.name() == name]
    return child


async def test_the_log_names_the_cause_of_each_event(
    farm: FakeManager, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level("DEBUG", "flamenco_p2p.worker.loop")
    farm.assign_task(ECHO)
    async with at_work(worker(farm, tmp_path, once=True)) as ended:
        await ended()
    lines = re.findall(r"event (\d+) \(from (\d+)\) (\w+)", caplog.text)
    names = {number: name for number, _, name in lines}
    causes = {name: names.get(cause) for _, cause, name in lines}
    assert causes["Started"] is None
    assert causes["SignedOn"] == "Registered"
    assert causes["CommandsEnded"] == causes["TaskEnded"] == "AssignedTask"
