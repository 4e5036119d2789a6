"""Make the keys of a job's frames between its renders, as far as `key_budget` allows.

A key pass makes Cycles free its Persistent Data, without which later frames may look different. So
such a scene gets its keys before its first frame, or none.
"""

from __future__ import annotations

import time
from typing import Any

from ...common.protocol import lines
from ..check.animated_values import AnimatedValues
from ..console import print_lines
from ..costs import Costs
from ..keys.key_pass import make_keys
from ..keys.obstacles import check_handlers
from ..rendering.set_timer import WorkClock
from ..scene import compositor
from .equal_frames import EqualFrames
from .key_budget import FIRST_FRAMES, KeyBudget, KeyPass
from .resting_frames import first_resting_frame, stepped_share

_NOTHING_RESTS = "with Persistent Data, holds are only found where all keyframes rest."
_LOOKED_AT = 4  # frames; with motion blur, the first ones of a hold differ


class KeySearch:
    """Adds to `equal` and `animated`."""

    def __init__(
        self, scene: Any, equal: EqualFrames, animated: AnimatedValues, costs: Costs
    ) -> None:
        """Raises `NoKeys` where that is known without interrupting the animation."""
        check_handlers()
        self._scene = scene
        self._equal = equal
        self._animated = animated
        self._costs = costs
        self._resting_frame = first_resting_frame(equal.frames)
        may_step = self._resting_frame is not None and not scene.render.use_motion_blur
        self.budget = KeyBudget(
            len(equal.frames), costs, stepped_share(equal.frames) if may_step else 0.0
        )
        self.keeps_data = _keeps_data(scene)  # by the artist's choice; the farm's own gives way
        if self._resting_frame is None and self.keeps_data:
            print_lines(f"{lines.NO_HOLDS}{_NOTHING_RESTS}")

    def is_due(self, frame: int) -> bool:
        """Return whether a pass should follow a rendered frame."""
        if self.keeps_data:
            return False
        return self._next_pass(frame, interrupts=True) is not None

    @property
    def is_due_at_start(self) -> bool:
        """Whether `run_at_start` should come before the first frame of the open file."""
        return self._resting_frame is not None and self.keeps_data

    def run_at_start(self, frame: int, most_s: float) -> None:
        """Look for a hold where keyframes rest, and go on if there is one. Raises `NoKeys`."""
        end_s = time.monotonic() + most_s
        self._add_keys(self._equal.without_key(self._resting_frame or 0, _LOOKED_AT), most_s)
        others = self._equal.without_key(frame, len(self._equal.frames))
        if self._equal.held and others and (left_s := end_s - time.monotonic()) > 0:
            self._add_keys(others, left_s)

    def run(self, frame: int, most_s: float, *, can_copy: bool) -> None:
        """Run the passes that are due, outside any render call. Raises `NoKeys`."""
        equal, interrupts = self._equal, True
        end_s = time.monotonic() + self._costs.first_key_s + most_s
        while due := self._next_pass(frame, interrupts=interrupts):
            if (left_s := end_s - time.monotonic()) < self._costs.first_key_s:
                break
            clock, held = WorkClock(), equal.held
            frames = self._frames_after(frame, due.frames)
            keyed = self._add_keys(frames, min(due.limit_s, left_s))
            found = equal.held - held if can_copy else 0
            self.budget.add_pass(clock.seconds(), interrupts=interrupts, keyed=keyed, held=found)
            interrupts = False

    def _add_keys(self, frames: list[int], limit_s: float) -> int:
        """Run one pass; return how many frames have got a key."""
        keys = make_keys(self._scene, frames, limit_s, animated=self._animated)
        reasons = [one.numbered_by for one in keys.values()]
        if not self._equal.keys and all(reasons):
            print_lines(f"{lines.NO_HOLDS}{reasons[0]} may change each frame.")
        self._equal.add(keys)
        return len(keys)

    def _next_pass(self, frame: int, *, interrupts: bool) -> KeyPass | None:
        return self.budget.next_pass(
            interrupts=interrupts,
            has_key=frame in self._equal.keys,
            seems_held=self._resting_frame is not None,
        )

    def _frames_after(self, frame: int, most: int) -> list[int]:
        """Return the frames for a pass. The first ones look where holds are likely."""
        frames = self._equal.without_key(frame, most)
        resting = self._resting_frame
        has_looked = len(self._equal.keys) >= FIRST_FRAMES
        if has_looked or resting is None or resting in frames[: FIRST_FRAMES // 2]:
            return frames
        likely = self._equal.without_key(resting, most)
        return list(dict.fromkeys([frames[0], *likely]))[:most]


def _keeps_data(scene: Any) -> bool:
    """Return whether Cycles keeps what it has prepared for a frame, in any scene of the picture."""
    renders = (one.render for one in compositor.composed_scenes(scene))
    return any(render.engine == "CYCLES" and render.use_persistent_data for render in renders)
