"""Decide which held frames one Blender checks, and compare their miniatures."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from ...common.check import budget
from ...common.check.tolerance import Picture, look_alike
from ..check.animated_values import AnimatedValues, Channel
from ..console import print_lines
from ..costs import Costs
from ..devices.device_choice import uses_card

_FEWEST_AHEAD = 12  # held frames get miniatures at once; more with each copy
_MOST_AHEAD = 100
_LEAST_MINIATURE_S = 0.2  # until one was timed


class HoldCheck:
    """The account of one Blender for one job."""

    def __init__(self, scene: Any, costs: Costs) -> None:
        self.animated = AnimatedValues()
        self._scene = scene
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

    def find_difference(self, sources: Mapping[int, int], limit_s: float) -> int | None:
        """Return a frame whose miniature differs from that of its source, if there is one."""
        from ..check.miniatures import render_miniatures  # most jobs never need it

        pictures: dict[int, Picture] = {}
        began_s = time.perf_counter()
        try:
            frames = sorted({*sources, *sources.values()})
            render_miniatures(self._scene, frames, limit_s, pictures.__setitem__)
        except ValueError:  # full frames are checked all the same
            self._miniature_s = float("inf")
            return None
        seconds = time.perf_counter() - began_s
        self._miniatures_s += seconds + self._costs.interruption_s
        self._miniature_s = seconds / len(pictures)
        is_exact = not uses_card(self._scene)
        pairs = [pair for pair in sources.items() if {*pair} <= pictures.keys()]
        for frame, source in pairs:
            if not look_alike(pictures[source], pictures[frame], is_exact=is_exact):
                return frame
            self._confirmed |= {frame, source}
        print_lines(f"The miniatures of {len(pairs)} held frames equal those of their originals.")
        return None
