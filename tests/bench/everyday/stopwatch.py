"""Times actions, by the clock and by the processor time of all the benchmark's programs."""

import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from typing import Final, NamedTuple

import psutil

Timed = Callable[[str], AbstractContextManager[None]]
"""Times the action with this name."""

REST_S: Final = 0.5  # also longer than a double click on the page
RESTING_SHARE: Final = 0.2  # of a core
MAX_RESTS: Final = 40


class Taken(NamedTuple):
    seconds: float
    processor_s: float


Times = dict[tuple[str, str], Taken]
"""By way and action."""


class Stopwatch:
    def __init__(self, rest_s: float) -> None:
        self._rest_s = rest_s
        self.taken: Times = {}

    @contextmanager
    def timed(self, way: str, action: str) -> Iterator[None]:
        used_s = _rest(self._rest_s)
        began_s = time.perf_counter()
        yield
        self.taken[way, action] = Taken(time.perf_counter() - began_s, _processor_s() - used_s)


def _rest(rest_s: float) -> float:
    """Wait until the action before has no more effects; return the processor time so far."""
    used_s = _processor_s()
    for _ in range(MAX_RESTS):
        time.sleep(rest_s)
        before_s, used_s = used_s, _processor_s()
        if used_s - before_s <= RESTING_SHARE * rest_s:
            break
    return used_s


def _processor_s() -> float:
    total_s = 0.0
    for process in (psutil.Process(), *psutil.Process().children(recursive=True)):
        with suppress(psutil.NoSuchProcess):
            used = process.cpu_times()
            total_s += used.user + used.system + used.children_user + used.children_system
    return total_s
