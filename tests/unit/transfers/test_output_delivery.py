"""Fetching results to a machine that runs no node."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from flamenco_p2p import clock
from flamenco_p2p.client.farm_client import FarmClient
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import JobId, format_id
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.files.output_folder import DeliveredFile, deliver_file
from flamenco_p2p.library import download, results
from flamenco_p2p.library.download import FetchCount
from flamenco_p2p.library.results import fetch_results
from flamenco_p2p.system import drives
from flamenco_p2p.system.disk import PIECE_BYTES
from tests.unit.manager.small_farm import SmallFarm
from tests.unit.transfers.farm_with_transfers import Member

pytestmark = pytest.mark.on_windows


@pytest.fixture(autouse=True)
def memory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """Store the list of fetched files in the test's folder."""
    monkeypatch.setattr(results, "cache_folder", lambda: tmp_path)


@pytest.fixture
def folder(tmp_path: Path) -> Path:
    """Return the folder for the results."""
    return tmp_path / "wanted"


async def fetch_from(
    node: Member, job: JobId, folder: Path, *, is_final: bool = True
) -> FetchCount:
    """Fetch the results of a job from a node."""
    async with FarmClient(node.url) as client:
        return await fetch_results(
            client, format_id(job), folder, lambda *_: None, release_copies=is_final
        )


async def content(folder: Path) -> dict[str, bytes]:
    """Return the files in a folder."""
    return await asyncio.to_thread(
        lambda: {path.name: path.read_bytes() for path in folder.iterdir()}
    )


async def test_the_farm_may_delete_finally_fetched_results(
    farm: SmallFarm, trio: list[Member], folder: Path
) -> None:
    anna, bert, carl = trio
    job = await anna.submit(has_output_folder=False)
    await bert.render(one=b"1")
    await fetch_from(carl, job, folder, is_final=False)
    assert len(await farm.manager.files.undelivered()) == 1
    await fetch_from(carl, job, folder)
    assert await farm.manager.files.undelivered() == []
    assert (await bert.transfers.disk_cache.retention.find()).of_jobs == {}


@pytest.mark.linux
async def test_a_fetched_file_is_closed_before_it_is_read(
    trio: list[Member], folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Windows does not open a temporary file a second time."""

    def put(folder: Path, path: str, blob: Blob, source: str, *more: Any) -> DeliveredFile:
        assert source not in {str(one.resolve()) for one in Path("/proc/self/fd").iterdir()}
        return deliver_file(folder, path, blob, source, *more)

    monkeypatch.setattr(download, "deliver_file", put)
    anna, bert, carl = trio
    job = await anna.submit(has_output_folder=False)
    await bert.render(one=b"1")
    assert await fetch_from(carl, job, folder) == FetchCount(files=1, new=1)
    assert list((await content(folder)).values()) == [b"1"]


async def test_a_frame_that_was_rendered_again_replaces_the_fetched_one(
    farm: SmallFarm, trio: list[Member], folder: Path
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(has_output_folder=False)
    task = await bert.render(one=b"stale")
    assert await fetch_from(bert, job, folder) == FetchCount(1, 1)
    await farm.manager.job_control.set_task_status(
        task, TaskStatus.QUEUED, "again", clock.fresh_request_id()
    )
    await bert.render(one=b"fresh")
    assert await fetch_from(bert, job, folder) == FetchCount(1, 1)
    assert await content(folder) == {"one.png": b"fresh"}


async def test_a_result_with_an_alternative_name_is_not_fetched_again(
    trio: list[Member], folder: Path
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(has_output_folder=False)
    await bert.render(one=b"1")
    await asyncio.to_thread(folder.mkdir)
    await asyncio.to_thread((folder / "one.png").write_bytes, b"mine")
    assert await fetch_from(bert, job, folder) == FetchCount(1, 1)
    assert await fetch_from(bert, job, folder) == FetchCount(1, 0)
    assert await content(folder) == {"one.png": b"mine", "one (farm).png": b"1"}


async def test_a_small_result_takes_one_call_to_the_folder(
    trio: list[Member], folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = trio
    job = await anna.submit(has_output_folder=False)
    frames = {f"frame{number}": bytes([number]) for number in range(10)}
    await bert.render(**frames)
    places, run = [], drives.run
    monkeypatch.setattr(drives, "run", lambda at, *a, **k: places.append(at) or run(at, *a, **k))
    assert await fetch_from(bert, job, folder) == FetchCount(10, 10)
    assert await content(folder) == {f"{name}.png": one for name, one in frames.items()}
    assert places.count(folder) < 2 * len(frames)


async def test_a_failed_download_leaves_no_hidden_file(
    trio: list[Member], folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def refuse(*_: object) -> DeliveredFile:
        raise PermissionError

    anna, bert, _ = trio
    job = await anna.submit(has_output_folder=False)
    await bert.render(one=b"1", two=bytes(2 * PIECE_BYTES))
    monkeypatch.setattr(download, "deliver_file", refuse)
    with pytest.raises(PermissionError):
        await fetch_from(bert, job, folder)
    assert await content(folder) == {}
