"""Run a worker's tasks: the present one, the one that is prepared, and those beside them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine
from contextlib import asynccontextmanager, suppress
from functools import partial
from typing import Any, Final

import psutil
from msgspec import structs

from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.clock import steady_s
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.system.background import background
from flamenco_p2p.worker import state_machine
from flamenco_p2p.worker.capacity import FramesAtOnce
from flamenco_p2p.worker.giving_way import GivingWay, KeepAwake
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.process import ProcessRegistry
from flamenco_p2p.worker.state_machine import Event
from flamenco_p2p.worker.tasks.reports import Outbox
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_files import PreviewUploader
from flamenco_p2p.worker.tasks.task_run import TaskRun

log = logging.getLogger(__name__)


class TaskRunner:
    """Runs tasks inside `running`. `programs`: those for the next task."""

    def __init__(
        self, farm: WorkerClient, options: WorkerOptions, post: Callable[[Event], None]
    ) -> None:
        """`post` takes events for the state machine."""
        self._farm = farm
        self._options = options
        self._post = post
        self.programs = options.programs
        self.outbox = Outbox(options.folder / "outbox.sqlite", farm.task_update)
        self._previews = PreviewUploader(farm.output_produced, farm.keep_thumbnails)
        self._children = ProcessRegistry(options.folder)
        self._keep_awake = KeepAwake()
        self.giving_way = GivingWay(
            farm, self._children, self._keep_awake, options.sensor, person=options.person,
            started_by_hand=options.started_by_hand, close_idle=self._close_idle,
        )  # fmt: skip
        self.slot = Slot(self._children)
        self.frames_at_once = FramesAtOnce(psutil.cpu_count() or 1)
        self.beside = TasksBeside(
            farm, self._children, self.frames_at_once, self._task_run, self._run_and_report
        )
        self.prepared = PreparedTask(self._prepare)
        self._present: TaskRun | None = None
        self._running: asyncio.Task[None] | None = None
        self._spare: asyncio.Task[None] | None = None

    @asynccontextmanager
    async def running(self) -> AsyncIterator[asyncio.TaskGroup]:
        """End what a crashed worker has left; yield the group of the tasks; close all Blenders."""
        await self._children.kill_orphans()
        async with (
            self.outbox,
            background(
                self._previews.run(),
                self._children.save_changes(),
                self.giving_way.run(),
                self._keep_awake.run(),
            ) as self._group,
        ):
            try:
                yield self._group
            finally:
                self.cancel_spare_blender()
                await self.beside.close()
                await self.slot.resident_blender.close()

    @property
    def is_rendering(self) -> bool:
        """Whether the programs of the present task have not ended yet."""
        return self._present is not None and not self._present.programs_have_ended

    def run(self, task: AssignedTask) -> None:
        """Start an assigned task, or continue it if it was prepared."""
        self._running = self._continue_prepared(task) or self._start(task)
        self.beside.begin(task)

    def prepare(self, task: AssignedTask) -> None:
        """Begin the task that is reserved for this worker, if that is possible."""
        if self._options.file_provider is not None and not self.prepared.is_running(task):
            self.prepared.prepare(task)

    def cancel(self) -> None:
        """End the present task. It still reports what is finished."""
        run, running = self._present, self._running
        if run is not None and running is not None:
            # Not at once: cancelled before its first step, it would never post its end.
            running.get_loop().call_soon(lambda: run.end_early() or running.cancel())

    def start_spare_blender(self) -> None:
        """Start a Blender for the next job after a while, if one is wanted."""
        self._spare = self._group.create_task(self.slot.resident_blender.early.start_spare())

    def cancel_spare_blender(self) -> None:
        """Do not start that Blender after all."""
        if self._spare is not None:
            self._spare.cancel()

    def _start(self, task: AssignedTask) -> asyncio.Task[None]:
        log.info("task %s (%s)", task.name, task.uuid)
        self._present = self._task_run(task, self.slot)
        return self._group.create_task(self._run_task(self._present))

    def _prepare(self, task: AssignedTask) -> tuple[TaskRun, asyncio.Task[None]]:
        assert self._present is not None  # noqa: S101 -- this one follows it
        run = self._task_run(task, self.slot, is_assigned=False)
        return run, self._group.create_task(self._run_prepared(task, run, self._present))

    async def _run_prepared(self, task: AssignedTask, run: TaskRun, present: TaskRun) -> None:
        if present.programs_have_ended:
            run.allow_programs()
        ask = partial(self._farm.next_task, present.task_id)
        keeping = self._group.create_task(self.prepared.keep_reserved(task, ask))
        try:
            await self._run_task(run)
        finally:
            keeping.cancel()  # else a worker that stops would wait for it
        if not run.is_assigned:
            self._post(state_machine.NothingReserved(present.task_id))  # so it is asked for again

    def _continue_prepared(self, task: AssignedTask) -> asyncio.Task[None] | None:
        if (prepared := self.prepared.confirm(task)) is None:
            return None
        run, running = prepared
        self._present = run
        if run.programs_have_ended:
            self._post(state_machine.ProgramsEnded(task.uuid))  # the first one came too early
        return running

    def _task_run(
        self,
        task: AssignedTask,
        slot: Slot,
        commands_ended: Callable[[], object] | None = None,
        *,
        is_assigned: bool = True,
    ) -> TaskRun:
        self.frames_at_once.begin(task.job)
        if slot is self.slot:
            slot.card = 0 if self.frames_at_once.uses_one_card_each else None
        run = TaskRun(
            task,
            programs=self.programs,
            outbox=self.outbox,
            slot=slot,
            previews=self._previews,
            commands_ended=commands_ended or (lambda: self._post(state_machine.CommandsEnded())),
            programs_ended=lambda: self._handle_end_of_programs(task, slot, run),
            is_assigned=is_assigned,
            oom_score_adjust=self._options.oom_score_adjust,
            file_provider=self._options.file_provider,
        )
        return run

    def _handle_end_of_programs(self, task: AssignedTask, slot: Slot, run: TaskRun) -> None:
        self.frames_at_once.time_frames(task.job, run.cost)
        if run.cost is not None:
            self.frames_at_once.add(
                task.job,
                run.cost,
                frames=run.frames_done,
                ended_s=steady_s(),
                running=1 + len(self.beside.running),
                room_for_more=slot.resident_blender.room_for_more,
                idle_cores=slot.resident_blender.idle_cores,
            )
        if slot is self.slot:
            self.prepared.allow_programs()
            self._post(state_machine.ProgramsEnded(task.uuid))

    async def _run_task(self, run: TaskRun) -> None:
        reported = False
        try:
            await self.prepared.until_dropped()
            reported = await self._run_and_report(run)
        finally:
            if run.is_assigned:
                self._post(state_machine.TaskEnded(reported, run.duration_s))

    async def _run_and_report(self, run: TaskRun) -> bool:
        """Run a task; return whether the farm knows its result, or will."""
        try:
            with self.giving_way.watch(run):
                reported = await run.run()
        except Exception:  # the next task may succeed
            log.exception("task %s failed with an internal error", run.task_id)
            return False
        if run.lacks_device:  # the farm may not know yet what this machine has
            self._post(state_machine.ProgramsChanged())
        return reported

    def _close_idle(self) -> None:
        """Free the memory that no running task needs."""
        self.prepared.drop()
        self.cancel_spare_blender()
        self.slot.resident_blender.early.want_spare(())
        self._group.create_task(self.slot.resident_blender.close())
        self._group.create_task(self.beside.close_idle())


# --- Begin the next task before the farm has assigned it, while the last one is still being saved.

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


# --- Run more tasks of a job beside the worker's own one, on a machine that one does not fill.
# These tasks come and go with the worker's own one: it decides whether the worker renders, and
# what.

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
