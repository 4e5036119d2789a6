"""Ask other nodes which blobs they have, choose the least busy source, and count the traffic."""

import asyncio
import logging
from collections import Counter, deque
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from random import random
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.client.peer_blobs import PeerBlobs
from flamenco_p2p.common.errors import FarmError, TemporarilyUnavailable
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.wire.files.peers import MAX_ASKED, AvailableParts, has_part

log = logging.getLogger(__name__)

ASK_WITHIN_S: Final = 2.0
FRESH_S: Final = 1.0
FRESH_AFTER_FAILURE_S: Final = 0.2
# A node spends at most this fraction of its time on asking who has a blob. So answers that were
# slow, as in a busy farm, are reused for longer.
ASKING_SHARE: Final = 0.04
MAX_PER_PEER: Final = 3
BUSY_BACKOFF_S: Final = 0.3
FAILURE_BACKOFF_S: Final = 3.0
WRONG_DATA_BACKOFF_S: Final = 600.0

RATE_WINDOW_S: Final = 10.0


class Peer(NamedTuple):
    """Another member of the farm that is connected to this node. `url` is the base of its API."""

    id: NodeId
    name: str
    url: str


class NoSource(TemporarilyUnavailable):
    def __init__(self, blob: Blob, more: int) -> None:
        more_files = f" and {more} more" if more else ""
        super().__init__(
            f"No machine that is on has a file of the job ({blob.sha[:12]}…, "
            f"{blob.size:,} bytes{more_files}).",
            remedy="Turn on the machine that submitted the job, or submit it again.",
        )
        self.blob = blob


class _Answers(NamedTuple):
    answered_s: float
    took_s: float
    available_from: Mapping[NodeId, AvailableParts]


class FileLocations:
    """Knows which blobs the other nodes have, and chooses the sources of this node's downloads.

    `members` returns the other nodes that are connected now.
    """

    def __init__(self, peers: PeerBlobs, members: Callable[[], Sequence[Peer]]) -> None:
        self._peers = peers
        self._members = members
        self._known: dict[Blob, _Answers] = {}
        self._busy: Counter[NodeId] = Counter()
        self._open_requests: Counter[NodeId] = Counter()
        self._suspended_until_s: dict[NodeId, float] = {}
        self._busy_peers: set[NodeId] = set()  # These nodes are avoided as busy, not as faulty.
        self._query_lock = asyncio.Lock()
        self._wrong_data: set[tuple[NodeId, Blob]] = set()

    async def query(self, blobs: Sequence[Blob]) -> bool:
        """Ask all members which of these blobs they have; return whether all have answered."""
        now_s = clock.steady_s()
        members = [each for each in self._members() if not self.is_suspended(each)]
        answers: dict[NodeId, list[AvailableParts]] = {}
        answer_times_s = [0.0]

        async def ask(member: Peer) -> None:
            try:
                async with asyncio.timeout(ASK_WITHIN_S):
                    offer = await self._peers.which(member.url, blobs)
            except (FarmError, TimeoutError) as error:
                log.debug("%s does not answer which files it has: %s", member.name, error)
                self.report_failure(member)
                return
            self._busy[member.id] = offer.busy
            answers[member.id] = offer.available
            answer_times_s.append(clock.steady_s() - now_s)

        async with asyncio.TaskGroup() as group:
            for member in members:
                group.create_task(ask(member))
        answered_s = clock.steady_s()
        for number, blob in enumerate(blobs):
            available = {node: parts[number] for node, parts in answers.items() if parts[number]}
            # An answer is reused for longer if it took long. So while no node has the whole blob,
            # the wait for silent members is not counted, and the next question comes soon.
            took_s = answered_s - now_s if True in available.values() else answer_times_s[-1]
            self._known[blob] = _Answers(answered_s, took_s, available)
        return all(member.id in answers for member in self._members())

    async def refresh(self, blobs: Sequence[Blob], *, after_failure: bool) -> None:
        """Ask the members which of these blobs they have, unless the first blob's answer is recent.

        `after_failure` means that no node could send the blob, so the answer expires sooner.
        """
        async with self._query_lock:
            if (known := self._known.get(blobs[0])) is not None:
                fresh_s = FRESH_AFTER_FAILURE_S if after_failure else FRESH_S
                if clock.steady_s() - known.answered_s < max(fresh_s, known.took_s / ASKING_SHARE):
                    return
            await self.query(blobs[:MAX_ASKED])

    def forget(self, blob: Blob) -> None:
        self._known.pop(blob, None)
        self._wrong_data = {(node, wrong) for node, wrong in self._wrong_data if wrong != blob}

    def available_from(self, blob: Blob) -> list[tuple[Peer, AvailableParts]]:
        """Return each member that has parts of a blob, with these parts.

        Members that have sent wrong data for the blob are left out.
        """
        available = self._known[blob].available_from if blob in self._known else {}
        return [
            (member, available[member.id])
            for member in self._members()
            if member.id in available and (member.id, blob) not in self._wrong_data
        ]

    def is_source_busy(self, blob: Blob, part: int) -> bool:
        return any(
            member.id in self._busy_peers or self._open_requests[member.id] >= MAX_PER_PEER
            for member, available in self.available_from(blob)
            if has_part(available, part)
        )

    def ready_sources(self, blob: Blob) -> list[tuple[Peer, AvailableParts]]:
        """Return the members that can be asked for a blob now, each with the parts that it has."""
        now_s = clock.steady_s()
        return [
            (member, available)
            for member, available in self.available_from(blob)
            if self._suspended_until_s.get(member.id, 0.0) <= now_s
            and self._open_requests[member.id] < MAX_PER_PEER
        ]

    def choose_source(self, blob: Blob) -> Peer | None:
        """Return the least busy member that has a whole blob; None if no such member is free."""
        return self.least_busy(peer for peer, parts in self.ready_sources(blob) if parts is True)

    def least_busy(self, members: Iterable[Peer]) -> Peer | None:
        def load(member: Peer) -> tuple[int, float]:
            return max(self._busy[member.id], self._open_requests[member.id]), random()  # noqa: S311

        return min(members, key=load, default=None)

    @contextmanager
    def count_request(self, member: Peer) -> Iterator[None]:
        self._open_requests[member.id] += 1
        self._busy[member.id] += 1
        try:
            yield
        finally:
            self._open_requests[member.id] -= 1
            self._busy[member.id] = max(0, self._busy[member.id] - 1)

    def is_suspended(self, member: Peer) -> bool:
        until_s = self._suspended_until_s.get(member.id, 0.0)
        return until_s > clock.steady_s() and member.id not in self._busy_peers

    def report_busy(self, member: Peer) -> None:
        self._busy_peers.add(member.id)
        self._suspended_until_s[member.id] = clock.steady_s() + BUSY_BACKOFF_S * (0.5 + random())  # noqa: S311

    def report_failure(self, member: Peer) -> None:
        """Pause requests to a member whose connection broke or whose answer was invalid."""
        self._suspend(member, FAILURE_BACKOFF_S)

    def _suspend(self, member: Peer, for_s: float) -> None:
        self._busy_peers.discard(member.id)
        self._suspended_until_s[member.id] = clock.steady_s() + for_s

    def report_wrong_data(self, member: Peer, blob: Blob, *, passed_on: bool = False) -> None:
        """Stop asking a member that has sent wrong bytes of a blob.

        With `passed_on`, the member may only have relayed another node's bytes. Then it is avoided
        for this blob alone, and not suspended.
        """
        self._wrong_data.add((member.id, blob))
        if not passed_on:
            self._suspend(member, WRONG_DATA_BACKOFF_S)
        log.warning(
            "%s sent wrong bytes for %s…; not asking it for %s",
            member.name, blob.sha[:12], "this file again" if passed_on else "anything for a while",
        )  # fmt: skip


