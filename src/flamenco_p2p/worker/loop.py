"""Carry out the instructions of the worker's state machine, and feed it with events.

The debug log numbers the events. Each line has an event, the number of the one that led to it, and
its instructions. So a chain of causes can be followed back, although requests and tasks overlap.
"""

import asyncio
import logging
import random
import secrets
from collections.abc import Sequence
from contextlib import suppress
from contextvars import ContextVar
from pathlib import Path
from typing import Final, assert_never

import msgspec
from msgspec import UNSET, structs

from flamenco_p2p import clock
from flamenco_p2p.client.answers import AssignedTask, NothingToDo, StateWanted
from flamenco_p2p.client.errors import FarmSaid, FarmUnreachable
from flamenco_p2p.client.worker_client import WorkerClient
from flamenco_p2p.common.errors import FarmError
from flamenco_p2p.config import os_name
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system import resources
from flamenco_p2p.system.disk import read_json, write_atomically
from flamenco_p2p.wire.blender_versions import InstalledBlender
from flamenco_p2p.worker import state_machine as sm
from flamenco_p2p.worker.options import WorkerOptions
from flamenco_p2p.worker.programs import Programs, format_version
from flamenco_p2p.worker.state_machine import Event, State, WorkerStateMachine
from flamenco_p2p.worker.tasks.task_runner import TaskRunner

log = logging.getLogger(__name__)

_REGISTER_IF_REFUSED: Final = (sm.SignOn, sm.AskForTask, sm.AskForState, sm.ReportState)
_ENDS_RESERVATION: Final = (NothingToDo, StateWanted, sm.StopRequested, sm.FinishRequested)
_ENDS_TASKS_BESIDE: Final = (sm.SignOn, sm.FlushOutbox, sm.ReportState, sm.SignOff)

_CAUSE: Final = ContextVar("cause", default=0)
"""The number of the event whose instruction has started this asyncio task, or 0."""

_LONG_POLL_S: Final = 30
_CREDENTIALS_FILE: Final = "credentials.json"


class WorkerLoop:
    """One worker, from its start to its sign-off."""

    def __init__(self, options: WorkerOptions) -> None:
        self._farm = WorkerClient(options.client_url)
        self._runner = TaskRunner(self._farm, options, self._post)
        self.giving_way, self.outbox = self._runner.giving_way, self._runner.outbox
        self.early_blender = self._runner.slot.resident_blender.early
        self.requests = FarmRequests(self._farm, options, self._runner)
        self._machine = WorkerStateMachine(once=options.once)
        self._events: asyncio.Queue[tuple[Event, int]] = asyncio.Queue()
        # At most one request of each kind is open; the keys are "main" and "may-i-run".
        self._pending: dict[str, asyncio.Task[None]] = {}
        self._ended = asyncio.Event()

    async def stop(self) -> None:
        """Stop, and wait until `run` has ended: up to 8 seconds if the farm does not answer."""
        self._post(sm.StopRequested())
        await self._ended.wait()

    async def finish(self) -> None:
        """Let the worker leave after its present tasks, and wait for that."""
        self._post(sm.FinishRequested())
        await self._ended.wait()

    @property
    def programs(self) -> Programs:
        """The programs for the next task."""
        return self._runner.programs

    def update_programs(self, programs: Programs) -> None:
        """Use these programs from the next task on. An idle worker tells the farm now."""
        self._runner.programs = programs
        self._post(sm.ProgramsChanged())
        self.requests.end_long_poll()  # Waiting jobs may need the new programs or their cards.

    def rename(self, name: str) -> None:
        """Tell the farm a new name at the next sign-on, which an idle worker does now."""
        if name != self.requests.name:
            self.requests.name = name
            self.update_programs(self.programs)

    async def start_blender_early(self, argv: Sequence[str], *, is_own: bool) -> None:
        """Start a Blender without a file for the next task, unless the worker is busy."""
        if not is_own and self.giving_way.has_to_wait(is_own=False):
            return
        self.early_blender.want_spare(argv)
        if self._machine.waits_for_task:
            await self.early_blender.start(argv, is_awaited=is_own)

    async def run(self) -> State:
        """Run tasks until the worker leaves, and return why: `OFFLINE` or `RESTART`.

        If cancelled, the worker ends its programs and does not sign off.
        """
        try:
            is_registered = await self.requests.use_saved_credentials()
            async with self._farm, self._runner.running() as self._tasks:
                self._post(sm.Started(known=is_registered))
                return await self._handle_events()
        finally:
            _CAUSE.set(0)  # The caller may run another worker, whose events are numbered anew.
            self._ended.set()

    def _post(self, event: Event) -> None:
        self._events.put_nowait((event, _CAUSE.get()))

    async def _handle_events(self) -> State:
        number = 0
        while True:
            event, cause = await self._events.get()
            _CAUSE.set(number := number + 1)
            if isinstance(event, _ENDS_RESERVATION):
                self._runner.drop_reserved()
            if isinstance(event, sm.StopRequested):
                self._runner.further.cancel()
            instructions = self._machine.handle(event)
            log.debug("event %d (from %d) %s -> %s", number, cause, event, instructions)
            for instruction in instructions:
                if isinstance(instruction, sm.Leave):
                    return instruction.why
                self._execute(instruction)
            if not self._machine.waits_for_task:
                self._runner.cancel_spare_blender()
            elif isinstance(event, sm.TaskEnded):
                self._runner.start_spare_blender()

    def _execute(self, instruction: sm.Action) -> None:
        match instruction:
            case sm.RunTask(task):
                self._runner.run(task)
            case sm.PrepareTask(task):
                self._runner.prepare(task)
            case sm.CancelTask():
                self._runner.cancel()
            case sm.AskForNextTask():
                self._tasks.create_task(self._send(instruction))
            case sm.StopMayRunPolling():
                self._replace("may-i-run", None)
            case sm.AskMayRun() | sm.Wait(then=sm.AskMayRun()):
                self._replace("may-i-run", instruction)
            case _:
                self._replace("main", instruction)

    def _replace(self, kind: str, request: sm.Request | sm.Wait | None) -> None:
        if kind in self._pending:
            self._pending.pop(kind).cancel()
        if request is not None:
            self._pending[kind] = self._tasks.create_task(self._send(request))

    async def _send(self, request: sm.Request | sm.Wait) -> None:
        self._post(await self.requests.send(request))


