"""Delivery of reports to the farm, with a real database and real sockets."""

import asyncio
import math
import sqlite3
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p import clock
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.store.local.outbox import OutboxStore, Update
from flamenco_p2p.worker.tasks.reports import DeliveryResult, Outbox
from tests.unit.worker.fake_manager import CUT, FakeManager, serve_fake_manager


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


@asynccontextmanager
async def outbox_of(farm: FakeManager, folder: Path) -> AsyncIterator[Outbox]:
    client = WorkerClient(farm.url)
    async with client, Outbox(folder / "outbox.sqlite", client.task_update) as outbox:
        yield outbox


def log(text: str) -> Update:
    return Update("task-1", msgspec.json.encode({"log": text}), final=False)


COMPLETED = Update("task-1", b'{"taskStatus":"completed"}', final=True)


async def delivered(outbox: Outbox) -> None:
    async with asyncio.timeout(60):
        await outbox.flush()


async def test_a_report_is_sent_at_once(farm: FakeManager, tmp_path: Path) -> None:
    async with outbox_of(farm, tmp_path) as outbox:
        assert await outbox.send(log("a")) is DeliveryResult.DELIVERED
    assert farm.updates == [{"log": "a"}]


async def test_reports_arrive_in_order_after_an_outage(farm: FakeManager, tmp_path: Path) -> None:
    async with outbox_of(farm, tmp_path) as outbox:
        farm.is_offline = True
        verdicts = [await outbox.send(log(text)) for text in "abc"]
        verdicts.append(await outbox.send(COMPLETED))
        assert verdicts == [DeliveryResult.KEPT] * 4
        farm.is_offline = False
        await delivered(outbox)
        assert await outbox.send(log("z")) is DeliveryResult.DELIVERED
    assert [update.get("log", "end") for update in farm.updates] == ["a", "b", "c", "end", "z"]


async def test_it_is_known_since_when_reports_wait(farm: FakeManager, tmp_path: Path) -> None:
    async with outbox_of(farm, tmp_path) as outbox:
        assert outbox.waiting_since_s == math.inf
        farm.is_offline = True
        before_s = clock.now_ms() / 1000
        for _ in range(2):
            await outbox.send(COMPLETED)
        assert before_s <= outbox.waiting_since_s <= clock.now_ms() / 1000
    async with outbox_of(farm, tmp_path) as outbox:
        assert outbox.waiting_since_s == 0, "an earlier run has left them"
        farm.is_offline = False
        await delivered(outbox)
        assert outbox.waiting_since_s == math.inf


async def test_log_lines_that_may_have_arrived_are_marked_as_redelivered(
    farm: FakeManager, tmp_path: Path
) -> None:
    farm.answers["update"].put_nowait((CUT, None))
    async with outbox_of(farm, tmp_path) as outbox:
        await outbox.send(log("a"))
        await delivered(outbox)
        await outbox.send(log("b"))
    assert farm.updates == [{"log": "a", "redelivered": True}, {"log": "b"}]


async def test_undelivered_reports_survive_a_restart(farm: FakeManager, tmp_path: Path) -> None:
    farm.is_offline = True
    async with outbox_of(farm, tmp_path) as outbox:
        await outbox.send(COMPLETED)
    farm.is_offline = False
    async with outbox_of(farm, tmp_path) as outbox:
        await delivered(outbox)
    assert farm.statuses() == ["completed"]


async def test_the_end_of_a_task_is_on_disk_before_it_is_sent(tmp_path: Path) -> None:
    path = tmp_path / "outbox.sqlite"
    seen = []

    def read() -> list[tuple[str, int]]:
        reading = sqlite3.connect(path)
        try:
            return reading.execute("SELECT task, final FROM updates").fetchall()
        finally:
            reading.close()

    async def look(_task: str, _body: bytes) -> None:
        seen.extend(await asyncio.to_thread(read))

    async with Outbox(path, look) as outbox:
        await outbox.send(COMPLETED)
        await outbox.send(log("a"))
    assert seen == [("task-1", 1)]


