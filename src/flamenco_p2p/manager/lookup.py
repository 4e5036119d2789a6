"""Find a job or task by its id."""

from __future__ import annotations

from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job, Task
from flamenco_p2p.store.reads.farm import FarmReads


async def find_job(reads: FarmReads, job_id: JobId) -> Job:
    """Return a job. Raises `Unknown`."""
    if (job := await reads.job(job_id)) is None:
        raise Unknown(
            "There is no such job.", remedy="It may have been deleted; look at the list of jobs."
        )
    return job


async def find_task(reads: FarmReads, key: TaskKey) -> tuple[Task, Job, tuple[WorkerId, ...]]:
    """Return a task, its job, and the workers that failed it. Raises `Unknown`."""
    if (details := await reads.task(key)) is None:
        raise Unknown("There is no such task.", remedy="Its job may have been deleted.")
    return details
