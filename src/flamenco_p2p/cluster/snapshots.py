"""Snapshots of this node's tables: make them, send them to other nodes, and download them."""

from __future__ import annotations

import asyncio
import hashlib
import logging
import os
import shutil
import sqlite3
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import BinaryIO, Final

import aiohttp
from msgspec import Struct

from flamenco_p2p import clock, routes
from flamenco_p2p.client.connection import new_session
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.farm.errors import TemporarilyUnavailable, Unknown
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.raft.effects import MemberRole
from flamenco_p2p.raft.types import GenerationId, SnapshotMetadata
from flamenco_p2p.store import snapshots
from flamenco_p2p.store.database import ReaderLock
from flamenco_p2p.store.snapshots import DamagedDatabase, Snapshot, check_snapshot, is_in_lineage
from flamenco_p2p.system.disk import flush_open, replace
from flamenco_p2p.wire.cluster.peer_protocol import INDEX_HEADER, NODE_HEADER, SHA256_HEADER

log = logging.getLogger(__name__)

MIN_INTERVAL_S = 5.0
APPLY_TIMEOUT_S = 5.0
BACKUP_INTERVAL_S = 10.0
BACKUP_BYTES_PER_S = 50_000  # to limit the wear of the disk
MAX_FINAL_BACKUP_BYTES = 32 * 1024 * 1024


class SnapshotSchedule:
    """Plans this node's snapshots. `url_of` returns a node's URL; empty if it is unknown."""

    def __init__(
        self,
        node: NodeId,
        folder: Path,
        *,
        store: SnapshotStore,
        replica: Replica,
        url_of: Callable[[NodeId], str],
    ) -> None:
        """`folder`: for snapshots from other nodes."""
        self._node = node
        self._folder = folder
        self._store = store
        self._replica = replica
        self._url_of = url_of
        self._requested = asyncio.Event()

    async def load(self, metadata: SnapshotMetadata) -> None:
        """Find the stored snapshots that belong to the present tables."""
        await self._store.load(metadata)
        self._replica.compaction.newest_snapshot = self._store.newest

    def request_snapshot(self) -> None:
        """Make a snapshot soon."""
        self._requested.set()

    def reset(self) -> None:
        """Forget earlier snapshots, because the tables were replaced."""
        self._store.reset()

    async def run(self) -> None:
        """Make snapshots when they are due, until cancelled."""
        async with asyncio.TaskGroup() as group:
            group.create_task(self._run_requested())
            group.create_task(self._run_backups())

    async def _run_backups(self) -> None:
        while True:
            await asyncio.sleep(
                max(BACKUP_INTERVAL_S, self._store.newest_bytes / BACKUP_BYTES_PER_S)
            )
            await self.make_backup()

    async def make_backup(self) -> None:
        """Save a copy of changed tables if no other machine has them, as this disk may fail.

        The log is not compacted because of such a copy.
        """
        replica, newest = self._replica, self._store.newest
        status = replica.status
        if status.role is not MemberRole.LEADER or len(status.voters) > 1 or replica.unused:
            return
        if newest is None or newest.index < replica.applied_index:
            await self._store.make()

    async def make_final_backup(self) -> None:
        """Make a last backup when this node stops, if it does not take long."""
        if self._store.newest_bytes < MAX_FINAL_BACKUP_BYTES:
            await self.make_backup()

    async def _run_requested(self) -> None:
        while True:
            await self._requested.wait()
            await self._store.make()
            self._replica.compaction.newest_snapshot = self._store.newest
            await asyncio.sleep(MIN_INTERVAL_S)
            self._requested.clear()

    async def find_snapshot(self, gid: bytes, min_index: int) -> ServedSnapshot:
        """Return a snapshot of generation `gid` at or above an index.

        Raises `TemporarilyUnavailable`.
        """
        await self._replica.wait_applied(min_index, APPLY_TIMEOUT_S)
        snapshot = await self._store.get_or_make(gid, min_index)
        self._replica.compaction.newest_snapshot = snapshot.base
        return ServedSnapshot(snapshot.path, snapshot.sha256, snapshot.base.index)

    async def replace_tables(self, min_index: int) -> None:
        """Replace this node's tables, whose rows are wrong, by the manager's.

        `min_index`: where the manager's rows are known to be right. Raises `FarmError`.
        """
        leader, generation_id = self._replica.status.leader, self._replica.status.generation_id
        if leader in (None, self._node):
            raise TemporarilyUnavailable("No other machine manages the farm now.")
        metadata, path = await self.fetch_snapshot(leader, generation_id, min_index)
        if not await asyncio.to_thread(_has_room_for_copy, path):
            raise TemporarilyUnavailable("The disk has no room for another copy of the data.")
        if not (
            await self._replica.wait_applied(metadata.index, APPLY_TIMEOUT_S)
            and await self._replica.rebuild_tables("rows differ from the manager's", path)
        ):
            raise TemporarilyUnavailable("The log here does not continue the received copy.")

    async def fetch_snapshot(
        self, source: NodeId, gid: GenerationId, min_index: int
    ) -> tuple[SnapshotMetadata, Path]:
        """Download and check a snapshot of another node. Raises `FarmError`."""
        if not (url := self._url_of(source)):
            raise TemporarilyUnavailable(
                "The manager's address is unknown.", remedy="This machine tries again by itself."
            )
        downloaded = await download_snapshot(url, self._node, self._folder, min_index, gid)
        try:
            metadata = await asyncio.to_thread(check_snapshot, downloaded.path, downloaded.sha256)
        except DamagedDatabase as error:
            downloaded.path.unlink(missing_ok=True)
            raise TemporarilyUnavailable(
                f"The downloaded data of the farm is damaged: {error}."
            ) from error
        return metadata, downloaded.path


