"""Decide how many frames of a job a machine renders at the same time, each in its own Blender.

One Blender leaves the card idle while it prepares, denoises and saves, and leaves most cores idle
while it waits for the card. The first frames show how many Blenders would fill the busier of the
two. Disks, drivers and memory are limits, too, so that number only stays if it is faster.
"""

import math
from collections import defaultdict
from collections.abc import Sequence
from statistics import fmean
from typing import Final, NamedTuple

from flamenco_p2p.farm.devices import CardLoad
from flamenco_p2p.rules.frames.batches import wanted_size

MOST: Final = 16
MOST_ON_UNKNOWN_CARD: Final = 4  # Its driver does not tell how full it is.

_SHORTEST_MEASUREMENT_S: Final = 0.5
_GAIN: Final = 0.9
"""More Blenders are only kept if the time per frame falls to this fraction, or lower."""

_LEAST_ROOM: Final = 0.25
"""A further Blender is tried if this fraction of what one Blender uses is idle."""

_ROOMY_CARD_SHARE: Final = 0.8  # Blenders are added until this share of a card's memory is used.
# A fuller card gets fewer Blenders: NVIDIA's driver for Windows reports no error, but gets slow.
FULL_CARD_SHARE: Final = 0.92
# A low priority has no effect on a card, so this share of its time is left to a person.
_PERSONS_CARD_SHARE: Final = 0.5

# Until the number of Blenders is found, batches are this much shorter. They are measured sooner,
# and leave frames for the Blenders that are still starting.
_TRIAL_BATCH_DIVISOR: Final = 4
_READINGS_PER_FRAME: Final = 8
_SHORTEST_PAUSE_S: Final = 0.25  # Each reading of the cards starts a program.
LONGEST_PAUSE_S: Final = 3.0

_REMEMBERED_SHOTS: Final = 500
_SAME_PACE: Final = 1.5  # A shot whose frames have changed by a larger factor is tried anew.


class FrameCost(NamedTuple):
    """What a steady frame takes, from the record of a Blender's costs."""

    seconds: float
    processor_s: float  # This is the sum over all cores.
    cards: int = 0
    draws: bool = False  # True if EEVEE or Workbench has rendered the frame.
    card_assists: bool = False  # True if the processor renders, and a card composites or draws.
    waiting_share: float = 0.0  # Cycles spends this share of a frame on preparing and saving.
    needs_one_blender: bool = False  # True if each Blender would render the others' frames, too.

    @property
    def uses_card(self) -> bool:
        return bool(self.cards) or self.card_assists


class Room(NamedTuple):
    """What a machine has left: how many more such Blenders fit into its memory, and idle cores."""

    blenders: int
    idle_cores: float = math.inf


class _Learned(NamedTuple):
    alone_s: float
    best: int
    too_many: int


