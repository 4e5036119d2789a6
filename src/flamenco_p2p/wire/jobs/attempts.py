"""Attempts at tasks in the API, and the errors with which attempts failed.

Unknown values are left out, never null.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from typing import Final

from msgspec import UNSET, Struct, UnsetType

from flamenco_p2p.farm import jobs as farm_jobs
from flamenco_p2p.farm import workers as farm_workers
from flamenco_p2p.farm.ids import TaskKey, WorkerId, format_id, format_task_id
from flamenco_p2p.farm.job_reports import ErrorGroup, Repair
from flamenco_p2p.wire.jobs.tasks import TaskWorker, render_task_worker
from flamenco_p2p.wire.json import Timestamp, rfc3339

RUNNING: Final = "running"

FindWorker = Callable[[WorkerId], farm_workers.Worker | None]


class TaskAttempt(Struct, frozen=True, kw_only=True):
    """An attempt at a task.

    `outcome`: running, completed, failed, timed-out, handed-back or canceled. `seconds`: how long
    it took, or has taken so far. `epoch`: smaller for attempts before a requeue. `message`: the
    worker's last message. `memory_bytes`: the most memory that its programs used.
    """

    id: str
    worker: TaskWorker
    started: Timestamp
    ended: Timestamp | UnsetType = UNSET
    seconds: float
    outcome: str
    epoch: int
    message: str
    memory_bytes: int | UnsetType = UNSET


class TaskAttempts(Struct, frozen=True, kw_only=True):
    """All attempts at a task, oldest first."""

    task_id: str
    attempts: list[TaskAttempt]


class WorkerFailures(Struct, frozen=True, kw_only=True):
    """How often a worker failed with the same error."""

    id: str
    name: str
    count: int


class ErrorExample(Struct, frozen=True, kw_only=True):
    """The latest failure with this error, in full."""

    task_id: str
    attempt_id: str
    message: str


class JobError(Struct, frozen=True, kw_only=True):
    """Failures with the same error; `message` leaves out the names and numbers in which they
    differ.

    `count`: the number of failed attempts, at so many `tasks`. `task_numbers`: such as "1-7,9".
    `workers`: those that failed, most often first. `remedy`: what most likely helps, if known;
    absent once the tasks are completed. `needs_new_file`: trying again does not help, as the job's
    file must be changed. `failure`: what failed and is not tried again by itself, such as
    "Frames 7-9, 12: The disk is full."; absent if there is nothing. `repair`: what removes the
    cause, if the farm can do it. `text`: the error for people. `is_consequence`: its frames need
    one that has another of the job's errors.
    """

    message: str
    text: str = ""
    is_consequence: bool = False
    remedy: str | UnsetType = UNSET
    needs_new_file: bool = False
    failure: str | UnsetType = UNSET
    repair: Repair | None = None
    count: int
    tasks: int
    task_numbers: str
    first: Timestamp
    last: Timestamp
    workers: list[WorkerFailures]
    example: ErrorExample


class JobErrors(Struct, frozen=True, kw_only=True):
    """The errors of a job: causes before their consequences, most frequent first."""

    job_id: str
    errors: list[JobError]


def render_attempts(
    task: TaskKey, attempts: Iterable[farm_jobs.Attempt], worker: FindWorker, now_ms: int
) -> TaskAttempts:
    """Return all attempts at a task; a running one has lasted until `now_ms`."""
    return TaskAttempts(
        task_id=format_task_id(task),
        attempts=[
            TaskAttempt(
                id=format_id(one.id),
                worker=render_task_worker(one.worker, worker(one.worker)),
                started=rfc3339(one.started_ms),
                ended=UNSET if one.ended_ms is None else rfc3339(one.ended_ms),
                seconds=max(0, (one.ended_ms or now_ms) - one.started_ms) / 1000,
                outcome=one.outcome or RUNNING,
                epoch=one.epoch,
                message=one.message,
                memory_bytes=one.completion.peak_bytes or UNSET,
            )
            for one in attempts
        ],
    )


def render_errors(
    job: farm_jobs.Job,
    errors: Iterable[tuple[ErrorGroup, str, Repair | None]],
    worker: FindWorker,
) -> JobErrors:
    """Return the errors of a job, each with what has failed, and with its repair."""
    return JobErrors(job_id=format_id(job.id), errors=[_error(*error, worker) for error in errors])


def _error(error: ErrorGroup, failure: str, repair: Repair | None, worker: FindWorker) -> JobError:
    example = error.example
    return JobError(
        message=error.words,
        text=error.text,
        is_consequence=error.is_consequence,
        remedy=error.remedy or UNSET,
        needs_new_file=error.needs_new_file,
        failure=failure or UNSET,
        repair=repair,
        count=error.count,
        tasks=error.tasks,
        task_numbers=error.task_numbers,
        first=rfc3339(error.first_ms),
        last=rfc3339(error.last_ms),
        workers=[
            WorkerFailures(id=format_id(id_), name=known.name if known else "", count=count)
            for id_, count in error.workers
            for known in (worker(id_),)
        ],
        example=ErrorExample(
            task_id=format_task_id(example.task),
            attempt_id=format_id(example.attempt),
            message=example.message,
        ),
    )
