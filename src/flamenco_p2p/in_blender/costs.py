"""The one record of what things cost this Blender in its present job.

Whatever would interrupt the open animation decides from it, and so do the node and the farm's plan.
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field

from ..common.protocol.frames import CostFacts

REMEMBERED_PASSES = 3
_LEAST_FRAME_SHARE = 0.1  # of a frame that has prepared the set, which is only estimated


@dataclass
class Costs:
    """Seconds; 0 is unknown.

    A frame is *steady* if the open animation has gone on to it. One that had to prepare the set
    anew, or to evaluate earlier frames, says nothing about those after it.
    """

    evaluating_s: float = 0.0  # the whole set
    keeps_set: bool = False  # the engine evaluates it once for each call, not for each frame
    before_samples_s: float = 0.0  # how long Cycles has prepared the last frame
    sampling_s: float = 0.0  # how long it has computed that frame's samples
    kept_scene_s: float = 0.0  # preparing again the scene that the farm keeps; 0: it keeps none
    reading_s: float = 0.0  # what a first key takes after that evaluation
    key_s: float = 0.0  # each further one
    passes_s: deque[float] = field(default_factory=lambda: deque(maxlen=REMEMBERED_PASSES))
    left_out_s: float = 0.0  # each frame that a jump forward has to evaluate
    restart_s: float = 0.0  # a jump forward that needs a new call
    reused_s: float = 0.0  # a copy, or a frame from raw passes
    steady_s: float = 0.0  # the mean in the last request that had such frames
    renders_ahead: float = 0.0  # frames, if it goes on to get the same part of the job
    _steady_frames: int = 0  # in the present request
    _first_s: float = 0.0
    _prepared_s: float = 0.0  # the last frame that was not steady

    def begin_request(self) -> None:
        self._steady_frames = 0

    def add_frame(self, seconds: float, *, is_steady: bool) -> None:
        """Add a frame that the engine has rendered."""
        if is_steady:
            self._steady_frames += 1
            self.steady_s += (seconds - self.steady_s) / self._steady_frames
        else:
            self._prepared_s = seconds
            self._first_s = self._first_s or seconds

    @property
    def preparing_s(self) -> float:
        """What the first frame after an interruption takes in addition."""
        return self.evaluating_s if self.keeps_set else self.kept_scene_s

    @property
    def frame_s(self) -> float:
        """A steady frame, or an estimate until there has been one."""
        least_s = _LEAST_FRAME_SHARE * self._prepared_s
        return self.steady_s or max(self._prepared_s - self.preparing_s, least_s)

    @property
    def waiting_share(self) -> float:
        """The part of a frame in which Cycles prepares or saves, and its device waits."""
        if not (self.sampling_s and self.frame_s):  # A frame that was not saved has no `frame_s`.
            return 0.0
        return max(0.0, 1 - self.sampling_s / self.frame_s)

    @property
    def interruption_s(self) -> float:
        """The end of an animation evaluates the set for the viewport, and engines forget theirs."""
        return self.evaluating_s + self.preparing_s

    @property
    def first_key_s(self) -> float:
        """What a key pass takes besides its frames."""
        return self.evaluating_s + self.reading_s

    def facts(self) -> CostFacts:
        return CostFacts(
            frame_s=self.steady_s,
            starting_s=max(0.0, self._first_s - self.frame_s),
            interruption_s=self.interruption_s - self.kept_scene_s,  # that outlasts a jump back
            left_out_s=self.left_out_s,
            restart_s=self.restart_s,
            reused_s=self.reused_s,
        )
