"""Keeps second copies of task logs and pictures, and fetches them for readers on any node.

The manager replicates what it writes (`ArtifactReplicator`), and a new manager collects what the
other members have. These files, called *parts*, only grow. So the longer of two copies is the newer
one, and nodes need no agreement.
"""

import asyncio
import logging
import math
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field
from itertools import islice
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.client.errors import FarmSaid
from flamenco_p2p.client.peer_files import PeerFiles
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, WorkerId, format_id, format_task_id
from flamenco_p2p.files.artifacts.previews import Previews, QueueFull, Thumbnails
from flamenco_p2p.files.artifacts.store import ArtifactStore
from flamenco_p2p.files.artifacts.task_logs import TaskLogs
from flamenco_p2p.system.background import repeat
from flamenco_p2p.wire.files import artifacts as wire

log = logging.getLogger(__name__)

COLLECT_INTERVAL_S: Final = 5.0
# When the parts of a split farm merge, thumbnails may arrive first. The tasks' rows, and frames
# that were still being rendered, may follow this much later.
MERGE_S: Final = 120.0
SWEEP_INTERVAL_S: Final = 600.0
QUERY_TIMEOUT_S: Final = 2.0
FETCH_TIMEOUT_S: Final = 10.0
MAX_CONCURRENT_QUERIES: Final = 16

SEND_DELAY_S: Final = 0.2
MAX_IDLE_S: Final = 5.0
COMPARE_RETRY_S: Final = 30.0
MAX_PENDING: Final = 100_000
MAX_PENDING_WHILE_COMPARING: Final = 5_000
# After this many requests that send new data to the replica, the check for older data that the
# replica lacks gets its turn.
MAX_REQUESTS_IN_A_ROW: Final = 50


