"""Carry out the instructions of the worker's state machine: HTTP, timers, programs and files."""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any, Final, assert_never

import psutil

from flamenco_p2p.client.answers import AssignedTask, NothingToDo, StateWanted
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.clock import steady_s
from flamenco_p2p.farm.errors import FarmError
from flamenco_p2p.farm.task_file_provider import TaskFileProvider
from flamenco_p2p.worker.blender.early_blender import EarlyBlender
from flamenco_p2p.worker.blender.frames_at_once import FramesAtOnce
from flamenco_p2p.worker.giving_way import GivingWay, Sensor
from flamenco_p2p.worker.keep_awake import KeepAwake
from flamenco_p2p.worker.outbox import Outbox
from flamenco_p2p.worker.process_registry import ProcessRegistry
from flamenco_p2p.worker.programs import Programs
from flamenco_p2p.worker.protocol import (
    Action,
    AskForNextTask,
    AskForState,
    AskForTask,
    AskMayRun,
    CancelTask,
    CommandsEnded,
    Event,
    Failed,
    FinishRequested,
    FlushOutbox,
    Leave,
    MayRun,
    NextTaskReserved,
    NothingNew,
    NothingReserved,
    OutboxFlushed,
    PrepareTask,
    ProgramsChanged,
    ProgramsEnded,
    Register,
    Registered,
    ReportState,
    Request,
    RunTask,
    SignedOff,
    SignedOn,
    SignOff,
    SignOn,
    Started,
    State,
    StateReported,
    StateRequested,
    StopMayRunPolling,
    StopRequested,
    TaskAssigned,
    TaskEnded,
    Wait,
)
from flamenco_p2p.worker.registration import Registration
from flamenco_p2p.worker.state_machine import WorkerStateMachine
from flamenco_p2p.worker.tasks.prepared_task import PreparedTask
from flamenco_p2p.worker.tasks.preview_uploads import PreviewUploader
from flamenco_p2p.worker.tasks.slot import Slot
from flamenco_p2p.worker.tasks.task_run import TaskRun
from flamenco_p2p.worker.tasks.tasks_beside import TasksBeside

log = logging.getLogger(__name__)


TASK_TYPES: Final = ("blender", "ffmpeg", "file-management", "misc")
_LONG_POLL_S: Final = 30


