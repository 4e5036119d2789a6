"""The leader's part when nodes or whole generations join its own.

It adds their rows to its log and accepts them once these rows are committed.
"""

from functools import partial

from msgspec import Struct

from flamenco_p2p.raft.effects import PrepareRows, RowsPrepared
from flamenco_p2p.raft.election import LEADER_LEASE_S
from flamenco_p2p.raft.generation_order import common_index
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.leadership import Leadership
from flamenco_p2p.raft.log_replication import LogReplication
from flamenco_p2p.raft.messages import (
    Envelope,
    JoinAccepted,
    JoinRequest,
    JoinRowsNeeded,
    MergeRequest,
    RowChunk,
    RowChunkCommitted,
)
from flamenco_p2p.raft.state import State
from flamenco_p2p.raft.takeover import new_member_id
from flamenco_p2p.raft.types import (
    AbsorbedPayload,
    EntryKind,
    GenerationId,
    MemberId,
    Segment,
    node_id_of,
)

TRANSFER_EXPIRY_S = 10.0


class IncomingTransfer(Struct):
    """A transfer from another generation with its newest chunk."""

    number: int
    started_at: float
    rows: RowChunk
    committed: bool = False


class JoinServer:
    def __init__(self, state: State, replication: LogReplication, leadership: Leadership) -> None:
        self._state = state
        self._replication = replication
        self._leadership = leadership
        self._incoming: dict[tuple[MemberId, int], IncomingTransfer] = {}

    def _can_accept(self, target: GenerationId) -> bool:
        s = self._state
        return (
            s.is_leader
            and target == s.generation_id
            and not s.sealed
            and not s.transferring_leadership
            and s.commit_index >= s.term_start_index
            and s.now - self._replication.last_quorum_contact() < LEADER_LEASE_S
        )

    def _common_index(self, segments: tuple[Segment, ...]) -> int:
        """Return the last committed index that another log shares; later entries may be lost."""
        s = self._state
        return common_index(s.log.segments_up_to(s.commit_index), segments)

    def _known_index(self, gid: GenerationId, common: int) -> int:
        return max(common, dict(self._state.log.snapshot.absorbed_generations).get(gid, 0))

    def on_join_request(self, message: Envelope, request: JoinRequest) -> None:
        """Accept a node, or ask it for its rows first."""
        s = self._state
        if not self._can_accept(request.target):
            return
        common = self._common_index(request.segments)
        known = self._known_index(request.generation, common)
        if request.last <= known:
            self._accept_join(message.sender, common, request.last, request.ticket)
        else:
            s.send(message.sender, JoinRowsNeeded(known))

    def _accept_join(self, to: MemberId, common: int, last: int, ticket: int) -> None:
        s = self._state
        mid = new_member_id(s, node_id_of(to))
        response = JoinAccepted(
            mid, s.hard_state.lineage, s.term, common, last, s.commit_index, ticket
        )
        s.send(to, response)

    def on_merge_request(self, message: Envelope, request: MergeRequest) -> None:
        """Ask a sealed leader for the rows of its generation."""
        s = self._state
        if self._can_accept(request.target) and request.generation != s.generation_id:
            known = self._known_index(request.generation, self._common_index(request.segments))
            s.send(message.sender, JoinRowsNeeded(known))

    # --- rows

    def on_row_chunk(self, message: Envelope, rows: RowChunk) -> None:
        """Prepare a new chunk for the log; acknowledge a repeated one that is committed."""
        s = self._state
        if not self._can_accept(rows.target):
            return
        key = message.sender, rows.transfer
        known = self._incoming.get(key)
        if known is not None and known.number >= rows.number:
            if known.committed and known.number == rows.number:
                self._acknowledge_chunk(message.sender, rows)
            return
        self._incoming[key] = IncomingTransfer(rows.number, s.now, rows)
        source = node_id_of(message.sender)
        is_newcomer = s.farm_identity.is_newcomer(source, rows.record)
        s.add_effect(PrepareRows(source, rows.transfer, rows.number, rows.payload, is_newcomer))

    def on_rows_prepared(self, event: RowsPrepared) -> None:
        for (sender, transfer), incoming in self._incoming.items():
            if (
                node_id_of(sender) == event.source
                and transfer == event.transfer
                and incoming.number == event.number
                and self._can_accept(incoming.rows.target)
            ):
                kind = EntryKind.SETUP if incoming.rows.unused else EntryKind.WORK
                on_committed = partial(self._on_rows_committed, sender, incoming)
                self._leadership.append_protocol_entry(kind, event.payload, on_committed)
                return

    def _on_rows_committed(self, sender: MemberId, incoming: IncomingTransfer) -> None:
        rows = incoming.rows
        # A newcomer's generation is not absorbed: admitted machines may have a part of its log.
        is_newcomer = self._state.farm_identity.is_newcomer(node_id_of(sender), rows.record)
        if rows.final and rows.sealed and not is_newcomer:
            payload = encode(AbsorbedPayload(rows.generation, rows.sealed))
            self._leadership.append_protocol_entry(
                EntryKind.ABSORBED, payload, lambda: self._finish_chunk(sender, incoming)
            )
        else:
            self._finish_chunk(sender, incoming)

    def _finish_chunk(self, sender: MemberId, incoming: IncomingTransfer) -> None:
        incoming.committed = True
        self._acknowledge_chunk(sender, incoming.rows)

    def _acknowledge_chunk(self, sender: MemberId, rows: RowChunk) -> None:
        """Acknowledge a chunk; after its last chunk, accept a single node.

        A sealed leader sends a join request of its own.
        """
        s = self._state
        s.send(sender, RowChunkCommitted(rows.transfer, rows.number))
        if rows.final and not rows.sealed:
            self._accept_join(sender, self._common_index(rows.segments), rows.last, rows.ticket)

    def tick(self) -> None:
        now = self._state.now
        for key in [k for k, i in self._incoming.items() if now - i.started_at > TRANSFER_EXPIRY_S]:
            del self._incoming[key]

    def clear(self) -> None:
        """Forget all transfers; the nodes start them again with the next leader."""
        self._incoming.clear()
