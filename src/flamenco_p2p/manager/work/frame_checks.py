"""Tracks the frames of jobs that look wrong; `second_attempts` renders them again.

These frames follow from stored thumbnails and from *verdicts*, which say which of two renderings is
right. So a new manager finds the same frames.
"""

import asyncio
from collections import OrderedDict, defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from itertools import groupby, pairwise
from typing import Final

import msgspec

from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.events import JobRemoved, ThumbnailsCopied
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import JudgeFrames
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job
from flamenco_p2p.farm.verdicts import Verdict, Verdicts
from flamenco_p2p.files.artifacts.previews import Thumbnails, read_look
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.rules.frames.frame_ranges import parse_frames
from flamenco_p2p.rules.frames.suspicious_frames import SeenFrame, SuspiciousFrames
from flamenco_p2p.rules.jobs.job_summary import RUNS_SCRIPT

MAX_FRAMES: Final = 100_000
"""Data on at most this many frames, 0.7 KB each, stays in memory; the last job used always does."""

# A picture is a task, its frame number and that frame's thumbnail.
Picture = tuple[TaskKey, int, bytes]


@dataclass(eq=False)
class FrameChecks(ManagerPart):
    _thumbnails: Thumbnails
    _jobs: OrderedDict[JobId, SuspiciousFrames] = field(default_factory=OrderedDict)
    # These jobs must be loaded again, as thumbnails were copied here from another node.
    _outdated: set[JobId] = field(default_factory=set)
    # These jobs have had a frame rendered under this manager.
    _rendered: set[JobId] = field(default_factory=set)
    _loading: dict[JobId, asyncio.Lock] = field(default_factory=lambda: defaultdict(asyncio.Lock))

    async def add(self, frames: Iterable[Picture], worker: WorkerId) -> None:
        """Check frames that a worker has rendered, and their neighbours."""
        for job_id, of_job in groupby(frames, key=lambda one: one[0].job):
            looks = [(task, frame, read_look(picture)) for task, frame, picture in of_job]
            seen = {frame: SeenFrame(task.no, worker, look) for task, frame, look in looks if look}
            if seen:
                self._rendered.add(job_id)
                (await self.of_job(job_id)).add(seen)

    async def is_late_test(self, task: TaskKey, frame: int) -> bool:
        """Return whether a small test frame has arrived after the same frame in full size.

        This happens when another machine has rendered ahead during the test.
        """
        job = await self.of_job(task.job)
        found = task.no in job.tests and frame in job.frames and await self._reads.job(task.job)
        # The test is not late if the job has been requeued: people may have repeated the test,
        # which is then newer than the full frame.
        return bool(found and found.epoch == FIRST_EPOCH)

    async def faults(self, job_id: JobId) -> dict[int, str]:
        job = await self.of_job(job_id)
        # Verdicts on frames that were rendered twice may have arrived from another part of a split
        # farm.
        job.learn(await self._history.verdicts(job_id))
        faults = dict(sorted(job.faults.items()))
        for verdict in filter(None, map(job.verdict, faults)):
            workers = map(self._live_state.named_worker, (verdict.first, verdict.second))
            faults[verdict.frame] += f" by {' and '.join(one.name for one in workers if one)}"
        return faults

    def to_render_again(self, *, is_idle: bool) -> Iterator[tuple[TaskKey, int, SeenFrame]]:
        for job_id, job in list(self._jobs.items()):
            # An old job may be loaded only because somebody has looked at it. Its suspicious frames
            # are not rendered again.
            if job_id in self._rendered or job_id in self._live_state.jobs:
                for frame, seen in job.to_render_again(is_idle=is_idle):
                    yield TaskKey(job_id, seen.task), frame, seen

    async def record(self, task: TaskKey, verdicts: Verdicts) -> SuspiciousFrames:
        """Store which of two renderings of some frames is right, before anybody is told.

        Raises `FarmError`.
        """
        if verdicts:
            await self._proposer.propose(JudgeFrames(job=task.job, task=task.no, verdicts=verdicts))
        job = await self.of_job(task.job)
        job.learn(verdicts)
        return job

    def on_event(self, event: JobRemoved | ThumbnailsCopied) -> None:
        if isinstance(event, JobRemoved):
            self._jobs.pop(event.job, None)
        else:
            self._outdated.add(event.job)

    async def of_job(self, job_id: JobId) -> SuspiciousFrames:
        async with self._loading[job_id]:
            known = self._jobs.get(job_id)
            if known is None or job_id in self._outdated:
                self._outdated.discard(job_id)
                self._jobs[job_id] = await self._load(job_id, known.verdicts if known else set())
        self._jobs.move_to_end(job_id)
        kept = self._jobs.values()
        while len(kept) > 1 and sum(len(one.frames) for one in kept) > MAX_FRAMES:
            self._jobs.popitem(last=False)
        return self._jobs[job_id]

    async def _load(self, job_id: JobId, verdicts: set[Verdict]) -> SuspiciousFrames:
        job = SuspiciousFrames(tests=await self._history.small_tests(job_id))
        if found := await self._reads.job(job_id):
            job.step, job.is_film = _known_step(found), found.spec.type != RUNS_SCRIPT
        job.learn(await self._history.verdicts(job_id) | verdicts)
        kept = await self._history.kept_tasks(job_id) if found and found.spec.keeps else set()
        # Frames kept from an earlier version are ignored, as a new frame may rightly differ from
        # them.
        stored = await self._thumbnails.beginnings(job_id)
        thumbnails = [one for one in stored if one[0].task not in kept]
        by = await self._history.renderers(job_id)

        def add_all() -> None:
            looks = ((frame, no, read_look(start)) for (frame, no, _), start in thumbnails)
            job.add({frame: SeenFrame(no, by.get(no), look) for frame, no, look in looks if look})

        await asyncio.to_thread(add_all)  # This takes seconds for large jobs.
        return job


def _known_step(job: Job) -> int:
    """Return the step between a job's frames if they are not rendered in order; otherwise 0.

    The step cannot be learned from the first finished frames then, as these are not neighbours.
    """
    settings = msgspec.json.decode(job.spec.settings)
    try:
        has_gaps = settings.get("whole_shot_first") or settings.get("test_first") or job.spec.keeps
        frames = parse_frames(str(settings["frames"])) if has_gaps else []
    except KeyError, FarmError:
        return 0
    return min((after - before for before, after in pairwise(frames)), default=0)
