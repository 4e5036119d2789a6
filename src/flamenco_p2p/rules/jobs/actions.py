"""Translate a status that a person sets through the API into an action on a job or a task.

Statuses that follow from a job's tasks cannot be set.
"""

from __future__ import annotations

from enum import Enum, auto

from flamenco_p2p.farm.errors import Refused, Unfitting
from flamenco_p2p.farm.statuses import DesiredState, JobStatus, TaskStatus
from flamenco_p2p.farm.text import is_or_has


class JobAction(Enum):
    """What people can do with a job."""

    RUN = auto()
    PAUSE = auto()
    CANCEL = auto()
    FAIL = auto()
    REQUEUE = auto()


class TaskAction(Enum):
    """What people can do with a single task."""

    REQUEUE = auto()
    CANCEL = auto()
    FAIL = auto()
    COMPLETE = auto()


JOB_ACTIONS = {
    JobStatus.CANCEL_REQUESTED: JobAction.CANCEL,
    JobStatus.CANCELED: JobAction.CANCEL,
    JobStatus.PAUSE_REQUESTED: JobAction.PAUSE,
    JobStatus.PAUSED: JobAction.PAUSE,
    JobStatus.REQUEUEING: JobAction.REQUEUE,
    JobStatus.QUEUED: JobAction.RUN,
    JobStatus.ACTIVE: JobAction.RUN,
    JobStatus.FAILED: JobAction.FAIL,
}
_DONE = {
    JobAction.CANCEL: "Canceled",
    JobAction.PAUSE: "Paused",
    JobAction.REQUEUE: "Requeued",
    JobAction.RUN: "Resumed",
    JobAction.FAIL: "Marked as failed",
}
INEFFECTIVE_ACTIONS = {(JobStatus.FAILED, JobAction.PAUSE), (JobStatus.CANCELED, JobAction.FAIL)}
TASK_ACTIONS = {
    TaskStatus.QUEUED: TaskAction.REQUEUE,
    TaskStatus.SOFT_FAILED: TaskAction.REQUEUE,
    TaskStatus.ACTIVE: TaskAction.REQUEUE,  # only a worker can make it active
    TaskStatus.CANCELED: TaskAction.CANCEL,
    TaskStatus.FAILED: TaskAction.FAIL,
    TaskStatus.COMPLETED: TaskAction.COMPLETE,
}
INITIAL_STATES = {
    JobAction.RUN: DesiredState.ACTIVE,
    JobAction.REQUEUE: DesiredState.ACTIVE,
    JobAction.PAUSE: DesiredState.PAUSED,
    JobAction.CANCEL: DesiredState.CANCELED,
}


def initial_state(requested: JobStatus) -> DesiredState:
    """Return the state of a job that is submitted with a status. Raises `Refused`."""
    action = JOB_ACTIONS.get(requested)
    if action is None or action not in INITIAL_STATES:
        raise Refused(
            f"A new job's `initial_status` cannot be “{requested}”.",
            remedy="Submit it as queued, paused or canceled.",
        )
    return INITIAL_STATES[action]


def action_text(action: JobAction, reason: str) -> str:
    """Return what people did with a job, such as "Paused: lunch" or "Paused on the page"."""
    done = _DONE[action]
    if reason.lower().startswith(done.lower()):
        return done + reason[len(done) :]
    return f"{done}: {reason}" if reason else done


def job_action(requested: JobStatus, now: JobStatus) -> JobAction | None:
    """Return the action for a request to set a job's status from `now` to `requested`, or None.

    An action is returned even if the job has the status already: in another part of the farm, which
    is cut off, somebody may have requested something else before.
    """
    if (action := JOB_ACTIONS.get(requested)) is None:
        if requested is now:
            return None
        raise Unfitting(
            f"A job's status cannot be set to “{requested}”: it follows from its tasks.",
            remedy="Cancel, pause or requeue the job, or set the status of single tasks.",
        )
    if action is JobAction.RUN and now in (JobStatus.FAILED, JobStatus.CANCELED):
        return JobAction.REQUEUE  # resuming does not restart tasks that have ended
    if (now, action) in INEFFECTIVE_ACTIONS or (
        now is JobStatus.COMPLETED and action is not JobAction.REQUEUE
    ):
        raise Unfitting(
            f"The job {is_or_has(now)}; there is nothing left to {action.name.lower()}.",
            remedy="Requeue it to render it again.",
        )
    return action


def task_action(requested: TaskStatus, now: TaskStatus) -> TaskAction | None:
    """Return the action for a request to set a task's status from `now` to `requested`, or None.

    As for jobs, a status that people decide gets an action even if the task has it already.
    """
    if requested is now and now in (TaskStatus.ACTIVE, TaskStatus.SOFT_FAILED, TaskStatus.PAUSED):
        return None
    if (action := TASK_ACTIONS.get(requested)) is None:
        raise Unfitting(
            f"A single task's status cannot be set to “{requested}”.",
            remedy="Cancel the task and requeue it later, or pause the whole job.",
        )
    return action
