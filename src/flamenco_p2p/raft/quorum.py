"""The leader's voters: check the quorum, change one voter at a time, hand over leadership."""

from flamenco_p2p.raft import voter_selection
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.log_replication import LogReplication
from flamenco_p2p.raft.messages import Envelope, LeaveAccepted, RejoinRequired, TimeoutNow
from flamenco_p2p.raft.state import State
from flamenco_p2p.raft.types import NEVER_VOTES, EntryKind, MemberId, node_id_of
from flamenco_p2p.raft.voter_selection import VoterCandidate

STEP_DOWN_S = 1.2
STEP_DOWN_WITH_HALF_S = 3.0
VOTER_REVIEW_S = 0.2
CALM_VOTER_REVIEW_S = 2.0
LEADER_TRANSFER_TIMEOUT_S = 1.0
ANSWER_DELAY_S = 2.0


class Quorum:
    """Maintains the voters of a leader; `voter_selection` has the criteria."""

    def __init__(self, state: State, replication: LogReplication) -> None:
        self._state = state
        self._replication = replication
        self._elected_at = 0.0
        self._disk_was_fast_at = 0.0
        self._reviewed = float("-inf")
        self._transfer_target: tuple[MemberId, float] | None = None

    def start(self) -> None:
        self._elected_at = self._disk_was_fast_at = self._state.now
        self._reviewed = float("-inf")
        self._transfer_target = None
        self.update_missing_voters()

    @property
    def review_due(self) -> float:
        return self._reviewed + (
            CALM_VOTER_REVIEW_S if self._replication.is_calm else VOTER_REVIEW_S
        )

    @property
    def is_settled(self) -> bool:
        """Whether this leader answers at once, also soon, and does not hand over leadership."""
        s = self._state
        has_company = self._replication.followers or not s.health.isolated
        is_new = has_company and s.now - self._elected_at <= ANSWER_DELAY_S
        return not (is_new or s.delay_answers or self._transfer_target is not None)

    def tick(self) -> None:
        s = self._state
        if not s.health.slow_disk:
            self._disk_was_fast_at = s.now
        if s.now >= self.review_due:
            self._reviewed = s.now
            self._review_voters()
        self._update_answer_delay()

    def _update_answer_delay(self) -> None:
        """Delay answers while only this node has the newest changes and others are near.

        The delay ends once a configuration with two voters is applied, or after two seconds.
        """
        s = self._state
        s.delay_answers = (
            len(s.log.snapshot.voters) == 1
            and s.now - self._elected_at < ANSWER_DELAY_S
            and any(c.alive and not c.leaving for c in self._other_candidates())
        )

    # --- quorum

    def check_quorum(self) -> bool:
        """Return whether to go on leading.

        If exactly half of the voters are alive, remove a silent one, so that they are a majority.
        """
        s = self._state
        voters = s.log.voters
        alive = {v for v in voters if not self._replication.is_lost(v)}
        if len(alive) >= voter_selection.majority(len(voters)):
            return True
        half = len(alive) * 2 == len(voters)
        if half and s.is_ready_for_changes and not s.sealed and s.member_id in voters:
            silent = max((v for v in voters if v not in alive), key=self._replication.silence_s)
            change = voter_selection.drop_silent_voter(voters, alive, silent)
            if change is not None:
                self._change_voters(change)
                return True
        timeout = STEP_DOWN_WITH_HALF_S if half else STEP_DOWN_S
        return s.now - self._replication.last_quorum_contact() <= timeout

    # --- voters

    def _review_voters(self) -> None:
        s = self._state
        self.update_missing_voters()
        if self._transfer_target is not None:
            self._continue_leader_transfer(*self._transfer_target)
            return
        if s.sealed or not s.is_ready_for_changes:
            return
        own, others, voters = self._own_candidate(), self._other_candidates(), s.log.voters
        if s.leaving and self._transfer_before_leaving(others):
            return
        change = voter_selection.next_voter_change(own, voters, others)
        if change is not None:
            self._change_voters(change)
            return
        slow_disk_s = s.now - self._disk_was_fast_at
        better = voter_selection.better_leader(own, voters, others, slow_disk_s=slow_disk_s)
        if better is not None:
            self._start_leader_transfer(better)

    def _change_voters(self, voters: tuple[MemberId, ...]) -> None:
        s = self._state
        self._replication.add_voters(voters)
        s.append_as_leader(EntryKind.VOTERS, encode(voters))
        self._replication.choose_live_followers()
        self._replication.replicate_to_all()

    def _own_candidate(self) -> VoterCandidate:
        s = self._state
        return VoterCandidate(
            member_id=s.member_id, silence_s=0.0, reachable_s=s.now - self._elected_at,
            caught_up=True,
            weight=s.health.weight, zone=s.health.zone, leaving=s.leaving,
            slow_disk=s.health.slow_disk,
        )  # fmt: skip

    def _other_candidates(self) -> list[VoterCandidate]:
        s = self._state
        return [
            peer.as_voter_candidate(s.now, s.commit_index)
            for peer in self._replication.followers.values()
            if peer.weight != NEVER_VOTES
        ]

    def update_missing_voters(self) -> None:
        """Update which voters of the parent generation were not heard since this node leads."""
        s = self._state
        origin = s.log.snapshot.origin
        voters, seen = () if origin.complete else origin.parent_voters, self._replication.seen_nodes
        s.missing_voters = tuple(mid for mid in voters if node_id_of(mid) not in seen)

    # --- handing over leadership

    def _transfer_before_leaving(self, others: list[VoterCandidate]) -> bool:
        """Hand over leadership before leaving; return whether this is under way.

        If all others leave, too, they go first, one by one, and this node is the last.
        """
        s = self._state
        voters = s.log.voters
        fit = [c for c in others if c.alive and not c.leaving and c.caught_up]
        fit.sort(key=lambda c: (c.score, c.member_id), reverse=True)
        successors = [c for c in fit if c.member_id in voters]
        if successors:
            self._start_leader_transfer(successors[0].member_id)
        elif fit:
            self._change_voters((*voters, fit[0].member_id))
        else:
            staying = any(c.alive and not c.leaving for c in others)
            s.has_left = voters == (s.member_id,) and not staying
            return s.has_left or staying
        return True

    def _start_leader_transfer(self, to: MemberId) -> None:
        """Refuse proposals, and ask another voter to lead once its log is complete."""
        s = self._state
        s.transferring_leadership = True
        self._transfer_target = (to, s.now + LEADER_TRANSFER_TIMEOUT_S)
        self._continue_leader_transfer(*self._transfer_target)

    def _continue_leader_transfer(self, to: MemberId, deadline: float) -> None:
        s = self._state
        peer = self._replication.followers.get(to)
        if peer is None or peer.leaving or s.now > deadline:
            s.transferring_leadership, self._transfer_target = False, None
        elif peer.match_index == s.log.last_index:
            s.send(to, TimeoutNow())
        else:
            self._replication.replicate_to(peer)

    # --- leaving members

    def on_leave_request(self, message: Envelope) -> None:
        """Release a learner at once, and a voter once it is no longer one."""
        s = self._state
        if not s.is_leader:
            return
        sender = message.sender
        if sender in s.log.voters:
            if (peer := self._replication.followers.get(sender)) is not None:
                peer.leaving = True
                peer.record_contact(s.now)
            self._review_voters()
        elif s.log.voters_index <= s.commit_index:
            self._replication.remove(sender)
            self.update_missing_voters()  # without followers, no review is due
            s.send(sender, LeaveAccepted())

    def require_rejoin(self, message: Envelope) -> bool:
        """Make a removed member with a higher term join again; return whether this is one."""
        s = self._state
        if (
            s.is_leader
            and message.sender not in s.log.voters
            and s.log.voters_index <= s.commit_index
        ):
            s.send(message.sender, RejoinRequired())
            return True
        return False
