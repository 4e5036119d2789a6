"""Decide how many frames of a job a machine renders at the same time.

One Blender often leaves processor cores idle, and several graphics cards render a frame each faster
than one frame together. Whether that is so for a job is tried, because disks and memory limit, too.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from flamenco_p2p.rules.frames.batches import wanted_size

MOST: Final = 16
_FRAMES_ALONE: Final = 3
_ROUNDS_TOGETHER: Final = 3
_GAIN: Final = 0.9
"""Several frames at once must take at most this part of the time that they take one by one."""

_LEAST_ROOM: Final = 0.2
"""A second frame is tried if the idle cores are at least this part of those that a frame uses."""


class FrameCost(NamedTuple):
    """What a frame took of the machine: seconds, seconds of processor cores, and graphics cards."""

    seconds: float
    processor_s: float
    cards: int = 0


class FramesAtOnce:
    """Learns from the frames of the present job.

    `count`: how many to render at once, each in a Blender of its own. `batch`: how many each of
    these should get in one go.
    """

    def __init__(self, cores: int) -> None:
        self._cores = cores
        self._begin("")

    def _begin(self, job: str) -> None:
        self._job = job
        self._ends_s: list[float] = []
        self._alone_s = 0.0  # from frame to frame
        self._has_tried = False
        self._frames = 0  # since the first of `_ends_s`
        self.count = self.batch = 1
        self.uses_one_card_each = False

    def begin(self, job: str) -> None:
        """Start to learn anew if this is another job."""
        if job != self._job:
            self._begin(job)

    def time_frames(self, job: str, cost: FrameCost | None) -> None:
        """Note what the frames of the last task took; None: unknown, as after trouble."""
        if job == self._job:
            self.batch = 1 if cost is None else wanted_size(cost.seconds)

    def add(
        self,
        job: str,
        cost: FrameCost,
        *,
        ended_s: float,
        running: int,
        room_for_more: int,
        idle_cores: float = math.inf,
        frames: int = 1,
    ) -> None:
        """Add a frame of an open Blender; the first one of each takes longer and does not count.

        `running`: the frames that were rendered at the same time, including this one.
        `room_for_more`: how many more such Blenders fit into the machine's memory. `idle_cores`:
        how many cores nothing used, neither this program nor others. `frames`: those of its batch.
        """
        if job != self._job or self._has_tried or running != self.count:
            return
        self._frames = self._frames + frames if self._ends_s else 0
        self._ends_s.append(ended_s)
        tasks = len(self._ends_s) - 1
        from_frame_to_frame_s = (ended_s - self._ends_s[0]) / max(1, self._frames)
        if self.count > 1:
            if tasks >= _ROUNDS_TOGETHER * self.count:
                self._has_tried = True
                if from_frame_to_frame_s > _GAIN * self._alone_s:
                    self.count, self.uses_one_card_each = 1, False
        elif tasks + 1 >= _FRAMES_ALONE:
            self._alone_s = from_frame_to_frame_s
            self._ends_s.clear()
            self.count = min(self._worth_trying(cost, idle_cores), 1 + room_for_more, MOST)
            self.uses_one_card_each = self.count > 1 and cost.cards > 1
            self._has_tried = self.count == 1

    def _worth_trying(self, cost: FrameCost, idle_cores: float) -> int:
        """Return how many frames may fill the machine."""
        if cost.cards:
            return cost.cards
        # At least one: on a busy machine, Blender waits for its turn.
        used_cores = max(cost.processor_s / max(cost.seconds, 0.001), 1.0)
        free_cores = min(self._cores - used_cores, idle_cores)
        more = free_cores / used_cores
        return 1 + max(round(more), int(more >= _LEAST_ROOM))
