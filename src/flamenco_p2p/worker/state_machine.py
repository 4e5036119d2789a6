"""All decisions of the worker: an event goes in, instructions come out.

The worker sends one request at a time (sign on, get a task, ...) and, while a task runs, also asks
repeatedly whether the task may continue.
"""

import math
from enum import StrEnum
from typing import Final

from msgspec import Struct

from flamenco_p2p.client.answers import AssignedTask, NothingToDo, StateWanted

# The worker first asks after this long whether a task may continue; many tasks have ended by then.
FIRST_MAY_RUN_AFTER_S: Final = 0.25
SHORT_TASK_S: Final = 3.0
"""After a task shorter than this, the worker reserves its next task early.

With longer tasks, an early reservation would keep that task from other workers for too long.
"""

MAY_RUN_INTERVAL_S: Final = 3.0  # This only applies if the farm does not answer by long polling.
TASK_POLL_INTERVAL_S: Final = 5.0
STATE_POLL_INTERVAL_S: Final = 3.0
FLUSH_AT_START_S: Final = 10.0
FLUSH_AT_END_S: Final = 5.0
SIGN_OFF_LIMIT_S: Final = 3.0


class WorkerStateMachine:
    def __init__(self, *, once: bool = False) -> None:
        """With `once`, the worker leaves after one task, if there is none, or if told to sleep."""
        self._once = once
        self._state = State.STARTING
        self._is_registered = True
        self._wanted = ""  # This is the status that the farm wanted at sign-on.
        self._running: AssignedTask | None = None
        self._reporting = False
        self._tasks_are_short = False
        self._next_task_requested = False  # This stays True once the next task is reserved.
        # True from the end of the present task's programs until the next task is requested.
        self._next_task_is_due = False
        self._leaving: State | None = None  # If set, the worker leaves after its present task.
        self._state_reported = False
        self._programs_changed = False  # True if the programs have changed since the last sign-on.
        self._request_failures = 0  # This counts the failures since the last successful request.
        self._watch_failures = 0
        self._refusals = 0  # This counts how often in a row the farm has refused the credentials.

    @property
    def waits_for_task(self) -> bool:
        """Whether the worker could begin a task at once."""
        is_ready = self._state is State.AWAKE and self._state_reported
        return is_ready and self._running is None and self._leaving is None

    def handle(self, event: Event) -> list[Instruction]:
        match event:
            case CommandsEnded():
                # Once the task's end is reported, the farm answers that it may not continue. That
                # answer must not cancel the task, so stop asking.
                self._reporting = True
                return [StopMayRunPolling()]
            case ProgramsEnded() | NextTaskReserved() | NothingReserved():
                return self._prepare_next(event)
            case Failed(question=AskForNextTask(after)):
                return self._prepare_next(NothingReserved(after))
            case TaskEnded(reported, duration_s):
                self._tasks_are_short = duration_s < SHORT_TASK_S
                self._next_task_requested = self._next_task_is_due = False
                return self._after_task(reported=reported)
            case StopRequested() | FinishRequested():
                return self._stop(at_once=isinstance(event, StopRequested))
            case ProgramsChanged():
                # The farm learns of the new programs at the next sign-on, between two tasks.
                self._programs_changed = True
                return []
            case MayRun() | Failed(question=AskMayRun()):
                return self._handle_may_run(event)
            case _:
                pass
        if self._leaving is not None:
            return self._handle_while_leaving(event, self._leaving)
        if isinstance(event, Failed):
            return self._handle_failure(event.question, event.status)
        return self._handle_answer(event)

    def _handle_answer(self, event: Event) -> list[Instruction]:
        match event:
            case Started(known):
                self._is_registered = known
                return [SignOn() if known else Register()]
            case Registered():
                self._is_registered = True
                return [SignOn()]
            case SignedOn(wanted, is_outdated):
                # A worker that signs on again only to report changed programs stays awake, even if
                # its sleep schedule says otherwise.
                stays_awake = self._programs_changed and self._state is State.AWAKE
                self._wanted = State.AWAKE if stays_awake else wanted
                self._programs_changed = is_outdated
                self._state = State.STARTING
                self._refusals = 0
                return [FlushOutbox(FLUSH_AT_START_S)]
            case OutboxFlushed():
                return self._enter_state(self._wanted)
            case StateWanted(wanted):
                return self._enter_state(wanted)
            case StateReported():
                self._state_reported = True
                return [self._next_poll()]
            case NothingToDo(held):
                if self._once:
                    return self._leave(State.OFFLINE)
                self._request_failures = 0
                ask = self._next_poll()
                pause_s = (
                    TASK_POLL_INTERVAL_S if self._state is State.AWAKE else STATE_POLL_INTERVAL_S
                )
                return [ask if held else Wait(pause_s, ask)]
            case AssignedTask() as task:
                self._running = task
                self._watch_failures = 0
                self._next_task_requested = self._tasks_are_short
                ask_next = [AskForNextTask(task.uuid)] if self._tasks_are_short else []
                return [RunTask(task), Wait(FIRST_MAY_RUN_AFTER_S, AskMayRun(task.uuid)), *ask_next]
            case _:
                return []

    def _enter_state(self, wanted: str) -> list[Instruction]:
        """Take the requested status; sleep if the status is unknown."""
        if wanted in (State.OFFLINE, State.RESTART):
            return self._leave(State(wanted))
        state = State.AWAKE if wanted == State.AWAKE else State.ASLEEP
        if self._once and state is State.ASLEEP:
            return self._leave(State.OFFLINE)
        if state is self._state and self._state_reported:
            # The farm has lost the report, or wants a status that this worker does not have.
            again = ReportState(state) if wanted == state else self._next_poll()
            return [self._retry(again)]
        self._state, self._state_reported = state, False
        return [ReportState(state)]

    def _next_poll(self) -> AskForTask | AskForState | SignOn:
        if self._state is not State.AWAKE:
            return AskForState()
        return SignOn() if self._programs_changed else AskForTask()

    def _handle_failure(self, request: Request, status: int | None) -> list[Instruction]:
        """Repeat a failed request after a growing pause, or send another one."""
        match request, status:
            case SignOn(), 403:
                self._refusals += 1
                if self._refusals == 1:
                    return [Register()]
                return [Wait(_backoff(self._refusals, 1.0, 60.0), Register())]
            case AskForTask() | AskForState() | ReportState(), 403:
                # The farm does not know this worker any longer, or it is another farm.
                return [self._retry(SignOn())]
            case AskForTask(), 409:
                return [self._retry(ReportState(self._state))]
            case ((Register() | SignOn()), _):
                return [self._retry(request, 0.2, 5.0)]
            case ReportState(), int():
                return [self._retry(self._next_poll())]
            case _:
                return [self._retry(request)]

    def _prepare_next(
        self, event: ProgramsEnded | NextTaskReserved | NothingReserved
    ) -> list[Instruction]:
        """Begin the next task while the results of this one are still being saved."""
        match event:
            case ProgramsEnded(task) if self._may_prepare_after(task):
                self._next_task_is_due = True
                return self._ask_for_due_task(task)
            case NextTaskReserved(after, task) if self._may_prepare_after(after):
                return [PrepareTask(task)]
            case NothingReserved(after) if self._may_prepare_after(after):
                self._next_task_requested = False
                return self._ask_for_due_task(after)
            case _:
                return []

    def _ask_for_due_task(self, after: str) -> list[Instruction]:
        """Ask for the next task once this task's programs have ended and no such request is open.

        If an earlier request finds no task only after the programs' end, it is repeated once.
        """
        if self._next_task_requested or not self._next_task_is_due:
            return []
        self._next_task_requested, self._next_task_is_due = True, False
        return [AskForNextTask(after)]

    def _may_prepare_after(self, task: str) -> bool:
        is_running = self._running is not None and self._running.uuid == task
        return is_running and self._leaving is None and not self._once

    def _retry(self, request: Request, first_s: float = 0.5, longest_s: float = 10.0) -> Wait:
        self._request_failures += 1
        return Wait(_backoff(self._request_failures, first_s, longest_s), request)

    def _handle_may_run(self, event: Event) -> list[Instruction]:
        """Cancel the task only if the farm says so; otherwise keep asking."""
        if self._running is None or self._reporting:
            return []
        ask = AskMayRun(self._running.uuid)
        match event:
            case MayRun(ask.task, keep=False):
                return [CancelTask()]
            case MayRun(ask.task, held=held):
                self._watch_failures = 0
                return [ask if held else Wait(MAY_RUN_INTERVAL_S, ask)]
            case Failed(question=question) if question == ask:
                self._watch_failures += 1
                return [Wait(_backoff(self._watch_failures, 0.5, 10.0), ask)]
            case _:
                return []  # The answer is about an earlier task.

    def _after_task(self, *, reported: bool) -> list[Instruction]:
        self._running, self._reporting = None, False
        if self._once and self._leaving is None:
            self._leaving = State.OFFLINE
        if self._leaving is not None:
            return [StopMayRunPolling(), FlushOutbox(FLUSH_AT_END_S)]
        if reported:
            self._request_failures = 0
            return [StopMayRunPolling(), self._next_poll()]
        # Pause first: the farm may assign the same task again, which would end in the same way.
        ask = SignOn() if self._programs_changed else AskForTask()
        return [StopMayRunPolling(), self._retry(ask)]

    def _stop(self, *, at_once: bool) -> list[Instruction]:
        first = self._leaving is None
        self._leaving = self._leaving or State.OFFLINE
        if self._running is not None:
            return [CancelTask()] if at_once else []
        return [FlushOutbox(FLUSH_AT_END_S)] if first else []

    def _leave(self, why: State) -> list[Instruction]:
        self._leaving = why
        return [FlushOutbox(FLUSH_AT_END_S)]

    def _handle_while_leaving(self, event: Event, why: State) -> list[Instruction]:
        match event:
            case Started() | Registered():
                self._is_registered = event != Started(known=False)
                return []
            case OutboxFlushed():  # The farm would refuse the sign-off of an unregistered worker.
                return [SignOff(SIGN_OFF_LIMIT_S) if self._is_registered else Leave(why)]
            case SignedOff() | Failed(question=SignOff()):
                return [Leave(why)]
            case _:
                return []


