"""Task logs on a real disk."""

import asyncio
import threading
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from flamenco_p2p.event_bus import EventBus
from flamenco_p2p.farm.events import Event, TaskLogged
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, new_job_id
from flamenco_p2p.files.artifacts.store import ArtifactFolder
from flamenco_p2p.files.artifacts.task_logs import TAIL_BYTES, TaskLogs
from flamenco_p2p.wire.files.artifacts import ArtifactPart, manager_period_name
from tests.support.small_disk import small_disk

pytestmark = pytest.mark.on_windows

JOB = JobId(new_job_id(1_700_000_000_000, bytes(10)))
TASK, OTHER = TaskKey(JOB, 1), TaskKey(JOB, 2)


class RecordingLogs(TaskLogs):
    """Task logs that record their events."""

    def __init__(self, root: Path) -> None:
        bus = EventBus()
        super().__init__(ArtifactFolder(root), bus)
        self.root = root
        self.events: list[Event] = []
        bus.subscribe(self.events.append)

    async def text(self, task: TaskKey = TASK) -> str:
        """Return the joined text of the log's parts."""
        parts = await asyncio.to_thread(ArtifactFolder(self.root).log_paths, task)
        return "".join(part.read_text(encoding="utf-8") for part in parts)


@pytest.fixture
async def logs(tmp_path: Path) -> AsyncIterator[RecordingLogs]:
    """Return logs in an empty folder."""
    logs = RecordingLogs(tmp_path / "job-files")
    yield logs
    await logs.close()


async def test_text_is_in_the_file_when_append_returns(logs: RecordingLogs) -> None:
    await logs.append(TASK, "one")
    await logs.append(TASK, "two\n")
    assert await logs.text() == "one\ntwo\n"
    assert logs.events == [TaskLogged(key=TASK, text="one"), TaskLogged(key=TASK, text="two\n")]


async def test_lines_of_the_manager_keep_their_order(logs: RecordingLogs) -> None:
    logs.append_buffered(TASK, "given to anna")
    logs.append_buffered(OTHER, "given to berta")
    await logs.append(TASK, "hello")
    logs.append_buffered(TASK, "completed")
    assert await logs.size(TASK) == len("given to anna\nhello\ncompleted\n")
    assert await logs.text() == "given to anna\nhello\ncompleted\n"
    assert await logs.text(OTHER) == "given to berta\n"


async def test_buffered_lines_are_written_without_a_reader(tmp_path: Path) -> None:
    logs = RecordingLogs(tmp_path)
    logs.append_buffered(TASK, "given to anna")
    await logs.close()
    assert await logs.text() == "given to anna\n"


async def test_concurrent_writers_do_not_mix_lines(logs: RecordingLogs) -> None:
    texts = [f"{n}: " + "x" * 5000 for n in range(50)]
    await asyncio.gather(*(logs.append(TASK, text) for text in texts))
    assert sorted((await logs.text()).splitlines()) == sorted(texts)


async def test_a_repeated_chunk_is_written_and_published_once(logs: RecordingLogs) -> None:
    await logs.append(TASK, "a\n")
    await logs.append(TASK, "b\n")
    logs.events.clear()
    await logs.append(TASK, "a\n", skip_duplicate=True)
    assert await logs.text() == "a\nb\n"
    assert logs.events == []
    await logs.append(TASK, "c\n", skip_duplicate=True)
    assert await logs.text() == "a\nb\nc\n"


async def test_a_missing_log_has_no_tail_and_no_size(logs: RecordingLogs) -> None:
    assert await logs.tail(TASK) is None
    assert await logs.size(TASK) == 0


@settings(deadline=None, suppress_health_check=list(HealthCheck))
@given(
    lines=st.lists(
        st.text(st.characters(exclude_categories=["Cs", "Cc"]), max_size=700), max_size=12
    )
)
def test_the_tail_has_whole_lines_of_valid_text(tmp_path: Path, lines: list[str]) -> None:
    async def tail() -> bytes:
        logs = RecordingLogs(tmp_path)
        await logs.delete_job(JOB)
        for line in lines:
            await logs.append(TASK, line)
        found = await logs.tail(TASK) or b""
        await logs.close()
        return found

    end = asyncio.run(tail())
    whole = "".join(f"{line}\n" for line in lines).encode()
    assert whole.endswith(end)
    assert len(end) <= TAIL_BYTES
    end.decode()
    before = whole[: len(whole) - len(end)]
    longest = max((len(line.encode()) for line in lines), default=0)
    if longest < TAIL_BYTES:
        assert before == b"" or before.endswith(b"\n")
        assert before == b"" or len(end) + longest + 1 >= TAIL_BYTES


async def test_a_deleted_job_can_get_new_logs(logs: RecordingLogs) -> None:
    await logs.append(TASK, "one")
    logs.append_buffered(TASK, "two")
    await logs.delete_job(JOB)
    assert list(logs.root.iterdir()) == []
    await logs.append(TASK, "three")
    assert await logs.text() == "three\n"
    await logs.delete_job(JOB)
    await logs.delete_job(JOB)


