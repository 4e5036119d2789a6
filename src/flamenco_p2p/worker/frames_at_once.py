"""Decide how many frames of a job a machine renders at the same time, each in its own Blender.

One Blender often leaves processor cores idle, or lets a graphics card wait for one core. Several
cards are faster with a frame each than with one frame together. Disks and memory are limits, too,
so each number of Blenders is tried, and kept only if it is faster.
"""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from flamenco_p2p.rules.frames.batches import wanted_size

MOST: Final = 16
MOST_ON_ONE_CARD: Final = 4

_ROUNDS_ALONE: Final = 2
_ROUNDS_TOGETHER: Final = 3
_SHORTEST_MEASUREMENT_S: Final = 2.0
_GAIN: Final = 0.9
"""More Blenders are only kept if the time per frame falls to this fraction, or lower."""

_LEAST_ROOM: Final = 0.2
"""For Cycles, a second Blender is tried if this fraction of one Blender's cores is idle."""

_LEAST_ROOM_ON_CARD: Final = 0.7
"""A further Blender on a graphics card is tried if this fraction of one Blender's cores is idle.

The value is high because, on a machine without a real card, EEVEE fills the cores by itself.
"""

_LEAST_WAITING: Final = 1 / 3
"""Cycles shares a card only if preparing and saving take more than this part of a frame."""

_STARTS_BEFORE_TRIAL: Final = 20
"""More Blenders share a graphics card only after the job has run here for so many start-up times.

A worker does not know how much work is left. If the job ends while a further Blender starts, it
waits for that Blender's first frame, and so loses at most a twentieth of its time.
"""

# An unused graphics card gets a Blender after only so many start-up times: it almost surely helps.
_STARTS_BEFORE_FURTHER_CARD: Final = 3

# Measuring the graphics card's memory begins this long before more Blenders are to be tried.
_WATCH_AHEAD_S: Final = 15.0
_ROOMY_CARD_SHARE: Final = 0.8  # Blenders are added until this share of a card's memory is used.
# A fuller card gets fewer Blenders: NVIDIA's driver for Windows reports no error, but gets slow.
FULL_CARD_SHARE: Final = 0.92


class FrameCost(NamedTuple):
    """The time and the hardware that a frame has used in a Blender that had rendered before."""

    seconds: float
    processor_s: float  # This is the sum over all cores.
    cards: int = 0
    draws: bool = False  # True if EEVEE or Workbench has rendered the frame.
    start_s: float = 0.0  # The first frame of a new Blender takes this much longer.
    card_assists: bool = False  # True if the processor renders, and a card composites or draws.
    waiting_share: float = 0.0  # Cycles spends this share of a frame on preparing and saving.


class _Sample(NamedTuple):
    ended_s: float
    frames: int
    idle_cores: float


