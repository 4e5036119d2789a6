"""The artist's newest jobs with their details, which are requested only once for ended jobs."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from .answers import Job
from .errors import FarmError, RequestRefused
from .farm_client import FarmClient
from .open_folder import frames_folder
from .picture import Picture, read_picture
from .remote_submission import RESULTS_FOLDER

MAX_JOBS = 5
MAX_TASKS = 600
_MAY_WAIT = frozenset({"queued", "paused"})


class JobWatch:
    """Remembers the details of ended jobs.

    `submitted`: ids of this Blender's own jobs. Their end is news even if they never were listed
    as running. Other threads may add to it.
    """

    def __init__(self, submitter: str) -> None:
        self._submitter = submitter
        self.submitted: set[str] = set()
        self._announced_ends: set[str] = set()

    def refresh(
        self, client: FarmClient, known_jobs: Sequence[Job]
    ) -> tuple[tuple[Job, ...], tuple[Job, ...]]:
        """Return the newest jobs, newest first, and those that ended or got stuck since then."""
        known_job = {job.id: job for job in known_jobs}
        jobs = tuple(
            self._with_details(client, job, known_job.get(job.id), newest=at == 0)
            for at, job in enumerate(client.newest_jobs(self._submitter, MAX_JOBS))
        )
        stopped = tuple(
            job for job in jobs if has_stopped(job, known_job.get(job.id)) or self._is_news(job)
        )
        self._announced_ends.update(job.id for job in stopped if job.has_ended)
        return jobs, stopped

    def _is_news(self, job: Job) -> bool:
        return job.has_ended and job.id in self.submitted and job.id not in self._announced_ends

    def _with_details(
        self, client: FarmClient, job: Job, known_job: Job | None, *, newest: bool
    ) -> Job:
        if (
            known_job is not None
            and job.has_ended
            and _is_unchanged(job, known_job)
            and _is_delivered(known_job)
            # The picture arrives later than its frame.
            and (not newest or known_job.picture is not None)
        ):
            return replace(known_job, version=job.version)
        try:
            full = client.job(job.id)
            if full.total <= MAX_TASKS:
                full = replace(full, tasks=client.tasks(job.id, MAX_TASKS))
            has_failure = (full.failed or full.status == "failed") and not full.dismissed
            if full.status in _MAY_WAIT:
                full = replace(full, why=full.why or client.why(job.id))
            elif full.repair is None and has_failure:
                why, repair = client.first_error(job.id)
                full = replace(full, why=full.reason or why, repair=repair)
            elif full.is_failing and not full.why:
                full = replace(full, why=client.first_error(job.id)[0])
            elif full.state == "waiting" and not full.why:  # it has begun, and lost its machines
                full = replace(full, why=client.why(job.id))
            full = _with_files(client, replace(full, why=f"{full.why} {full.holds_up}".strip()))
        except RequestRefused:  # the job has just been deleted
            return job
        if newest:
            full = replace(full, picture=_picture(client, full, known_job))
        return full


def has_stopped(job: Job, known_job: Job | None) -> bool:
    """Return whether a job has ended or got stuck since it was last seen."""
    if known_job is None:
        return job.is_stuck
    return (job.has_ended and not known_job.has_ended) or (job.is_stuck and not known_job.is_stuck)


def _picture(client: FarmClient, job: Job, known_job: Job | None) -> Picture | None:
    """Return the newest picture; it is only requested again after another step."""
    known = None if known_job is None else known_job.picture
    if not job.steps or (known is not None and known.after == job.steps):
        return known
    try:
        return read_picture(client.newest_picture(job.id, pixels=True), job.steps) or known
    except FarmError:
        return known


def _is_unchanged(job: Job, known_job: Job) -> bool:
    return (job.status, job.steps, job.total, job.speed_up, job.holds_up, job.dismissed) == (
        known_job.status,
        known_job.steps,
        known_job.total,
        known_job.speed_up,
        known_job.holds_up,
        known_job.dismissed,
    )


def _is_delivered(job: Job) -> bool:
    """Whether all known output files have arrived."""
    return job.missing == 0


def _with_files(client: FarmClient, job: Job) -> Job:
    try:
        files = client.files(job.id)
    except RequestRefused:  # an older node
        files = {}
    if folder := job.metadata.get(RESULTS_FOLDER):  # the add-on fetches them
        return replace(job, folder=frames_folder(job.settings, folder))
    outputs = files.get("outputs") or {}
    missing = int(outputs.get("files") or 0) - int(outputs.get("delivered") or 0)
    return replace(
        job,
        folder=str(files.get("scripted_folder") or "")
        or frames_folder(job.settings, str(files.get("folder") or "")),
        missing=missing if files.get("way") == "peer" else 0,
        why=job.why or str(files.get("trouble") or ""),
    )
