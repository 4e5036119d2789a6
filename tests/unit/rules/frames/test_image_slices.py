"""Machines get ranges of an image by what they have managed, and finish together."""

import heapq
import json

import pytest

from flamenco_p2p.rules.frames.image_slices import (
    add_range,
    following_slices,
    patience_s,
    range_size,
)

SLICES, ALONE_S, EACH_RANGE_S = 64, 60.0, 0.2


def commands(first: int, name: str = "1", end: int | None = None) -> bytes:
    image = {"name": name, "frame": 1, "slices": [first, first + 1 if end is None else end, SLICES]}
    return json.dumps([{"name": "blender-render", "parameters": {"image": image}}]).encode()


def simulate(
    speeds: list[float], loading_s: float, each_s: float = EACH_RANGE_S
) -> tuple[float, list[int]]:
    """Return when machines of these speeds have rendered an image, and the sizes of its ranges."""
    paces, waiting, sizes, now_s = {}, SLICES, [], 0.0
    busy = [(0.0, machine, 0, 0.0) for machine in range(len(speeds))]
    while busy:
        now_s, machine, size, took_s = heapq.heappop(busy)
        if size:
            paces[machine] = add_range(paces.get(machine), size, took_s)
        own, others = paces.get(machine), [paces.get(one[1]) for one in busy]
        if waiting and not patience_s(own, [*filter(None, others)], left=waiting):
            begun = sum(
                paces[other].left_of(slices, now_s - end_s + lasts_s)
                for end_s, other, slices, lasts_s in busy
                if other in paces
            )
            sizes.append(size := range_size(own, others, waiting=waiting, begun=begun))
            waiting -= size
            took_s = (size * (ALONE_S - loading_s) / SLICES + each_s) / speeds[machine]
            took_s += 0 if own else loading_s / speeds[machine]
            heapq.heappush(busy, (now_s + took_s, machine, size, took_s))
    assert sum(sizes) == SLICES
    return now_s, sizes


@pytest.mark.parametrize("loading", [0.02, 0.15, 0.28])
@pytest.mark.parametrize("machines", [2, 4])
def test_equal_machines_are_almost_as_fast_as_loading_allows(machines: int, loading: float) -> None:
    took_s, sizes = simulate([1] * machines, loading * ALONE_S)
    ideal_s = ALONE_S * (1 + (machines - 1) * loading) / machines
    assert ideal_s <= took_s < 1.1 * ideal_s
    assert len(sizes) <= 5 * machines
    assert sizes[-1] < max(sizes)


def test_the_margins_of_rows_leave_two_machines_at_six_tenths_of_one() -> None:
    margins_s = ALONE_S * 16 / 1080
    assert simulate([1, 1], 1, EACH_RANGE_S + margins_s)[0] < 0.6 * ALONE_S


def test_a_machine_that_is_ten_times_slower_hardly_holds_up_the_end() -> None:
    assert simulate([1, 1, 0.1], 1)[0] < 1.03 * simulate([1, 1], 1)[0]


def test_a_machine_that_would_still_be_loading_at_the_end_is_not_asked() -> None:
    busy = add_range(add_range(None, 1, seconds=21), 4, seconds=4)
    assert patience_s(None, [busy], left=10) == 10
    assert not patience_s(None, [busy], left=30)


def test_only_neighbours_in_one_image_make_a_range() -> None:
    assert following_slices(commands(3), map(commands, (4, 5, 7))) == [4, 5]
    assert not following_slices(commands(3), [commands(4, name="2")])
    assert not following_slices(commands(0, end=0), [commands(0)])  # the sketch
