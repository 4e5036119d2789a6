"""A node's way into another generation, alone or with its whole generation.

A leader whose generation is not the preferred one seals it and sends its rows; then it joins. A
single node sends only the rows that the other side lacks. Both give up durable data only once its
effect is committed on the other side.
"""

from collections.abc import Callable
from dataclasses import dataclass

from flamenco_p2p.raft.effects import FetchSnapshot, RowsRead, SnapshotFetched
from flamenco_p2p.raft.follower import SNAPSHOT_FETCH_TIMEOUT_S
from flamenco_p2p.raft.generation_order import is_descendant
from flamenco_p2p.raft.known_generations import KnownGeneration, KnownGenerations
from flamenco_p2p.raft.leadership import Leadership
from flamenco_p2p.raft.messages import (
    Envelope,
    JoinAccepted,
    JoinRequest,
    JoinRowsNeeded,
    MergeRequest,
    RowChunkCommitted,
)
from flamenco_p2p.raft.row_transfer import RowTransfer
from flamenco_p2p.raft.state import ElectionRole, State
from flamenco_p2p.raft.takeover import Takeover
from flamenco_p2p.raft.types import (
    NO_MEMBER,
    EntryKind,
    GenerationId,
    HardState,
    MemberId,
    node_id_of,
)

JOIN_DELAY_S = 1.5
REQUEST_RETRY_S = 0.4
STALL_TIMEOUT_S = 2.5
UNSEAL_DELAY_S = 3.0
MERGE_TIMEOUT_S = 15.0
MAX_FAILED_JOINS = 4


