"""The grid of jobs and farms, and the shortest time that each could take."""

import math
from dataclasses import dataclass, replace
from functools import cached_property
from itertools import repeat
from random import Random

KINDS = ("plain", "twos", "loop", "still", "simulation", "kept", "test frames", "new look")
OPENING_S = 2.0
REQUEST_S = 0.015  # a task or a batch costs this much besides its frames
LOOP = 24


@dataclass(frozen=True)
class Machine:
    slowness: float = 1.0
    stall: tuple[float, float] = (0.0, 0.0)  # from when, and for how long
    lost_at_s: float = math.inf

    def working_s(self, seconds: float) -> float:
        """Return how much it works in a time, in seconds of the quickest machine."""
        seconds = min(seconds, self.lost_at_s)
        stalled_s = min(self.stall[1], max(0.0, seconds - self.stall[0]))
        return (seconds - stalled_s) / self.slowness


@dataclass(frozen=True)
class Case:
    """Times are those of the quickest machine. `set_s`: one evaluation of the set."""

    kind: str
    length: int
    frame_s: float
    set_s: float
    machines: tuple[Machine, ...] = (Machine(),)
    passes_share: float = 0.005  # of a frame's time
    left_out_share: float = 0.2
    knows_holds: bool = True  # the best plan does
    raw_passes: tuple[int, ...] = ()  # of how many frames each machine has them

    @property
    def frames(self) -> list[int]:
        shot = range(1, self.length + 1)
        return [one for one in shot if self.kind != "kept" or one // 10 % 2]

    @property
    def left_out_s(self) -> float:
        return self.left_out_share * self.frame_s if self.kind == "simulation" else 0.0

    @property
    def reused_s(self) -> float:
        return 0.05 * self.frame_s if self.kind == "new look" else 0.005

    @property
    def key_s(self) -> float:
        return 0.01

    @property
    def stepped_share(self) -> float:
        return 0.5 if self.kind == "twos" else 0.0

    def picture_of(self, frame: int) -> int:
        pictures = {"twos": (frame - 1) // 2, "loop": (frame - 1) % LOOP, "still": 0}
        return pictures.get(self.kind, frame)

    @cached_property
    def best_s(self) -> float:
        """The time of a plan that knows all costs, stalls and losses in advance."""
        too_short_s, enough_s = 0.0, 1e8
        for _ in range(50):
            seconds = (too_short_s + enough_s) / 2
            if self._can_end_within(seconds):
                enough_s = seconds
            else:
                too_short_s = seconds
        return enough_s

    def _can_end_within(self, seconds: float) -> bool:
        times_s = [one.working_s(seconds) - OPENING_S - self.set_s for one in self.machines]
        count = len(self.frames)
        if self.kind == "simulation":  # the quickest machine goes farthest
            for time_s in sorted(times_s, reverse=True):
                spare_s = time_s - count * self.left_out_s
                count -= max(0, int(spare_s / (self.frame_s - self.left_out_s)))
            return count <= 0
        if self.kind == "new look":
            return self._finished_within(times_s) >= count
        return sum(
            max(0, one // self.frame_s) for one in times_s
        ) >= count or self._can_end_with_copies([one - self._keys_s for one in times_s])

    def _finished_within(self, times_s: list[float]) -> float:
        """Count the frames if each machine uses its own passes, and then renders for others."""
        frames = 0.0
        for time_s, owned in zip(times_s, self.raw_passes or repeat(self.length), strict=False):
            reused = min(owned, max(0, time_s) // self.reused_s)
            frames += reused + max(0, time_s - reused * self.reused_s) // self.frame_s
        return frames

    @property
    def _keys_s(self) -> float:
        """One key pass, which interrupts the animation."""
        return 3 * self.set_s + self.length * self.key_s

    def _can_end_with_copies(self, times_s: list[float]) -> bool:
        if not self.knows_holds:
            return False
        pictures = len({*map(self.picture_of, self.frames)})
        if pictures == 1:
            spare_s = (one - self.frame_s for one in times_s)
            return sum(1 + one // self.reused_s for one in spare_s if one >= 0) >= self.length
        hold_s = self.frame_s + (self.length / pictures - 1) * self.reused_s
        return (
            pictures < len(self.frames)
            and sum(max(0, one // hold_s) for one in times_s) >= pictures
        )

    @property
    def limit_s(self) -> float:
        """The best and 5 %, a new preparation and a frame of the slowest machine, and 2 s."""
        slowness = max(one.slowness for one in self.machines)
        preparing_s = OPENING_S + 2 * self.set_s + self._played_frames * self.left_out_s
        return 1.05 * self.best_s + slowness * (preparing_s + self.frame_s) + 2

    @property
    def _played_frames(self) -> int:
        """How far a simulation may have to be played because no plan can see ahead.

        Each machine gets a frame before any cost is known. A stall or a loss may be at any frame.
        """
        is_calm = all(one == Machine(one.slowness) for one in self.machines)
        return len(self.machines) - 1 if is_calm else self.length

    def __str__(self) -> str:
        troubles = [
            word
            for one in self.machines
            for word, has in (("stall", one.stall[1]), ("loss", one.lost_at_s < math.inf))
            if has
        ]
        return (
            f"{self.kind}, {self.length} frames of {self.frame_s} s, set {self.set_s} s, "
            f"{len(self.machines)} machines{''.join(f', {one}' for one in troubles)}"
        )


def case_of(seed: int) -> Case:
    chance = Random(seed)
    count = chance.choice((1, 1, 2, 3, 8, 20))
    slownesses = [1.0, *(chance.choice((1.0, 1.5, 4.0)) for _ in range(count - 1))]
    chance.shuffle(slownesses)
    frame_s = chance.choice((0.02, 0.2, 2.0, 30.0, 600.0))
    calm = Case(
        kind=KINDS[seed % len(KINDS)],
        length=chance.choice((24, 240, 1000) if frame_s < 1 else (24, 120, 240)),
        frame_s=frame_s,
        set_s=chance.choice((0.0, 1.0, 10.0, 60.0)),
        machines=tuple(map(Machine, slownesses)),
        passes_share=chance.choice((0.005, 0.015, 0.05)),
        left_out_share=chance.choice((0.02, 0.2, 0.5)),
    )
    best_s, first, others = calm.best_s, slownesses[0], calm.machines[1:]
    troubled = chance.choice(
        (
            Machine(first),
            Machine(first, stall=(0.3 * best_s, 0.2 * best_s)),
            Machine(first, lost_at_s=0.4 * best_s if others else math.inf),
        )
    )
    return replace(calm, machines=(troubled, *others))