async def test_a_log_continues_after_its_folder_was_deleted(logs: RecordingLogs) -> None:
    await logs.append(TASK, "one")
    (await asyncio.to_thread(ArtifactFolder(logs.root).log_paths, TASK))[0].unlink()
    ArtifactFolder(logs.root).folder(JOB).rmdir()
    await logs.append(TASK, "lost")
    await logs.append(TASK, "two")
    assert await logs.text() == "two\n"


@pytest.mark.linux
async def test_a_full_disk_causes_one_warning(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with small_disk(tmp_path / "disk") as disk:
        logs = RecordingLogs(disk.folder)
        await logs.append(TASK, "one")
        disk.fill()
        for _ in range(3):
            await logs.append(TASK, "x" * 50_000)
        disk.free()
        await logs.append(TASK, "two")
        assert (await logs.text()).startswith("one\n")
        assert (await logs.text()).endswith("two\n")
        await logs.close()
    assert [r.message for r in caplog.records if "task logs lose lines" in r.message]
    assert len(caplog.records) == 1


async def test_lines_are_collected_while_the_disk_is_slow(
    logs: RecordingLogs, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("flamenco_p2p.files.artifacts.task_logs.BUFFER_S", 0)
    monkeypatch.setattr("flamenco_p2p.files.artifacts.task_logs.MAX_BUFFERED_TASKS", 50)
    slow = threading.Event()
    logs._thread.submit(slow.wait)
    for round_ in range(20):
        for no in range(1, 60):
            logs.append_buffered(TaskKey(JOB, no), f"round {round_}")
        await asyncio.sleep(0)
    assert logs._thread._work_queue.qsize() <= 1
    assert len(logs._buffer) <= 50
    slow.set()
    await logs.append(TASK, "the end")
    assert await logs.text() == "".join(f"round {n}\n" for n in range(20)) + "the end\n"
    assert [record.message for record in caplog.records] == [
        "task logs lose lines: too many lines wait for the disk"
    ]


async def test_deleting_continues_after_a_restart(logs: RecordingLogs) -> None:
    await logs.append(TASK, "one")
    folder = ArtifactFolder(logs.root).folder(JOB)
    folder.rename(folder.with_name(f"{folder.name}.deleted"))
    await logs.append(TASK, "two")
    await logs.delete_job(JOB)
    assert list(logs.root.iterdir()) == []


def begin(logs: RecordingLogs, stamp: int, node: int = 1) -> None:
    logs.start_new_parts(manager_period_name(stamp, NodeId(bytes(15) + bytes([node]))))


async def test_each_manager_period_has_its_own_part(logs: RecordingLogs) -> None:
    grown: list[ArtifactPart] = []
    logs.listen(grown.append)
    for stamp, text in ((0, "before"), (7, "first"), (12, "second")):
        if stamp:
            begin(logs, stamp)
        await logs.append(TASK, text)
    assert await logs.text() == "before\nfirst\nsecond\n"
    assert len(set(grown)) == 3
    assert await logs.size(TASK) == len("before\nfirst\nsecond\n")
    assert await logs.tail(TASK) == b"before\nfirst\nsecond\n"


async def test_parts_are_sorted_by_manager_period(logs: RecordingLogs) -> None:
    for stamp, node in ((300, 1), (4, 9), (20, 2)):
        begin(logs, stamp, node)
        await logs.append(TASK, str(stamp))
    assert await logs.text() == "4\n20\n300\n"


async def test_the_tail_may_span_several_parts(logs: RecordingLogs) -> None:
    for stamp in (1, 2, 3):
        begin(logs, stamp)
        await logs.append(TASK, "".join(f"{stamp}.{n}\n" for n in range(200)))
    tail = await logs.tail(TASK)
    assert tail is not None
    assert (await logs.text()).encode().endswith(tail)
    assert TAIL_BYTES - 8 < len(tail) <= TAIL_BYTES


async def test_a_chunk_in_an_earlier_part_is_not_repeated(logs: RecordingLogs) -> None:
    begin(logs, 1)
    await logs.append(TASK, "one")
    begin(logs, 2, node=2)
    await logs.append(TASK, "two")
    await logs.append(TASK, "one", skip_duplicate=True)
    assert await logs.text() == "one\ntwo\n"


async def test_buffered_lines_are_replicated(logs: RecordingLogs) -> None:
    grown: asyncio.Queue[ArtifactPart] = asyncio.Queue()
    logs.listen(grown.put_nowait)
    begin(logs, 1)
    logs.append_buffered(TASK, "given to anna")
    assert (await grown.get()).name.startswith("logs/")


async def test_deleting_a_job_deletes_all_its_parts(logs: RecordingLogs) -> None:
    for stamp in (1, 2):
        begin(logs, stamp)
        await logs.append(TASK, "x")
    await logs.delete_job(JOB)
    assert list(logs.root.iterdir()) == []
    await logs.append(TASK, "again")
    assert await logs.text() == "again\n"
