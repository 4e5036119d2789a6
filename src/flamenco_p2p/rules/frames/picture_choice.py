"""Decide which of two pictures of the same frame is right, after two machines have rendered it.

A machine that makes garbage may still make the same garbage each time. So a picture does not only
have to fit its neighbours, but best those that neither of the two machines has made.
"""

from __future__ import annotations

from collections.abc import Sequence
from enum import Enum
from typing import Final, NamedTuple

from flamenco_p2p.rules.frames.frame_faults import FrameLook, band_differences, find_fault, is_black

_NOISE: Final = 3.0  # of 255: graphics cards and processors differ by less
_FEW: Final = 0.0001  # of all pixels: a scene itself may have some that are no numbers


class Choice(Enum):
    """Which picture is right."""

    SAME = "same"
    FIRST = "first"
    SECOND = "second"
    UNKNOWN = "unknown"


class Neighbours(NamedTuple):
    """Up to two frames before and after, the nearest first."""

    earlier: Sequence[FrameLook]
    later: Sequence[FrameLook]

    def fit(self, look: FrameLook) -> bool | None:
        """Return whether a picture fits between them; None if they are missing."""
        if not self.earlier or not self.later:
            return None
        return not find_fault(look, *self)


def choose_picture(
    first: FrameLook,
    second: FrameLook,
    *,
    by_others: Neighbours,
    by_first: Neighbours,
    by_second: Neighbours,
) -> Choice:
    """Return which picture of a frame is right.

    `by_others`: neighbours from other machines than the two; the others: from the same machine.
    """
    if abs(first.invalid - second.invalid) > _FEW:
        return Choice.FIRST if first.invalid < second.invalid else Choice.SECOND
    if first.size == second.size and max(band_differences(first, second)) < _NOISE:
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
