"""Choose machines for an image by their speed; see `rules/frames/image_slices`.

This is only in the manager's memory. A new manager gives each machine one slice, and learns again.
"""

from __future__ import annotations

import asyncio
from typing import Final, NamedTuple

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobChanged, JobRemoved, TaskChanged
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames.image_slices import (
    IMAGE_JOB_TYPE,
    Pace,
    add_range,
    count_faster,
    frame_of_slice,
    patience_s,
    range_size,
)
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.store.reads.history import Timeline

PATIENCE_S: Final = 2.0
"""So long a waiting task is left to a quicker machine that has none: it may be gone."""


class _Range(NamedTuple):
    worker: WorkerId
    slices: int
    began_s: float


class _Image:
    """`ended_s`: when the last range has ended."""

    def __init__(self) -> None:
        self.paces: dict[WorkerId, Pace] = {}
        self.running: dict[TaskKey, _Range] = {}
        self.ended_s = 0.0
        self.wake_up: asyncio.TimerHandle | None = None


class ImageRanges(ManagerPart):
    """The jobs whose images are being rendered in slices."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self._images: dict[JobId, _Image] = {}

    def is_image(self, job_id: JobId) -> bool:
        """Return whether a job may have slices."""
        job = self._live_state.jobs.get(job_id)
        return job is not None and job.spec.type == IMAGE_JOB_TYPE

    def size(self, worker: WorkerId, job: JobId, waiting: int) -> int:
        """Return how many of a job's waiting slices a worker should get."""
        image = self._images.get(job) or _Image()
        leases = self._live_state.leases.values()
        others = {one.worker for one in leases if one.task.job == job} - {worker}
        paces = [image.paces.get(one) for one in others]
        begun = sum(
            image.paces[one.worker].left_of(one.slices, clock.steady_s() - one.began_s)
            for key, one in image.running.items()
            if one.worker in image.paces and self._live_state.lease_of(one.worker, key)
        )
        return range_size(image.paces.get(worker), paces, waiting=waiting, begun=begun)

    def begin(self, worker: WorkerId, first: TaskKey, slices: int) -> None:
        """Note that a worker begins a range."""
        image = self._images.setdefault(first.job, _Image())
        image.running[first] = _Range(worker, slices, clock.steady_s())

    def forget(self, job: JobId) -> None:
        """Forget how quick machines are with a job."""
        self._images.pop(job, None)

    def would_save_time(self, worker: WorkerId, job: Job) -> bool:
        """Return whether a job is done sooner if this worker gets a task of it now."""
        if (image := self._images.get(job.id)) is None:
            return True
        since_s = clock.steady_s() - image.ended_s
        others = [
            pace
            for other, pace in image.paces.items()
            if other != worker and self._goes_on(other, job.id, is_recent=since_s < PATIENCE_S)
        ]
        wait_s = patience_s(image.paces.get(worker), others, left=job.tally.ready)
        if since_s >= wait_s + PATIENCE_S or not wait_s:
            return True
        if image.wake_up is not None:
            image.wake_up.cancel()
        loop = asyncio.get_running_loop()
        image.wake_up = loop.call_later(PATIENCE_S, self._wake_ups.wake, WORK_AVAILABLE)
        return False

    def _goes_on(self, worker_id: WorkerId, job: JobId, *, is_recent: bool) -> bool:
        """Return whether a worker will probably take more of a job."""
        if leases := self._live_state.leases_of(worker_id):
            return any(one.task.job == job and one.held_since_ms is None for one in leases)
        return is_recent and self._live_state.is_awake(worker_id)

    def on_event(self, event: TaskChanged | JobChanged | JobRemoved) -> None:
        """Update from an event."""
        match event:
            case TaskChanged(key=key, status=TaskStatus.COMPLETED) if key.job in self._images:
                image = self._images[key.job]
                if (ended := image.running.pop(key, None)) is not None:
                    image.ended_s = clock.steady_s()
                    image.paces[ended.worker] = add_range(
                        image.paces.get(ended.worker), ended.slices, image.ended_s - ended.began_s
                    )
            case JobChanged(job=job) if job.status in ENDED_STATUSES:
                self.forget(job.id)
            case JobRemoved(job=job_id):
                self.forget(job_id)
            case _:
                pass


# --- Leaves an image that cannot be divided to the fastest of the idle machines.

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
