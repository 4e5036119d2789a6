"""Finds out how many machines jobs can use, now and by the sleep schedules of the next weeks."""

from __future__ import annotations

from collections.abc import Hashable, Iterable, Sequence
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import WorkerStatus
from flamenco_p2p.farm.workers import Worker
from flamenco_p2p.manager.live_state import LiveState
from flamenco_p2p.manager.workers.availability import WorkerAvailability
from flamenco_p2p.manager.workers.sleep_scheduler import SleepScheduler
from flamenco_p2p.rules.jobs.scheduling import can_work_on, opens_file
from flamenco_p2p.rules.queue.playthrough import Period

_PLANNED_S: Final = 14 * 24 * 3600

_Night = tuple[float, float]  # seconds from now


class MachinePools:
    """A pool is the machines that suit some jobs; the first one has all."""

    def __init__(
        self, live_state: LiveState, availability: WorkerAvailability, scheduler: SleepScheduler
    ) -> None:
        self._live_state = live_state
        self._availability = availability
        self._scheduler = scheduler

    async def of_jobs(self, jobs: Iterable[Job]) -> tuple[dict[JobId, int], list[Period]]:
        """Return the number of each job's pool, and how many machines the pools have."""
        groups = await self._by_nights()
        workers = [worker for _, some in groups for worker in some]
        pools = {frozenset(worker.id for worker in workers): 0}
        of_needs: dict[Hashable, int] = {}
        of_job = {}
        for job in jobs:
            spec = job.spec
            needs = (
                spec.worker_tag, spec.blender, spec.device, spec.checkout is None, spec.submitter,
                opens_file(job),
            )  # fmt: skip
            if needs not in of_needs:
                pool = frozenset(worker.id for worker in workers if self._suits(worker, job))
                of_needs[needs] = pools.setdefault(pool, len(pools))
            of_job[job.id] = of_needs[needs]
        return of_job, _periods(groups, list(pools))

    def _suits(self, worker: Worker, job: Job) -> bool:
        return can_work_on(job, worker) and (
            worker.status is WorkerStatus.ASLEEP or self._availability.renders(worker.id, job)
        )

    async def _by_nights(self) -> list[tuple[list[_Night], list[Worker]]]:
        """Return the workers that are awake or will wake by themselves, by when they sleep."""
        now_ms = clock.now_ms()
        alike: dict[Hashable, list[Worker]] = {}
        for worker in self._live_state.responding_workers():
            if worker.status in (WorkerStatus.AWAKE, WorkerStatus.ASLEEP):
                is_awake = worker.status is WorkerStatus.AWAKE and worker.requested is None
                alike.setdefault((worker.sleep, is_awake), []).append(worker)
        groups = []
        for first, *others in alike.values():
            planned = await self._scheduler.planned_sleep(
                [first], now_ms, now_ms + _PLANNED_S * 1000
            )
            nights = [
                ((one.start_ms - now_ms) / 1000, (one.end_ms - now_ms) / 1000) for one in planned
            ]
            has_begun = bool(nights) and nights[0][0] <= 0
            if first.status is WorkerStatus.AWAKE and first.requested is None:
                groups.append((nights[has_begun:], [first, *others]))  # somebody may have woken it
            elif has_begun:
                groups.append((nights, [first, *others]))
        return groups


def _periods(
    groups: Sequence[tuple[list[_Night], list[Worker]]], pools: Sequence[frozenset[WorkerId]]
) -> list[Period]:
    """Return how many machines each pool has; after the planned time, as on average."""
    sizes = [[sum(one.id in pool for one in workers) for _, workers in groups] for pool in pools]

    def period(start_s: float, awake: Sequence[float]) -> Period:
        counts = (sum(n * part for n, part in zip(size, awake, strict=True)) for size in sizes)
        return Period(start_s, dict(enumerate(counts)))

    changes = {0.0, *(at_s for nights, _ in groups for night in nights for at_s in night)}
    periods = [
        period(at_s, [not any(a <= at_s < b for a, b in nights) for nights, _ in groups])
        for at_s in sorted(changes - {_PLANNED_S})
    ]
    usual = [1 - sum(b - a for a, b in nights) / _PLANNED_S for nights, _ in groups]
    return [*periods, period(_PLANNED_S, usual)]
