"""The status of a task follows the table in the rule's docstring."""

from collections import Counter

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.jobs import Tally
from flamenco_p2p.farm.statuses import JobStatus, TaskState, TaskStatus
from flamenco_p2p.rules.jobs.status import (
    FINAL_STATUSES,
    count_by_status,
    task_states_for,
    task_status,
)

WAITING = TaskState.WAITING
EVERY_JOB = list(JobStatus)

# state, leased, jobs, failed workers, status
TABLE: list[tuple[TaskState, list[bool], list[str], list[int], str]] = [
    (TaskState.DONE, [False, True], [*EVERY_JOB], [0, 2], "completed"),
    (TaskState.FAILED, [False, True], [*EVERY_JOB], [0, 2], "failed"),
    (TaskState.CANCELED, [False, True], [*EVERY_JOB], [0, 2], "canceled"),
    (WAITING, [False, True], ["canceled", "failed"], [0, 2], "canceled"),
    (WAITING, [True], ["queued", "active", "paused", "pause-requested"], [0, 2], "active"),
    (WAITING, [False], ["paused", "pause-requested"], [0, 2], "paused"),
    (WAITING, [False], ["queued", "active", "under-construction"], [1, 2], "soft-failed"),
    (WAITING, [False], ["queued", "active", "under-construction"], [0], "queued"),
]


@pytest.mark.parametrize(("state", "helds", "jobs", "failures", "status"), TABLE)
def test_a_task_has_the_status_of_the_matching_row(
    state: TaskState, helds: list[bool], jobs: list[str], failures: list[int], status: str
) -> None:
    found = {
        task_status(state=state, leased=held, failed_workers=failed_at, job=JobStatus(job))
        for held in helds
        for job in jobs
        for failed_at in failures
    }
    assert found == {status}


@given(st.sampled_from(TaskState), st.booleans(), st.integers(0, 9), st.sampled_from(JobStatus))
def test_every_task_has_a_status(
    state: TaskState, leased: bool, failed_at: int, job: JobStatus
) -> None:
    status = task_status(state=state, leased=leased, failed_workers=failed_at, job=job)
    assert isinstance(status, TaskStatus)
    assert (status is TaskStatus.COMPLETED) == (state is TaskState.DONE)


@given(st.sampled_from(sorted(FINAL_STATUSES)), st.booleans(), st.integers(0, 9))
def test_a_jobs_status_does_not_change_ended_tasks(
    state: TaskState, leased: bool, failed_at: int
) -> None:
    seen = {
        task_status(state=state, leased=leased, failed_workers=failed_at, job=job)
        for job in JobStatus
    }
    assert len(seen) == 1


def test_a_running_task_stays_active_while_its_job_is_pausing() -> None:
    status = task_status(
        state=WAITING, leased=True, failed_workers=0, job=JobStatus.PAUSE_REQUESTED
    )
    assert status is TaskStatus.ACTIVE


@pytest.mark.parametrize("job", list(JobStatus))
@pytest.mark.parametrize("soft_failed", [0, 2])
def test_counts_by_status_match_the_status_of_each_task(job: JobStatus, soft_failed: int) -> None:
    tally = Tally(total=20, ready=4, active=3, done=5, failed=1, canceled=2)
    seen = Counter(
        task_status(state=state, leased=leased, failed_workers=failed_at, job=job)
        for state, leased, failed_at, number in (
            (TaskState.DONE, False, 0, 5),
            (TaskState.FAILED, False, 3, 1),
            (TaskState.CANCELED, False, 0, 2),
            (TaskState.WAITING, True, 0, 3),
            (TaskState.WAITING, False, 1, soft_failed),
            (TaskState.WAITING, False, 0, 9 - soft_failed),
        )
        for _ in range(number)
    )
    assert count_by_status(tally, soft_failed, job) == seen


@pytest.mark.parametrize("job", list(JobStatus))
@pytest.mark.parametrize("wanted", list(TaskStatus))
def test_the_states_for_a_status_are_exactly_those_that_have_it(
    job: JobStatus, wanted: TaskStatus
) -> None:
    found = task_states_for({wanted}, job)
    for state in TaskState:
        for leased in (False, True):
            for failed in (False, True):
                status = task_status(
                    state=state, leased=leased, failed_workers=int(failed), job=job
                )
                assert ((state, leased, failed) in found) == (status is wanted)
