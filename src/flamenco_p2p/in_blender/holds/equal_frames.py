"""Sort the frames of a job by their keys, into holds and loops."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from itertools import groupby, islice

from ...common.protocol.frames import HoldFacts
from ...common.protocol.keys import FrameKey, KeySet

_MOST_PAIRS = 2000  # so many fit into a line; the farm may split later holds among machines


class EqualFrames:
    """The known keys of a job's `frames`, which ascend."""

    def __init__(self, frames: Sequence[int]) -> None:
        self.frames = frames
        self.keys: dict[int, str] = {}
        self.key_sets: dict[int, KeySet] = {}
        self._without_seed: set[str] = set()
        self._finished: set[int] = set()
        self._unfinished = Counter[str]()  # has every key, even with 0 frames

    def add(self, keys: Mapping[int, FrameKey]) -> None:
        """Add frames that had no key."""
        for frame, found in keys.items():
            self.keys[frame], self.key_sets[frame] = found.key, found.keys
            self._without_seed.add(found.without_seed)
            self._unfinished[found.key] += frame not in self._finished

    def finish(self, frame: int) -> None:
        """Note that this Blender has saved a frame."""
        if frame in self.keys and frame not in self._finished:
            self._unfinished[self.keys[frame]] -= 1
        self._finished.add(frame)

    def is_needed(self, key: str) -> bool:
        """Return whether a frame that this Blender has not saved has a key."""
        return self._unfinished[key] > 0

    @property
    def held(self) -> int:
        """How many frames repeat the picture of another one."""
        return len(self.keys) - len(self._unfinished)

    @property
    def needs_fixed_seed(self) -> bool:
        """Whether only the animated seed keeps some frames from being equal."""
        return len(self._without_seed) < len(self._unfinished)

    def without_key(self, start: int, most: int) -> list[int]:
        """Return frames without a key from one on, filled up with those just before it."""
        later = (one for one in self.frames if one >= start and one not in self.keys)
        earlier = (one for one in reversed(self.frames) if one < start and one not in self.keys)
        chosen = list(islice(later, most))
        return chosen + sorted(islice(earlier, most - len(chosen)))

    def unfinished_from(self, start: int) -> Iterator[tuple[int, str]]:
        """Yield the frames from one on that this Blender has not saved, with their known keys."""
        for frame in self.frames[bisect_left(self.frames, start) :]:
            if frame in self.keys and frame not in self._finished:
                yield frame, self.keys[frame]

    def facts(self) -> HoldFacts:
        """Return the holds and loops for the manager."""
        spans: list[tuple[int, int]] = []
        repeats: list[tuple[int, int]] = []
        firsts: dict[str, int] = {}
        for key, (start, *rest) in groupby(self.frames, self.keys.get):
            if key is None or len(spans) + len(repeats) >= _MOST_PAIRS:
                continue
            if rest:
                spans.append((start, rest[-1]))
            if firsts.setdefault(key, start) != start:
                repeats.append((start, firsts[key]))
        return {"found": self.held, "spans": spans, "repeats": repeats}
