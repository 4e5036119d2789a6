"""Times before which a job does not start."""

from datetime import datetime
from zoneinfo import ZoneInfo

import pytest

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.common.jobs.typed_times import parse_deadline, parse_start_time

NOW = datetime(2030, 3, 30, 12, 0, 30, tzinfo=ZoneInfo("Europe/Amsterdam"))  # summer time is next


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("20:00", "2030-03-30T20:00:00+01:00"), ("8:00", "2030-03-31T08:00:00+02:00"),
        ("12:00", "2030-03-30T12:00:00+01:00"), ("24h", "2030-03-31T13:00:30+02:00"),
        ("2030-12-24 20:00", "2030-12-24T20:00:00+01:00"), ("now", None),
        ("8pm", "2030-03-30T20:00:00+01:00"), ("12:30 AM", "2030-03-31T00:30:00+01:00"),
        ("tomorrow 8:00", "2030-03-31T08:00:00+02:00"), ("12pm", "2030-03-30T12:00:00+01:00"),
        ("Tomorrow at 8pm", "2030-03-31T20:00:00+02:00"),
        ("8.30", "2030-03-31T08:30:00+02:00"), ("8.30pm tomorrow", "2030-03-31T20:30:00+02:00"),
        ("Monday at noon", "2030-04-01T12:00:00+02:00"), ("24:00", "2030-03-30T23:59:59+01:00"),
        ("1.50h", "2030-03-30T13:30:30+01:00"), ("in 2h30m", "2030-03-30T14:30:30+01:00"),
        ("1d", "2030-03-31T13:00:30+02:00"), ("2 days 1h", "2030-04-01T14:00:30+02:00"),
    ],
)  # fmt: skip
def test_a_time_of_day_is_the_next_one(text: str, expected: str | None) -> None:
    start = parse_start_time(text, NOW)
    assert (start and start.isoformat()) == expected


@pytest.mark.parametrize("text", ["25:00", "20", "tonight", "13pm", "tomorrow", "9999999999h"])
def test_other_texts_are_refused(text: str) -> None:
    with pytest.raises(Refused, match="not a time like 9:00"):
        parse_start_time(text, NOW)


def test_a_date_in_the_past_is_refused() -> None:
    with pytest.raises(Refused, match="in the past"):
        parse_start_time("2029-12-24 20:00", NOW)


@pytest.mark.parametrize(
    ("text", "why"), [("Saturday 9am", "in the past. It is 2030"), ("by dawn", "not a time")]
)
def test_a_refused_deadline_names_its_cause(text: str, why: str) -> None:
    with pytest.raises(Refused, match=why):
        parse_deadline(text, NOW)
