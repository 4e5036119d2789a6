"""Knows which workers fail one task after another, and when they get the next one on trial.

The facts are in the farm's tables, so a new manager knows the same.
"""

from __future__ import annotations

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobChanged, WorkerChanged
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.workers.availability import WorkerAvailability
from flamenco_p2p.rules.workers.trials import NO_STREAK, LosingStreak, losing_streak
from flamenco_p2p.store.database import FAIR_FAILURES
from flamenco_p2p.store.reads.failures import FailureReads

CHECK_INTERVAL_MS = 5000


class Trials(ManagerPart):
    """The losing streaks of all workers, read again every few seconds after people change things.

    Until then a worker may have another try.
    """

    def __init__(self, context: ManagerContext, availability: WorkerAvailability) -> None:
        super().__init__(context)
        self._failures = FailureReads(context.reads)
        self._availability = availability
        self._streaks: dict[WorkerId, LosingStreak] = {}
        self._restarted: set[WorkerId] = set()
        self._checked_ms = 0

    def reset(self) -> None:
        """Forget everything, as this node begins to manage the farm: it has missed some."""
        self._streaks.clear()
        self._checked_ms = 0

    def on_event(self, event: JobChanged | WorkerChanged) -> None:
        """Update from an event."""
        match event:
            case JobChanged(refresh_tasks=True):
                self._streaks.clear()  # a person may have requeued its tasks, or unblocked workers
            case WorkerChanged(worker=worker) if worker.deleted_ms is not None:
                self._streaks.pop(worker.id, None)
                self._restarted.discard(worker.id)
            case WorkerChanged(worker=worker, previous=previous):
                self._streaks.pop(worker.id, None)  # a person may have woken it
                if previous is not None and worker.status is WorkerStatus.STARTING:
                    self._restarted.add(worker.id)  # its machine may have been repaired
            case _:
                pass

    async def check(self, now_ms: int) -> None:
        """Look at all workers again that are new here or had failures: others may share them."""
        if abs(now_ms - self._checked_ms) < CHECK_INTERVAL_MS:
            return
        self._checked_ms = now_ms
        for worker in list(self._live_state.workers):
            if self._streaks.get(worker) != NO_STREAK:
                await self.update(worker)

    async def update(self, worker: WorkerId) -> None:
        """Read again what a worker has failed since its last success."""
        known = self._live_state.workers.get(worker)
        if known is None or await self._reads.level() < FAIR_FAILURES:
            return
        failures = await self._failures.in_a_row(worker, known.requested_ms)
        streak = self._streaks[worker] = losing_streak(failures)
        self._availability.set_trouble(worker, streak.sentence)

    async def record_failure(self, worker: WorkerId) -> None:
        """Note that a worker has failed a task."""
        self._restarted.discard(worker)
        await self.update(worker)

    def record_success(self, worker: WorkerId) -> None:
        """Note that a worker has completed a task."""
        self._restarted.discard(worker)
        if self._streaks.get(worker) != NO_STREAK:
            self._streaks[worker] = NO_STREAK
            self._availability.set_trouble(worker, "")

    def streak_of(self, worker: WorkerId) -> LosingStreak:
        """Return what a worker has failed since its last success."""
        return self._streaks.get(worker, NO_STREAK)

    def is_pausing(self, worker: WorkerId) -> bool:
        """Return whether a worker gets nothing for now that others could do."""
        next_ms = self.streak_of(worker).next_trial_ms
        return clock.now_ms() < next_ms and worker not in self._restarted
