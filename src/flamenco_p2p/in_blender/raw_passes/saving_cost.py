"""Decide whether raw passes are worth saving, by what they have cost in the last frames."""

from __future__ import annotations

from collections import deque

_MOST_SHARE = 0.02  # of a frame's time
_SHARE_TO_RESUME = 0.01  # each change interrupts the animation, so it must not come back soon
_SHARE_OF_STALL = 0.1  # up to this, the first frames may only have met a busy disk
_REMEMBERED = 3


class SavingCost:
    """The account of one Blender for one file. The first frames find out the cost."""

    def __init__(self) -> None:
        self.goes_on = True
        self._costs_s: deque[float] = deque(maxlen=_REMEMBERED)

    def add_saved(self, frame_s: float, cost_s: float) -> None:
        self._costs_s.append(cost_s)
        usual_s, is_known = min(self._costs_s), len(self._costs_s) == _REMEMBERED
        self.goes_on = usual_s < frame_s * (_MOST_SHARE if is_known else _SHARE_OF_STALL)

    def add_unsaved(self, frame_s: float) -> None:
        if self._costs_s and min(self._costs_s) < frame_s * _SHARE_TO_RESUME:
            self.goes_on = True