def _has_room_for_copy(path: Path) -> bool:
    """Return whether the tables can be replaced by a copy of this file, and then continued."""
    return shutil.disk_usage(path).free > 2 * path.stat().st_size


# --- Snapshots of this node's tables, for members that need one and to repair damaged tables.


class SnapshotStore:
    """The snapshots in a folder."""

    def __init__(self, farm_db: Path, folder: Path, reader_lock: ReaderLock) -> None:
        self._farm_db = farm_db
        self._folder = folder
        self._reader_lock = reader_lock
        self._make_lock = asyncio.Lock()
        self._newest: Snapshot | None = None

    @property
    def newest(self) -> SnapshotMetadata | None:
        """Metadata of the newest snapshot; None if there is none."""
        return None if self._newest is None else self._newest.base

    @property
    def newest_bytes(self) -> int:
        """Size of the newest snapshot."""
        return 0 if self._newest is None else self._newest.size

    async def load(self, metadata: SnapshotMetadata) -> None:
        """Find the newest stored snapshot that belongs to the present tables."""
        stored = await asyncio.to_thread(snapshots.stored_snapshots, self._folder)
        matching = (
            snapshot for snapshot in stored
            if snapshot.base.index <= metadata.index
            and is_in_lineage(snapshot.base, metadata.lineage)
        )  # fmt: skip
        self._newest = next(matching, None)

    def reset(self) -> None:
        """Forget earlier snapshots, because the tables were replaced by another generation's."""
        self._newest = None

    async def make(self) -> None:
        """Make a snapshot of the present tables."""
        async with self._make_lock:
            await self._make()

    async def _make(self) -> None:
        try:
            self._newest = await asyncio.to_thread(self._make_snapshot)
        except (DamagedDatabase, sqlite3.Error, OSError) as error:
            log.warning("could not make a snapshot: %s", error)

    def _make_snapshot(self) -> Snapshot:
        with self._reader_lock.reading():
            return snapshots.make_snapshot(self._farm_db, self._folder)

    async def get_or_make(self, gid: bytes, min_index: int) -> Snapshot:
        """Return a snapshot of generation `gid` at or above an index.

        Raises `TemporarilyUnavailable`.
        """
        async with self._make_lock:
            if (snapshot := await self._newest_if_fits(gid, min_index)) is None:
                await self._make()
                snapshot = await self._newest_if_fits(gid, min_index)
            if snapshot is None:
                raise TemporarilyUnavailable(
                    "This machine has no such copy of the farm's data.", remedy="Try again soon."
                )
            return snapshot

    async def _newest_if_fits(self, gid: bytes, min_index: int) -> Snapshot | None:
        newest = self._newest
        fits = (
            newest is not None
            and newest.base.index >= min_index
            and newest.base.lineage[-1].generation_id == gid
            and await asyncio.to_thread(newest.path.exists)
        )
        return newest if fits else None


