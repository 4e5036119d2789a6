"""Derive the statuses of jobs, tasks and the farm, and translate requested ones into actions.

The rule is the same for live changes and for rows that were merged from another branch of history.
The column `status` only caches the result.

    complete  tasks                            desired   given up  status
    no        -                                -         -         under-construction
    yes       -                                canceled  -         canceled
    yes       all done (or none at all)        -         -         completed
    yes       -                                -         yes       failed
    yes       none active or ready, some failed  -       -         failed
    yes       none active or ready             -         -         canceled
    yes       some active                      paused    -         pause-requested
    yes       none active                      paused    -         paused
    yes       none assigned since (re)queued   active    -         queued
    yes       -                                active    -         active

`may_complete` puts completed before canceled; it holds for a deleted job. A job is given up, in its
present epoch, by people, or by the manager when its scene cannot be rendered.
Requeueing begins a new epoch, and so gives the job another chance. `cancel-requested` and
`requeueing` are requests, not states: one decision carries out each of them.
"""

from collections import Counter
from collections.abc import Collection, Iterable
from enum import Enum, auto
from typing import Final

from flamenco_p2p.common.errors import Refused, Unfitting
from flamenco_p2p.common.text import is_or_has
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.jobs import Job, Tally
from flamenco_p2p.farm.statuses import (
    DesiredState,
    FarmStatus,
    JobStatus,
    TaskState,
    TaskStatus,
    WorkerStatus,
)
from flamenco_p2p.farm.workers import Worker

SCHEDULABLE = frozenset({JobStatus.QUEUED, JobStatus.ACTIVE})
ENDED_STATUSES = frozenset({JobStatus.COMPLETED, JobStatus.FAILED, JobStatus.CANCELED})

FINAL_STATUSES = {
    TaskState.DONE: TaskStatus.COMPLETED,
    TaskState.FAILED: TaskStatus.FAILED,
    TaskState.CANCELED: TaskStatus.CANCELED,
}

UNAVAILABLE = frozenset({WorkerStatus.NEW, WorkerStatus.OFFLINE, WorkerStatus.ERROR})


def job_status(
    *, complete: bool, desired: DesiredState, failed: bool, started: bool, tally: Tally,
    may_complete: bool = False,
) -> JobStatus:  # fmt: skip
    """Derive a job's status, by the first matching row of the table in the module's docstring."""
    if not complete:
        return JobStatus.UNDER_CONSTRUCTION
    if tally.done == tally.total and (may_complete or desired is not DesiredState.CANCELED):
        return JobStatus.COMPLETED
    if desired is DesiredState.CANCELED:
        return JobStatus.CANCELED
    if failed:
        return JobStatus.FAILED
    if tally.active == 0 and tally.ready == 0:
        # Dependencies have no cycles, so all waiting tasks depend on failed or canceled tasks.
        return JobStatus.FAILED if tally.failed else JobStatus.CANCELED
    if desired is DesiredState.PAUSED:
        return JobStatus.PAUSE_REQUESTED if tally.active else JobStatus.PAUSED
    return JobStatus.ACTIVE if started else JobStatus.QUEUED


def task_status(
    *, state: TaskState, leased: bool, failed_workers: int, job: JobStatus
) -> TaskStatus:
    """Derive a task's status: that of the first row whose conditions hold.

    Only the task's state in its present epoch (waiting < canceled < failed < done), its lease and
    its failures are stored. Pausing or canceling a job changes no task.

        state     leased  job                     failed at  status
        done      -       -                       -          completed
        failed    -       -                       -          failed
        canceled  -       -                       -          canceled
        waiting   -       canceled, failed        -          canceled
        waiting   yes     -                       -          active
        waiting   no      paused, pause-requested -          paused
        waiting   no      -                       1 or more  soft-failed
        waiting   no      -                       0          queued
    """
    if (final := FINAL_STATUSES.get(state)) is not None:
        return final
    if job in (JobStatus.CANCELED, JobStatus.FAILED):
        return TaskStatus.CANCELED
    if leased:
        return TaskStatus.ACTIVE
    if job in (JobStatus.PAUSED, JobStatus.PAUSE_REQUESTED):
        return TaskStatus.PAUSED
    return TaskStatus.SOFT_FAILED if failed_workers else TaskStatus.QUEUED


