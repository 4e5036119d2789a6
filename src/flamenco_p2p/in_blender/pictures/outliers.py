"""Tell a real change of a picture from the differences between two devices that have rendered it.

Devices round differently, so a few rays take another path, and their pixels may have any colour.
These outliers are scattered, while the pixels of a real change touch each other.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterator
from itertools import product
from typing import NamedTuple

# Graphics cards add up samples in any order. The limits are relative to white, or a brighter value.
LARGEST_NOISE = 0.02
MEAN_NOISE = 0.0005

_OUTLIER_SHARE = 0.01  # of all pixels, as in Blender's own tests
_WAYS_TO_GROW = 5  # with each further pixel, a cluster has about this many times as many shapes
_LEAST_CHANCE = 0.01


class Picture(NamedTuple):
    """`values`: the channels of each pixel, row by row."""

    width: int
    height: int
    values: array[float]


def differ_only_by_outliers(first: Picture, second: Picture) -> bool:
    """Return whether two pictures are equal but for slight noise and scattered outliers."""
    if first.width != second.width or len(first.values) != len(second.values):
        return False
    area = first.width * first.height
    channels = len(first.values) // area
    outliers: set[tuple[int, int]] = set()
    noise = 0.0
    for at, (a, b) in enumerate(zip(first.values, second.values, strict=True)):
        if a == b:
            continue
        if (difference := abs(a - b) / max(1, abs(a))) <= LARGEST_NOISE:
            noise += difference
            continue
        outliers.add(divmod(at // channels, first.width))
        if len(outliers) > _OUTLIER_SHARE * area:
            return False
    return noise <= MEAN_NOISE * len(first.values) and _are_scattered(outliers, area)


def _are_scattered(outliers: set[tuple[int, int]], area: int) -> bool:
    """Return whether chance explains the largest cluster, given the number of single outliers."""
    sizes = [*_cluster_sizes(outliers)]
    singles, largest = sizes.count(1), max(sizes, default=1)
    expected_clusters = singles * (_WAYS_TO_GROW * singles / area) ** (largest - 1)
    return largest <= 2 or expected_clusters >= _LEAST_CHANCE


def _cluster_sizes(pixels: set[tuple[int, int]]) -> Iterator[int]:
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
