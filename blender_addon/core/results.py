"""Fetches the results of jobs that were submitted through a node on another machine."""

from __future__ import annotations

import os
import tempfile
from collections.abc import Sequence
from pathlib import Path, PurePosixPath

from .answers import Job
from .background import Background
from .farm_client import FarmClient
from .output_mark import set_output_mark
from .remote_submission import RESULTS_FOLDER
from .scene_output import VIDEO_FRAMES
from .windows_names import escaped


class Results:
    """Fetches in a thread of its own, so that the panel stays up to date."""

    def __init__(self) -> None:
        self._work: Background[None, None] | None = None
        self._fetched: dict[str, int] = {}  # by job: after how many steps

    def update(self, client: FarmClient, jobs: Sequence[Job]) -> None:
        """Fetch new results of these jobs, unless that is going on already."""
        if client.node.is_here or (self._work is not None and not self._work.done):
            return
        due = [
            job
            for job in jobs
            if job.metadata.get(RESULTS_FOLDER) and self._fetched.get(job.id, 0) < job.steps
        ]
        if due:
            self._work = Background("fetches results", lambda _: self._fetch(client, due), None)

    def _fetch(self, client: FarmClient, jobs: Sequence[Job]) -> None:
        for job in jobs:
            fetch_results(client, job.id, Path(job.metadata[RESULTS_FOLDER]))
            self._fetched[job.id] = job.steps


def fetch_results(client: FarmClient, job_id: str, folder: Path) -> None:
    """Save a job's results in a folder, except for those that are there. Raises `FarmError`."""
    for output in client.outputs(job_id):
        path = PurePosixPath(output["path"])
        if path.is_absolute() or ".." in path.parts:
            continue  # the farm may be wrong, but not write elsewhere
        if path.parent.name.endswith(VIDEO_FRAMES):
            continue  # Blender leaves only the video
        target = folder / (escaped(str(path)) if os.name == "nt" else path)
        if target.exists() and target.stat().st_mtime * 1000 >= output["at"]:
            continue
        target.parent.mkdir(parents=True, exist_ok=True)
        number, part = tempfile.mkstemp(dir=target.parent, prefix=".", suffix=".part")
        try:
            with os.fdopen(number, "wb") as file:
                client.download(output["url"], file)
            os.replace(part, target)  # noqa: PTH105, TID251 -- no `disk` here
            set_output_mark(str(target))
        except BaseException:
            Path(part).unlink(missing_ok=True)
            raise
