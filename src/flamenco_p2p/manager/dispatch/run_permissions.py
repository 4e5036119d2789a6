"""Tells workers whether they may go on with their tasks; they can wait for a "no"."""

from __future__ import annotations

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.frames.persistent_data import Comparisons
from flamenco_p2p.manager.frames.second_attempts import SecondAttempts
from flamenco_p2p.wire.jobs.tasks import KEEP_RUNNING, MayKeepRunning


class RunPermissions(ManagerPart):
    """Answers for assigned tasks, second attempts and comparisons."""

    def __init__(
        self, context: ManagerContext, second_attempts: SecondAttempts, comparisons: Comparisons
    ) -> None:
        super().__init__(context)
        self._second_attempts = second_attempts
        self._comparisons = comparisons

    async def may_run(
        self, worker_id: WorkerId, task: TaskKey, wait_s: float = 0
    ) -> MayKeepRunning:
        """Return whether the worker may go on: "no" at once, "yes" after `wait_s` at the latest."""
        # Only now: a request stays open when its machine has gone.
        self._live_state.mark_seen(worker_id, clock.now_ms())
        deadline = clock.steady_s() + wait_s
        with self._wake_ups.subscribe((worker_id,)) as waiter:
            while True:
                now_ms = clock.now_ms()
                permission = self._check_permission(worker_id, task)
                if not permission.may_keep_running:
                    return permission
                if (lease := self._live_state.lease_of(worker_id, task)) is not None:
                    lease.last_report_ms = now_ms
                remaining_s = deadline - clock.steady_s()
                if remaining_s <= 0 or not await waiter.wait(remaining_s):
                    return permission

    def _check_permission(self, worker_id: WorkerId, task: TaskKey) -> MayKeepRunning:
        worker = self._live_state.worker(worker_id)
        if (requested := worker.requested) is not None and not requested.is_lazy:
            reason = f"worker is asked to be {requested.status}"
            return MayKeepRunning(
                may_keep_running=False, reason=reason, status_change_requested=True
            )
        is_theirs = self._live_state.lease_of(worker_id, task) is not None
        is_theirs = is_theirs or self._comparisons.is_wanted(worker_id, task)
        if not is_theirs and not self._second_attempts.is_wanted(worker_id, task):
            return MayKeepRunning(
                may_keep_running=False, status_change_requested=False,
                reason="the task no longer belongs to this worker: it was canceled, "
                "requeued, deleted or given to another worker",
            )  # fmt: skip
        return KEEP_RUNNING