def _backoff(failures: int, first_s: float, longest_s: float) -> float:
    return min(first_s * 2.0 ** min(failures - 1, 10), longest_s)


class State(StrEnum):
    """The status of a worker. `OFFLINE` and `RESTART` are also its reasons to leave."""

    STARTING = "starting"
    AWAKE = "awake"
    ASLEEP = "asleep"
    OFFLINE = "offline"
    RESTART = "restart"


# The instructions follow. Any request may also be answered by the event `Failed`.


class Register(Struct, frozen=True):
    """Register at the farm. The answer is `Registered`."""


class SignOn(Struct, frozen=True):
    """Sign on at the farm. The answer is `SignedOn`."""


class FlushOutbox(Struct, frozen=True):
    """Deliver the reports that are still on disk, within a time. The answer is `OutboxFlushed`."""

    limit_s: float


class ReportState(Struct, frozen=True):
    """Report this worker's status. The answer is `StateReported`."""

    state: State


class AskForTask(Struct, frozen=True):
    """Ask for a task. The answer is `AssignedTask`, `NothingToDo` or `StateWanted`."""


class AskForState(Struct, frozen=True):
    """Ask whether the farm wants a new status. The answer is `StateWanted` or `NothingToDo`."""


class SignOff(Struct, frozen=True):
    """Sign off from the farm. The answer is `SignedOff`."""

    limit_s: float


