"""The details of a job as lines."""

from typing import Any

from flamenco_p2p.cli.jobs.listing import (
    JobReport,
    detail_lines,
    doubtful_frame_lines,
    machine_time_lines,
)
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.files.artifacts import DoubtfulFrame
from flamenco_p2p.wire.job_reports import JobMachineTime

JOB: dict[str, Any] = {
    "id": "019c23db-8b14-7000-8000-000000000000", "name": "shot7", "status": "active",
    "activity": "", "tasks": {"completed": 12, "active": 2, "queued": 86}, "at_work": [],
    "blocklist": [], "type": "simple-blender-render", "priority": 50,
    "created": "2026-02-03T14:15:16.5Z",
    "summary": {"state": "rendering", "done": 12, "total": 100, "noun": "frame", "machines": 2},
    "view": {"state": "rendering", "progress": "12 of 100 frames"},
}  # fmt: skip


def test_a_plain_job_has_two_lines() -> None:
    assert list(detail_lines(as_record(JOB, JobReport))) == [
        "shot7 (019c23db-8b14), rendering, 12 of 100 frames.",
        "Type simple-blender-render, priority 50.",
    ]


def test_all_known_details_are_shown() -> None:
    more = {
        "at_work": [{"name": "anna"}, {"name": "berta"}],
        "eta": {"earliest_s": 600, "likely_s": 750, "latest_s": 3723},
        "blocklist": [{"worker_name": "carla", "task_type": "blender"}],
        "blender": {"version": "4.2", "newer_allowed": True},
        "submitter": "rosa",
        "comment": "last try",
        "frame": {"done": 0.625, "left_s": 75},
    }
    text = "\n".join(detail_lines(as_record(JOB | more, JobReport)))
    assert "Active machines: anna, berta." in text
    assert "time left: 12:30 (between 10:00 and 1:02:03)" in text
    assert "carla (blender)" in text
    assert "62 % of the present frame, 1:15 left." in text
    assert "Blender 4.2 or newer." in text
    assert "Submitted by rosa" in text
    assert "Comment: last try" in text


def test_the_blender_of_all_frames_is_shown_once_it_is_chosen() -> None:
    blender = {"version": "4.2", "newer_allowed": True, "chosen": "5.0"}
    assert "Blender 5.0." in "\n".join(
        detail_lines(as_record(JOB | {"blender": blender}, JobReport))
    )


def test_a_job_that_is_late_has_only_the_finish_time_of_its_deadline() -> None:
    late = {"state": "late", "sentence": "It is done at about 09:00, not by 08:00."}
    more = {"eta": {"earliest_s": 6, "latest_s": 7}, "summary": JOB["summary"] | {"deadline": late}}
    assert "time left" not in "\n".join(detail_lines(as_record(JOB | more, JobReport)))


def test_a_job_that_has_stopped_does_not_say_that_it_was_resumed() -> None:
    def is_shown(status: str, cause: str) -> bool:
        more = {"status": status, "cause": cause, "activity": "Why not"}
        return next(detail_lines(as_record(JOB | more, JobReport))).endswith("Why not")

    assert is_shown("active", "resumed")
    assert is_shown("canceled", "canceled")
    assert not is_shown("canceled", "resumed")
    assert not is_shown("paused", "resumed")


def test_a_missing_estimate_is_explained() -> None:
    text = "\n".join(
        detail_lines(as_record(JOB | {"eta": {"why": "The job is paused."}}, JobReport))
    )
    assert "cannot be estimated: The job is paused." in text


def test_suspicious_frames_are_listed_by_their_fault() -> None:
    frames = [{"frame": n, "fault": "black" if n < 9 else "another size"} for n in (3, 4, 5, 7, 9)]
    assert list(doubtful_frame_lines(as_record(frames, list[DoubtfulFrame]))) == [
        "Suspicious: frames 3-5,7 (black), frame 9 (another size)."
    ]
    assert not list(doubtful_frame_lines([]))


def test_the_machine_time_says_how_much_was_rendering_if_that_is_known() -> None:
    known = {"seconds": 750.2, "summary": "41 % of it rendering", "advice": "50 % went into …"}
    assert list(machine_time_lines(as_record(known, JobMachineTime))) == [
        "Machine time 12:30, 41 % of it rendering.",
        "50 % went into …",
    ]
    assert list(machine_time_lines(as_record({"seconds": 750.2}, JobMachineTime))) == [
        "Machine time 12:30."
    ]
    assert not list(machine_time_lines(as_record({"seconds": 0}, JobMachineTime)))
