"""Decide which held frames one Blender checks, in full or as miniatures."""

from __future__ import annotations

from collections.abc import Iterable

from ...common.check import budget
from ..check.animated_values import AnimatedValues, Channel
from ..costs import Costs

_FEWEST_AHEAD = 12  # held frames get miniatures at once; more with each copy
_MOST_AHEAD = 100
_LEAST_MINIATURE_S = 0.2  # until one was timed


class CheckAccount:
    """The account of one Blender for one job."""

    def __init__(self, costs: Costs) -> None:
        self.animated = AnimatedValues()
        self._costs = costs
        self._copies = 0
        self._checks = 0
        self._has_checked_doubt = False
        self._harmless: set[Channel] = set()  # they have changed in a frame that passed its check
        self._confirmed: set[int] = set()  # by miniatures
        self._miniatures_s = 0.0
        self._miniature_s = _LEAST_MINIATURE_S

    def is_due(self, frame: int, source: int, frame_s: float, *, job_is_checked: bool) -> bool:
        """Return whether a frame is rendered and compared, instead of being copied."""
        spent_share = self._miniatures_s / max(1e-6, self._copies * frame_s)
        most = budget.most_checks(self._copies, spent_share)
        if self._is_doubted(frame, source) and (self._checks < most or not self._has_checked_doubt):
            return True
        return max(self._checks, job_is_checked) < min(most, budget.count_samples(self._copies))

    def add_copy(self) -> None:
        self._copies += 1

    def add_passed(self, frame: int, source: int) -> None:
        """Note that a rendered frame has had the picture of another one."""
        self._checks += 1
        self._has_checked_doubt |= self._is_doubted(frame, source)
        self._harmless |= self.animated.differing(frame, source)

    def _is_doubted(self, frame: int, source: int) -> bool:
        if {frame, source} <= self._confirmed:
            return False
        return bool(self.animated.differing(frame, source) - self._harmless)

    @property
    def frames_ahead(self) -> int:
        """How many held frames get their miniatures together."""
        return min(max(_FEWEST_AHEAD, self._copies), _MOST_AHEAD)

    def may_afford_miniatures(self, frame: int, frame_s: float) -> bool:
        """Return quickly whether `time_for_miniatures_s` can have any time for a frame."""
        is_new = frame not in self._confirmed
        return is_new and self.time_for_miniatures_s(self.frames_ahead, frame_s) > 0

    def time_for_miniatures_s(self, ahead: int, frame_s: float) -> float:
        """Return the time for the miniatures of the next held frames; 0 if it is too short."""
        costs = self._costs
        earned_s = budget.time_for_miniatures_s(self._copies + ahead, frame_s)
        left_s = earned_s - self._miniatures_s - costs.interruption_s - self._miniature_s
        return left_s if left_s > costs.first_key_s + self._miniature_s else 0.0

    def add_miniatures(self, seconds: float, count: int, confirmed: Iterable[int]) -> None:
        """Note the time of some miniatures. If there are none, only full frames are checked."""
        self._miniatures_s += seconds + self._costs.interruption_s
        self._miniature_s = seconds / count if count else float("inf")
        self._confirmed.update(confirmed)
