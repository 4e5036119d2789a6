"""Files are stored completely or not at all."""

import asyncio
import errno
import hashlib
import os
import shutil
import subprocess
import sys
import time
from collections.abc import AsyncIterator, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from threading import Event
from types import SimpleNamespace

import pytest

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs import store as blob_store
from flamenco_p2p.files.blobs.staging import MIN_FREE_BYTES, StorageError, StorageFull
from flamenco_p2p.files.blobs.store import BlobStore, ContentMismatch, Unreadable
from tests.unit.manager.small_farm import all_at_once

pytestmark = pytest.mark.on_windows

MIB = 1024 * 1024


def blob_of(data: bytes) -> Blob:
    """Return the blob of some bytes."""
    return Blob(hashlib.sha256(data).hexdigest(), len(data))


async def body(*pieces: bytes) -> AsyncIterator[bytes]:
    """Yield a body in pieces."""
    for piece in pieces:
        yield piece


async def broken_body(*pieces: bytes) -> AsyncIterator[bytes]:
    """Yield a body in pieces, then fail."""
    for piece in pieces:
        yield piece
    raise ConnectionResetError("the sender is gone")


def files_in(folder: Path) -> list[Path]:
    """Return all files below a folder."""
    return [path for path in folder.rglob("*") if path.is_file()]


@pytest.fixture
def threads() -> Iterator[ThreadPoolExecutor]:
    """Return threads, and wait for them at the end."""
    with ThreadPoolExecutor(2, "storage") as threads:
        yield threads


@pytest.fixture
def store(tmp_path: Path, threads: ThreadPoolExecutor) -> BlobStore:
    """Return an empty store with the owner anna."""
    return BlobStore(tmp_path / "file-store", "anna", threads)


async def stored(store: BlobStore, blob: Blob) -> bool:
    """Return whether a blob is stored, without blocking the event loop."""
    return await asyncio.to_thread(store.has, blob)


def kept(store: BlobStore, blob: Blob) -> bytes:
    """Return the content of a blob."""
    return Path(store.path(blob)).read_bytes()


def mode_of(path: Path) -> int:
    """Return the permissions of a file."""
    return path.stat().st_mode & 0o777


async def test_a_file_has_the_path_that_flamenco_uses(store: BlobStore, tmp_path: Path) -> None:
    blob = blob_of(b"hello")
    assert await store.put(blob, body(b"he", b"llo"))
    path = tmp_path / f"file-store/stored/{blob.sha[:2]}/{blob.sha[2:]}/5.blob"
    assert path.read_bytes() == b"hello"
    assert await stored(store, blob)


async def test_an_empty_file_can_be_stored(store: BlobStore) -> None:
    assert await store.put(blob_of(b""), body())
    assert await stored(store, blob_of(b""))


@pytest.mark.posix
async def test_other_users_of_the_storage_may_read_what_is_stored(
    store: BlobStore, threads: ThreadPoolExecutor
) -> None:
    before = os.umask(0o022)
    try:
        assert await store.put(blob_of(b"x"), body(b"x"))
    finally:
        os.umask(before)
    path = Path(store.path(blob_of(b"x")))
    assert mode_of(path) == 0o444
    assert mode_of(path.parent) == 0o755


async def test_the_upload_of_a_stored_file_is_read_to_its_end(store: BlobStore) -> None:
    blob = blob_of(b"hello")
    await store.put(blob, body(b"hello"))
    received = []

    async def listening() -> AsyncIterator[bytes]:
        for piece in (b"he", b"llo"):
            received.append(piece)
            yield piece

    assert not await store.put(blob, listening())
    assert received == [b"he", b"llo"]


@pytest.mark.parametrize("pieces", [[b"hell"], [b"hellx"], [b"hello", b"!"], [b"x" * 3 * MIB], []])
async def test_an_upload_with_a_wrong_digest_or_size_is_not_stored(
    store: BlobStore, pieces: list[bytes], threads: ThreadPoolExecutor
) -> None:
    with pytest.raises(ContentMismatch):
        await store.put(blob_of(b"hello"), body(*pieces))
    await asyncio.to_thread(threads.shutdown)
    assert not files_in(store.root)


async def test_an_upload_that_is_too_long_is_cut_off(store: BlobStore) -> None:
    heard = 0

    async def endless() -> AsyncIterator[bytes]:
        nonlocal heard
        while True:
            heard += MIB
            yield b"x" * MIB

    with pytest.raises(ContentMismatch):
        await store.put(blob_of(b"y" * 3 * MIB), endless())
    assert heard == 4 * MIB


