"""Commands for workers: status, tags, sleep schedules, and which workers may run a job."""

import re
from typing import Any

import pytest

from tests.integration.farm.api.requests import eventually
from tests.integration.farm.terminal import Farm

pytestmark = pytest.mark.usefixtures("forked_nodes")

ECHO = ("submit", "--type", "echo-sleep-test", "--set", "message=hello")


def worker(farm: Farm) -> dict[str, Any]:
    """Return the one worker of the farm."""
    [one] = farm.answer("workers")["workers"]
    return dict(one)


def test_a_worker_is_put_to_sleep_woken_and_deleted(started: Farm) -> None:
    eventually(lambda: worker(started)["status"] == "awake")
    eventually(lambda: "anna" in started.run("workers", "--status", "ready,error").stdout)
    assert "asleep" in started.run("worker", "anna", "sleep").stdout  # or will be
    eventually(lambda: worker(started)["status"] == "asleep")
    assert "no such machines" in started.run("workers", "--status", "ready").stdout
    assert "anna" in started.run("workers", "--status", "in use,asleep").stdout
    started.run("workers", "--status", "ready,tired", expect=2)
    output = started.answer("worker", "anna", "wake")
    assert output.get("status_change", output)["status"] == "awake"  # unless it is awake already
    eventually(lambda: worker(started)["status"] == "awake")
    assert "no change is requested" in started.run("worker", "anna", "wake").stdout
    assert "no machine “bert”" in started.run("worker", "bert", "sleep", expect=2).stderr
    started.run("worker", "anna", "delete", expect=1)  # the question is not answered
    was = worker(started)["id"]
    assert "is deleted" in started.run("worker", was, "delete", "--yes").stdout
    assert was not in started.run("workers", "--json").stdout


def test_tags_are_created_assigned_renamed_and_deleted(farm: Farm) -> None:
    assert "There are no tags" in farm.run("tags").stdout
    made = farm.answer("tags", "create", "gpu", "--description", "fast")
    assert (made["name"], made["description"]) == ("gpu", "fast")
    assert "already" in farm.run("tags", "create", "gpu", expect=2).stderr
    farm.run("tags", "create", "night")
    assert "the tags “gpu”, “night”" in farm.run("tags", "assign", "anna", "night", "gpu").stdout
    assert "anna" in farm.run("workers", "--tag", "gpu", "--search", "ANN").stdout
    assert "no such machines" in farm.run("workers", "--tag", "gpu", "--status", "error").stdout
    assert "“gpu” is renamed to “graphics”" in farm.run("tags", "rename", "gpu", "graphics").stdout
    assert "graphics" in farm.run("tags").stdout
    assert "is deleted" in farm.run("tags", "delete", "night", "--yes").stdout
    assert [tag["name"] for tag in worker(farm)["tags"]] == ["graphics"]
    assert "has no tags" in farm.run("tags", "assign", "anna", "--none").stdout
    assert "Which tags?" in farm.run("tags", "assign", "anna", expect=2).stderr
    assert "no tag “x”" in farm.run("tags", "delete", "x", "--yes", expect=2).stderr
    assert "no tag “x”" in farm.run("workers", "--tag", "x", expect=2).stderr


def test_a_sleep_schedule_is_created_shown_changed_and_turned_off(farm: Farm) -> None:
    assert "has no schedule" in farm.run("schedule", "anna").stdout
    assert "has no schedule" in farm.run("schedule", "anna", "--off", expect=2).stderr
    assert "has no schedule" in farm.run("schedule", "anna", "--after-task", expect=2).stderr
    night = ("--days", "fr,sa", "--from", "22:00", "--to", "6:00", "--zone", "Europe/Amsterdam")
    output = farm.run("schedule", "anna", *night, "--after-task").stdout
    assert "sleeps fr sa 22:00-06:00, Europe/Amsterdam; a running frame may finish" in output
    assert farm.answer("schedule", "anna", "--show") == {
        "is_active": True, "days_of_week": "fr sa", "start_time": "22:00", "end_time": "06:00",
        "time_zone": "Europe/Amsterdam", "is_lazy": True,
    }  # fmt: skip
    assert (
        "every day 22:00-07:30"
        in farm.run("schedule", "anna", "--days", "all", "--to", "7:30").stdout
    )
    assert "22:00-07:30" in farm.run("workers").stdout
    assert "does not follow its schedule" in farm.run("schedule", "anna", "--off").stdout
    assert "does not follow its schedule" in farm.run("schedule", "anna", "--now").stdout
    for wrong, words in (
        (("--from", "25:00"), "not a time of day"),
        (("--days", "mo-fr"), "not a day of the week"),
        (("--zone", "Mars/Base"), "no time zone"),
        (("--off", "--from", "22:00"), "cannot be combined"),
        (("--off", "--show"), "cannot be combined"),
    ):
        assert words in farm.run("schedule", "anna", *wrong, expect=2).stderr


def test_a_sleep_schedule_is_created_from_render_times(farm: Farm) -> None:
    output = farm.run("schedule", "anna", "--render", "nights-and-weekends", "--zone", "UTC").stdout
    assert "Sleeps from 08:00 to 19:00 on Monday to Friday, and renders at all other" in output
    assert re.search(r"(Sleeps|Renders) until \d\d:00 (today|tomorrow|on Monday)\.", output)
    assert "Renders from 20:00 to 07:00, every day." in " ".join(
        farm.run("schedule", "anna", "--render", "20:00-7:00", "--after-task").stdout.split()
    )
    assert farm.answer("schedule", "anna") == {
        "is_active": True, "days_of_week": "", "start_time": "07:00", "end_time": "20:00",
        "time_zone": "UTC", "is_lazy": True,
    }  # fmt: skip
    assert "Renders at any time" in farm.run("schedule", "anna", "--render", "always").stdout
    for wrong, words in (
        (("--render", "sometimes"), "weekends, or hours such as 19:00-08:00"),
        (("--render", "nights", "--from", "22:00"), "Give one or the other"),
    ):
        refusal = " ".join(farm.run("schedule", "anna", *wrong, expect=2).stderr.split())
        assert words in refusal


def test_a_job_with_a_tag_of_no_worker_explains_why_it_waits(farm: Farm) -> None:
    farm.run("tags", "create", "gpu")
    output = farm.run(*ECHO, "--name", "heavy", "--tag", "gpu")
    assert "has the tag “gpu”" in output.stderr
    why = farm.run("why", "heavy").stdout
    assert "heavy" in why
    assert "anna: It does not have the tag “gpu”." in why
    reasons = farm.answer("why", "heavy/1")["reasons"]
    assert [reason["code"] for reason in reasons] == ["no-tag"]
    assert "heavy" in farm.run("jobs", "--tag", "gpu").stdout
    assert "cannot be estimated: No machine that can work" in farm.run("jobs", "heavy").stdout
    assert "Which tag?" in farm.run("tag", "heavy", expect=2).stderr
    assert "no tag “x”" in farm.run("tag", "heavy", "x", expect=2).stderr
    assert "Only machines with the tag gpu" in farm.run("tag", "heavy", "gpu").stdout
    assert "All machines can work on heavy" in farm.run("tag", "heavy", "--none").stdout
    assert "No machine is blocked" in farm.run("blocklist", "heavy").stdout
    assert farm.answer("blocklist", "heavy", "--clear") == []
    assert "completed" in farm.run("log", "heavy/1", "--follow").stdout