class TransferRate:
    """Measures bytes per second over the last few seconds. Times are those of the steady clock."""

    def __init__(self) -> None:
        self._samples: deque[tuple[float, int]] = deque()

    def add(self, size: int, now_s: float) -> None:
        self._forget(now_s)
        if self._samples and now_s - self._samples[-1][0] < RATE_WINDOW_S / 10:
            at_s, before = self._samples.pop()
            self._samples.append((at_s, before + size))
        else:
            self._samples.append((now_s, size))

    def per_s(self, now_s: float) -> int:
        self._forget(now_s)
        return round(sum(size for _, size in self._samples) / RATE_WINDOW_S)

    def _forget(self, now_s: float) -> None:
        while self._samples and self._samples[0][0] < now_s - RATE_WINDOW_S:
            self._samples.popleft()


class IncomingTraffic:
    """Counts the progress of all downloads of this node. `left_bytes` are still to come."""

    def __init__(self) -> None:
        self.left_bytes = 0
        self.rate = TransferRate()
        self._left: dict[Blob, int] = {}
        self._requests = Counter[Blob]()  # Several tasks may wait for the download of one blob.

    @contextmanager
    def expect(self, blobs: Sequence[Blob]) -> Iterator[None]:
        for blob in blobs:
            if blob not in self._requests:
                self.set_left(blob, blob.size)
            self._requests[blob] += 1
        try:
            yield
        finally:
            for blob in blobs:
                self._requests[blob] -= 1
                if not self._requests[blob]:
                    self.left_bytes -= self._left.pop(blob)
                    del self._requests[blob]

    def set_left(self, blob: Blob, size: int) -> None:
        self.left_bytes += size - self._left.get(blob, 0)
        self._left[blob] = size

    def count(self, blob: Blob, piece: int) -> None:
        self.rate.add(piece, clock.steady_s())
        # After a wrong digest, parts arrive a second time, when no bytes may be left to count.
        if left := self._left.get(blob):
            self.set_left(blob, max(0, left - piece))
