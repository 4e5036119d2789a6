"""Choose machines for an image by their speed; see `rules/frames/image_slices`.

The speeds are only in the manager's memory. A new manager gives each machine one slice, and learns
them again.
"""

import asyncio
import math
from dataclasses import dataclass, field
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.events import JobChanged, JobRemoved, TaskChanged
from flamenco_p2p.farm.ids import JobId, TaskKey, WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Range
from flamenco_p2p.manager.work.kept_waiting import KeptWaiting
from flamenco_p2p.manager.workers.availability import CapableWorkers
from flamenco_p2p.rules.frames import image_slices as rules
from flamenco_p2p.rules.jobs.status import ENDED_STATUSES
from flamenco_p2p.store.reads.history import Timeline

PATIENCE_S: Final = 2.0
"""A task waits only this long for a quicker idle machine, since that machine may be gone."""


_SPEEDS_KEPT_S: Final = 60.0


@dataclass
class _Image:
    range_times: dict[WorkerId, rules.RangeTimes] = field(default_factory=dict)
    ended_s: float = 0.0  # This is when a machine last finished its share of the image.
    wake_up: asyncio.TimerHandle | None = None


@dataclass(eq=False)
class Images(ManagerPart):
    _workers: CapableWorkers
    _waiting: KeptWaiting
    _images: dict[JobId, _Image] = field(default_factory=dict)
    # Speeds are relative, and come from comparing machines on frames of the same jobs.
    _speeds: dict[WorkerId, float] = field(default_factory=dict)
    _measured_s: float = -math.inf

    def size_of(self, new: Range) -> int:
        if (job := self._live_state.jobs.get(new.task.job)) is None:
            return 1
        range_times = self._images.setdefault(job.id, _Image()).range_times
        others = [range_times.get(one) for one in self._claims.workers_on(job.id) - {new.worker}]
        begun = sum(
            range_times[one.worker].left_of(one.slices, clock.steady_s() - one.confirmed_s)
            for one in self._claims.leases.values()
            if isinstance(one, Range) and one.task.job == job.id and one.worker in range_times
        )
        waiting = self._claims.count_waiting(job)
        return rules.range_size(range_times.get(new.worker), others, waiting=waiting, begun=begun)

    def would_save_time(self, worker: WorkerId, job: Job) -> bool:
        """Return whether a job is done sooner if this worker gets a task of it now."""
        if (image := self._images.get(job.id)) is None:
            return True
        since_s = clock.steady_s() - image.ended_s
        others = [
            times
            for other, times in image.range_times.items()
            if other != worker and self._goes_on(other, job.id, is_recent=since_s < PATIENCE_S)
        ]
        wait_s = rules.patience_s(image.range_times.get(worker), others, left=job.tally.ready)
        if since_s >= wait_s + PATIENCE_S or not wait_s:
            return True
        if image.wake_up is not None:
            image.wake_up.cancel()
        loop = asyncio.get_running_loop()
        image.wake_up = loop.call_later(PATIENCE_S, self._wake_ups.wake, WORK_AVAILABLE)
        return False

    def _goes_on(self, worker_id: WorkerId, job: JobId, *, is_recent: bool) -> bool:
        """Return whether a worker will probably take more tasks of a job."""
        if leases := self._claims.leases_of(worker_id):
            return any(one.task.job == job and one.suspended_ms is None for one in leases)
        return is_recent and self._live_state.is_awake(worker_id)

    def on_event(self, event: TaskChanged | JobChanged | JobRemoved) -> None:
        match event:
            case TaskChanged(key=key, status=TaskStatus.COMPLETED) if key.job in self._images:
                image, now_s = self._images[key.job], clock.steady_s()
                ranges = [one for one in self._claims.at(key) if isinstance(one, Range)]
                if ranges and (last := ranges[-1]).slices and last.confirmed_s <= now_s:
                    times, took_s = image.range_times.get(last.worker), now_s - last.confirmed_s
                    image.range_times[last.worker] = rules.add_range(times, last.slices, took_s)
                    image.ended_s, last.slices = now_s, 0
            case JobChanged(job=job) if job.status in ENDED_STATUSES:
                self._images.pop(job.id, None)
            case JobRemoved(job=job_id):
                self._images.pop(job_id, None)
            case _:
                pass

    # --- images that cannot be divided go to the fastest idle machine

    async def waits_for_faster(self, worker: WorkerId, job: Job, key: TaskKey) -> bool:
        """Return whether a worker should leave an undivided image to a faster idle machine."""
        if self._waiting.is_over(key):
            return False
        found = await self._reads.task(key)
        if found is None or found[0].role is TaskRole.SLICE:
            return False
        task, _, failed_by = found
        there = await self._workers.available(job, task.type, task.commands)
        idle = [one for one in there - {*failed_by} if not self._claims.leases_of(one)]
        faster = rules.count_faster(worker, idle, await self._recent_speeds())
        if faster < max(1, job.tally.ready):
            return False
        # The slices have made files, so the image was divided after all. Only Blender knows whether
        # a scene can be divided, so there is no earlier sign.
        if await self._files.dependency_outputs(key):
            return False
        if self._waiting.begin(key, PATIENCE_S):
            # The image could not be divided, so its slices were empty. Their measured times are
            # dropped, as they would wrongly keep other machines from the job.
            self._images.pop(key.job, None)
        return True

    async def _recent_speeds(self) -> dict[WorkerId, float]:
        if clock.steady_s() - self._measured_s >= _SPEEDS_KEPT_S:
            self._speeds = await Timeline(self._reads).recent_speeds()
            self._measured_s = clock.steady_s()
        return self._speeds
