"""The start of a generation: found a farm, or take over when the quorum is lost.

A survivor polls the other nodes, asks them for permission, and begins a child generation alone. The
others see that it is alive and join it.
"""

from collections.abc import Callable

from msgspec import Struct, field

from flamenco_p2p.farm.ids import NodeId
from flamenco_p2p.raft.election import DISCONNECTED_TIMEOUT_S
from flamenco_p2p.raft.generation_order import extend_lineage
from flamenco_p2p.raft.in_memory_log import encode
from flamenco_p2p.raft.known_generations import KnownGenerations
from flamenco_p2p.raft.messages import (
    Envelope,
    LogPosition,
    SurvivorProbe,
    SurvivorStatus,
    TakeoverGranted,
    TakeoverNudge,
    TakeoverRequest,
)
from flamenco_p2p.raft.state import ElectionRole, State
from flamenco_p2p.raft.types import (
    NEVER_VOTES,
    NO_MEMBER,
    Entry,
    EntryKind,
    Generation,
    GenerationId,
    GenerationOrigin,
    GenesisPayload,
    MemberId,
    node_id_of,
)
from flamenco_p2p.raft.voter_selection import majority

TWO_VOTERS_DELAY_S, TWO_VOTERS_CAUTIOUS_DELAY_S = 1.5, 3.0
VOTER_DELAY_S = 6.0
LEARNER_DELAY_S = 9.0
SOLE_VOTER_DELAY_S = 0.5
POLL_S = 0.12
GRANT_WAIT_S = 0.1
FRESH_LEADER_S = 1.4
GRANT_VALID_S = 1.5
OTHER_GENERATION_REPORT_S = 12.0  # for so long, others' reports of a live generation prevent it
ELECTION_GIVE_UP_S = 20.0  # after so long without a leader, no ordinary election is expected
GIVE_UP_JOINING_S = 15.0
WIRED_WEIGHT = 4


class SurvivorPoll(Struct):
    """The survivors that answered. `collecting_grants`: the best one asks for permission."""

    started_at: float
    collecting_grants: bool = False
    answers: dict[MemberId, SurvivorStatus] = field(default_factory=dict)
    grants: set[MemberId] = field(default_factory=set)


