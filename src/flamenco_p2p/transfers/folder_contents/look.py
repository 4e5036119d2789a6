"""Examine a job's output folder once, and match its files with the results of the versions."""

import os
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from flamenco_p2p.common.frames.output_files import is_video
from flamenco_p2p.farm.folders import FolderContents, FolderVideo
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.files import folder_contents as rules
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.rules.jobs.worker_commands import FINAL_SUFFIX
from flamenco_p2p.store.reads.folders import FolderReads, PlacedFile
from flamenco_p2p.system import drives
from flamenco_p2p.transfers.folder_contents.observers import Observer, present_version

_NUMBERS: Final = re.compile("[0-9]+")

_Files = dict[Path, PlacedFile]


class FolderLook:
    """One examination of a job's output folder, which finds out whose frames and videos are there.

    `versions` are `job` and the other jobs that save to the same files, the latest first. The
    methods raise `FarmError` and `OSError`.
    """

    def __init__(
        self,
        job: Job,
        versions: Sequence[Job],
        folder: Path,
        observer: Observer,
        reads: FolderReads,
        title: Callable[[JobId, str], str],
    ) -> None:
        self._job, self._versions, self._folder = job, versions, folder
        self._observer, self._reads, self._title = observer, reads, title
        self._files: dict[JobId, _Files] = {}
        self._loaded_versions: list[Job] = []

    async def contents(self) -> FolderContents:
        if not (own := _main_results(await self._files_of(self._job.id))):
            return FolderContents()
        seen = await self._see_versions(own)
        versions = [self._described(one) for one in self._loaded_versions]
        files = {path.as_posix(): one for path, one in seen.items()}
        main = rules.main_version(versions, files)
        return rules.folder_contents(
            str(next(iter(own)).parent),
            versions,
            files,
            await self._videos(self._files[main.job]),
            is_shared=self._job.spec.checkout is None,
        )

    async def _see_versions(self, own: _Files) -> dict[Path, rules.SeenFile]:
        """Return what is known about the file at each result's path.

        An older version may have many thousands of results. So it is loaded only while the folder
        has files that the newer versions do not explain.
        """
        beside = await self._in_folder(_similar_files, own)
        kinds = {path.suffix for path in own}
        seen: dict[Path, rules.SeenFile] = {}
        for job in self._versions:
            if job.id != self._job.id and not self._may_have_files(job, seen, beside):
                continue
            files = _main_results(await self._files_of(job.id))
            # A version that saves other types of files replaces none of this job's files.
            if not files or kinds & {path.suffix for path in files}:
                self._loaded_versions.append(job)
                seen = await self._in_folder(self._observer.see, self._results_by_place())
        return seen

    def _may_have_files(
        self, job: Job, seen: Mapping[Path, rules.SeenFile], beside: Iterable[Path]
    ) -> bool:
        """Return whether the folder may hold files of an older job, so that it must be loaded.

        That is so while some file is unexplained. In a shared folder, the older job may also have
        saved frames after the newest completed version had begun.
        """
        completed = [one for one in self._loaded_versions if one.status is JobStatus.COMPLETED]
        if not completed or (
            job.spec.checkout is None and job.updated_ms > completed[0].created_ms
        ):
            return True
        known = {one.id for one in self._loaded_versions}
        present = (one for one in seen.values() if one.state is not rules.FileState.MISSING)
        return any(known.isdisjoint(one.holders) for one in present) or any(
            path not in seen for path in beside
        )

    def _results_by_place(self) -> dict[Path, dict[JobId, PlacedFile]]:
        places: dict[Path, dict[JobId, PlacedFile]] = {}
        for job in self._loaded_versions:
            for path, file in _main_results(self._files[job.id]).items():
                places.setdefault(path, {})[job.id] = file
        return places

    def _described(self, job: Job) -> rules.Version:
        files, is_completed = self._files[job.id], job.status is JobStatus.COMPLETED
        has_preview = any(one.joins_frames for one in files.values())
        title = self._title(job.id, job.spec.name)
        return rules.Version(
            job=job.id,
            title=title,
            has_final_video=any(one.is_final_video for one in files.values()),
            is_numbered=title != job.spec.name,
            paths={*map(Path.as_posix, _main_results(files))},
            is_completed=is_completed,
            is_at_work=job.status not in ENDED_STATUSES,
            can_make_final_video=is_completed and has_preview and not job.is_deleted,
        )

    async def _videos(self, main: _Files) -> list[FolderVideo]:
        frames = {path: one for path, one in main.items() if one.frame is not None}
        if not frames:
            return []
        made: dict[Path, dict[JobId, PlacedFile]] = {}
        for job in self._versions:
            for video in await self._reads.videos(job.id):
                made.setdefault(self._observer.path_of(video), {})[job.id] = video
        names = {name for one in self._versions for name in (one.spec.name, one.spec.shot_name)}
        found = []
        for path in await self._in_folder(_present_videos, [*made], names):
            results = made.get(path, {})
            maker = await self._in_folder(self._observer.maker_of, path, results)
            made_from = await self._files_of(maker) if maker else {}
            is_edited = await self._in_folder(self._observer.is_edited, path)
            fits = await self._in_folder(self._observer.shows, path, made_from, frames)
            is_final = not results or any(one.is_final_video for one in results.values())
            found.append(
                FolderVideo(
                    name=path.name,
                    is_final=is_final,
                    fits=fits and not is_edited,
                    is_edited=is_edited,
                )
            )
        return found

    async def _files_of(self, job: JobId) -> _Files:
        if job not in self._files:
            files, path_of = await self._reads.files(job), self._observer.path_of
            self._files[job] = await self._in_folder(
                lambda: {path_of(one): one for one in drives.each(files)}
            )
        return self._files[job]

    async def _in_folder[T](self, work: Callable[..., T], *arguments: object) -> T:
        return await drives.run(self._folder, work, *arguments)


def _main_results(files: _Files) -> _Files:
    """Return a job's frames; if it has none, its other results, such as the scene's own video."""
    frames = {path: one for path, one in files.items() if one.frame is not None}
    return frames or {path: one for path, one in files.items() if not one.joins_frames}


def _listed(folder: Path) -> list[str]:
    drives.progress()
    with suppress(FileNotFoundError, NotADirectoryError):
        return os.listdir(folder)  # noqa: PTH208 -- names are quicker than paths
    return []


def _similar_files(files: Iterable[Path]) -> list[Path]:
    """Return the files whose names differ from these only in their numbers. Blocks."""
    forms: dict[Path, set[str]] = {}
    for path in files:
        forms.setdefault(path.parent, set()).add(_NUMBERS.sub("#", path.name))
    return [
        folder / name
        for folder, known in forms.items()
        for name in _listed(folder)
        if _NUMBERS.sub("#", name) in known
    ]


def _present_videos(made: Sequence[Path], job_names: Iterable[str]) -> list[Path]:
    """Return the videos that exist in the folder, even the final videos of removed jobs. Blocks."""
    final = re.compile(rf"({'|'.join(map(re.escape, job_names))})-[-0-9,x_ ]+{FINAL_SUFFIX}\.\w+")
    beside = (
        folder / name
        for folder in {one.parent for one in made}
        for name in _listed(folder)
        if is_video(name) and final.fullmatch(name)
    )
    return sorted(filter(present_version, {*made, *beside}))
