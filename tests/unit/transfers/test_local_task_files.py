"""A task gets its files from any node, and its results are stored."""

import asyncio
import hashlib
import json
from collections.abc import Sequence
from pathlib import Path

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.files import Blob, Checkout
from flamenco_p2p.transfers.disk_cache import DiskShareFull
from flamenco_p2p.transfers.local_task_files import IncompleteOutput
from tests.unit.manager.small_farm import SmallFarm, Task
from tests.unit.transfers.farm_with_transfers import SCENE, Member, ignore_progress

pytestmark = pytest.mark.on_windows


def below(folder: str | Path) -> dict[str, bytes]:
    """Return all files below a folder."""
    paths = [path for path in Path(folder).rglob("*") if path.is_file()]
    return {path.relative_to(folder).as_posix(): path.read_bytes() for path in paths}


async def test_a_task_gets_input_files_and_earlier_results(
    trio: list[Member],
) -> None:
    anna, bert, carl = trio
    await anna.submit(Task(), Task(after=[1]))
    await bert.render(one=b"1")
    _, request = await carl.start_task()
    folders = await carl.transfers.task_files.open(request, ignore_progress)
    assert await asyncio.to_thread(below, folders.checkout) == SCENE
    assert await asyncio.to_thread(below, folders.outputs) == {"one.png": b"1"}
    assert await carl.transfers.task_files.save_outputs(request) == (), (
        "earlier results are not its own"
    )
    await carl.transfers.task_files.close(request)
    assert not await asyncio.to_thread(below, carl.folder / "work/outputs")


async def test_an_incomplete_picture_is_refused(trio: list[Member]) -> None:
    anna, *_ = trio
    await anna.submit()
    with pytest.raises(IncompleteOutput, match=r"“one\.png” is empty or incomplete"):
        await anna.render(one=b"")


async def test_a_cancelled_download_leaves_nothing_in_use(
    trio: list[Member], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = trio
    await anna.submit()
    _, request = await bert.start_task()
    asked = asyncio.Event()

    async def never(*_: object, **__: object) -> None:
        asked.set()
        await asyncio.Event().wait()

    place = bert.transfers.task_files
    monkeypatch.setattr(bert.transfers.downloader.locations, "refresh", never)
    async with asyncio.TaskGroup() as group:
        opening = group.create_task(place.open(request, ignore_progress))
        await asked.wait()
        opening.cancel()
    await place.close(request)
    monkeypatch.undo()
    assert not bert.transfers.downloader.locations.is_source_busy(request.manifest, 0)
    await place.open(request, ignore_progress)


# --- invalid manifests

GOOD = hashlib.sha256(b"x").hexdigest()
HEAD = {"files": 1, "size": 1, "version": 1}


def entry(path: str, sha: str = GOOD, size: int = 1) -> dict[str, object]:
    """Return a line of a manifest."""
    return {"path": path, "sha": sha, "size": size}


HOSTILE = {
    "above": [HEAD, entry("../../x")],
    "absolute": [HEAD, entry("/etc/cron.d/x")],
    "drive": [HEAD, entry("C:/Windows/x")],
    "backslash": [HEAD, entry("..\\x")],
    "zero byte": [HEAD, entry("a\0b")],
    "itself": [HEAD, entry("./x")],
    "no digest": [HEAD, entry("x", sha="../../../../x")],
    "negative": [HEAD, entry("x", size=-1)],
    "file as folder": [HEAD | {"files": 2, "size": 2}, entry("x"), entry("x/y")],
    "twice": [HEAD | {"files": 2, "size": 2}, entry("x"), entry("x")],
    "ten million": [HEAD | {"files": 10_000_000}, entry("x")],
    "more than said": [HEAD, entry("x"), entry("y")],
    "larger than said": [HEAD, entry("x", size=2**40)],
    "beyond all disks": [HEAD | {"size": 2**60}, entry("x", size=2**60)],
    "no list": [],
}


async def submit_manifest(member: Member, farm: SmallFarm, lines: Sequence[object]) -> None:
    """Submit a job whose manifest has these lines."""
    text = "".join(f"{json.dumps(line)}\n" for line in lines).encode()

    def store() -> Blob:
        member.blobs.put_pieces([b"x"])
        return member.blobs.put_pieces([text])

    manifest = await asyncio.to_thread(store)
    await farm.job(Task(), checkout=Checkout(manifest=manifest, submitting_node=member.id))


@pytest.mark.parametrize("kind", HOSTILE)
async def test_a_manifest_with_an_unsafe_path_is_refused(
    farm: SmallFarm, trio: list[Member], kind: str
) -> None:
    anna, bert, _ = trio
    await submit_manifest(anna, farm, HOSTILE[kind])
    _, request = await bert.start_task()
    with pytest.raises(Refused, match="list of the job's files cannot be used"):
        await bert.transfers.task_files.open(request, ignore_progress)
    assert await bert.count_blobs() == 1, "only the manifest was downloaded"
    assert not await asyncio.to_thread(below, bert.folder / "work")


async def test_files_that_are_too_large_are_refused(farm: SmallFarm, trio: list[Member]) -> None:
    anna, bert, _ = trio
    await submit_manifest(anna, farm, [HEAD | {"size": 2**42}, entry("x", size=2**42)])
    _, request = await bert.start_task()
    with pytest.raises(DiskShareFull, match=r"they need 4\.4 TB"):
        await bert.transfers.task_files.open(request, ignore_progress)
    assert not await asyncio.to_thread(lambda: [*bert.blobs.root.glob("partly/*")])
