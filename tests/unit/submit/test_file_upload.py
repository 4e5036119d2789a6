"""Uploading a job's files: only new ones are read, and changing ones are read again."""

import asyncio
import os
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event

import pytest
from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.common.errors import TemporarilyUnavailable
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.files.blobs.workspaces import manifest_files
from flamenco_p2p.store.local.digests import DigestCache
from flamenco_p2p.submit import file_upload as module
from flamenco_p2p.submit.blend.scan_messages import ByteEdit, NeededFile
from flamenco_p2p.submit.file_upload import BlendChanged, FileUpload, Progress
from flamenco_p2p.submit.upload_targets import LocalUploadTarget
from flamenco_p2p.system.disk import delete_file
from tests.unit.submit.free_disk import Disk

pytestmark = pytest.mark.on_windows

LONG_AGO_NS = 1_600_000_000 * 10**9


class Store(LocalUploadTarget):
    """A real store that records which files were read; `before_reading` runs once for each."""

    def __init__(self, blobs: BlobStore) -> None:
        self.disk = Disk()
        super().__init__(blobs, "me", self.disk)
        self.read: list[str] = []
        self.before_reading: dict[str, Callable[[], object]] = {}

    def put_file(self, path: str, on_progress: Callable[[int], None]) -> Blob:
        name = Path(path).name
        self.read.append(name)
        blob = super().put_file(path, on_progress)
        self.before_reading.pop(name, lambda: None)()
        return blob


class Studio:
    """A folder of files, and what is needed to upload them."""

    def __init__(self, folder: Path, threads: ThreadPoolExecutor) -> None:
        self.art, self.folder = folder / "art", folder / "moment"
        self.art.mkdir()
        self.folder.mkdir()
        self.blobs = BlobStore(folder / "store", "me", threads)
        self.store = Store(self.blobs)
        self.digests = DigestCache(folder / "digests.db", 0)
        self.progress = Progress()

    def file(self, name: str, content: str, *, edits: tuple[ByteEdit, ...] = ()) -> NeededFile:
        path = self.art / name
        path.write_text(content)
        os.utime(path, ns=(LONG_AGO_NS, LONG_AGO_NS + len(content)))
        return structs.replace(NeededFile.of(path, name, path.stat()), edits=edits)

    async def stored(self, *files: NeededFile) -> dict[str, str]:
        """Store files; return the content that other machines get."""
        storing = FileUpload(self.store, self.digests, self.folder, self.progress)
        self.store.read.clear()
        manifest = await storing.upload(files)
        return await asyncio.to_thread(self._content, manifest)

    def _content(self, manifest: Blob) -> dict[str, str]:
        listed = manifest_files(self.blobs.path(manifest))
        return {file.path: Path(self.blobs.path(file.blob)).read_text() for file in listed}


@pytest.fixture
def studio(tmp_path: Path) -> Iterator[Studio]:
    with ThreadPoolExecutor(4) as threads:
        studio = Studio(tmp_path, threads)
        yield studio
        studio.digests.close()


async def test_only_what_has_changed_is_read_again(studio: Studio) -> None:
    wood, iron = studio.file("wood", "brown"), studio.file("iron", "grey")
    assert await studio.stored(wood, iron) == {"wood": "brown", "iron": "grey"}
    assert (studio.progress.files_done, studio.progress.bytes_done) == (2, 9)
    assert await studio.stored(wood, iron) == {"wood": "brown", "iron": "grey"}
    assert studio.store.read == []
    assert studio.progress.bytes_done == 9
    wood = studio.file("wood", "red")
    assert await studio.stored(wood, iron) == {"wood": "red", "iron": "grey"}
    assert studio.store.read == ["wood"]


@pytest.mark.posix
async def test_a_file_that_is_rewritten_with_its_old_size_and_time_is_read_again(
    studio: Studio,
) -> None:
    await studio.stored(studio.file("wood", "brown"))
    stored_ms, wood = clock.now_ms(), studio.file("wood", "green")
    while (studio.art / "wood").stat().st_ctime_ns // 10**6 <= stored_ms:  # its clock is coarse
        wood = studio.file("wood", "green")
    assert await studio.stored(wood) == {"wood": "green"}


