"""Tasks whose files the farm copies: when a task fails, and when it is requeued."""

import asyncio
from collections.abc import AsyncIterator, Iterable
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.client.answers import AssignedTask, Command
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.common.errors import FarmError, Refused, TemporarilyUnavailable
from flamenco_p2p.common.notices import said
from flamenco_p2p.farm.files import (
    Blob,
    OutputFile,
    ReportProgress,
    ReturnCause,
    TaskFilesRequest,
    TaskFolders,
)
from flamenco_p2p.farm.ids import TaskKey, format_id, format_task_id
from flamenco_p2p.system import drives
from flamenco_p2p.transfers.disk_cache import DiskShareFull
from flamenco_p2p.transfers.shared_storage import NotShared
from flamenco_p2p.wire.files.transferred_files import ContentName
from flamenco_p2p.wire.json import encode
from flamenco_p2p.wire.tasks import parse_task_update
from flamenco_p2p.worker.process import ProcessRegistry
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.tasks import task_run
from flamenco_p2p.worker.tasks.reports import Outbox
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_files import PreviewUploader, with_artists_paths
from flamenco_p2p.worker.tasks.task_run import TaskRun
from tests.support.hanging_drive import hanging
from tests.unit.worker.fake_manager import FakeManager, serve_fake_manager
from tests.unit.worker.test_process import until

MANIFEST = Blob("ab" * 32, 99)