@dataclass(eq=False)
class JoinClient:
    _state: State
    _known_generations: KnownGenerations
    _takeover: Takeover
    _leadership: Leadership
    _on_joined: Callable[[MemberId], None]

    def __post_init__(self) -> None:
        self._target_leader: MemberId | None = None
        self._target = GenerationId(b"")
        self._join_progress_at = 0.0
        self._last_request = float("-inf")
        self._ticket = 0
        self._transfer: RowTransfer | None = None
        self._accepted: JoinAccepted | None = None
        self._fetching_since: float | None = None
        self._last_better_seen = self._merge_progress_at = self._state.now
        self._failed_joins = 0  # in a row

    def on_elected(self) -> None:
        self._last_better_seen = self._merge_progress_at = self._state.now
        self._transfer = None

    # --- merging the whole generation

    def tick_merge(self) -> None:
        """Merge into a preferred generation: seal the own one, send the rows, then join.

        If the preferred one has disappeared meanwhile, begin a new generation without a seal.
        """
        s = self._state
        better = self._known_generations.best_to_join(only_better=True)
        if better is not None:
            self._last_better_seen = s.now
        if not s.sealed:
            self._transfer, self._merge_progress_at = None, s.now
            if better is not None and s.is_ready_for_changes and not s.transferring_leadership:
                self._leadership.append_protocol_entry(EntryKind.SEAL)
            return
        sealed = s.log.snapshot.sealed
        if not sealed or s.applied_index < s.term_start_index:
            return  # the seal is not committed yet
        if self._transfer is not None:
            self._continue_merge(self._transfer)
        elif better is not None and s.now - self._merge_progress_at > MERGE_TIMEOUT_S:
            self._known_generations.avoid(better.generation_id)
        elif better is not None:
            if s.now - self._last_request >= REQUEST_RETRY_S:
                self._last_request = s.now
                self._target_leader, self._target = better.leader, better.generation_id
                request = MergeRequest(
                    better.generation_id, s.generation_id, s.log.segments_up_to(sealed), sealed
                )
                s.send(better.leader, request)
        elif s.now - self._last_better_seen > UNSEAL_DELAY_S:
            self._leadership.step_down()
            # it still has all its members
            self._takeover.fork_generation(has_majority=True, complete=True)

    def _continue_merge(self, transfer: RowTransfer) -> None:
        s = self._state
        transfer.tick()
        self._merge_progress_at = max(self._merge_progress_at, transfer.last_progress)
        if transfer.done:
            self._transfer = None
            self._leadership.step_down()
            self._start_join(transfer.target_leader, transfer.target)
        elif s.now - transfer.last_progress > STALL_TIMEOUT_S:
            self._transfer = None

    # --- joining as a single node

    def tick_join(self) -> bool:
        """Join a live generation; return whether there is one to join."""
        s = self._state
        if s.joining:
            self._continue_join()
            return True
        best = self._known_generations.best_to_join()
        if best is None:
            return False
        if s.now > self._takeover.not_before and self._should_join(best):
            self._start_join(best.leader, best.generation_id)
        return True

    def _should_join(self, best: KnownGeneration) -> bool:
        """Return whether to join now: a preferred generation soon, others only as a last resort."""
        s = self._state
        if s.election_role is ElectionRole.NON_MEMBER:
            return True
        if s.leader is None and self._takeover.has_granted(node_id_of(best.leader)):
            return True
        if (
            is_descendant(best.beacon.lineage, s.hard_state.lineage)
            and s.now < s.discovery_deadline
        ):
            return True  # others forked this generation while the node was off
        delay = (
            JOIN_DELAY_S
            if self._known_generations.is_better(best)
            else self._takeover.takeover_delay()
        )
        return s.now - s.last_contact > delay

    def on_rejoin_required(self, message: Envelope) -> None:
        s = self._state
        if not s.is_leader and not s.joining and s.now - s.last_contact > 0.5:
            self._start_join(message.sender, message.generation_id)

    def _start_join(self, to: MemberId, target: GenerationId) -> None:
        """Begin to join. From now on this node takes no part in its own generation."""
        s = self._state
        self._target_leader, self._target, self._join_progress_at = to, target, s.now
        self._transfer, self._accepted, self._fetching_since = None, None, None
        s.joining = True
        self._ticket = int.from_bytes(s.rng.randbytes(6), "big")
        if s.election_role is not ElectionRole.NON_MEMBER:
            s.election_role = ElectionRole.FOLLOWER
        s.leader = None
        self._takeover.abandon()
        self._send_join_request()

    def _send_join_request(self) -> None:
        s = self._state
        if self._target_leader is None or self._accepted is not None:
            return
        self._last_request = s.now
        request = JoinRequest(
            self._target, s.generation_id, s.log.segments, s.log.last_index, self._ticket
        )
        s.send(self._target_leader, request)

    def _continue_join(self) -> None:
        s = self._state
        if self._fetching_since is not None:
            if s.now - self._fetching_since > SNAPSHOT_FETCH_TIMEOUT_S:
                self._abort_join()
            return
        if self._transfer is not None:
            self._transfer.tick()
            self._join_progress_at = max(self._join_progress_at, self._transfer.last_progress)
            if self._transfer.done:
                self._transfer = None
                self._send_join_request()
        elif s.now - self._last_request > REQUEST_RETRY_S:
            self._send_join_request()
        if s.now - self._join_progress_at > STALL_TIMEOUT_S:
            self._abort_join()

    def _abort_join(self) -> None:
        """Stop joining and take part in the own generation again."""
        s = self._state
        s.joining = False
        self._transfer, self._accepted, self._fetching_since = None, None, None
        self._takeover.not_before = s.now + s.rng.uniform(0.1, 0.6)
        self._failed_joins += 1
        if (
            self._failed_joins >= MAX_FAILED_JOINS
            and s.election_role is not ElectionRole.NON_MEMBER
        ):
            self._failed_joins = 0
            self._known_generations.avoid(self._target)

    # --- answers of the other leader

    def on_rows_needed(self, message: Envelope, needed: JoinRowsNeeded) -> None:
        s = self._state
        if (
            message.generation_id != self._target
            or message.sender != self._target_leader
            or self._transfer is not None
        ):
            return
        if s.joining and self._accepted is None:
            self._transfer = RowTransfer(
                s, message.sender, self._target, needed.known_index, ticket=self._ticket
            )
        elif s.is_leader and s.sealed and s.log.snapshot.sealed:
            sealed = s.log.snapshot.sealed
            self._transfer = RowTransfer(
                s, message.sender, self._target, needed.known_index, sealed=sealed
            )

    def on_rows_read(self, event: RowsRead) -> None:
        if self._transfer is not None:
            self._transfer.on_rows_read(event)

    def on_chunk_committed(self, committed: RowChunkCommitted) -> None:
        if self._transfer is not None:
            self._transfer.on_chunk_committed(committed)

    def on_join_accepted(self, message: Envelope, accepted: JoinAccepted) -> None:
        """Switch to the other generation: at once if the log matches, else with its snapshot."""
        s = self._state
        if (
            not s.joining
            or message.generation_id != self._target
            or message.sender != self._target_leader
            or accepted.ticket != self._ticket
            or accepted.last != s.log.last_index
            or self._accepted is not None
        ):
            return
        self._accepted = accepted
        if accepted.common_index == accepted.last:
            s.update_hard_state(
                lineage=accepted.lineage,
                member_id=accepted.member_id,
                term=accepted.term,
                voted_for=NO_MEMBER,
            )
            self._finish_join(message.sender)
        else:
            self._fetching_since = s.now
            s.add_effect(
                FetchSnapshot(node_id_of(message.sender), self._target, accepted.min_index)
            )

    @property
    def is_fetching_snapshot(self) -> bool:
        """Whether a snapshot of the other generation is being fetched."""
        return self._fetching_since is not None

    def on_snapshot_fetched(self, event: SnapshotFetched) -> None:
        s = self._state
        accepted, to = self._accepted, self._target_leader
        snapshot = event.snapshot
        if accepted is None or to is None or not s.joining:
            return
        if (
            not snapshot.lineage
            or snapshot.lineage[-1].generation_id != self._target
            or snapshot.index < accepted.min_index
        ):
            self._abort_join()
            return
        hard_state = HardState(accepted.lineage, accepted.member_id, accepted.term, NO_MEMBER)
        s.install_snapshot(snapshot, event.snapshot_path, hard_state=hard_state, keep_tail=False)
        self._finish_join(to)

    def on_snapshot_fetch_failed(self) -> None:
        """Stay in the own generation and try again later."""
        self._abort_join()

    def _finish_join(self, leader: MemberId) -> None:
        s = self._state
        s.election_role, s.leader, s.joining = ElectionRole.FOLLOWER, leader, False
        self._failed_joins = 0
        s.record_leader_contact()
        self._transfer, self._accepted, self._fetching_since = None, None, None
        self._known_generations.on_joined()
        self._takeover.abandon()
        self._on_joined(leader)
