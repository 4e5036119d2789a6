"""Run more tasks of a job beside the worker's own one, on a machine that one does not fill.

These tasks come and go with the worker's own one: it decides whether the worker renders, and what.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Coroutine
from contextlib import suppress
from typing import Any, Final

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.worker.blender.frames_at_once import FramesAtOnce
from flamenco_p2p.worker.process_registry import ProcessRegistry
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_run import TaskRun

log = logging.getLogger(__name__)

_WATCH_S: Final = 30
_PAUSE_S: Final = 3.0  # between questions, if the farm answers at once or not at all


class TasksBeside:
    """Runs tasks in further slots, as many as `frames_at_once` wants."""

    def __init__(
        self,
        farm: WorkerClient,
        registry: ProcessRegistry,
        frames_at_once: FramesAtOnce,
        new_run: Callable[[AssignedTask, Slot, Callable[[], object]], TaskRun],
        run_task: Callable[[TaskRun], Coroutine[Any, Any, bool]],
    ) -> None:
        """A run calls the last argument of `new_run` before it reports the task's end.

        `run_task` returns whether the farm knows the result, or will.
        """
        self._farm = farm
        self._registry = registry
        self._frames_at_once = frames_at_once
        self._new_run = new_run
        self._run_task = run_task
        self._own: AssignedTask | None = None
        self._slots: dict[int, Slot] = {}
        self._loops: dict[int, asyncio.Task[None]] = {}
        self._running: dict[str, tuple[TaskRun, asyncio.Task[bool]]] = {}

    @property
    def running(self) -> tuple[str, ...]:
        """The ids of the tasks."""
        return tuple(self._running)

    def begin(self, own: AssignedTask) -> None:
        """Get tasks for free slots, beside the task that the worker has just begun."""
        self._own = own
        for number in range(1, self._frames_at_once.count):
            if number not in self._loops:
                slot = self._slots.setdefault(number, Slot(self._registry))
                # It ends with the worker's task, or `close` ends it.
                self._loops[number] = asyncio.create_task(self._serve(number, slot))  # noqa: TID251

    async def finish(self) -> None:
        """Get no more tasks, and wait for the end of the present ones."""
        self._own = None
        await asyncio.gather(*self._loops.values(), return_exceptions=True)
        await self.close_idle()

    def cancel(self) -> None:
        """End the present tasks. They still report what is finished."""
        self._own = None
        for task in self._running:
            self._cancel(task)

    def _cancel(self, task: str) -> None:
        run, running = self._running[task]
        if not run.end_early():
            running.cancel()

    async def close_idle(self) -> None:
        """Close the Blenders that no task uses."""
        for slot in self._slots.values():
            await slot.resident_blender.close()

    async def close(self) -> None:
        """End all tasks and programs."""
        for loop in self._loops.values():
            loop.cancel()
        await self.finish()

    async def _serve(self, number: int, slot: Slot) -> None:
        try:
            while (own := self._own) is not None and number < self._frames_at_once.count:
                slot.card = number if self._frames_at_once.uses_one_card_each else None
                task = await self._farm.task_beside(own.uuid, self._frames_at_once.batch)
                # The worker may have begun to stop or sleep meanwhile; then the farm takes it back.
                if task is None or self._own is None or not await self._run(task, slot):
                    break
            if number >= self._frames_at_once.count:
                await slot.resident_blender.close()
        except FarmError as error:
            log.info("no task beside another one: %s", error)
        finally:
            del self._loops[number]

    async def _run(self, task: AssignedTask, slot: Slot) -> bool:
        log.info("task %s (%s), beside others", task.name, task.uuid)
        async with asyncio.TaskGroup() as together:
            run = self._new_run(task, slot, lambda: watching.cancel())
            running = together.create_task(self._run_task(run))
            self._running[task.uuid] = run, running
            watching = together.create_task(self._watch(task))
            try:
                await asyncio.wait([running])
            finally:
                del self._running[task.uuid]
                watching.cancel()
        return not running.cancelled() and running.result()

    async def _watch(self, task: AssignedTask) -> None:
        """Cancel a task when the farm says so."""
        while True:
            held = False
            with suppress(FarmError):
                answer, held = await self._farm.may_i_run(task.uuid, wait_s=_WATCH_S)
                if not answer.may_keep_running:
                    self._cancel(task.uuid)
                    return
            if not held:
                await asyncio.sleep(_PAUSE_S)