class AskMayRun(Struct, frozen=True):
    """Ask whether the task may continue. The answer is `MayRun`."""

    task: str


class AskForNextTask(Struct, frozen=True):
    """Ask which task will follow `task`. The answer is `NextTaskReserved` or `NothingReserved`."""

    task: str


Request = (
    Register
    | SignOn
    | FlushOutbox
    | ReportState
    | AskForTask
    | AskForState
    | SignOff
    | AskMayRun
    | AskForNextTask
)


class Wait(Struct, frozen=True):
    """Wait for some seconds, then send a request."""

    seconds: float
    then: Request


class RunTask(Struct, frozen=True):
    """Run a task. `CommandsEnded` and `TaskEnded` follow; only the latter if it is cancelled."""

    task: AssignedTask


class PrepareTask(Struct, frozen=True):
    """Begin a task that will probably be this worker's, without reporting anything."""

    task: AssignedTask


class CancelTask(Struct, frozen=True):
    """End the running command at once. Only work that is finished is reported."""


class StopMayRunPolling(Struct, frozen=True):
    """Stop asking whether the task may continue."""


class Leave(Struct, frozen=True):
    """End the worker's loop. `why` is `OFFLINE` or `RESTART`."""

    why: State


Action = Request | Wait | RunTask | PrepareTask | CancelTask | StopMayRunPolling
Instruction = Action | Leave


