"""Sleep schedules are correct despite time zones and changes of the clock."""

from datetime import UTC, datetime, timedelta, tzinfo
from zoneinfo import ZoneInfo

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import SleepSchedule
from flamenco_p2p.rules.workers.sleep import (
    PRESETS,
    describe_current_period,
    describe_schedule,
    find_zone,
    merged_period_at,
    period_at,
)

HOUR = 60
MONDAY = datetime(2026, 2, 2, tzinfo=UTC)
AMSTERDAM = ZoneInfo("Europe/Amsterdam")

zones = st.sampled_from(
    [
        UTC, AMSTERDAM, ZoneInfo("America/New_York"), ZoneInfo("Asia/Kathmandu"),
        ZoneInfo("Australia/Lord_Howe"), ZoneInfo("Pacific/Apia"), ZoneInfo("Africa/Casablanca"),
    ]
)  # fmt: skip
minutes = st.none() | st.integers(0, 24 * HOUR - 1)
schedules = st.builds(
    SleepSchedule,
    is_active=st.just(True),
    days=st.sets(st.integers(0, 6)).map(lambda days: tuple(sorted(days))),
    start=minutes,
    end=minutes,
)
instants = st.integers(0, 20 * 365 * 24 * HOUR).map(
    lambda minutes: datetime(2011, 1, 1, tzinfo=UTC) + timedelta(minutes=minutes)
)


def night(start: int | None, end: int | None, *days: int) -> SleepSchedule:
    """Return an active schedule."""
    return SleepSchedule(is_active=True, days=days, start=start, end=end)


def wanted(schedule: SleepSchedule, at: datetime, zone: tzinfo = UTC) -> W:
    """Return the status that a schedule wants at an instant."""
    return period_at(schedule, zone, at).status


def asleep_at(schedule: SleepSchedule, day: int, hour: int, minute: int = 0) -> bool:
    """Return whether a worker sleeps at a time on a day of the week, 0 for Monday."""
    at = MONDAY + timedelta(days=day, hours=hour, minutes=minute)
    return wanted(schedule, at) is W.ASLEEP


@given(schedules, zones, instants)
def test_the_status_is_constant_between_consecutive_boundaries(
    schedule: SleepSchedule, zone: tzinfo, at: datetime
) -> None:
    here = period_at(schedule, zone, at)
    assert here.since <= at < here.until
    assert period_at(schedule, zone, here.since) == here
    assert period_at(schedule, zone, here.since + (here.until - here.since) / 2) == here
    assert period_at(schedule, zone, here.until - timedelta(microseconds=1)) == here
    following = period_at(schedule, zone, here.until)
    assert following.since == here.until < following.until


@given(schedules, zones, instants)
def test_each_sleep_begins_on_a_day_of_the_schedule(
    schedule: SleepSchedule, zone: tzinfo, at: datetime
) -> None:
    here = period_at(schedule, zone, at)
    if here.status is W.ASLEEP and schedule.days:
        # Also one minute earlier: if clocks skip midnight, the day begins late.
        days = {here.since.astimezone(zone).weekday()}
        days.add((here.since - timedelta(minutes=1)).astimezone(zone).weekday())
        assert days & {*schedule.days}


@given(schedules, instants)
def test_sleep_has_the_scheduled_length_if_the_clock_does_not_change(
    schedule: SleepSchedule, at: datetime
) -> None:
    start = schedule.start or 0
    end = 24 * HOUR if schedule.end is None else schedule.end
    length = timedelta(minutes=end - start if end > start else end - start + 24 * HOUR)
    here = period_at(schedule, UTC, at)
    if here.status is W.ASLEEP:
        assert here.until - here.since == length


def test_a_night_belongs_to_the_day_on_which_it_begins() -> None:
    schedule = night(22 * HOUR, 6 * HOUR, 4)
    assert not asleep_at(schedule, 4, 5)
    assert not asleep_at(schedule, 4, 21, 59)
    assert asleep_at(schedule, 4, 22)
    assert asleep_at(schedule, 5, 5, 59)
    assert not asleep_at(schedule, 5, 6)
    assert not asleep_at(schedule, 5, 22)


def test_sunday_night_ends_on_monday() -> None:
    schedule = night(22 * HOUR, 6 * HOUR, 6)
    assert asleep_at(schedule, 0, 3)
    assert asleep_at(schedule, 6, 23)


def test_sleep_includes_its_start_but_not_its_end() -> None:
    schedule = night(9 * HOUR, 17 * HOUR, 0, 1)
    assert asleep_at(schedule, 0, 9)
    assert asleep_at(schedule, 1, 16, 59)
    assert not asleep_at(schedule, 1, 17)
    assert not asleep_at(schedule, 2, 12)


def test_missing_times_are_the_ends_of_the_day() -> None:
    assert asleep_at(night(None, 6 * HOUR, 0), 0, 0)
    assert not asleep_at(night(None, 6 * HOUR, 0), 0, 6)
    assert asleep_at(night(22 * HOUR, None, 0), 0, 23, 59)
    assert not asleep_at(night(22 * HOUR, None, 0), 1, 0)
    assert asleep_at(night(None, None, 0), 0, 12)
    assert not asleep_at(night(None, None, 0), 1, 0)


def test_a_schedule_without_days_applies_to_every_day() -> None:
    assert all(asleep_at(night(9 * HOUR, 10 * HOUR), day, 9) for day in range(7))


