"""A leader's log replication: heartbeats, entries for each member, and the commit index."""

from collections.abc import Callable, Iterable

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.effects import LogEntriesRead, ReadLog
from flamenco_p2p.raft.election import DISCONNECTED_TIMEOUT_S
from flamenco_p2p.raft.follower_progress import FollowerProgress
from flamenco_p2p.raft.heartbeat_schedule import HEARTBEAT_S, HeartbeatSchedule
from flamenco_p2p.raft.messages import (
    AppendEntries,
    AppendResponse,
    Envelope,
    FollowRequest,
    SnapshotOffer,
)
from flamenco_p2p.raft.state import State
from flamenco_p2p.raft.types import NEVER_VOTES, Entry, MemberId, node_id_of
from flamenco_p2p.raft.voter_selection import ALIVE_S, VOTER_SILENT_S, majority_value

OBSERVER_HEARTBEAT_S = 0.5
LIVE_LEARNERS = 3
DROP_SILENT_LEARNER_S = 5.0
SNAPSHOT_OFFER_S = 1.0
RESEND_S = 0.5
MAX_MESSAGE_BYTES = 256 * 1024


class LogReplication:
    """The members of a leader with their progress; empty while this node does not lead.

    `heartbeat_round` numbers the heartbeats, and each answer names its round. `seen_nodes`: the
    nodes heard of since this node leads.
    """

    def __init__(self, state: State) -> None:
        self._state = state
        self.followers: dict[MemberId, FollowerProgress] = {}
        self.seen_nodes: set[bytes] = set()
        self.heartbeat_round = 0
        self._live_followers: list[MemberId] = []
        self._heartbeats = HeartbeatSchedule(state)

    def start(self) -> None:
        s = self._state
        self.followers.clear()
        self.seen_nodes = {node_id_of(s.member_id)}
        self._heartbeats.start()
        self.add_voters(s.log.voters)
        self.choose_live_followers()

    def stop(self) -> None:
        self.followers.clear()

    # --- members

    def add_voters(self, voters: Iterable[MemberId]) -> None:
        s = self._state
        for voter in voters:
            if voter != s.member_id and voter not in self.followers:
                self.followers[voter] = FollowerProgress(
                    voter, s.log.last_index + 1, reachable_since=s.now
                )

    def live_count(self) -> int:
        """Return how many members are alive, this one included; temporary nodes do not count."""
        now = self._state.now
        return 1 + sum(
            p.weight != NEVER_VOTES and p.silence_s(now) < ALIVE_S for p in self.followers.values()
        )

    def remove(self, member: MemberId) -> None:
        self.followers.pop(member, None)

    def extend_deadlines(self, gap_s: float) -> None:
        """Ignore the members' silence while this node was suspended."""
        for peer in self.followers.values():
            peer.unanswered_since += gap_s

    def silence_s(self, member: MemberId) -> float:
        """Return for how long a member has owed an answer; inf if it is unknown."""
        if member == self._state.member_id:
            return 0.0
        peer = self.followers.get(member)
        return float("inf") if peer is None else peer.silence_s(self._state.now)

    def disconnected_since(self, member: MemberId) -> float:
        """Return when the connection with a member has ended; inf if it is connected."""
        peer = self.followers.get(member)
        return float("inf") if peer is None else peer.disconnected_since

    def is_lost(self, member: MemberId) -> bool:
        """Return whether a member is silent, or has disconnected and not reconnected."""
        return (
            self.silence_s(member) >= VOTER_SILENT_S
            or self._state.now - self.disconnected_since(member) > DISCONNECTED_TIMEOUT_S
        )

    def majority_value(self, own: float, of: Callable[[FollowerProgress], float]) -> float:
        """Return the greatest value that a majority of the voters has reached; -inf if none.

        `own` is this node's value, which counts if it is a voter; `of` returns a member's value.
        """
        s = self._state
        voters = s.log.voters
        values = [
            own if v == s.member_id else of(self.followers[v])
            for v in voters
            if v == s.member_id or v in self.followers
        ]
        return majority_value(values, len(voters))

    def last_quorum_contact(self) -> float:
        """Return until when a majority of the voters counts as heard."""
        until = self.heartbeat_due
        return self.majority_value(until, lambda peer: min(until, peer.unanswered_since))

    def informed_nodes(self) -> frozenset[NodeId]:
        """Return the nodes that need no beacons while heartbeats are rare, as they answer those."""
        return frozenset(
            node_id_of(peer.member_id)
            for peer in self.followers.values()
            if self.is_calm and peer.heartbeat_round >= self.heartbeat_round - 1
        )

    # --- sending

    @property
    def is_calm(self) -> bool:
        """Whether heartbeats are rare, because nothing happens."""
        return self._heartbeats.is_calm

    def on_connection_changed(self, node: NodeId, *, connected: bool) -> None:
        """Return to frequent heartbeats: a newcomer waits for the beacon that goes with them."""
        self._heartbeats.on_busy()
        for peer in self.followers.values():
            if node_id_of(peer.member_id) == node:
                peer.disconnected_since = float("inf") if connected else self._state.now

    @property
    def heartbeat_due(self) -> float:
        return self._heartbeats.due

    def tick(self) -> None:
        if self._state.now >= self.heartbeat_due:
            self._heartbeats.on_heartbeats(quiet=self._is_quiet())
            self.send_heartbeats()

    def _is_quiet(self) -> bool:
        """Return whether the voters and standbys have everything and answered the last heartbeat.

        Rare heartbeats need punctual nodes.
        """
        s = self._state
        peers = [self.followers[mid] for mid in self._live_followers if mid in self.followers]
        return not (s.health.slow_event_loop or s.health.slow_disk or s.leaving) and all(
            not (peer.slow_disk or peer.leaving)
            and peer.match_index == s.log.last_index
            and peer.heartbeat_round == self.heartbeat_round
            for peer in peers
        )

    def send_heartbeats(self) -> None:
        """Begin a heartbeat round; some learners get a heartbeat only now and then."""
        s = self._state
        self.heartbeat_round += 1
        self.choose_live_followers()
        live = set(self._live_followers)
        for peer in list(self.followers.values()):
            silence_s = peer.silence_s(s.now)
            if peer.member_id not in s.log.voters and silence_s > DROP_SILENT_LEARNER_S:
                del self.followers[peer.member_id]
            elif (
                self.is_calm
                or peer.member_id in live
                or s.now - peer.last_sent >= OBSERVER_HEARTBEAT_S
            ):
                self.replicate_to(peer, heartbeat=True)

    def choose_live_followers(self) -> None:
        """Choose who gets entries at once (voters, a few learners); others wait for heartbeats."""
        voters = self._state.log.voters
        learners = sorted(
            (p for p in self.followers.values() if p.member_id not in voters),
            key=lambda p: (-p.weight, p.member_id),
        )
        standbys = [p.member_id for p in learners[:LIVE_LEARNERS]]
        self._live_followers = [v for v in voters if v in self.followers] + standbys

    def replicate_to_all(self) -> None:
        self._heartbeats.on_busy()
        for mid in self._live_followers:
            if (peer := self.followers.get(mid)) is not None:
                self.replicate_to(peer)
        self.advance_commit()

    def replicate_to(self, peer: FollowerProgress, *, heartbeat: bool = False) -> None:
        """Send a member the entries that it lacks; `heartbeat`: at least an empty message."""
        s = self._state
        if peer.silence_s(s.now) > RESEND_S and s.now - peer.last_sent > RESEND_S:
            peer.clear_in_flight()
            peer.next_index = peer.match_index + 1 if peer.match_index else peer.next_index
            peer.probing = True
        sent = False
        while peer.can_send() and peer.next_index <= s.log.last_index:
            if peer.next_index < s.log.first_index:
                self._offer_snapshot(peer)
                return
            entries = s.log.entries(peer.next_index, MAX_MESSAGE_BYTES)
            if entries is None:
                if not peer.reading_log:
                    peer.reading_log = True
                    s.add_effect(ReadLog(peer.member_id, peer.next_index, MAX_MESSAGE_BYTES))
                break
            self._send(peer, entries)
            sent = True
        if heartbeat and not sent:
            self._send(peer, ())

    def _send(self, peer: FollowerProgress, entries: tuple[Entry, ...]) -> None:
        s = self._state
        previous = peer.next_index - 1
        origin = s.log.origin_of(previous)
        if origin is None:
            peer.next_index = s.log.last_index + 1
            return
        append = AppendEntries(
            previous,
            origin.generation_id,
            origin.term,
            entries,
            s.commit_index,
            self.heartbeat_round,
            self.live_count(),
            self.is_calm,
        )
        s.send(peer.member_id, append, skip_log_sync=True)
        peer.record_message(s.now)
        if entries:
            peer.record_sent(entries[-1].index, sum(len(e.payload) for e in entries))

    def _offer_snapshot(self, peer: FollowerProgress) -> None:
        s = self._state
        if s.now - peer.last_snapshot_offer >= SNAPSHOT_OFFER_S:
            peer.last_snapshot_offer, index = s.now, s.applied_index
        elif s.now - peer.last_sent >= HEARTBEAT_S:
            index = 0  # only a heartbeat
        else:
            return
        peer.record_message(s.now)
        s.send(peer.member_id, SnapshotOffer(index, self.heartbeat_round), skip_log_sync=True)

    def on_log_read(self, event: LogEntriesRead) -> None:
        s = self._state
        peer = self.followers.get(event.to)
        if peer is None or not peer.reading_log:
            return
        peer.reading_log = False
        last = event.entries[-1] if event.entries else None
        if (
            s.is_leader
            and last is not None
            and peer.next_index == event.first
            and peer.can_send()
            and s.log.origin_of(last.index) == (last.generation_id, last.term)
        ):
            self._send(peer, event.entries)
        self.replicate_to(peer)

    # --- receiving

    def on_follow_request(self, message: Envelope, request: FollowRequest) -> None:
        """Start replicating to a member; forget older member ids of the same node."""
        s = self._state
        if not s.is_leader:
            return
        mid = message.sender
        for other in [m for m in self.followers if node_id_of(m) == node_id_of(mid) and m != mid]:
            if other not in s.log.voters:
                del self.followers[other]
        peer = self.followers.get(mid)
        if peer is None:
            next_index = min(request.last, s.log.last_index) + 1
            peer = self.followers[mid] = FollowerProgress(mid, next_index, reachable_since=s.now)
        peer.record_contact(s.now)
        peer.weight, peer.zone, peer.leaving = request.weight, request.zone, request.leaving
        self.seen_nodes.add(node_id_of(mid))
        self.replicate_to(peer, heartbeat=True)

    def on_append_response(self, message: Envelope, response: AppendResponse) -> bool:
        """Record a member's progress; return False for an outdated answer."""
        s = self._state
        peer = self.followers.get(message.sender)
        if not s.is_leader or peer is None or message.term != s.term:
            return False
        peer.record_contact(s.now)
        peer.slow_disk = response.slow
        peer.heartbeat_round = max(peer.heartbeat_round, response.heartbeat_round)
        if response.ok:
            peer.record_match(min(response.match, s.log.last_index))
            self.advance_commit()
        else:
            peer.on_rejected(response.next_hint)
        if peer.next_index <= s.log.last_index:
            self.replicate_to(peer)
        return True

    def advance_commit(self) -> None:
        """Commit what a majority of the voters holds durably."""
        s = self._state
        if not s.is_leader:
            return
        replicated_index = self.majority_value(s.persisted_index, lambda peer: peer.match_index)
        if replicated_index > s.commit_index and replicated_index >= s.term_start_index:
            s.commit_index = int(replicated_index)
