"""Adds the task for a final video to a finished job, or runs it again."""

import asyncio
from dataclasses import dataclass, field

import msgspec

from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.ids import FINAL_VIDEO_TASK, JobId, RequestId, TaskKey
from flamenco_p2p.farm.job_decisions import ExtendJob
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.context import ManagerPart, find_job
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.jobs import final_video as rules
from flamenco_p2p.rules.jobs.scheduling import can_render
from flamenco_p2p.rules.jobs.status import SCHEDULABLE


@dataclass(eq=False)
class FinalVideos(ManagerPart):
    _lock: asyncio.Lock = field(default_factory=asyncio.Lock)

    async def make(self, job_id: JobId, request: RequestId) -> TaskKey:
        """Request the final video of a finished job, and return the task that makes it.

        Raises `Unknown`, `Refused` and `Conflict`.
        """
        key = TaskKey(job_id, FINAL_VIDEO_TASK)
        # Without the lock, the second click of a double click would be refused.
        async with self._lock:
            job = await find_job(self._reads, job_id)
            videos = await self._videos.of_job(job, in_any_state=True)
            is_on_its_way = videos.is_requested and job.status in SCHEDULABLE
            if is_on_its_way or await self._reads.knows_request(request):
                return key
            preview = rules.require_possible(job, videos)
            self._require_machine(job)
            await self._require_files(job)
            extension = ExtendJob(
                job=job_id,
                payload=msgspec.msgpack.encode(rules.task_page(job, preview)),
                again=(key.no,),
                epoch=job.epoch + 1,
                activity="The final video was requested",
                cause=Cause.RESUMED,
            )
            await self._proposer.propose(extension, request=request)
        return key

    def _require_machine(self, job: Job) -> None:
        """Raise `Conflict` if no machine can make a job's final video, as it would wait forever."""
        nodes, workers = self._nodes(), self._live_state.workers.values()
        if not any(can_render(job, one) and rules.can_make(one, nodes) for one in workers):
            raise Conflict(
                "No machine of the farm can make the job's final video.",
                remedy="Start this version of flamenco-p2p on one with a Blender for the job.",
            )

    async def _require_files(self, job: Job) -> None:
        """Raise `Conflict` if a job's scene is unavailable, or its frames were replaced."""
        if job.spec.checkout is not None:
            holders = await self._files.locations(job.id)
            if not any(node.responds and node.id in holders for node in self._nodes()):
                raise Conflict(
                    "No connected machine has the job's scene, with its sound and video settings.",
                    remedy="Turn on the machine that submitted the job, or submit it again.",
                )
        elif replaced := await self._videos.replaced_in_shared_folder(job.id):
            other, name, frames = replaced
            title = self._live_state.title(other, name)
            raise Conflict(
                f"“{title}” has replaced this job's frames in the shared folder: "
                f"{format_frames(frames)}.",
                remedy="Make the final video of that job, or re-render these frames of this one.",
            )
