"""The only module that reads the time and draws random ids.

Other modules get the time as a parameter, so that tests and replicas decide by the same clock.
"""

import asyncio
import math
import secrets
import sys
import time
from datetime import UTC, datetime, timedelta, tzinfo
from typing import Final

from flamenco_p2p.farm.ids import AttemptId, JobId, RequestId, new_job_id, uuid7

_ORDINARY_LEAD_MS: Final = 1000  # of stamps: after many at once, or if clocks differ a little


def now_ms() -> int:
    """Return the wall-clock time in milliseconds since 1970."""
    return time.time_ns() // 1_000_000


def steady_s() -> float:
    """Return monotonic seconds, for durations and time limits."""
    return time.monotonic()


def aligned_end_s(interval_s: float) -> float:
    """Return the next multiple of an interval, in steady seconds.

    Periodic tasks that wait for such moments wake together. On an idle machine the wake-ups cost
    more than the tasks.
    """
    return (steady_s() // interval_s + 1) * interval_s


def aligned_within_s(seconds: float) -> float:
    """Return the last moment within so many seconds at which periodic tasks wake anyway."""
    now_s = steady_s()
    whole_s = math.floor(now_s + seconds)
    return whole_s if whole_s > now_s + seconds / 2 else now_s + seconds


async def sleep_until(end_s: float) -> None:
    """Sleep until a moment in steady seconds; one that has passed costs no wake-up."""
    await asyncio.sleep(end_s - steady_s())


async def aligned_sleep(interval_s: float) -> None:
    await sleep_until(aligned_end_s(interval_s))


async def aligned_wait(event: asyncio.Event, interval_s: float) -> bool:
    """Wait for an event, at most until `aligned_end_s`; return whether it is set."""
    return await wait_for(event, aligned_end_s(interval_s) - steady_s())


async def wait_for(event: asyncio.Event, within_s: float | None) -> bool:
    """Wait for an event, but not longer than this; return whether it is set."""
    try:
        async with asyncio.timeout(within_s):
            return await event.wait()
    except TimeoutError:
        return event.is_set()


def suspended_s() -> float:
    """Return the seconds that this machine has slept, plus a constant; 0 without such a clock."""
    if sys.platform == "win32":
        import ctypes

        awake = ctypes.c_ulonglong()  # in units of 100 ns
        ctypes.windll.kernel32.QueryUnbiasedInterruptTime(ctypes.byref(awake))
        asleep = time.monotonic() - awake.value / 1e7
    elif sys.platform == "darwin":  # this clock continues during sleep, time.monotonic does not
        asleep = time.clock_gettime(time.CLOCK_MONOTONIC) - time.monotonic()
    else:
        boot = getattr(time, "CLOCK_BOOTTIME", None)
        asleep = 0.0 if boot is None else time.clock_gettime(boot) - time.monotonic()
    return asleep


def local_now() -> datetime:
    return datetime.now(UTC).astimezone()  # noqa: TID251 -- this is the clock


def utc_datetime(milliseconds: int) -> datetime:
    return datetime.fromtimestamp(milliseconds / 1000, UTC)


class _LocalZone(tzinfo):
    """This machine's time zone, with daylight saving time."""

    def utcoffset(self, local: datetime | None, /) -> timedelta | None:
        return None if local is None else local.replace(tzinfo=None).astimezone().utcoffset()

    def dst(self, _: datetime | None, /) -> timedelta | None:
        return None

    def tzname(self, local: datetime | None, /) -> str | None:
        return None if local is None else local.replace(tzinfo=None).astimezone().tzname()

    def fromutc(self, moment: datetime, /) -> datetime:
        seconds = moment.replace(tzinfo=UTC).timestamp()
        # The local time has `fold`, which tells the two equal hours in autumn apart.
        return datetime.fromtimestamp(seconds).replace(tzinfo=self)  # noqa: DTZ006 -- this zone


LOCAL_ZONE = _LocalZone()


class HybridClock:
    """Stamps that follow the wall clock but never go back: milliseconds << 16 | count."""

    def __init__(self, last: int = 0) -> None:
        self._last = last

    def stamp(self) -> int:
        self._last = max(now_ms() << 16, self._last + 1)
        return self._last

    def ahead_ms(self) -> int:
        """Return how far the last stamp is ahead of the wall clock; 0 if hardly."""
        ahead_ms = (self._last >> 16) - now_ms()
        return ahead_ms if ahead_ms > _ORDINARY_LEAD_MS else 0

    def observe(self, stamp: int) -> None:
        """Make later stamps greater than this one, from another node or an earlier run."""
        self._last = max(self._last, stamp)


_drawn: list[bytes] = []


def _random_part() -> bytes:
    """Return ten random bytes. They are drawn in advance, because each system call takes 30 µs."""
    if not _drawn:
        page = secrets.token_bytes(4000)
        _drawn.extend([page[start : start + 10] for start in range(0, len(page), 10)])
    return _drawn.pop()


def fresh_job_id() -> JobId:
    return new_job_id(now_ms(), _random_part())


def fresh_attempt_id() -> AttemptId:
    """Return a new attempt id. Later ones sort later."""
    return AttemptId(uuid7(now_ms(), _random_part()))


def fresh_request_id() -> RequestId:
    """Return a new request id. Later ones sort later, as do ids derived from them."""
    return RequestId(uuid7(now_ms(), _random_part()))