# The events follow. Some answers of the farm, such as `AssignedTask`, serve as events unchanged.


class Started(Struct, frozen=True):
    """The worker has started. `known` says that it has saved credentials."""

    known: bool


class Registered(Struct, frozen=True):
    """The worker is registered."""


class SignedOn(Struct, frozen=True):
    """The worker has signed on, and the farm wants it to take the status `wanted`."""

    wanted: str
    is_outdated: bool = False  # True if the programs changed while the request was on its way.


class OutboxFlushed(Struct, frozen=True):
    """All reports are delivered, or the time for their delivery is over."""


class StateReported(Struct, frozen=True):
    """The farm knows this worker's status."""


class MayRun(Struct, frozen=True):
    """The farm's answer whether a task may continue. `held` says that it came by long polling."""

    task: str
    keep: bool
    held: bool


class ProgramsEnded(Struct, frozen=True):
    """The task's programs have ended, so this machine could render the next frame."""

    task: str


class NextTaskReserved(Struct, frozen=True):
    """`task` will probably follow the task `after`."""

    after: str
    task: AssignedTask


class NothingReserved(Struct, frozen=True):
    """No task is known to follow the task `after`."""

    after: str


class CommandsEnded(Struct, frozen=True):
    """The task's commands have ended; only its result remains to be reported."""


class TaskEnded(Struct, frozen=True):
    """The task has ended. `reported` says that the farm knows its result, or will."""

    reported: bool
    duration_s: float = math.inf


class SignedOff(Struct, frozen=True):
    """The worker has signed off."""


class Failed(Struct, frozen=True):
    """A request has failed. `status` is the HTTP status, or None if there was no answer."""

    question: Request
    status: int | None


class ProgramsChanged(Struct, frozen=True):
    """More is known about this machine's programs than the worker said when it signed on."""


class FinishRequested(Struct, frozen=True):
    """The node lets its worker leave after the present task."""


class StopRequested(Struct, frozen=True):
    """The node stops its worker."""


Event = (
    Started
    | Registered
    | SignedOn
    | OutboxFlushed
    | StateReported
    | AssignedTask
    | NothingToDo
    | StateWanted
    | MayRun
    | ProgramsEnded
    | NextTaskReserved
    | NothingReserved
    | CommandsEnded
    | TaskEnded
    | SignedOff
    | Failed
    | ProgramsChanged
    | FinishRequested
    | StopRequested
)