class FakeFileProvider:
    """Implements `TaskFileProvider` with two folders. `closed`, `full`: the exceptions to raise."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.closed: FarmError | None = None
        self.full: FarmError | None = None
        self.is_open = False
        self.shared_checks = 0  # how many succeed

    async def require_shared(self, paths: Iterable[str]) -> None:
        assert "/mnt/frames" in [*paths]
        self.shared_checks -= 1
        if self.shared_checks < 0:
            raise TemporarilyUnavailable("The drive is not mounted.")

    async def open(self, request: TaskFilesRequest, report_progress: ReportProgress) -> TaskFolders:
        if self.closed is not None:
            raise self.closed
        await report_progress("Fetching")
        folders = TaskFolders(checkout=str(self.root / "in"), outputs=str(self.root / "out"))
        for folder in (folders.checkout, folders.outputs):
            await asyncio.to_thread(Path(folder).mkdir)
        self.is_open = True
        return folders

    async def require_free_disk(self) -> None:
        if self.full is not None:
            raise self.full

    async def save_outputs(self, request: TaskFilesRequest, only=None) -> tuple[OutputFile, ...]:
        made = await asyncio.to_thread(lambda: sorted((self.root / "out").iterdir()))
        return tuple(OutputFile(path.name, "cd" * 32, 1) for path in made)

    async def close(self, request: TaskFilesRequest, **_: object) -> None:
        self.is_open = False


@pytest.fixture
async def farm() -> AsyncIterator[FakeManager]:
    async with serve_fake_manager() as served:
        yield served


async def last_update(
    farm: FakeManager,
    folder: Path,
    provider: FakeFileProvider,
    script: str,
    *more: str,
    is_shared: bool = False,
) -> dict[str, Any]:
    """Run a task; return its last report."""
    job = clock.fresh_job_id()
    task = AssignedTask(
        format_task_id(TaskKey(job, 1)), format_id(job), "render",
        [Command("exec", {"exe": "sh", "args": ["-c", script, *more]})],
        attempt=format_id(clock.fresh_attempt_id()),
        checkout=None if is_shared else ContentName(sha=MANIFEST.sha, size=MANIFEST.size),
    )  # fmt: skip
    client = WorkerClient(farm.url)
    async with client, Outbox(folder / "outbox.sqlite", client.task_update) as outbox:
        run = TaskRun(
            task, programs=Programs(), outbox=outbox,
            slot=Slot(ProcessRegistry(folder)),
            previews=PreviewUploader(client.output_produced, client.keep_thumbnails),
            file_provider=provider,
        )  # fmt: skip
        await run.run()
        await outbox.flush()
    assert not provider.is_open
    return farm.updates[-1]


@pytest.mark.posix
async def test_results_are_reported_with_the_end_of_the_task(
    farm: FakeManager, tmp_path: Path
) -> None:
    last = await last_update(farm, tmp_path, FakeFileProvider(tmp_path), "touch {outputs}/1.png")
    assert last["taskStatus"] == "completed"
    assert [file["path"] for file in last["files"]] == ["1.png"]


@pytest.mark.posix
async def test_a_task_is_requeued_if_its_files_are_unavailable(
    farm: FakeManager, tmp_path: Path
) -> None:
    provider = FakeFileProvider(tmp_path)
    provider.closed = TemporarilyUnavailable("This machine has no room.")
    last = await last_update(farm, tmp_path, provider, "true")
    assert (last["taskStatus"], last["activity"]) == ("queued", "This machine has no room.")


@pytest.mark.parametrize(
    ("error", "cause"),
    [
        (DiskShareFull(9, 0), ReturnCause.NO_DISK_SPACE),
        (NotShared("/mnt"), ReturnCause.NOT_SHARED),
        (TemporarilyUnavailable("Nobody has it."), ReturnCause.NO_FILES),
    ],
)
@pytest.mark.posix
async def test_the_manager_learns_that_a_task_is_requeued_because_of_the_storage(
    farm: FakeManager, tmp_path: Path, error: FarmError, cause: ReturnCause
) -> None:
    provider = FakeFileProvider(tmp_path)
    provider.closed = error
    last = await last_update(farm, tmp_path, provider, "true")
    assert (parse_task_update(encode(last)).cause or None) is cause


@pytest.mark.posix
async def test_a_task_fails_if_no_machine_can_use_its_files(
    farm: FakeManager, tmp_path: Path
) -> None:
    provider = FakeFileProvider(tmp_path)
    provider.closed = Refused("The list of files cannot be used.")
    last = await last_update(farm, tmp_path, provider, "true")
    assert last["taskStatus"] == "failed"
    assert "The list of files cannot be used." in last["activity"]


@pytest.mark.posix
async def test_a_task_that_fails_on_a_full_disk_is_requeued(
    farm: FakeManager, tmp_path: Path
) -> None:
    provider = FakeFileProvider(tmp_path)
    assert (await last_update(farm, tmp_path, provider, "exit 1"))["taskStatus"] == "failed"
    provider = FakeFileProvider(tmp_path / "again")
    await asyncio.to_thread(provider.root.mkdir)
    provider.full = TemporarilyUnavailable("This machine's disk is full.")
    last = await last_update(farm, provider.root, provider, "exit 1")
    assert (last["taskStatus"], last["activity"]) == ("queued", "This machine's disk is full.")


@pytest.mark.parametrize("checks", range(3))
@pytest.mark.parametrize("script", ["true", "exit 1"])
@pytest.mark.posix
async def test_a_task_counts_only_if_its_shared_folder_is_there_before_and_after(
    farm: FakeManager, tmp_path: Path, checks: int, script: str
) -> None:
    provider = FakeFileProvider(tmp_path)
    provider.shared_checks = checks
    last = await last_update(farm, tmp_path, provider, script, "/mnt/frames", is_shared=True)
    if checks < 2:
        assert (last["taskStatus"], last["activity"]) == ("queued", "The drive is not mounted.")
    else:
        assert last["taskStatus"] == ("completed" if script == "true" else "failed")


def test_messages_name_the_artists_files_instead_of_their_copies() -> None:
    folders = TaskFolders(checkout=str(Path("work", "files")), outputs="out")
    copy = Path(folders.checkout, "home/anna/wood.png")
    on_drive = str(Path(folders.checkout, "D", "wood.png"))
    assert str(with_artists_paths(said(on_drive), folders)) == str(Path("D:/wood.png"))
    remark = with_artists_paths(said(f"No “{copy}”."), folders)
    assert str(remark) == f"No “/{Path('home/anna/wood.png')}”."


@pytest.mark.linux
async def test_a_task_is_requeued_if_a_drive_hangs_while_it_runs(farm, tmp_path, monkeypatch):
    monkeypatch.setattr(task_run, "DRIVE_PATIENCE_S", 0.05)
    monkeypatch.setattr(drives, "ANSWER_S", 0.5)
    nas, begun, provider = tmp_path / "nas", tmp_path / "begun", FakeFileProvider(tmp_path)
    provider.shared_checks = 1
    await asyncio.to_thread(nas.mkdir)
    script = f"touch {begun}; sleep 600", "/mnt/frames", str(nas)
    async with asyncio.TaskGroup() as group:
        run = group.create_task(last_update(farm, tmp_path, provider, *script, is_shared=True))
        await until(begun.exists)
        with hanging(nas):
            last = await run
    assert (last["taskStatus"], last["cause"]) == ("queued", ReturnCause.NOT_SHARED)
    assert str(nas) in last["activity"]
