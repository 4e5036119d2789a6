"""Copies missing thumbnails for the frames that a job reuses from an earlier version of its shot.

The manager may have lacked a thumbnail when the job was submitted, because workers upload it after
its task, or because the machines that store it were away.
"""

from collections.abc import Set
from dataclasses import dataclass

from flamenco_p2p.farm.ids import JobId, TaskKey
from flamenco_p2p.farm.kept import FrameFiles
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.store.reads.kept import KeptReads


@dataclass(eq=False)
class KeptThumbnails(ManagerPart):
    _thumbnails: Thumbnails

    def __post_init__(self) -> None:
        super().__post_init__()
        self._kept = KeptReads(self._reads)

    async def copy_missing(self, job_id: JobId) -> None:
        """Copy the thumbnails that a job's kept frames lack from earlier versions.

        Raises `OSError`.
        """
        job = await self._reads.job(job_id)
        if not (job and job.spec.keeps and self.is_managing):
            return
        shown = {one.frame for one in await self._thumbnails.of_job(job_id)}
        for source, frames in (await self._kept.sources(job_id)).items():
            missing = {*parse_frames(frames)} - shown
            if missing and await self._reads.job(source.job):
                await self._copy(source.job, job_id, missing)

    async def _copy(self, earlier: JobId, job: JobId, frames: Set[int]) -> None:
        """Copy the thumbnails of some frames from the `earlier` job.

        Frames are matched by their files, as a picture may have had another frame number there.
        """
        numbers = {_files(one): one.frame for one in await self._kept.finished_frames(earlier)}
        tasks, copies = await self._kept.frame_tasks(job), []
        for one in await self._kept.finished_frames(job):
            number = numbers.get(_files(one)) if one.frame in frames else None
            if number is not None and (picture := await self._thumbnails.read(earlier, number)):
                copies.append((TaskKey(job, tasks[str(one.frame)]), one.frame, picture))
        await self._thumbnails.add_each(copies)


def _files(frame: FrameFiles) -> frozenset[str]:
    return frozenset((*frame.paths, *(one.sha for one in frame.results)))