@dataclass(eq=False, kw_only=True)
class ArtifactSync:
    node: NodeId
    parts: ArtifactStore
    logs: TaskLogs
    previews: Previews
    thumbnails: Thumbnails
    members: Callable[[], Sequence[Member]]
    # This returns those of the given jobs that were deleted permanently.
    removed: Callable[[Sequence[JobId]], Awaitable[Sequence[JobId]]]
    # This returns the worker whose result counts for each task number of a job.
    renderers: Callable[[JobId], Awaitable[Mapping[int, WorkerId]]]
    # This returns a timestamp that is later than those of all earlier decisions of the farm.
    stamp: Callable[[], int]

    def __post_init__(self) -> None:
        self._peers = PeerFiles(self.node)
        self.replicator = ArtifactReplicator(self.parts, self._peers, self.members)
        # These members' files were fetched since this node became the manager.
        self._collected_from: set[NodeId] = set()
        # This holds when each job last got thumbnails that another manager had stored.
        self._copied_s: dict[JobId, float] = {}
        for source in (self.logs, self.previews, self.thumbnails):
            source.listen(self.replicator.enqueue)

    def start_managing(self) -> None:
        """Begin new files for logs and thumbnails, and keep second copies of all such files."""
        period = wire.manager_period_name(self.stamp(), self.node)
        self.logs.start_new_parts(period)
        self.thumbnails.start_new_parts(period)
        self._collected_from = set()
        self.replicator.start_managing()

    def stop_managing(self) -> None:
        """Stop keeping second copies; what this node still writes goes to the new manager."""
        self.replicator.is_managing = False

    async def run(self) -> None:
        async with self._peers, asyncio.TaskGroup() as group:
            group.create_task(self.replicator.run())
            group.create_task(
                repeat(self.collect_from_members, COLLECT_INTERVAL_S, "fetching logs")
            )
            group.create_task(repeat(self.sweep, SWEEP_INTERVAL_S, "deleting old logs"))

    async def receive(self, pieces: Sequence[wire.PartChunk]) -> list[int]:
        """Append pieces of logs and pictures that another node sends.

        Returns the new size of each piece's file, or `CANNOT_STORE`.
        """
        parts = [wire.parse_part_path(piece.path) for piece in pieces if piece.data]
        async with self._copying(*filter(None, parts)):
            return await self.parts.append_pieces(pieces)

    @asynccontextmanager
    async def _copying(self, *parts: wire.ArtifactPart) -> AsyncIterator[None]:
        """Wrap the copying of data into these files, and register the new data afterwards.

        On the manager, this also tells open pages about new pictures.
        """
        is_managing = self.replicator.is_managing
        jobs = {part.job for part in parts if is_managing and wire.is_thumbnails_part(part)}
        async with self.thumbnails.announcing_copies(jobs):
            yield
        for part in parts:
            await self.previews.add_replicated(part)
            if is_managing:
                self.replicator.enqueue(part)
        self._copied_s |= dict.fromkeys(jobs, clock.steady_s())
        # The other part of a split farm may have stored unfinished pictures of an image that is
        # finished here. The finished picture is stored again, to be the newest.
        for job in jobs:
            with suppress(OSError, QueueFull):
                if images := await self.thumbnails.hidden_images(job):
                    await self.thumbnails.add_each(images)
                    await self.previews.add(job, images[-1][2])

    # --- collecting

    async def collect_from_members(self) -> None:
        """Fetch the logs and pictures that this manager lacks, asking each member once."""
        if not self.replicator.is_managing:
            return
        collected = self._collected_from
        members = self.members()
        collected &= {member.id for member in members}  # A member that comes back is asked again.
        for member in members:
            if not self.replicator.is_managing or collected is not self._collected_from:
                return
            if member.id in collected:
                continue
            try:
                await self._fetch_all(member)
            except FarmError as error:
                log.debug("no files from %s: %s", member.url, error)
                if not (isinstance(error, FarmSaid) and error.answered == 404):
                    # Ask again later. Only a 404 is final: that member's version has no such files.
                    continue
            collected.add(member.id)
        await self._show_results_that_count()

    async def _show_results_that_count(self) -> None:
        since_s = clock.steady_s() - MERGE_S
        for job, at_s in [*self._copied_s.items()]:
            has_hidden = False
            with suppress(OSError):
                if has_hidden := await self.thumbnails.has_hidden(job):
                    await self.thumbnails.restore_hidden(job, await self.renderers(job))
            if (at_s < since_s or not has_hidden) and self._copied_s.get(job) == at_s:
                del self._copied_s[job]

    async def _fetch_all(self, member: Member) -> None:
        is_removed: dict[JobId, bool] = {}
        async for page in self._peers.parts(member.url, {}):
            new_jobs = {stored.part.job for stored in page} - is_removed.keys()
            removed = set(await self.removed(list(new_jobs)))
            is_removed.update({job: job in removed for job in new_jobs})
            wanted = [
                stored
                for stored in page
                if not is_removed[stored.part.job] and self.thumbnails.should_replicate(stored.part)
            ]
            for missing in await self.parts.missing_parts(wanted):
                await self._fetch(member, missing)

    async def _fetch(self, member: Member, missing: wire.StoredPart) -> None:
        part, at = missing
        async with self._copying(part):
            async for data in self._peers.read(member.url, part, at, wire.MAX_PIECES_BYTES):
                piece = wire.PartChunk(wire.format_part_path(part), at, data)
                (size,) = await self.parts.append_pieces([piece])
                at += len(data)
                if size < at:
                    return  # The disk is full, or the file was deleted.
        self.replicator.enqueue(part)

    # --- fetching for readers

    async def fetch_log(self, task: TaskKey) -> None:
        """Complete this node's copy of a log from connected members."""
        await self._fetch_newer({"task": format_task_id(task)})

    async def fetch_previews(self, job: JobId) -> None:
        await self._fetch_newer({"job": format_id(job)})

    async def fetch_thumbnails(self, job: JobId) -> None:
        await self._fetch_newer({"stills": format_id(job)})

    async def _fetch_newer(self, query: Mapping[str, str]) -> None:
        members = self.members()
        if self.replicator.is_managing and all(one.id in self._collected_from for one in members):
            return
        with suppress(TimeoutError):
            async with asyncio.timeout(FETCH_TIMEOUT_S):
                longest = await self._find_longest_copies(members, query)
                copies = [stored for stored, _ in longest.values()]
                for missing in await self.parts.missing_parts(copies):
                    with suppress(FarmError):  # The file was deleted meanwhile.
                        await self._fetch(longest[missing.part][1], missing)

    async def _find_longest_copies(
        self, members: Sequence[Member], query: Mapping[str, str]
    ) -> dict[wire.ArtifactPart, tuple[wire.StoredPart, Member]]:
        longest: dict[wire.ArtifactPart, tuple[wire.StoredPart, Member]] = {}
        limit = asyncio.Semaphore(MAX_CONCURRENT_QUERIES)

        async def ask(member: Member) -> None:
            with suppress(FarmError):
                async with limit:
                    async for page in self._peers.parts(member.url, query):
                        for stored in page:
                            known = longest.get(stored.part)
                            if known is None or known[0].size < stored.size:
                                longest[stored.part] = (stored, member)

        with suppress(TimeoutError):
            async with asyncio.timeout(QUERY_TIMEOUT_S), asyncio.TaskGroup() as group:
                for member in members:
                    group.create_task(ask(member))
        # Sorting by name gives the order in which the files were written.
        return dict(sorted(longest.items()))

    # --- cleaning up

    async def sweep(self) -> None:
        """Delete the logs and pictures of deleted jobs, and old thumbnails that lack room."""
        for job in await self.removed(await self.parts.jobs()):
            await self.logs.delete_job(job)
        await self.thumbnails.enforce_budget()