def test_from_a_time_until_the_same_time_are_24_hours() -> None:
    schedule = night(8 * HOUR, 8 * HOUR, 0)
    assert asleep_at(schedule, 0, 8)
    assert asleep_at(schedule, 1, 7, 59)
    assert not asleep_at(schedule, 1, 8)


def test_constant_sleep_has_a_boundary_each_day() -> None:
    here = period_at(night(None, None), UTC, MONDAY + timedelta(hours=12))
    assert here == (W.ASLEEP, MONDAY, MONDAY + timedelta(days=1))


def test_a_skipped_time_is_the_moment_of_the_clock_change() -> None:
    jump = datetime(2026, 3, 29, 1, 0, tzinfo=UTC)  # 2:00 becomes 3:00
    here = period_at(night(2 * HOUR + 30, 2 * HOUR + 45), AMSTERDAM, jump)
    assert here.status is W.AWAKE  # the whole sleep is in the skipped hour
    assert here.since == jump
    ending = period_at(night(1 * HOUR, 2 * HOUR + 30), AMSTERDAM, jump - timedelta(minutes=1))
    assert (ending.status, ending.until) == (W.ASLEEP, jump)


def test_the_first_of_two_equal_times_is_used() -> None:
    first = datetime(2026, 10, 25, 0, 30, tzinfo=UTC)  # 2:30, and an hour later again
    schedule = night(2 * HOUR + 30, 4 * HOUR)
    here = period_at(schedule, AMSTERDAM, first)
    assert (here.status, here.since) == (W.ASLEEP, first)
    assert here.until == datetime(2026, 10, 25, 3, 0, tzinfo=UTC)
    assert wanted(schedule, first + timedelta(minutes=45), AMSTERDAM) is W.ASLEEP


@pytest.mark.parametrize("month", [1, 7])
def test_times_are_in_the_given_zone(month: int) -> None:
    at = datetime(2026, month, 7, 20, 30, tzinfo=UTC)
    in_summer = month == 7
    assert (wanted(night(22 * HOUR, None), at, AMSTERDAM) is W.ASLEEP) == in_summer


def test_no_worker_sleeps_on_a_skipped_day() -> None:
    apia = ZoneInfo("Pacific/Apia")  # without a Friday, 30 December 2011
    friday = night(9 * HOUR, 17 * HOUR, 4)
    at = datetime(2011, 12, 29, 9, tzinfo=UTC)
    while at < datetime(2012, 1, 2, tzinfo=UTC):
        assert wanted(friday, at, apia) is W.AWAKE
        at += timedelta(hours=1)


@pytest.mark.parametrize("name", ["Nowhere/Town", "../etc/passwd", "/etc/passwd", "Europe", "\0"])
def test_an_unknown_time_zone_is_rejected(name: str) -> None:
    with pytest.raises(Refused, match="There is no time zone"):
        find_zone(name)


@given(schedules, zones, instants)
def test_a_merged_period_ends_when_the_status_changes(
    schedule: SleepSchedule, zone: tzinfo, at: datetime
) -> None:
    here = merged_period_at(schedule, zone, at)
    assert here.status is wanted(schedule, at, zone)
    if here.until.year < 9999:
        assert wanted(schedule, here.until, zone) is not here.status
        assert wanted(schedule, here.until - timedelta(microseconds=1), zone) is here.status


@pytest.mark.parametrize(
    ("schedule", "words"),
    [
        (PRESETS["always"], "Renders at any time."),
        (PRESETS["nights"], "Renders from 19:00 to 08:00, every day."),
        (
            PRESETS["nights-and-weekends"],
            "Sleeps from 08:00 to 19:00 on Monday to Friday, and renders at all other times.",
        ),
        (
            PRESETS["weekends"],
            "Renders all day on Saturday and Sunday, and sleeps on the other days.",
        ),
        (night(None, None), "Sleeps all the time."),
        (night(9 * HOUR, 9 * HOUR), "Sleeps all the time."),
        (
            night(22 * HOUR, 6 * HOUR, 0, 2, 4),
            "Sleeps from 22:00 to 06:00 of the next day on Monday, Wednesday and Friday,"
            " and renders at all other times.",
        ),
    ],
)
def test_a_schedule_is_described_in_words(schedule: SleepSchedule, words: str) -> None:
    assert describe_schedule(schedule) == words


@pytest.mark.parametrize(
    ("schedule", "day", "hour", "words"),
    [
        (PRESETS["always"], 0, 3, "Renders now."),
        (night(None, None), 0, 3, "Sleeps now."),
        (PRESETS["nights"], 0, 12, "Sleeps until 19:00 today."),
        (PRESETS["nights"], 0, 3, "Renders until 08:00 today."),
        (PRESETS["nights"], 0, 20, "Renders until 08:00 tomorrow."),
        (PRESETS["nights-and-weekends"], 4, 20, "Renders until 08:00 on Monday."),
        (PRESETS["weekends"], 1, 12, "Sleeps until midnight on Friday."),
        (PRESETS["weekends"], 6, 12, "Renders until midnight today."),
    ],
)
def test_the_current_period_is_described_in_words(
    schedule: SleepSchedule, day: int, hour: int, words: str
) -> None:
    instant = MONDAY + timedelta(days=day, hours=hour)
    assert describe_current_period(schedule, UTC, instant) == words


def test_the_described_end_respects_a_change_of_the_clock() -> None:
    spring = datetime(2024, 3, 30, 23, tzinfo=AMSTERDAM)
    assert (
        describe_current_period(PRESETS["nights"], AMSTERDAM, spring)
        == "Renders until 08:00 tomorrow."
    )
