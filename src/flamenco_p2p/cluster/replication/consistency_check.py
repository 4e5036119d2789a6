"""Checks that all members have the same rows: regularly, and soon after one has joined.

Rows differ after a memory or disk fault, or because of a bug, and nobody notices until such a node
manages the farm. So each voter sends the manager a hash of its rows at the same log entry. The most
frequent hash is right; in a tie, the manager's. If the manager's own rows are wrong, it steps aside
without announcing a hash. Otherwise the farm agrees on the hash, and every member compares. A
member with wrong rows replaces them by the manager's, while it keeps working.
"""

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass

from flamenco_p2p import clock
from flamenco_p2p.cluster.replication.replica import Replica
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.decisions import CheckConsistency
from flamenco_p2p.farm.events import StateHashAgreed
from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import MemberRole
from flamenco_p2p.raft.types import node_id_of
from flamenco_p2p.wire.cluster.peer_protocol import StateHash

log = logging.getLogger(__name__)

# A check comes this long after this node has become the manager, or a node has joined.
FIRST_CHECK_S = 60.0
CHECK_INTERVAL_S = 600.0
POLL_S = 5.0
RETRY_S = 10.0
HASH_TIMEOUT_S = 120.0

NO_HASH = StateHash(0, b"")


@dataclass(eq=False)
class ConsistencyCheck:
    node: NodeId
    replica: Replica
    send: Callable[[NodeId, StateHash], None]
    connected: Callable[[], frozenset[NodeId]]
    hand_over: Callable[[], Awaitable[None]]  # This function lets another node manage the farm.
    # This function replaces this node's rows by the manager's; see
    # `SnapshotSchedule.replace_tables`.
    replace_tables: Callable[[int], Awaitable[None]]

    def __post_init__(self) -> None:
        self._own_hash = NO_HASH
        self._agreed_hash: StateHashAgreed | None = None
        self._peer_hashes: dict[NodeId, StateHash] = {}
        self._hash_received = asyncio.Event()
        self._mismatch = asyncio.Event()
        # The members that were present at the last check.
        self._checked: frozenset[NodeId] = frozenset()
        self.problem = ""  # People see this text; it is empty while all is well.

    def on_own_hash(self, index: int, hash_: bytes) -> None:
        self._own_hash = StateHash(index, hash_)
        leader = self.replica.status.leader
        if leader is not None and leader != self.node:
            self.send(leader, self._own_hash)
        self._compare()
        self._hash_received.set()

    def on_peer_hash(self, node: NodeId, state_hash: StateHash) -> None:
        self._peer_hashes[node] = state_hash
        self._hash_received.set()

    def on_event(self, event: StateHashAgreed) -> None:
        self._agreed_hash = event
        self._compare()

    def reset(self) -> None:
        """Forget the hashes, because this node's rows were replaced."""
        self._own_hash, self._agreed_hash = NO_HASH, None
        self._mismatch.clear()

    def _compare(self) -> None:
        agreed_hash = self._agreed_hash
        if agreed_hash is None or agreed_hash.index != self._own_hash.index:
            return
        if agreed_hash.hash != self._own_hash.hash:
            self._report_mismatch()
        else:
            self.problem = ""

    def _report_mismatch(self) -> None:
        log.error(
            "this node's rows differ from those of the others at entry %d (%s)",
            self._own_hash.index, self._own_hash.hash.hex(),
        )  # fmt: skip
        self.problem = (
            "This machine's copy of the farm's data differs from the other copies. It is getting a "
            "new one; rendering goes on meanwhile."
        )
        self._mismatch.set()

    async def run(self) -> None:
        due_s = float("inf")
        while True:
            if await clock.aligned_wait(self._mismatch, POLL_S):
                await self._replace_wrong_rows()
            now_s = clock.steady_s()
            if not self.replica.status.accepts_proposals:
                due_s, self._checked = float("inf"), frozenset()
                continue
            members = {node_id_of(member.member_id) for member in self.replica.members()}
            # A node is connected before it becomes a member, and needs no check until then.
            present = self.connected() & members
            self._checked &= present  # Members that leave and return are checked again.
            if present - self._checked:
                due_s = min(due_s, now_s + FIRST_CHECK_S)
            if now_s >= due_s:
                due_s, self._checked = now_s + CHECK_INTERVAL_S, present
                try:
                    await self.check()
                except FarmError:
                    # With no member marked as checked, the check is repeated soon.
                    self._checked = frozenset()

    async def _replace_wrong_rows(self) -> None:
        index = self._own_hash.index
        try:
            if self.replica.status.role is MemberRole.LEADER:
                await self.hand_over()
            await self.replace_tables(index)
        except FarmError as error:
            log.warning("cannot replace this node's rows yet: %s", error)
            await asyncio.sleep(RETRY_S)
            return
        log.warning("this node's rows were replaced by the manager's")
        self._mismatch.clear()
        self.problem = (
            "This machine's copy of the farm's data differed from the other copies. It has a new "
            "one now; the old one is in the folder “attic”."
        )

    async def check(self) -> None:
        """As the manager, compare the members' rows. Raises `FarmError` if it cannot now."""
        if len(self.replica.members()) < 2:
            return
        index = (await self.replica.propose(CheckConsistency())).index
        await self._wait_for_hashes(index)
        if self._own_hash.index != index:
            return  # The rows could not be hashed in time, or were replaced meanwhile.
        others = self._hashes_at(index).values()
        if reference_hash(self._own_hash.hash, others) != self._own_hash.hash:
            self._report_mismatch()
        else:
            await self.replica.propose(CheckConsistency(index=index, hash=self._own_hash.hash))

    async def _wait_for_hashes(self, index: int) -> None:
        until_s = clock.steady_s() + HASH_TIMEOUT_S
        while self.replica.status.accepts_proposals and clock.steady_s() < until_s:
            self._hash_received.clear()
            awaited = self._other_voters() & self.connected()
            if self._own_hash.index == index and awaited <= self._hashes_at(index).keys():
                return
            await clock.aligned_wait(self._hash_received, POLL_S)

    def _other_voters(self) -> set[NodeId]:
        return {*map(node_id_of, self.replica.status.voters)} - {self.node}

    def _hashes_at(self, index: int) -> dict[NodeId, bytes]:
        hashes = {node: self._peer_hashes.get(node, NO_HASH) for node in self._other_voters()}
        return {node: one.hash for node, one in hashes.items() if one.index == index}


def reference_hash(own: bytes, others: Iterable[bytes]) -> bytes:
    """Return the hash that counts as right: the most frequent one, or `own` in a tie."""
    counts = Counter(others)
    counts[own] += 1
    best, count = counts.most_common(1)[0]
    return best if count > counts[own] else own