class Member(NamedTuple):
    """Another connected member, with the URL of its API.

    `votes` is True for voters and their standbys, which are likely to stay in the farm.
    """

    id: NodeId
    url: str
    votes: bool = False
    manages: bool = False


def connected_members(nodes: Iterable[NodeView]) -> list[Member]:
    return [
        Member(id=node.id, url=node.url, votes=node.role in ("voter", "standby", "leader"),
               manages=node.role == "leader")
        for node in nodes
        if node.online and node.url and not node.temporary
    ]  # fmt: skip


@dataclass(eq=False)
class ArtifactReplicator:
    """Copies the logs and pictures that this node writes to one other member, the replica.

    Each request starts where the replica's copies are believed to end, and the answer says where
    they really end. All files are compared when the replica is new, or when it could not store
    something.
    """

    _parts: ArtifactStore
    _peers: PeerFiles
    members: Callable[[], Sequence[Member]]
    _wake: asyncio.Event = field(default_factory=asyncio.Event)
    # These files have data that was not sent yet.
    _pending: dict[wire.ArtifactPart, None] = field(default_factory=dict)
    _replica_sizes: dict[wire.ArtifactPart, int] = field(default_factory=dict)
    _replica: NodeId | None = None
    _compare_at_s: float = math.inf  # All files are compared with the replica's again at this time.
    is_managing: bool = False

    def start_managing(self) -> None:
        """Begin to copy all logs and pictures to another member, which is chosen anew."""
        self._replica = None
        self.is_managing = True
        self._wake.set()

    def enqueue(self, part: wire.ArtifactPart) -> None:
        """Schedule a log or picture file for replication, because it has grown."""
        if len(self._pending) < MAX_PENDING:
            self._pending[part] = None
        elif self._compare_at_s == math.inf:
            self._compare_at_s = clock.steady_s() + COMPARE_RETRY_S
        self._wake.set()

    async def run(self) -> None:
        while True:
            if await clock.aligned_wait(self._wake, MAX_IDLE_S):
                self._wake.clear()
                await asyncio.sleep(SEND_DELAY_S)  # The delay collects more data for one request.
            try:
                await self.replicate()
                if self._pending and self.choose_replica() is not None:
                    self._wake.set()
            except FarmError as error:
                log.debug("logs and pictures are not replicated yet: %s", error)
            except Exception:  # Rendering must go on even without second copies.
                log.exception("replicating logs and pictures failed")

    async def replicate(self) -> None:
        """Send the other member the data that its copies lack. Raises `FarmError` if it fails."""
        if not (self._pending or self.is_managing) or (replica := self.choose_replica()) is None:
            return
        await self._send_pending(replica)
        if self.is_managing and clock.steady_s() >= self._compare_at_s:
            await self._compare(replica)

    def choose_replica(self) -> Member | None:
        """Return the member that gets the copies: preferably a voter, then the last replica.

        A node that no longer manages sends what it still receives to the manager.
        """
        chosen = min(
            (member for member in self.members() if self.is_managing or member.manages),
            key=lambda member: (not member.votes, member.id != self._replica, member.id),
            default=None,
        )
        if chosen is not None and chosen.id != self._replica:
            self._replica = chosen.id
            self._replica_sizes.clear()
            self._compare_at_s = clock.steady_s()
        return chosen

    async def _send_pending(self, replica: Member) -> None:
        for _ in range(MAX_REQUESTS_IN_A_ROW):
            if not self._pending or self.choose_replica() != replica:
                return
            await self._send_next(replica)

    async def _send_next(self, replica: Member) -> None:
        """Send the replica as much pending data as fits into one request."""
        parts = list(islice(self._pending, wire.MAX_PIECES))
        for part in parts:
            # The file leaves the list before it is read, so that growth during the request adds it
            # again.
            del self._pending[part]
        try:
            pieces = await self._parts.read_pieces(
                [wire.StoredPart(p, self._replica_sizes.get(p, 0)) for p in parts]
            )
            sizes = await self._peers.give(replica.url, pieces) if pieces else []
        except BaseException:
            self._pending.update(dict.fromkeys(parts))
            raise
        if pieces and (last := wire.parse_part_path(pieces[-1].path)) is not None:
            full = sum(len(piece.data) for piece in pieces) >= wire.MAX_PIECES_BYTES
            left = parts[parts.index(last) + (not full) :]
            self._pending.update(dict.fromkeys(left))
        if len(self._replica_sizes) > MAX_PENDING:
            self._replica_sizes.clear()
        for piece, size in zip(pieces, sizes, strict=True):
            self._record_replica_size(piece, size)

    def _record_replica_size(self, piece: wire.PartChunk, size: int) -> None:
        if (part := wire.parse_part_path(piece.path)) is None:
            return
        if size == wire.CANNOT_STORE:
            self._replica_sizes.pop(part, None)
            if self._compare_at_s == math.inf:
                self._compare_at_s = clock.steady_s() + COMPARE_RETRY_S
            return
        self._replica_sizes[part] = size
        if size != piece.at + len(piece.data):
            # The file is sent again, from where the replica's copy ends.
            self._pending[part] = None

    async def _compare(self, replica: Member) -> None:
        """Compare all files with the replica's, and send those of which the replica has less."""
        self._compare_at_s = math.inf
        try:
            for job in await self._parts.jobs():
                if self.choose_replica() != replica:
                    # The replica has changed, and the new replica is compared from the start.
                    return
                async for page in self._parts.pages(job):
                    await self._compare_page(replica, page)
        except BaseException:
            self._compare_at_s = clock.steady_s()
            raise

    async def _compare_page(self, replica: Member, page: Sequence[wire.StoredPart]) -> None:
        offers = [wire.PartChunk(wire.format_part_path(part), size, b"") for part, size in page]
        sizes = await self._peers.give(replica.url, offers)
        for (part, size), theirs in zip(page, sizes, strict=True):
            if wire.CANNOT_STORE < theirs < size:
                self._replica_sizes[part] = theirs
                self._pending[part] = None
        await self._send_pending(replica)
        while len(self._pending) > MAX_PENDING_WHILE_COMPARING and self.choose_replica() == replica:
            await self._send_pending(replica)
