"""Background work: tasks beside a block of code, repeated work, and cancellable threads."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from concurrent.futures import Executor
from contextlib import asynccontextmanager
from typing import TypeVar

from flamenco_p2p import clock

log = logging.getLogger(__name__)


@asynccontextmanager
async def background(
    *coroutines: Coroutine[None, None, object],
) -> AsyncIterator[asyncio.TaskGroup]:
    """Run tasks inside this context; cancel them at its end, and wait for them.

    Errors come in a group. Tasks that are added to the yielded group are only waited for.
    """
    async with asyncio.TaskGroup() as group:
        tasks = [group.create_task(coroutine) for coroutine in coroutines]
        try:
            yield group
        finally:
            for task in tasks:
                task.cancel()


async def repeat(work: Callable[[], Awaitable[None]], pause_s: float, what: str) -> None:
    """Do some work again and again until cancelled. An error is logged; the next round retries."""
    while True:
        try:
            await work()
        except Exception:
            log.exception("%s failed", what)
        await clock.aligned_sleep(pause_s)


# --- Run long blocking work in a thread, and end it when it is no longer needed.
# Short work belongs in `asyncio.to_thread`, which has few threads for the whole node.

T = TypeVar("T")


async def run_cancellable(
    threads: Executor, act: Callable[[], T], give_up: Callable[[], None]
) -> T:
    """Run `act` in a thread. If cancelled, call `give_up`, which must make `act` end soon."""
    try:
        return await asyncio.get_running_loop().run_in_executor(threads, act)
    except asyncio.CancelledError:
        give_up()
        raise


# --- A log for problems that repeat: one line when a problem starts, changes or ends.


class ProblemLog:
    """Logs one thing that may fail again and again, such as a network."""

    def __init__(self, log: logging.Logger, problem: str) -> None:
        """`problem`: the beginning of the line; the reason is added to it."""
        self._log = log
        self._problem = problem
        self._reported: str | None = None

    def report(self, reason: object) -> None:
        """Log a problem, unless the same one was logged last."""
        if (text := str(reason)) != self._reported:
            self._reported = text
            self._log.warning("%s: %s; retrying.", self._problem, text)

    def resolve(self) -> None:
        """Log that it works again, if there was a problem."""
        if self._reported is not None:
            self._reported = None
            self._log.info("%s: works again.", self._problem)
