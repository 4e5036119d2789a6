"""The status of a job follows the table in the rule's docstring."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.farm.jobs import Tally
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES, SCHEDULABLE, job_status
from tests.support.sweeps import FEWER_EXAMPLES

ACTIVE, PAUSED, CANCELED = DesiredState.ACTIVE, DesiredState.PAUSED, DesiredState.CANCELED


def tally(total: int, **parts: int) -> Tally:
    """Return a tally; the tasks that no part names wait for others."""
    return Tally(total=total, **parts)


YES, NO = True, False
TABLE = [
    # case, complete, tasks, desired, given up, started, status
    ("arriving", NO, tally(20, ready=20), ACTIVE, NO, NO, "under-construction"),
    ("arriving, unwanted", NO, tally(20, ready=20), CANCELED, NO, NO, "under-construction"),
    ("arriving, given up", NO, tally(0), ACTIVE, YES, NO, "under-construction"),
    ("all done", YES, tally(20, done=20), ACTIVE, NO, YES, "completed"),
    ("done though unwanted", YES, tally(20, done=20), CANCELED, NO, YES, "canceled"),
    ("done though pausing", YES, tally(20, done=20), PAUSED, NO, YES, "completed"),
    ("done though given up", YES, tally(20, done=20), ACTIVE, YES, YES, "completed"),
    ("no tasks", YES, tally(0), ACTIVE, NO, NO, "completed"),
    ("unwanted", YES, tally(20, ready=20), CANCELED, NO, NO, "canceled"),
    ("unwanted, given up", YES, tally(20, ready=20), CANCELED, YES, YES, "canceled"),
    ("unwanted, failing", YES, tally(20, failed=20), CANCELED, NO, YES, "canceled"),
    ("given up", YES, tally(20, ready=20), ACTIVE, YES, YES, "failed"),
    ("given up, pausing", YES, tally(20, ready=20), PAUSED, YES, YES, "failed"),
    (
        "10 % failed, given another chance",
        YES,
        tally(20, ready=18, failed=2),
        ACTIVE,
        NO,
        YES,
        "active",
    ),
    ("5 % failed", YES, tally(20, ready=19, failed=1), ACTIVE, NO, YES, "active"),
    ("video is blocked", YES, tally(20, done=18, failed=1), ACTIVE, NO, YES, "failed"),
    ("blocked, pausing", YES, tally(20, done=18, failed=1), PAUSED, NO, YES, "failed"),
    ("rest canceled", YES, tally(20, done=19, canceled=1), ACTIVE, NO, YES, "canceled"),
    ("canceled, pausing", YES, tally(20, done=19, canceled=1), PAUSED, NO, YES, "canceled"),
    ("both", YES, tally(20, done=18, canceled=1, failed=1), ACTIVE, NO, YES, "failed"),
    ("pausing", YES, tally(20, ready=18, active=2), PAUSED, NO, YES, "pause-requested"),
    ("paused", YES, tally(20, ready=20), PAUSED, NO, YES, "paused"),
    ("paused from birth", YES, tally(20, ready=20), PAUSED, NO, NO, "paused"),
    ("new", YES, tally(20, ready=20), ACTIVE, NO, NO, "queued"),
    ("begun", YES, tally(20, ready=19, active=1), ACTIVE, NO, YES, "active"),
    ("between two tasks", YES, tally(20, ready=10, done=10), ACTIVE, NO, YES, "active"),
    ("last one runs", YES, tally(20, active=1, done=19), ACTIVE, NO, YES, "active"),
]


@pytest.mark.parametrize(
    ("complete", "tasks", "desired", "failed", "started", "status"),
    [pytest.param(*row, id=why) for why, *row in TABLE],
)
def test_a_job_has_the_status_of_the_first_matching_row(
    complete: bool, tasks: Tally, desired: DesiredState, failed: bool, started: bool, status: str
) -> None:
    assert status == job_status(
        complete=complete, desired=desired, failed=failed, started=started, tally=tasks
    )


@st.composite
def tallies(draw: st.DrawFn) -> Tally:
    """Draw a tally that a real job can have: what waits for others waits for something."""
    names = ("ready", "active", "done", "failed", "canceled")
    parts = {name: draw(st.integers(0, 15)) for name in names}
    waiting = draw(st.integers(0, 15))
    if not any(parts[name] for name in names if name != "done"):
        waiting = 0
    return Tally(total=sum(parts.values()) + waiting, **parts)


situations = st.fixed_dictionaries(
    {
        "complete": st.just(True),
        "desired": st.sampled_from(DesiredState),
        "failed": st.booleans(),
        "started": st.booleans(),
        "tally": tallies(),
    }
)


@given(situations)
def test_no_complete_job_has_a_transitional_status(situation: dict[str, Any]) -> None:
    status = job_status(**situation)
    requests = {JobStatus.REQUEUEING, JobStatus.CANCEL_REQUESTED, JobStatus.UNDER_CONSTRUCTION}
    assert status not in requests


@given(situations)
def test_a_job_that_has_not_ended_has_active_or_ready_tasks(situation: dict[str, Any]) -> None:
    tasks = situation["tally"]
    if job_status(**situation) not in ENDED_STATUSES:
        assert tasks.active or tasks.ready


@FEWER_EXAMPLES
@given(situations)
def test_a_job_is_completed_exactly_if_all_its_tasks_are_done_and_it_is_not_canceled(
    situation: dict[str, Any],
) -> None:
    tasks = situation["tally"]
    completed = job_status(**situation) is JobStatus.COMPLETED
    assert completed == (tasks.done == tasks.total and situation["desired"] is not CANCELED)
    completed = job_status(**situation, may_complete=True) is JobStatus.COMPLETED
    assert completed == (tasks.done == tasks.total)


@given(situations)
def test_only_active_jobs_are_schedulable(situation: dict[str, Any]) -> None:
    if job_status(**situation) in SCHEDULABLE:
        assert situation["desired"] is ACTIVE
        assert not situation["failed"]


@given(situations)
def test_a_resumed_job_is_schedulable_or_has_ended(
    situation: dict[str, Any],
) -> None:
    now = job_status(**{**situation, "desired": ACTIVE, "failed": False})
    assert now in SCHEDULABLE | ENDED_STATUSES


@given(situations)
def test_canceling_ends_a_job_at_once(situation: dict[str, Any]) -> None:
    now = job_status(**{**situation, "desired": CANCELED})
    assert now is JobStatus.CANCELED


@given(situations)
def test_a_pausing_job_is_paused_after_its_last_running_task(
    situation: dict[str, Any],
) -> None:
    if job_status(**situation) is not JobStatus.PAUSE_REQUESTED:
        return
    before = situation["tally"]
    after = Tally(
        total=before.total, ready=before.ready + before.active, done=before.done,
        failed=before.failed, canceled=before.canceled,
    )  # fmt: skip
    assert job_status(**{**situation, "tally": after}) is JobStatus.PAUSED
