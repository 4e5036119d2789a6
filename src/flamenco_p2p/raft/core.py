"""One node's part in the consensus: `Core.step(event, now) -> effects`.

`Core` passes each event to the module that has the rule for it. The driver passes messages that
have arrived before the next `Tick`: after a stall, they show that the leader is alive.
"""

from typing import assert_never

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft import effects as e
from flamenco_p2p.raft import messages as m
from flamenco_p2p.raft.election import Election
from flamenco_p2p.raft.follower import Follower
from flamenco_p2p.raft.initial_state import InitialState, Rng
from flamenco_p2p.raft.join_client import JoinClient
from flamenco_p2p.raft.join_server import JoinServer
from flamenco_p2p.raft.known_generations import KnownGenerations
from flamenco_p2p.raft.leadership import Leadership
from flamenco_p2p.raft.log_replication import LogReplication
from flamenco_p2p.raft.quorum import Quorum
from flamenco_p2p.raft.state import ElectionRole, State
from flamenco_p2p.raft.takeover import GIVE_UP_JOINING_S, Takeover
from flamenco_p2p.raft.tick_schedule import TICK_S, TickSchedule
from flamenco_p2p.raft.types import MemberId, node_id_of

STALL_S = 0.5
SLEEP_DETECTED_S = 1.2
LEAVE_RETRY_S = 0.3
LOST_CONTACT_S = 0.5


