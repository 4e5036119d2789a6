"""Gives tasks that wait at a machine in use to other workers.

A suspended frame goes on when its machine is free again. Another worker would have to render it
from the start. So it waits there for as long as it has been rendered, but not longer: that costs at
most twice the time of the better choice, which nobody can know before.
"""

from __future__ import annotations

from flamenco_p2p.farm.errors import FarmError, NotManager
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.proposer import Proposer
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.manager.jobs.capable_workers import CapableWorkers
from flamenco_p2p.manager.live_state import Lease, LiveState
from flamenco_p2p.manager.workers.availability import WorkerAvailability


class HeldTasks:
    """Checks the tasks that are held."""

    def __init__(
        self,
        proposer: Proposer,
        live_state: LiveState,
        capable_workers: CapableWorkers,
        worker_availability: WorkerAvailability,
    ) -> None:
        self._proposer = proposer
        self._live_state = live_state
        self._capable_workers = capable_workers
        self._worker_availability = worker_availability

    async def check(self, now_ms: int) -> None:
        """Take held tasks from their workers if others are free to run them."""
        for lease in list(self._live_state.leases.values()):
            if lease.held_since_ms is None:
                continue
            rendered_ms = lease.held_since_ms - lease.started_ms
            if now_ms - lease.held_since_ms >= rendered_ms and await self._has_free_worker(lease):
                await self._proposer.propose(
                    HandBackTasks(
                        worker=lease.worker, attempt=lease.attempt,
                        activity="Given to another machine, as its own one is in use",
                    )
                )  # fmt: skip

    async def _has_free_worker(self, lease: Lease) -> bool:
        job = self._live_state.jobs.get(lease.task.job)
        free = [id_ for id_ in self._live_state.workers if job and self._is_free(id_, job)]
        if not free:
            return False
        try:
            capable = await self._capable_workers.untried(lease.task, lease.worker)
        except NotManager:
            raise
        except FarmError:  # the task has just ended
            return False
        return not capable.isdisjoint(free)

    def _is_free(self, worker: WorkerId, job: Job) -> bool:
        known = self._live_state.workers[worker]
        return (
            known.status is WorkerStatus.AWAKE
            and known.requested is None
            and not self._live_state.leases_of(worker)
            and self._worker_availability.renders(worker, job)
        )