async def test_a_broken_connection_leaves_nothing(
    store: BlobStore, threads: ThreadPoolExecutor
) -> None:
    data = b"a" * (2 * MIB)
    with pytest.raises(ConnectionResetError):
        await store.put(blob_of(data), broken_body(data[:MIB], data[MIB:-1]))
    await asyncio.to_thread(threads.shutdown)
    assert not files_in(store.root)
    assert not store.incoming
    assert store.staging.reserved_bytes == 0


async def test_two_uploads_of_the_same_file_both_succeed(store: BlobStore) -> None:
    data = os.urandom(3 * MIB)
    blob = blob_of(data)
    meet = asyncio.Barrier(2)

    async def meeting() -> AsyncIterator[bytes]:
        yield data[:MIB]
        await meet.wait()
        yield data[MIB:]

    assert sorted(await all_at_once(*(store.put(blob, meeting()) for _ in range(2)))) == [0, 1]
    assert kept(store, blob) == data


async def test_a_failed_upload_does_not_affect_another_one(store: BlobStore) -> None:
    data = b"d" * (2 * MIB)
    blob, failed = blob_of(data), asyncio.Event()

    async def bad() -> None:
        with pytest.raises(ContentMismatch):
            await store.put(blob, body(b"x"))
        failed.set()

    async def good() -> AsyncIterator[bytes]:
        yield data[:MIB]
        assert blob in store.incoming
        await failed.wait()
        assert not await stored(store, blob)
        yield data[MIB:]

    assert (await all_at_once(store.put(blob, good()), bad()))[0]
    assert await stored(store, blob)


async def test_an_upload_that_would_fill_the_disk_is_refused(
    store: BlobStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    free = SimpleNamespace(free=MIN_FREE_BYTES + 10)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: free)
    assert await store.put(blob_of(b"x" * 10), body(b"x" * 10))
    with pytest.raises(StorageFull, match="is full") as refusal:
        await store.put(blob_of(b"y" * 11), body(b"y" * 11))
    assert refusal.value.status == 507


async def test_two_uploads_together_do_not_fill_the_disk(
    store: BlobStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    free = SimpleNamespace(free=MIN_FREE_BYTES + 10)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: free)
    started, go_on = asyncio.Event(), asyncio.Event()

    async def slow() -> AsyncIterator[bytes]:
        started.set()
        await go_on.wait()
        yield b"x" * 10

    async def second() -> None:
        await started.wait()
        with pytest.raises(StorageFull):
            await store.put(blob_of(b"y"), body(b"y"))
        go_on.set()

    assert (await all_at_once(store.put(blob_of(b"x" * 10), slow()), second()))[0]


