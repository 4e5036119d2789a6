"""A job's progress, computed from answers and events."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.cli.jobs.progress import JobProgress
from flamenco_p2p.client.base_client import as_record
from flamenco_p2p.wire.events import EventTaskUpdate
from flamenco_p2p.wire.job_reports import JobDetails
from flamenco_p2p.wire.tasks import TaskSummary

STATUSES = ["queued", "active", "completed", "failed", "soft-failed", "canceled", "paused"]


def task(no: int, status: str, done: int = 0, total: int = 1) -> dict[str, Any]:
    return {
        "id": f"task-{no:06}",
        "name": f"render-{no}",
        "status": status,
        "steps_completed": done,
        "steps_total": total,
        "worker": {"id": "", "name": "anna", "address": ""},
    }


def watched(*tasks: dict[str, Any]) -> JobProgress:
    job = JobProgress("job", "orrery")
    job.update_tasks(as_record(tasks, list[TaskSummary]))
    return job


def test_each_frame_of_a_chunk_has_a_status() -> None:
    job = watched(task(1, "completed", 3, 3), task(2, "active", 1, 3), task(3, "queued"))
    done, active, queued = "completed", "active", "queued"
    assert job.step_statuses(200) == [done, done, done, done, active, queued, queued]


def test_a_failed_chunk_shows_which_frames_it_had_saved() -> None:
    assert watched(task(1, "failed", 1, 3)).step_statuses(200) == ["completed", "failed", "failed"]


def test_grouped_frames_show_the_worst_status() -> None:
    tasks = [task(no, "completed") for no in range(1000)]
    tasks[777] = task(777, "failed")
    cells = watched(*tasks).step_statuses(200)
    assert len(cells) == 200
    assert cells.count("failed") == 1
    assert cells[155] == "failed"


@given(
    st.lists(st.tuples(st.sampled_from(STATUSES), st.integers(0, 9), st.integers(0, 9))),
    st.integers(1, 300),
)
def test_statuses_fit_the_width(tasks: list[tuple[str, int, int]], width: int) -> None:
    job = watched(
        *(task(no, status, done, total) for no, (status, done, total) in enumerate(tasks))
    )
    assert len(job.step_statuses(width)) <= width


def test_tasks_are_sorted_by_their_number() -> None:
    job = watched(task(2, "queued"), task(1, "completed"))
    assert job.step_statuses(200) == ["completed", "queued"]


def test_an_event_updates_its_task_at_once() -> None:
    job = watched(task(1, "queued"), task(2, "queued"))
    job.update_task(as_record({**task(2, "active"), "activity": "rendering"}, EventTaskUpdate))
    assert [(one.name, job.activities[one.id], one.worker.name) for one in job.active_tasks()] == [
        ("render-2", "rendering", "anna")
    ]


def test_a_task_that_moves_does_not_take_the_last_words_of_its_old_machine_along() -> None:
    job = watched(task(1, "queued"))
    moved = {"previous_status": "queued", "worker": {"uuid": "b", "name": "berta"}}
    event = {**task(1, "active"), **moved, "activity": "Its machine stopped reporting"}
    job.update_task(as_record(event, EventTaskUpdate))
    assert (job.activities, job.active_tasks()[0].worker.id) == ({}, "b")


def test_an_event_about_an_unlisted_task_is_ignored() -> None:
    job = watched(task(1, "queued"))
    job.update_task(as_record(task(9, "active"), EventTaskUpdate))
    assert job.active_tasks() == []


@pytest.mark.parametrize("status", ["completed", "failed", "canceled", "deleted"])
def test_a_job_with_a_final_status_is_finished(status: str) -> None:
    job = watched(task(1, "completed"))
    job.status = status
    assert job.is_finished


@pytest.mark.parametrize("status", ["queued", "active", "paused", "cancel-requested"])
def test_a_job_that_may_continue_is_not_finished(status: str) -> None:
    job = watched(task(1, "queued"))
    job.status = status
    assert not job.is_finished


def test_a_large_job_is_shown_from_its_sums_and_a_single_failure_stays_visible() -> None:
    job = watched(task(7, "failed"))
    counts = {"completed": 50_000, "failed": 1, "queued": 49_999}
    job.totals = as_record(
        {"tasks": counts, "steps_completed": 100_000, "steps_total": 200_000}, JobDetails
    )
    assert job.step_statuses(10) == ["completed"] * 4 + ["failed"] + ["queued"] * 5
