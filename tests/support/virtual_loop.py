"""An event loop with real threads, files and sockets, whose clock does not count work.

The clock stands still while the loop or a thread works. If all wait for each other, it jumps to the
next timer. Only while something else may answer, such as a socket or a child, it runs as usual. So
a slow machine reaches no time limit, and a sleep costs nothing. `flamenco_p2p.clock` follows it.
"""

import asyncio
import selectors
import time
from unittest.mock import patch

from flamenco_p2p import clock
from tests.support import thread_states
from tests.support.leftovers import own_children
from tests.support.thread_states import Threads

TURN_S = 0.00001  # of each turn of the loop and each look at the clock, so that spinning ends
ANSWER_MS = 1  # the wall clock gains this with each answer, so no two steps get the same time
FIRST_LOOK_S, LAST_LOOK_S = 0.001, 0.016


class VirtualLoop(asyncio.SelectorEventLoop):
    def __init__(self) -> None:
        self._clocks = _Clocks()
        super().__init__(_Selector(self._clocks))

    def time(self) -> float:
        return self._clocks.steady_s

    def run_forever(self) -> None:
        with patch.object(clock, "time", self._clocks):
            super().run_forever()

    async def shutdown_default_executor(self, timeout: float | None = None) -> None:  # noqa: ASYNC109
        """A thread that is ending looks idle, so the clock would jump to the time limit."""
        await super().shutdown_default_executor()


class _Clocks:
    """Stands for the module `time`. Its wall clock is never behind the times of files."""

    def __init__(self) -> None:
        self.steady_s = time.monotonic()
        self.wall_ahead_ns = 0

    def __getattr__(self, name: str) -> object:
        return getattr(time, name)

    def jump(self, seconds: float) -> None:
        self.steady_s += seconds
        self.wall_ahead_ns += round(seconds * 1e9)

    def monotonic(self) -> float:
        self.steady_s += TURN_S
        return self.steady_s

    def time_ns(self) -> int:
        return time.time_ns() + self.wall_ahead_ns

    def clock_gettime(self, which: int) -> float:
        return time.clock_gettime(which) - time.monotonic() + self.steady_s


class _Selector(selectors.DefaultSelector):
    def __init__(self, clocks: _Clocks) -> None:
        super().__init__()
        self._clocks = clocks

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        self._clocks.steady_s += TURN_S
        ready = self._wait(timeout) if timeout else super().select(timeout)
        if ready:
            self._clocks.wall_ahead_ns += ANSWER_MS * 10**6
        return ready

    def _wait(self, timer_s: float) -> list[tuple[selectors.SelectorKey, int]]:
        """Wait for an answer, or until the clock has reached the next timer."""
        look_s, threads = FIRST_LOOK_S, Threads.WORKING
        while timer_s > 0:
            began_s = time.monotonic()
            ready = super().select(min(look_s, timer_s))
            if threads is not Threads.WORKING:
                waited_s = min(look_s, timer_s, time.monotonic() - began_s)
                self._clocks.steady_s += waited_s
                timer_s -= waited_s
            if ready:
                return ready
            threads, look_s = thread_states.observe(), min(2 * look_s, LAST_LOOK_S)
            if threads is Threads.IDLE and not self._may_get_an_answer():
                if not (ready := super().select(0)):  # a thread may have answered just before
                    self._clocks.jump(timer_s)
                return ready
        return []

    def _may_get_an_answer(self) -> bool:
        return len(self.get_map()) > 1 or bool(own_children())  # threads answer by one socket
