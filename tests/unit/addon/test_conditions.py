"""The conditions of jobs in the panel."""

from datetime import datetime
from typing import Any

import pytest

from blender_addon.core.answers import read_job
from blender_addon.core.errors import FarmError
from blender_addon.core.remedies import remedy_for
from blender_addon.core.submission import job_conditions
from tests.unit.addon.listed_jobs import listed_job, notice

NOON = datetime.fromisoformat("2030-06-01 12:00")


def chosen(**values: Any) -> dict[str, Any]:
    usual = {"after": "", "by_frame": False, "not_before": "", "max_machines": 0, "limits": ""}
    return job_conditions(**(usual | values), now=NOON)


def test_only_chosen_conditions_are_sent() -> None:
    assert chosen(by_frame=True) == {}
    assert chosen(after="id", limits="nuke,") == {
        "after": [{"job_id": "id", "by_frame": False}], "limits": ["nuke"],
    }  # fmt: skip


def test_a_time_that_has_passed_is_tomorrow() -> None:
    assert chosen(not_before="20:00")["not_before"].startswith("2030-06-01T20:00:00")
    assert chosen(not_before="8:00")["not_before"].startswith("2030-06-02T08:00:00")
    with pytest.raises(FarmError, match=r"Not Before.*not a time"):
        chosen(not_before="tonight")


@pytest.mark.parametrize(
    ("text", "meant"),
    [
        ("8.30", "02T08:30"), ("8:15 PM", "01T20:15"), ("12am", "02T00:00"), ("2h30m", "01T14:30"),
        ("tomorrow 13:00", "02T13:00"), ("2030-06-03 9:00", "03T09:00"), ("1 h 5 min", "01T13:05"),
        ("tomorrow 9am", "02T09:00"),
    ],
)  # fmt: skip
def test_times_are_read_as_people_write_them(text: str, meant: str) -> None:
    assert chosen(done_by=text)["done_by"].startswith(f"2030-06-{meant}:00")


def test_a_deadline_in_the_past_is_refused() -> None:
    with pytest.raises(FarmError, match=r"Done By.*in the past"):
        chosen(done_by="today 9am")


def test_a_job_that_is_held_up_offers_to_continue_anyway() -> None:
    view = {"notices": [notice("waiting", "It waits.")], "action": {"kind": "continue"}}
    job = read_job(listed_job("id", "queued", view))
    assert (job.cause.text, remedy_for(job)) == ("It waits.", "continue")
