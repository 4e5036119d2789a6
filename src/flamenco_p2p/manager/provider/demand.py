"""Collects what `rules/provider/demand` needs, from the queue's estimate and the workers."""

from __future__ import annotations

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import WorkerId, format_id
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.files.availability import FileAvailability
from flamenco_p2p.manager.queue.forecast import Forecast
from flamenco_p2p.rules.jobs.scheduling import can_work_on, is_schedulable
from flamenco_p2p.rules.provider.demand import Demand, Waiting, demand_of
from flamenco_p2p.rules.queue.shares import parse_amounts
from flamenco_p2p.wire.provider import WaitingJob


class QueueDemand(ManagerPart):
    """Tells how many more machines the queue could use."""

    def __init__(
        self, context: ManagerContext, forecast: Forecast, file_availability: FileAvailability
    ) -> None:
        super().__init__(context)
        self._forecast = forecast
        self._file_availability = file_availability

    def temporary_workers(self) -> list[Worker]:
        """Return the workers of temporary machines, also silent ones: they may still run."""
        return [one for one in self._live_state.workers.values() if one.is_temporary]

    def gone_workers(self) -> list[Worker]:
        """Return the workers of temporary machines that are off or do not respond."""
        return [one for one in self.temporary_workers() if self._live_state.presence(one).is_gone]

    def ended_workers(self) -> set[WorkerId]:
        """Return the temporary workers that are gone and have no task."""
        return {one.id for one in self.gone_workers() if not self._live_state.leases_of(one.id)}

    def has_work(self) -> bool:
        """Return whether any job waits or runs."""
        jobs = self._live_state.jobs.values()
        return not self._settings.now.is_paused and any(map(is_schedulable, jobs))

    def waiting_jobs(self) -> list[Job]:
        """Return the jobs with tasks that a new machine, which has no tags, might begin."""
        if self._settings.now.is_paused:
            return []
        waiting = self._live_state.waiting_jobs
        return [
            job
            for job in self._live_state.jobs.values()
            if is_schedulable(job)
            and job.tally.ready
            and job.spec.worker_tag is None
            and job.id not in waiting.held
            and not waiting.open_links(job)
            and not self._file_availability.unavailable_reason(job)
        ]

    async def now(self, room: int) -> tuple[Demand, list[WaitingJob]]:
        """Return the demand for at most `room` machines, and the jobs that have it."""
        settings = self._settings.now
        if settings.is_paused:
            return Demand(0, "The farm is paused."), []
        remaining = await self._forecast.remaining() if self.waiting_jobs() else []
        awake = [one for one in self.temporary_workers() if self._live_state.is_awake(one.id)]
        jobs = {
            job.id: job
            for job in self.waiting_jobs()
            if not awake or any(self._suits(one, job) for one in awake)
        }
        at_work = self._live_state.at_work(clock.now_ms())
        waiting = [
            Waiting(one, jobs[id_].tally.ready, len(at_work.get(id_, ())))
            for one in remaining
            if (id_ := one.entry.id) in jobs
        ]
        busy = {worker for some in at_work.values() for worker in some}
        if waiting and any(one.id not in busy for one in awake):
            return Demand(0, "Tasks wait, but a temporary machine is idle."), []
        elsewhere = {job.id for job in self._live_state.jobs.values() if job.tally.ready} - {*jobs}
        if not settings.provider_finish_ms:  # no task is to wait until another job ends
            elsewhere = {*at_work} - {*jobs}
        working = {one for job, some in at_work.items() if job not in elsewhere for one in some}
        demand = demand_of(
            waiting, working=len(working), finish_within_s=settings.provider_finish_ms / 1000,
            room=room, limits=parse_amounts(settings.limits),
        )  # fmt: skip
        return demand, [
            WaitingJob(id=format_id(one.entry.id), name=jobs[one.entry.id].spec.name, tasks=ready)
            for one, ready, _ in waiting
        ]

    def _suits(self, worker: Worker, job: Job) -> bool:
        return can_work_on(job, worker) and self._file_availability.can_access_files(job, worker)
