"""For whom each worker renders at the moment, as it reports: people come first."""

from __future__ import annotations

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.farm.events import AvailabilityChanged, JobChanged, WorkerChanged
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.workers import Availability, Takes, Worker
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.rules.workers.job_ownership import is_own_job, submitter_name


class WorkerAvailability(ManagerPart):
    """Runs on every node; only the manager gets reports."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._submitters: set[str] = set()

    async def load(self) -> None:
        """Load who has submitted jobs. No events may arrive meanwhile."""
        self._submitters = set(map(submitter_name, await self._reads.submitters()))

    def on_event(self, event: JobChanged | WorkerChanged) -> None:
        """Update from an event."""
        if isinstance(event, JobChanged):
            self._submitters.add(submitter_name(event.job.spec.submitter))
        else:
            self._forget_old_trouble(event.worker)

    def _forget_old_trouble(self, worker: Worker) -> None:
        """Forget a worker's failures at once if a person has just woken it.

        Everybody gets its present state after this event.
        """
        known = self._live_state.workers.get(worker.id)
        present = self._live_state.availability.get(worker.id)
        if known and present and present.trouble and worker.requested_ms > known.requested_ms:
            self._live_state.availability[worker.id] = structs.replace(present, trouble="")

    def set_reason(self, worker: WorkerId, reason: str) -> None:
        """Say something else about a worker than it did itself."""
        before = self._live_state.availability.get(worker, Availability())
        self._update(worker, structs.replace(before, reason=reason), clock.now_ms())

    def report(self, worker: WorkerId, present: Availability) -> None:
        """Record for whom a worker renders from now on."""
        now_ms = clock.now_ms()
        self._live_state.mark_seen(worker, now_ms)
        before = self._live_state.availability.get(worker, Availability())
        present = structs.replace(
            present, second_attempt=before.second_attempt, trouble=before.trouble
        )
        self._update(worker, present, now_ms)

    def set_second_attempt(self, worker: WorkerId, task: TaskKey | None) -> None:
        """Show which task a worker renders again."""
        self._show(worker, second_attempt=task)

    def set_trouble(self, worker: WorkerId, trouble: str) -> None:
        """Tell people about a worker's failures; "": there is nothing to tell."""
        self._show(worker, trouble=trouble)

    def _show(self, worker: WorkerId, **fields: object) -> None:
        before = self._live_state.availability.get(worker, Availability())
        if (present := structs.replace(before, **fields)) != before:
            self._live_state.availability[worker] = present
            self._bus.publish([AvailabilityChanged(worker=worker)])

    def _update(self, worker: WorkerId, present: Availability, now_ms: int) -> None:
        if self._live_state.update_availability(worker, present, now_ms):
            self._bus.publish([AvailabilityChanged(worker=worker)])
            self._wake_ups.wake(worker)  # it may wait for a task
            self._wake_ups.wake(WORK_AVAILABLE)

    def is_own(self, worker: WorkerId, job: Job) -> bool:
        """Return whether a job belongs to the person at a worker's machine."""
        present = self._live_state.availability.get(worker)
        return is_own_job(
            job.spec.submitter, "" if present is None else present.person, self._submitters
        )

    def would_be_own(self, worker: WorkerId, submitter: str) -> bool:
        """Return `is_own` for the next job of a submitter, who may be new to the farm."""
        person = self._live_state.availability.get(worker, Availability()).person
        return is_own_job(submitter, person, self._submitters | {submitter_name(submitter)})

    def renders(self, worker: WorkerId, job: Job) -> bool:
        """Return whether a worker renders this job at the moment."""
        present = self._live_state.availability.get(worker)
        if present is None or present.takes is Takes.EVERYTHING:
            return True
        return present.takes is Takes.OWN and self.is_own(worker, job)
