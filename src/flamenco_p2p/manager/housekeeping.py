"""The manager's periodic work: timeouts, sleep schedules, pauses, lost results and deleted jobs.

Every node also deletes the logs of removed jobs.
"""

from __future__ import annotations

import logging
from collections.abc import Awaitable, Callable, Sequence
from dataclasses import dataclass

from flamenco_p2p import clock
from flamenco_p2p.farm.decisions import ForgetRequests
from flamenco_p2p.farm.errors import FarmError, NotManager
from flamenco_p2p.farm.events import FarmStatusChanged
from flamenco_p2p.farm.statuses import FarmStatus
from flamenco_p2p.manager.context import ManagerPart
from flamenco_p2p.manager.jobs.control import JobRemoval
from flamenco_p2p.manager.workers.machines import Machines
from flamenco_p2p.rules.jobs.status import farm_status

log = logging.getLogger(__name__)

ROUND_INTERVAL_S = 1.0
MAX_ROUND_GAP_MS = 30_000
REQUEST_RETENTION_MS = 24 * 60 * 60 * 1000
CLEANUP_INTERVAL_MS = 10 * 60 * 1000
MACHINE_CHECK_INTERVAL_MS = 15_000  # it may read all undelivered results


@dataclass(eq=False)
class Housekeeping(ManagerPart):
    """Does the periodic work while `is_managing`. Each round calls all `_checks` with the time."""

    _removal: JobRemoval
    _machines: Machines
    _checks: Sequence[Callable[[int], Awaitable[None]]]
    _last_round_ms = _last_cleanup_ms = _last_machine_check_ms = 0
    status: FarmStatus = FarmStatus.STARTING

    async def run(self) -> None:
        while True:
            now_ms = clock.now_ms()
            self.handle_clock_jump(now_ms)
            try:
                if self.is_managing:
                    await self.run_once(now_ms)
                await self._removal.delete_logs()
            except NotManager as error:
                log.debug("%s", error)  # the next manager continues
            except FarmError as error:
                log.warning("%s", error)
            except Exception:  # the next round tries again
                log.exception("housekeeping failed")
            await clock.aligned_sleep(ROUND_INTERVAL_S)

    def handle_clock_jump(self, now_ms: int) -> None:
        """Restart all timers if this machine slept or its clock was set.

        Then the time that passed says nothing about workers. Nor about what is old enough to be
        deleted: many clocks are wrong for some seconds after the start.
        """
        if not 0 <= now_ms - self._last_round_ms <= MAX_ROUND_GAP_MS:
            self._live_state.restart_all_timers(now_ms)
            self._last_cleanup_ms = now_ms
        self._last_round_ms = now_ms

    async def run_once(self, now_ms: int) -> None:
        for check in self._checks:
            await check(now_ms)
        await self._removal.check()
        if abs(now_ms - self._last_machine_check_ms) > MACHINE_CHECK_INTERVAL_MS:
            self._last_machine_check_ms = now_ms
            await self._machines.check()
        if abs(now_ms - self._last_cleanup_ms) > CLEANUP_INTERVAL_MS:
            self._last_cleanup_ms = now_ms
            agreed_ms = self._machines.agreed_time_ms(now_ms)
            await self._removal.delete_expired(agreed_ms)
            await self._proposer.propose(
                ForgetRequests(before=max(0, agreed_ms - REQUEST_RETENTION_MS) << 16)
            )
        await self._removal.delete_logs()
        self.publish_status(
            farm_status(self._live_state.jobs.values(), self._live_state.responding_workers())
        )

    def publish_status(self, status: FarmStatus) -> None:
        if status is not self.status:
            self.status = status
            self._bus.publish([FarmStatusChanged(status=status)])
