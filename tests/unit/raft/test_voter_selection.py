"""Voter selection: one change at a time, always with a living majority."""

from functools import partial

import pytest
from hypothesis import assume, given
from hypothesis import strategies as st

from flamenco_p2p.raft.types import MemberId
from flamenco_p2p.raft.voter_selection import (
    ALIVE_S,
    BETTER_LEADER_S,
    BETTER_VOTER_S,
    STABLE_BEFORE_VOTING_S,
    VOTER_DEAD_S,
    VOTER_SILENT_S,
    VoterCandidate,
    better_leader,
    drop_silent_voter,
    majority,
    majority_value,
    next_voter_change,
    target_voter_count,
)
from tests.unit.raft.shorthand import mid, mids, name_of

NAMES = ("anna", "bert", "carl", "dora", "emil", "fred", "gina", "hugo")


def candidate(
    name: str,
    *,
    silence_s: float = 0.0,
    reachable_s: float = 100.0,
    caught_up: bool = True,
    weight: int = 2,
    zone: str = "",
    leaving: bool = False,
    slow: bool = False,
) -> VoterCandidate:
    return VoterCandidate(mid(name), silence_s, reachable_s, caught_up, weight, zone, leaving, slow)


def voters_after(leader: VoterCandidate, voters: str, *others: VoterCandidate) -> str | None:
    """Return the names of the voters after the next change."""
    change = next_voter_change(leader, mids(voters), others)
    return None if change is None else " ".join(name_of(v) for v in change)


@st.composite
def farms(draw: st.DrawFn) -> tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]]:
    """Return a leader, its voters, and the other members as it knows them."""
    names = NAMES[: draw(st.integers(1, len(NAMES)))]
    others = [
        candidate(
            name,
            silence_s=draw(st.sampled_from([0.0, 0.3, 1.1, 1.3, 1.6, 2.9, 3.1, 60.0])),
            reachable_s=draw(st.sampled_from([0.0, 2.0, 30.0, 900.0])),
            caught_up=draw(st.booleans()),
            weight=draw(st.integers(0, 3)),
            zone=draw(st.sampled_from(["", "a", "b"])),
            leaving=draw(st.booleans()),
            slow=draw(st.booleans()),
        )
        for name in names[1:]
    ]
    voters = [mid("anna")] + [c.member_id for c in others if draw(st.booleans())]
    forgotten = draw(st.integers(0, 9)) == 0
    return candidate("anna"), tuple(voters), others[1:] if forgotten else others


@st.composite
def farms_with_quorum(
    draw: st.DrawFn,
) -> tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]]:
    """Return a farm, as above, with a living majority of its voters."""
    leader, voters, others = draw(farms())
    silent = sorted(set(voters) - _alive(leader, others, VOTER_SILENT_S))
    while not has_living_majority(voters, leader, others):
        gone = silent.pop()
        voters = tuple(v for v in voters if v != gone)
    return leader, voters, others


def _alive(leader: VoterCandidate, others: list[VoterCandidate], silence: float) -> set[MemberId]:
    return {leader.member_id} | {c.member_id for c in others if c.silence_s < silence}


def has_living_majority(
    voters: tuple[MemberId, ...],
    leader: VoterCandidate,
    others: list[VoterCandidate],
    silence: float = VOTER_SILENT_S,
) -> bool:
    """Return whether a majority of these voters is alive."""
    alive = _alive(leader, others, silence)
    return sum(v in alive for v in voters) >= majority(len(voters))


@given(farms())
def test_a_change_is_by_exactly_one_voter(
    farm: tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]],
) -> None:
    leader, voters, others = farm
    change = next_voter_change(leader, voters, others)
    if change is not None:
        assert len(set(voters) ^ set(change)) == 1
        assert len(set(change)) == len(change)
        assert leader.member_id in change


@given(farms_with_quorum())
def test_a_change_never_leaves_voters_without_a_living_majority(
    farm: tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]],
) -> None:
    leader, voters, others = farm
    change = next_voter_change(leader, voters, others)
    assert change is None or has_living_majority(change, leader, others)


@given(farms_with_quorum())
def test_a_change_is_never_undone_at_once(
    farm: tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]],
) -> None:
    leader, voters, others = farm
    change = next_voter_change(leader, voters, others)
    if change is None:
        return
    again = next_voter_change(leader, change, others)
    assert again is None or set(again) != set(voters)


@given(farms_with_quorum())
def test_changes_come_to_an_end(
    farm: tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]],
) -> None:
    leader, voters, others = farm
    for _ in range(20):
        change = next_voter_change(leader, voters, others)
        if change is None:
            return
        voters = change
    raise AssertionError("the voters never stop changing")


@given(farms())
def test_only_reachable_nodes_that_stay_become_voters(
    farm: tuple[VoterCandidate, tuple[MemberId, ...], list[VoterCandidate]],
) -> None:
    leader, voters, others = farm
    change = next_voter_change(leader, voters, others)
    for new in set(change) - set(voters) if change is not None else ():
        (candidate_,) = [c for c in others if c.member_id == new]
        assert candidate_.alive
        assert candidate_.caught_up
        assert not candidate_.leaving


