"""Leaves an image that cannot be divided to the fastest of the idle machines."""

from __future__ import annotations

import asyncio
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.dispatch.image_ranges import ImageRanges
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.workers.capable_workers import CapableWorkers
from flamenco_p2p.rules.frames.image_slices import count_faster, frame_of_slice
from flamenco_p2p.store.reads.timeline import Timeline

PATIENCE_S: Final = 2.0
"""So long an image waits for a faster machine, which may be gone or have other work."""

_SPEEDS_KEPT_S: Final = 60.0


class WholeImages(ManagerPart):
    """Compares machines by the frames that they have rendered of the same jobs."""

    def __init__(
        self, context: ManagerContext, capable_workers: CapableWorkers, image_ranges: ImageRanges
    ) -> None:
        super().__init__(context)
        self._capable_workers = capable_workers
        self._image_ranges = image_ranges
        self._speeds: dict[WorkerId, float] = {}
        self._measured_s = float("-inf")
        self._waiting_since: dict[TaskKey, float] = {}

    async def waits_for_faster(self, worker: WorkerId, job: Job, key: TaskKey) -> bool:
        """Return whether a worker should leave a task to others for now."""
        if not self._image_ranges.is_image(job.id):
            return False
        if clock.steady_s() - self._waiting_since.get(key, float("inf")) >= PATIENCE_S:
            return False
        found = await self._reads.task(key)
        if found is None or frame_of_slice(found[0].commands) is not None:
            return False
        task, _, failed_by = found
        there = await self._capable_workers.available(job, task.type, task.commands)
        idle = [one for one in there - {*failed_by} if not self._live_state.leases_of(one)]
        faster = count_faster(worker, idle, await self._recent_speeds())
        if faster < max(1, job.tally.ready) or await self._has_ranges(key):
            return False
        self._begin_waiting(key)
        return True

    async def _recent_speeds(self) -> dict[WorkerId, float]:
        if clock.steady_s() - self._measured_s >= _SPEEDS_KEPT_S:
            self._speeds = await Timeline(self._reads).recent_speeds()
            self._measured_s = clock.steady_s()
        return self._speeds

    async def _has_ranges(self, key: TaskKey) -> bool:
        """Only Blender knows whether a scene can be divided: if not, its slices make nothing."""
        return any([page async for page in self._files.dependency_outputs(key)])

    def _begin_waiting(self, key: TaskKey) -> None:
        if key in self._waiting_since:
            return
        jobs, waiting = self._live_state.jobs, self._waiting_since
        self._waiting_since = {one: at_s for one, at_s in waiting.items() if one.job in jobs}
        self._waiting_since[key] = clock.steady_s()
        self._image_ranges.forget(key.job)  # the times of empty slices would keep others away
        self._wake_ups.wake(WORK_AVAILABLE)
        asyncio.get_running_loop().call_later(1.1 * PATIENCE_S, self._wake_ups.wake, WORK_AVAILABLE)