class Takeover:
    def __init__(
        self, state: State, known_generations: KnownGenerations, become_leader: Callable[[], None]
    ) -> None:
        self._state = state
        self._known_generations = known_generations
        self._become_leader = become_leader
        self._poll: SurvivorPoll | None = None
        self._last_grant: tuple[MemberId | None, float] = (None, float("-inf"))
        self.not_before = float("-inf")

    # --- new generations

    def found_farm(self) -> None:
        s = self._state
        gid = GenerationId(s.rng.randbytes(16))
        weight = self._weight()
        created_hlc = s.wall_ms << 16
        generation = Generation(
            gid, GenerationId(b""), 0, has_majority=False, weight=weight, created_hlc=created_hlc
        )
        s.update_hard_state(lineage=(generation,))
        self._lead_generation(generation, GenerationOrigin())

    def _weight(self) -> int:
        health = self._state.health
        return health.weight + (WIRED_WEIGHT if health.wired else 0)

    def fork_generation(self, *, has_majority: bool, complete: bool) -> None:
        """Begin a child generation from the whole log, uncommitted entries included."""
        s = self._state
        gid = GenerationId(s.rng.randbytes(16))
        created_hlc = s.wall_ms << 16
        child = Generation(
            gid, s.generation_id, s.log.last_index, has_majority, self._weight(), created_hlc
        )
        by_voter = s.is_voter or self._is_only_standby()
        origin = GenerationOrigin(s.log.voters, complete=complete, forked_by_voter=by_voter)
        s.update_hard_state(lineage=extend_lineage(s.hard_state.lineage, child))
        self._lead_generation(child, origin)

    def _lead_generation(self, generation: Generation, origin: GenerationOrigin) -> None:
        s = self._state
        mid = new_member_id(s, s.node)
        s.update_hard_state(member_id=mid, term=1, voted_for=mid)
        payload = encode(GenesisPayload(generation, (mid,), origin))
        s.append(
            Entry(s.log.last_index + 1, generation.generation_id, 1, EntryKind.GENESIS, payload)
        )
        s.joining = False
        self._poll = None
        self._known_generations.clear()
        self._become_leader()

    # --- polling survivors

    def takeover_delay(self) -> float:
        """Return how long this node waits for a leader before it considers a takeover."""
        s = self._state
        if s.log.voters and {node_id_of(mid) for mid in s.log.voters} == {s.node}:
            delay_s = SOLE_VOTER_DELAY_S  # no other node could lead
        elif (s.is_voter and len(s.log.voters) == 2) or self._is_only_standby():
            fast_s = DISCONNECTED_TIMEOUT_S if s.leader_disconnected else TWO_VOTERS_DELAY_S
            delay_s = fast_s if s.health.fast_failover else TWO_VOTERS_CAUTIOUS_DELAY_S
        else:
            delay_s = VOTER_DELAY_S if s.is_voter else LEARNER_DELAY_S
        return delay_s + s.extra_takeover_delay_s

    def _is_only_standby(self) -> bool:
        """Return whether the farm was only the leader and this node, which has its complete log.

        This happens when one of two machines has just returned and is not a voter again yet.
        """
        s = self._state
        voters = s.log.voters
        is_complete = 0 < s.leader_commit <= min(s.log.last_index, s.persisted_index)
        return (
            len(voters) == 1
            and s.member_id not in voters
            and s.live_member_count == 2
            and is_complete
        )

    def abandon(self) -> None:
        """Stop a takeover, because there is a generation to join."""
        self._poll = None

    def tick(self) -> None:
        s = self._state
        poll_s, grant_s = POLL_S + 1.5 * s.health.rtt_s, GRANT_WAIT_S + 1.5 * s.health.rtt_s
        if s.health.isolated:
            poll_s = grant_s = 0.0  # nobody can answer
        if self._has_live_leader() or not self._can_take_over():
            self._poll = None
            return
        if s.log.last_index == 0:
            self._become_non_member()
            return
        poll = self._poll
        if poll is None:
            silence_s = s.now - s.last_contact
            due = s.now > max(self.not_before, s.discovery_deadline)
            if silence_s > self.takeover_delay() and due:
                self._poll = SurvivorPoll(s.now)
                s.broadcast(SurvivorProbe())
        elif not poll.collecting_grants and s.now - poll.started_at > poll_s:
            self._evaluate_poll(poll)
        elif poll.collecting_grants and s.now - poll.started_at > grant_s:
            self._poll = None
            count = 1 + len(poll.answers)
            if len(poll.grants) + 1 >= majority(count):
                seen = max(s.live_member_count, len(s.log.voters))
                has_majority = count * 2 > seen
                self.fork_generation(has_majority=has_majority, complete=self._is_complete(poll))
            else:
                self._back_off(0.3, 1.5)

    def _become_non_member(self) -> None:
        """Leave a generation from which this node never received an entry."""
        s = self._state
        if s.now - s.last_contact > self.takeover_delay():
            s.update_hard_state(
                lineage=(), member_id=new_member_id(s, s.node), term=0, voted_for=NO_MEMBER
            )
            s.election_role, s.leader = ElectionRole.NON_MEMBER, None

    def _can_take_over(self) -> bool:
        s = self._state
        able = not (s.leaving or s.joining) and s.election_role is not ElectionRole.NON_MEMBER
        return able and s.health.weight != NEVER_VOTES and s.is_hard_state_persisted()

    def _is_complete(self, poll: SurvivorPoll) -> bool:
        """Return whether the survivors hold all acknowledged changes: half of an even set does."""
        s = self._state
        voters = s.log.voters
        surviving_voters = s.is_voter + sum(mid in voters for mid in poll.answers)
        return len(voters) % 2 == 0 and surviving_voters * 2 >= len(voters)

    def _evaluate_poll(self, poll: SurvivorPoll) -> None:
        s = self._state
        answers = poll.answers.values()
        silence_s = s.now - s.last_contact
        stuck = silence_s > ELECTION_GIVE_UP_S
        voters = s.log.voters
        surviving_voters = s.is_voter + sum(mid in voters for mid in poll.answers)
        if (
            (any(a.sees_leader or a.joining for a in answers) and not stuck)  # a leader is alive
            or (
                any(a.sees_other_generation for a in answers)
                and silence_s < OTHER_GENERATION_REPORT_S
            )
            or (surviving_voters >= majority(len(voters)) and not stuck)  # they can elect one
        ):
            self._back_off(0.5, 2.0)
            return
        best = max(self._ranking(poll))
        if best[-1] != s.member_id:  # another survivor is better
            self._back_off(1.0, 2.0)
            s.send(best[-1], TakeoverNudge())
            return
        poll.collecting_grants, poll.started_at = True, s.now
        for mid in poll.answers:
            s.send(mid, TakeoverRequest(), skip_log_sync=True)

    def _ranking(self, poll: SurvivorPoll) -> list[tuple[LogPosition, bool, int, MemberId]]:
        s = self._state
        own = (s.log_position(), s.is_voter, s.health.weight, s.member_id)
        return [own] + [(a.last, a.voter, a.weight, mid) for mid, a in poll.answers.items()]

    def _back_off(self, least: float, most: float) -> None:
        s = self._state
        self._poll, self.not_before = None, s.now + s.rng.uniform(least, most)

    # --- requests of other survivors

    def on_survivor_probe(self, message: Envelope) -> None:
        """Report this node's state, unless it could not take over as the best survivor."""
        s = self._state
        if s.health.weight == NEVER_VOTES:
            return
        status = SurvivorStatus(
            s.log_position(), s.is_voter, s.health.weight,
            sees_leader=self._has_live_leader(),
            sees_other_generation=self._known_generations.best_to_join() is not None,
            joining=s.joining,
        )  # fmt: skip
        s.send(message.sender, status, skip_log_sync=True)

    def _has_live_leader(self) -> bool:
        s = self._state
        return s.is_leader or (s.leader is not None and s.now - s.last_contact < FRESH_LEADER_S)

    def on_survivor_status(self, message: Envelope, status: SurvivorStatus) -> None:
        """Record a survivor; count a node with two member ids only once."""
        if self._poll is None or self._poll.collecting_grants:
            return
        for mid in [m for m in self._poll.answers if node_id_of(m) == node_id_of(message.sender)]:
            del self._poll.answers[mid]
        self._poll.answers[message.sender] = status

    def on_takeover_request(self, message: Envelope) -> None:
        """Grant a takeover to one node at a time, and only while no leader is seen."""
        s = self._state
        to, since = self._last_grant
        free = to == message.sender or s.now - since > GRANT_VALID_S
        if free and not self._has_live_leader() and not s.joining:
            self._last_grant = (message.sender, s.now)
            self._poll = None
            self.not_before = s.now + 1.0
            s.send(message.sender, TakeoverGranted(), skip_log_sync=True)

    def has_granted(self, leader: NodeId) -> bool:
        """Return whether this node has lately granted a takeover to `leader`."""
        to, since = self._last_grant
        return (
            to is not None
            and node_id_of(to) == leader
            and self._state.now - since < LEARNER_DELAY_S
        )

    def on_takeover_granted(self, message: Envelope) -> None:
        if self._poll is not None and self._poll.collecting_grants:
            self._poll.grants.add(message.sender)

    def on_takeover_nudge(self) -> None:
        s = self._state
        if (
            s.now - s.last_contact > TWO_VOTERS_DELAY_S
            and self._can_take_over()
            and not s.is_leader
        ):
            s.last_contact = min(s.last_contact, s.now - self.takeover_delay() - 0.01)
            self.not_before = s.now


def new_member_id(state: State, node: NodeId) -> MemberId:
    """Return a member id that was never used before."""
    return MemberId(node + state.rng.randbytes(4))
