"""Attempts and errors in JSON."""

from msgspec.structs import replace

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_reports import Failure, Repair, RepairKind
from flamenco_p2p.farm.jobs import Attempt
from flamenco_p2p.rules.activities import quoted_error
from flamenco_p2p.rules.errors import group_errors
from flamenco_p2p.wire.job_reports import render_attempts, render_errors
from tests.unit.wire import examples as the
from tests.unit.wire.examples import as_json


def test_a_running_attempt_has_lasted_until_now() -> None:
    ended = Attempt(
        id=the.ATTEMPT_ID, epoch=1, worker=the.WORKER_ID, started_ms=the.NOON_MS,
        ended_ms=the.NOON_MS + 1500, outcome="failed", message="it broke",
    )  # fmt: skip
    running = replace(ended, ended_ms=None, outcome="", message="")
    shown = as_json(
        render_attempts(the.TASK_KEY, [ended, running], lambda _: None, the.NOON_MS + 4000)
    )
    first, second = shown["attempts"]
    assert (first["seconds"], first["outcome"], first["message"]) == (1.5, "failed", "it broke")
    assert first["worker"] == {"id": the.WORKER_TEXT, "name": "", "address": ""}
    assert (second["seconds"], second["outcome"]) == (4.0, "running")
    assert "ended" not in second


def test_errors_contain_the_names_of_known_workers() -> None:
    gone = WorkerId(b"g" * 16)
    failures = [
        Failure(
            task=the.TASK_KEY, attempt=the.ATTEMPT_ID, worker=worker, ended_ms=the.NOON_MS,
            message="frame 7 broke", error=quoted_error("frame 7 broke"),
        )
        for worker in (the.WORKER_ID, gone)
    ]  # fmt: skip
    workers = {the.WORKER_ID: the.PLAIN_WORKER}
    (group,) = group_errors(failures)
    repair = Repair(kind=RepairKind.CPU, label="Render on CPUs")
    rendered = render_errors(the.PLAIN_JOB, [(group, "Frame 7: It broke.", repair)], workers.get)
    (error,) = as_json(rendered)["errors"]
    assert (error["message"], error["count"], error["tasks"]) == ("frame # broke", 2, 1)
    assert error["task_numbers"] == str(the.TASK_KEY.no)
    assert "remedy" not in error
    assert error["failure"] == "Frame 7: It broke."
    assert error["repair"] == {"kind": "cpu", "label": "Render on CPUs"}
    assert {worker["name"] for worker in error["workers"]} == {"attic", ""}
    assert error["first"] == error["last"] == the.NOON
    assert error["example"]["message"] == "frame 7 broke"
