"""Leader election: pre-vote, vote, and leadership handed over on purpose.

If too few voters are alive for an election, `takeover` decides.
"""

from collections.abc import Callable

from flamenco_p2p.raft.messages import Envelope, TimeoutNow, VoteRequest, VoteResponse
from flamenco_p2p.raft.state import ElectionRole, State
from flamenco_p2p.raft.types import MemberId
from flamenco_p2p.raft.voter_selection import majority

ELECTION_TIMEOUT_S = (0.6, 1.2)
LEADER_LEASE_S = 0.6
SLOW_FACTOR = 2.0
DISCONNECTED_TIMEOUT_S = 0.15  # longer than it takes to connect again
NEXT_CANDIDATE_S = 0.3  # longer than an election takes


class Election:
    """A node's part in elections. `deadline`: when the leader has been silent for too long."""

    def __init__(self, state: State, on_elected: Callable[[], None]) -> None:
        self._state = state
        self._on_elected = on_elected
        self._is_pre_vote = False
        self._votes: set[MemberId] = set()
        self.deadline = 0.0
        self._disconnected_deadline = float("inf")
        self.restart_timer()

    def restart_timer(self) -> None:
        s = self._state
        least, most = ELECTION_TIMEOUT_S
        factor = SLOW_FACTOR if s.health.slow_disk or s.health.slow_event_loop else 1.0
        timeout = (s.rng.uniform(least, most) + 2 * s.health.rtt_s) * factor
        if s.log.voters == (s.member_id,) and s.election_role is not ElectionRole.CANDIDATE:
            timeout = 0.0  # no other node could lead
        self.deadline = max(s.now, s.last_contact, s.discovery_deadline) + timeout
        self._disconnected_deadline = float("inf")

    def on_leader_disconnected(self) -> None:
        """Soon ask for votes: the leader's program has ended, unless it connects again.

        All voters notice it at the same moment, so they take turns in the order of their ids.
        """
        s = self._state
        s.last_contact = min(s.last_contact, s.now)
        s.leader_disconnected = True
        before = sum(voter < s.member_id for voter in s.log.voters if voter != s.leader)
        timeout = DISCONNECTED_TIMEOUT_S + before * (NEXT_CANDIDATE_S + 2 * s.health.rtt_s)
        self._disconnected_deadline = max(s.now, s.discovery_deadline) + timeout

    def on_leader_connected(self) -> None:
        self._state.leader_disconnected = False
        self._disconnected_deadline = float("inf")

    @property
    def due(self) -> float:
        """When this node starts an election unless it hears the leader."""
        return min(self.deadline, self._disconnected_deadline)

    def tick(self) -> None:
        s = self._state
        if (
            s.election_role in (ElectionRole.LEADER, ElectionRole.NON_MEMBER)
            or s.joining
            or s.now <= self.due
        ):
            return
        if s.election_role is ElectionRole.CANDIDATE and not s.is_hard_state_persisted():
            return  # its own vote is not durable yet
        s.leader = None
        deadline = self.deadline if self.deadline > s.now else float("inf")
        self.campaign(pre_vote=True)
        self.deadline = min(self.deadline, deadline)  # others may still wait for the leader

    # --- campaigning

    def campaign(self, *, pre_vote: bool, force: bool = False) -> None:
        """A voter whose removal is not committed yet may campaign, too, but has no vote itself."""
        s = self._state
        voters = s.log.voters
        if (s.member_id not in voters and s.log.voters_index <= s.commit_index) or s.leaving:
            self.restart_timer()
            return
        s.election_role, s.leader = ElectionRole.CANDIDATE, None
        self._is_pre_vote, self._votes = pre_vote, set()
        self.restart_timer()
        if not pre_vote:
            s.update_hard_state(term=s.term + 1, voted_for=s.member_id)
        term = s.term + 1 if pre_vote else s.term
        for voter in voters:
            if voter != s.member_id:
                request = VoteRequest(term, s.log_position(), pre_vote, force)
                s.send(voter, request, skip_log_sync=pre_vote)
        self.count_own_vote()

    def count_own_vote(self) -> None:
        """Count the own vote once it is durable."""
        s = self._state
        if (
            s.election_role is ElectionRole.CANDIDATE
            and s.is_voter
            and (self._is_pre_vote or s.is_hard_state_persisted())
        ):
            self._votes.add(s.member_id)
            self._count_votes()

    def _count_votes(self) -> None:
        s = self._state
        voters = s.log.voters
        if len(self._votes & set(voters)) < majority(len(voters)):
            return
        if self._is_pre_vote:
            self.campaign(pre_vote=False)
        else:
            self._on_elected()

    # --- voting

    def on_vote_request(self, message: Envelope, request: VoteRequest) -> None:
        """Answer a vote request, even as a non-voter: the own log may lack the newest voters."""
        s = self._state
        if s.joining or (not request.force and self._has_live_leader(request.term)):
            return
        sender = message.sender
        if request.pre_vote:  # changes nothing here
            granted = request.term > s.term and request.last >= s.log_position()
            response = VoteResponse(
                request.term if granted else s.term, pre_vote=True, granted=granted
            )
            s.send(sender, response, skip_log_sync=True)
            return
        if request.term > s.term:
            s.become_follower(request.term)
        granted = (
            request.term == s.term
            and s.hard_state.voted_for in (b"", sender)  # repeat a vote for the same candidate
            and request.last >= s.log_position()
            and not s.is_leader
        )
        if granted:
            s.update_hard_state(voted_for=sender)
            self.restart_timer()
        s.send(sender, VoteResponse(s.term, pre_vote=False, granted=granted))

    def _has_live_leader(self, term: int) -> bool:
        s = self._state
        if s.is_leader:
            return term <= s.term or s.now - s.last_contact < LEADER_LEASE_S
        is_connected = self._disconnected_deadline == float("inf")
        return s.leader is not None and is_connected and s.now - s.last_contact < LEADER_LEASE_S

    def on_vote_response(self, message: Envelope, response: VoteResponse) -> None:
        s = self._state
        if s.joining:
            return
        if not response.granted:
            if response.term > s.term:
                s.become_follower(response.term)
            return
        expected_term = s.term + 1 if self._is_pre_vote else s.term
        if (
            s.election_role is ElectionRole.CANDIDATE
            and response.pre_vote == self._is_pre_vote
            and response.term == expected_term
        ):
            self._votes.add(message.sender)
            self._count_votes()

    def on_timeout_now(self, message: Envelope, _: TimeoutNow) -> None:
        """Start an election at once, because the leader hands over to this node."""
        s = self._state
        if (
            message.term == s.term
            and s.election_role is ElectionRole.FOLLOWER
            and s.is_voter
            and not s.joining
        ):
            self.campaign(pre_vote=False, force=True)
