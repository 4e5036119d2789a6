"""Learns from workers' reports which jobs are rendered in segments; see `rules/frames/segments`.

This is only in memory. A new manager gives out frames in order, until a worker reports a jump.
"""

from __future__ import annotations

from dataclasses import dataclass

from flamenco_p2p.farm.statuses import TaskStatus
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.live_state import WORK_AVAILABLE
from flamenco_p2p.manager.work.claims import Claim
from flamenco_p2p.manager.work.ready_tasks import ReadyTasks
from flamenco_p2p.wire.tasks import TaskUpdate


@dataclass(eq=False)
class FrameSegments(ManagerPart):
    _ready_tasks: ReadyTasks

    def report(self, lease: Claim, update: TaskUpdate) -> None:
        queue = self._ready_tasks.queue_of(lease.task.job)
        if queue is None or update.task_status is not TaskStatus.COMPLETED or not update.times:
            return
        last = max([lease.task.no, *(one.task for one in update.batch)])
        frames = max(1, lease.steps_total)
        queue.segments.add_result(
            lease.lane, last, update.times, update.jump or None, frames=frames
        )

    async def check(self, _now_ms: int) -> None:
        """Let idle workers ask again: a segment may have lost its Blender, or that may be slow."""
        for queue in map(self._ready_tasks.queue_of, self._live_state.jobs):
            if queue is not None and queue.segments.are_wanted:
                queue.segments.release_idle(queue.last_claimed().keys())
                self._wake_ups.wake(WORK_AVAILABLE)
