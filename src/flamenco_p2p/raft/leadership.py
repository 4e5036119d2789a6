"""What a leader does: append proposals, answer reads, and step down."""

from collections.abc import Callable

from flamenco_p2p.raft.effects import Propose, Proposed, ReadIndexResult
from flamenco_p2p.raft.log_replication import LogReplication
from flamenco_p2p.raft.messages import AppendResponse, Envelope
from flamenco_p2p.raft.quorum import Quorum
from flamenco_p2p.raft.state import ElectionRole, State
from flamenco_p2p.raft.types import Entry, EntryKind

MAX_UNCOMMITTED_BYTES = 16 * 1024 * 1024


class Leadership:
    """The leader's tasks; it keeps no state while another node leads."""

    def __init__(self, state: State, replication: LogReplication, quorum: Quorum) -> None:
        self._state = state
        self._replication = replication
        self._quorum = quorum
        self._pending_reads: list[tuple[int, int, int]] = []
        self._apply_callbacks: dict[int, Callable[[], None]] = {}

    # --- start and end

    def start(self) -> None:
        """Become the leader and append an entry, with which all older ones can be committed."""
        s = self._state
        s.election_role, s.leader, s.last_contact = ElectionRole.LEADER, s.member_id, s.now
        s.transferring_leadership = False
        self._pending_reads.clear()
        self._apply_callbacks.clear()
        self._replication.start()
        self._quorum.start()
        s.term_start_index = s.append_as_leader(EntryKind.NOOP)
        self._replication.replicate_to_all()

    def tick(self) -> None:
        s = self._state
        if not self._quorum.check_quorum():
            self.step_down()
            return
        s.last_contact = self._replication.last_quorum_contact()
        self._replication.tick()
        self._quorum.tick()

    def step_down(self) -> None:
        s = self._state
        s.last_contact = min(s.last_contact, self._replication.last_quorum_contact())
        s.election_role, s.leader = ElectionRole.FOLLOWER, None
        self.stop()

    def stop(self) -> None:
        s = self._state
        s.transferring_leadership = s.delay_answers = False
        for ticket, _, _ in self._pending_reads:
            s.add_effect(ReadIndexResult(ticket, 0))
        self._pending_reads.clear()
        self._apply_callbacks.clear()
        self._replication.stop()

    # --- the log

    def propose(self, event: Propose) -> None:
        s = self._state
        accepted = (
            s.is_leader
            and not s.sealed
            and not s.transferring_leadership
            and s.log.uncommitted_bytes(s.commit_index) < MAX_UNCOMMITTED_BYTES
        )
        if not accepted:
            s.add_effect(Proposed(event.ticket, s.generation_id, s.term, 0))
            return
        index = s.append_as_leader(event.kind, event.payload)
        s.add_effect(Proposed(event.ticket, s.generation_id, s.term, index))
        self._replication.replicate_to_all()

    def append_protocol_entry(
        self,
        kind: EntryKind,
        payload: bytes = b"",
        on_applied_here: Callable[[], None] | None = None,
    ) -> None:
        """Append an entry of the protocol itself; call `on_applied_here` once it is applied here.

        Do nothing if this node no longer leads: the entry would carry another leader's term.
        """
        if not self._state.is_leader:
            return
        index = self._state.append_as_leader(kind, payload)
        if on_applied_here is not None:
            self._apply_callbacks[index] = on_applied_here
        self._replication.replicate_to_all()

    def on_applied(self, entries: tuple[Entry, ...]) -> None:
        """Run the callbacks of these entries; step down once this node is no voter any more."""
        s = self._state
        for entry in entries:
            callback = self._apply_callbacks.pop(entry.index, None)
            if s.is_leader and callback is not None:
                callback()
        if s.is_leader:
            self._quorum.update_missing_voters()  # the first entry of a generation names them
        if s.is_leader and s.member_id not in s.log.voters and s.is_ready_for_changes:
            self.step_down()

    # --- reads

    def read_index(self, ticket: int) -> None:
        """Answer a read with the commit index, once a round of heartbeats confirms this leader."""
        s = self._state
        if not s.is_leader or s.commit_index < s.term_start_index:
            s.add_effect(ReadIndexResult(ticket, 0))
            return
        self._replication.send_heartbeats()
        self._pending_reads.append((ticket, s.commit_index, self._replication.heartbeat_round))
        self._answer_reads()

    def on_append_response(self, message: Envelope, response: AppendResponse) -> None:
        if self._replication.on_append_response(message, response):
            self._state.last_contact = self._replication.last_quorum_contact()
            self._answer_reads()

    def _answer_reads(self) -> None:
        s = self._state
        if not self._pending_reads:
            return
        confirmed_round = self._replication.majority_value(
            self._replication.heartbeat_round, lambda peer: peer.heartbeat_round
        )
        for ticket, index, round_ in self._pending_reads:
            if round_ <= confirmed_round:
                s.add_effect(ReadIndexResult(ticket, index))
        self._pending_reads = [read for read in self._pending_reads if read[2] > confirmed_round]
