"""Virtual time: a heap of events, and random streams derived from one seed.

A running hash of everything that happened shows whether two runs are equal.
"""

from collections.abc import Callable
from heapq import heappop, heappush
from random import Random
from struct import pack
from zlib import crc32

from tests.simulation.consensus.transcript import Transcript

MAX_EVENTS = 600_000  # ten times what a busy run has


class EndlessMessages(Exception):
    """Messages cause more messages without end."""


class World:
    """Time passes here only by running scheduled events."""

    def __init__(self, seed: int, transcript: Transcript) -> None:
        self.now = 0.0
        self.trace = 0
        self.events = 0
        self._seed = seed
        self._transcript = transcript
        self._scheduled = 0
        self._queue: list[tuple[float, int, Callable[..., None], tuple[object, ...]]] = []

    @property
    def verbose(self) -> bool:
        """Whether details are recorded."""
        return self._transcript.verbose

    def rng(self, name: str) -> Random:
        """Return the random stream with this name; the streams are independent."""
        return Random(f"{self._seed}/{name}")

    def after(self, delay_s: float, callback: Callable[..., None], *arguments: object) -> None:
        """Schedule a call after `delay_s` virtual seconds."""
        self._scheduled += 1
        heappush(self._queue, (self.now + delay_s, self._scheduled, callback, arguments))

    def run(self, until_s: float) -> None:
        """Run all events up to a moment."""
        queue = self._queue
        trace = self.trace
        try:
            while queue and queue[0][0] <= until_s:
                now, number, callback, arguments = heappop(queue)
                self.now = now
                self.events += 1
                trace = crc32(pack("<dq", now, number), trace)
                callback(*arguments)
                if self.events > MAX_EVENTS:
                    raise EndlessMessages(f"{self.events} events in {now:.0f} s")
            self.now = until_s
        finally:
            self.trace = crc32(self._transcript.digest.to_bytes(4, "little"), trace)

    def note(self, name: str, text: str) -> None:
        """Add a line to the transcript."""
        self._transcript.add(self.now, name, text)

    def detail(self, name: str, text: str) -> None:
        """Add a line to the verbose transcript."""
        self._transcript.add(self.now, name, text, detail=True)
