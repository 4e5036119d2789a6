"""Removes jobs that were deleted permanently or never submitted completely, and their logs."""

from __future__ import annotations

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobRemoved
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_decisions import AbandonJob, RemoveJob, RequestDeletion
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.files.shaman_storage import ShamanStorage

MAX_REMOVAL_S = 0.5
INCOMPLETE_JOB_TIMEOUT_MS = 10 * 60 * 1000


class JobRemoval(ManagerPart):
    """A deleted job can be restored until it is deleted permanently; then its rows are removed."""

    def __init__(self, context: ManagerContext, shaman: ShamanStorage) -> None:
        super().__init__(context)
        self._shaman = shaman
        self._removed: list[JobId] = []

    def on_event(self, event: JobRemoved) -> None:
        """Update from an event."""
        self._removed.append(event.job)

    async def check(self) -> None:
        """Remove permanently deleted jobs for half a second; the next round continues.

        Those with undelivered results stay until these have arrived.
        """
        until_s = clock.steady_s() + MAX_REMOVAL_S
        deleted = [
            job for job in self._live_state.jobs.values() if job.delete_requested_ms is not None
        ]
        if not deleted:
            return
        awaited = await self._files.awaiting_delivery([job.id for job in deleted])
        for job in deleted:
            if job.id not in awaited and self._shaman.is_checkout_released(job):
                await self._logs.delete_job(job.id)
                await self._proposer.propose(RemoveJob(job=job.id))
                if clock.steady_s() >= until_s:
                    return

    async def delete_expired(self, now_ms: int) -> None:
        """Abandon unfinished submissions; permanently delete jobs that were deleted long ago."""
        for job in await self._reads.unfinished_jobs():
            if not job.complete and now_ms - job.updated_ms > INCOMPLETE_JOB_TIMEOUT_MS:
                await self._proposer.propose(AbandonJob(job=job.id))
        kept_since_ms = max(0, now_ms - self._settings.now.keep_deleted_ms)
        for job_id in await self._lists.deleted_before(kept_since_ms << 16):
            await self._proposer.propose(RequestDeletion(job=job_id))

    async def delete_logs(self) -> None:
        """Delete the logs of removed jobs.

        Any node may have such logs from a time when it was the manager. The manager itself may have
        received lines while it removed the job.
        """
        while self._removed:
            await self._logs.delete_job(self._removed.pop())
