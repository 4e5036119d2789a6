"""Background work: tasks beside a block of code, repeated work, and cancellable threads."""

import asyncio
import logging
import math
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterable, Iterator
from concurrent.futures import Executor
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError, NotManager
from flamenco_p2p.farm.error_groups import single_error

log = logging.getLogger(__name__)


_QUIET_S = 3600.0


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


async def run_together(coroutines: Iterable[Coroutine[None, None, object]]) -> None:
    """Run all at once. The first error cancels the others, and is raised as by `single_error`."""
    with single_error():
        async with asyncio.TaskGroup() as group:
            for coroutine in coroutines:
                group.create_task(coroutine)


@dataclass(eq=False)
class FailureLog:
    """Catches the errors of repeated work, and logs one of each class once an hour."""

    what: str
    _logged_s: dict[object, float] = field(default_factory=dict)

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: object, error: BaseException | None, _: object) -> bool:
        if not isinstance(error, Exception):
            return False
        if isinstance(error, NotManager):  # the next manager continues
            log.debug("%s", error)
        elif clock.steady_s() - self._logged_s.get(kind, -math.inf) >= _QUIET_S:
            self._logged_s[kind] = clock.steady_s()
            if isinstance(error, FarmError):
                log.warning("%s failed: %s", self.what, error)
            else:
                log.error("%s failed", self.what, exc_info=error)
        return True


async def repeat(
    work: Callable[[], Awaitable[None]],
    pause_s: float,
    what: str,
    wake: asyncio.Event | None = None,
) -> None:
    """Do some work again and again until cancelled. An error is logged; the next round retries.

    `wake` ends a pause early.
    """
    failures = FailureLog(what)
    while True:
        with failures:
            await work()
        if wake is None:
            await clock.aligned_sleep(pause_s)
        elif await clock.aligned_wait(wake, pause_s):
            wake.clear()


async def run_cancellable[T](
    threads: Executor, act: Callable[[], T], give_up: Callable[[], None]
) -> T:
    """Run `act` in a thread. If cancelled, call `give_up`, which must make `act` end soon.

    Short work belongs in `asyncio.to_thread`, which has few threads for the whole node.
    """
    try:
        return await asyncio.get_running_loop().run_in_executor(threads, act)
    except asyncio.CancelledError:
        give_up()
        raise


@dataclass(eq=False)
class ProblemLog:
    """Logs a recurring problem only when it starts, changes or ends."""

    log: logging.Logger
    problem: str  # the reason is added to this text
    _reported: str | None = None

    def report(self, reason: object) -> None:
        if (text := str(reason)) != self._reported:
            self._reported = text
            self.log.warning("%s: %s; retrying.", self.problem, text)

    def resolve(self) -> None:
        if self._reported is not None:
            self._reported = None
            self.log.info("%s: works again.", self.problem)

    @contextmanager
    def catching(self) -> Iterator[None]:
        """Report an `OSError` of this block; without one, the problem is resolved."""
        try:
            yield
        except OSError as error:
            self.report(error.strerror or error)
        else:
            self.resolve()
