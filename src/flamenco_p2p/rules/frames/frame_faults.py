"""Notice frames that went wrong on their machine, by comparing them with their neighbours.

A frame is doubtful if it differs from the frames before and after it far more than these differ
from their own neighbours. So cuts, fades and quick motion are not doubtful: there, a frame always
resembles one side. A light that flashes for one frame only adds light.
"""

import math
from collections.abc import Sequence
from functools import lru_cache
from operator import sub
from statistics import fmean
from typing import Final, NamedTuple

from flamenco_p2p.farm.verdicts import Choice

WIDTH: Final = 16
HEIGHT: Final = 9
"""Frames are compared as grids of mean colours, with this many columns and rows."""

# Horizontal bands are compared separately, as only a part of a picture may be bad.
_BANDS: Final = 3
_MIN_DIFFERENCE: Final = 1.5  # Smaller mean differences, on a scale to 255, are never suspicious.
# This is added to the measured motion between frames, so that grain in a still scene is no fault.
_STILLNESS: Final = 0.5
_TIMES_THE_MOTION: Final = 2.0
_TIMES_THE_MOTION_IN_A_BAND: Final = 2.5
_TIMES_A_FADE: Final = 4.0
_BLACK: Final = 8
_DARKER: Final = 6
_WHITE: Final = 230
_SAME_SHAPES: Final = 0.6
_SMOOTH: Final = 0.3

_DEVICE_NOISE: Final = 3.0  # Graphics cards and processors differ by less, on a scale to 255.
_HARMLESS_NAN_SHARE: Final = 0.0001  # A sound scene may itself have up to this share of NaN pixels.

BAD_FRAMES: Final = 2
"""A worker that has made this many bad frames of a job gets no more of its tasks."""
FALSE_ALARMS: Final = 4
"""After this many false alarms, only idle workers render a job's doubtful frames again."""
FALSE_ALARMS_WHILE_IDLE: Final = 20
"""After this many false alarms, no frame is rendered again: the film is meant to look that way."""


class FrameLook(NamedTuple):
    cells: bytes  # These are the mean colours, row by row, with three bytes each.
    size: tuple[int, int] = (0, 0)  # This is the frame's size in pixels, or (0, 0) if unknown.
    invalid: float = 0.0  # This is the share of pixels that are NaN.


def find_fault(
    look: FrameLook,
    earlier: Sequence[FrameLook],
    later: Sequence[FrameLook],
    tolerance: float = 1.0,
) -> str:
    """Return what is wrong with a frame, or "".

    `earlier` and `later` are up to two neighbours on each side, the nearest first. Without
    neighbours on both sides, no fault is found. Pass a greater `tolerance` for distant neighbours.
    """
    if not earlier or not later:
        return ""
    before, after = earlier[0], later[0]
    if look.invalid > before.invalid + after.invalid:
        return "invalid pixels"
    if look.size != before.size == after.size and (0, 0) not in (look.size, before.size):
        return "another size"
    if (
        not _is_unlike(look, earlier, later, tolerance)
        or (_continues(look, earlier) and _continues(look, later))
        or _is_flash(look, before, after)
    ):
        return ""
    return "black" if is_black(look) else "unlike its neighbours"


def is_suddenly_black(look: FrameLook, side: Sequence[FrameLook]) -> bool:
    """Return whether a frame is black although its neighbours do not fade to black.

    `side` has the neighbours on one side of the frame, the nearest first.
    """
    if len(side) < 2 or not is_black(look):
        return False
    step, before = (fmean(band_differences(*pair)) for pair in ((look, side[0]), side))
    return step > _TIMES_A_FADE * (before + _STILLNESS)


def is_black(look: FrameLook) -> bool:
    return max(look.cells) < _BLACK


def _is_unlike(
    look: FrameLook, earlier: Sequence[FrameLook], later: Sequence[FrameLook], tolerance: float
) -> bool:
    """Return whether the frame, or a band of it, differs from the neighbours on both sides."""
    by_side = []
    across = band_differences(earlier[0], later[0])
    for nearest, *next_one in (earlier, later):
        motion = across
        if next_one:  # Take the smaller motion, since one of the neighbours may be spoilt, too.
            motion = list(map(min, across, band_differences(nearest, next_one[0])))
        by_side.append((band_differences(look, nearest), motion))
    (to_before, motion_before), (to_after, motion_after) = by_side

    def ratio(at: slice) -> float:
        before, after = fmean(to_before[at]), fmean(to_after[at])
        if min(before, after) <= _MIN_DIFFERENCE:
            return 0.0
        return min(
            before / (fmean(motion_before[at]) + _STILLNESS),
            after / (fmean(motion_after[at]) + _STILLNESS),
        )

    return ratio(slice(None)) > _TIMES_THE_MOTION * tolerance or any(
        ratio(slice(band, band + 1)) > _TIMES_THE_MOTION_IN_A_BAND * tolerance
        for band in range(_BANDS)
    )


