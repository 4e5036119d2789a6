"""Let idle machines start Blender and copy a job's files while it is still being submitted.

The submitting node offers the stored blobs to each such machine, which downloads them as usual for
as long as that request stays open. So a head start ends when all files are stored, or with a
cancellation or a crash. It leaves only blobs, which `disk_cache` deletes like any unused file.
Nothing depends on a head start, because a task downloads whatever is missing.
"""

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import aclosing, asynccontextmanager
from dataclasses import dataclass, field
from itertools import filterfalse, islice
from typing import Final

from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.devices import DeviceNeed
from flamenco_p2p.farm.error_groups import single_error
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.farm.jobs import BlenderNeed
from flamenco_p2p.files.blobs.store import BlobStore
from flamenco_p2p.rules.files.placement import MIN_BYTES, MOST_EARLY_BLENDERS, ExpectedJob
from flamenco_p2p.system.background import background
from flamenco_p2p.transfers.disk_cache import DiskCache, DiskShareFull
from flamenco_p2p.transfers.download import Downloader
from flamenco_p2p.transfers.file_locations import Peer
from flamenco_p2p.wire.files.peers import MAX_ASKED, ExpectedScene

log = logging.getLogger(__name__)

IDLE_TIMEOUT_S: Final = 5.0
REPEAT_AFTER_S: Final = 2.0
# A machine stops downloading this soon after the submitting node has withdrawn its offer of blobs.
HEARTBEAT_S: Final = 0.5

WouldBegin = Callable[[NodeId, ExpectedJob], bool]


@dataclass(eq=False)
class HeadStart:
    _blobs: BlobStore
    _downloader: Downloader
    _disk_cache: DiskCache
    _peers: PeerBlobs
    _members: Callable[[], Sequence[Peer]]  # Returns the other nodes that are connected now.
    _announcements: asyncio.Queue[tuple[Peer, ExpectedScene]] = field(default_factory=asyncio.Queue)

    def announce(self, would_begin: WouldBegin, version: tuple[int, int], need: DeviceNeed) -> None:
        """Ask idle machines to start Blender for a scene that is about to be submitted.

        The announcement is only queued for `run` to send, so the caller does not wait.
        """
        blender = BlenderNeed(major=version[0], minor=version[1])
        job = ExpectedJob(size_bytes=0, blender=blender, device=need)
        idle = (member for member in self._members() if would_begin(member.id, job))
        for member in islice(idle, MOST_EARLY_BLENDERS):
            self._announcements.put_nowait((member, ExpectedScene(version, need)))

    async def run(self) -> None:
        """Send the queued announcements until cancelled, and skip repetitions of a recent one."""
        recent: set[tuple[Peer, ExpectedScene]] = set()

        async def send(member: Peer, scene: ExpectedScene) -> None:
            try:
                await self._peers.announce(member.url, scene)
            except FarmError as error:  # No harm is done, as an announcement only saves time.
                log.debug("%s takes no announcement of a scene: %s", member.name, error)
            await asyncio.sleep(REPEAT_AFTER_S)
            recent.remove((member, scene))

        async with asyncio.TaskGroup() as group:
            while True:
                if (announcement := await self._announcements.get()) not in recent:
                    recent.add(announcement)
                    group.create_task(send(*announcement))

    @asynccontextmanager
    async def offering(
        self, would_begin: WouldBegin, job: ExpectedJob
    ) -> AsyncIterator[Callable[[Sequence[Blob]], None]]:
        """Yield a function that offers stored blobs to idle machines.

        These machines download the blobs until the context ends.
        """
        idle = (member for member in self._members() if would_begin(member.id, job))
        chosen = islice(idle, job.tasks if job.size_bytes >= MIN_BYTES else 0)
        queues = {member: asyncio.Queue[Blob]() for member in chosen}

        def offer(blobs: Sequence[Blob]) -> None:
            for queue in queues.values():
                for blob in blobs:
                    queue.put_nowait(blob)

        async def serve(member: Peer) -> None:
            try:
                await self._send_offers(member, queues[member], job, would_begin)
            except FarmError as error:
                log.debug("%s takes no files in advance: %s", member.name, error)
            finally:
                del queues[member]

        with single_error():
            async with background(*map(serve, queues)):
                yield offer

    async def _send_offers(
        self, member: Peer, queue: asyncio.Queue[Blob], job: ExpectedJob, would_begin: WouldBegin
    ) -> None:
        while True:
            blobs = [await queue.get()]
            blobs += [queue.get_nowait() for _ in range(min(queue.qsize(), MAX_ASKED - 1))]
            if not would_begin(member.id, job):
                return
            async with aclosing(self._peers.offer(member.url, blobs, job.size_bytes)) as heartbeats:
                async for _ in heartbeats:
                    if not would_begin(member.id, job):
                        return

    async def accept(
        self, blobs: Sequence[Blob], job_bytes: int, heartbeat: Callable[[], Awaitable[None]]
    ) -> None:
        """Download the blobs that a submitting node offers, until done or until `heartbeat` fails.

        `job_bytes` is the size of all files of the job.

        Raises `DiskShareFull` and the errors of `Downloader.fetch`.
        """
        with single_error():
            async with asyncio.TaskGroup() as group:
                download = group.create_task(self._download(blobs, job_bytes))
                while not (await asyncio.wait([download], timeout=HEARTBEAT_S))[0]:
                    await heartbeat()

    async def _download(self, blobs: Sequence[Blob], job_bytes: int) -> None:
        share = await self._disk_cache.share()
        # The job would not fit even if this node deleted all that it has.
        if job_bytes > share.used_bytes + share.available_bytes:
            raise DiskShareFull(job_bytes, share.available_bytes)
        with self._disk_cache.keep_incoming():
            missing = await asyncio.to_thread(list, filterfalse(self._blobs.touch, set(blobs)))
            async with self._disk_cache.room_for(missing, is_urgent=False):
                await self._downloader.fetch(missing, idle_timeout_s=IDLE_TIMEOUT_S)
