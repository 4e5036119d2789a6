"""The parts in which nodes copy large files."""

from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.wire.files.peers import count_parts, has_part, pack_parts, part_range
from tests.support.sweeps import FEWER_EXAMPLES

GIB = 1024**3


@FEWER_EXAMPLES
@given(st.integers(1, 100 * GIB))
def test_parts_cover_the_whole_file_in_order(size: int) -> None:
    ranges = [part_range(size, part) for part in range(count_parts(size))]
    assert [start for start, _ in ranges] == [0, *(stop for _, stop in ranges[:-1])]
    assert ranges[-1][1] == size
    assert all(start < stop for start, stop in ranges)


def test_a_large_file_has_few_parts() -> None:
    assert count_parts(GIB) == 64
    assert count_parts(20 * GIB) == 1280


@FEWER_EXAMPLES
@given(st.lists(st.booleans(), min_size=1, max_size=300))
def test_available_parts_are_packed_into_bits(parts: list[bool]) -> None:
    stock = pack_parts(parts)
    assert [has_part(stock, part) for part in range(len(parts))] == parts