def _continues(look: FrameLook, side: Sequence[FrameLook]) -> bool:
    """Return whether the frame continues the change between its neighbours, as in a fade."""
    if len(side) < 2:
        return False
    nearest, next_one = side
    expected = bytes(
        min(255, max(0, 2 * near - far))
        for near, far in zip(nearest.cells, next_one.cells, strict=True)
    )
    step = fmean(band_differences(look, nearest))
    return fmean(band_differences(look, FrameLook(expected))) < step / 2


@lru_cache(4096)  # Each new frame leads to the same pairs of neighbours being compared again.
def band_differences(one: FrameLook, other: FrameLook) -> list[float]:
    """Return the mean difference of two pictures in each horizontal band."""
    size = len(one.cells) // _BANDS
    return [
        sum(map(abs, map(sub, one.cells[at : at + size], other.cells[at : at + size]))) / size
        for at in range(0, size * _BANDS, size)
    ]


def _is_flash(look: FrameLook, before: FrameLook, after: FrameLook) -> bool:
    """Return whether the frame shows the same as its neighbours, with more light."""
    darkest = [min(pair) for pair in zip(before.cells, after.cells, strict=True)]
    added = [here - there for here, there in zip(look.cells, darkest, strict=True)]
    if sum(more < -_DARKER for more in added) > 0.03 * len(added):
        return False
    greys = _greys(look.cells)
    if fmean(greys) > _WHITE or any(
        _correlation(greys, _greys(one.cells)) > _SAME_SHAPES for one in (before, after)
    ):
        return True
    light = _greys(added)
    down = [abs(one - other) for one, other in zip(light, light[WIDTH:], strict=False)]
    across = [abs(light[at] - light[at - 1]) for at in range(len(light)) if at % WIDTH]
    return (fmean(down) + fmean(across)) / 2 < _SMOOTH * fmean(light)


def _greys(cells: Sequence[int]) -> list[float]:
    return [sum(cells[at : at + 3]) / 3 for at in range(0, len(cells), 3)]


def _correlation(one: Sequence[float], other: Sequence[float]) -> float:
    mean, other_mean = fmean(one), fmean(other)
    pairs = [(a - mean, b - other_mean) for a, b in zip(one, other, strict=True)]
    together = sum(a * b for a, b in pairs)
    return together / math.sqrt(sum(a * a for a, _ in pairs) * sum(b * b for _, b in pairs) + 1)


class Neighbours(NamedTuple):
    """Up to two frames before a frame and two after it, the nearest first."""

    earlier: Sequence[FrameLook]
    later: Sequence[FrameLook]

    def fit(self, look: FrameLook) -> bool | None:
        """Return whether a picture fits between these frames; None if one side has no frame."""
        if not self.earlier or not self.later:
            return None
        return not find_fault(look, *self)


def errors_have_spoilt(with_errors: FrameLook, without: FrameLook) -> bool:
    """Return whether the errors that Blender has reported explain why two pictures differ.

    Neighbouring frames cannot decide this: a scene that lacks its data may stand still, and the
    wrong picture then fits best.
    """
    is_sound = (
        not is_black(without) and without.invalid <= with_errors.invalid + _HARMLESS_NAN_SHARE
    )
    return is_sound and not _are_same(with_errors, without)


def _are_same(one: FrameLook, other: FrameLook) -> bool:
    return one.size == other.size and max(band_differences(one, other)) < _DEVICE_NOISE


def choose_picture(
    first: FrameLook,
    second: FrameLook,
    *,
    by_others: Neighbours,
    by_first: Neighbours,
    by_second: Neighbours,
) -> Choice:
    """Return which picture of a frame is right, after two machines have rendered it.

    A faulty machine may make the same garbage each time. So the neighbours from third machines
    (`by_others`) count most, and then those from the picture's own machine.
    """
    if abs(first.invalid - second.invalid) > _HARMLESS_NAN_SHARE:
        return Choice.FIRST if first.invalid < second.invalid else Choice.SECOND
    if _are_same(first, second):
        return Choice.SAME
    for fits in (
        (by_others.fit(first), by_others.fit(second)),
        (by_first.fit(first), by_second.fit(second)),
        (not is_black(first), not is_black(second)),
        (by_second.fit(first), by_first.fit(second)),
    ):
        if fits in ((True, False), (False, True)):
            return Choice.FIRST if fits[0] else Choice.SECOND
    return Choice.UNKNOWN
