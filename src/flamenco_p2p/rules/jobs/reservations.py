"""Decide when a task is reserved, and recognize such an attempt without a record of it.

Its id ends with a digest of what was reserved. So any manager can take the frames that a worker has
rendered in advance, and none takes frames with outdated settings.
"""

from __future__ import annotations

import hashlib
from typing import Final

import msgspec

from flamenco_p2p.farm.ids import AttemptId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Assignment, Job

_DIGEST_BYTES: Final = 6
_LAST_FOR_EACH: Final = 2


def are_last_tasks(*, left: int, others: int) -> bool:
    """Return whether a job's `left` tasks should wait for the machines that are free first.

    A busy worker that reserved one would keep it from the `others` that work on the job.
    """
    return others > 0 and left <= _LAST_FOR_EACH * others


def reserved_attempt(
    attempt: AttemptId, worker: WorkerId, task: TaskKey, epoch: int, job: Job
) -> AttemptId:
    """Return a new id with the digest of a reservation. One that has it already stays the same."""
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
    """Return the epoch, up to the present one, in which a task was reserved; 0: in none."""
    earlier = range(epoch, 0, -1)
    return next(
        (n for n in earlier if reserved_attempt(attempt, worker, task, n, job) == attempt), 0
    )
