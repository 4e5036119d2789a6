"""Snapshots of this node's tables: make them, send them to other nodes, and download them."""

import asyncio
import hashlib
import logging
import os
import shutil
import sqlite3
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import BinaryIO, Final, Protocol

import aiohttp
from msgspec import Struct

from flamenco_p2p import clock, routes
from flamenco_p2p.client.connection import NODE_VERSION, new_session
from flamenco_p2p.client.lines import lines_of
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.common.errors import TemporarilyUnavailable, Unknown
from flamenco_p2p.common.machine.own_files import files_in
from flamenco_p2p.farm.ids import NodeId, format_id
from flamenco_p2p.raft.effects import MemberRole
from flamenco_p2p.raft.types import GenerationId, SnapshotMetadata
from flamenco_p2p.store import snapshots
from flamenco_p2p.store.reads.farm import ReaderLock
from flamenco_p2p.store.snapshots import DamagedDatabase, Snapshot, check_snapshot, is_in_lineage
from flamenco_p2p.system.background import background
from flamenco_p2p.system.disk import PRIVATE_FOLDER_MODE, flush_open, replace
from flamenco_p2p.wire.cluster import peer_protocol as protocol

log = logging.getLogger(__name__)

MIN_INTERVAL_S = 5.0
APPLY_TIMEOUT_S = 5.0
BACKUP_INTERVAL_S = 10.0
BACKUP_BYTES_PER_S = 50_000  # Large tables are backed up less often, to limit the wear of the disk.
MAX_FINAL_BACKUP_BYTES = 32 * 1024 * 1024

# All snapshots that this node sends at the same time share this rate.
BYTES_PER_S: Final = 30_000_000
MAX_CONCURRENT: Final = 2
CHUNK_BYTES: Final = 256 * 1024

DOWNLOAD_CHUNK_BYTES: Final = 512 * 1024
STALL_TIMEOUT_S: Final = 60.0  # A download fails after this time without progress.
RETRY_S: Final = 1.0
# This is long because the other node may have to make the snapshot before it answers.
READ_TIMEOUT_S: Final = 30.0
CONNECT_S: Final = 3.0
REPLACEMENT_FOLDER: Final = "replacement"


