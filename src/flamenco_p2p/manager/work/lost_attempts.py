"""Repairs attempts on which the farm and a worker disagree.

It collects the facts, and proposes what `rules/jobs/lost_attempts` decides.
"""

import asyncio
from contextlib import suppress
from dataclasses import dataclass, field

from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm.decisions import Applied, SetWorkerStatus
from flamenco_p2p.farm.ids import AttemptId, TaskKey, WorkerId
from flamenco_p2p.farm.job_decisions import AssignTask
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.rules.jobs.lost_attempts import Case, Sign, Stray, repairs


@dataclass(eq=False)
class LostAttempts(ManagerPart):
    _choosing: asyncio.Lock
    _stray_since_ms: dict[AttemptId, int] = field(default_factory=dict)

    async def repair(
        self, worker: WorkerId, task: TaskKey, attempt: AttemptId | None, sign: Sign
    ) -> Applied | None:
        """Settle a disagreement between the farm and a worker about an attempt.

        Returns the outcome of the repairing decision; None if none was needed, or the farm refused
        it.
        """
        if (found := await self._reads.task(task)) is None:
            return None
        attempts = await self._history.attempts(task)
        async with self._choosing:  # No other request may take the task or the worker meanwhile.
            claims, known = self._claims, self._live_state.workers.get(worker)
            case = Case(
                worker, attempt, found[0], found[1], attempts, claims.is_taken(task),
                leases=[one.attempt for one in claims.leases_of(worker)],
                is_on_node=bool(known and known.node),
            )  # fmt: skip
            for decision in repairs(case, sign):
                with suppress(Refused):
                    if isinstance(decision, AssignTask):
                        await self.mark_present(worker)
                    return await self._proposer.propose(decision)
        return None

    async def mark_present(self, worker: WorkerId) -> None:
        """Mark a worker as awake again if its silence has given it the status `ERROR`."""
        if self._live_state.worker(worker).status is WorkerStatus.ERROR:
            await self._proposer.propose(SetWorkerStatus(worker=worker, status=WorkerStatus.AWAKE))

    async def close_strays(self, now_ms: int) -> None:
        strays, known = await self._history.stray_attempts(), self._stray_since_ms
        self._stray_since_ms = since = {one: known.get(one, now_ms) for one in strays}
        for attempt, (worker, task) in strays.items():
            await self.repair(worker, task, attempt, Stray(abs(now_ms - since[attempt])))
