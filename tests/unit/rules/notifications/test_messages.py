"""Notifications respect quiet hours, and summarize jobs."""

import pytest

from flamenco_p2p.farm.journal import JournalEntry, Requester
from flamenco_p2p.rules.notifications import (
    MAX_JOBS_PER_MESSAGE,
    JobNews,
    escape_html,
    is_quiet_time,
    notification_text,
    parse_quiet_hours,
)


def line(what: str = "finished “7”", deed: str = "completed") -> JournalEntry:
    """Return a journal entry about a job."""
    return JournalEntry(
        id=b"1", at_ms=0, asker=Requester("", ""), who="the farm", what=what, topic="jobs",
        deed=deed,
        about=bytes(16),
    )  # fmt: skip


@pytest.mark.parametrize(
    ("hours", "time", "quiet"),
    [
        ("", (3, 0), False),
        ("22:00-07:00", (21, 59), False),
        ("22:00-07:00", (22, 0), True),
        ("22:00-07:00", (6, 59), True),
        ("22:00-07:00", (7, 0), False),
        ("12:00 - 13:30", (13, 29), True),
        ("12:00 - 13:30", (13, 30), False),
    ],
)
def test_quiet_hours_may_include_midnight(
    hours: str, time: tuple[int, int], *, quiet: bool
) -> None:
    assert is_quiet_time(hours, time[0] * 60 + time[1]) is quiet


@pytest.mark.parametrize("text", ["at night", "22-7", "24:00-07:00"])
def test_invalid_quiet_hours_are_rejected(text: str) -> None:
    with pytest.raises(ValueError, match="22:00-07:00"):
        parse_quiet_hours(text)


def test_many_jobs_are_one_message_without_mentions() -> None:
    text = notification_text(
        [JobNews(entry=line("finished “@all”"))] * (MAX_JOBS_PER_MESSAGE + 3),
        "http://anna",
        escape_html,
    )
    assert "@all" not in text
    assert text.endswith("And 3 more.")


def test_a_message_says_who_submitted_the_job_how_long_it_took_and_why_it_failed() -> None:
    failed = JobNews(
        entry=line("could not finish “7”"), submitter="ana", took_ms=7_800_000,
        reason="Blender cannot read a.blend.",
    )  # fmt: skip
    assert notification_text([failed], "http://anna").startswith(
        "The farm could not finish “7”, submitted by ana 2 hours 10 minutes earlier. "
        "Blender cannot read a.blend. http://anna/jobs/"
    )
