"""Follows a job in which several machines render one image together.

Each machine renders ranges of the image's samples or rows, which are downloaded as they arrive.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from itertools import repeat
from pathlib import Path, PurePosixPath
from typing import Any

from flamenco_p2p.common.jobs.following import Retry

from .answers import Job
from .background import ProgressReporter, run_blocking
from .errors import NodeUnreachable, RequestRefused
from .farm_client import FarmClient
from .formatting import counted, time_left_text

IMAGE_JOB_TYPE = "render-image"
RANGES_FOLDER = ".ranges"
POLL_S = 0.25


@dataclass(frozen=True)
class Growth:
    """The progress of an image that the farm is rendering.

    `files` are the partial renders and denoised layers that have been downloaded, oldest first.
    """

    text: str = "Waiting for the farm"
    share: float = 0.0
    files: tuple[Path, ...] = ()


def is_one_image(job_type: str, settings: Mapping[str, Any]) -> bool:
    frames, cameras = (str(settings.get(key) or "") for key in ("frames", "cameras"))
    return job_type == IMAGE_JOB_TYPE and frames.strip().isdecimal() and "," not in cameras


def growth_text(job: Job, machines: int) -> str:
    """Return "5 of 8 machines. 4 min left", or why the image waits."""
    if not (at_work := len(set(job.at_work))):
        return job.cause.text or job.state.capitalize()
    text = f"{at_work} of {counted(max(machines, at_work), 'machine')}"
    return ". ".join(filter(None, (text, time_left_text(job))))


def follow_image(
    client: FarmClient, job_id: str, folder: Path, reporter: ProgressReporter[Growth]
) -> Job:
    """Download an image's partial renders into `folder` until its job ends, and return the job.

    The function keeps waiting while the node is away or the farm elects a manager. It raises
    `FarmError` for other failures.
    """
    machines = 0

    async def poll() -> Job:
        nonlocal machines
        machines = machines or sum(one.is_ready for one in client.workers("", {}))
        job = client.job(job_id)
        reporter.report(Growth(growth_text(job, machines), job.share, reporter.progress.files))
        _fetch_ranges(client, job_id, folder, reporter)
        return job

    def show(error: Exception) -> None:
        reporter.report(replace(reporter.progress, text=str(error)))

    retry = Retry(_is_temporary, lambda: repeat(POLL_S), partial(client.pause, reporter), show)
    while not (job := run_blocking(retry(poll))).has_ended:
        reporter.sleep(POLL_S)
    return job


def _is_temporary(error: Exception) -> bool:
    is_server_error = isinstance(error, RequestRefused) and error.status >= 500
    return is_server_error or isinstance(error, NodeUnreachable)


def _fetch_ranges(
    client: FarmClient, job: str, folder: Path, reporter: ProgressReporter[Growth]
) -> None:
    growth = reporter.progress
    for output in sorted(client.outputs(job, ranges=True), key=lambda one: one["at"]):
        path = PurePosixPath(output["path"])
        if path.parent.parent.name != RANGES_FOLDER or not path.parent.name.isalnum():
            continue
        target = folder / path.parent.name / path.name
        if target in growth.files or "\\" in path.name:
            continue
        target.parent.mkdir(parents=True, exist_ok=True)
        try:
            with target.open("wb") as file:
                client.download(output["url"], file)
        # The download fails if the machine with this file is gone. The job goes on without it.
        except RequestRefused:
            continue
        growth = replace(growth, files=(*growth.files, target))
        reporter.report(growth)
