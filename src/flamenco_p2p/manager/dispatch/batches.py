"""Chooses the tasks that a worker renders together with an assigned one, as a batch or a range."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from msgspec import structs

from flamenco_p2p import clock
from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.jobs import Assignment, BatchTask
from flamenco_p2p.farm.levels import BATCHES
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.manager.dispatch.image_ranges import ImageRanges
from flamenco_p2p.manager.dispatch.job_queue import Candidate
from flamenco_p2p.manager.dispatch.ready_tasks import ReadyTasks
from flamenco_p2p.manager.dispatch.reservations import Reservations
from flamenco_p2p.rules.frames.batches import MOST_FRAMES, following_frames, granted_size
from flamenco_p2p.rules.frames.image_slices import following_slices

_Following = Callable[[bytes, Iterable[bytes]], list[int]]


class Batches(ManagerPart):
    """Extends assignments, and reserves the added tasks; see `rules/frames/batches`."""

    def __init__(
        self,
        context: ManagerContext,
        ready_tasks: ReadyTasks,
        image_ranges: ImageRanges,
        reservations: Reservations,
    ) -> None:
        super().__init__(context)
        self.is_image = image_ranges.is_image
        self._image_ranges = image_ranges
        self._ready_tasks = ready_tasks
        self._reservations = reservations
        self._wishes: dict[WorkerId, tuple[JobId, int]] = {}  # they tell how quick each one is

    async def extend(self, first: Assignment, worker: WorkerId, wanted: int) -> Assignment:
        """Return an assignment with the tasks that follow it, `wanted` at most with itself."""
        if first.task in self._reservations.single:
            return first
        size = self._size(first.task.job, worker, min(wanted, MOST_FRAMES))
        return await self._extend(first, size, following_frames)

    async def extend_range(self, first: Assignment, worker: WorkerId) -> Assignment:
        """Return an assignment with the slices of its image that a worker renders with it."""
        size = self._image_ranges.size(worker, first.task.job, self._waiting(first.task.job))
        extended = await self._extend(first, size, following_slices)
        self._image_ranges.begin(worker, first.task, 1 + len(extended.batch))
        return extended

    async def _extend(self, first: Assignment, size: int, following: _Following) -> Assignment:
        if size < 2 or first.checkout is None or await self._reads.level() < BATCHES:
            return first
        queue = self._ready_tasks.queue_of(first.task.job)
        taken = await queue.take_following(self._reads, first.type, size - 1) if queue else []
        batch: tuple[BatchTask, ...] = ()
        try:
            batch = await self._fitting(first, taken, following)
        finally:
            self._reservations.put_back(*taken[len(batch) :])
        own = Candidate(first.task.job, first.type, (-first.priority, first.task.no))
        self._reservations.reserve_batch(own, taken[: len(batch)])
        return structs.replace(first, batch=batch)

    def _size(self, job_id: JobId, worker: WorkerId, wanted: int) -> int:
        job = self._live_state.jobs.get(job_id)
        if wanted < 2 or job is None or any(link.by_frame for link in job.conditions.after):
            return 1  # frame by frame, each task has other files
        awake = [*filter(self._live_state.is_awake, self._live_state.workers)]
        self._wishes = {one: self._wishes[one] for one in awake if one in self._wishes}
        self._wishes[worker] = job_id, wanted
        known = {one: size for one, (of, size) in self._wishes.items() if of == job_id}
        others = sum(known.get(one, wanted) for one in awake if one != worker)
        return granted_size(wanted, waiting=self._waiting(job_id), others=others)

    def _waiting(self, job_id: JobId) -> int:
        job = self._live_state.jobs.get(job_id)
        return 0 if job is None else job.tally.ready - self._reservations.count_in_batches(job_id)

    async def _fitting(
        self, first: Assignment, taken: list[Candidate], following: _Following
    ) -> tuple[BatchTask, ...]:
        keys = [first.task, *(one.task for one in taken)]
        tasks = (await self._reads.untried_commands(keys))[1:]
        frames = following(first.commands, (commands for _, _, commands in tasks))
        return tuple(
            BatchTask(task=no, attempt=clock.fresh_attempt_id(), epoch=epoch, frame=frame)
            for (no, epoch, _), frame in zip(tasks, frames, strict=False)
        )
