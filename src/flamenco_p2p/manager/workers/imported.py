"""Placeholders for the workers that were imported from Flamenco's manager."""

from contextlib import suppress
from typing import Final

from flamenco_p2p.common.errors import Unknown
from flamenco_p2p.farm import decisions as d
from flamenco_p2p.farm.ids import TagId, WorkerId
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import SleepSchedule, Worker
from flamenco_p2p.manager.context import ManagerPart

NO_SECRET: Final = bytes(32)


class ImportedWorkers(ManagerPart):
    """Keeps the tags and sleep schedules of imported Flamenco workers until their machines join.

    Flamenco stores passwords in a form that this program does not read, and most machines will run
    a node instead. So an imported worker is a placeholder that nobody can sign on as. The first
    worker of the same name replaces it.
    """

    async def add(
        self, worker: d.RegisterWorker, tags: tuple[TagId, ...], schedule: SleepSchedule | None
    ) -> None:
        """Add a placeholder, unless the farm has or had a worker with this id."""
        await self._proposer.propose(worker)
        added = self._live_state.workers.get(worker.worker)
        if added is None or added.secret_digest != NO_SECRET:
            return
        if added.status is WorkerStatus.NEW:
            if tags:
                await self._proposer.propose(d.SetWorkerTags(worker=added.id, tags=tags))
            if schedule is not None:
                await self._proposer.propose(d.SetSleepSchedule(worker=added.id, schedule=schedule))
            await self._proposer.propose(
                d.SetWorkerStatus(worker=added.id, status=WorkerStatus.OFFLINE)
            )
        for other in list(self._live_state.workers.values()):
            if _replaces(other, added):
                await self.hand_over(other.id)
                return

    async def hand_over(self, worker: WorkerId) -> None:
        """Give a worker the tags and the schedule of the placeholders with its name."""
        for old in list(self._live_state.workers.values()):
            new = self._live_state.workers.get(worker)
            if new is None or old.status is WorkerStatus.NEW or not _replaces(new, old):
                continue
            if old.tags - new.tags:
                tags = tuple(sorted(old.tags | new.tags))
                await self._proposer.propose(d.SetWorkerTags(worker=worker, tags=tags))
            if old.sleep is not None and new.sleep is None:
                await self._proposer.propose(d.SetSleepSchedule(worker=worker, schedule=old.sleep))
            # Another worker of the same name may have removed the placeholder first.
            with suppress(Unknown):
                await self._proposer.propose(d.RemoveWorker(worker=old.id))


def _replaces(new: Worker, old: Worker) -> bool:
    """Return whether a real worker is the successor of an imported placeholder, by their names.

    Flamenco names a worker after its host with the domain, while a node leaves the domain out.
    """
    name = old.name.casefold()
    return (
        old.secret_digest == NO_SECRET != new.secret_digest
        and new.status is not WorkerStatus.NEW
        and new.name.casefold() in (name, name.partition(".")[0])
    )
