"""Downloads a snapshot from another node, and resumes the download after interruptions."""

from __future__ import annotations

import asyncio
import hashlib
import logging
from pathlib import Path
from typing import Final

import aiohttp

from flamenco_p2p import clock
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.snapshots.server import ServedSnapshot
from flamenco_p2p.disk import flush_open, replace
from flamenco_p2p.farm.errors import TemporarilyUnavailable
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.wire.cluster.peer_protocol import (
    INDEX_HEADER,
    NODE_HEADER,
    SHA256_HEADER,
    SNAPSHOT_PATH,
)

log = logging.getLogger(__name__)

CHUNK_BYTES: Final = 512 * 1024
STALL_TIMEOUT_S: Final = 60.0
RETRY_S: Final = 1.0
READ_TIMEOUT_S: Final = 30.0  # the other node may have to make the snapshot first
CONNECT_S: Final = 3.0
OK, PARTIAL, BAD_RANGE, BUSY = 200, 206, 416, 503


class DownloadFailed(TemporarilyUnavailable):
    """The snapshot was not downloaded; the part that has arrived is kept for the next try."""


async def download_snapshot(
    url: str,
    node: NodeId,
    folder: Path,
    min_index: int,
    gid: bytes,
    *,
    stall_timeout_s: float = STALL_TIMEOUT_S,
) -> ServedSnapshot:
    """Download a snapshot of generation `gid` at or above `min_index` into a folder.

    `url`: of the API of the node that has it. `node`: this one, which must be connected with it.
    `stall_timeout_s`: how long to try without progress. Other unfinished downloads in `folder` are
    deleted. Raises `DownloadFailed`.
    """
    download = _Download(f"{url}{SNAPSHOT_PATH}", node, folder, min_index, gid)
    timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_S, sock_read=READ_TIMEOUT_S)
    progress_s = clock.steady_s()
    try:
        await asyncio.to_thread(download.find_partial_file)
        connector = aiohttp.TCPConnector(socket_factory=lines_of(node).new_socket)
        async with aiohttp.ClientSession(timeout=timeout, connector=connector) as session:
            while True:
                before = download.received
                problem = await download.continue_download(session)
                if problem is None:
                    return await asyncio.to_thread(download.finish)
                log.info("the download of the farm's data was interrupted: %s", problem)
                if download.received > before:
                    progress_s = clock.steady_s()
                elif clock.steady_s() - progress_s > stall_timeout_s:
                    raise DownloadFailed(f"The farm's data cannot be downloaded: {problem}.")
                await asyncio.sleep(RETRY_S)
    except OSError as error:
        raise DownloadFailed(
            f"The farm's data cannot be saved: {error.strerror}.",
            remedy="Check whether the disk with the data folder is full.",
        ) from error
    finally:
        await asyncio.to_thread(download.close)


class _Download:
    """A download and its partial file, `<sha256>.part`. Methods that are not `async` block."""

    def __init__(self, url: str, node: NodeId, folder: Path, min_index: int, gid: bytes) -> None:
        self._url = url
        self._query = {"gid": gid.hex(), "least": str(min_index)}
        self._node = format_id(node)
        self._lines = lines_of(node)
        self._folder = folder
        self._part: _PartialFile | None = None
        self._index = 0
        self.received = 0

    def find_partial_file(self) -> None:
        """Find the partial file of an earlier try; delete all others."""
        self._folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        for complete_file in self._folder.glob("*.db"):
            complete_file.unlink()  # downloaded, but never used
        for path in self._folder.glob("*.part"):
            if self._part is None:
                self._part = _PartialFile(path)
            else:
                path.unlink()

    async def continue_download(self, session: aiohttp.ClientSession) -> str | None:
        """Download the rest; return what interrupted it, if anything. Raises `DownloadFailed`."""
        headers = {NODE_HEADER: self._node}
        if self._part is not None:
            headers["Range"] = f"bytes={self._part.file.tell()}-"
            headers["If-Range"] = f'"{self._part.sha256}"'
        try:
            async with self._lines.request(
                session, "GET", self._url, params=self._query, headers=headers
            ) as response:
                return await self._receive(response)
        except TimeoutError:
            return "the other machine does not answer"
        except (aiohttp.ClientError, ConnectionError) as error:
            return f"the connection broke ({str(error) or type(error).__name__})"

    async def _receive(self, response: aiohttp.ClientResponse) -> str | None:
        if response.status == BUSY:
            return "the other machine is busy with other nodes"
        if response.status == BAD_RANGE:
            await asyncio.to_thread(self._restart, "")
            return "the other machine has a newer snapshot"
        if response.status not in (OK, PARTIAL):
            raise DownloadFailed(
                f"The other machine refused to send the farm's data (status {response.status})."
            )
        sha256 = response.headers.get(SHA256_HEADER, "")
        index = response.headers.get(INDEX_HEADER, "")
        if len(sha256) != 64 or not sha256.isalnum() or not index.isdecimal():
            raise DownloadFailed("The other machine did not send a copy of the farm's data.")
        self._index = int(index)
        if response.status == OK:
            await asyncio.to_thread(self._restart, sha256)
        part = self._part
        if part is None or part.sha256 != sha256:
            return "the other machine has a newer snapshot"
        buffer = bytearray()
        try:
            async for chunk in response.content.iter_any():
                buffer += chunk
                if len(buffer) >= CHUNK_BYTES:
                    await self._write(part, buffer)
        finally:
            await self._write(part, buffer)
        return None

    async def _write(self, part: _PartialFile, buffer: bytearray) -> None:
        chunk = bytes(buffer)
        buffer.clear()
        await asyncio.to_thread(part.write, chunk)
        self.received += len(chunk)

    def _restart(self, sha256: str) -> None:
        if self._part is not None:
            self._part.delete()
        self._part = _PartialFile(self._folder / f"{sha256}.part") if sha256 else None

    def finish(self) -> ServedSnapshot:
        """Check the complete file and make it durable. Raises `DownloadFailed`."""
        part, self._part = self._part, None
        if part is None:
            raise DownloadFailed("The farm's data has not arrived.")
        if part.digest.hexdigest() != part.sha256:
            part.delete()
            raise DownloadFailed("The farm's data was damaged during the download.")
        return ServedSnapshot(part.finalize(), part.sha256, self._index)

    def close(self) -> None:
        """Close the file; it stays for the next try."""
        if self._part is not None:
            self._part.file.close()


class _PartialFile:
    """An incomplete file, named by the digest of the complete one."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.sha256 = path.stem
        self.file = path.open("a+b")
        self.file.seek(0)
        self.digest = hashlib.file_digest(self.file, "sha256")

    def write(self, chunk: bytes) -> None:
        """Append a chunk."""
        self.file.write(chunk)
        self.digest.update(chunk)

    def delete(self) -> None:
        """Delete the file."""
        self.file.close()
        self.path.unlink(missing_ok=True)

    def finalize(self) -> Path:
        """Make the complete file durable under its final name; return its path."""
        self.file.flush()
        flush_open(self.file.fileno())
        self.file.close()
        complete_file = self.path.with_suffix(".db")
        replace(self.path, complete_file)
        return complete_file
