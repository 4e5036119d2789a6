"""Decide from the record of costs whether keeping a scene pays, and when it is checked."""

from __future__ import annotations

from dataclasses import dataclass

from ...common.check import budget
from ..costs import Costs

LEAST_SHARE = 0.1  # of a frame's time that must be saved
LEAST_SAVING_S = 1.0  # in all frames ahead; finding out whether a scene is safe takes time, too
SAVING_PER_COST = 2
_TRIAL_FRAMES = 2


@dataclass
class Account:
    """The account of one Blender for one job.

    `frames`: those that were rendered from the kept scene. `saved_s`: what they have saved.
    """

    costs: Costs
    frames: int = 0
    saved_s: float = 0.0
    _anew_s: float = 0.0  # before the first sample of a frame that is prepared in full
    _frame_s: float = 0.0  # all of that frame

    def may_pay(self, frames_ahead: int) -> bool:
        """Return whether the most that keeping could save is worth its start and its check."""
        costs = self.costs
        most_s = self.saved_s / self.frames if self.frames else costs.before_samples_s
        cost_s = most_s + 2 * costs.evaluating_s
        is_enough = (frames_ahead - 1) * most_s >= max(SAVING_PER_COST * cost_s, LEAST_SAVING_S)
        return is_enough and most_s > LEAST_SHARE * costs.frame_s

    def begin(self) -> None:
        """Note that the next frame prepares the scene that is kept."""
        self._anew_s = self._anew_s or self.costs.before_samples_s

    def add_prepared(self, frame_s: float) -> None:
        """Note the frame with which keeping has begun. Unlike a first one, it loads no kernels."""
        self._anew_s = min(self._anew_s, self.costs.before_samples_s)  # a machine may stall once
        self._frame_s = frame_s
        self.costs.kept_scene_s = self._anew_s

    def add_kept(self) -> float:
        """Note a frame that was rendered from the kept scene; return what it has saved."""
        saved_s = max(0.0, self._anew_s - self.costs.before_samples_s)
        self.frames += 1
        self.saved_s += saved_s
        return saved_s

    @property
    def is_useless(self) -> bool:
        """Whether most of the preparation is for things that change in each frame."""
        least_s = LEAST_SHARE * self._frame_s * self.frames
        return self.frames >= _TRIAL_FRAMES and self.saved_s < least_s


def is_check_due(unchecked: int, frames_ahead: int) -> bool:
    """Return whether a scene is checked before the next frame, which `frames_ahead` includes.

    A check costs about what one frame saves, and a Blender that ends loses its unchecked frames.
    """
    return frames_ahead <= 1 or min(unchecked, frames_ahead) >= budget.FRAMES_PER_CHECK