@dataclass(eq=False)
class SnapshotSchedule:
    """Decides when this node makes snapshots, and downloads other nodes' snapshots to `folder`.

    `url_of` returns the URL of a node, or "" if it is unknown.
    """

    node: NodeId
    folder: Path
    store: SnapshotStore
    replica: Replica
    url_of: Callable[[NodeId], str]

    def __post_init__(self) -> None:
        self._requested = asyncio.Event()

    async def load(self, metadata: SnapshotMetadata) -> None:
        await self.store.load(metadata)
        self.replica.compaction.newest_snapshot = self.store.newest

    def request_snapshot(self) -> None:
        self._requested.set()

    async def run(self) -> None:
        async with background(self._run_backups()):
            while True:
                await self._requested.wait()
                await self.store.make()
                self.replica.compaction.newest_snapshot = self.store.newest
                await asyncio.sleep(MIN_INTERVAL_S)
                self._requested.clear()

    async def _run_backups(self) -> None:
        while True:
            pause_s = max(BACKUP_INTERVAL_S, self.store.newest_bytes / BACKUP_BYTES_PER_S)
            await clock.sleep_until(clock.aligned_within_s(pause_s))
            await self.make_backup()

    async def make_backup(self) -> None:
        """Back up the tables if they have changed and this node is the only voter.

        Unlike other snapshots, a backup does not let the log be compacted.
        """
        replica, newest = self.replica, self.store.newest
        status = replica.status
        if status.role is not MemberRole.LEADER or len(status.voters) > 1 or replica.unused:
            return
        if newest is None or newest.index < replica.applied_index:
            await self.store.make()

    async def make_final_backup(self) -> None:
        if self.store.newest_bytes < MAX_FINAL_BACKUP_BYTES:
            await self.make_backup()

    async def find_snapshot(
        self, gid: bytes, min_index: int, *, is_for_temporary: bool = False
    ) -> ServedSnapshot:
        await self.replica.wait_applied(min_index, APPLY_TIMEOUT_S)
        snapshot = await self.store.get_or_make(gid, min_index)
        self.replica.compaction.newest_snapshot = snapshot.base
        if is_for_temporary:
            snapshot = await self.store.without_secrets(snapshot)
        return ServedSnapshot(snapshot.path, snapshot.sha256, snapshot.base.index)

    async def replace_tables(self, min_index: int) -> None:
        """Replace this node's rows by the manager's, which were right at `min_index`.

        Raises `FarmError`.
        """
        leader, generation_id = self.replica.status.leader, self.replica.status.generation_id
        if leader in (None, self.node):
            raise TemporarilyUnavailable("No other machine manages the farm now.")
        # A download deletes all other downloads in its folder, and consensus may download a
        # snapshot at any time. So this download has a folder of its own.
        folder = self.folder / REPLACEMENT_FOLDER
        try:
            await asyncio.to_thread(self.folder.mkdir, PRIVATE_FOLDER_MODE, exist_ok=True)
            metadata, path = await self._fetch_into(folder, leader, generation_id, min_index)
            has_room = await asyncio.to_thread(_has_room_for_copy, path)
        except OSError as error:
            why = f"The downloaded data of the farm cannot be read: {error.strerror}."
            raise TemporarilyUnavailable(why) from error
        if not has_room:
            raise TemporarilyUnavailable("The disk has no room for another copy of the data.")
        if not (
            await self.replica.wait_applied(metadata.index, APPLY_TIMEOUT_S)
            and await self.replica.rebuild_tables("rows differ from the manager's", path)
        ):
            raise TemporarilyUnavailable("The log here does not continue the received copy.")

    async def fetch_snapshot(
        self, source: NodeId, gid: GenerationId, min_index: int
    ) -> tuple[SnapshotMetadata, Path]:
        """Download and check a snapshot for the consensus. Raises `FarmError`, `OSError`."""
        return await self._fetch_into(self.folder, source, gid, min_index)

    async def _fetch_into(
        self, folder: Path, source: NodeId, gid: GenerationId, min_index: int
    ) -> tuple[SnapshotMetadata, Path]:
        url = partial(self.url_of, source)
        if not url():
            raise TemporarilyUnavailable(
                "The manager's address is unknown.", remedy="This machine tries again by itself."
            )
        downloaded = await download_snapshot(url, self.node, folder, min_index, gid)
        try:
            metadata = await asyncio.to_thread(check_snapshot, downloaded.path, downloaded.sha256)
        except DamagedDatabase as error:
            downloaded.path.unlink(missing_ok=True)
            why = f"The downloaded data of the farm is damaged: {error}."
            raise TemporarilyUnavailable(why) from error
        return metadata, downloaded.path


def _has_room_for_copy(path: Path) -> bool:
    """Return whether the disk has room for a copy of a snapshot, and for the copy to grow."""
    return shutil.disk_usage(path).free > 2 * path.stat().st_size


