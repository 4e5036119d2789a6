"""Two nodes agree on whether they belong to the same farm."""

import pytest

from flamenco_p2p.rules.cluster.members import (
    FarmIdentityCard,
    FarmRelation,
    relation_between,
)

A, B, C = b"a" * 16, b"b" * 16, b"c" * 16
SAME_FARM, MAY_JOIN, FOREIGN = FarmRelation.SAME_FARM, FarmRelation.MAY_JOIN, FarmRelation.FOREIGN


def card(
    *farms: bytes, name: str = "Flamenco", unused: bool = False, non_member: bool = False
) -> FarmIdentityCard:
    """Return a node's identity card."""
    return FarmIdentityCard(
        farms=frozenset(farms), name=name, unused=unused, is_non_member=non_member
    )


@pytest.mark.parametrize(
    ("own", "other", "home", "asked", "answer"),
    [
        (card(A), card(A), False, False, SAME_FARM),
        (card(A), card(A, name="Renamed"), False, False, SAME_FARM),
        (
            card(A, B),
            card(B, C),
            False,
            False,
            SAME_FARM,
        ),  # farms that were merged once stay related
        (card(A, unused=True), card(A), False, False, SAME_FARM),
        (card(A), card(), True, False, MAY_JOIN),
        (card(A), card(), False, False, FOREIGN),  # not on a trusted network
        (card(A), card(name="Other"), True, False, FOREIGN),
        (card(A), card(B, unused=True), True, False, MAY_JOIN),
        (card(A), card(B, unused=True), False, False, FOREIGN),
        (card(A, unused=True), card(B, unused=True), True, False, MAY_JOIN),
        (card(A), card(B), True, False, FOREIGN),  # a name alone decides nothing
        (card(), card(), True, False, MAY_JOIN),
        (
            card(A),
            card(B, unused=True, non_member=True),
            True,
            False,
            FOREIGN,
        ),  # it cannot know whether its farm is unused
        (card(A), card(non_member=True), True, False, MAY_JOIN),
        (card(A), card(), False, True, MAY_JOIN),
        (card(A), card(name="Other"), False, True, MAY_JOIN),
        (card(A), card(B), False, True, MAY_JOIN),
    ],
)
def test_both_nodes_come_to_the_same_result(
    own: FarmIdentityCard, other: FarmIdentityCard, home: bool, asked: bool, answer: FarmRelation
) -> None:
    assert (
        relation_between(own, other, on_trusted_network=home, requested_by_person=asked) is answer
    )
    assert (
        relation_between(other, own, on_trusted_network=home, requested_by_person=asked) is answer
    )
