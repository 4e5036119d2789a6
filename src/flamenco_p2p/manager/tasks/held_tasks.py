"""Gives tasks that wait at a machine in use, or whose program has ended, back to the queue.

A suspended frame goes on when its machine is free again. Another worker would have to render it
from the start. So it waits there for as long as it has been rendered, but not longer: that costs at
most twice the time of the better choice, which nobody can know before. It does not wait if
the machine's own person has a job for it.
"""

from __future__ import annotations

from collections.abc import Callable

from flamenco_p2p.farm.cluster import Contact
from flamenco_p2p.farm.errors import Unknown
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.job_decisions import HandBackTasks
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import Lease
from flamenco_p2p.manager.workers.capable_workers import CapableWorkers
from flamenco_p2p.rules.jobs.scheduling import is_schedulable


class HeldTasks(ManagerPart):
    """`has_room`: whether a job's limits allow another machine."""

    def __init__(
        self,
        context: ManagerContext,
        capable_workers: CapableWorkers,
        has_room: Callable[[Job], bool],
    ) -> None:
        super().__init__(context)
        self._capable_workers = capable_workers
        self._has_room = has_room

    async def check(self, now_ms: int) -> None:
        """Do one round."""
        for lease in list(self._live_state.leases.values()):
            try:
                activity = await self._why_move(lease, now_ms)
            except Unknown:  # its job has just been removed
                continue
            if activity:
                await self._proposer.propose(
                    HandBackTasks(worker=lease.worker, attempt=lease.attempt, activity=activity)
                )

    async def _why_move(self, lease: Lease, now_ms: int) -> str:
        absence, held_ms = self._live_state.absent.get(lease.worker), lease.held_since_ms
        if (
            absence is not None
            and absence.contact is Contact.ENDED
            and await self._has_taker(lease)
        ):
            return "Given to another machine, as flamenco-p2p has ended on its own one"
        if held_ms is None:
            return ""
        if now_ms - held_ms >= held_ms - lease.started_ms and await self._has_taker(lease):
            return "Given to another machine, as its own one is in use"
        if await self._blocks_own_job(lease):
            return "Returned, as its machine renders a job of the person who uses it"
        return ""

    def _free_workers(self) -> set[WorkerId]:
        state = self._live_state
        return {one for one in state.workers if state.is_awake(one) and not state.leases_of(one)}

    async def _has_taker(self, lease: Lease) -> bool:
        free = self._free_workers()
        return bool(free and free & await self._capable_workers.untried(lease.task, lease.worker))

    async def _blocks_own_job(self, lease: Lease) -> bool:
        """Return whether the worker would begin a task now for which no other one is free."""
        state, capable = self._live_state, self._capable_workers
        worker = state.workers.get(lease.worker)
        if worker is None or self._settings.now.is_paused:
            return False
        for job in list(state.jobs.values()):
            if job.id != lease.task.job and self._may_grow(job) and capable.takes(worker, job):
                for task_type in await self._history.ready_types(job.id):
                    able = await capable.available(job, task_type)
                    if worker.id in able and not able & self._free_workers():
                        return True
        return False

    def _may_grow(self, job: Job) -> bool:
        waiting = self._live_state.waiting_jobs
        return (
            job.tally.ready > 0
            and is_schedulable(job)
            and job.id not in waiting.held
            and not waiting.open_links(job)
            and self._has_room(job)
        )