@given(st.lists(st.integers(0, 9), max_size=7), st.integers(1, 7))
def test_a_majority_value_is_reached_by_a_majority(values: list[int], count: int) -> None:
    assume(len(values) <= count)
    value_ = majority_value(values, count)
    if value_ > float("-inf"):
        assert sum(v >= value_ for v in values) >= majority(count)
    assert all(
        sum(v >= better for v in values) < majority(count) for better in values if better > value_
    )


def test_a_voter_removed_for_silence_is_not_added_again_at_once() -> None:
    silence = VOTER_SILENT_S + 0.05
    assert silence < ALIVE_S
    assert voters_after(candidate("anna"), "anna", candidate("bert", silence_s=silence)) is None


def test_the_living_voter_stays_when_another_one_falls_silent() -> None:
    bert, carl = candidate("bert"), candidate("carl", silence_s=ALIVE_S + 0.1)
    assert voters_after(candidate("anna"), "anna bert carl", bert, carl) in (None, "anna bert")


@pytest.mark.parametrize(
    ("voters", "alive", "left"),
    [
        ("anna bert", "anna", "anna"),
        ("anna bert carl dora", "anna bert", "anna bert dora"),
        ("anna bert carl", "anna", None),
        ("anna bert carl dora", "anna", None),
        ("anna bert carl dora", "anna bert dora", None),
    ],
)
def test_with_exactly_half_alive_one_silent_voter_is_removed(
    voters: str, alive: str, left: str | None
) -> None:
    silent = [v for v in mids(voters) if v not in mids(alive)]
    change = drop_silent_voter(mids(voters), set(mids(alive)), silent[0])
    assert change == (None if left is None else mids(left))


@pytest.mark.parametrize(
    ("nodes", "good", "voters"),
    [(1, 1, 1), (2, 2, 2), (3, 0, 3), (6, 6, 3), (7, 4, 3), (7, 5, 5), (100, 100, 5)],
)
def test_the_number_of_voters_depends_on_the_number_of_nodes(
    nodes: int, good: int, voters: int
) -> None:
    assert target_voter_count(nodes, good) == voters


def test_the_second_voter_is_added_at_once() -> None:
    assert (
        voters_after(candidate("anna"), "anna", candidate("bert", reachable_s=0.0)) == "anna bert"
    )


def test_the_third_voter_must_be_reachable_for_a_while() -> None:
    leader, bert = candidate("anna"), candidate("bert")
    for reachable_s, expected in (
        (STABLE_BEFORE_VOTING_S / 2, None),
        (STABLE_BEFORE_VOTING_S, "anna bert carl"),
    ):
        assert (
            voters_after(leader, "anna bert", bert, candidate("carl", reachable_s=reachable_s))
            == expected
        )


def test_a_bad_machine_is_no_third_voter_but_better_than_none() -> None:
    leader, bad = candidate("anna"), candidate("carl", weight=0)
    assert voters_after(leader, "anna bert", candidate("bert"), bad) is None
    assert voters_after(leader, "anna", bad) == "anna carl"


def test_a_machine_in_another_zone_is_preferred() -> None:
    leader, bert = candidate("anna", zone="a"), candidate("bert", zone="a")
    same_zone, other_zone = candidate("dora", zone="a"), candidate("carl", zone="b")
    assert voters_after(leader, "anna bert", bert, same_zone, other_zone) == "anna bert carl"


def test_dead_voters_are_removed_before_leaving_ones() -> None:
    leader = candidate("anna")
    dead, leaving = candidate("bert", silence_s=VOTER_DEAD_S + 1), candidate("carl", leaving=True)
    assert (
        voters_after(leader, "anna bert carl dora", dead, leaving, candidate("dora"))
        == "anna carl dora"
    )


def test_one_of_two_that_leaves_is_replaced_before_it_goes() -> None:
    leader, leaving = candidate("anna"), candidate("bert", leaving=True)
    assert voters_after(leader, "anna bert", leaving, candidate("carl")) == "anna bert carl"


def test_the_older_of_two_member_ids_is_removed() -> None:
    old, new = mid("bert"), mid("bert", 2)
    others = [
        candidate("bert", silence_s=0.4),
        candidate("carl"),
        candidate("bert")._replace(member_id=new),
    ]
    voters = (mid("anna"), old, mid("carl"), new)
    change = next_voter_change(candidate("anna"), voters, others)
    assert change is not None
    assert change == (mid("anna"), mid("carl"), new)


def test_a_better_machine_becomes_a_voter_after_ten_minutes() -> None:
    leader, bert, carl = candidate("anna"), candidate("bert"), candidate("carl", weight=1)
    for reachable_s, expected in (
        (BETTER_VOTER_S - 1, None),
        (BETTER_VOTER_S, "anna bert carl dora"),
    ):
        server = candidate("dora", weight=3, reachable_s=reachable_s)
        assert voters_after(leader, "anna bert carl", bert, carl, server) == expected


def test_a_clearly_better_voter_leads_after_a_minute() -> None:
    leader, carl = candidate("anna"), candidate("carl", weight=3, reachable_s=BETTER_LEADER_S)
    voters, better = mids("anna bert carl"), partial(better_leader, leader, slow_disk_s=0.0)
    assert better(voters, [candidate("bert"), carl]) == mid("carl")
    assert better(voters, [candidate("bert"), carl._replace(leaving=True)]) is None
    assert better(mids("anna bert"), [candidate("bert"), carl]) is None
