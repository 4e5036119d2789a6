"""A status that people set becomes an action, or an error with a remedy."""

import pytest

from flamenco_p2p.common.errors import Unfitting
from flamenco_p2p.farm.statuses import JobStatus as J
from flamenco_p2p.farm.statuses import TaskStatus as T
from flamenco_p2p.rules.jobs.status import (
    JOB_ACTIONS,
    JobAction,
    TaskAction,
    job_action,
    task_action,
)

GOING = [J.QUEUED, J.ACTIVE, J.PAUSED, J.PAUSE_REQUESTED]
LASTING = [*GOING, J.CANCELED, J.FAILED, J.COMPLETED]

# requested status, present statuses, action
BUTTONS = [
    (J.CANCEL_REQUESTED, [*GOING, J.FAILED], JobAction.CANCEL),
    (J.CANCELED, [*GOING, J.FAILED], JobAction.CANCEL),
    (J.PAUSE_REQUESTED, [J.QUEUED, J.ACTIVE, J.CANCELED], JobAction.PAUSE),
    (J.PAUSED, [J.QUEUED, J.ACTIVE, J.CANCELED], JobAction.PAUSE),
    (J.REQUEUEING, LASTING, JobAction.REQUEUE),
    (J.QUEUED, [J.PAUSED, J.PAUSE_REQUESTED], JobAction.RUN),
    (J.ACTIVE, [J.PAUSED, J.PAUSE_REQUESTED], JobAction.RUN),
    (J.QUEUED, [J.FAILED, J.CANCELED], JobAction.REQUEUE),
    (J.ACTIVE, [J.FAILED, J.CANCELED], JobAction.REQUEUE),
    (J.FAILED, GOING, JobAction.FAIL),
]


@pytest.mark.parametrize(("requested", "jobs", "action"), BUTTONS)
def test_a_requested_status_becomes_an_action(
    requested: J, jobs: list[J], action: JobAction
) -> None:
    assert {job_action(requested, now) for now in jobs} == {action}


@pytest.mark.parametrize("requested", [J.QUEUED, J.ACTIVE, J.PAUSED, J.CANCELED, J.FAILED])
def test_requesting_the_present_status_is_an_action(requested: J) -> None:
    """The job may have another status in a part of the farm that is cut off."""
    assert job_action(requested, requested) is JOB_ACTIONS[requested]


def test_requesting_completed_for_a_completed_job_does_nothing() -> None:
    assert job_action(J.COMPLETED, J.COMPLETED) is None


@pytest.mark.parametrize("requested", [J.COMPLETED, J.UNDER_CONSTRUCTION])
def test_a_status_that_follows_from_tasks_cannot_be_set(requested: J) -> None:
    with pytest.raises(Unfitting) as refusal:
        job_action(requested, J.ACTIVE)
    assert refusal.value.remedy


@pytest.mark.parametrize("requested", [J.PAUSED, J.CANCELED, J.FAILED, J.ACTIVE])
def test_a_completed_job_can_only_be_requeued(requested: J) -> None:
    with pytest.raises(Unfitting, match="completed") as refusal:
        job_action(requested, J.COMPLETED)
    assert "Requeue" in refusal.value.remedy
    assert job_action(J.REQUEUEING, J.COMPLETED) is JobAction.REQUEUE


@pytest.mark.parametrize(("requested", "now"), [(J.PAUSED, J.FAILED), (J.FAILED, J.CANCELED)])
def test_an_ineffective_action_is_rejected_with_a_remedy(requested: J, now: J) -> None:
    with pytest.raises(Unfitting, match=now) as refusal:
        job_action(requested, now)
    assert refusal.value.remedy


@pytest.mark.parametrize("requested", J)
@pytest.mark.parametrize("now", LASTING)
def test_every_requested_status_gives_an_action_or_an_error(requested: J, now: J) -> None:
    try:
        action = job_action(requested, now)
    except Unfitting as refusal:
        assert refusal.problem.endswith(".")  # noqa: PT017 -- either result is valid
    else:
        assert (action is None) == (requested is now and requested not in JOB_ACTIONS)


@pytest.mark.parametrize(
    ("requested", "action"),
    [
        (T.QUEUED, TaskAction.REQUEUE),
        (T.CANCELED, TaskAction.CANCEL),
        (T.FAILED, TaskAction.FAIL),
        (T.COMPLETED, TaskAction.COMPLETE),
    ],
)
def test_a_requested_task_status_becomes_an_action(requested: T, action: TaskAction) -> None:
    assert task_action(requested, requested) is action


@pytest.mark.parametrize("requested", [T.ACTIVE, T.SOFT_FAILED, T.PAUSED])
def test_confirming_a_derived_task_status_does_nothing(requested: T) -> None:
    assert task_action(requested, requested) is None


def test_a_single_task_cannot_be_paused() -> None:
    with pytest.raises(Unfitting) as refusal:
        task_action(T.PAUSED, T.QUEUED)
    assert refusal.value.remedy
