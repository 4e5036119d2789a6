"""What temporary machines cost and bring: their hours of the day, and whether they finish tasks."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from msgspec import Struct

HOUR_MS: Final = 3_600_000
DEFAULT_HOURS: Final = 48  # a day, for a new provider
MAX_WASTED: Final = 3
_STORE_EVERY_MS: Final = 300_000
_MAX_GAP_MS: Final = 2 * _STORE_EVERY_MS  # then there was no manager, and the machines have left
_LONGEST_DAY_MS: Final = 48 * HOUR_MS  # a later end comes from a wrong clock


class Hours(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The machine time of the day that `ends_ms`: `used_ms` until `at_ms`, and `running` since.

    `is_spent`: the limit is reached.
    """

    ends_ms: int = 0
    used_ms: int = 0
    at_ms: int = 0
    running: int = 0
    is_spent: bool = False

    def today_ms(self, now_ms: int) -> int:
        """Return the machine time of the present day."""
        until_ms = min(now_ms, self.at_ms + _MAX_GAP_MS)
        if now_ms >= self.ends_ms:
            return self.running * max(0, until_ms - self.ends_ms)
        return self.used_ms + self.running * max(0, until_ms - self.at_ms)

    def reach(self, limit: int, now_ms: int) -> bool:
        """Return whether a limit of hours is reached; 0 is none."""
        return 0 < limit * HOUR_MS <= self.today_ms(now_ms)


def counted(hours: Hours, now_ms: int, *, running: int, midnight_ms: int, limit: int) -> Hours:
    """Return the hours to store; the same ones while any manager can work out the rest."""
    is_spent = hours.reach(limit, now_ms)
    is_due = (running or hours.at_ms > now_ms) and abs(now_ms - hours.at_ms) >= _STORE_EVERY_MS
    if (running, is_spent) == (hours.running, hours.is_spent) and not is_due:
        return hours
    return Hours(
        ends_ms=hours.ends_ms if 0 < hours.ends_ms - now_ms < _LONGEST_DAY_MS else midnight_ms,
        used_ms=hours.today_ms(now_ms), at_ms=now_ms, running=running, is_spent=is_spent,
    )  # fmt: skip


class Results(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """The present workers that have `finished` a task, and those that have only `begun` some.

    `wasted`: how often in a row machines have ended so. Those that work side by side count once,
    as one event may end them all: when the first ends, the others are `excused`.
    """

    finished: frozenset[str] = frozenset()
    begun: frozenset[str] = frozenset()
    excused: frozenset[str] = frozenset()
    wasted: int = 0


def judged(
    results: Results,
    *,
    present: Collection[str],
    busy: Collection[str],
    finished: Collection[str],
    ended: Collection[str],
    is_needed: bool,
    has_work: bool,
) -> Results:
    """Return the results with what the temporary workers have done.

    `ended` ones are still `present`. `is_needed`: tasks wait; `has_work`: they wait or run.
    """
    all_finished, alive = results.finished.union(finished), {*present}.difference(ended)
    begun, excused = results.begun.union(busy) - all_finished, results.excused
    # Only a first task counts: one lasting machine must not excuse all others.
    wasted = results.wasted if all_finished == results.finished else 0
    if has_work and begun - alive - excused:
        wasted, excused = wasted + 1, results.begun
    begun &= alive if is_needed else {*busy}  # an idle one's task was canceled or taken over
    return Results(
        finished=all_finished & {*present}, begun=begun, excused=excused & begun, wasted=wasted
    )
