"""The order of generations, and the common part of two histories.

The order is total and depends only on the two lineages, so any two leaders agree on it.
"""

from flamenco_p2p.raft.types import Generation, GenerationId, Lineage, Segment

MAX_GENERATIONS = 256


def is_preferred(a: Lineage, b: Lineage) -> bool:
    """Return whether generation `a` is preferred to `b`.

    The first difference of the lineages decides. Of two siblings, one with a majority wins, then
    the greater weight, then the older one, then the greater id. An ancestor gives way only to a
    child with a majority.
    """
    for one, other in zip(a, b, strict=False):
        if one.generation_id != other.generation_id:
            return _rank(one) > _rank(other)
    if len(a) == len(b):
        return False
    return a[len(b)].has_majority if len(a) > len(b) else not b[len(a)].has_majority


def _rank(generation: Generation) -> tuple[bool, int, int, GenerationId]:
    return (
        generation.has_majority,
        generation.weight,
        -generation.created_hlc,
        generation.generation_id,
    )


def is_descendant(lineage: Lineage, ancestor: Lineage) -> bool:
    """Return whether a generation descends from `ancestor` or is the same."""
    return lineage[: len(ancestor)] == ancestor


def extend_lineage(lineage: Lineage, child: Generation) -> Lineage:
    """Return the lineage of a child, without very old ancestors."""
    return (*lineage, child)[-MAX_GENERATIONS:]


def common_index(a: tuple[Segment, ...], b: tuple[Segment, ...]) -> int:
    """Return the last index up to which two histories are the same.

    Equal generation, term and index mean equal histories up to there (log matching).
    """
    common = 0
    for one, other in zip(a, b, strict=False):
        if (one.generation_id, one.term, one.first) != (
            other.generation_id,
            other.term,
            other.first,
        ):
            break
        common = min(one.last, other.last)
        if one.last != other.last:
            break
    return common


def segments_up_to(segments: tuple[Segment, ...], index: int) -> tuple[Segment, ...]:
    return tuple(
        Segment(s.generation_id, s.term, s.first, min(s.last, index))
        for s in segments
        if s.first <= index
    )
