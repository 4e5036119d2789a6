"""Log lines and progress are sent in batches, but soon."""

import asyncio
from typing import Any

import msgspec
import pytest

from flamenco_p2p.farm.files import OutputFile
from flamenco_p2p.farm.jobs import FrameProgress
from flamenco_p2p.store.local.outbox import Update
from flamenco_p2p.worker.tasks import reports as task_reports
from flamenco_p2p.worker.tasks.reports import DeliveryResult, TaskReports


class FakeOutbox:
    """Accepts reports; `next` returns the next one."""

    def __init__(self) -> None:
        self.updates: asyncio.Queue[dict[str, Any]] = asyncio.Queue()

    async def send(self, update: Update) -> DeliveryResult:
        self.updates.put_nowait(msgspec.json.decode(update.body))
        return DeliveryResult.DELIVERED

    async def send_or_drop(self, update: Update) -> None:
        await self.send(update)

    async def next(self) -> dict[str, Any]:
        async with asyncio.timeout(60):
            return await self.updates.get()


async def test_ten_kib_of_log_are_sent_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(task_reports, "_LOG_DELAY_S", 1e6)
    outbox = FakeOutbox()
    reports = TaskReports("task-1", None, outbox.send, outbox.send_or_drop)
    async with asyncio.TaskGroup() as tasks:
        pump = tasks.create_task(reports.send_pending())
        line = "x" * 1023
        for _ in range(10):
            await reports.log(line)
        await asyncio.sleep(0)
        assert outbox.updates.empty()
        await reports.log(line)
        assert await outbox.next() == {"log": f"{line}\n" * 11}
        pump.cancel()


async def test_a_single_line_is_sent_after_a_short_delay(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(task_reports, "_LOG_DELAY_S", 0.01)
    outbox = FakeOutbox()
    reports = TaskReports("task-1", None, outbox.send, outbox.send_or_drop)
    async with asyncio.TaskGroup() as tasks:
        pump = tasks.create_task(reports.send_pending())
        await reports.log("alone")
        assert await outbox.next() == {"log": "alone\n"}
        pump.cancel()


async def test_a_batch_is_never_larger_than_the_farm_accepts() -> None:
    outbox = FakeOutbox()
    reports = TaskReports("task-1", None, outbox.send, outbox.send_or_drop)
    for _ in range(2000):
        await reports.log("\x01" * 100)  # each takes six bytes in JSON
    reports.close()
    await reports.send_pending()
    await reports.completed({"activity": "Completed"})
    chunks = [outbox.updates.get_nowait()["log"] for _ in range(outbox.updates.qsize())]
    assert sum(map(len, chunks)) == 2000 * 101
    assert max(len(msgspec.json.encode(chunk)) for chunk in chunks) < 256 * 1024


async def test_the_end_of_a_task_comes_with_its_last_lines_steps_and_files() -> None:
    outbox = FakeOutbox()
    reports = TaskReports("task-1", "attempt-1", outbox.send, outbox.send_or_drop)
    for _ in range(5):
        reports.step()
    await reports.log("the last line")
    reports.close()
    await reports.send_pending()
    await reports.report_files([OutputFile("1.png", "cd" * 32, 1)])
    await reports.completed({"activity": "Completed"})
    assert await outbox.next() == {
        "activity": "Completed", "taskStatus": "completed", "attempt": "attempt-1",
        "steps_completed": 5, "log": "the last line\n",
        "files": [{"path": "1.png", "sha": "cd" * 32, "size": 1}],
    }  # fmt: skip
    assert outbox.updates.empty()


async def test_many_files_are_reported_in_batches(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(task_reports, "MAX_AT_ONCE", 2)
    outbox = FakeOutbox()
    reports = TaskReports("task-1", "attempt-1", outbox.send, outbox.send_or_drop)
    await reports.report_files([OutputFile(f"{n}.png", "cd" * 32, 1) for n in range(5)])
    await reports.completed({"activity": "Completed"})
    batches = [outbox.updates.get_nowait()["files"] for _ in range(outbox.updates.qsize())]
    assert [[file["path"] for file in batch] for batch in batches] == [
        ["0.png", "1.png"], ["2.png", "3.png"], ["4.png"],
    ]  # fmt: skip


async def test_the_progress_of_a_long_frame_is_reported_now_and_then(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(task_reports, "_FRAME_DELAY_S", 0.01)
    outbox = FakeOutbox()
    reports = TaskReports("task-1", None, outbox.send, outbox.send_or_drop)
    async with asyncio.TaskGroup() as tasks:
        pump = tasks.create_task(reports.send_pending())
        await asyncio.sleep(0.02)
        reports.frame_progress(FrameProgress(0.25, 90))
        assert await outbox.next() == {
            "activity": "25% of a frame, 1 minute 30 seconds left",
            "frame": {"done": 0.25, "left_s": 90},
        }
        pump.cancel()


async def test_compiling_is_only_reported_if_it_lasts(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(task_reports, "_FRAME_DELAY_S", 0.01)
    outbox = FakeOutbox()
    reports = TaskReports("task-1", None, outbox.send, outbox.send_or_drop)
    compiling, done = FrameProgress(0.0, compiles="kernels"), FrameProgress(0.0)
    async with asyncio.TaskGroup() as tasks:
        pump = tasks.create_task(reports.send_pending())
        for steps, activity in (
            ([compiling, done], "0% of a frame"),
            ([compiling], "Compiling kernels"),
            ([done], "0% of a frame"),
        ):
            for progress in steps:
                reports.frame_progress(progress)
            assert (await outbox.next())["activity"] == activity
        pump.cancel()


async def test_of_a_flood_of_lines_the_farm_gets_the_beginning_samples_and_the_end(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    for name, size in {"_LONG_LOG": 20_000, "_LONG_LOG_END": 5_000, "_SAMPLE": 500}.items():
        monkeypatch.setattr(task_reports, name, size)
    now_s = 0.0
    monkeypatch.setattr(task_reports, "steady_s", lambda: now_s)
    outbox = FakeOutbox()
    reports = TaskReports("task-1", None, outbox.send, outbox.send_or_drop)
    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(reports.send_pending())
        for number in range(100_000):
            await reports.log(f"line {number}")
            if number % 1000 == 0:
                await asyncio.sleep(0)
            if number == 50_000:
                now_s = 120.0
                reports.step()  # wakes it up
                await asyncio.sleep(0)
        reports.close()
    await reports.completed({"activity": "done"})
    lines = "".join(update.get("log", "") for update in all_of(outbox)).splitlines()
    numbers = [int(line.removeprefix("line ")) for line in lines if line.startswith("line ")]
    assert numbers == sorted(set(numbers))
    assert numbers[:1000] == list(range(1000))
    assert 50_000 in numbers
    assert numbers[-300:] == list(range(99_700, 100_000))
    assert len("".join(lines)) < 60_000
    left_out = [line for line in lines if "lines are left out" in line]
    assert sum(int(line.partition(" ")[0][1:].replace(",", "")) for line in left_out) == (
        100_000 - len(numbers)
    )


def all_of(outbox: FakeOutbox) -> list[dict[str, Any]]:
    return [outbox.updates.get_nowait() for _ in range(outbox.updates.qsize())]