class Core:
    """One node. `step` returns what the driver must do, in order.

    `next_tick`: when the driver must pass the next `Tick`; each step may change it.
    """

    def __init__(self, *, node: NodeId, initial_state: InitialState, rng: Rng, now: float) -> None:
        self._state = state = State(node, initial_state, rng, now)
        self._election = Election(state, self._become_leader)
        self._replication = LogReplication(state)
        self._quorum = Quorum(state, self._replication)
        self._leadership = Leadership(state, self._replication, self._quorum)
        self._follower = Follower(state)
        self._known_generations = KnownGenerations(state)
        self._takeover = Takeover(state, self._known_generations, self._become_leader)
        self._join_client = JoinClient(
            state, self._known_generations, self._takeover, self._leadership, self._on_joined
        )
        self._join_server = JoinServer(state, self._replication, self._leadership)
        self._tick_schedule = TickSchedule(
            state, self._election, self._replication, self._quorum, self._known_generations
        )
        self._last_tick = self._planned_tick = self.next_tick = now
        self._last_leave_request = float("-inf")
        if state.election_role is not ElectionRole.NON_MEMBER:
            state.last_contact = state.discovery_deadline

    # --- reads

    @property
    def status(self) -> e.RaftStatus:
        return self._state.status()

    def members(self, now: float) -> tuple[e.Member, ...]:
        """Return all members as this leader knows them, itself first; empty if it does not lead."""
        s = self._state
        if not s.is_leader:
            return ()
        voters = s.log.voters
        own = e.Member(
            s.member_id, s.member_id in voters, s.log.last_index, 0.0, s.health.weight, s.leaving
        )
        return own, *(
            e.Member(
                p.member_id,
                p.member_id in voters,
                p.match_index,
                p.silence_s(now),
                p.weight,
                p.leaving,
            )
            for p in self._replication.followers.values()
        )

    def leader_silence_s(self, now: float) -> float:
        """Return the seconds since the leader was heard; for a leader, since a majority was."""
        if self._state.is_leader and not self._replication.followers:
            return 0.0
        return max(0.0, now - self._state.last_contact)

    @property
    def unused(self) -> bool:
        """Whether nobody has used the farm yet."""
        return self._state.log.unused

    @property
    def commit_index(self) -> int:
        """Index up to which the log is committed, as far as this node knows."""
        return self._state.commit_index

    @property
    def known_commit_index(self) -> int:
        """Index up to which the leader has committed; this node may lack some of these entries."""
        return max(self._state.commit_index, self._state.leader_commit)

    @property
    def last_index(self) -> int:
        return self._state.log.last_index

    # --- events

    def step(self, event: e.Event, now: float) -> list[e.Effect]:
        s = self._state
        s.now = now
        was_leader = s.is_leader
        self._handle(event)
        self._on_leadership_lost(was_leader=was_leader)  # before its callbacks could run
        was_leader = s.is_leader
        self._apply_committed()
        self._on_leadership_lost(was_leader=was_leader)
        self._plan_tick(event)
        return s.take_effects()

    def _plan_tick(self, event: e.Event) -> None:
        message = event.envelope.body if isinstance(event, e.Received) else None
        if isinstance(message, m.AppendResponse):
            return  # it makes no tick due earlier
        self.next_tick = self._tick_schedule.next_tick(self._last_tick)
        if isinstance(event, e.Tick) or isinstance(message, m.AppendEntries):
            self._planned_tick = self.next_tick

    def _on_leadership_lost(self, *, was_leader: bool) -> None:
        if was_leader and not self._state.is_leader:
            self._join_server.clear()
            self._leadership.stop()

    def _apply_committed(self) -> None:
        while entries := self._state.apply_committed():
            self._leadership.on_applied(entries)

    def _handle(self, event: e.Event) -> None:  # noqa: C901 -- one line per kind of event
        s = self._state
        match event:
            case e.Tick(wall_ms=wall_ms):
                s.wall_ms = wall_ms
                self._tick()
            case e.Received(envelope=envelope):
                self._receive(envelope)
            case e.Persisted(token=token):
                s.on_persisted(token)
                self._election.count_own_vote()
                self._replication.advance_commit()
            case e.Propose():
                self._leadership.propose(event)
            case e.LogEntriesRead():
                self._replication.on_log_read(event)
            case e.SnapshotFetched():
                self._fetcher().on_snapshot_fetched(event)
            case e.SnapshotFetchFailed():
                self._fetcher().on_snapshot_fetch_failed()
            case e.RowsRead():
                self._join_client.on_rows_read(event)
            case e.RowsPrepared():
                self._join_server.on_rows_prepared(event)
            case e.LogCompacted(first=first):
                # The log may have been compacted before this node changed to another database.
                first = min(first, s.log.snapshot.index + 1)
                s.log.first_index = max(s.log.first_index, first)
            case e.FarmIdentity():
                s.farm_identity = event
            case e.Health():
                s.health = event
                if s.leader is not None and not s.is_leader and not s.joining:
                    self._follower.report_health(s.leader)
            case e.ConnectionChanged(node=node, connected=connected):
                self._on_connection_changed(node, connected=connected)
            case e.LeaveRequested():
                s.leaving = True
            case e.LeaveCancelled():
                s.leaving = s.has_left = False
            case e.ReadIndex(ticket=ticket):
                self._leadership.read_index(ticket)
            case _:
                assert_never(event)

    def _fetcher(self) -> JoinClient | Follower:
        return self._join_client if self._join_client.is_fetching_snapshot else self._follower

    def _on_connection_changed(self, node: NodeId, *, connected: bool) -> None:
        s = self._state
        if s.is_leader:
            self._replication.on_connection_changed(node, connected=connected)
        if s.leader is None or node_id_of(s.leader) != node or s.is_leader or s.joining:
            return
        if connected:
            self._election.on_leader_connected()
            self._follower.request_entries(s.leader)
        else:
            self._election.on_leader_disconnected()

    def _become_leader(self) -> None:
        self._join_server.clear()
        self._takeover.abandon()
        self._join_client.on_elected()
        self._leadership.start()

    def _on_joined(self, leader: MemberId) -> None:
        self._follower.on_snapshot_fetch_failed()
        self._election.restart_timer()
        self._follower.request_entries(leader)

    # --- time

    def _tick(self) -> None:
        s = self._state
        self._last_tick = s.now
        gap = s.now - self._planned_tick + TICK_S  # a planned pause is no stall
        if gap > STALL_S:
            self._on_stall(gap)
        if s.is_leader and self._replication.is_calm and s.now < self.next_tick:
            return  # everything else waits for the next heartbeat
        if s.is_leader:
            self._leadership.tick()
        if s.is_leader:
            s.live_member_count = self._replication.live_count()
            self._known_generations.send_beacon(
                s.live_member_count, but=self._replication.informed_nodes()
            )
            self._join_client.tick_merge()
            self._join_server.tick()
        if not s.is_leader:
            self._election.tick()
        if not s.is_leader:
            self._tick_non_leader()

    def _on_stall(self, gap: float) -> None:
        """Ignore timeouts that passed while this process or machine was suspended."""
        s = self._state
        # A leader without followers cannot have been replaced.
        if s.is_leader and gap > SLEEP_DETECTED_S and self._replication.followers:
            self._leadership.step_down()
        if s.is_leader:
            self._replication.extend_deadlines(gap)
        else:
            s.last_contact = s.now
            self._election.restart_timer()
        self._takeover.abandon()
        self._takeover.not_before = max(self._takeover.not_before, s.now + 1.0)
        self._known_generations.clear()

    def _tick_non_leader(self) -> None:
        s = self._state
        if s.leaving and s.leader is not None and s.now - self._last_leave_request > LEAVE_RETRY_S:
            self._last_leave_request = s.now
            s.send(s.leader, m.LeaveRequest(), skip_log_sync=True)
        if s.election_role is ElectionRole.NON_MEMBER:
            self._tick_non_member()
        elif not self._join_client.tick_join():
            self._takeover.tick()
        else:
            self._takeover.abandon()

    def _tick_non_member(self) -> None:
        s = self._state
        is_joining = self._join_client.tick_join()
        late = s.now > s.discovery_deadline + GIVE_UP_JOINING_S
        if s.may_found_farm and s.now >= s.discovery_deadline and (late or not is_joining):
            self._takeover.found_farm()

    # --- messages

    def _receive(self, envelope: m.Envelope) -> None:
        s = self._state
        if envelope.to not in (b"", s.member_id):
            return
        if (
            not self._handle_cross_generation(envelope)
            and envelope.generation_id == s.generation_id
            and s.generation_id
        ):
            self._handle_in_generation(envelope)

    def _handle_cross_generation(self, envelope: m.Envelope) -> bool:
        """Handle a message that other generations may send; return False for all others."""
        match envelope.body:
            case m.Beacon() as beacon:
                leader = self._known_generations.on_beacon(envelope, beacon)
                if leader is not None:
                    self._on_own_leader_beacon(leader, envelope)
            case m.JoinRequest() as join_request:
                self._join_server.on_join_request(envelope, join_request)
            case m.MergeRequest() as merge_request:
                self._join_server.on_merge_request(envelope, merge_request)
            case m.RowChunk() as rows:
                self._join_server.on_row_chunk(envelope, rows)
            case m.JoinRowsNeeded() as needed:
                self._join_client.on_rows_needed(envelope, needed)
            case m.RowChunkCommitted() as committed:
                self._join_client.on_chunk_committed(committed)
            case m.JoinAccepted() as accepted:
                self._join_client.on_join_accepted(envelope, accepted)
            case _:
                return False
        return True

    def _on_own_leader_beacon(self, leader: MemberId, envelope: m.Envelope) -> None:
        """Ask the own leader for entries if it is alive but does not replicate to this node."""
        s = self._state
        is_new = envelope.term >= s.term and s.leader != leader
        is_silent = s.now - s.last_contact > LOST_CONTACT_S
        if not s.is_leader and not s.joining and (is_new or is_silent):
            self._follower.request_entries(leader)  # it answers a higher term with RejoinRequired

    def _handle_in_generation(self, envelope: m.Envelope) -> None:  # noqa: C901 -- as above
        s = self._state
        body = envelope.body
        if isinstance(body, m.AppendEntries | m.SnapshotOffer):
            was_following = s.leader == envelope.sender
            if isinstance(body, m.AppendEntries):
                self._follower.on_append_entries(envelope, body)
            else:
                self._follower.on_snapshot_offer(envelope, body)
            if s.leader == envelope.sender:
                self._election.restart_timer()
                if not was_following:
                    self._follower.request_entries(envelope.sender)
            return
        if (
            isinstance(body, m.AppendResponse | m.FollowRequest)
            and envelope.term > s.term
            and not s.joining
        ):
            if not self._quorum.require_rejoin(envelope):
                if s.is_leader:
                    self._leadership.step_down()
                s.become_follower(envelope.term)
            return
        match body:
            case m.VoteRequest():
                self._election.on_vote_request(envelope, body)
            case m.VoteResponse():
                self._election.on_vote_response(envelope, body)
            case m.AppendResponse():
                self._leadership.on_append_response(envelope, body)
            case m.TimeoutNow():
                self._election.on_timeout_now(envelope, body)
            case m.FollowRequest():
                self._replication.on_follow_request(envelope, body)
            case m.LeaveRequest():
                self._quorum.on_leave_request(envelope)
            case m.LeaveAccepted():
                s.has_left = s.leaving
            case m.RejoinRequired():
                self._join_client.on_rejoin_required(envelope)
            case m.BeaconReport():
                if s.is_leader:
                    self._known_generations.on_beacon_report(body)
            case m.SurvivorProbe():
                self._takeover.on_survivor_probe(envelope)
            case m.SurvivorStatus():
                self._takeover.on_survivor_status(envelope, body)
            case m.TakeoverRequest():
                self._takeover.on_takeover_request(envelope)
            case m.TakeoverGranted():
                self._takeover.on_takeover_granted(envelope)
            case m.TakeoverNudge():
                self._takeover.on_takeover_nudge()
            case _:
                pass
