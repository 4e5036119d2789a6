"""Applies people's latest requests to jobs after the parts of a split farm have merged.

A merge keeps every finished task. But a frame may lack overrides that were set elsewhere meanwhile,
a video may show frames that were replaced, and a job may have missed a request.
"""

import asyncio
import logging
from dataclasses import dataclass, field
from typing import Final

from msgspec import msgpack

from flamenco_p2p import clock
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.farm.activity import Cause
from flamenco_p2p.farm.events import JobChanged, JobMerged
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_decisions import ExtendJob, FollowRequests
from flamenco_p2p.farm.statuses import DesiredState, JobStatus
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.system.background import repeat

log = logging.getLogger(__name__)

RETRY_S: Final = 5.0
RECENT_MS: Final = 60 * 60 * 1000
NO_TASKS: Final = msgpack.encode(((), ()))
LACKS_OVERRIDES: Final = "Frames were requeued, as a separated machine lacked the latest changes"
LACKS_INPUTS: Final = "The last steps were requeued, as a separated machine lacked the new frames"


@dataclass(eq=False)
class OutdatedResults(ManagerPart):
    _merged: set[JobId] = field(default_factory=set)
    # A new manager checks the jobs again whose data has lately come from another part of a split
    # farm, as the former manager may have stopped before it did so.
    _is_new_manager: bool = True
    _wake: asyncio.Event = field(default_factory=asyncio.Event)

    def on_event(self, event: JobMerged | JobChanged) -> None:
        """Check a job at once that has come from another part of a split farm, or was revived.

        Until that check for outdated results, the job may wrongly look finished.
        """
        if isinstance(event, JobMerged):
            self._merged.add(event.job)
        elif event.previous is JobStatus.CANCELED or (
            event.previous is event.job.status is JobStatus.COMPLETED
        ):
            # This job may just have been requeued or restored. While it was canceled or deleted, it
            # was not checked for outdated results.
            self._merged.add(event.job.id)
        else:
            return
        self._wake.set()

    async def run(self) -> None:
        await repeat(self.check, RETRY_S, "looking for outdated results", self._wake)

    async def check(self) -> None:
        if self._is_new_manager:
            self._merged.update(await self._history.merged_lately(clock.now_ms() - RECENT_MS))
            self._is_new_manager = False
        # The set is replaced first, as further jobs may be merged during the loop.
        jobs, self._merged = self._merged, set()
        sets: set[str] = set()
        for job_id in sorted(jobs):
            try:
                await self._follow_requests(job_id, sets)
                await self._requeue(job_id)
            except FarmError as error:  # The job or the manager has changed meanwhile.
                log.debug("%s", error)
                self._merged.add(job_id)

    async def _follow_requests(self, job_id: JobId, sets: set[str]) -> None:
        """Apply requests that a job has missed in a split farm, such as a cancellation of its set.

        `sets` collects the sets that were already handled, so that each is handled once.
        """
        if job := await self._reads.job(job_id):
            member = job.spec.in_set
            if member.id not in sets if member else job.desired is DesiredState.CANCELED:
                await self._proposer.propose(FollowRequests(job=job_id))
                sets.add(member.id if member else "")

    async def _requeue(self, job_id: JobId) -> None:
        job = await self._reads.job(job_id)
        if job is None or job.is_withdrawn or job.status is JobStatus.CANCELED:
            return
        frames, videos = await self._history.outdated(job_id)
        if frames or videos:
            why = LACKS_OVERRIDES if frames else LACKS_INPUTS
            # `ExtendJob` is used because, unlike `RequeueTasks`, it sets the job's activity.
            decision = ExtendJob(
                job=job_id, payload=NO_TASKS, again=(*frames, *videos), epoch=job.epoch + 1,
                activity=why, cause=Cause.RESUMED, by_itself=True,
            )  # fmt: skip
            await self._proposer.propose(decision)
