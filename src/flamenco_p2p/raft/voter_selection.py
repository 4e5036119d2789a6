"""Selection of voters: majorities, and the next change of the voters.

Only one voter is added or removed at a time. An unreachable voter is removed only if the voters
that are alive are a majority of the new set.
"""

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from flamenco_p2p.raft.types import MemberId, node_id_of

VOTER_DEAD_S = 3.0
VOTER_SILENT_S = 1.2
ALIVE_S = 1.5
PRESENT_S = 1.0  # below VOTER_SILENT_S, so a voter removed for silence is not added again at once
STABLE_BEFORE_VOTING_S = 1.0
BETTER_VOTER_S = 600.0
BETTER_LEADER_S = 60.0
SLOW_LEADER_REPLACED_S = 5.0  # a leader with a slow disk is replaced sooner
FIVE_VOTERS_FROM_NODES = 7

Voters = tuple[MemberId, ...]


class VoterCandidate(NamedTuple):
    """A member as the leader knows it. `reachable_s`: since its last long silence."""

    member_id: MemberId
    silence_s: float
    reachable_s: float
    caught_up: bool
    weight: int
    zone: str
    leaving: bool
    slow_disk: bool

    @property
    def alive(self) -> bool:
        return self.silence_s < ALIVE_S

    @property
    def present(self) -> bool:
        """Whether it answers right now, so that it can become a voter."""
        return self.silence_s < PRESENT_S

    @property
    def score(self) -> int:
        """How good a voter it is; 0 with a slow disk."""
        return 0 if self.slow_disk else self.weight


def majority(count: int) -> int:
    return count // 2 + 1


def target_voter_count(nodes: int, good: int) -> int:
    """Return how many voters a farm needs: `nodes` are awake, `good` of them are good voters."""
    if nodes < 3:
        return max(1, nodes)
    return 5 if nodes >= FIVE_VOTERS_FROM_NODES and good >= 5 else 3


def majority_value(values: Iterable[float], count: int) -> float:
    ordered = sorted(values, reverse=True)
    need = majority(count)
    return ordered[need - 1] if len(ordered) >= need else float("-inf")


def drop_silent_voter(
    voters: Sequence[MemberId], alive: set[MemberId], longest_silent: MemberId
) -> Voters | None:
    """Remove the longest silent voter if exactly half of an even set is alive."""
    if len(voters) % 2 or len(alive) * 2 != len(voters):
        return None
    return tuple(v for v in voters if v != longest_silent)


def next_voter_change(
    leader: VoterCandidate, voters: Sequence[MemberId], others: Sequence[VoterCandidate]
) -> Voters | None:
    """Return a better set of voters, with one added or removed, if there is any.

    The members that answer are always a majority of the new set.
    """
    change = _preferred_change(leader, voters, others)
    if change is None:
        return None
    answering = {c.member_id for c in (leader, *others) if c.silence_s < VOTER_SILENT_S}
    alive = len(answering & set(change))
    return change if alive >= majority(len(change)) else None


def _preferred_change(
    leader: VoterCandidate, voters: Sequence[MemberId], others: Sequence[VoterCandidate]
) -> Voters | None:
    known = {c.member_id: c for c in (leader, *others)}
    removed = _voter_to_remove(leader, voters, known)
    awake = [
        c
        for c in known.values()
        if not c.leaving and (c.alive or (c.member_id in voters and c.silence_s <= VOTER_DEAD_S))
    ]
    wanted = target_voter_count(len(awake), sum(c.score >= 2 for c in awake))
    candidates = sorted(
        (c for c in others if _is_eligible(c, voters)),
        key=lambda c: _preference(c, voters, known),
        reverse=True,
    )
    if removed is not None:
        leaves_in_order = removed in known and known[removed].leaving and known[removed].alive
        if leaves_in_order and candidates and len(voters) <= 2:
            # keep it until another node has a copy
            return (*voters, candidates[0].member_id)
        return tuple(v for v in voters if v != removed)
    if len(voters) < wanted:
        patience = 0.0 if len(voters) < 2 else STABLE_BEFORE_VOTING_S
        ready = [c for c in candidates if c.reachable_s >= patience]
        suitable = [c for c in ready if c.score > 0] or (ready if len(voters) < 2 else [])
        return (*voters, suitable[0].member_id) if suitable else None
    followers = [known[v] for v in voters if v != leader.member_id and v in known]
    if not followers:
        return None
    if len(voters) > wanted:
        worst = min(followers, key=lambda c: (c.present, c.score, c.member_id))
        return tuple(v for v in voters if v != worst.member_id)
    # Add a member that has long been better than the worst voter, which is removed next.
    best, worst_score = next(iter(candidates), None), min(c.score for c in followers)
    if best is not None and best.score > worst_score and best.reachable_s >= BETTER_VOTER_S:
        return (*voters, best.member_id)
    return None


def _voter_to_remove(
    leader: VoterCandidate, voters: Sequence[MemberId], known: dict[MemberId, VoterCandidate]
) -> MemberId | None:
    alive = [v for v in voters if v in known and known[v].silence_s < VOTER_SILENT_S]
    if len(alive) < majority(len(voters)):
        return None
    nodes: set[bytes] = set()
    for voter in sorted(
        voters, key=lambda v: (v != leader.member_id, known[v].silence_s if v in known else 0)
    ):
        if node_id_of(voter) in nodes:
            return voter  # an older member id of a node that joined again
        nodes.add(node_id_of(voter))
    followers = [v for v in voters if v != leader.member_id]
    dead = [v for v in followers if v not in known or known[v].silence_s > VOTER_DEAD_S]
    leaving = [v for v in followers if v in known and known[v].leaving]
    return next(iter((*dead, *leaving)), None)


def _is_eligible(candidate: VoterCandidate, voters: Sequence[MemberId]) -> bool:
    return (
        node_id_of(candidate.member_id) not in {node_id_of(v) for v in voters}
        and candidate.present
        and candidate.caught_up
        and not candidate.leaving
    )


def _preference(
    candidate: VoterCandidate, voters: Sequence[MemberId], known: dict[MemberId, VoterCandidate]
) -> tuple[int, bool, MemberId]:
    zones = {known[v].zone for v in voters if v in known}
    return candidate.score, candidate.zone not in zones, candidate.member_id


def better_leader(
    leader: VoterCandidate,
    voters: Sequence[MemberId],
    others: Sequence[VoterCandidate],
    *,
    slow_disk_s: float,
) -> MemberId | None:
    """Return a clearly better voter that has been reachable for a while, if any.

    `slow_disk_s`: how long the leader's disk has been slow. Any disk stalls now and then.
    """
    if leader.slow_disk and slow_disk_s < SLOW_LEADER_REPLACED_S:
        return None
    patience = SLOW_LEADER_REPLACED_S if leader.slow_disk else BETTER_LEADER_S
    better = [
        c
        for c in others
        if c.member_id in voters
        and c.alive
        and c.caught_up
        and not c.leaving
        and c.score > leader.score
        and c.reachable_s >= patience
    ]
    return max(better, key=lambda c: (c.score, c.member_id)).member_id if better else None
