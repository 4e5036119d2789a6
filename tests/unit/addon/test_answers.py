"""The add-on reads the farm's answers."""

from dataclasses import replace

from blender_addon.core.answers import Job, Notice, read_job, read_test_frames
from blender_addon.core.formatting import (
    ended_text,
    job_notes,
    job_text,
    short_job_text,
    short_text,
    status_bar_text,
)
from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey, format_id, format_task_id
from tests.unit.addon.listed_jobs import listed_job, notice


def test_the_frames_before_the_pause_are_the_test_frames() -> None:
    rows = [
        [1, "bake", "blender", "completed", 1, 1, "", 0, ""],
        [26, "test-7", "blender", "completed", 1, 1, "", 0, "7", "test", ""],
        [27, "look-at-test-frames", "pause", "queued", 0, 1, "", 0, ""],
        [28, "render-1", "blender", "completed", 1, 1, "", 0, "1"],
    ]
    job = clock.fresh_job_id()
    [found] = read_test_frames(format_id(job), {"cells": rows})
    assert (found.frame, found.task_id) == (7, format_task_id(TaskKey(job, 26)))


def test_a_line_has_at_most_ten_words() -> None:
    assert short_text("It is short.", "Short") == "It is short"
    assert short_text("word " * 11, "Short") == "Short"
    assert short_text("word " * 11) == "word " * 9 + "word…"


def test_the_most_urgent_note_of_a_job_is_first() -> None:
    kinds = [("other", "info"), ("remark", "warning"), ("waiting", "info"), ("failure", "error")]
    notices = tuple(Notice(topic=topic, severity=severity) for topic, severity in kinds)
    assert job_notes(replace(read_job(listed_job()), notices=notices)) == [*notices[::-1]]


def test_the_state_and_the_progress_of_a_job_are_those_of_the_farm() -> None:
    view = {"state": "waiting", "progress": "102 of 120 frames"}
    job = read_job(listed_job(view=view, steps_completed=106))
    assert job_text(job) == "Waiting, 102 of 120 frames"


def test_a_row_is_not_done_while_files_are_on_their_way() -> None:
    job = read_job(
        listed_job("1", "completed", {"state": "done", "progress": "3 frames"}, name="Shot")
    )
    assert (job_notes(job), status_bar_text(job)) == ([], "Shot: Done, 3 frames")
    assert [one.topic for one in job_notes(replace(job, undelivered=3))] == ["delivery"]
    assert "Not delivered" in status_bar_text(replace(job, undelivered=3))


def test_a_job_with_failed_frames_says_how_many_and_one_that_was_stopped_says_why() -> None:
    view = {"state": "failed", "progress": "38 of 40 frames, 2 failed", "failures": "2 failed"}
    job = read_job(listed_job("1", "failed", view, name="Shot"))
    assert (job_text(job), short_job_text(job)) == ("Failed, 38 of 40 frames, 2 failed", "2 failed")
    assert ended_text(job) == "Shot has failed: 38 of 40 frames, 2 failed"
    requeued = read_job(listed_job("1", "active", view | {"state": "rendering"}, name="Shot"))
    assert ended_text(requeued).startswith("Shot: Rendering")
    view |= {"notices": [notice("failure", "The scene has no camera.")], "needs_attention": True}
    stopped = read_job(listed_job("1", "failed", view, name="Shot"))
    assert ended_text(stopped) == "Shot has failed: The scene has no camera."


def test_the_end_of_a_job_tells_that_its_check_has_discarded_the_kept_frames() -> None:
    notices = Notice(code="kept-differs", line="No frame is kept"), Notice(line="Other")
    job = Job("id", "Shot", "type", 3, 0, status="completed", notices=notices)
    assert ended_text(job) == "Shot is done. No frame is kept"
