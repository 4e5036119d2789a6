"""Begin the next task before the farm has assigned it, while the last one is still being saved."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from msgspec import structs

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.worker.tasks.task_run import TaskRun

log = logging.getLogger(__name__)

RENEW_S: Final = 4.0
"""How often the worker tells the farm that it still counts on its next task."""


def can_prepare(task: AssignedTask) -> bool:
    """Return whether a task changes nothing outside its own folders."""
    return task.checkout is not None and all(
        command.name == "blender-render" for command in task.commands
    )


class PreparedTask:
    """At most one task. `begin` starts it without reporting anything."""

    def __init__(self, begin: Callable[[AssignedTask], tuple[TaskRun, asyncio.Task[None]]]) -> None:
        self._begin = begin
        self._prepared: tuple[AssignedTask, TaskRun, asyncio.Task[None]] | None = None
        self._dropped: set[asyncio.Task[None]] = set()

    def prepare(self, task: AssignedTask) -> None:
        """Begin a task, if that is possible."""
        self.drop()
        if can_prepare(task):
            self._prepared = (task, *self._begin(task))

    def is_running(self, task: AssignedTask) -> bool:
        """Return whether a task has begun and waits for its assignment."""
        prepared = self._prepared
        if prepared is None or prepared[2].done():
            return False
        # This flag changes no frame, and turns when the job is canceled.
        task = structs.replace(task, is_own=prepared[0].is_own)
        # Only the first task of a batch is assigned.
        return task in (prepared[0], structs.replace(prepared[0], batch=[]))

    def allow_programs(self) -> None:
        """Let the task start its programs, as those of the present task have ended."""
        if self._prepared is not None:
            self._prepared[1].allow_programs()

    async def keep_reserved(
        self, task: AssignedTask, ask: Callable[[], Awaitable[AssignedTask | None]]
    ) -> None:
        """Keep the farm from giving the task to others, and end it if that has happened.

        `ask`: returns the task that this worker will get next.
        """
        while self.is_running(task):
            await asyncio.sleep(RENEW_S)
            with suppress(FarmError):
                if self.is_running(task) and await ask() != task and self.is_running(task):
                    self.drop()

    def confirm(self, task: AssignedTask) -> tuple[TaskRun, asyncio.Task[None]] | None:
        """Continue the prepared task if it is the assigned one; else drop it and return None."""
        if self._prepared is None or not self.is_running(task):
            # A report would complete this attempt with frames of other commands.
            is_changed = self._prepared is not None and self._prepared[0].attempt == task.attempt
            self.drop(keeps_results=not is_changed)
            return None
        log.info("task %s (%s), prepared before", task.name, task.uuid)
        _, run, running = self._prepared
        self._prepared = None
        run.is_own = task.is_own
        run.confirm()
        return run, running

    def drop(self, *, keeps_results: bool = True) -> None:
        """End the prepared task, if there is one. `keeps_results`: report its finished frames."""
        if self._prepared is not None:
            (_, run, running), self._prepared = self._prepared, None
            if not (keeps_results and run.give_up()):
                running.cancel()
            self._dropped.add(running)
            running.add_done_callback(self._dropped.discard)

    async def until_dropped(self) -> None:
        """Return once dropped tasks have reported, and deleted their folders for a new attempt."""
        if others := self._dropped - {asyncio.current_task()}:
            await asyncio.wait(others)
