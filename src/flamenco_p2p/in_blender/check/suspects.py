"""Choose the frames in which a kept scene would show that it is out of date."""

from __future__ import annotations

import math
from collections.abc import Hashable, Iterator, Mapping, Set
from itertools import pairwise
from typing import NamedTuple

_CUT_FACTOR = 4  # a camera that moves this many times faster than in the frames around has jumped
_FRAMES_AROUND = 3  # so a camera on twos or threes has no cuts


class Seen(NamedTuple):
    """A frame's camera, with the numbers of its place and rotation.

    `changes`: the animated values that differ from those of the frame that has prepared the scene.
    """

    camera: str
    view: tuple[float, ...]
    changes: Set[Hashable] = frozenset()


def suspects(frames: Mapping[int, Seen], prepared: int) -> list[int]:
    """Return frames that show each stretch between cuts, and each change within that stretch.

    Most errors grow with the distance from the `prepared` frame. But a flash is over by then.
    """
    chosen = []
    for stretch in _stretches(frames):
        farthest = max(stretch, key=lambda frame: abs(frame - prepared))
        chosen.append(farthest)
        shown = {*frames[farthest].changes}
        for frame in stretch:
            while unshown := frames[frame].changes - shown:
                changed = [one for one in stretch if unshown & frames[one].changes]
                chosen.append(middle := changed[len(changed) // 2])
                shown |= frames[middle].changes
    return sorted(chosen)


def _stretches(frames: Mapping[int, Seen]) -> Iterator[list[int]]:
    ordered = sorted(frames)
    speeds = [math.dist(frames[a].view, frames[b].view) / (b - a) for a, b in pairwise(ordered)]
    start = 0
    for at, (before, after) in enumerate(pairwise(ordered)):
        around = *speeds[max(0, at - _FRAMES_AROUND) : at], *speeds[at + 1 :][:_FRAMES_AROUND]
        has_jumped = speeds[at] > _CUT_FACTOR * max(around, default=math.inf)
        if has_jumped or frames[before].camera != frames[after].camera:
            yield ordered[start : at + 1]
            start = at + 1
    if ordered:
        yield ordered[start:]