class FramesAtOnce:
    """Finds by trial how many Blenders render the present series of frames fastest.

    A series is a set of frames with comparable times: a job, or its test frames with one number of
    samples.
    """

    def __init__(self, cores: int) -> None:
        self._cores = cores
        self.is_in_use = False  # True while a person works at the machine, and needs its card.
        self._begin("")

    def _begin(self, series: str) -> None:
        self._series = series
        self._samples: list[_Sample] = []
        # This has the time per frame for each number of Blenders that has proved worthwhile.
        self._frame_s: dict[int, float] = {}
        self._rendered_s = 0.0
        # This is the peak share of the card's memory in use with the present number of Blenders.
        self._card_share: float | None = None
        self._is_settled = False
        self._count = 1
        self._uses_card = False
        self._cards = 1  # The Blenders are spread among this many cards.
        self._has_tried_cards = False
        self.batch = 1  # Each Blender should get this many frames in one go.
        self.watches_card = False  # While this is True, `add_card_memory` should be called often.

    @property
    def count(self) -> int:
        """How many frames to render at once, each in a Blender of its own."""
        return 1 if self._gives_way else self._count

    @property
    def _gives_way(self) -> bool:
        return self.is_in_use and self._uses_card  # A low process priority has no effect on a card.

    def card_of(self, blender: int) -> int | None:
        """Return the index of the card for the Blender with this index.

        None means that no card is assigned: Blender uses all cards, or else the best one.
        """
        return blender % self._cards if self._cards > 1 else None

    def begin(self, series: str) -> None:
        if series != self._series:
            self._begin(series)

    def time_frames(self, series: str, cost: FrameCost | None) -> None:
        """Set the batch size by the last task's frames. `cost` is None if it was not measured."""
        if series != self._series:
            return
        self.batch = 1 if cost is None else wanted_size(cost.seconds)
        # The task included a start of Blender or a suspension, which would falsify the measurement.
        if cost is None:
            self._samples.clear()

    def add(
        self,
        series: str,
        cost: FrameCost,
        *,
        ended_s: float,
        running: int,
        room_for_more: int,
        idle_cores: float = math.inf,
        frames: int = 1,
    ) -> None:
        """Add a finished task to the measurement, which may change the number of Blenders.

        The first task of each Blender takes longer, and must not be added. `running` counts the
        Blenders at work that are past their first frame, including this one. `room_for_more` is how
        many more such Blenders fit into the memory. `idle_cores` counts the cores that no program
        has used. `frames` is the number of frames in the task's batch.
        """
        if series != self._series:
            return
        self._uses_card = bool(cost.cards) or cost.card_assists
        if self._is_settled:
            return
        self._rendered_s += frames * cost.seconds / running
        if running != self._count or self._gives_way:
            self._samples.clear()
            return
        self._samples.append(_Sample(ended_s, frames, idle_cores))
        if self._has_measured():
            self._judge(cost, room_for_more)

    def add_card_memory(self, used_share: float, blenders: int) -> None:
        """Note which share of the card's memory `blenders` open Blenders use; 0 means unknown."""
        if not self.watches_card:
            return
        if used_share > FULL_CARD_SHARE:
            self.step_back(blenders)
        if self._samples:  # Until a frame has been timed, Blenders may still be loading.
            self._card_share = max(used_share, self._card_share or 0.0)

    def step_back(self, blenders: int) -> None:
        """Use fewer than `blenders` Blenders for the rest of the series, as that was too many."""
        if 1 < blenders <= self._count:
            self._settle(max((kept for kept in self._frame_s if kept < blenders), default=1))

    def _has_measured(self) -> bool:
        """Return whether enough tasks were timed to judge the present number of Blenders.

        The tasks must be a multiple of that number, as Blenders that began together end together.
        """
        rounds, rest = divmod(len(self._samples) - 1, self._count)
        needed = _ROUNDS_ALONE if self._count == 1 else _ROUNDS_TOGETHER
        seconds = self._samples[-1].ended_s - self._samples[0].ended_s
        return rounds >= needed and not rest and seconds >= _SHORTEST_MEASUREMENT_S

    def _judge(self, cost: FrameCost, room_for_more: int) -> None:
        """End a measurement: go back to fewer Blenders, stay, or try more."""
        first, *samples = self._samples
        self._samples = samples[-1:]
        frame_s = (samples[-1].ended_s - first.ended_s) / sum(one.frames for one in samples)
        is_trial = self._count > 1 and self._count not in self._frame_s
        if is_trial and frame_s > _GAIN * self._frame_s[max(self._frame_s)]:
            self._end_trial()
            return
        self._frame_s[self._count] = frame_s
        idle_cores = sorted(one.idle_cores for one in samples)[len(samples) // 2]
        room_in_cores = self._room_in_cores(cost, idle_cores)
        if cost.cards > 1 and room_for_more and not self._has_tried_cards:
            self._try_all_cards(cost, room_for_more)
        elif cost.cards:
            self._try_more_on_card(cost, room_in_cores, room_for_more)
        elif self._count == 1:
            self._try_filling_processor(cost, room_in_cores, room_for_more)
        else:
            self._settle(self._count)

    def _end_trial(self) -> None:
        """Go back to fewer Blenders. If more cards did not help, sharing one is still tried."""
        if self._count == self._cards:
            self._cards = 1
            self._try(1)
        else:
            self.step_back(self._count)

    def _room_in_cores(self, cost: FrameCost, idle_cores: float) -> float:
        """Return how many more such Blenders the idle cores could serve."""
        # Count at least one core: on a busy machine, Blender gets less than it could use.
        used_cores = max(cost.processor_s / max(cost.seconds, 0.001), 1.0)
        return min(self._cores - self._count * used_cores, idle_cores) / used_cores

    def _try_filling_processor(
        self, cost: FrameCost, room_in_cores: float, room_for_more: int
    ) -> None:
        """Try as many Blenders as fill the idle cores, in one step: Cycles gains from each core."""
        wanted = 1 + max(round(room_in_cores), int(room_in_cores >= _LEAST_ROOM))
        count = min(wanted, 1 + room_for_more, MOST)
        if count > 1 and cost.card_assists:
            self.watches_card = True
            if self._card_share is None:
                return  # The card's memory is not known yet; the next measurement tries again.
            count = min(count, _fitting_on_card(self._card_share, 1))
        if count <= 1:
            self._settle(1)
        else:
            self._try(count)

    def _try_all_cards(self, cost: FrameCost, room_for_more: int) -> None:
        count = min(cost.cards, 1 + room_for_more, MOST)
        if self._rendered_s >= _STARTS_BEFORE_FURTHER_CARD * cost.start_s:
            self._cards, self._has_tried_cards = count, True
            self._try(count)

    def _try_more_on_card(self, cost: FrameCost, room_in_cores: float, room_for_more: int) -> None:
        """Try up to twice as many Blenders on each card; only a trial shows if a card is busy."""
        room = min(math.floor(room_in_cores + 1 - _LEAST_ROOM_ON_CARD), room_for_more)
        on_each = self._count // self._cards
        may_wait = cost.draws or cost.waiting_share > _LEAST_WAITING
        more = min(min(room, MOST - self._count) // self._cards, on_each) if may_wait else 0
        wait_s = _STARTS_BEFORE_TRIAL * cost.start_s - self._rendered_s
        self.watches_card = on_each > 1 or (more > 0 and wait_s < _WATCH_AHEAD_S)
        if more <= 0 or wait_s > 0 or self._card_share is None:
            return  # It is too early or there is no room; the next measurement decides again.
        count = self._cards * min(on_each + more, _fitting_on_card(self._card_share, on_each))
        if count > self._count:
            self._try(count)
        else:
            self._settle(self._count)

    def _try(self, count: int) -> None:
        self._count, self._card_share = count, None
        self._samples.clear()

    def _settle(self, count: int) -> None:
        self._count, self._is_settled = count, True
        self._cards = min(self._cards, count)
        self.watches_card &= count > self._cards


def _fitting_on_card(used_share: float, blenders: int) -> int:
    """Return how many Blenders fit on a card of whose memory `blenders` of them use `used_share`.

    Windows does not tell what each program uses, so the memory of other programs is included.
    """
    if not used_share:
        return MOST_ON_ONE_CARD
    return min(int(blenders * _ROOMY_CARD_SHARE / used_share), MOST_ON_ONE_CARD)