async def test_a_file_that_the_store_has_lost_is_read_again(studio: Studio) -> None:
    wood = studio.file("wood", "brown")
    await studio.stored(wood)
    for path in (studio.art.parent / "store/stored").rglob("*.blob"):
        await asyncio.to_thread(delete_file, path)
    assert await studio.stored(wood) == {"wood": "brown"}


async def test_a_blob_deleted_during_a_long_upload_is_read_again(
    studio: Studio, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "RECHECK_AFTER_S", -1.0)
    wood, iron = studio.file("wood", "brown"), studio.file("iron", "grey")

    def tidy() -> None:
        for path in (studio.art.parent / "store/stored").rglob("*.blob"):
            delete_file(path)

    studio.store.before_reading["iron"] = tidy
    assert await studio.stored(wood, iron) == {"wood": "brown", "iron": "grey"}


async def test_only_new_files_need_space(studio: Studio) -> None:
    wood, iron = studio.file("wood", "brown"), studio.file("iron", "grey")
    await studio.stored(wood)
    studio.store.disk.spare = 3
    with pytest.raises(TemporarilyUnavailable, match="4 bytes are needed, 3 are left"):
        await studio.stored(wood, iron)
    assert studio.store.read == []
    studio.store.disk.spare = 4
    assert await studio.stored(wood, iron) == {"wood": "brown", "iron": "grey"}


async def test_an_upload_without_new_files_needs_no_space(studio: Studio) -> None:
    wood = studio.file("wood", "brown")
    await studio.stored(wood)
    studio.store.disk.spare = -1  # delivered results may exceed the share
    assert await studio.stored(wood) == {"wood": "brown"}


async def test_a_file_that_changes_while_it_is_read_is_read_again(studio: Studio) -> None:
    wood = studio.file("wood", "brown")
    studio.store.before_reading["wood"] = lambda: studio.file("wood", "evergreen")
    assert await studio.stored(wood) == {"wood": "evergreen"}


async def test_paths_are_changed_in_a_copy_of_the_blend(studio: Studio) -> None:
    edits = (ByteEdit(0, 5, b"there"), ByteEdit(8, 0, b"very "))
    scene = studio.file("scene", "here  a thing", edits=edits)
    assert await studio.stored(scene) == {"scene": "there a very thing"}
    assert (studio.art / "scene").read_text() == "here  a thing"
    assert await studio.stored(scene) == {"scene": "there a very thing"}
    assert studio.store.read == []
    assert list(studio.folder.iterdir()) == []


async def test_a_blend_that_was_saved_meanwhile_is_scanned_again(studio: Studio) -> None:
    scene = studio.file("scene", "here", edits=(ByteEdit(0, 1, b"t"),))
    studio.file("scene", "something else")
    with pytest.raises(BlendChanged):
        await studio.stored(scene)


async def test_a_cancelled_upload_stops_at_once_and_leaves_nothing(
    studio: Studio, monkeypatch: pytest.MonkeyPatch
) -> None:
    large = studio.file("large", "x" * 30_000_000)
    begun, go_on = Event(), Event()
    count = studio.progress.add_bytes

    def slowly(path: bytes, size: int) -> None:
        count(path, size)
        if size:
            begun.set()
            go_on.wait()

    monkeypatch.setattr(studio.progress, "add_bytes", slowly)
    async with asyncio.TaskGroup() as group:
        storing = group.create_task(studio.stored(large))
        await asyncio.to_thread(begun.wait)
        storing.cancel()
        await asyncio.sleep(0)
        go_on.set()
    assert storing.cancelled()
    assert studio.progress.bytes_done < 30_000_000
    assert [path for path in (studio.art.parent / "store").rglob("*") if path.is_file()] == []
