"""Tell a real change of a picture from the differences between two renders of the same scene.

Graphics cards add up samples in any order, and may draw a few pixels of a contour or a shadow
differently each time. Two devices also round differently, so some rays take another path. Their
pixels may have any colour, but they are scattered, while those of a real change touch each other.
"""

from __future__ import annotations

import math
from array import array
from collections import defaultdict
from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

# These limits are relative to a picture's own white, or to a brighter value.
_LARGEST_NOISE = 0.02
_MEAN_NOISE = 0.0005  # after the noise within each block has cancelled out
_BLOCK_SIDE = 8
_WHITE_PER_TYPICAL = 4  # as in a picture that is exposed for middle grey
_TYPICAL_RANK = 0.75  # among the values that are not black; lamps in a night are above it
_SAMPLED_VALUES = 20_000

_SCATTERED_SHARE = 0.01  # of all pixels, as in Blender's own tests
_TOUCHING_PIXELS = 48
_TOUCHING_SHARE = 0.001  # this is the limit in small pictures
_WAYS_TO_GROW = 5  # with each further pixel, a cluster has about this many times as many shapes
_LEAST_CHANCE = 0.01

_Pixel = tuple[int, int]


class Picture(NamedTuple):
    """`values`: the channels of each pixel, row by row. `step`: to which a file rounds them."""

    width: int
    height: int
    values: array[float]
    step: float = 0.0


def look_alike(first: Picture, second: Picture, *, is_exact: bool = False) -> bool:
    """Return whether two pictures show the same. `is_exact`: one processor has rendered both."""
    if first.width != second.width or len(first.values) != len(second.values):
        return False
    is_equal = first.values.tobytes() == second.values.tobytes()
    if is_equal or is_exact:
        return is_equal
    area = first.width * first.height
    outliers: set[_Pixel] = set()
    noise: dict[tuple[int, int, int], float] = defaultdict(float)  # by block and channel
    for row, column, channel, difference in _differences(first, second):
        if abs(difference) <= _LARGEST_NOISE:
            noise[row // _BLOCK_SIDE, column // _BLOCK_SIDE, channel] += difference
            continue
        outliers.add((row, column))
        if len(outliers) > _SCATTERED_SHARE * area:
            return False
    is_quiet = sum(map(abs, noise.values())) <= _MEAN_NOISE * len(first.values)
    return is_quiet and _count_touching(outliers, area) <= min(
        _TOUCHING_PIXELS, _TOUCHING_SHARE * area
    )


def _white_of(picture: Picture) -> float:
    """Return the value that is bright in a picture, which a view may brighten to any degree."""
    channels = len(picture.values) // (picture.width * picture.height)
    stride = channels * (len(picture.values) // _SAMPLED_VALUES | 1)
    colours = (picture.values[at::stride] for at in range(min(channels, 3)))  # without alpha
    lit = sorted(size for values in colours for size in map(abs, values) if size > 0)
    typical = lit[int(_TYPICAL_RANK * len(lit))] if lit else 0.0
    return min(1.0, max(_WHITE_PER_TYPICAL * typical, picture.step / _LARGEST_NOISE))


def _differences(first: Picture, second: Picture) -> Iterator[tuple[int, int, int, float]]:
    """Yield the row, the column, the channel and the relative difference of unequal values."""
    length = len(first.values) // first.height
    channels = length // first.width
    white = max(_white_of(first), _white_of(second))
    # A card's noise is in most values, so only rows with more than a trace of it are read.
    trace = white * min(_LARGEST_NOISE, _MEAN_NOISE * math.sqrt(length) / 4)
    for row in range(first.height):
        ours, theirs = (one.values[row * length : (row + 1) * length] for one in (first, second))
        if ours.tobytes() == theirs.tobytes() or math.dist(ours, theirs) <= trace:
            continue
        for at, (a, b) in enumerate(zip(ours, theirs, strict=True)):
            if a != b:
                yield row, at // channels, at % channels, (a - b) / (max(white, abs(a)) or 1)


def _count_touching(outliers: set[_Pixel], area: int) -> int:
    """Return the pixels in clusters that chance does not explain, given the single outliers."""
    sizes = [*_cluster_sizes(outliers)]
    singles = sizes.count(1)

    def is_chance(size: int) -> bool:
        expected_clusters = singles * (_WAYS_TO_GROW * singles / area) ** (size - 1)
        return size <= 2 or expected_clusters >= _LEAST_CHANCE

    return sum(size for size in sizes if not is_chance(size))


def _cluster_sizes(pixels: set[_Pixel]) -> Iterator[int]:
    """Yield the size of each group of pixels that touch, also at their corners."""
    unvisited = set(pixels)
    while unvisited:
        size, pending = 0, [unvisited.pop()]
        while pending:
            row, column = pending.pop()
            around = product(range(row - 1, row + 2), range(column - 1, column + 2))
            neighbours = unvisited.intersection(around)
            unvisited -= neighbours
            pending += neighbours
            size += 1
        yield size
