"""A transfer of changed rows from this node into another generation, chunk by chunk.

Only one chunk is under way at a time. A chunk has 200 KiB, and the other side writes it to its log
before it answers.
"""

from flamenco_p2p.raft.effects import ReadRows, RowsRead
from flamenco_p2p.raft.messages import RowChunk, RowChunkCommitted
from flamenco_p2p.raft.state import State
from flamenco_p2p.raft.types import GenerationId, MemberId

RESEND_S = 0.4
READ_TIMEOUT_S = 120.0


class RowTransfer:
    """Sends the rows that changed after `known_index`.

    `sealed`: index of the seal, or 0. `ticket`: that of this node's `JoinRequest`.
    """

    def __init__(
        self,
        state: State,
        target_leader: MemberId,
        target: GenerationId,
        known_index: int,
        *,
        sealed: int = 0,
        ticket: int = 0,
    ) -> None:
        self._state = state
        self.target_leader = target_leader
        self.target = target
        self._known_index = known_index
        self._sealed = sealed
        self._ticket = ticket
        self._transfer = int.from_bytes(state.rng.randbytes(6), "big")
        self._chunk: RowsRead | None = None
        self._sent = self._read_requested = state.now
        self.last_progress = state.now
        self.done = False
        state.add_effect(ReadRows(self._transfer, known_index, 0))

    def on_rows_read(self, event: RowsRead) -> None:
        if event.transfer == self._transfer and self._chunk is None:
            self._chunk = event
            self._send(event)

    def _send(self, chunk: RowsRead) -> None:
        s = self._state
        self._sent = s.now
        rows = RowChunk(
            self.target, self._transfer, chunk.number, chunk.final, chunk.payload,
            s.log.unused, s.generation_id, s.log.segments, self._sealed, s.log.last_index,
            self._ticket, chunk.record,
        )  # fmt: skip
        s.send(self.target_leader, rows)

    def on_chunk_committed(self, committed: RowChunkCommitted) -> None:
        chunk = self._chunk
        if chunk is None or committed != RowChunkCommitted(self._transfer, chunk.number):
            return
        self.last_progress = self._state.now
        self._chunk = None
        if chunk.final:
            self.done = True
        else:
            self._read_requested = self._state.now
            self._state.add_effect(ReadRows(self._transfer, self._known_index, chunk.number + 1))

    def tick(self) -> None:
        """Resend an unanswered chunk. Reading a million rows takes seconds; that is no timeout."""
        now = self._state.now
        if self._chunk is not None and now - self._sent > RESEND_S:
            self._send(self._chunk)
        elif self._chunk is None and now - self._read_requested < READ_TIMEOUT_S:
            self.last_progress = now
