"""Blobs are downloaded from any node that has them, and verified."""

import asyncio
import os
from collections.abc import AsyncIterator
from io import BytesIO
from pathlib import Path
from threading import Event
from typing import BinaryIO

import pytest
from aiohttp import web

from flamenco_p2p.farm.files import Blob
from flamenco_p2p.files.blobs.staging import PartialBlob, StagingArea
from flamenco_p2p.system.disk import delete_file
from flamenco_p2p.transfers import download, file_locations, uploads
from flamenco_p2p.transfers.file_locations import NoSource
from flamenco_p2p.wire.files import peers
from tests.unit.transfers.nodes_with_blobs import Node, nodes

MIB = 1024 * 1024


@pytest.fixture
async def three(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[list[Node]]:
    """Yield three empty nodes. Failed nodes are asked again soon."""
    monkeypatch.setattr(file_locations, "FAILURE_BACKOFF_S", 0.2)
    async with nodes(tmp_path, 3) as started:
        yield started


async def test_files_are_downloaded_from_the_node_that_has_them(three: list[Node]) -> None:
    anna, bert, _ = three
    blobs = await anna.put(b"", b"x", os.urandom(3 * MIB), *(os.urandom(99) for _ in range(600)))
    received: list[int] = []
    await bert.fetching.fetch(blobs + blobs, received.append)
    assert await bert.has(*blobs)
    assert sum(received) == sum(blob.size for blob in blobs)
    received.clear()
    await bert.fetching.fetch(blobs, received.append)
    assert not received, "existing blobs are not fetched again"


async def test_a_download_cancelled_at_once_releases_its_space(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = three
    (blob,) = await anna.put(os.urandom(MIB))
    begun, go_on = Event(), Event()

    class Slow(PartialBlob):
        def __init__(self, files: StagingArea, blob: Blob) -> None:
            super().__init__(files, blob)
            begun.set()
            go_on.wait()

    monkeypatch.setattr(download, "PartialBlob", Slow)
    async with asyncio.TaskGroup() as group:
        fetching = group.create_task(bert.fetching.fetch([blob]))
        await asyncio.to_thread(begun.wait)
        assert bert.blobs.staging.reserved_bytes
        fetching.cancel()
        await asyncio.sleep(0)
        go_on.set()
    assert bert.blobs.staging.reserved_bytes == 0


async def test_nodes_that_need_the_same_files_share_them(three: list[Node]) -> None:
    anna, bert, carl = three
    blobs = await anna.put(*(os.urandom(MIB) for _ in range(40)))
    async with asyncio.TaskGroup() as group:
        for node in (bert, carl):
            group.create_task(node.fetching.fetch(blobs))
    assert await bert.has(*blobs)
    assert await carl.has(*blobs)
    assert bert.sent.total() + carl.sent.total() > 10


async def test_two_downloads_of_a_blob_on_one_node_fetch_it_once(three: list[Node]) -> None:
    anna, bert, _ = three
    blobs = await anna.put(*(os.urandom(MIB) for _ in range(5)))
    async with asyncio.TaskGroup() as group:
        for _ in range(3):
            group.create_task(bert.fetching.fetch(blobs))
    assert await bert.has(*blobs)
    assert all(anna.sent[blob.sha] == 1 for blob in blobs)


async def test_a_blob_that_arrived_meanwhile_is_not_fetched_again(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = three
    monkeypatch.setattr(download, "AT_ONCE", 1)
    contents = [os.urandom(99), os.urandom(99)]
    blobs = await anna.put(*contents)

    commit, received = bert.blobs.staging.commit, list[int]()

    def store_both(source: str, path: str, size: int) -> bool:
        monkeypatch.setattr(bert.blobs.staging, "commit", commit)
        for content in contents:
            bert.blobs.put_pieces([content])
        return commit(source, path, size)

    monkeypatch.setattr(bert.blobs.staging, "commit", store_both)
    await bert.fetching.fetch(blobs, received.append)
    assert sum(received) == 99


async def test_a_download_cancelled_at_its_very_end_leaves_the_blob_to_others(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = three
    (blob,) = await anna.put(os.urandom(99))
    commit, committing, go_on = bert.blobs.staging.commit, Event(), Event()

    def slow_commit(source: str, path: str, size: int) -> bool:
        committing.set()
        go_on.wait()
        return commit(source, path, size)

    monkeypatch.setattr(bert.blobs.staging, "commit", slow_commit)
    async with asyncio.TaskGroup() as group:
        first = group.create_task(bert.fetching.fetch([blob]))
        await asyncio.to_thread(committing.wait)
        first.cancel()
        group.create_task(bert.fetching.fetch([blob]))
        ended, _ = await asyncio.wait([first], timeout=0.1)
        go_on.set()
    assert not ended, "the second download would use a file that is about to be moved"
    assert await bert.has(blob)


async def test_a_blob_without_source_is_reported(three: list[Node]) -> None:
    missing = Blob("ab" * 32, 1234)
    with pytest.raises(NoSource, match=r"abababababab…, 1,234 bytes\)"):
        await three[0].fetching.fetch([missing], idle_timeout_s=0.1)


async def test_a_download_waits_for_a_source(three: list[Node]) -> None:
    anna, bert, _ = three
    content = os.urandom(100)
    (blob,) = await anna.put(content)
    await asyncio.to_thread(delete_file, anna.blobs.path(blob))
    async with asyncio.TaskGroup() as group:
        fetching = group.create_task(bert.fetching.fetch([blob]))
        await anna.asked.wait()
        await anna.put(content)
        await fetching
    assert await bert.has(blob)


class Breaks:
    """Takes a node offline after it has sent some bytes of its files."""

    def __init__(self, node: Node, after: int, monkeypatch: pytest.MonkeyPatch) -> None:
        self.left = after
        self._node = node
        self._open = node.blobs.open
        self._loop = asyncio.get_running_loop()
        monkeypatch.setattr(node.blobs, "open", self._opened)

    def _opened(self, blob: Blob) -> BinaryIO:
        breaks = self

        class Breaking(BytesIO):
            def read(self, size: int | None = -1, /) -> bytes:
                data = super().read(size)
                breaks.left -= len(data)
                if breaks.left < 0:
                    breaks._loop.call_soon_threadsafe(breaks._node.go_offline)
                    raise OSError("this machine is gone")
                return data

        with self._open(blob) as file:
            return Breaking(file.read())


async def test_another_node_continues_when_a_source_fails(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = three
    content = os.urandom(5 * MIB)
    (blob,) = await anna.put(content)
    Breaks(anna, 2 * MIB, monkeypatch)
    async with asyncio.TaskGroup() as group:
        fetching = group.create_task(carl.fetching.fetch([blob]))
        await anna.gone.wait()
        await bert.put(content)
        await fetching
    assert await carl.has(blob)
    assert bert.sent[blob.sha]


async def corrupt(node: Node, blob: Blob, at: int = 0) -> None:
    """Replace a blob's content but keep its integrity mark."""

    def write() -> None:
        path = Path(node.blobs.path(blob))
        state = path.stat()
        path.chmod(0o644)
        with path.open("r+b") as file:
            file.seek(at)
            file.write(b"lies")
        os.utime(path, ns=(state.st_atime_ns, state.st_mtime_ns))

    await asyncio.to_thread(write)


async def test_a_node_that_sends_wrong_bytes_is_reported_and_avoided(
    three: list[Node], caplog: pytest.LogCaptureFixture
) -> None:
    anna, bert, carl = three
    contents = [os.urandom(1000) for _ in range(20)]
    blobs = await anna.put(*contents)
    await bert.put(*contents)
    for blob in blobs:
        await corrupt(bert, blob)
    await carl.fetching.fetch(blobs)
    assert await carl.has(*blobs)
    assert "node-2 sent wrong bytes" in caplog.text
    assert "node-1 gave" not in caplog.text


# --- large files


@pytest.fixture
def small_parts(monkeypatch: pytest.MonkeyPatch) -> int:
    """Divide files into many parts."""
    size = MIB // 4
    monkeypatch.setattr(peers, "PART_BYTES", size)
    return size


@pytest.mark.usefixtures("small_parts")
async def test_a_large_file_is_passed_on_during_its_download(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(file_locations, "BUSY_BACKOFF_S", 0.02)
    monkeypatch.setattr(file_locations, "FRESH_S", 0.1)
    monkeypatch.setattr(uploads, "WAIT_S", 60.0)  # requests wait instead of failing
    anna, bert, carl = three
    (blob,) = await anna.put(os.urandom(10 * MIB + 5))
    given = set()

    def give_each_part_once(request: web.Request) -> None:
        if (part := request.headers.get("Range")) in given:
            raise web.HTTPServiceUnavailable
        if part is not None:
            given.add(part)

    anna.on_request = give_each_part_once
    received: list[int] = []
    async with asyncio.TaskGroup() as group:
        for node in (bert, carl):
            group.create_task(node.fetching.fetch([blob], received.append))
    assert await bert.has(blob)
    assert await carl.has(blob)
    assert sum(received) == 2 * blob.size
    assert bert.sent[blob.sha] + carl.sent[blob.sha] == len(given) == 41
    assert not await asyncio.to_thread(lambda: list(bert.blobs.root.glob("partly/*")))


@pytest.mark.usefixtures("small_parts")
async def test_the_next_try_continues_a_large_file(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, _ = three
    (blob,) = await anna.put(os.urandom(10 * MIB))
    breaks = Breaks(anna, 6 * MIB, monkeypatch)
    with pytest.raises(NoSource):
        await bert.fetching.fetch([blob], idle_timeout_s=4.0)
    breaks.left = 1 << 60
    anna.go_online()
    received: list[int] = []
    await bert.fetching.fetch([blob], received.append)
    assert await bert.has(blob)
    assert 0 < sum(received) < 8 * MIB


@pytest.mark.usefixtures("small_parts")
async def test_parts_of_a_large_file_come_from_other_nodes_when_a_source_fails(
    three: list[Node], monkeypatch: pytest.MonkeyPatch
) -> None:
    anna, bert, carl = three
    content = os.urandom(10 * MIB)
    (blob,) = await anna.put(content)
    Breaks(anna, 2 * MIB, monkeypatch)
    received: list[int] = []
    async with asyncio.TaskGroup() as group:
        group.create_task(carl.fetching.fetch([blob], received.append))
        await anna.gone.wait()  # a second source could finish the file before she fails
        await bert.put(content)
    assert await carl.has(blob)
    assert sum(received) < 12 * MIB, "anna's parts were not fetched again"


@pytest.mark.usefixtures("small_parts")
async def test_the_sender_of_a_wrong_part_is_found(
    three: list[Node], caplog: pytest.LogCaptureFixture
) -> None:
    anna, bert, carl = three
    content = os.urandom(10 * MIB)
    (blob,) = await anna.put(content)
    await bert.put(content)
    for at in range(0, 10 * MIB, MIB // 4):
        await corrupt(bert, blob, at)
    await carl.fetching.fetch([blob])
    assert await carl.has(blob)
    assert "node-2 sent wrong bytes" in caplog.text
    assert "node-1 gave" not in caplog.text
