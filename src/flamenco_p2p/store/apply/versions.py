"""Gives the jobs of a shot their version numbers, which never change and are never reused.

The only job of a shot has no number until a second job follows. So it can still get a free number
if the parts of a split farm merge.
"""

from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.store import schema
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.rows import JobRow

JOBS = queries("jobs")


def number_versions(work: UnitOfWork, job: JobRow) -> None:
    """Number the jobs of `job`'s shot that have no version yet, once all its tasks are stored."""
    shot = job.spec.shot_name, job.spec.project
    (last,) = work.db.execute(JOBS["last_version"], shot).fetchone()
    unnumbered = work.db.execute(JOBS["unnumbered"], (*shot, job.id)).fetchall()
    if not last and len(unnumbered) == 1:
        return
    for number, (job_id,) in enumerate(unnumbered, start=last + 1):
        row = work.job(JobId(job_id))
        row.version, row.mod = number, work.mod
        row.save(work.db)
        if row is not job:
            work.announce_job(row.id)


def retire_number(work: UnitOfWork, job_id: JobId) -> None:
    """Keep the version number of a job that is being removed, so that no other job gets it."""
    if (job := work.find_job(job_id)) is not None and job.version:
        work.update(
            schema.RemovedJobs,
            job_id=job_id,
            shot=job.spec.shot_name,
            project=job.spec.project,
            version=job.version,
        )
