"""Sleep schedules in JSON: requests and answers."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import json

from flamenco_p2p.farm.workers import SleepSchedule
from flamenco_p2p.wire.json import BadBody, encode
from flamenco_p2p.wire.workers import parse_sleep_schedule, render_sleep_schedule

STOCK = {"is_active": True, "days_of_week": "mo tu", "start_time": "22:00", "end_time": "06:00"}
minutes = st.none() | st.integers(0, 24 * 60 - 1)


def parsed(**changes: Any) -> SleepSchedule:
    """Return the schedule in a body that differs slightly from the usual one."""
    return parse_sleep_schedule(json.encode(STOCK | changes))


@given(
    st.builds(
        SleepSchedule,
        is_active=st.booleans(),
        days=st.sets(st.integers(0, 6)).map(lambda days: tuple(sorted(days))),
        start=minutes,
        end=minutes,
        time_zone=st.sampled_from(["", "Europe/Amsterdam"]),
        is_lazy=st.booleans(),
    )
)
def test_a_schedule_is_shown_as_it_was_set(schedule: SleepSchedule) -> None:
    assert parse_sleep_schedule(encode(render_sleep_schedule(schedule))) == schedule


def test_a_schedule_without_additions_looks_as_in_flamenco() -> None:
    assert json.decode(encode(render_sleep_schedule(parsed()))) == STOCK
    every_day = SleepSchedule(is_active=False)
    assert json.decode(encode(render_sleep_schedule(every_day))) == {
        "is_active": False, "days_of_week": "", "start_time": "", "end_time": "",
    }  # fmt: skip


def test_an_end_before_the_start_is_kept() -> None:
    assert (parsed().start, parsed().end) == (22 * 60, 6 * 60)


@pytest.mark.parametrize(
    ("text", "days"),
    [
        ("", ()),
        ("  ", ()),
        (" Su MO ", (0, 6)),
        ("Monday,tuesday", (0, 1)),
        ("fri sat sat", (4, 5)),
        ("mo tu we th fr sa su", (0, 1, 2, 3, 4, 5, 6)),
    ],
)
def test_days_may_be_written_in_several_ways(text: str, days: tuple[int, ...]) -> None:
    assert parsed(days_of_week=text).days == days


@pytest.mark.parametrize("text", ["m", "mo-fr", "mox", "always", "mo; tu", "1"])
def test_an_invalid_day_is_refused_with_a_message(text: str) -> None:
    with pytest.raises(BadBody, match="is not a day of the week"):
        parsed(days_of_week=text)


@pytest.mark.parametrize(("text", "minutes"), [("", None), (" 6:05 ", 365), ("23:59", 1439)])
def test_times_may_be_written_in_several_ways(text: str, minutes: int | None) -> None:
    assert parsed(start_time=text).start == minutes
    assert parsed(end_time=text).end == minutes


@pytest.mark.parametrize("text", ["24:00", "25:99", "12:60", "6", "6:5", "-1:00", "06:00:00", "x"])
def test_an_invalid_time_is_refused_with_a_message(text: str) -> None:
    with pytest.raises(BadBody, match="is not a time of day"):
        parsed(end_time=text)


@pytest.mark.parametrize("key", STOCK)
def test_each_of_flamencos_keys_is_required(key: str) -> None:
    without = {name: value for name, value in STOCK.items() if name != key}
    with pytest.raises(BadBody, match=f"has no `{key}`"):
        parse_sleep_schedule(json.encode(without))
