"""Download of snapshots from another node, also over unreliable connections."""

import asyncio
import os
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path

import pytest

import flamenco_p2p.cluster.snapshots as download_module
from flamenco_p2p.cluster.snapshots import DownloadFailed, ServedSnapshot, download_snapshot
from tests.unit.api.peer_routes import GID, Shelf, connected
from tests.unit.cluster.connected_nodes import HOME, node_id

CONTENT = os.urandom(3_000_000)


@pytest.fixture
def shelf(tmp_path: Path) -> Shelf:
    """A snapshot of 3 MB at index 47."""
    return Shelf(tmp_path, CONTENT)


@pytest.fixture(autouse=True)
def _retry_at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(download_module, "RETRY_S", 0.01)


class UnreliableProxy:
    """A proxy that breaks its connections after the given numbers of bytes, then works."""

    def __init__(self, url: str, *lengths: int) -> None:
        self._port = int(url.rpartition(":")[2])
        self._lengths = list(lengths)
        self.bytes_passed = 0

    @asynccontextmanager
    async def run(self) -> AsyncIterator[str]:
        """Run the proxy and yield its URL."""
        server = await asyncio.start_server(self._forward, HOME, 0)
        async with server:
            yield f"http://{HOME}:{server.sockets[0].getsockname()[1]}"

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        remaining = self._lengths.pop(0) if self._lengths else 10**9
        far_reader, far_writer = await asyncio.open_connection(HOME, self._port)
        request = await reader.readuntil(b"\r\n\r\n")
        far_writer.write(request[:-2] + b"Connection: close\r\n\r\n")  # no second one is forwarded
        with suppress(ConnectionError):
            while remaining > 0 and (data := await far_reader.read(min(remaining, 65536))):
                writer.write(data)
                await writer.drain()
                remaining -= len(data)
                self.bytes_passed += len(data)
        if remaining:
            writer.close()
        else:
            writer.transport.abort()
        far_writer.transport.abort()


async def test_a_snapshot_is_downloaded(shelf: Shelf, tmp_path: Path) -> None:
    async with connected(shelf) as (url, client, _):
        downloaded = await download_snapshot(lambda: url, client.id, tmp_path / "new", 40, GID)
    assert downloaded.path.read_bytes() == CONTENT
    assert (downloaded.sha256, downloaded.index) == (shelf.snapshot.sha256, 47)
    assert list((tmp_path / "new").iterdir()) == [downloaded.path]


async def test_a_download_follows_its_source_to_a_new_address(shelf: Shelf, tmp_path: Path) -> None:
    async with connected(shelf) as (url, client, _):
        urls = [url, "http://127.0.0.1:1"]
        downloaded = await download_snapshot(urls.pop, client.id, tmp_path / "new", 40, GID)
    assert downloaded.path.read_bytes() == CONTENT


async def test_a_download_resumes_after_a_broken_connection(shelf: Shelf, tmp_path: Path) -> None:
    async with connected(shelf) as (url, client, _):
        proxy = UnreliableProxy(url, 0, 1_200_000, 900_000)
        async with proxy.run() as proxy_url:
            downloaded = await download_snapshot(
                lambda: proxy_url, client.id, tmp_path / "new", 0, GID
            )
    assert downloaded.path.read_bytes() == CONTENT
    # Only data that was still in buffers is downloaded again.
    assert proxy.bytes_passed < len(CONTENT) + 1_000_000


async def test_a_download_resumes_after_a_restart(
    shelf: Shelf, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(download_module, "STALL_TIMEOUT_S", 0.05)
    async with connected(shelf) as (url, client, _):
        proxy = UnreliableProxy(url, 2_000_000, *[0] * 1000)
        async with proxy.run() as proxy_url:
            with pytest.raises(DownloadFailed):
                await download_snapshot(lambda: proxy_url, client.id, tmp_path / "new", 0, GID)
        (part,) = (tmp_path / "new").iterdir()
        assert CONTENT.startswith(part.read_bytes())
        assert part.stat().st_size > 1_000_000
        second_proxy = UnreliableProxy(url)
        async with second_proxy.run() as proxy_url:
            downloaded = await download_snapshot(
                lambda: proxy_url, client.id, tmp_path / "new", 0, GID
            )
    assert downloaded.path.read_bytes() == CONTENT
    assert second_proxy.bytes_passed < 2_000_000


async def test_parts_of_other_snapshots_are_deleted(shelf: Shelf, tmp_path: Path) -> None:
    (tmp_path / "new").mkdir()
    (tmp_path / "new" / f"{'a' * 64}.part").write_bytes(b"old")
    (tmp_path / "new" / f"{'b' * 64}.part").write_bytes(b"older")
    async with connected(shelf) as (url, client, _):
        downloaded = await download_snapshot(lambda: url, client.id, tmp_path / "new", 0, GID)
    assert downloaded.path.read_bytes() == CONTENT
    assert list((tmp_path / "new").iterdir()) == [downloaded.path]


async def test_downloaded_snapshots_that_were_not_installed_are_deleted(
    shelf: Shelf, tmp_path: Path
) -> None:
    (tmp_path / "new").mkdir()
    (tmp_path / "new" / f"{'a' * 64}.db").write_bytes(b"whole")
    async with connected(shelf) as (url, client, _):
        downloaded = await download_snapshot(lambda: url, client.id, tmp_path / "new", 0, GID)
    assert list((tmp_path / "new").iterdir()) == [downloaded.path]


async def test_a_part_that_is_too_long_is_discarded(shelf: Shelf, tmp_path: Path) -> None:
    (tmp_path / "new").mkdir()
    (tmp_path / "new" / f"{shelf.snapshot.sha256}.part").write_bytes(CONTENT + b"more")
    async with connected(shelf) as (url, client, _):
        downloaded = await download_snapshot(lambda: url, client.id, tmp_path / "new", 0, GID)
    assert downloaded.path.read_bytes() == CONTENT


async def test_a_damaged_snapshot_is_rejected(shelf: Shelf, tmp_path: Path) -> None:
    shelf.snapshot = ServedSnapshot(shelf.snapshot.path, "c" * 64, 47)
    async with connected(shelf) as (url, client, _):
        with pytest.raises(DownloadFailed, match="damaged"):
            await download_snapshot(lambda: url, client.id, tmp_path / "new", 0, GID)
    assert not list((tmp_path / "new").iterdir())


async def test_a_busy_server_is_retried(shelf: Shelf, tmp_path: Path) -> None:
    async with connected(shelf) as (url, client, server), asyncio.TaskGroup() as group:
        async with server.serve(GID, 0), server.serve(GID, 0):
            download = group.create_task(
                download_snapshot(lambda: url, client.id, tmp_path / "new", 0, GID)
            )
            await asyncio.sleep(0.05)
            assert not download.done()
        downloaded = await download
    assert downloaded.path.read_bytes() == CONTENT


async def test_refused_downloads_are_not_retried(shelf: Shelf, tmp_path: Path) -> None:
    async with connected(shelf) as (url, client, _):
        with pytest.raises(DownloadFailed, match="403"):
            await download_snapshot(lambda: url, node_id(9), tmp_path / "new", 0, GID)
        with pytest.raises(DownloadFailed, match="404"):
            await download_snapshot(lambda: url, client.id, tmp_path / "new", 48, GID)
