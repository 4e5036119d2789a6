"""Decide when a Blender may make the keys of further frames, and of how many.

Keys are paid for by a small share of the render time that a Blender can expect, and by a part of
what copies have saved. Each counts for itself, so the shares hold on any number of machines.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import NamedTuple

from ..costs import Costs

FIRST_FRAMES = 12

_ALLOWANCE_S = 0.3  # with this, a light scene finds its holds at once
_SHARE_OF_RENDERS = 0.01
_SHARE_OF_SAVINGS = 0.5
# The first frames of a job that seems held may take the greater one of these.
_LIKELY_ALLOWANCE_S = 1.5
_LIKELY_SHARE_OF_JOB = 0.03
# Where keyframes move in steps, they may take this share of what the copies would save.
_SHARE_OF_STEPS = 0.3
_MOST_COPIES_AHEAD = 8  # so many count before they are made; other machines may get the rest
_LEAST_KEY_SHARE = 0.1  # of a pass's time, as the time of its start is only an estimate


class KeyPass(NamedTuple):
    """The most frames and time that a pass may take."""

    frames: int
    limit_s: float


@dataclass
class KeyBudget:
    """The account of one Blender for one job. `frames`: how many the job has.

    `stepped_share`: of its frames, which repeat a pose by the keyframes.
    """

    frames: int
    costs: Costs
    stepped_share: float = 0.0
    _renders: int = 0
    _balance_s: float = _ALLOWANCE_S
    _first_frames_s: float = 0.0  # what the first keys have cost
    _keyed: int = 0
    _held: int = 0

    def add_render(self, earlier: int) -> None:
        """Note a rendered frame, before which the job has some `earlier` ones."""
        self._renders += 1
        own_share = min(1.0, self._renders / (earlier + 1))
        self.costs.renders_ahead = own_share * (self.frames - earlier - 1)
        self._balance_s += _SHARE_OF_RENDERS * self.costs.frame_s

    def add_copy(self, saved_s: float) -> None:
        self._balance_s += _SHARE_OF_SAVINGS * saved_s

    def add_pass(self, seconds: float, *, interrupts: bool, keyed: int, held: int) -> None:
        """Pay for a pass. `held`: how many of its `keyed` frames can be copies."""
        costs = self.costs
        self._balance_s -= (paid_s := seconds + interrupts * costs.interruption_s)
        if self._keyed < FIRST_FRAMES:
            self._first_frames_s += paid_s
        costs.key_s = max(seconds - costs.first_key_s, _LEAST_KEY_SHARE * seconds, 1e-6) / keyed
        self._keyed += keyed
        self._held += held

    def next_pass(self, *, interrupts: bool, has_key: bool, seems_held: bool) -> KeyPass | None:
        """Return the pass that is due after a render, if any.

        `has_key`: the rendered frame has one. `seems_held`: the job probably has holds.
        """
        costs, left = self.costs, self.frames - self._keyed
        limit_s = self._available_s(seems_held=seems_held) - interrupts * costs.interruption_s
        if left < 1 or limit_s <= costs.first_key_s:
            return None
        if self._keyed < FIRST_FRAMES:
            # A hold shows only in two keys, and each may take as long as the start.
            is_enough = limit_s >= 2 * costs.first_key_s + self._keyed * costs.key_s
            # A heavy set is evaluated once for all keys, so they may take as long again.
            frames = max(FIRST_FRAMES, int(costs.evaluating_s / (costs.reading_s or math.inf)))
            return KeyPass(min(left, frames), limit_s) if is_enough else None
        # A pass doubles the keys, so that few are needed, unless copies are lost meanwhile.
        fewest = FIRST_FRAMES if self._held and not has_key else self._keyed
        frames = min(left, int((limit_s - costs.first_key_s) / costs.key_s))
        return KeyPass(frames, limit_s) if frames >= min(left, fewest) else None

    def _available_s(self, *, seems_held: bool) -> float:
        available_s, frame_s = self._balance_s, self.costs.frame_s
        if self._held:
            available_s += _SHARE_OF_SAVINGS * min(self._held, _MOST_COPIES_AHEAD) * frame_s
        else:  # a loop must be found early to be of use
            available_s += _SHARE_OF_RENDERS * self.costs.renders_ahead * self.costs.steady_s
        if self._keyed >= FIRST_FRAMES:  # the first keys are free if they have found holds
            return available_s + (self._first_frames_s if self._held else 0.0)
        # The first render says little about the job, as it also compiles shaders.
        job_s = self.frames * frame_s if self._renders > 1 else 0.0
        likely_s = max(_LIKELY_ALLOWANCE_S, _LIKELY_SHARE_OF_JOB * job_s) if seems_held else 0.0
        steps_s = self.stepped_share * self.costs.renders_ahead * self.costs.steady_s
        return max(available_s, max(likely_s, _SHARE_OF_STEPS * steps_s) - self._first_frames_s)
