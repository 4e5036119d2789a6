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
from blender_addon.core.remedies import remedy_for
from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey, format_id, format_task_id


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
    assert job_notes(replace(read_job({"id": "1"}), notices=notices)) == [*notices[::-1]]


def test_the_state_and_the_progress_of_a_job_are_those_of_the_farm() -> None:
    summary = {"state": "waiting", "done": 102, "total": 120, "noun": "frame", "machines": 0}
    job = read_job({"id": "1", "status": "active", "steps_completed": 106, "summary": summary})
    assert job_text(job) == "Waiting, 102 of 120 frames"


def test_a_node_of_version_0_1_0_tells_the_state_of_a_job_by_its_status() -> None:
    old = {"id": "1", "status": "active", "steps_completed": 3, "steps_total": 4}
    assert job_text(read_job(old)) == "Rendering, 3 of 4 steps"


def test_a_row_is_not_done_while_files_are_on_their_way() -> None:
    job = read_job({"id": "1", "name": "Shot", "status": "completed", "summary": {"state": "done"}})
    assert (job_notes(job), status_bar_text(job)) == ([], "Shot: Done, 0 frames")
    assert [one.topic for one in job_notes(replace(job, undelivered=3))] == ["delivery"]
    assert "Not delivered" in status_bar_text(replace(job, undelivered=3))


def test_a_job_with_failed_frames_says_how_many_and_one_that_was_stopped_says_why() -> None:
    summary = {"state": "failed", "done": 38, "total": 40, "noun": "frame", "failures": "2 failed"}
    raw = {"id": "1", "name": "Shot", "status": "failed", "summary": summary}
    job = read_job(raw)
    assert (job_text(job), short_job_text(job)) == ("Failed, 38 of 40 frames, 2 failed", "2 failed")
    assert ended_text(job) == "Shot has failed: 38 of 40 frames, 2 failed"
    requeued = read_job(raw | {"status": "active", "summary": summary | {"state": "rendering"}})
    assert ended_text(requeued).startswith("Shot: Rendering")
    summary |= {"failure": "The scene has no camera.", "needs_attention": True}
    stopped = read_job(raw | {"summary": summary})
    assert ended_text(stopped) == "Shot has failed: The scene has no camera."


def test_a_notice_of_a_newer_node_is_shown_and_its_unknown_action_is_not() -> None:
    notice = {"code": "new", "topic": "newer", "severity": "newest", "details": "It is new."}
    view = {
        "status": "active",
        "state": "rendering",
        "notices": [notice],
        "action": {"kind": "new"},
    }
    job = read_job({"id": "1", "view": view})
    assert [one.text for one in job_notes(job)] == ["It is new."]
    assert not remedy_for(job)


def test_the_end_of_a_job_tells_that_its_check_has_discarded_the_kept_frames() -> None:
    notices = Notice(code="kept-differs", line="No frame is kept"), Notice(line="Other")
    job = Job("id", "Shot", "type", 3, 0, status="completed", notices=notices)
    assert ended_text(job) == "Shot is done. No frame is kept"
