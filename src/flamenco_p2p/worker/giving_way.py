"""Keep the farm's programs out of the way of the person at this machine.

When somebody touches the machine, tasks of others are suspended or returned to the farm, at the
next look. They go on when `machine_use` says so. The farm learns for whom this machine renders.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final

from msgspec import Struct

from flamenco_p2p import clock
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.ids import parse_task_id
from flamenco_p2p.farm.workers import Availability, Takes, UseSetting
from flamenco_p2p.presence.sensor import PresenceSensor
from flamenco_p2p.rules.workers.machine_use import Judgement, MachineUse, Presence
from flamenco_p2p.worker.keep_awake import KeepAwake
from flamenco_p2p.worker.memory_use import has_roomy_memory
from flamenco_p2p.worker.process_registry import ProcessRegistry
from flamenco_p2p.worker.tasks.task_run import TaskRun

log = logging.getLogger(__name__)

LOOK_S: Final = 10.0
LOOK_WHILE_RENDERING_S: Final = 1.0  # tasks of others; so they stop within two seconds


_RENDERS: Final = {
    Takes.EVERYTHING: "this machine renders for everybody",
    Takes.OWN: "this machine only renders its own person's jobs:",
    Takes.NOTHING: "this machine renders nothing:",
}


class UseSettings(Struct, frozen=True, kw_only=True):
    """This machine's settings `use`, `away_after` and `render_on_battery`."""

    use: UseSetting = UseSetting.AUTO
    away_after_s: float = 300.0
    on_battery_allowed: bool = False


class GivingWay:
    """Watches the running tasks in `runs`, and keeps the machine awake for them."""

    def __init__(
        self,
        farm: WorkerClient,
        registry: ProcessRegistry,
        keep_awake: KeepAwake,
        sensor: PresenceSensor | None,
        *,
        person: str,
        started_by_hand: bool,
        close_idle: Callable[[], object],
    ) -> None:
        """`sensor`: None: this machine renders whatever people do.

        `person`: USER@HOST of this machine's person. `close_idle`: ends what runs without a task,
        and the task that was only prepared.
        """
        self._farm = farm
        self._registry = registry
        self._keep_awake = keep_awake
        self._sensor = sensor
        self._person = person
        self._close_idle = close_idle
        self._rule = MachineUse(started_by_hand=started_by_hand, now_s=clock.steady_s())
        self._wake = asyncio.Event()
        self._looking = asyncio.Lock()
        self._has_looked = asyncio.Event()
        self._is_known = False  # to the farm
        self._reported: Availability | None = None
        self.settings = UseSettings()
        self.judgement = Judgement()
        self.runs: set[TaskRun] = set()

    def look_soon(self) -> None:
        """Look again at once: a task has begun, or the settings have changed."""
        self._wake.set()

    def has_to_wait(self, *, is_own: bool) -> bool:
        """Return whether a task may not run at the moment."""
        takes = self.judgement.takes
        return takes is Takes.NOTHING or (takes is Takes.OWN and not is_own)

    @contextmanager
    def watch(self, run: TaskRun) -> Iterator[None]:
        """Let a task give way to people while it runs."""
        self.runs.add(run)
        self._update_keep_awake()
        self.look_soon()
        try:
            yield
        finally:
            self.runs.discard(run)
            self._update_keep_awake()

    async def introduce(self) -> None:
        """Tell the farm, which may be another one than before, for whom this machine renders."""
        if self._sensor is not None:
            self._is_known, self._reported = True, None
            await self.look()
            await self._report()

    async def run(self) -> None:
        """Look, and give way, until cancelled."""
        if self._sensor is not None:
            async with asyncio.TaskGroup() as together:
                together.create_task(self._look_regularly())
                together.create_task(self._report_changes())

    async def _look_regularly(self) -> None:
        while True:
            self._wake.clear()
            await self.look()
            may_disturb = any(not run.is_own for run in self.runs)
            pause_s = LOOK_WHILE_RENDERING_S if may_disturb else LOOK_S
            await clock.aligned_wait(self._wake, pause_s)

    async def look(self) -> None:
        """Look once, and suspend or continue tasks."""
        if self._sensor is not None:
            async with self._looking:
                self._judge(await self._sensor.look(self._registry.pids()))
                for run in tuple(self.runs):
                    if self.has_to_wait(is_own=run.is_own) and not run.is_suspended:
                        await self._stop(run)
                self._update_keep_awake()
                self._has_looked.set()

    def _judge(self, presence: Presence) -> None:
        settings = self.settings
        judgement = self._rule.judge(
            presence,
            now_s=clock.steady_s(),
            use=settings.use,
            away_after_s=settings.away_after_s,
            on_battery_allowed=settings.on_battery_allowed,
        )
        if judgement != self.judgement:
            log.info("%s %s", _RENDERS[judgement.takes], judgement.reason)
        is_needed = judgement.takes not in (Takes.EVERYTHING, self.judgement.takes)
        self.judgement = judgement
        if is_needed:
            self._close_idle()
        for run in self.runs:
            if not self.has_to_wait(is_own=run.is_own):
                run.resume()
                run.set_gentle(is_gentle=judgement.is_gentle)

    def _update_keep_awake(self) -> None:
        """Keep the machine awake while it renders, but not for tasks that wait."""
        self._keep_awake.set_needed(is_needed=any(not run.is_suspended for run in self.runs))

    async def _stop(self, run: TaskRun) -> None:
        """Suspend a task, or return it if its memory or graphics card is needed."""
        if self.judgement.may_hold and not run.uses_card:
            run.suspend()  # at once: measuring the memory takes a while
            if await asyncio.to_thread(has_roomy_memory):
                return
        run.hand_back(f"Its machine is {self.judgement.reason}")

    async def _report_changes(self) -> None:
        """Tell the farm, apart from looking: people do not wait until it answers."""
        while True:
            await self._has_looked.wait()
            self._has_looked.clear()
            await self._report()

    async def _report(self) -> None:
        held = [parse_task_id(run.task_id) for run in self.runs if run.is_held]
        availability = Availability(
            takes=self.judgement.takes,
            reason=self.judgement.reason,
            person=self._person,
            held=tuple(sorted(filter(None, held))),
        )
        if self._is_known and availability != self._reported:
            try:
                await self._farm.report_availability(availability)
            except FarmError as error:
                log.info("the farm does not know yet who uses this machine: %s", error)
            else:
                self._reported = availability
