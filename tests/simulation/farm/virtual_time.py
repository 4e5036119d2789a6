"""An event loop whose time jumps to the next timer, and processes that share it.

Nothing runs in a thread: work for one runs on the loop, after the delay of its process.
"""

import asyncio
import contextvars
import random
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from heapq import heappop, heappush
from itertools import count
from unittest.mock import patch

from flamenco_p2p import clock

START_MS = 1_800_000_000_000


class Process:
    """One run of a machine's program, from its start until it is killed."""

    def __init__(self, ahead_ms=0, thread_s=0.0):
        self.ahead_ms, self.thread_s = ahead_ms, thread_s
        self.is_alive = True
        self._loop = asyncio.get_running_loop()
        self._tasks = {}  # in their order
        self._context = contextvars.Context()
        self._context.run(CURRENT.set, self)

    def spawn(self, work):
        """Run a coroutine in this process. An error ends the simulation."""
        task = self._loop.create_task(work, context=self._context.copy())
        self._tasks[task] = None
        task.add_done_callback(self._on_done)
        if not self.is_alive:
            task.cancel()
        return task

    def _on_done(self, task):
        del self._tasks[task]
        if not task.cancelled() and (error := task.exception()) and self.is_alive:
            self._loop.call_exception_handler({"message": "a task failed", "exception": error})

    def later(self, delay_s, action, *arguments):
        self._loop.call_later(delay_s, self._if_alive, action, arguments, context=self._context)

    def _if_alive(self, action, arguments):
        if self.is_alive:
            action(*arguments)

    def kill(self):
        """As `kill -9`: its tasks unwind, but reach neither disk nor network any more."""
        self.is_alive = False
        for task in self._tasks:
            task.cancel()


CURRENT: contextvars.ContextVar[Process | None] = contextvars.ContextVar("process", default=None)


class VirtualLoop(asyncio.BaseEventLoop):
    """Timers of the same moment run in the order in which they were set."""

    def __init__(self):
        super().__init__()
        self._now_s, self._timers, self._numbers = 0.0, [], count()

    def time(self):
        return self._now_s

    def call_at(self, when, callback, *arguments, context=None):
        timer = asyncio.TimerHandle(when, callback, arguments, self, context)
        heappush(self._timers, (when, next(self._numbers), timer))
        return timer

    def call_soon(self, callback, *arguments, context=None):
        self._ready.append(handle := asyncio.Handle(callback, arguments, self, context))
        return handle

    def _run_once(self):
        if not (ready := self._ready):
            when, _, timer = heappop(self._timers)
            self._now_s = max(self._now_s, when)
            ready.append(timer)
        while ready:
            if not (handle := ready.popleft())._cancelled:
                handle._run()

    get_debug = bool  # False, and quick

    def _write_to_self(self):
        pass

    def run_in_executor(self, _executor, work, *arguments):
        result, process = self.create_future(), CURRENT.get()

        def run():
            if result.cancelled() or not (process is None or process.is_alive):
                result.cancel()
                return
            try:
                result.set_result(work(*arguments))
            except Exception as error:
                result.set_exception(error)

        if process is not None and process.thread_s:
            self.call_later(process.thread_s, run)
        else:
            self.call_soon(run)
        return result


def now_s():
    return asyncio.get_running_loop().time()


@contextmanager
def virtual_time(seed: int) -> Iterator[VirtualLoop]:
    """Yield a new loop, from which the program's clock and ids follow meanwhile."""
    loop, rng, numbers = VirtualLoop(), random.Random(seed), count()

    def now_ms():
        process = CURRENT.get()
        return START_MS + int(1000 * loop.time()) + (process.ahead_ms if process else 0)

    class Event(asyncio.Event):
        """Sets of events wake their waiters in an order that no address decides."""

        def __init__(self):
            super().__init__()
            self._number = next(numbers)

        def __hash__(self):
            return self._number

    with ExitStack() as stack:
        stack.enter_context(patch.object(clock, "now_ms", now_ms))
        stack.enter_context(patch.object(clock, "steady_s", loop.time))
        stack.enter_context(patch.object(clock, "_random_part", lambda: rng.randbytes(10)))
        stack.enter_context(patch.object(asyncio, "Event", Event))
        stack.callback(loop.close)
        yield loop
