"""An event loop with real threads, files and sockets, whose clock does not count work.

The clock stands still while the loop or a thread works. If all wait for each other, it jumps to the
next timer. Only while something else may answer, such as a socket or a child, it runs as usual. So
a slow machine reaches no time limit, and a sleep costs nothing. `flamenco_p2p.clock` follows it.
"""

from __future__ import annotations

import asyncio
import selectors
import time
from collections.abc import Callable
from unittest.mock import patch

from flamenco_p2p import clock
from tests.support import thread_states
from tests.support.leftovers import own_children
from tests.support.thread_states import Threads

TURN_S = 0.00001  # each turn of the loop takes this, so that a task which only yields sees timers
LOOK_S = 0.001


class VirtualLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self._waiting = _Selector()
        super().__init__(self._waiting)
        self._program_time = _Time(self.time)

    def time(self) -> float:
        return self._waiting.now_s

    def run_forever(self) -> None:
        with patch.object(clock, "time", self._program_time):
            super().run_forever()


class _Selector(selectors.DefaultSelector):
    def __init__(self) -> None:
        super().__init__()
        self.now_s = time.monotonic()

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self.now_s += TURN_S
        if not timeout:
            return super().select(timeout)
        if ready := super().select(LOOK_S):
            return ready
        threads = thread_states.observe()
        if (ready := super().select(0)) or threads is Threads.WORKING:
            return ready
        has_sockets = len(self.get_map()) > 1  # one wakes the loop
        if threads is Threads.IDLE and not has_sockets and not own_children():
            self.now_s += timeout
            return []
        began_s = time.monotonic()
        ready = super().select(min(timeout, 10 * LOOK_S))
        self.now_s += min(timeout, 10 * LOOK_S, time.monotonic() - began_s)
        return ready


class _Time:
    """The module `time`, with clocks that follow a loop."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self.monotonic = monotonic
        self._wall_ahead_ns = time.time_ns() - time.monotonic_ns()

    def __getattr__(self, name: str) -> object:
        return getattr(time, name)

    def time_ns(self) -> int:
        return self._wall_ahead_ns + int(self.monotonic() * 1e9)

    def clock_gettime(self, which: int) -> float:
        return time.clock_gettime(which) - time.monotonic() + self.monotonic()
