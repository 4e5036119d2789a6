"""Makes one row of the panel from the jobs of a set."""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence
from dataclasses import replace

from .answers import Job, Task
from .formatting import join_names

ENOUGH_JOBS = 100  # no further row begins after so many, as they are listed every second
_STATUS_ORDER = ("active", "queued", "paused", "failed", "canceled", "completed")


def grouped(jobs: Iterable[Job], max_rows: int) -> list[list[Job]]:
    """Return the jobs of each row. All are newest first."""
    rows: dict[str, list[Job]] = {}
    for count, job in enumerate(jobs):
        key = job.set_id or job.id
        if key not in rows and (len(rows) == max_rows or count >= ENOUGH_JOBS):
            break
        rows.setdefault(key, []).append(job)
    return list(rows.values())


def leading(jobs: Sequence[Job]) -> Job:
    """Return the job whose state is that of the set: of the busiest ones, the oldest."""

    def rank(job: Job) -> tuple[bool, int]:
        is_known = job.status in _STATUS_ORDER  # else it is about to change
        return job.state != "rendering", _STATUS_ORDER.index(job.status) if is_known else 0

    return min(reversed(jobs), key=rank)


def pictured(jobs: Sequence[Job]) -> Job:
    """Return the job whose newest frame stands for the set."""
    return next((job for job in jobs if job.done), jobs[0])


def first_late(jobs: Sequence[Job]) -> Job:
    """Return the job whose deadline the row shows. An offer of samples is for that job alone."""
    return next((job for job in reversed(jobs) if job.deadline.is_in_danger), jobs[0])


def set_row(jobs: Sequence[Job], lead: Job) -> Job:
    """Return a set as a job with the id of its newest one. `lead`: `leading`, with its details."""
    failed = sum(job.status == "failed" for job in jobs)
    late = first_late(jobs)
    paths = [str(job.settings.get("render_output_path", "")) for job in jobs]
    return replace(
        lead,
        id=jobs[0].id,
        name=lead.set_name,
        version=0,
        scene="",
        members=tuple(jobs),
        noun="job",
        done=sum(job.status == "completed" for job in jobs),
        total=max(len(jobs), lead.set_size),
        state="partly done" if lead.state == "done" and len(jobs) < lead.set_size else lead.state,
        steps=sum(job.steps for job in jobs),
        failed=failed,
        failures=f"{failed} failed" if failed else "",
        why=f"{lead.name}: {lead.why}" if lead.why and lead.failed else lead.why,
        tasks=tuple(Task(job.name, job.status) for job in reversed(jobs)),
        settings={"render_output_path": os.path.commonprefix(paths)},  # noqa: RUF071 -- for its folder
        left_s=None,
        holds=lead.holds and f"{lead.name}: {lead.holds}",
        earlier_results=lead.earlier_results and f"{lead.name}: {lead.earlier_results}",
        deadline=replace(late.deadline, sentence=f"{late.name}: {late.deadline.sentence}"),
    )


def with_expected_jobs(row: Job) -> Job:
    """Return the row of a set that is being submitted: it has not ended with its first jobs."""
    if len(row.members) >= row.set_size or not row.has_ended:
        return row
    return replace(row, status="under-construction", state="being submitted")


def set_warnings(jobs: Sequence[Job]) -> tuple[str, ...]:
    """Return each warning of the jobs once, with the names of those that have it."""
    names: dict[str, list[str]] = {}
    for job in reversed(jobs):
        for warning in job.warnings:
            names.setdefault(warning, []).append(job.name)
    return tuple(f"{join_names(some)}: {warning}" for warning, some in names.items())
