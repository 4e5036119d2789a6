"""Applies requests that change a job's state indirectly: to its whole set, or to render frames."""

from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from flamenco_p2p.rules.jobs.job_sets import affected_statuses
from flamenco_p2p.rules.jobs.status import CAUSES, JOB_ACTIONS, initial_state
from flamenco_p2p.store.apply.unit_of_work import UnitOfWork
from flamenco_p2p.store.database import queries
from flamenco_p2p.store.rows import JobRow

JOBS, LISTS = queries("jobs"), queries("lists")


def note_set_request(work: UnitOfWork, decision: jd.NoteSetRequest) -> None:
    """Record in each job of a set which status was requested for the whole set.

    The jobs whose state the request changes get decisions of their own. The others need this record
    because they may have another state in another part of a split farm, which the request must
    overrule when the parts merge.
    """
    for job in (jobs := _members(work, decision.set)):
        job.set(work.stamp, of_set=decision.status)
        job.reached = len(jobs)
        if job.desired is initial_state(decision.status):
            job.set(work.stamp, desired=job.desired)
        work.record_unchanged(job)


def follow_requests(work: UnitOfWork, decision: jd.FollowRequests) -> None:
    merged = work.job(decision.job)
    jobs = _members(work, merged.in_set.id) if merged.in_set else [merged]
    for job in jobs:
        stamp = job.stamp_of("confirmed")
        if (
            job.confirmed
            and job.desired is DesiredState.CANCELED
            and stamp > job.stamp_of("desired")
        ):
            is_paused = job.confirmed is DesiredState.PAUSED
            _follow(work, job, stamp, JobStatus.PAUSED if is_paused else JobStatus.QUEUED)
    follow_set(work, merged, jobs)


def follow_set(work: UnitOfWork, member: JobRow, jobs: list[JobRow]) -> None:
    """Apply the last request for `member`'s set to these jobs, unless a job has a later request."""
    if not member.in_set:
        return
    request = work.db.execute(JOBS["last_request_to_set"], (member.in_set.id,)).fetchone()
    if request is None:
        return
    stamp, status, has_arrived = request[0], JobStatus(request[1]), request[2]
    for job in jobs:
        was_unknown = job.stamp_of("of_set") < stamp
        if was_unknown and not has_arrived and job.desired is DesiredState.CANCELED:
            # The merge may still bring this job's row from the part of the farm where the request
            # was made, and show that the request has left the job canceled on purpose.
            continue
        is_latest = stamp > max(job.stamp_of("desired"), job.stamp_of("confirmed"))
        if is_latest and (was_unknown or job.status in affected_statuses(status, ())):
            _follow(work, job, stamp, status)
        if was_unknown:
            job.set(stamp, of_set=status)
            work.record_unchanged(job)


def _follow(work: UnitOfWork, job: JobRow, stamp: bytes, requested: JobStatus) -> None:
    if is_change := job.set(stamp, desired=initial_state(requested)):
        job.set_activity(JOB_ACTIONS[requested].value, CAUSES[JOB_ACTIONS[requested]])
    work.save_job(job, is_change=is_change, refresh_tasks=True)


def _members(work: UnitOfWork, set_id: str) -> list[JobRow]:
    return [work.job(job) for (job,) in sorted(work.db.execute(LISTS["jobs_of_set"], (set_id,)))]
