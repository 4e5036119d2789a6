"""Make the keys of a job's frames between its renders, as far as `key_budget` allows."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Any

from ..console import print_lines
from ..keys.key_pass import make_keys
from ..keys.obstacles import check_handlers
from ..protocol import lines
from .equal_frames import EqualFrames
from .key_budget import FIRST_FRAMES, KeyBudget, KeyPass, PassCost
from .pass_cost import WorkClock
from .resting_frames import first_resting_frame


class KeySearch:
    """Adds keys to `equal`. `cost`: returns that of a pass, once a frame is rendered."""

    def __init__(self, scene: Any, equal: EqualFrames, cost: Callable[[], PassCost]) -> None:
        """Raises `NoKeys` where that is known without interrupting the animation."""
        check_handlers()
        self.budget = KeyBudget(len(equal.frames))
        self._scene = scene
        self._equal = equal
        self._cost = cost
        self._resting_frame = first_resting_frame(equal.frames)

    def is_due(self, frame: int) -> bool:
        """Return whether a pass should follow a rendered frame."""
        return self._next_pass(frame, self._cost()) is not None

    def run(self, frame: int, most_s: float, *, can_copy: bool) -> None:
        """Run the passes that are due, outside any render call. Raises `NoKeys`."""
        equal, cost = self._equal, self._cost()
        end_s = time.monotonic() + cost.start_s + most_s
        while due := self._next_pass(frame, cost):
            if (left_s := end_s - time.monotonic()) < cost.start_s:
                break
            clock, held = WorkClock(), equal.held
            frames = self._frames_after(frame, due.frames)
            keys = make_keys(self._scene, frames, min(due.limit_s, left_s))
            reasons = [one.numbered_by for one in keys.values()]
            if not equal.keys and all(reasons):
                print_lines(f"{lines.NO_HOLDS}{reasons[0]} may change each frame.")
            equal.add(keys)
            found = equal.held - held if can_copy else 0
            self.budget.add_pass(cost, clock.seconds(), keyed=len(keys), held=found)
            cost = cost._replace(interruption_s=0.0)

    def _next_pass(self, frame: int, cost: PassCost) -> KeyPass | None:
        return self.budget.next_pass(
            cost, has_key=frame in self._equal.keys, seems_held=self._resting_frame is not None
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
