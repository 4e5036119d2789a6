"""Lets a new job reuse ("keep") finished frames of an earlier version of its shot."""

import logging
from collections.abc import Mapping
from dataclasses import dataclass
from functools import partial
from itertools import batched
from typing import Final

import msgspec
from msgspec import UNSET, structs

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.config import os_name
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.completion import KeptSource
from flamenco_p2p.farm.files import parse_blob
from flamenco_p2p.farm.ids import JobId, NodeId, TaskKey, format_id, parse_id
from flamenco_p2p.farm.jobs import Job, JobSpec
from flamenco_p2p.farm.kept import FinishedFrames, Keep, KeptFrames, KeptFrom, Origin
from flamenco_p2p.files.artifacts.previews import Thumbnails
from flamenco_p2p.manager.context import ManagerPart, find_job
from flamenco_p2p.rules.files.file_names import validate_file_path
from flamenco_p2p.rules.frames.frame_ranges import format_frames, parse_frames
from flamenco_p2p.rules.frames.kept import like_earlier, same_blender
from flamenco_p2p.store.reads.kept import KeptReads

log = logging.getLogger(__name__)

FILES_AT_ONCE: Final = 500


@dataclass(eq=False)
class Keeping(ManagerPart):
    _thumbnails: Thumbnails

    def __post_init__(self) -> None:
        super().__post_init__()
        self._kept = KeptReads(self._reads)

    async def finished_frames(self, job_id: JobId) -> FinishedFrames:
        """Return a job's frames that a later version of the shot can reuse.

        Their paths are translated for this machine. Raises `Refused`.
        """
        job, workers = await find_job(self._reads, job_id), self._live_state.workers.values()

        def here(path: str) -> str:
            return self._settings.variables.translate_path(os_name(), path)

        settings = msgspec.json.decode(job.spec.settings)
        chosen = job.spec.blender.chosen if job.spec.blender else None
        return FinishedFrames(
            frames=[
                structs.replace(one, paths=tuple(map(here, one.paths)))
                for one in await self._kept.finished_frames(job_id)
            ],
            settings={
                key: here(one) if isinstance(one, str) else one for key, one in settings.items()
            },
            lacks_blender=chosen is not None and same_blender(job, workers) is None,
            blender=f"{chosen.major}.{chosen.minor}" if chosen else "",
        )

    async def prepare(self, spec: JobSpec, keep: Keep) -> JobSpec:
        """Check the earlier frames that a new job wants to reuse, and return its spec for that.

        The job also gets the Blender that has rendered these frames. Raises `Refused`.
        """
        if not keep.files:
            raise Refused("Their files are not listed.", remedy="Submit the .blend with `submit`.")
        for file in (one for frame in keep.files for one in frame.results):
            if parse_blob(file.sha, file.size) != file.blob or spec.checkout is None:
                raise Refused(f"“{validate_file_path(file.path)}” is no stored file.")
            validate_file_path(file.path)
        for job_id in {one.job_id for one in keep.origins}:
            await self._earlier(job_id)
        earlier, workers = await self._earlier(keep.job_id), self._live_state.workers.values()
        return structs.replace(
            spec, keeps=True, blender=like_earlier(spec.blender, earlier, workers)
        )

    async def with_blender_of_passes(self, spec: JobSpec) -> JobSpec:
        """Return a job's spec with the Blender that has made the raw passes that the job reuses.

        If the passes cannot be used, the spec is returned without them.
        """
        source = spec.finish_again.sources[0].job_id if spec.finish_again else ""
        earlier = await self._reads.job(JobId(parse_id(source) or b""))
        if earlier is None:
            return structs.replace(spec, finish_again=UNSET)
        workers = self._live_state.workers.values()
        need = spec.blender if spec.keeps else like_earlier(spec.blender, earlier, workers)
        return structs.replace(spec, blender=need)

    async def count_finished_again(self, job: Job) -> int:
        return await self._kept.finished_again(job.id) if job.spec.finish_again else 0

    async def _earlier(self, job_id: str) -> Job:
        return await find_job(self._reads, JobId(parse_id(job_id) or b""))

    async def complete_tasks(self, job: JobId, keep: Keep) -> None:
        """Mark the tasks of a new job's kept frames as completed, and copy their thumbnails.

        Call this when all tasks of the job are stored, before the job becomes visible.
        """
        tasks = await self._kept.frame_tasks(job)
        files = {one.frame: one for one in keep.files if str(one.frame) in tasks}
        node = parse_id(keep.node) if keep.files[0].results else None
        most = max(1, *(len(one.results) + len(one.paths) for one in keep.files))
        for job_id, origins in keep.origins_of(files).items():
            earlier = await self._earlier(job_id)
            own = KeptSource(earlier.id, earlier.spec.name, keep.proved)
            sources = {
                frame: structs.replace(source, proved=source.proved and keep.proved)
                for source, frames in (await self._kept.sources(earlier.id)).items()
                for frame in parse_frames(frames)
            }
            kept = [
                jd.KeptTask(tasks[str(frame)], sources.get(one.earlier_frame, own), files[frame])
                for frame, one in origins.items()
            ]
            for page in batched(kept, max(1, FILES_AT_ONCE // most)):
                decision = jd.KeepFrames(job=job, node=NodeId(node) if node else None, tasks=page)
                await self._proposer.propose(decision)
                await self._copy_thumbnails(earlier.id, origins, decision)

    async def _copy_thumbnails(
        self, earlier: JobId, origins: Mapping[int, Origin], decision: jd.KeepFrames
    ) -> None:
        read = partial(self._thumbnails.read, earlier)
        try:
            await self._thumbnails.add_each([
                (TaskKey(decision.job, no), files.frame, picture)
                for no, _, files in decision.tasks
                if (picture := await read(origins[files.frame].earlier_frame))
            ])  # fmt: skip
        except OSError as error:
            log.warning("cannot copy the thumbnails of kept frames: %s", error)

    async def summary(self, job: Job) -> KeptFrames | None:
        if not (job.spec.keeps and (sources := await self._kept.sources(job.id))):
            return None
        frames = {source: parse_frames(text) for source, text in sources.items()}
        title = self._live_state.versions.title
        checked = job.spec.check_plan.kept if job.spec.check_plan else ()
        return KeptFrames(
            checked=format_frames(one.frame for one in checked),
            count=sum(map(len, frames.values())),
            frames=format_frames(frame for some in frames.values() for frame in some),
            proved=all(source.proved for source in sources),
            versions=tuple(
                KeptFrom(
                    job_id=format_id(one.job),
                    name=title(one.job, one.name),
                    frames=format_frames(some),
                )
                for one, some in frames.items()
            ),
        )
