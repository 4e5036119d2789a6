"""Decide which workers may get tasks of a job.

`rules/queue/order` orders the jobs. Within a job, tasks with a higher priority come first, then
those that the job type's script added earlier.
"""

import hashlib
from functools import lru_cache
from typing import Final

import msgspec

from flamenco_p2p.farm.ids import AttemptId, JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_reports import WorkerCode
from flamenco_p2p.farm.jobs import Assignment, Job
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.rules.jobs.blender_needs import blender_fits, platform_fits
from flamenco_p2p.rules.jobs.status import SCHEDULABLE

BLENDER_TASK_TYPE = "blender"

_DIGEST_BYTES: Final = 6
_LAST_FOR_EACH: Final = 2


def job_sort_key(job: Job) -> tuple[int, int, JobId]:
    """Return the sort key of jobs: most urgent first, then oldest."""
    return (-job.priority, job.created_ms, job.id)


def is_schedulable(job: Job) -> bool:
    return job.status in SCHEDULABLE and job.delete_requested_ms is None


def opens_file(job: Job) -> bool:
    """Return whether a job opens a .blend file."""
    return _names_file(job.spec.settings)


@lru_cache(maxsize=2048)  # The result is cached, as forecasts ask for each pair of job and worker.
def _names_file(settings: bytes) -> bool:
    return "blendfile" in msgspec.json.decode(settings, type=dict[str, msgspec.Raw])


def obstacle(job: Job, worker: Worker, task_type: str) -> WorkerCode | None:
    """Return why a worker does not suit a job's tasks of this type; None if it suits them.

    `WorkerCode.BLENDER` stands for all reasons why none of the worker's Blenders fits.
    """
    spec = job.spec
    if task_type not in worker.task_types:
        return WorkerCode.TYPE
    if spec.worker_tag is not None and spec.worker_tag not in worker.tags:
        return WorkerCode.TAG
    if spec.checkout is not None and not worker.can_fetch:
        return WorkerCode.FILES
    if task_type != BLENDER_TASK_TYPE:
        return None
    if not platform_fits(spec.device, worker.platform):
        return WorkerCode.DEVICE
    return None if blender_fits(spec, worker.blenders) else WorkerCode.BLENDER


def allowed_task_types(job: Job, worker: Worker) -> tuple[str, ...]:
    return tuple([one for one in worker.task_types if obstacle(job, worker, one) is None])


def can_render(job: Job, worker: Worker) -> bool:
    """Return whether the worker may get the job's tasks that run Blender."""
    return obstacle(job, worker, BLENDER_TASK_TYPE) is None


def can_work_on(job: Job, worker: Worker) -> bool:
    """Return whether the worker may render this job; for a job without a .blend, run any task."""
    return can_render(job, worker) if opens_file(job) else bool(allowed_task_types(job, worker))


def are_last_tasks(*, left: int, others: int) -> bool:
    """Return whether a job has so few tasks `left` that they must not be reserved in advance.

    A busy worker that reserved one would keep it from the job's other workers, which may be free
    sooner; `others` is their number.
    """
    return others > 0 and left <= _LAST_FOR_EACH * others


def reserved_attempt(
    attempt: AttemptId, worker: WorkerId, task: TaskKey, epoch: int, job: Job
) -> AttemptId:
    """Return the attempt id for a task that is reserved for a worker in advance.

    The id ends with a digest of the task and the job's settings. So any manager can accept frames
    that a worker has rendered in advance, and no manager accepts frames with outdated settings.
    Applying this function to its own result changes nothing.
    """
    own = attempt[:-_DIGEST_BYTES]
    facts = own, worker, task, epoch, job.spec.overrides, job.spec.blender_of_frames
    digest = hashlib.sha256(msgspec.json.encode(facts, order="deterministic")).digest()
    return AttemptId(own + digest[:_DIGEST_BYTES])


def is_outdated(reserved: Assignment, worker: WorkerId, job: Job) -> bool:
    """Return whether the job's settings have changed since a task was reserved for a worker."""
    attempt = reserved.attempt
    return reserved_attempt(attempt, worker, reserved.task, reserved.epoch, job) != attempt


def reserved_epoch(
    attempt: AttemptId, worker: WorkerId, task: TaskKey, epoch: int, job: Job
) -> int:
    """Return the task's epoch, at most `epoch`, in which an attempt was reserved; 0 if in none.

    A task's epoch is a counter that grows each time the task is requeued.
    """
    earlier = range(epoch, 0, -1)
    return next(
        (n for n in earlier if reserved_attempt(attempt, worker, task, n, job) == attempt), 0
    )