class WorkerLoop:
    """One worker, from its start to its sign-off."""

    def __init__(
        self,
        *,
        client_url: str,
        folder: Path,
        name: str,
        software: str,
        programs: Programs,
        task_types: Sequence[str] = TASK_TYPES,
        node_id: bytes | None = None,
        can_restart: bool = False,
        once: bool = False,
        oom_score_adjust: int | None = None,
        file_provider: TaskFileProvider | None = None,
        sensor: Sensor | None = None,
        person: str = "",
        started_by_hand: bool = False,
    ) -> None:
        """Create a worker that keeps its files in `folder`.

        `file_provider`: None if this machine cannot download the files of jobs. `can_restart`:
        another part of the program starts the worker again when it ends with `RESTART`. `once`: the
        worker runs at most one task and ends. `oom_score_adjust`: how likely (0 to 1000) Linux ends
        the task's programs when memory runs out; None: as likely as this program. `sensor`: looks
        at who uses this machine; None: it renders whatever people do. `person`: see `GivingWay`.
        """
        self._programs = programs
        self._oom_score_adjust = oom_score_adjust
        self._file_provider = file_provider
        self._farm = WorkerClient(client_url)
        self._registration = Registration(
            self._farm,
            folder,
            name=name,
            software=software,
            task_types=task_types,
            node_id=node_id,
            can_restart=can_restart,
            can_fetch=file_provider is not None,
        )
        self._outbox = Outbox(folder / "outbox.sqlite", self._farm.task_update)
        self._previews = PreviewUploader(self._farm.output_produced, self._farm.keep_thumbnails)
        self._children = ProcessRegistry(folder)
        self._slot = Slot(self._children)
        self._frames_at_once = FramesAtOnce(psutil.cpu_count() or 1)
        self._beside = TasksBeside(
            self._farm, self._children, self._frames_at_once, self._run_beside
        )
        self._keep_awake = KeepAwake()
        self.giving_way = GivingWay(
            self._farm, self._children, self._keep_awake, sensor, person=person,
            started_by_hand=started_by_hand, close_idle=self._close_idle,
        )  # fmt: skip
        self._machine = WorkerStateMachine(once=once)
        self._events: asyncio.Queue[Event] = asyncio.Queue()
        self._tasks = asyncio.TaskGroup()
        self._run: asyncio.Task[None] | None = None
        self._present: TaskRun | None = None
        self._prepared = PreparedTask(self._prepare)
        self._request_task: asyncio.Task[None] | None = None
        self._may_run_task: asyncio.Task[None] | None = None
        self._spare_task: asyncio.Task[None] | None = None
        self._ended = asyncio.Event()
        self._long_poll: asyncio.Timeout | None = None
        self.has_signed_on = False

    async def stop(self) -> None:
        """Stop the worker and wait until `run` has ended.

        This takes up to 8 seconds if the farm does not answer, and usually much less.
        """
        self._events.put_nowait(StopRequested())
        await self._ended.wait()

    async def finish(self) -> None:
        """Let the worker leave after its present tasks, and wait for that."""
        self._events.put_nowait(FinishRequested())
        await self._ended.wait()

    @property
    def unreported_since_s(self) -> float:
        """Since when reports wait for the farm; see `Outbox`."""
        return self._outbox.waiting_since_s

    @property
    def programs(self) -> Programs:
        """The programs for the next task."""
        return self._programs

    def update_programs(self, programs: Programs) -> None:
        """Use these programs from the next task on, and tell the farm about them soon."""
        self._programs = programs
        self._events.put_nowait(ProgramsChanged())

    def add_programs(self, programs: Programs, task_types: Sequence[str]) -> None:
        """As `update_programs`; but jobs wait for these, so an idle worker tells the farm now."""
        self._registration.task_types = tuple(task_types)
        self.update_programs(programs)
        if self._long_poll is not None and not self._long_poll.expired():
            self._long_poll.reschedule(0)

    @property
    def early_blender(self) -> EarlyBlender:
        """The Blender that waits for a job."""
        return self._slot.resident_blender.early

    async def start_blender_early(self, argv: Sequence[str]) -> None:
        """Start a Blender without a file for the next task, unless the worker is busy."""
        self.early_blender.want_spare(argv)
        if self._machine.waits_for_task:
            await self.early_blender.start(argv)

    async def run(self) -> State:
        """Run tasks until the worker leaves; return `OFFLINE` (told to, or stopped) or `RESTART`.

        If cancelled, the worker ends its programs and does not sign off.
        """
        try:
            return await self._work()
        finally:
            self._ended.set()

    async def _work(self) -> State:
        await self._children.kill_orphans()
        is_registered = await self._registration.load()
        async with self._farm, self._outbox, self._tasks:
            parts = (
                self._previews.run(),
                self._children.save_changes(),
                self.giving_way.run(),
                self._keep_awake.run(),
            )
            background_tasks = [self._tasks.create_task(part) for part in parts]
            self._events.put_nowait(Started(known=is_registered))
            try:
                final_state = await self._handle_events()
            finally:
                await self._beside.close()
                await self._slot.resident_blender.close()
            for background_task in background_tasks:
                background_task.cancel()
        return final_state

    async def _handle_events(self) -> State:
        while True:
            event = await self._events.get()
            if isinstance(event, (NothingNew, StateRequested, StopRequested, FinishRequested)):
                self._prepared.drop()
            if isinstance(event, StopRequested):
                self._beside.cancel()
                _cancel(self._run)  # without waiting for its results
            for instruction in self._machine.handle(event):
                log.debug("%s -> %s", type(event).__name__, instruction)
                if isinstance(instruction, Leave):
                    _cancel(self._spare_task)
                    return instruction.why
                self._execute(instruction)
            if not self._machine.waits_for_task:
                _cancel(self._spare_task)
            elif isinstance(event, TaskEnded):
                self._spare_task = self._tasks.create_task(self.early_blender.start_spare())

    def _execute(self, instruction: Action) -> None:
        match instruction:
            case RunTask(task):
                self._run = self._continue_prepared(task) or self._start(task)
                self._beside.begin(task)
            case PrepareTask(task):
                if self._file_provider is not None and not self._prepared.is_running(task):
                    self._prepared.prepare(task)
            case AskForNextTask():
                self._tasks.create_task(self._send_request(instruction))
            case CancelTask():
                if self._present is None or not self._present.end_early():
                    _cancel(self._run)
            case StopMayRunPolling():
                _cancel(self._may_run_task)
            case AskMayRun() | Wait(then=AskMayRun()):
                _cancel(self._may_run_task)
                self._may_run_task = self._tasks.create_task(self._send_request(instruction))
            case _:
                _cancel(self._request_task)
                self._request_task = self._tasks.create_task(self._send_request(instruction))

    def _start(self, task: AssignedTask) -> asyncio.Task[None]:
        log.info("task %s (%s)", task.name, task.uuid)
        self._present = self._task_run(task, self._slot)
        return self._tasks.create_task(self._run_task(task, self._present))

    def _prepare(self, task: AssignedTask) -> tuple[TaskRun, asyncio.Task[None]]:
        assert self._present is not None  # noqa: S101 -- this one follows it
        run = self._task_run(task, self._slot, is_assigned=False)
        return run, self._tasks.create_task(self._run_prepared(task, run, self._present))

    async def _run_prepared(self, task: AssignedTask, run: TaskRun, present: TaskRun) -> None:
        if present.programs_have_ended:
            run.allow_programs()
        ask = partial(self._farm.next_task, present.task_id)
        keeping = self._tasks.create_task(self._prepared.keep_reserved(task, ask))
        try:
            await self._run_task(task, run)
        finally:
            keeping.cancel()  # else a worker that stops would wait for it
        if not run.is_assigned:
            self._events.put_nowait(NothingReserved(present.task_id))  # so it is asked for again

    def _continue_prepared(self, task: AssignedTask) -> asyncio.Task[None] | None:
        if (prepared := self._prepared.confirm(task)) is None:
            return None
        run, running = prepared
        self._present = run
        if run.programs_have_ended:
            self._events.put_nowait(ProgramsEnded(task.uuid))  # the first one came too early
        return running

    def _task_run(
        self,
        task: AssignedTask,
        slot: Slot,
        *,
        commands_ended: Callable[[], object] | None = None,
        is_assigned: bool = True,
    ) -> TaskRun:
        self._frames_at_once.begin(task.job)
        if slot is self._slot:
            slot.card = 0 if self._frames_at_once.uses_one_card_each else None
        run = TaskRun(
            task,
            programs=self._programs,
            outbox=self._outbox,
            slot=slot,
            previews=self._previews,
            commands_ended=commands_ended or (lambda: self._events.put_nowait(CommandsEnded())),
            programs_ended=lambda: self._handle_end_of_programs(task, slot, run),
            is_assigned=is_assigned,
            oom_score_adjust=self._oom_score_adjust,
            file_provider=self._file_provider,
        )
        return run

    def _handle_end_of_programs(self, task: AssignedTask, slot: Slot, run: TaskRun) -> None:
        self._frames_at_once.time_frames(task.job, run.cost)
        if run.cost is not None:
            self._frames_at_once.add(
                task.job,
                run.cost,
                frames=run.frames_done,
                ended_s=steady_s(),
                running=1 + len(self._beside.running),
                room_for_more=slot.resident_blender.room_for_more,
                idle_cores=slot.resident_blender.idle_cores,
            )
        if slot is self._slot:
            self._prepared.allow_programs()
            self._events.put_nowait(ProgramsEnded(task.uuid))

    async def _run_beside(
        self, task: AssignedTask, slot: Slot, commands_ended: Callable[[], object]
    ) -> bool:
        run = self._task_run(task, slot, commands_ended=commands_ended)
        return await self._run_and_report(task, run)

    async def _run_task(self, task: AssignedTask, run: TaskRun) -> None:
        reported = False
        try:
            await self._prepared.until_dropped()
            reported = await self._run_and_report(task, run)
        finally:
            if run.is_assigned:
                self._events.put_nowait(TaskEnded(reported, run.duration_s))

    async def _run_and_report(self, task: AssignedTask, run: TaskRun) -> bool:
        """Run a task; return whether the farm knows its result, or will."""
        try:
            with self.giving_way.watch(run):
                reported = await run.run()
        except Exception:  # the next task may succeed
            log.exception("task %s failed with an internal error", task.uuid)
            return False
        if run.lacks_device:  # the farm may not know yet what this machine has
            self._events.put_nowait(ProgramsChanged())
        return reported

    def _close_idle(self) -> None:
        """Free the memory that no running task needs."""
        self._prepared.drop()
        _cancel(self._spare_task)
        self._tasks.create_task(self._slot.resident_blender.close())
        self._tasks.create_task(self._beside.close_idle())

    async def _send_request(self, instruction: Request | Wait) -> None:
        request = instruction
        if isinstance(request, Wait):
            # Spread the requests of all workers over time.
            await asyncio.sleep(request.seconds * random.uniform(0.9, 1.1))  # noqa: S311 - no secret
            request = request.then
        if isinstance(request, (SignOn, FlushOutbox, ReportState, SignOff)):
            await self._beside.finish()  # the farm would take these tasks from the worker
        try:
            event = await self._perform_request(request)
        except FarmSaid as error:
            log.warning("%s: %d, %s", type(request).__name__, error.answered, error)
            event = Failed(request, error.answered)
        except FarmError as error:
            is_silent = isinstance(error, FarmUnreachable)  # its advice is to start this very node
            why = "the farm does not answer yet" if is_silent else error
            log.info("%s: %s", type(request).__name__, why)
            event = Failed(request, None)
        self._events.put_nowait(event)

    async def _perform_request(self, request: Request) -> Event:
        match request:
            case Register():
                await self._registration.register()
                return Registered()
            case SignOn():
                wanted = await self._registration.sign_on(self._programs)
                await self.giving_way.introduce()
                self.has_signed_on = True
                return SignedOn(wanted)
            case FlushOutbox(limit_s):
                with suppress(TimeoutError):
                    async with asyncio.timeout(limit_s):
                        await self._outbox.flush()
                return OutboxFlushed()
            case ReportState(state):
                return await self._report_state(state)
            case AskForTask():
                return await self._ask_for_task()
            case AskForNextTask(after):
                return await self._ask_for_next_task(after)
            case AskForState():
                return _as_event(await self._farm.state(wait_s=_LONG_POLL_S))
            case AskMayRun(task):
                answer, held = await self._farm.may_i_run(task, wait_s=_LONG_POLL_S)
                return MayRun(task, keep=answer.may_keep_running, held=held)
            case SignOff(limit_s):
                await self._farm.sign_off(limit_s=limit_s)
                return SignedOff()
            case _:
                assert_never(request)

    async def _report_state(self, state: State) -> Event:
        if state is not State.AWAKE:  # people may need the memory
            await self._slot.resident_blender.close()
        await self._farm.state_changed(state)
        return StateReported()

    async def _ask_for_task(self) -> Event:
        running = self._beside.running
        try:
            async with asyncio.timeout(None) as self._long_poll:
                answer = await self._farm.schedule_task(wait_s=_LONG_POLL_S, running=running)
        except TimeoutError:  # by `add_programs`; the sign-on returns a task that was on its way
            return NothingNew(held=True)
        finally:
            self._long_poll = None
        if isinstance(answer, AssignedTask) and answer.uuid in running:
            return NothingNew(held=False)  # an older manager gives the same task again
        return _as_event(answer)

    async def _ask_for_next_task(self, after: str) -> Event:
        task = await self._farm.next_task(after, self._frames_at_once.batch)
        return NothingReserved(after) if task is None else NextTaskReserved(after, task)


def _as_event(answer: AssignedTask | StateWanted | NothingToDo) -> Event:
    match answer:
        case AssignedTask():
            return TaskAssigned(answer)
        case StateWanted(status_requested=status):
            return StateRequested(status)
        case NothingToDo(held=held):
            return NothingNew(held)


def _cancel(task: asyncio.Task[Any] | None) -> None:
    if task is not None:
        task.cancel()
