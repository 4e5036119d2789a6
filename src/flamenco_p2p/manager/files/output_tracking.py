"""Renders results again that no node has any more, or restores them when they reappear.

Results are lost when every node that has them has been gone for too long and somebody needs them.
Delivered results are lost when the artist's node reports that it cannot get them back.
"""

import logging
from collections.abc import Sequence
from dataclasses import dataclass

from flamenco_p2p import clock
from flamenco_p2p.common.errors import Refused
from flamenco_p2p.farm import job_decisions
from flamenco_p2p.farm.decisions import AnyDecision
from flamenco_p2p.farm.files import JOB_INPUTS, FileLocation, ReplicaState
from flamenco_p2p.farm.ids import JobId, NodeId, RequestId, TaskKey
from flamenco_p2p.farm.journal import requested_by
from flamenco_p2p.farm.statuses import TaskState
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.workers.availability import FileAvailability
from flamenco_p2p.store.reads.files import UndeliveredResults

log = logging.getLogger(__name__)


@dataclass(eq=False)
class OutputTracking(ManagerPart):
    _availability: FileAvailability

    async def record_locations(
        self, node: NodeId, held: Sequence[FileLocation], request: RequestId
    ) -> None:
        """Record which files a node has, or has no more."""
        gone: dict[JobId, list[FileLocation]] = {}
        changes = []
        for location in held:
            # A report that delivered results are gone is not stored, as the node repeats it until
            # the results are back.
            if await self._is_gone_after_delivery(node, location):
                gone.setdefault(location.job, []).append(location)
            else:
                changes.append(location)
        if changes or not gone:
            await self._proposer.propose(
                job_decisions.UpdateFileLocations(node=node, held=tuple(changes)), request=request
            )
        for job_id, locations in gone.items():
            await self._requeue_delivered(job_id, node, locations)

    async def _is_gone_after_delivery(self, node: NodeId, location: FileLocation) -> bool:
        if location.how is not ReplicaState.GONE or location.task == JOB_INPUTS:
            return False
        holders = await self._files.locations(location.job, location.task)
        is_replica = holders.get(node) is ReplicaState.HELD
        return ReplicaState.DELIVERED in holders.values() and not is_replica

    async def _requeue_delivered(
        self, job_id: JobId, node: NodeId, gone: Sequence[FileLocation]
    ) -> None:
        """Requeue the tasks whose delivered results the artist's node has reported as gone."""
        job = await self._reads.job(job_id)
        if job is None or job.spec.checkout is None or job.deleted_ms is not None:
            return
        if await self._files.delivery_node(job.spec.checkout) != node:
            return
        tasks = tuple([one.task for one in gone if await self._is_lost_after_delivery(one)])
        if not tasks:
            return
        decision = job_decisions.RequeueTasks(
            job=job_id, tasks=tasks, epoch=job.epoch + 1, by_itself=True,
            activity="Its results are neither in the output folder nor on any machine",
        )  # fmt: skip
        with requested_by(None):  # Otherwise the journal would name a person at the reporting node.
            is_accepted = await self._propose(decision)
        if is_accepted:  # If the requeue was refused, the node repeats its report.
            log.warning("delivered results of %d tasks of “%s” are lost", len(tasks), job.spec.name)

    async def _is_lost_after_delivery(self, gone: FileLocation) -> bool:
        """Return whether delivered results that the artist's node misses must be rendered again.

        That node has already asked the machines that are on. Machines that are off get some time to
        come back.
        """
        found = await self._reads.task(TaskKey(gone.job, gone.task))
        if found is None or (found[0].state, found[0].epoch) != (TaskState.DONE, gone.epoch):
            return False
        holders = await self._files.locations(gone.job, gone.task)
        # Which nodes are off is read from their connections. `_availability` would learn of a lost
        # connection later than the node that has reported the results as gone.
        off = holders.keys() - {node.id for node in self._nodes() if node.responds}
        patience_s = self._settings.now.lost_after_ms / 1000 or float("inf")
        return self._availability.all_down_for(off, patience_s, clock.steady_s())

    async def check(self, now_s: float) -> None:
        """Restore results that have reappeared, and requeue tasks whose results are lost.

        `now_s` is a time of the steady clock.
        """
        await self._reclaim()
        await self._find_lost(now_s)

    async def _reclaim(self) -> None:
        for lost in await self._files.lost_results():
            if self._availability.any_up(lost.holders):
                await self._propose(
                    job_decisions.RestoreLostResults(
                        job=lost.task.job, task=lost.task.no, attempt=lost.attempt,
                        again=clock.fresh_attempt_id(), activity="Its results are available again",
                    )
                )  # fmt: skip

    async def _find_lost(self, now_s: float) -> None:
        patience_s = self._settings.now.lost_after_ms / 1000
        if not patience_s:
            return
        lost: dict[JobId, list[tuple[int, int]]] = {}
        async for page in self._files.undelivered_pages():
            for results in page:
                if self._is_lost(results, patience_s, now_s):
                    lost.setdefault(results.task.job, []).append((results.task.no, results.epoch))
        for job_id, tasks in lost.items():
            await self._requeue_lost(job_id, tasks)

    def _is_lost(self, results: UndeliveredResults, patience_s: float, now_s: float) -> bool:
        """Return whether undelivered results must be rendered again.

        Results of an ended job that are only on machines that are off can wait while the artist's
        machine is off, too. Otherwise a farm would render old jobs again every night.
        """
        nodes, artist = self._availability, results.checkout.submitting_node
        is_awaited = artist is not None and nodes.is_up_for(artist, patience_s, now_s)
        can_wait = results.ended and results.holders and not is_awaited
        return not can_wait and nodes.all_down_for(results.holders, patience_s, now_s)

    async def _requeue_lost(self, job_id: JobId, tasks: list[tuple[int, int]]) -> None:
        job = await self._reads.job(job_id)
        if job is None or job.is_deleted:
            # A deleted job is not rendered again. So its lost results stay recorded, in case they
            # reappear.
            return
        log.warning("results of %d tasks of “%s” are lost", len(tasks), job.spec.name)
        decision = job_decisions.RequeueLostResults(
            job=job_id, tasks=tuple(tasks), epoch=job.epoch + 1,
            activity="Results that only missing machines had are rendered again",
        )  # fmt: skip
        await self._propose(decision)

    async def _propose(self, decision: AnyDecision) -> bool:
        """Propose a decision; return False if it is refused because its job has changed."""
        try:
            await self._proposer.propose(decision)
        except Refused as error:
            log.debug("%s", error)
            return False
        return True