class FramesAtOnce:
    """Finds how many Blenders render the present series of frames fastest.

    A series is a set of frames with comparable times: a job, or its test frames with one number of
    samples. The Blenders are numbered from 0.
    """

    def __init__(self, cores: int) -> None:
        self._cores = cores
        self.is_in_use = False  # True while a person works at the machine, and needs its card.
        self._others_memory: Sequence[float] = ()  # Other programs use this share of each card.
        self._learned: dict[str, _Learned] = {}
        self._reset("", "")

    def _reset(self, series: str, shot: str) -> None:
        self.series, self._shot = series, shot
        self._cost: FrameCost | None = None
        self._is_steady = False
        # This has the machine's time per frame for each number of Blenders that has paid.
        self._frame_s: dict[int, float] = {}
        self._too_many = self._found_too_many = MOST + 1
        self._cards = 1  # The Blenders are spread among this many cards.
        self._has_tried_cards = False
        self._memory_of_each = defaultdict[int, float](float)  # The keys are the cards' indexes.
        self._busy_of_each = 1.0
        self._is_readable = True
        self._try(1)

    def _try(self, count: int) -> None:
        self._count, self._is_settled = count, False
        self._begin_measurement(is_disturbed=True)

    def _begin_measurement(self, *, is_disturbed: bool) -> None:
        self._timed = defaultdict[int, list[tuple[int, FrameCost]]](list)
        self._busy: list[float] = []
        # The present tasks of these Blenders have begun beside another number of Blenders.
        self._overlapping = {*range(MOST if is_disturbed else 0)}

    @property
    def count(self) -> int:
        """How many frames to render at once, each in a Blender of its own."""
        return min(self._count, self._allowed_by_person)

    @property
    def _allowed_by_person(self) -> int:
        if not (self.is_in_use and self._cost and self._cost.uses_card):
            return MOST
        return max(1, int((1 - _PERSONS_CARD_SHARE) / self._busy_of_each))

    @property
    def batch(self) -> int:
        """How many frames a Blender that has rendered before should get in one go."""
        if self._cost is None or not self._is_steady:
            return 1
        return wanted_size(self._cost.seconds * (1 if self._is_settled else _TRIAL_BATCH_DIVISOR))

    @property
    def reading_pause_s(self) -> float | None:
        """After how long `add_reading` should be called again; None if it is not needed."""
        if not (self._cost and self._cost.uses_card and self._is_readable):
            return None
        if self._is_settled:
            return LONGEST_PAUSE_S
        pause_s = self._cost.seconds / _READINGS_PER_FRAME
        return min(max(pause_s, _SHORTEST_PAUSE_S), LONGEST_PAUSE_S)

    def card_of(self, blender: int) -> int | None:
        """Return the index of the card for the Blender with this number.

        None means that no card is assigned: Blender uses all cards, or else the best one.
        """
        return blender % self._cards if self._cards > 1 else None

    def start_delay_s(self, blender: int) -> float:
        """Return how long a further Blender waits before it starts.

        Blenders that start together stay in step: all need the card at once, and then the cores.
        """
        kept = max(self._frame_s, default=1)
        return max(0, blender - kept) * self._frame_s.get(1, 0.0) / self._count

    def begin(self, series: str, shot: str) -> None:
        """Begin another series. `shot` also names its later versions."""
        if self._frame_s:
            self._learned.pop(self._shot, None)
            learned = _Learned(self._frame_s[1], max(self._frame_s), self._found_too_many)
            self._learned[self._shot] = learned
            if len(self._learned) > _REMEMBERED_SHOTS:
                del self._learned[next(iter(self._learned))]
        self._reset(series, shot)

    def add_unsteady(self, estimate: FrameCost | None) -> None:
        """Note a task that says nothing about later ones, as Blender has started or has paused."""
        self._cost = self._cost or estimate
        self._is_steady &= self._count > 1
        self._begin_measurement(is_disturbed=self._count > 1)

    def add(self, blender: int, cost: FrameCost, frames: int, *, warm: int, room: Room) -> None:
        """Add a task of steady frames to the measurement, which may change the number of Blenders.

        `warm` counts the Blenders at work that are past their first frame, including this one.
        """
        self._cost, self._is_steady = cost, True
        if warm != self._count:
            self._is_settled |= warm == self.count
            self._begin_measurement(is_disturbed=True)
        elif blender in self._overlapping:
            self._overlapping.remove(blender)
        else:
            self._timed[blender].append((frames, cost))
            if self._has_measured(cost):
                self._judge(cost, room)

    def add_idle_reading(self, cards: Sequence[CardLoad]) -> None:
        """Note the state of the cards while none of these Blenders uses them."""
        self._others_memory = [card.memory for card in cards]

    def add_reading(self, cards: Sequence[CardLoad], blenders: int) -> None:
        """Note the state of the cards that tell it, while `blenders` Blenders are open."""
        self._is_readable = bool(cards)
        if not (cards and blenders):
            return
        self._busy.append(max(card.busy for card in cards))
        for at, card in enumerate(cards):
            own = card.memory - self._others_on(at)
            self._memory_of_each[at] = max(self._memory_of_each[at], own / blenders)
            if own > 0 and card.memory > FULL_CARD_SHARE:
                self.step_back(blenders)

    def _others_on(self, card: int) -> float:
        return self._others_memory[card] if card < len(self._others_memory) else 0.0

    def step_back(self, blenders: int) -> None:
        """Use at most half as many Blenders for the rest of the series, as they did not fit."""
        if 1 < blenders <= self._count:
            count = blenders // 2
            self._note_too_many(count + 1)
            self._cards = min(self._cards, count)
            self._try(count)

    def _note_too_many(self, count: int) -> None:
        self._too_many = self._found_too_many = count
        self._frame_s = {one: seconds for one, seconds in self._frame_s.items() if one < count}

    def _has_measured(self, cost: FrameCost) -> bool:
        if cost.uses_card and self._is_readable and not self._busy:
            return False
        return all(
            _total_s(self._timed[one]) >= _SHORTEST_MEASUREMENT_S for one in range(self._count)
        )

    def _judge(self, cost: FrameCost, room: Room) -> None:
        """End a measurement: go back to fewer Blenders, stay, or try more."""
        count, tasks = self._count, self._timed.values()
        frame_s = 1 / sum(sum(frames for frames, _ in some) / _total_s(some) for some in tasks)
        best = max(self._frame_s, default=count)
        if count > best and frame_s > _GAIN * self._frame_s[best]:
            self._end_trial(best)
            return
        if count == 1:
            self._busy_of_each = max(fmean(self._busy), 1 / MOST) if self._busy else 1.0
        wanted = self._recall(frame_s) or self._filling_count(cost, room.idle_cores)
        self._frame_s[count] = frame_s
        if cost.needs_one_blender:
            more = count
        elif cost.cards > 1 and room.blenders and not (self._has_tried_cards or self.is_in_use):
            more = self._cards = min(cost.cards, 1 + room.blenders, MOST)
            self._has_tried_cards = True
        else:
            more = min(wanted, count + room.blenders, self._fitting_on_cards(cost))
            more = min(more, self._too_many - 1, self._allowed_by_person)
            more -= more % self._cards
        if more > count:
            self._try(more)
        else:
            self._is_settled = True
            self._begin_measurement(is_disturbed=False)

    def _end_trial(self, best: int) -> None:
        """Try half as many further Blenders. If more cards did not help, one may be shared."""
        if self._count == self._cards:
            self._cards = 1
            self._try(1)
            return
        self._note_too_many(self._count)
        halfway = (best + self._count) // 2
        self._try(halfway - halfway % self._cards)

    def _recall(self, alone_s: float) -> int | None:
        """Return the number that was best for this shot last time, if it is still as quick."""
        learned = None if self._frame_s else self._learned.get(self._shot)
        if learned is None or not 1 / _SAME_PACE < alone_s / learned.alone_s < _SAME_PACE:
            return None
        self._too_many = learned.too_many  # The job after this one tries more again.
        return learned.best

    def _filling_count(self, cost: FrameCost, idle_cores: float) -> int:
        """Return how many Blenders would keep either the cores or the card busy."""
        count = self._count
        tasks = [task for some in self._timed.values() for task in some]
        # Count at least one core: on a busy machine, Blender gets less than it could use.
        cores = max(sum(frames * one.processor_s for frames, one in tasks) / _total_s(tasks), 1.0)
        filling = min(self._cores / cores, count + idle_cores / cores)
        if cost.cards:
            filling = min(filling, count / max(self._card_share(cost), 1 / MOST))
        return math.ceil(filling - _LEAST_ROOM)

    def _card_share(self, cost: FrameCost) -> float:
        """Return which share of its time a card works."""
        if self._busy:
            return fmean(self._busy)
        if cost.draws:  # Only a trial with twice as many Blenders can tell.
            return 0.5
        return self._count / self._cards * (1 - cost.waiting_share)

    def _fitting_on_cards(self, cost: FrameCost) -> int:
        """Return how many Blenders fit into the memory of the card that fills first."""
        if not cost.uses_card:
            return MOST
        if not self._is_readable:
            return MOST_ON_UNKNOWN_CARD * self._cards
        fitting = (
            int((_ROOMY_CARD_SHARE - self._others_on(card)) / share)
            for card, share in self._memory_of_each.items()
            if share
        )
        return min(fitting, default=MOST)


def _total_s(tasks: Sequence[tuple[int, FrameCost]]) -> float:
    return sum(frames * cost.seconds for frames, cost in tasks)
