"""Find the times at which two F-curves may have different values, without evaluating them."""

import math
from bisect import bisect_left
from collections.abc import Iterator
from itertools import pairwise
from typing import Final

from flamenco_p2p.rules.changes.inventories import KEY, Curve

Span = tuple[float, float]  # A span of time is an open interval: it excludes both ends.
ALWAYS: Final[Span] = (-math.inf, math.inf)
_CONSTANT, _LINEAR, _BEZIER = range(3)
# Blender treats a time that is very near to a keyframe as that keyframe. This margin is wider.
_NEAR: Final = 0.01


def constant(value: float) -> Curve:
    return Curve(KEY.pack(*(0, value) * 3, _CONSTANT, 0, 0, 0, 0))


def differing_spans(one: Curve | None, other: Curve | None) -> Iterator[Span]:
    if one == other:
        return
    if not (one and other and one.rest == other.rest and one.is_local and other.is_local):
        yield ALWAYS
        return
    old, new = _Shape(one), _Shape(other)
    if not (old.is_in_order and new.is_in_order):
        yield ALWAYS
        return
    times = sorted({*old.times, *new.times})
    for start, end in pairwise((-math.inf, *times, math.inf)):
        if old.before(end) != new.before(end):
            yield start, end
        if end < math.inf and old.at(end) != new.at(end):
            yield end - _NEAR, end + _NEAR


class _Shape:
    """Describes the parts of an F-curve, so that parts with equal descriptions have equal values.

    A flat part is described by its value. Any other part is described by its keyframes, handles
    and interpolation.
    """

    def __init__(self, curve: Curve) -> None:
        self._keys: list[tuple[float, ...]] = [*KEY.iter_unpack(curve.keys)]
        self._extrapolates = curve.extrapolates
        self.times = [key[2] for key in self._keys]
        self.is_in_order = all(b - a > _NEAR for a, b in pairwise((-math.inf, *self.times)))
        self.is_in_order &= bool(self.times)

    def at(self, time: float) -> object:
        index = bisect_left(self.times, time)
        is_key = self.times[index : index + 1] == [time]
        return self._keys[index][3] if is_key else self.before(time)

    def before(self, time: float) -> object:
        index = bisect_left(self.times, time)
        if index == 0:
            return self._beyond(self._keys[:2], handle=0)
        if index == len(self._keys):
            return self._beyond(self._keys[:-3:-1], handle=4)
        left, right = self._keys[index - 1 : index + 1]
        kind = left[6]
        if kind == _CONSTANT:
            return left[3]
        if kind not in (_LINEAR, _BEZIER):
            return left[2:4], right[2:4], left[6:]
        points = left[2:6] + right[:4] if kind == _BEZIER else left[2:4] + right[2:4]
        return left[3] if len({*points[1::2]}) == 1 else points

    def _beyond(self, keys: list[tuple[float, ...]], handle: int) -> object:
        """Describe the curve outside its keyframes, given the outermost two, the outer first."""
        end = keys[0]
        if not self._extrapolates or end[6] == _CONSTANT:
            return end[3]
        towards = keys[-1][2:4] if end[6] == _LINEAR else end[handle : handle + 2]
        return end[3] if towards[1] == end[3] else (handle, end[2:4], towards)