def count_by_status(tally: Tally, soft_failed: int, job: JobStatus) -> dict[TaskStatus, int]:
    """Count a job's tasks by status, leaving out statuses that no task has.

    `soft_failed` is how many of the waiting tasks have failed on a worker.
    """
    counts = Counter[TaskStatus]()
    for number, state, leased, failed in (
        (tally.done, TaskState.DONE, False, 0),
        (tally.failed, TaskState.FAILED, False, 0),
        (tally.canceled, TaskState.CANCELED, False, 0),
        (tally.active, TaskState.WAITING, True, 0),
        (soft_failed, TaskState.WAITING, False, 1),
        (tally.ready + tally.blocked - soft_failed, TaskState.WAITING, False, 0),
    ):
        counts[task_status(state=state, leased=leased, failed_workers=failed, job=job)] += number
    return {status: counts[status] for status in TaskStatus if counts[status]}


def task_states_for(
    wanted: Collection[TaskStatus], job: JobStatus
) -> list[tuple[TaskState, bool, bool]]:
    """Return all stored forms of a task that give one of the `wanted` statuses.

    Each form is a state, whether the task is leased, and whether it has failed on a worker.
    """
    return [
        (state, leased, failed)
        for state in TaskState
        for leased in (False, True)
        for failed in (False, True)
        if task_status(state=state, leased=leased, failed_workers=int(failed), job=job) in wanted
    ]


class JobAction(Enum):
    """What people can do with a job. Each value is the word for that in the job's activity."""

    RUN = "Resumed"
    PAUSE = "Paused"
    CANCEL = "Canceled"
    FAIL = "Marked as failed"
    REQUEUE = "Requeued"


CAUSES: Final = {
    JobAction.RUN: Cause.RESUMED, JobAction.REQUEUE: Cause.RESUMED, JobAction.PAUSE: Cause.PAUSED,
    JobAction.CANCEL: Cause.CANCELED, JobAction.FAIL: Cause.MARKED_FAILED,
}  # fmt: skip


class TaskAction(Enum):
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
INEFFECTIVE_ACTIONS = {(JobStatus.FAILED, JobAction.PAUSE), (JobStatus.CANCELED, JobAction.FAIL)}
TASK_ACTIONS = {
    TaskStatus.QUEUED: TaskAction.REQUEUE,
    TaskStatus.SOFT_FAILED: TaskAction.REQUEUE,
    # Only a worker can make a task active, so a request for this status requeues the task.
    TaskStatus.ACTIVE: TaskAction.REQUEUE,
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
    action = JOB_ACTIONS.get(requested)
    if action is None or action not in INITIAL_STATES:
        raise Refused(
            f"A new job's `initial_status` cannot be “{requested}”.",
            remedy="Submit it as queued, paused or canceled.",
        )
    return INITIAL_STATES[action]


def action_text(action: JobAction, reason: str) -> str:
    """Return what people did with a job, such as "Paused: lunch"."""
    return f"{action.value}: {reason}" if reason else action.value


def job_action(requested: JobStatus, now: JobStatus) -> JobAction | None:
    """Return the action for a request to set a job's status from `now` to `requested`, or None.

    An action is returned even if the job has the status already: in a part of the farm that is cut
    off, somebody may have requested something else before, and this request must win.
    """
    if (action := JOB_ACTIONS.get(requested)) is None:
        if requested is now:
            return None
        raise Unfitting(
            f"A job's status cannot be set to “{requested}”: it follows from its tasks.",
            remedy="Cancel, pause or requeue the job, or set the status of single tasks.",
        )
    if action is JobAction.RUN and now in (JobStatus.FAILED, JobStatus.CANCELED):
        return JobAction.REQUEUE  # Resuming would not restart the tasks that have ended.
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

    As in `job_action`, a status that people decide gets an action even if the task has it already.
    """
    if requested is now and now in (TaskStatus.ACTIVE, TaskStatus.SOFT_FAILED, TaskStatus.PAUSED):
        return None
    if (action := TASK_ACTIONS.get(requested)) is None:
        raise Unfitting(
            f"A single task's status cannot be set to “{requested}”.",
            remedy="Cancel the task and requeue it later, or pause the whole job.",
        )
    return action


def farm_status(jobs: Iterable[Job], workers: Iterable[Worker]) -> FarmStatus:
    """Return the farm's status, given its jobs that have not ended and its workers."""
    job_statuses = {job.status for job in jobs}
    worker_statuses = {worker.status for worker in workers}
    if worker_statuses <= UNAVAILABLE:
        return FarmStatus.INOPERATIVE
    if JobStatus.ACTIVE in job_statuses and WorkerStatus.AWAKE in worker_statuses:
        return FarmStatus.ACTIVE
    if job_statuses & {JobStatus.ACTIVE, JobStatus.QUEUED}:
        return FarmStatus.WAITING
    if WorkerStatus.AWAKE not in worker_statuses and WorkerStatus.ASLEEP in worker_statuses:
        return FarmStatus.ASLEEP
    return FarmStatus.IDLE
