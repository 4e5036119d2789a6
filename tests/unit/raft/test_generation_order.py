"""The order of generations is total, and the common index is the longest common prefix."""

from itertools import pairwise

from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.raft.generation_order import (
    MAX_GENERATIONS,
    common_index,
    extend_lineage,
    is_descendant,
    is_preferred,
    segments_up_to,
)
from flamenco_p2p.raft.types import Generation, GenerationId, Lineage, Segment
from tests.support.sweeps import FEWER_EXAMPLES


def generation(
    number: int, *, has_majority: bool = False, weight: int = 2, born: int = 0
) -> Generation:
    return Generation(
        GenerationId(number.to_bytes(16, "big")), GenerationId(b""), 0, has_majority, weight, born
    )


@st.composite
def forests(draw: st.DrawFn) -> list[Lineage]:
    """Return the lineages of all generations in a few trees."""
    lineages: list[Lineage] = []
    for number in range(draw(st.integers(2, 9))):
        parent = draw(st.sampled_from([(), *lineages]))
        child = generation(
            number,
            has_majority=bool(parent) and draw(st.booleans()),
            weight=draw(st.integers(0, 2)),
            born=draw(st.integers(0, 2)),
        )
        lineages.append((*parent, child))
    return lineages


@FEWER_EXAMPLES
@given(forests())
def test_exactly_one_of_two_generations_is_preferred(forest: list[Lineage]) -> None:
    for a in forest:
        assert not is_preferred(a, a)
        for b in forest:
            assert a == b or is_preferred(a, b) != is_preferred(b, a)


@FEWER_EXAMPLES
@given(forests())
def test_the_order_is_transitive(forest: list[Lineage]) -> None:
    for a in forest:
        for b in forest:
            for c in forest:
                assert not (is_preferred(a, b) and is_preferred(b, c)) or is_preferred(a, c)


@FEWER_EXAMPLES
@given(forests())
def test_all_nodes_end_up_in_the_same_generation(forest: list[Lineage]) -> None:
    (best,) = [a for a in forest if all(a == b or is_preferred(a, b) for b in forest)]
    for start in forest:
        current = start
        while better := [b for b in forest if is_preferred(b, current)]:
            current = better[0]
        assert current == best


def test_a_child_yields_to_its_parent_unless_it_has_a_majority() -> None:
    root = generation(1)
    minority_child, majority_child = generation(2), generation(3, has_majority=True)
    assert is_preferred((root,), (root, minority_child))
    assert is_preferred((root, majority_child), (root,))
    assert is_preferred((root, majority_child), (root, minority_child))
    assert is_preferred((root,), (root, minority_child, generation(4, has_majority=True)))


def test_siblings_are_ordered_by_majority_weight_age_and_id() -> None:
    root = generation(1)
    ranked = [
        generation(2, has_majority=True, weight=0, born=9),
        generation(3, weight=5, born=9),
        generation(4, weight=2, born=3),
        generation(6, weight=2, born=4),
        generation(5, weight=2, born=4),
    ]
    for better, worse in pairwise(ranked):
        assert is_preferred((root, better), (root, worse))


def test_very_old_ancestors_are_forgotten() -> None:
    lineage: Lineage = ()
    for number in range(MAX_GENERATIONS + 5):
        lineage = extend_lineage(lineage, generation(number))
    assert len(lineage) == MAX_GENERATIONS
    assert lineage[-1] == generation(MAX_GENERATIONS + 4)


@FEWER_EXAMPLES
@given(forests())
def test_a_descendant_has_its_ancestors_at_its_beginning(forest: list[Lineage]) -> None:
    for a in forest:
        for b in forest:
            assert is_descendant(a, b) == (b[-1] in a)


# --- the common index

Origins = list[tuple[int, int]]


def segments(origins: Origins) -> tuple[Segment, ...]:
    """Return the segments of a log that is given as (generation, term) of each entry."""
    runs: list[Segment] = []
    for index, (gid, term) in enumerate(origins, 1):
        name = GenerationId(bytes([gid]))
        if runs and (runs[-1].generation_id, runs[-1].term) == (name, term):
            runs[-1] = Segment(name, term, runs[-1].first, index)
        else:
            runs.append(Segment(name, term, index, index))
    return tuple(runs)


@st.composite
def two_logs(draw: st.DrawFn) -> tuple[Origins, Origins]:
    """Return two logs that Raft allows: equal up to a point, then different.

    After that point no (generation, term) is in both, because a leader writes only one log.
    """
    common = draw(st.lists(st.tuples(st.integers(1, 2), st.integers(1, 3)), max_size=6))
    common.sort()
    tails: list[Origins] = []
    for side in (3, 4):
        tail = draw(st.lists(st.integers(1, 3), max_size=5))
        tails.append([(side, term) for term in sorted(tail)])
    continues = draw(st.booleans())
    if common and continues:  # one continues in the term of the last common entry
        tails[0] = [common[-1]] * draw(st.integers(1, 3)) + tails[0]
    return common + tails[0], common + tails[1]


@FEWER_EXAMPLES
@given(two_logs())
def test_the_common_index_is_the_longest_common_prefix(logs: tuple[Origins, Origins]) -> None:
    one, other = logs
    equal = 0
    while equal < min(len(one), len(other)) and one[equal] == other[equal]:
        equal += 1
    assert common_index(segments(one), segments(other)) == equal
    assert common_index(segments(other), segments(one)) == equal


@FEWER_EXAMPLES
@given(two_logs(), st.integers(0, 12))
def test_segments_up_to_an_index_are_those_of_the_shorter_log(
    logs: tuple[Origins, Origins], index: int
) -> None:
    assert segments_up_to(segments(logs[0]), index) == segments(logs[0][:index])


def test_an_empty_log_has_nothing_in_common() -> None:
    assert common_index((), segments([(1, 1)])) == 0