class FarmRequests:
    """Sends the state machine's requests to the farm, and turns the answers into events."""

    def __init__(self, farm: WorkerClient, options: WorkerOptions, runner: TaskRunner) -> None:
        self._farm, self._options, self._runner = farm, options, runner
        self.name = options.name
        self.task_types = options.task_types
        self.has_signed_on = self._has_just_registered = False
        self._long_poll: asyncio.Timeout | None = None
        # This keeps the secret and the idempotency key of a registration until it is answered.
        self._pending: tuple[str, str] | None = None

    def end_long_poll(self) -> None:
        """Stop waiting for a task, as if the farm had answered that there is none."""
        if self._long_poll is not None and not self._long_poll.expired():
            self._long_poll.reschedule(0)

    async def send(self, request: sm.Request | sm.Wait) -> Event:
        if isinstance(request, sm.Wait):
            # Spread the requests of all workers over time.
            await asyncio.sleep(request.seconds * random.uniform(0.9, 1.1))  # noqa: S311 - no secret
            request = request.then
        if isinstance(request, _ENDS_TASKS_BESIDE):
            # The farm would take back the tasks in the further slots on this request; finish them.
            await self._runner.further.finish()
        # Tasks that were reserved and then given up report first, or the farm would hand out their
        # finished frames again.
        if not isinstance(request, sm.AskMayRun):
            await self._runner.until_dropped()
        try:
            return await self._perform(request)
        except FarmSaid as error:
            is_unknown = isinstance(request, _REGISTER_IF_REFUSED) and error.answered == 403
            # A worker that was removed from the farm is refused once, which needs no warning.
            if is_unknown and not self._has_just_registered:
                log.info("the farm does not know this worker, so it registers again")
            else:
                log.warning("%s: %d, %s", type(request).__name__, error.answered, error)
            return sm.Failed(request, error.answered)
        except FarmError as error:
            # The text of `FarmUnreachable` advises starting a node, but this node is running.
            is_silent = isinstance(error, FarmUnreachable)
            why = "the farm does not answer yet" if is_silent else error
            log.info("%s: %s", type(request).__name__, why)
            return sm.Failed(request, None)

    async def _perform(self, request: sm.Request) -> Event:
        match request:
            case sm.Register():
                await self._register()
                self._has_just_registered = True
                return sm.Registered()
            case sm.SignOn():
                wanted = await self._sign_on(programs := self._runner.programs)
                await self._runner.giving_way.introduce()
                self.has_signed_on, self._has_just_registered = True, False
                return sm.SignedOn(wanted, is_outdated=programs is not self._runner.programs)
            case sm.FlushOutbox(limit_s):
                with suppress(TimeoutError):
                    async with asyncio.timeout(limit_s):
                        await self._runner.outbox.flush()
                return sm.OutboxFlushed()
            case sm.ReportState(state):
                return await self._report_state(state)
            case sm.AskForTask():
                return await self._ask_for_task()
            case sm.AskForNextTask(after):
                return await self._ask_for_next_task(after)
            case sm.AskForState():
                return await self._farm.state(wait_s=_LONG_POLL_S)
            case sm.AskMayRun(task):
                answer, held = await self._runner.ask_may_run(task, _LONG_POLL_S)
                return sm.MayRun(task, keep=answer.may_keep_running, held=held)
            case sm.SignOff(limit_s):
                await self._farm.sign_off(limit_s=limit_s)
                return sm.SignedOff()
            case _:
                assert_never(request)

    async def _report_state(self, state: State) -> Event:
        if state is not State.AWAKE:  # People may need Blender's memory while the worker sleeps.
            await self._runner.slot.resident_blender.close()
        await self._farm.state_changed(state)
        return sm.StateReported()

    async def _ask_for_task(self) -> Event:
        running = await self._runner.further.task_ids()
        try:
            async with asyncio.timeout(None) as self._long_poll:
                answer = await self._farm.schedule_task(wait_s=_LONG_POLL_S, running=running)
        except TimeoutError:
            # `end_long_poll` has ended the wait. If a task was on its way here, the next sign-on
            # gives it back to the farm.
            return NothingToDo(held=True)
        finally:
            self._long_poll = None
        match answer:
            # The farm hands out a running task again, so that it is taken from a cold Blender.
            case AssignedTask(uuid=task) if task in running:
                is_free = await self._runner.further.give_up(task)
                return answer if is_free else NothingToDo(held=True)
            case _:
                return answer

    async def _ask_for_next_task(self, after: str) -> Event:
        batch, is_early = self._runner.frames_at_once.batch, self._runner.is_rendering
        task = await self._farm.next_task(after, batch, is_early=is_early)
        return sm.NothingReserved(after) if task is None else sm.NextTaskReserved(after, task)

    async def use_saved_credentials(self) -> bool:
        credentials = await asyncio.to_thread(load_credentials, self._options.folder)
        if credentials is not None:
            self._farm.speak_for(credentials.worker, credentials.secret)
        return credentials is not None

    async def _register(self) -> None:
        # A retry uses the same secret and key, so that the farm never registers this worker twice.
        if self._pending is None:
            self._pending = secrets.token_hex(32), format_id(clock.fresh_request_id())
        secret, key = self._pending
        answer = await self._farm.register(
            name=self.name,
            platform=os_name(),
            secret=secret,
            task_types=self.task_types,
            idempotency_key=key,
        )
        self._pending = None
        credentials = Credentials(answer.uuid, secret)
        try:
            await asyncio.to_thread(save_credentials, self._options.folder, credentials)
        except OSError as error:
            log.error(
                "the credentials cannot be saved; the next start registers this worker again: %s",
                error,
            )
        self._farm.speak_for(answer.uuid, secret)

    async def _sign_on(self, programs: Programs) -> str:
        """Sign on; return the status that the farm wants the worker to have."""
        memory_mib = resources.MEMORY_BYTES >> 20
        answer = await self._farm.sign_on(
            name=self.name,
            software=self._options.software,
            is_temporary=self._options.is_temporary,
            task_types=self.task_types,
            can_restart=self._options.can_restart,
            blenders=[
                InstalledBlender(
                    version=format_version(one.version),
                    kind=one.kind,
                    devices=UNSET
                    if one.devices is None
                    else structs.replace(one.devices, memory_mib=memory_mib),
                )
                for one in programs.blenders
            ],
            node=None if self._options.node_id is None else format_id(self._options.node_id),
            can_fetch=self._options.file_provider is not None,
        )
        return answer.status_requested


class Credentials(msgspec.Struct, frozen=True):
    worker: str
    secret: str


def load_credentials(folder: Path) -> Credentials | None:
    return read_json(folder / _CREDENTIALS_FILE, Credentials, warns=True)


def save_credentials(folder: Path, credentials: Credentials) -> None:
    write_atomically(folder / _CREDENTIALS_FILE, msgspec.json.encode(credentials), private=True)
