"""A compilation uses the time zone of the submitter."""

import os
import time
from datetime import UTC, datetime

import pytest

from flamenco_p2p.compiler.script_runner import switched_time_zone
from tests.unit.jobtypes.in_this_process import value

pytestmark = pytest.mark.on_windows

WHEN = "new Date(Date.UTC(2006, 6, 2, 22, 30))"


@pytest.mark.parametrize(
    ("zone", "hours"),
    [
        ("Europe/Berlin", "00:30"),
        ("America/New_York", "18:30"),
        ("Asia/Kolkata", "04:00"),
        ("UTC", "22:30"),
    ],
)
@pytest.mark.posix
def test_dates_in_scripts_are_in_the_time_zone(zone: str, hours: str) -> None:
    digits = "String(d.getHours()).padStart(2, '0') + ':' + String(d.getMinutes()).padStart(2, '0')"
    assert value(f"((d) => {digits})({WHEN})", time_zone=zone) == hours


@pytest.mark.parametrize(
    ("zone", "timestamp", "offset"),
    [("America/New_York", "2006-06-30_183000", 240), ("Asia/Kolkata", "2006-07-01_040000", -330)],
)
def test_a_job_is_created_in_the_time_zone(zone: str, timestamp: str, offset: int) -> None:
    when = datetime(2006, 6, 30, 22, 30, tzinfo=UTC)
    text = "((d) => [formatTimestampLocal(d), d.getTimezoneOffset(), d.unix()])(job.created)"
    assert value(text, time_zone=zone, created=when) == [timestamp, offset, when.timestamp()]


@pytest.mark.posix
def test_the_previous_time_zone_is_restored() -> None:
    before = (os.environ.get("TZ"), time.localtime(0).tm_hour)
    with switched_time_zone("Asia/Tokyo") as switched:
        assert switched
        assert time.localtime(0).tm_hour == 9
    assert (os.environ.get("TZ"), time.localtime(0).tm_hour) == before


@pytest.mark.parametrize("name", ["Nowhere/Atlantis", "../../etc/passwd", "/etc/passwd", "a\0b"])
def test_an_unknown_zone_changes_nothing(name: str) -> None:
    with switched_time_zone(name) as switched:
        assert not switched


def test_an_empty_name_is_the_time_zone_of_this_machine() -> None:
    with switched_time_zone("") as switched:
        assert switched
