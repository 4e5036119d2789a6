"""A follower's part in log replication: append the leader's entries and acknowledge them."""

from msgspec import structs

from flamenco_p2p.raft.effects import FetchSnapshot, SnapshotFetched
from flamenco_p2p.raft.heartbeat_schedule import ANNOUNCED_PAUSE_S
from flamenco_p2p.raft.messages import (
    AppendEntries,
    AppendResponse,
    Envelope,
    FollowRequest,
    SnapshotOffer,
)
from flamenco_p2p.raft.state import ElectionRole, State
from flamenco_p2p.raft.types import Entry, MemberId, node_id_of

FOLLOW_REQUEST_S = 0.5
REPEAT_FOLLOW_REQUEST_S = 10.0  # the last one may be lost
SNAPSHOT_FETCH_TIMEOUT_S = 3600.0  # the driver reports stalled downloads itself


class Follower:
    def __init__(self, state: State) -> None:
        self._state = state
        self._fetch_started: float | None = None
        self._last_follow_request = float("-inf")
        self._reported: tuple[MemberId, int, str] | None = None

    def on_append_entries(self, message: Envelope, append: AppendEntries) -> None:
        """Append entries; acknowledge them once they are durable."""
        s = self._state
        if s.joining or not self._accept_leader(message, append.heartbeat_round):
            return
        s.record_leader_contact(announced_pause_s=ANNOUNCED_PAUSE_S if append.calm else 0.0)
        s.live_member_count = append.members
        s.leader_commit = append.commit
        previous = append.previous
        entries = append.entries
        if previous < s.commit_index:  # committed entries are the same everywhere
            skip = s.commit_index - previous
            if len(entries) <= skip:
                self._accept(message.sender, previous + len(entries), append.heartbeat_round)
                return
            entries, previous = entries[skip:], s.commit_index
        origin = s.log.origin_of(previous)
        has_previous = previous <= s.log.last_index and origin is not None
        if not has_previous or (
            previous > s.commit_index and origin != (append.previous_gid, append.previous_term)
        ):
            self._reject(message.sender, previous, append.heartbeat_round)
            return
        self._append_entries(entries)
        match = previous + len(entries)
        s.commit_index = max(s.commit_index, min(append.commit, match))
        self._accept(message.sender, match, append.heartbeat_round)

    def _accept_leader(self, message: Envelope, heartbeat_round: int) -> bool:
        """Return whether the sender leads this term; tell an old leader the newer term."""
        s = self._state
        sender = message.sender
        if message.term < s.term:
            response = AppendResponse(
                ok=False, match=0, next_hint=s.log.last_index, heartbeat_round=heartbeat_round
            )
            s.send(sender, response)
            return False
        if s.is_leader and message.term == s.term:
            s.halt(f"two leaders in term {s.term}")
            return False
        s.become_follower(message.term, sender)
        s.record_leader_contact()
        return True

    def _append_entries(self, entries: tuple[Entry, ...]) -> None:
        s = self._state
        for entry in entries:
            origin = s.log.origin_of(entry.index) if entry.index <= s.log.last_index else None
            if origin == (entry.generation_id, entry.term):
                continue
            if origin is not None:
                s.truncate(entry.index)  # only from the first conflict on
            s.append(entry)

    def _accept(self, leader: MemberId, match: int, heartbeat_round: int) -> None:
        """Acknowledge durable entries at once, and the rest when it is durable."""
        s = self._state
        durable = AppendResponse(
            ok=True, match=min(match, s.persisted_index), next_hint=0,
            heartbeat_round=heartbeat_round, slow=s.health.slow_disk,
        )  # fmt: skip
        s.send(leader, durable, skip_log_sync=True)
        if match > durable.match:
            s.send(leader, structs.replace(durable, match=match))

    def _reject(self, leader: MemberId, previous: int, heartbeat_round: int) -> None:
        """Reject entries; propose to continue before the conflicting run of entries."""
        s = self._state
        last = s.log.last_index
        hint = last if previous > last else max(s.commit_index, s.log.segment_start(previous) - 1)
        response = AppendResponse(
            ok=False,
            match=0,
            next_hint=hint,
            heartbeat_round=heartbeat_round,
            slow=s.health.slow_disk,
        )
        s.send(leader, response, skip_log_sync=True)

    # --- snapshots

    def on_snapshot_offer(self, message: Envelope, offer: SnapshotOffer) -> None:
        s = self._state
        if s.joining or not self._accept_leader(message, offer.heartbeat_round):
            return
        sender = message.sender
        match = min(s.commit_index, s.persisted_index)  # committed entries are the same everywhere
        self._accept(sender, match, offer.heartbeat_round)
        s.leader_commit = max(s.leader_commit, offer.index)
        # A download deletes the previous one, which the disk may not have taken yet.
        is_busy = self.is_fetching_snapshot or s.is_installing_snapshot
        if offer.index > s.commit_index and not is_busy:
            self._fetch_started = s.now
            s.add_effect(FetchSnapshot(node_id_of(sender), s.generation_id, offer.index))

    @property
    def is_fetching_snapshot(self) -> bool:
        """Whether a snapshot of the own generation is being fetched."""
        return (
            self._fetch_started is not None
            and self._state.now - self._fetch_started < SNAPSHOT_FETCH_TIMEOUT_S
        )

    def on_snapshot_fetched(self, event: SnapshotFetched) -> None:
        s = self._state
        self._fetch_started = None
        snapshot = event.snapshot
        if (
            s.joining
            or s.election_role is not ElectionRole.FOLLOWER
            or not snapshot.lineage
            or snapshot.lineage[-1].generation_id != s.generation_id
            or snapshot.index <= s.commit_index
        ):
            return
        last = snapshot.segments[-1]
        origin = s.log.origin_of(snapshot.index) if snapshot.index <= s.log.last_index else None
        log_matches = origin == (last.generation_id, last.term)
        s.install_snapshot(snapshot, event.snapshot_path, hard_state=None, keep_tail=log_matches)

    def on_snapshot_fetch_failed(self) -> None:
        """Allow the next offer to start another fetch."""
        self._fetch_started = None

    # --- requests

    def report_health(self, leader: MemberId) -> None:
        """Tell the leader how good a voter this node is, if that has changed."""
        s = self._state
        is_reported = self._reported == (leader, s.health.weight, s.health.zone)
        if not is_reported or s.now - self._last_follow_request >= REPEAT_FOLLOW_REQUEST_S:
            self.request_entries(leader)

    def request_entries(self, leader: MemberId) -> None:
        """Ask the leader of the own generation for entries, at most twice a second."""
        s = self._state
        if s.now - self._last_follow_request >= FOLLOW_REQUEST_S:
            self._last_follow_request = s.now
            self._reported = leader, s.health.weight, s.health.zone
            request = FollowRequest(s.log.last_index, s.health.weight, s.health.zone, s.leaving)
            s.send(leader, request)
