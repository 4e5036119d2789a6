"""Decide when workers sleep, and which machines are woken for waiting tasks.

A sleep period begins on one of the schedule's days at `start` and lasts until `end`, on the next
day if `end` is not later: a night belongs to the day on which it begins, and from 8:00 until 8:00
are 24 hours. Times are local times. A time that the clock skips in spring is the moment of the
change; of a time that occurs twice in autumn, the first one is used. If one period ends when the
next one begins, that is a boundary, too: what people requested stays in effect until then.
"""

from bisect import bisect_right
from collections.abc import Sequence
from collections.abc import Set as AbstractSet
from datetime import UTC, date, datetime, time, timedelta, tzinfo
from typing import Final, NamedTuple

from msgspec import Struct

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.text import DAY_NAMES
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.power import WhenDone
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import SleepSchedule, Worker

DAY_MINUTES: Final = 24 * 60
# These days around today are searched, as a schedule with one weekday changes only once a week.
_DAYS_AROUND: Final = range(-8, 9)
_SECOND: Final = timedelta(seconds=1)
_ENDLESS_AFTER: Final = timedelta(days=8)  # A status that lasts longer than a week never changes.
_WEEKDAYS: Final = (0, 1, 2, 3, 4)
_WORK_START: Final = 8 * 60
_WORK_END: Final = 19 * 60

PRESETS: Final = {
    "always": SleepSchedule(is_active=False),
    "nights": SleepSchedule(is_active=True, start=_WORK_START, end=_WORK_END),
    "nights-and-weekends": SleepSchedule(
        is_active=True, days=_WEEKDAYS, start=_WORK_START, end=_WORK_END
    ),
    "weekends": SleepSchedule(is_active=True, days=_WEEKDAYS),
}
"""These schedules are named after the times at which their workers render."""


_NEVER: Final = datetime.max.replace(tzinfo=UTC)

PATIENCE_S: Final = 15.0
"""How long tasks wait for machines that are awake, before a sleeping machine is woken."""
REST_S: Final = 60.0
"""How long a machine sleeps at least, as whoever has just sent it to sleep may still be there."""
INTERVAL_S: Final = 30.0
MAX_CALLS: Final = 3
FORGET_AFTER_S: Final = 3600.0
"""How long to leave a machine alone if it did not wake, or took no task when it did."""
# Only workers with these statuses may have fallen asleep. An offline worker has signed off: its
# machine was shut down, or its user stopped the node.
_VANISHED: Final = frozenset({WorkerStatus.AWAKE, WorkerStatus.ERROR})

MAY_FALL_ASLEEP: Final = (
    "This machine may fall asleep while it renders: without a login at its screen, the system does "
    "not let the node prevent that."
)
_POLKIT_RULE: Final = (
    'polkit.addRule(function(a, s) { if (a.id == "org.freedesktop.login1.inhibit-block-sleep" '
    '&& s.user == "\'"$USER"\'") return polkit.Result.YES; });'
)
ALLOW_AWAKE: Final = (
    "Switch off automatic suspend, also for the login screen, or let the node prevent sleep:\n"
    f"echo '{_POLKIT_RULE}' | sudo tee /etc/polkit-1/rules.d/50-flamenco-p2p.rules"
)
"""The advice for a machine that may fall asleep; its last line is a command."""


class SchedulePeriod(NamedTuple):
    status: WorkerStatus
    since: datetime
    until: datetime  # This instant already belongs to the next period.


def period_at(schedule: SleepSchedule, zone: tzinfo, instant: datetime) -> SchedulePeriod:
    """Return the period of an active schedule that contains an instant.

    The schedule's times are local times in `zone`.
    """
    today = instant.astimezone(zone).date()
    days = (today + timedelta(days=offset) for offset in _DAYS_AROUND)
    sleeps = [
        _sleep_period(schedule, zone, day)
        for day in days
        if not schedule.days or day.weekday() in schedule.days
    ]
    boundaries = sorted({boundary for sleep in sleeps for boundary in sleep})
    at = bisect_right(boundaries, instant)
    asleep = any(begin <= instant < end for begin, end in sleeps)
    return SchedulePeriod(
        WorkerStatus.ASLEEP if asleep else WorkerStatus.AWAKE, boundaries[at - 1], boundaries[at]
    )


def merged_period_at(schedule: SleepSchedule, zone: tzinfo, instant: datetime) -> SchedulePeriod:
    """Return the period at an instant, joined with following periods of the same status.

    If the status lasts for more than a week, `until` is `datetime.max`.
    """
    if not schedule.is_active:
        return SchedulePeriod(WorkerStatus.AWAKE, instant, _NEVER)
    here = period_at(schedule, zone, instant)
    until = here.until
    while (following := period_at(schedule, zone, until)).status is here.status:
        until = following.until
        if until - instant > _ENDLESS_AFTER:
            return here._replace(until=_NEVER)
    return here._replace(until=until)


def describe_schedule(schedule: SleepSchedule) -> str:
    if not schedule.is_active:
        return "Renders at any time."
    start, end = schedule.start or 0, schedule.end or 0
    if len(set(schedule.days)) in (0, len(DAY_NAMES)):
        hours = f"from {_format_time(end)} to {_format_time(start or DAY_MINUTES)}"
        return "Sleeps all the time." if start == end else f"Renders {hours}, every day."
    if start == end == 0:
        others = tuple(day for day in range(len(DAY_NAMES)) if day not in schedule.days)
        return f"Renders all day on {_describe_days(others)}, and sleeps on the other days."
    following = " of the next day" if 0 < end <= start else ""
    sleeps = f"from {_format_time(start)} to {_format_time(end or DAY_MINUTES)}{following}"
    return f"Sleeps {sleeps} on {_describe_days(schedule.days)}, and renders at all other times."


