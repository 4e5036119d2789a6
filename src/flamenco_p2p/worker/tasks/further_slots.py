"""Fetch tasks for a worker's further Blenders, as many as `frames_at_once` wants."""

import asyncio
import logging
from collections.abc import Callable
from typing import NamedTuple

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.clock import wait_for
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.worker.frames_at_once import FramesAtOnce
from flamenco_p2p.worker.process import ProcessRegistry
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_run import TaskRun

log = logging.getLogger(__name__)


class _Running(NamedTuple):
    run: TaskRun
    outcome: asyncio.Task[bool]  # True if the farm knows the task's result, or will.
    slot_is_free: asyncio.Event


class FurtherSlots:
    """Keeps the slots beside a worker's first one busy with tasks of the same job."""

    def __init__(
        self,
        farm: WorkerClient,
        registry: ProcessRegistry,
        rule: FramesAtOnce,
        begin: Callable[[AssignedTask, Slot], tuple[TaskRun, asyncio.Task[bool]]],
        cancel: Callable[[TaskRun], None],
    ) -> None:
        self._farm, self._registry, self._rule = farm, registry, rule
        self._begin, self._cancel = begin, cancel
        self._slots: dict[int, Slot] = {}
        self._series: dict[int, str] = {}  # Each slot's Blender has last rendered this series.
        self._filling: dict[int, asyncio.Task[None]] = {}
        self._running: dict[str, _Running] = {}
        self._present = ""  # This is the id of the first slot's last task.
        self._stopped = asyncio.Event()  # While this is set, no tasks are fetched.
        self._fetching = asyncio.Lock()

    async def task_ids(self) -> tuple[str, ...]:
        """Return the ids of all tasks here, including any that the farm is just assigning."""
        async with self._fetching:
            return tuple(self._running)

    def count_warm(self) -> int:
        """Return how many further Blenders are at work, and past their first frame."""
        return sum(map(self._is_warm, self._filling))

    def _is_warm(self, number: int) -> bool:
        has_rendered = self._slots[number].resident_blender.has_rendered
        return has_rendered and self._series.get(number) == self._rule.series

    def fill_beside(self, present: str) -> None:
        """Fetch tasks of the same job as the task `present` from now on."""
        self._present = present
        self._stopped.clear()
        self._fill()

    def programs_ended(self, run: TaskRun) -> None:
        """Go on after any slot's task, which may have changed the number of Blenders."""
        # Frames that a batch has left, or that have failed, must be reported before the next ones.
        if (running := self._running.get(run.task.uuid)) and run.has_succeeded:
            self._series[run.slot.number] = self._rule.series
            if not run.purpose.has_left_frames:
                running.slot_is_free.set()
        if run.cost is not None:
            self._fill()

    def _fill(self) -> None:
        for number in range(1, self._rule.count):
            if number not in self._filling:
                slot = self._slots.setdefault(number, Slot(self._registry, number))
                # This asyncio task needs no group: `finish` or `abort` ends it.
                self._filling[number] = asyncio.create_task(self._keep_busy(slot))  # noqa: TID251

    async def _keep_busy(self, slot: Slot) -> None:
        try:
            if not self._is_warm(slot.number):
                await wait_for(self._stopped, self._rule.start_delay_s(slot.number))
            while running := await self._fetch(slot):
                await running.slot_is_free.wait()
                outcome = running.outcome
                if outcome.done() and (outcome.cancelled() or not outcome.result()):
                    break
            if slot.number >= self._rule.count:
                await slot.resident_blender.close()
        except FarmError as error:
            log.info("no task beside another one: %s", error)
        finally:
            del self._filling[slot.number]

    async def _fetch(self, slot: Slot) -> _Running | None:
        """Begin the next task of a slot; return None if there is none."""
        async with self._fetching:
            if self._stopped.is_set() or slot.number >= self._rule.count:
                return None
            task = await self._farm.task_beside(
                self._present, self._rule.batch, slot=slot.number,
                is_cold=not self._is_warm(slot.number),
            )  # fmt: skip
            # If the worker has begun to stop or sleep meanwhile, the farm takes the task back.
            if task is None or self._stopped.is_set() or task.uuid == self._present:
                return None
            running = self._running[task.uuid] = _Running(*self._begin(task, slot), asyncio.Event())

        def forget(_: object) -> None:
            running.slot_is_free.set()
            if self._running.get(task.uuid) is running:
                del self._running[task.uuid]

        running.outcome.add_done_callback(forget)
        return running

    async def give_up(self, task: str) -> bool:
        """End a cold Blender's task, to run it elsewhere; return False if it is too late."""
        running = self._running.get(task)
        if running is None or running.run.programs_have_ended or running.run.task.batch:
            return False
        running.outcome.cancel()
        await asyncio.wait([running.outcome])
        return True

    def cancel(self) -> None:
        """End all tasks. They still report what is finished."""
        self._stopped.set()
        for running in self._running.values():
            self._cancel(running.run)

    async def abort(self) -> None:
        """End all tasks without a report."""
        for one in (*self._filling.values(), *(one.outcome for one in self._running.values())):
            one.cancel()
        await self.finish()

    async def finish(self) -> None:
        """Fetch no more tasks, wait until the running ones have ended, and close the Blenders."""
        self._stopped.set()
        await asyncio.gather(*self._filling.values(), return_exceptions=True)
        if outcomes := [one.outcome for one in self._running.values()]:
            await asyncio.wait(outcomes)
        await self.close_idle()

    async def close_idle(self) -> None:
        for slot in list(self._slots.values()):
            await slot.resident_blender.close()
