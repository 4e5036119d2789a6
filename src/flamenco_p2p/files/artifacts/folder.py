"""Paths of the logs and pictures of jobs on this node's disk.

The folder's name is the one in the API's URLs (wire/files/artifact_urls); the names in it are those
of the parts (wire/files/artifact_replication).
"""

from __future__ import annotations

import os
from collections.abc import Generator, Iterator
from contextlib import suppress
from pathlib import Path

from flamenco_p2p.farm.ids import JobId, TaskKey, format_id, parse_id
from flamenco_p2p.wire.files.artifact_replication import (
    LOGS,
    PICTURES,
    THUMBNAILS,
    ArtifactPart,
    StoredPart,
    log_part,
    parse_part_path,
    parse_preview_name,
)
from flamenco_p2p.wire.files.artifact_urls import URL_PREFIX, job_folder, task_log_name


class ArtifactFolder:
    """This node's folder `job-files`."""

    def __init__(self, root: Path) -> None:
        self.root = root

    def folder(self, job: JobId) -> Path:
        """Return the folder of a job."""
        return self.root / job_folder(job).removeprefix(f"{URL_PREFIX}/")

    def part(self, part: ArtifactPart) -> Path:
        """Return the path of a part, which need not exist."""
        return self.folder(part.job) / part.name

    # All methods below read the disk and block.

    def jobs(self) -> list[JobId]:
        """Return the jobs that have files here, oldest first."""
        ids = (parse_id(path.name) for path in self.root.glob("job-*/*"))
        return sorted(JobId(raw) for raw in ids if raw is not None)

    def log_paths(self, task: TaskKey) -> list[Path]:
        """Return the paths of the parts of a task's log that exist here, in order."""
        name = task_log_name(task)
        parts = [self.part(log_part(task, ""))]
        parts += (folder / name for folder in self._log_folders(task.job))
        return [path for path in parts if path.is_file()]

    def log_parts(self, task: TaskKey) -> list[StoredPart]:
        """Return the parts of a task's log that exist here, in order, with their sizes."""
        return [
            _part_with_size(task.job, self.folder(task.job), path) for path in self.log_paths(task)
        ]

    def picture_parts(self, job: JobId) -> list[StoredPart]:
        """Return the previews that exist here, complete or not."""
        return list(self._parts_in(job, self.folder(job) / PICTURES))

    def thumbnail_parts(self, job: JobId) -> list[StoredPart]:
        """Return the parts with thumbnails that exist here, in order."""
        return sorted(self._parts_in(job, self.folder(job) / THUMBNAILS))

    def all_parts(self, job: JobId) -> Generator[StoredPart, None, None]:
        """Yield all parts of a job that exist here; there may be a million."""
        folder = self.folder(job)
        for each in (folder, *self._log_folders(job), folder / PICTURES, folder / THUMBNAILS):
            yield from self._parts_in(job, each)

    def newest_pictures(self, job: JobId) -> dict[str, tuple[int, Path]]:
        """Return the stamp and path of the newest complete preview of each kind, by its name."""
        newest: dict[str, tuple[int, Path]] = {}
        for part, size in self.picture_parts(job):
            picture = parse_preview_name(part)
            if picture is not None and picture.size == size:
                candidate = (picture.stamp, self.part(part))
                newest[picture.preview] = max(newest.get(picture.preview, candidate), candidate)
        return newest

    def _log_folders(self, job: JobId) -> list[Path]:
        try:
            return sorted((self.folder(job) / LOGS).iterdir())
        except OSError:
            return []

    def _parts_in(self, job: JobId, folder: Path) -> Iterator[StoredPart]:
        with suppress(OSError), os.scandir(folder) as entries:
            for entry in entries:
                with suppress(FileNotFoundError):  # deleted meanwhile
                    stored = _part_with_size(job, self.folder(job), Path(entry.path))
                    if parse_part_path(f"{format_id(job)}/{stored.part.name}"):
                        yield stored


def _part_with_size(job: JobId, folder: Path, path: Path) -> StoredPart:
    return StoredPart(ArtifactPart(job, path.relative_to(folder).as_posix()), path.stat().st_size)