def describe_current_period(schedule: SleepSchedule, zone: tzinfo, instant: datetime) -> str:
    """Return in words what a schedule wants at an instant, such as "Sleeps until 19:00"."""
    wanted, _, until = merged_period_at(schedule, zone, instant)
    activity = "Sleeps" if wanted is WorkerStatus.ASLEEP else "Renders"
    if until is _NEVER:
        return f"{activity} now."
    end, today = until.astimezone(zone), instant.astimezone(zone).date()
    at_midnight = end.time() == time()
    day = end.date() - timedelta(days=at_midnight)
    relative_days = {0: "today", 1: "tomorrow"}
    when = relative_days.get((day - today).days, f"on {DAY_NAMES[day.weekday()]}")
    return f"{activity} until {'midnight' if at_midnight else f'{end:%H:%M}'} {when}."


def _describe_days(days: Sequence[int]) -> str:
    """Return names of days, such as "Monday to Friday" or "Monday, Tuesday and Sunday"."""
    names = [DAY_NAMES[day] for day in days]
    if len(days) > 2 and days[-1] - days[0] == len(days) - 1:
        return f"{names[0]} to {names[-1]}"
    return " and ".join(part for part in (", ".join(names[:-1]), names[-1]) if part)


def _format_time(minutes: int) -> str:
    return f"{minutes // 60:02}:{minutes % 60:02}"


def _sleep_period(schedule: SleepSchedule, zone: tzinfo, day: date) -> tuple[datetime, datetime]:
    start = schedule.start or 0
    end = DAY_MINUTES if schedule.end is None else schedule.end
    if end <= start:
        end += DAY_MINUTES
    midnight = datetime.combine(day, time(), zone)
    first, last = (_first_instant(midnight + timedelta(minutes=at)) for at in (start, end))
    return first, last


def _first_instant(local: datetime) -> datetime:
    """Return the first instant at which clocks show a local time, or skip it."""
    after = local.astimezone(UTC)
    shown_local = after.astimezone(local.tzinfo)
    if shown_local.replace(tzinfo=None) == local.replace(tzinfo=None):
        return after
    # `fold=1` applies the offset from after the change of the clocks.
    before = local.replace(fold=1).astimezone(UTC)
    while after - before > _SECOND:
        middle = before + (after - before) // _SECOND // 2 * _SECOND
        if middle.astimezone(local.tzinfo).utcoffset() == shown_local.utcoffset():
            after = middle
        else:
            before = middle
    return after


def find_zone(name: str) -> tzinfo:
    """Return a time zone by its IANA name. Raises `Refused`."""
    from zoneinfo import ZoneInfo, ZoneInfoNotFoundError

    try:
        return ZoneInfo(name)
    except ZoneInfoNotFoundError, ValueError, OSError:
        raise Refused(
            f"There is no time zone “{name}”.", remedy="Enter a name such as “Europe/Amsterdam”."
        ) from None


class ReadyWork(Struct, frozen=True):
    tasks: int  # How many tasks of one job are ready.
    workers: frozenset[WorkerId]  # The sleeping workers that can do these tasks.


class WakeCalls(Struct, frozen=True):
    """Counts the wake-up calls to a sleeping machine, for which tasks have waited since `needed_s`.

    Times are on the steady clock.
    """

    needed_s: float
    sent: int = 0
    sent_s: float = float("-inf")

    def is_due(self, now_s: float) -> bool:
        is_needed = now_s - self.needed_s >= PATIENCE_S
        return is_needed and self.sent < MAX_CALLS and now_s - self.sent_s >= INTERVAL_S

    def have_failed(self, now_s: float) -> bool:
        return self.sent >= MAX_CALLS and now_s - self.sent_s >= INTERVAL_S

    def have_expired(self, now_s: float) -> bool:
        return self.sent > 0 and now_s - self.sent_s > FORGET_AFTER_S


def may_be_woken(
    worker: Worker, scheduled: WorkerStatus, *, was_asleep: bool, turned_off: WhenDone | None = None
) -> bool:
    """Return whether the farm may wake a silent machine, by people's wishes and its schedule.

    `was_asleep` says that people or the schedule had put the worker to sleep before. `turned_off`
    says whether the machine went to sleep or shut down by itself once the queue was empty; the farm
    has then signed its worker off.
    """
    is_wanted = worker.requested is None or worker.requested.status is WorkerStatus.AWAKE
    is_gone = worker.status in _VANISHED or (
        turned_off is not None and worker.status is WorkerStatus.OFFLINE
    )
    return (
        is_gone
        and turned_off is not WhenDone.SHUT_DOWN
        and is_wanted
        and not was_asleep
        and scheduled is not WorkerStatus.ASLEEP
    )


def workers_to_wake(
    waiting: Sequence[ReadyWork], asleep: AbstractSet[WorkerId]
) -> frozenset[WorkerId]:
    """Return the sleeping workers to wake: at most one for each waiting task.

    `waiting` begins with the most urgent job.
    """
    needed: set[WorkerId] = set()
    for work in waiting:
        needed.update(sorted((work.workers & asleep) - needed)[: work.tasks])
    return frozenset(needed)