async def test_the_end_of_a_task_is_kept_if_its_run_is_cancelled(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with outbox_of(farm, tmp_path) as outbox:
        farm.answers["update"].put_nowait((CUT, None))
        async with asyncio.TaskGroup() as tasks:
            sending = tasks.create_task(outbox.send(COMPLETED))
            await farm.next_call("update")
            sending.cancel()
        await delivered(outbox)
    assert farm.statuses() == ["completed"]


async def test_reports_on_a_reassigned_task_are_dropped(farm: FakeManager, tmp_path: Path) -> None:
    farm.answers["update"].put_nowait((409, {"code": 409, "message": "not yours"}))
    async with outbox_of(farm, tmp_path) as outbox:
        assert await outbox.send(COMPLETED) is DeliveryResult.REASSIGNED
        await delivered(outbox)
    assert farm.updates == []


@pytest.mark.parametrize("status", [400, 404, 413])
async def test_refused_log_lines_are_not_sent_again(
    farm: FakeManager, tmp_path: Path, status: int
) -> None:
    farm.answers["update"].put_nowait((status, {"message": "no"}))
    async with outbox_of(farm, tmp_path) as outbox:
        assert await outbox.send(log("a")) is DeliveryResult.REFUSED
        await delivered(outbox)
    assert farm.updates == []


@pytest.mark.parametrize("status", [500, 503, 403])
async def test_a_completion_is_sent_until_the_farm_accepts_it(
    farm: FakeManager, tmp_path: Path, status: int
) -> None:
    farm.answers["update"].put_nowait((status, {"message": "not now"}))
    async with outbox_of(farm, tmp_path) as outbox:
        assert await outbox.send(COMPLETED) is DeliveryResult.KEPT
        await delivered(outbox)
    assert farm.statuses() == ["completed"]


async def test_a_report_that_the_farm_cannot_process_does_not_block_others(tmp_path: Path) -> None:
    taken: list[bytes] = []

    async def post(task: str, body: bytes) -> None:
        if task == "poison":
            raise FarmSaid(500, "ouch")
        taken.append(body)

    path = tmp_path / "outbox.sqlite"
    poison = Update("poison", b'{"taskStatus":"completed"}', final=True)
    await _keep(path, poison, log("a"))
    async with Outbox(path, post) as outbox:
        async with asyncio.timeout(60):
            while not taken:
                await _nudge(outbox)
    assert taken == [msgspec.json.encode({"log": "a", "redelivered": True})]
    assert await _kept(path) == [poison]


async def test_finished_files_are_remembered_for_the_same_run_only(tmp_path: Path) -> None:
    async def post(_task: str, _body: bytes) -> None: ...

    path = tmp_path / "outbox.sqlite"
    async with Outbox(path, post) as outbox:
        assert await outbox.begin_run("attempt-1") == (frozenset(), 1)
        await outbox.add_finished_file("attempt-1", "/f/1.png")
        await outbox.add_finished_file("attempt-1", "/f/1.png")
    async with Outbox(path, post) as outbox:
        assert await outbox.begin_run("attempt-1") == ({"/f/1.png"}, 2)
        assert await outbox.begin_run("attempt-2") == (frozenset(), 1)
        assert await outbox.begin_run("attempt-1") == (frozenset(), 3)


async def test_completions_are_sent_when_the_disk_is_full(
    farm: FakeManager, tmp_path: Path
) -> None:
    async with outbox_of(farm, tmp_path) as outbox:
        # Simulates a full disk: SQLite gets no further page.
        await outbox._store._db.execute_fetchall("PRAGMA max_page_count = 1")
        words = "x" * 100_000
        body = msgspec.json.encode({"taskStatus": "failed", "log": words})
        assert await outbox.send(Update("task-1", body, final=True)) is DeliveryResult.DELIVERED
        farm.is_offline = True
        assert await outbox.send(log(words)) is DeliveryResult.LOST
    assert farm.statuses() == ["failed"]


async def test_a_damaged_outbox_is_renamed_and_replaced(farm: FakeManager, tmp_path: Path) -> None:
    (tmp_path / "outbox.sqlite").write_bytes(b"this is no database " * 500)
    async with outbox_of(farm, tmp_path) as outbox:
        assert await outbox.send(COMPLETED) is DeliveryResult.DELIVERED
    assert (tmp_path / "attic" / "outbox.sqlite.1").exists()


async def test_a_damaged_page_does_not_stop_the_worker(farm: FakeManager, tmp_path: Path) -> None:
    path = tmp_path / "outbox.sqlite"
    await _keep(path, log("lost"))
    await asyncio.to_thread(_spoil, path, "finished_files")
    async with outbox_of(farm, tmp_path) as outbox:
        assert await outbox.begin_run("run") == (frozenset(), 1)
        await outbox.add_finished_file("run", "0001.png")
        assert await outbox.begin_run("run") == ({"0001.png"}, 2)
        assert await outbox.send(COMPLETED) in (DeliveryResult.KEPT, DeliveryResult.DELIVERED)
        await delivered(outbox)
    assert farm.statuses()[-1] == "completed"
    assert (tmp_path / "attic" / "outbox.sqlite.1").exists()


async def test_a_damaged_outbox_is_replaced_once_the_disk_works_again(
    farm: FakeManager, tmp_path: Path
) -> None:
    path, in_the_way = tmp_path / "outbox.sqlite", tmp_path / "attic"
    await _keep(path, log("lost"))
    await asyncio.to_thread(_spoil, path, "finished_files")
    async with outbox_of(farm, tmp_path) as outbox:
        await asyncio.to_thread(in_the_way.touch)
        for _ in range(2):
            assert await outbox.begin_run("run") == (frozenset(), 1)
        await asyncio.to_thread(in_the_way.unlink)
        await outbox.add_finished_file("run", "0001.png")
        assert await outbox.begin_run("run") == ({"0001.png"}, 1)
        assert await outbox.send(COMPLETED) in (DeliveryResult.KEPT, DeliveryResult.DELIVERED)


def _spoil(path: Path, table: str) -> None:
    """Damage the first page of a table."""
    with closing(sqlite3.connect(path)) as db:
        found = "SELECT rootpage FROM sqlite_schema WHERE name = ?"
        (page,) = db.execute(found, (table,)).fetchone()
    with path.open("r+b") as file:
        file.seek((page - 1) * 4096)
        file.write(b"\xff" * 4096)


async def _keep(path: Path, *updates: Update) -> None:
    store = await OutboxStore.open(path)
    for update in updates:
        await store.append(update, may_have_arrived=False)
    await store.close()


async def _kept(path: Path) -> list[Update]:
    store = await OutboxStore.open(path)
    kept = []
    while (first := await store.first()) is not None:
        kept.append(first.update)
        await store.remove(first.id)
    await store.close()
    return kept


async def _nudge(outbox: Outbox) -> None:
    """Trigger a delivery and give it time to run."""
    with suppress(TimeoutError):
        async with asyncio.timeout(0.05):
            await outbox.flush()
