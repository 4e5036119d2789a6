"""How decisions change what a job waits for, and its limits."""

from __future__ import annotations

from msgspec import structs

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.activity import AWAITED_JOB_DELETED
from flamenco_p2p.farm.conditions import Conditions
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.condition_columns import format_conditions
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.rows import JobRow

QUEUE = queries("queue")


def set_conditions(work: UnitOfWork, decision: jd.SetConditions) -> None:
    """Set some conditions of a job; of a new one before it is complete."""
    job = work.job(decision.job)
    before = job.conditions
    changes = structs.astuple(decision.change)
    old_stamps = work.db.execute(QUEUE["stamps_of_conditions"], (job.id,)).fetchone()
    stamps = [
        old if new is None else work.stamp for old, new in zip(old_stamps, changes, strict=True)
    ]
    values = dict(zip(Conditions.__struct_fields__, changes, strict=True))
    job.conditions = structs.replace(
        before, **{name: value for name, value in values.items() if value is not None}
    )
    work.db.execute(QUEUE["set_conditions"], (*format_conditions(job.conditions), *stamps, job.id))
    work.save_job(job, is_change=job.complete and job.conditions != before, refresh_tasks=True)


def pause_waiting_jobs(work: UnitOfWork, removed: JobRow) -> None:
    """Pause the jobs that wait for one that is removed unfinished; else they would start."""
    if not removed.complete or removed.status is JobStatus.COMPLETED:
        return
    for (job_id,) in work.db.execute(QUEUE["waiting_for"], (removed.id,)).fetchall():
        job = work.job(JobId(job_id))
        job.desired, job.activity = DesiredState.PAUSED, AWAITED_JOB_DELETED
        job.desired_stamp = work.derived_stamp(job.desired_stamp)
        work.mark_changed(job, refresh_tasks=True)
