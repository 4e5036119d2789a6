"""Run a worker's tasks: the present one, the one that is prepared, and those beside them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import partial

import psutil

from flamenco_p2p.background import background
from flamenco_p2p.client.answers import AssignedTask
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.clock import steady_s
from flamenco_p2p.worker import protocol
from flamenco_p2p.worker.blender.frames_at_once import FramesAtOnce
from flamenco_p2p.worker.giving_way import GivingWay
from flamenco_p2p.worker.keep_awake import KeepAwake
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.outbox import Outbox
from flamenco_p2p.worker.process_registry import ProcessRegistry
from flamenco_p2p.worker.protocol import Event
from flamenco_p2p.worker.tasks.prepared_task import PreparedTask
from flamenco_p2p.worker.tasks.preview_uploads import PreviewUploader
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_run import TaskRun
from flamenco_p2p.worker.tasks.tasks_beside import TasksBeside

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
            self._post(protocol.NothingReserved(present.task_id))  # so it is asked for again

    def _continue_prepared(self, task: AssignedTask) -> asyncio.Task[None] | None:
        if (prepared := self.prepared.confirm(task)) is None:
            return None
        run, running = prepared
        self._present = run
        if run.programs_have_ended:
            self._post(protocol.ProgramsEnded(task.uuid))  # the first one came too early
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
            commands_ended=commands_ended or (lambda: self._post(protocol.CommandsEnded())),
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
            self._post(protocol.ProgramsEnded(task.uuid))

    async def _run_task(self, run: TaskRun) -> None:
        reported = False
        try:
            await self.prepared.until_dropped()
            reported = await self._run_and_report(run)
        finally:
            if run.is_assigned:
                self._post(protocol.TaskEnded(reported, run.duration_s))

    async def _run_and_report(self, run: TaskRun) -> bool:
        """Run a task; return whether the farm knows its result, or will."""
        try:
            with self.giving_way.watch(run):
                reported = await run.run()
        except Exception:  # the next task may succeed
            log.exception("task %s failed with an internal error", run.task_id)
            return False
        if run.lacks_device:  # the farm may not know yet what this machine has
            self._post(protocol.ProgramsChanged())
        return reported

    def _close_idle(self) -> None:
        """Free the memory that no running task needs."""
        self.prepared.drop()
        self.cancel_spare_blender()
        self.slot.resident_blender.early.want_spare(())
        self._group.create_task(self.slot.resident_blender.close())
        self._group.create_task(self.beside.close_idle())
