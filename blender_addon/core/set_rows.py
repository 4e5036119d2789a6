"""Makes one row of the panel from the jobs of a set."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import replace

from flamenco_p2p.common.formats.prefixes import shared_length

from .answers import Job, with_view

# No further row is started after this many jobs, because the job list is requested every second and
# must stay short.
ENOUGH_JOBS = 100


def grouped(jobs: Iterable[Job], max_rows: int) -> list[list[Job]]:
    """Group jobs into the panel's rows, where the jobs of a set share one row.

    The jobs and the rows are ordered newest first.
    """
    rows: dict[str, list[Job]] = {}
    for count, job in enumerate(jobs):
        key = job.set_id or job.id
        if key not in rows and (len(rows) == max_rows or count >= ENOUGH_JOBS):
            break
        rows.setdefault(key, []).append(job)
    return list(rows.values())


def pictured(jobs: Sequence[Job]) -> Job:
    """Return the job of a set whose newest frame the panel shows as the set's picture."""
    return next((job for job in jobs if job.done), jobs[0])


def first_late(jobs: Sequence[Job]) -> Job:
    """Return the job whose deadline the set's row shows: the oldest one that may miss it.

    If the farm offers fewer samples to meet the deadline, the offer applies to that job alone.
    """
    return next((job for job in reversed(jobs) if job.deadline.is_in_danger), jobs[0])


def set_row(jobs: Sequence[Job]) -> Job:
    """Combine the jobs of a set into one `Job` record, which has the id of the newest job."""
    paths = [str(job.settings.get("render_output_path", "")) for job in jobs]
    row = replace(
        jobs[0],
        name=jobs[0].set_name,
        version=0,
        scene="",
        members=tuple(jobs),
        listed=tuple(raw for job in jobs for raw in job.listed),
        steps=sum(job.steps for job in jobs),
        failed=sum(job.status == "failed" for job in jobs),
        ended=max(job.ended for job in jobs),
        is_test=any(job.is_test for job in jobs),
        # The common start of the jobs' output paths gives the set's folder.
        settings={"render_output_path": paths[0][: shared_length(paths)]},
        deadline=first_late(jobs).deadline,
    )
    # A set has no view if its jobs were deleted while the node listed them.
    return with_view(row, row.listed[0].get("set_view") or row.listed[0]["view"])


def with_expected_jobs(row: Job) -> Job:
    """Show a set as being submitted if its first jobs have ended before the others have arrived."""
    if len(row.members) >= row.set_size or not row.has_ended:
        return row
    return replace(row, status="under-construction", state="being submitted")