async def test_an_unexpectedly_full_disk_is_reported(
    store: BlobStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(StorageFull):
        await store.put(blob_of(b"x"), body(b"x"))
    assert not await stored(store, blob_of(b"x"))


async def test_a_read_only_storage_is_reported(tmp_path: Path, threads: ThreadPoolExecutor) -> None:
    (tmp_path / "file").touch()
    store = BlobStore(tmp_path / "file" / "file-store", "anna", threads)
    with pytest.raises(StorageError, match="file-store"):
        await store.put(blob_of(b"x"), body(b"x"))


async def test_a_blob_with_the_wrong_size_is_replaced(store: BlobStore) -> None:
    blob = blob_of(b"hello")
    await store.put(blob, body(b"hello"))
    os.truncate(store.path(blob), 2)
    assert not await stored(store, blob)
    assert await store.put(blob, body(b"hello"))
    assert kept(store, blob) == b"hello"


async def test_use_updates_the_time_of_a_blob(store: BlobStore) -> None:
    blob = blob_of(b"hello")
    await store.put(blob, body(b"hello"))
    os.utime(store.path(blob), (1, 1))
    assert await asyncio.to_thread(store.touch, blob)
    assert await asyncio.to_thread(os.path.getmtime, store.path(blob)) > time.time() - 60


# --- storing files of this machine


def test_a_stored_file_does_not_depend_on_the_original(store: BlobStore, tmp_path: Path) -> None:
    path = tmp_path / "Ωmega texture.png"
    path.write_bytes(b"hello")
    blob = store.put_file(str(path))
    assert blob == blob_of(b"hello") == store.put_file(str(path))
    path.write_bytes(b"HELLO")
    assert kept(store, blob) == b"hello"
    assert len(files_in(store.root)) == 1, "no temporary file is left"


def test_a_file_that_changes_meanwhile_is_not_stored(
    store: BlobStore, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    path = tmp_path / "cache.abc"
    path.write_bytes(b"a" * 3 * MIB)
    read = os.read

    def reading(descriptor: int, count: int) -> bytes:
        with path.open("r+b") as file:
            file.write(b"b")
        return read(descriptor, count)

    monkeypatch.setattr(blob_store, "clone", lambda *_: False)
    monkeypatch.setattr(os, "read", reading)
    with pytest.raises(Unreadable, match="changed while it was being read"):
        store.put_file(str(path))
    assert not files_in(store.root)


@pytest.mark.posix
def test_an_unreadable_path_is_reported(store: BlobStore, tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "pipe")
    for name in ("pipe", "missing", "."):
        with pytest.raises(Unreadable, match=str(tmp_path / name)):
            store.put_file(str(tmp_path / name))


def test_a_file_that_does_not_fit_on_the_disk_is_refused(
    store: BlobStore, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(blob_store, "clone", lambda *_: False)
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(free=MIN_FREE_BYTES))
    (tmp_path / "x").write_bytes(b"x")
    with pytest.raises(StorageFull):
        store.put_file(str(tmp_path / "x"))
    assert not files_in(store.root)


# --- stored blobs


def change(store: BlobStore, blob: Blob, data: bytes) -> None:
    """Overwrite a blob, as a program might do through a link."""
    path = Path(store.path(blob))
    path.chmod(0o644)
    path.write_bytes(data)


async def test_a_changed_blob_is_deleted(store: BlobStore) -> None:
    blob = blob_of(b"hello")
    await store.put(blob, body(b"hello"))
    assert await asyncio.to_thread(store.touch_intact, blob)
    await asyncio.to_thread(change, store, blob, b"HELLO")
    assert await asyncio.to_thread(store.touch, blob), (
        "use does not restore a broken integrity mark"
    )
    assert not await asyncio.to_thread(store.touch_intact, blob)
    assert not await stored(store, blob)
    assert await store.put(blob, body(b"hello"))


async def test_a_touched_blob_is_verified_once(
    store: BlobStore, monkeypatch: pytest.MonkeyPatch
) -> None:
    blob = blob_of(b"hello")
    await store.put(blob, body(b"hello"))
    await asyncio.to_thread(os.utime, store.path(blob))
    assert await asyncio.to_thread(store.touch_intact, blob)
    monkeypatch.setattr(blob_store, "sha256_of", None)
    assert await asyncio.to_thread(store.touch_intact, blob)


KILLED = """
import asyncio, hashlib, os, sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.store import BlobStore

async def body():
    for _ in range(3):
        yield b"x" * 1024 * 1024
    print("written", flush=True)
    await asyncio.sleep(60)

blob = Blob(hashlib.sha256(b"x" * 4 * 1024 * 1024).hexdigest(), 4 * 1024 * 1024)
asyncio.run(BlobStore(Path(sys.argv[1]), "anna", ThreadPoolExecutor(2)).put(blob, body()))
"""


def test_a_killed_upload_leaves_no_stored_blob(tmp_path: Path, threads: ThreadPoolExecutor) -> None:
    with subprocess.Popen(
        [sys.executable, "-c", KILLED, str(tmp_path)],
        stdout=subprocess.PIPE,
        env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)},
    ) as process:
        assert process.stdout is not None
        assert process.stdout.readline().strip() == b"written"
        process.kill()
    store = BlobStore(tmp_path, "anna", threads)
    assert [path.suffix for path in files_in(tmp_path)] == [".tmp"]
    assert not store.has(blob_of(b"x" * 4 * MIB))
    BlobStore(tmp_path, "bert", threads).staging.remove_leftovers(time.time())
    assert files_in(tmp_path), "for bert it may be a running upload"
    store.staging.remove_leftovers(time.time())
    assert not files_in(tmp_path)


def test_leftovers_of_other_nodes_are_deleted_after_an_hour(store: BlobStore) -> None:
    folder = Path(store.staging.folder, "ab", "c" * 62)
    folder.mkdir(parents=True)
    (folder / "5-bert-1234.tmp").touch()
    store.staging.remove_leftovers(time.time() + 3500)
    assert files_in(store.root)
    store.staging.remove_leftovers(time.time() + 3700)
    assert not files_in(store.root)


async def test_a_running_upload_is_not_deleted(store: BlobStore) -> None:
    async def slow() -> AsyncIterator[bytes]:
        yield b"x" * MIB
        await asyncio.to_thread(store.staging.remove_leftovers, time.time())
        yield b"x"

    assert await store.put(blob_of(b"x" * (MIB + 1)), slow())


async def test_stored_blobs_can_be_listed_while_other_threads_are_busy(
    store: BlobStore,
) -> None:
    here = await asyncio.to_thread(store.put_pieces, [b"here"])
    go_on = Event()
    loop = asyncio.get_running_loop()
    others = [loop.run_in_executor(None, go_on.wait) for _ in range(40)]
    try:
        assert await store.has_each([here, blob_of(b"not here")]) == [True, False]
    finally:
        go_on.set()
        await asyncio.wait(others)
