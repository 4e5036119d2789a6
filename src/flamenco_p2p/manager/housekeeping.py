"""Runs the manager's periodic checks, which also repair what a missed event has left behind.

The checks run one after the other on one timer, as an idle node's wake-ups cost more than its
checks. One pass through them is a *round*, and takes place every second. If a check hangs, the next
round begins without it.
"""

import asyncio
import math
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass, field
from typing import Final

from flamenco_p2p import clock
from flamenco_p2p.farm.decisions import ForgetRequests
from flamenco_p2p.farm.events import FarmStatusChanged, JobRemoved
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.farm.job_decisions import AbandonJob, RequestDeletion
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.manager.context import ManagerContext, ManagerPart
from flamenco_p2p.rules.cluster.members import agreed_time_ms
from flamenco_p2p.rules.jobs.status import farm_status
from flamenco_p2p.system.background import FailureLog

ROUND_INTERVAL_S: Final = 1.0
MAX_ROUND_GAP_MS: Final = 30_000
INCOMPLETE_JOB_TIMEOUT_MS = 10 * 60 * 1000
REQUEST_RETENTION_MS: Final = 24 * 60 * 60 * 1000


@dataclass(eq=False)
class Check:
    """A piece of periodic work. `run` is called with the present time in milliseconds.

    It runs once a second, or at most every `every_s` seconds. It also waits for `rest` times the
    duration of its last run, so that a slow check cannot occupy the node.
    """

    run: Callable[[int], Awaitable[None]]
    every_s: float = 0
    rest: float = 0
    last_ms: float = -math.inf
    _took_s = 0.0
    _is_running = False
    _failures: FailureLog = field(default_factory=lambda: FailureLog("housekeeping"))

    async def run_if_due(self, now_ms: int) -> None:
        pause_s = max(self.every_s, self.rest * self._took_s) - ROUND_INTERVAL_S / 2
        if self._is_running or abs(now_ms - self.last_ms) < 1000 * pause_s:
            return
        self.last_ms, self._is_running, began_s = now_ms, True, clock.steady_s()
        with self._failures:
            await self.run(now_ms)
        self._is_running, self._took_s = False, clock.steady_s() - began_s


class Housekeeping(ManagerPart):
    """Runs the periodic checks, deletes expired data, and publishes the farm's `status`."""

    def __init__(self, context: ManagerContext) -> None:
        super().__init__(context)
        self.status = FarmStatus.STARTING
        self._removed: list[JobId] = []
        self._cleanup = Check(self._delete_expired, every_s=600)
        self._checks: list[Check] = []
        self._rounds = self._last_round_ms = 0

    def begin_term(self, checks: Sequence[Check]) -> None:
        self._rounds += 1
        self._checks = [*checks]
        if self.is_managing:
            self._checks += self._cleanup, Check(self._update_status)
        self._checks.append(Check(self._delete_logs))

    def on_event(self, event: JobRemoved) -> None:
        self._removed.append(event.job)

    async def run(self) -> None:
        async with asyncio.TaskGroup() as group:
            while True:
                group.create_task(self._run_rounds(overdue := asyncio.Event()))
                await overdue.wait()

    async def _run_rounds(self, overdue: asyncio.Event) -> None:
        """Run the checks once a second, until one of them takes too long.

        `overdue` is set then, so that the caller goes on with the checks in a new asyncio task.
        """
        while not overdue.is_set():
            self.handle_clock_jump(now_ms := clock.now_ms())
            timer = asyncio.get_running_loop().call_later(ROUND_INTERVAL_S, overdue.set)
            await self.run_once(now_ms)
            timer.cancel()
            await clock.aligned_sleep(ROUND_INTERVAL_S)

    def handle_clock_jump(self, now_ms: int) -> None:
        """Restart all timers if this machine has slept or its clock was set.

        The time that has passed then says nothing about workers. The deletion of old data is
        postponed, too, since many clocks are wrong for some seconds after a machine's start.
        """
        if not 0 <= now_ms - self._last_round_ms <= MAX_ROUND_GAP_MS:
            self._live_state.restart_all_timers(now_ms)
            self._cleanup.last_ms = now_ms
        self._last_round_ms = now_ms

    async def run_once(self, now_ms: int) -> None:
        """Run the checks that are due; stop if a newer call or a change of manager comes first."""
        self._rounds = this_round = self._rounds + 1
        for check in self._checks:
            if self._rounds == this_round:
                await check.run_if_due(now_ms)

    async def _delete_expired(self, now_ms: int) -> None:
        """Abandon unfinished submissions; permanently delete jobs that were deleted long ago."""
        ahead_s = (one.clock_ahead_s for one in self._nodes() if one.clock_ahead_s is not None)
        # This node's clock may be ahead, and would then delete things too early.
        agreed_ms = agreed_time_ms(now_ms, ahead_s)
        for job in await self._reads.unfinished_jobs():
            if not job.complete and agreed_ms - job.updated_ms > INCOMPLETE_JOB_TIMEOUT_MS:
                await self._proposer.propose(AbandonJob(job=job.id))
        kept_since_ms = max(0, agreed_ms - self._settings.now.keep_deleted_ms)
        for job_id in await self._lists.deleted_before(kept_since_ms << 16):
            await self._proposer.propose(RequestDeletion(job=job_id))
        before_ms = max(0, agreed_ms - REQUEST_RETENTION_MS)
        await self._proposer.propose(ForgetRequests(before=before_ms << 16))

    async def _delete_logs(self, _now_ms: int) -> None:
        """Delete this node's logs of removed jobs.

        Any node may have such logs, and the manager may have received further lines after it
        deleted them.
        """
        while self._removed:
            await self._logs.delete_job(self._removed.pop())

    async def _update_status(self, _now_ms: int) -> None:
        state = self._live_state
        self.publish_status(farm_status(state.jobs.values(), state.responding_workers()))

    def publish_status(self, status: FarmStatus) -> None:
        if status is not self.status:
            self.status = status
            self._bus.publish([FarmStatusChanged(status=status)])