@dataclass(eq=False)
class SnapshotStore:
    """This node's snapshots, for members that need one and to repair damaged tables."""

    farm_db: Path
    folder: Path
    reader_lock: ReaderLock

    def __post_init__(self) -> None:
        self._make_lock = asyncio.Lock()
        self._newest: Snapshot | None = None
        # The key is the digest of the whole snapshot.
        self._without_secrets: dict[str, Snapshot] = {}

    @property
    def newest(self) -> SnapshotMetadata | None:
        return None if self._newest is None else self._newest.base

    @property
    def newest_bytes(self) -> int:
        return 0 if self._newest is None else self._newest.size

    async def load(self, metadata: SnapshotMetadata) -> None:
        stored = await asyncio.to_thread(snapshots.stored_snapshots, self.folder)
        matching = (
            snapshot for snapshot in stored
            if snapshot.base.index <= metadata.index
            and is_in_lineage(snapshot.base, metadata.lineage)
        )  # fmt: skip
        self._newest = next(matching, None)

    def reset(self) -> None:
        """Forget earlier snapshots, as the tables were replaced by those of another history."""
        self._newest = None

    async def make(self) -> None:
        async with self._make_lock:
            await self._make()

    async def _make(self) -> None:
        def make() -> Snapshot:
            with self.reader_lock.reading():
                return snapshots.make_snapshot(self.farm_db, self.folder)

        try:
            self._newest = await asyncio.to_thread(make)
        except (DamagedDatabase, sqlite3.Error, OSError) as error:
            log.warning("could not make a snapshot: %s", error)

    async def get_or_make(self, gid: bytes, min_index: int) -> Snapshot:
        """Return a snapshot of generation `gid` at or above `min_index`, making it if need be.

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

    async def without_secrets(self, whole: Snapshot) -> Snapshot:
        """Return a snapshot as temporary nodes get it. Raises `TemporarilyUnavailable`."""
        async with self._make_lock:
            made = self._without_secrets.get(whole.sha256)
            if made is None or not await asyncio.to_thread(made.path.exists):
                try:
                    make = snapshots.snapshot_without_secrets
                    made = await asyncio.to_thread(make, whole, self.folder)
                except (sqlite3.Error, OSError) as error:
                    why = f"The farm's data cannot be copied: {error}."
                    raise TemporarilyUnavailable(why, remedy="Try again soon.") from error
                self._without_secrets = {whole.sha256: made}
            return made

    async def _newest_if_fits(self, gid: bytes, min_index: int) -> Snapshot | None:
        newest = self._newest
        if newest is None or newest.base.index < min_index:
            return None
        is_of_generation = newest.base.lineage[-1].generation_id == gid
        return newest if is_of_generation and await asyncio.to_thread(newest.path.exists) else None


class ServedSnapshot(Struct, frozen=True):
    """A finished snapshot of the farm's database, whose file never changes.

    `sha256` is the file's digest in hexadecimal.
    """

    path: Path
    sha256: str
    index: int


class SnapshotStream(Struct, frozen=True):
    snapshot: ServedSnapshot
    size: int
    chunks: Callable[[int], AsyncIterator[bytes]]  # This yields the file from a given offset on.


class SnapshotFinder(Protocol):
    async def __call__(
        self, gid: bytes, min_index: int, /, *, is_for_temporary: bool
    ) -> ServedSnapshot | None: ...


@dataclass(eq=False)
class SnapshotServer:
    """Sends snapshots to other nodes: a few at a time, and not faster than the network can bear."""

    find: SnapshotFinder
    _active: int = 0
    _free_s: float = 0.0  # When the next chunk of any transfer may be sent.

    @asynccontextmanager
    async def serve(
        self, gid: bytes, min_index: int, *, is_for_temporary: bool = False
    ) -> AsyncIterator[SnapshotStream]:
        """Open a snapshot of generation `gid` at or above `min_index`, to send it.

        Raises `TemporarilyUnavailable` while too many are being sent, and `Unknown` if there is no
        such snapshot.
        """
        if self._active >= MAX_CONCURRENT:
            raise TemporarilyUnavailable(
                "This machine is already sending the farm's data to other machines.",
                remedy="Try again in a moment.",
            )
        self._active += 1
        try:
            snapshot = await self.find(gid, min_index, is_for_temporary=is_for_temporary)
            if snapshot is None:
                raise Unknown("This machine has no such copy of the farm's data.")
            file = await asyncio.to_thread(snapshot.path.open, "rb")
            try:
                size = await asyncio.to_thread(os.fstat, file.fileno())
                yield SnapshotStream(snapshot, size.st_size, partial(self._chunks, file))
            finally:
                await asyncio.to_thread(file.close)
        finally:
            self._active -= 1

    async def _chunks(self, file: BinaryIO, start: int) -> AsyncIterator[bytes]:
        await asyncio.to_thread(file.seek, start)
        while chunk := await asyncio.to_thread(file.read, CHUNK_BYTES):
            begin_s = max(self._free_s, clock.steady_s())
            self._free_s = begin_s + len(chunk) / BYTES_PER_S
            await asyncio.sleep(begin_s - clock.steady_s())
            yield chunk


class DownloadFailed(TemporarilyUnavailable):
    """The snapshot was not downloaded; the part that has arrived is kept for the next try."""


async def download_snapshot(
    url: Callable[[], str], node: NodeId, folder: Path, min_index: int, gid: bytes
) -> ServedSnapshot:
    """Download a snapshot of generation `gid` at or above `min_index` into a folder.

    `url` returns the address of the sending node, which changes if that node has to call back.
    `node` is the id of this node, which must be connected with the sender. The download resumes
    after interruptions, and deletes other downloads in `folder`. Raises `DownloadFailed`.
    """
    query = {"gid": gid.hex(), "least": str(min_index)}
    download = _Download(url, node, folder, query)
    timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_S, sock_read=READ_TIMEOUT_S)
    progress_s = clock.steady_s()
    try:
        await asyncio.to_thread(download.find_partial_file)
        async with new_session(
            headers=NODE_VERSION, timeout=timeout, sockets=lines_of(node).new_socket
        ) as session:
            while True:
                before = download.received
                problem = await download.continue_download(session)
                if problem is None:
                    return await asyncio.to_thread(download.finish)
                log.info("the download of the farm's data was interrupted: %s", problem)
                if download.received > before:
                    progress_s = clock.steady_s()
                elif clock.steady_s() - progress_s > STALL_TIMEOUT_S:
                    raise DownloadFailed(f"The farm's data cannot be downloaded: {problem}.")
                await asyncio.sleep(RETRY_S)
    except OSError as error:
        raise DownloadFailed(
            f"The farm's data cannot be saved: {error.strerror}.",
            remedy="Check whether the disk with the data folder is full.",
        ) from error
    finally:
        if download.part is not None:  # The partial file stays on disk for the next try.
            await asyncio.to_thread(download.part.file.close)


@dataclass(eq=False)
class _Download:
    """A download and its partial file, `<sha256>.part`. Methods that are not `async` block."""

    url: Callable[[], str]
    node: NodeId
    folder: Path
    query: dict[str, str]
    received: int = 0
    part: _PartialFile | None = None
    _index: int = 0

    def find_partial_file(self) -> None:
        """Find the partial file of an earlier try, and delete all other downloads."""
        self.folder.mkdir(mode=PRIVATE_FOLDER_MODE, parents=True, exist_ok=True)
        for path in files_in(self.folder, "incoming"):
            if path.suffix == ".part" and self.part is None:
                self.part = _PartialFile(path)
            elif path.suffix in (".part", ".db"):  # A .db file was downloaded, but never used.
                path.unlink()

    async def continue_download(self, session: aiohttp.ClientSession) -> str | None:
        """Download the rest; return what interrupted it, if anything. Raises `DownloadFailed`."""
        headers = {protocol.NODE_HEADER: format_id(self.node)}
        if self.part is not None:
            headers["Range"] = f"bytes={self.part.file.tell()}-"
            headers["If-Range"] = f'"{self.part.sha256}"'
        url = self.url() + routes.SERVE_SNAPSHOT.path
        try:
            async with lines_of(self.node).request(
                session, "GET", url, params=self.query, headers=headers
            ) as response:
                return await self._receive(response)
        except TimeoutError:
            return "the other machine does not answer"
        except (aiohttp.ClientError, ConnectionError) as error:
            return f"the connection broke ({str(error) or type(error).__name__})"

    async def _receive(self, response: aiohttp.ClientResponse) -> str | None:
        if response.status == HTTPStatus.SERVICE_UNAVAILABLE:
            return "the other machine is busy with other nodes"
        if response.status == HTTPStatus.REQUESTED_RANGE_NOT_SATISFIABLE:
            await asyncio.to_thread(self._restart, "")
            return "the other machine has a newer snapshot"
        if response.status not in (HTTPStatus.OK, HTTPStatus.PARTIAL_CONTENT):
            raise DownloadFailed(
                f"The other machine refused to send the farm's data (status {response.status})."
            )
        sha256 = response.headers.get(protocol.SHA256_HEADER, "")
        index = response.headers.get(protocol.INDEX_HEADER, "")
        if len(sha256) != 64 or not sha256.isalnum() or not index.isdecimal():
            raise DownloadFailed("The other machine did not send a copy of the farm's data.")
        self._index = int(index)
        if response.status == HTTPStatus.OK:
            await asyncio.to_thread(self._restart, sha256)
        part = self.part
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
        if self.part is not None:
            self.part.delete()
        self.part = _PartialFile(self.folder / f"{sha256}.part") if sha256 else None

    def finish(self) -> ServedSnapshot:
        """Check the complete file and make it durable. Raises `DownloadFailed`."""
        part, self.part = self.part, None
        if part is None:
            raise DownloadFailed("The farm's data has not arrived.")
        if part.digest.hexdigest() != part.sha256:
            part.delete()
            raise DownloadFailed("The farm's data was damaged during the download.")
        part.file.flush()
        flush_open(part.file.fileno())
        part.file.close()
        replace(part.path, complete := part.path.with_suffix(".db"))
        return ServedSnapshot(complete, part.sha256, self._index)


class _PartialFile:
    """An incomplete download, whose file is named after the digest of the complete file."""

    def __init__(self, path: Path) -> None:
        self.path = path
        self.sha256 = path.stem
        self.file = path.open("a+b")
        self.file.seek(0)
        self.digest = hashlib.file_digest(self.file, "sha256")

    def write(self, chunk: bytes) -> None:
        self.file.write(chunk)
        self.digest.update(chunk)

    def delete(self) -> None:
        self.file.close()
        self.path.unlink(missing_ok=True)