# --- Sends snapshots to other nodes: a few at a time, and not faster than the network can bear.

BYTES_PER_S: Final = 30_000_000
MAX_CONCURRENT: Final = 2
CHUNK_BYTES: Final = 256 * 1024


class ServedSnapshot(Struct, frozen=True):
    """A finished snapshot of the farm's database, whose file never changes. `sha256` in hex."""

    path: Path
    sha256: str
    index: int


FindSnapshot = Callable[[bytes, int], Awaitable[ServedSnapshot | None]]


class RateLimiter:
    """Limits the bytes per second of all transfers together."""

    def __init__(self, bytes_per_s: float) -> None:
        self._bytes_per_s = bytes_per_s
        self._free_s = 0.0

    async def acquire(self, count: int) -> None:
        """Wait until `count` more bytes may be sent."""
        now_s = clock.steady_s()
        begin_s = max(self._free_s, now_s)
        self._free_s = begin_s + count / self._bytes_per_s
        if begin_s > now_s:
            await asyncio.sleep(begin_s - now_s)


class SnapshotStream(Struct, frozen=True):
    """An open snapshot that is being sent."""

    snapshot: ServedSnapshot
    size: int
    _file: BinaryIO
    _rate_limiter: RateLimiter

    async def chunks(self, start: int) -> AsyncIterator[bytes]:
        """Yield the bytes from `start` on, as fast as allowed."""
        await asyncio.to_thread(self._file.seek, start)
        while chunk := await asyncio.to_thread(self._file.read, CHUNK_BYTES):
            await self._rate_limiter.acquire(len(chunk))
            yield chunk


class SnapshotServer:
    """Serves the snapshots that `find(gid, min_index)` returns."""

    def __init__(self, find: FindSnapshot) -> None:
        self._find = find
        self._rate_limiter = RateLimiter(BYTES_PER_S)
        self._active = 0

    @asynccontextmanager
    async def serve(self, gid: bytes, min_index: int) -> AsyncIterator[SnapshotStream]:
        """Open a snapshot.

        Raises `TemporarilyUnavailable` while too many are being sent, and `Unknown` if there is
        none.
        """
        if self._active >= MAX_CONCURRENT:
            raise TemporarilyUnavailable(
                "This machine is already sending the farm's data to other machines.",
                remedy="Try again in a moment.",
            )
        self._active += 1
        try:
            snapshot = await self._find(gid, min_index)
            if snapshot is None:
                raise Unknown("This machine has no such copy of the farm's data.")
            file = await asyncio.to_thread(snapshot.path.open, "rb")
            try:
                size = await asyncio.to_thread(os.fstat, file.fileno())
                yield SnapshotStream(snapshot, size.st_size, file, self._rate_limiter)
            finally:
                await asyncio.to_thread(file.close)
        finally:
            self._active -= 1


# --- Downloads a snapshot from another node, and resumes the download after interruptions.

DOWNLOAD_CHUNK_BYTES: Final = 512 * 1024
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
    download = _Download(f"{url}{routes.SERVE_SNAPSHOT.path}", node, folder, min_index, gid)
    timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_S, sock_read=READ_TIMEOUT_S)
    progress_s = clock.steady_s()
    try:
        await asyncio.to_thread(download.find_partial_file)
        async with new_session(timeout=timeout, sockets=lines_of(node).new_socket) as session:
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
                if len(buffer) >= DOWNLOAD_CHUNK_BYTES:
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
