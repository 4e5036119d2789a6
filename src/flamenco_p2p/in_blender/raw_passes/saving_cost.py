"""Decide whether raw passes are worth saving, and when that may interrupt the open animation."""

from __future__ import annotations

from collections import deque

from ..costs import REMEMBERED_PASSES, Costs

_MOST_SHARE = 0.02  # of a steady frame's time
_SHARE_TO_RESUME = 0.01  # without this gap, noise would decide
_SHARE_OF_STALL = 0.1  # up to this, the first frames may only have met a busy disk


class SavingCost:
    """The account of one Blender for one file. The first frames find out the cost.

    `is_worth`: passes are kept. `goes_on`: Blender writes them. An open animation cannot change
    that, so it lags behind unless the difference costs more than an interruption.
    """

    def __init__(self, costs: Costs) -> None:
        self._costs = costs
        self.is_worth = self.goes_on = True
        self._regret_s = 0.0
        self._last_regrets_s: deque[float] = deque(maxlen=REMEMBERED_PASSES)

    def add_kept(self, seconds: float) -> None:
        """Note how long it has taken to write and keep the passes of a frame."""
        costs_s = self._costs.passes_s
        costs_s.append(seconds)
        share = _MOST_SHARE if len(costs_s) == REMEMBERED_PASSES else _SHARE_OF_STALL
        self.is_worth = min(costs_s) < share * self._costs.frame_s
        self._add_regret(seconds)

    def add_not_kept(self, writing_s: float) -> None:
        """Note a frame whose passes were deleted, or not written."""
        costs = self._costs
        if costs.passes_s and min(costs.passes_s) < _SHARE_TO_RESUME * costs.steady_s:
            self.is_worth = True
        self._add_regret(writing_s if self.goes_on else _SHARE_TO_RESUME * costs.steady_s)

    def note_closed_animation(self) -> None:
        """Catch up, as that is free now."""
        self.goes_on, self._regret_s = self.is_worth, 0.0
        self._last_regrets_s.clear()

    def _add_regret(self, seconds: float) -> None:
        last_s = self._last_regrets_s
        self._regret_s += seconds
        last_s.append(seconds)
        ahead_s = min(last_s) * self._costs.renders_ahead if len(last_s) == last_s.maxlen else 0.0
        if self.goes_on == self.is_worth or self._regret_s + ahead_s >= self._costs.interruption_s:
            self.note_closed_animation()
