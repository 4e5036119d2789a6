"""Wait for a program as long as it is active.

Large scenes take minutes to open, so no fixed time limit suits all disks. But a program that uses
neither processor nor disk has stopped for good.
"""

import asyncio
import sys
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import asynccontextmanager, suppress
from typing import Final

import psutil

from flamenco_p2p import clock
from flamenco_p2p.system.background import background

POLL_INTERVAL_S: Final = 1.0
_BUSY_SHARE: Final = 0.01  # of one core; a hanging program may still wake up now and then

ResourceUsage = dict[int, tuple[float, int]]
"""By process id: processor seconds, and bytes read and written."""


@asynccontextmanager
async def idle_timeout(
    idle_s: float,
    waiting: Callable[[float], None] = lambda _: None,
    is_suspended: Callable[[], bool] = lambda: False,
) -> AsyncIterator[Callable[[int], None]]:
    """Raise `TimeoutError` once a program has been idle for `idle_s` seconds.

    Yields a function to call with the program's process id; processes that it starts are included.
    `waiting` is called every second with the seconds so far. A suspended program is not idle.
    """
    pids: list[int] = []
    loop = asyncio.get_running_loop()

    async def watch(limit: asyncio.Timeout) -> None:
        began_s = looked_s = clock.steady_s()
        before: ResourceUsage = {}
        while True:
            await asyncio.sleep(POLL_INTERVAL_S)
            waiting(clock.steady_s() - began_s)
            now_s = clock.steady_s()
            is_busy, now = await asyncio.to_thread(_look, tuple(pids), before, now_s - looked_s)
            if (is_busy or is_suspended()) and not limit.expired():
                limit.reschedule(loop.time() + idle_s)
            before, looked_s = now, now_s

    async with asyncio.timeout(idle_s) as limit:
        try:
            async with background(watch(limit)):
                yield pids.append
        except BaseExceptionGroup as errors:  # the group has wrapped the caller's exception
            raise errors.exceptions[0] from None


def _look(
    pids: tuple[int, ...], before: ResourceUsage, passed_s: float
) -> tuple[bool, ResourceUsage]:
    """Return whether programs or their descendants are busy, and what they have used so far."""
    now = _resource_usage(pids, lambda program: [program])
    if _is_busy(before, now, passed_s):
        return True, now  # searching all processes of the machine for descendants takes time
    now |= _resource_usage(pids, lambda program: program.children(recursive=True))
    return _is_busy(before, now, passed_s), now


def _is_busy(before: ResourceUsage, now: ResourceUsage, passed_s: float) -> bool:
    for pid, (processor_s, size) in now.items():
        processor_before_s, size_before = before.get(pid, (0.0, 0))
        if processor_s - processor_before_s > _BUSY_SHARE * passed_s or size > size_before:
            return True
    return False


def _resource_usage(
    pids: Iterable[int], select: Callable[[psutil.Process], list[psutil.Process]]
) -> ResourceUsage:
    use: ResourceUsage = {}
    for pid in pids:
        with suppress(psutil.Error):
            for process in select(psutil.Process(pid)):
                with suppress(psutil.Error):
                    times = process.cpu_times()
                    use[process.pid] = (times.user + times.system, _io_bytes(process))
    return use


def _io_bytes(process: psutil.Process) -> int:
    if sys.platform != "darwin":
        with suppress(AttributeError, psutil.Error):  # not in every kernel, nor for other users
            io = process.io_counters()
            return int(getattr(io, "read_chars", io.read_bytes)) + io.read_bytes + io.write_bytes
    return 0
