"""Copies the task logs and pictures that this node writes to one other member, the replica.

This happens in the background, with many files per request. Each request starts where the replica's
copy is believed to end; the answer says where it really ends. All files are compared with a replica
that is new, or that could not store something.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Sequence
from itertools import islice
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.client.peer_files import PeerFiles
from flamenco_p2p.farm.cluster import NodeView
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.files.artifacts.store import ArtifactStore
from flamenco_p2p.wire.files.artifact_replication import (
    CANNOT_STORE,
    MAX_PIECES,
    MAX_PIECES_BYTES,
    ArtifactPart,
    PartChunk,
    StoredPart,
    format_part_path,
    parse_part_path,
)

log = logging.getLogger(__name__)

BATCH_DELAY_S: Final = 0.2
MAX_IDLE_S: Final = 5.0
COMPARE_RETRY_S: Final = 30.0
MAX_PENDING: Final = 100_000
MAX_PENDING_WHILE_COMPARING: Final = 5_000  # while all files are compared
MAX_BATCHES_IN_A_ROW: Final = 50  # requests before a comparison gets its turn


class Member(NamedTuple):
    """Another connected member, with the URL of its API. `votes`: it is here to stay."""

    id: NodeId
    url: str
    votes: bool = False
    manages: bool = False


def connected_members(nodes: Iterable[NodeView]) -> list[Member]:
    """Return those of these nodes that are connected and permanent."""
    return [
        Member(id=node.id, url=node.url, votes=node.role in ("voter", "standby", "leader"),
               manages=node.role == "leader")
        for node in nodes
        if node.online and node.url and not node.temporary
    ]  # fmt: skip


class ArtifactReplicator:
    """Keeps the replica up to date while `run` runs. `members`: those that are connected."""

    def __init__(
        self, parts: ArtifactStore, peers: PeerFiles, members: Callable[[], Sequence[Member]]
    ) -> None:
        self._parts = parts
        self._peers = peers
        self._members = members
        self._wake = asyncio.Event()
        self._pending: dict[ArtifactPart, None] = {}  # in order; they grew since they were sent
        self._replica_sizes: dict[ArtifactPart, int] = {}  # how much of each the replica has
        self._replica: NodeId | None = None
        self._compare_at_s: float | None = None  # when to compare all files next
        self.is_managing = False

    def start_managing(self) -> None:
        """Choose a replica and bring it up to date."""
        self._replica = None
        self.is_managing = True
        self._wake.set()

    def enqueue(self, part: ArtifactPart) -> None:
        """Replicate a part soon, because it has grown."""
        if len(self._pending) < MAX_PENDING:
            self._pending[part] = None
        elif self._compare_at_s is None:
            self._compare_at_s = clock.steady_s() + COMPARE_RETRY_S
        self._wake.set()

    async def run(self) -> None:
        """Replicate until cancelled."""
        while True:
            if await clock.aligned_wait(self._wake, MAX_IDLE_S):
                self._wake.clear()
                await asyncio.sleep(BATCH_DELAY_S)  # collects more for one request
            try:
                await self.replicate()
                if self._pending and self.choose_replica() is not None:
                    self._wake.set()
            except FarmError as error:
                log.debug("logs and pictures are not replicated yet: %s", error)
            except Exception:  # rendering goes on without second copies
                log.exception("replicating logs and pictures failed")

    async def replicate(self) -> None:
        """Bring the replica up to date. Raises `FarmError` if it cannot be reached."""
        if not (self._pending or self.is_managing):
            return
        replica = self.choose_replica()
        if replica is None:
            return
        await self._send_batches(replica)
        if (
            self.is_managing
            and self._compare_at_s is not None
            and clock.steady_s() >= self._compare_at_s
        ):
            await self._compare(replica)

    def choose_replica(self) -> Member | None:
        """Return the member that gets the copies: a voter if possible, and the previous one.

        A node that no longer manages sends what it still receives to the manager.
        """
        chosen = min(
            (member for member in self._members() if self.is_managing or member.manages),
            key=lambda member: (not member.votes, member.id != self._replica, member.id),
            default=None,
        )
        if chosen is not None and chosen.id != self._replica:
            self._replica = chosen.id
            self._replica_sizes.clear()
            self._compare_at_s = clock.steady_s()
        return chosen

    async def _send_batches(self, replica: Member) -> None:
        for _ in range(MAX_BATCHES_IN_A_ROW):
            if not self._pending or self.choose_replica() != replica:
                return
            await self._send_batch(replica)

    async def _send_batch(self, replica: Member) -> None:
        """Send the next parts, as many bytes as one request takes."""
        batch = list(islice(self._pending, MAX_PIECES))
        for part in batch:
            del self._pending[part]  # before reading it: it may grow while it is sent
        try:
            pieces = await self._parts.read_pieces(
                [StoredPart(p, self._replica_sizes.get(p, 0)) for p in batch]
            )
            sizes = await self._peers.give(replica.url, pieces) if pieces else []
        except BaseException:
            self._pending.update(dict.fromkeys(batch))
            raise
        if pieces and (last := parse_part_path(pieces[-1].path)) is not None:
            full = sum(len(piece.data) for piece in pieces) >= MAX_PIECES_BYTES
            left = batch[batch.index(last) + (not full) :]
            self._pending.update(dict.fromkeys(left))
        if len(self._replica_sizes) > MAX_PENDING:
            self._replica_sizes.clear()
        for piece, size in zip(pieces, sizes, strict=True):
            self._record_replica_size(piece, size)

    def _record_replica_size(self, piece: PartChunk, size: int) -> None:
        if (part := parse_part_path(piece.path)) is None:
            return
        if size == CANNOT_STORE:
            self._replica_sizes.pop(part, None)
            if self._compare_at_s is None:
                self._compare_at_s = clock.steady_s() + COMPARE_RETRY_S
            return
        self._replica_sizes[part] = size
        if size != piece.at + len(piece.data):
            self._pending[part] = None  # again, from where its copy ends

    async def _compare(self, replica: Member) -> None:
        """Compare all files with the replica's, and queue those of which it has less."""
        self._compare_at_s = None
        try:
            for job in await self._parts.jobs():
                if self.choose_replica() != replica:
                    return  # the next replica is compared from the start
                async for page in self._parts.pages(job):
                    await self._compare_page(replica, page)
        except BaseException:
            self._compare_at_s = clock.steady_s()
            raise

    async def _compare_page(self, replica: Member, page: Sequence[StoredPart]) -> None:
        offers = [PartChunk(format_part_path(part), size, b"") for part, size in page]
        sizes = await self._peers.give(replica.url, offers)
        for (part, size), theirs in zip(page, sizes, strict=True):
            if CANNOT_STORE < theirs < size:
                self._replica_sizes[part] = theirs
                self._pending[part] = None
        await self._send_batches(replica)
        while len(self._pending) > MAX_PENDING_WHILE_COMPARING and self.choose_replica() == replica:
            await self._send_batches(replica)
