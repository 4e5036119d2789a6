"""The worker's decisions: events in, instructions out."""

import pytest

from flamenco_p2p.client.answers import AssignedTask, NothingToDo, StateWanted
from flamenco_p2p.worker.state_machine import (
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
    NothingReserved,
    OutboxFlushed,
    PrepareTask,
    ProgramsChanged,
    ProgramsEnded,
    Register,
    Registered,
    ReportState,
    RunTask,
    SignedOff,
    SignedOn,
    SignOff,
    SignOn,
    Started,
    State,
    StateReported,
    StopMayRunPolling,
    StopRequested,
    TaskEnded,
    Wait,
    WorkerStateMachine,
)

TASK = AssignedTask("task-1", "job-1", "render-1")
NEXT = AssignedTask("task-2", "job-1", "render-2")
WATCH = Wait(0.25, AskMayRun("task-1"))


def after(*events: Event) -> WorkerStateMachine:
    machine = WorkerStateMachine()
    for event in events:
        machine.handle(event)
    return machine


def awake(*events: Event) -> WorkerStateMachine:
    return after(Started(known=True), SignedOn("awake"), OutboxFlushed(), StateReported(), *events)


def asleep(*events: Event) -> WorkerStateMachine:
    return after(Started(known=True), SignedOn("asleep"), OutboxFlushed(), StateReported(), *events)


def test_a_worker_without_credentials_registers_first() -> None:
    machine = WorkerStateMachine()
    assert machine.handle(Started(known=False)) == [Register()]
    assert machine.handle(Registered()) == [SignOn()]


def test_a_known_worker_delivers_old_reports_before_it_asks_for_a_task() -> None:
    machine = WorkerStateMachine()
    assert machine.handle(Started(known=True)) == [SignOn()]
    assert machine.handle(SignedOn("awake")) == [FlushOutbox(10.0)]
    assert machine.handle(OutboxFlushed()) == [ReportState(State.AWAKE)]
    assert machine.handle(StateReported()) == [AskForTask()]


def test_a_failed_sign_on_is_repeated_after_growing_pauses() -> None:
    machine = after(Started(known=True))
    pauses = []
    for _ in range(7):
        (wait,) = machine.handle(Failed(SignOn(), None))
        assert isinstance(wait, Wait)
        assert wait.then == SignOn()
        pauses.append(wait.seconds)
    assert pauses == [0.2, 0.4, 0.8, 1.6, 3.2, 5.0, 5.0]


@pytest.mark.parametrize("status", [400, 500, 503])
def test_an_error_of_the_farm_does_not_make_the_worker_register_again(status: int) -> None:
    machine = after(Started(known=True))
    assert machine.handle(Failed(SignOn(), status)) == [Wait(0.2, SignOn())]


def test_after_refused_credentials_the_worker_registers_again_with_growing_pauses() -> None:
    machine = after(Started(known=True))
    assert machine.handle(Failed(SignOn(), 403)) == [Register()]
    assert machine.handle(Registered()) == [SignOn()]
    assert machine.handle(Failed(SignOn(), 403)) == [Wait(2.0, Register())]
    assert machine.handle(Registered()) == [SignOn()]
    assert machine.handle(Failed(SignOn(), 403)) == [Wait(4.0, Register())]


def test_a_worker_that_the_farm_does_not_know_signs_on_again() -> None:
    machine = awake()
    assert machine.handle(Failed(AskForTask(), 403)) == [Wait(0.5, SignOn())]


def test_after_a_delayed_answer_without_a_task_the_worker_asks_again_at_once() -> None:
    assert awake().handle(NothingToDo(held=True)) == [AskForTask()]


def test_after_an_immediate_answer_without_a_task_the_worker_waits() -> None:
    assert awake().handle(NothingToDo(held=False)) == [Wait(5.0, AskForTask())]


def test_while_a_task_runs_the_worker_asks_whether_it_may_continue() -> None:
    assert awake().handle(TASK) == [RunTask(TASK), WATCH]


@pytest.mark.parametrize("last", [NothingToDo(held=True), TaskEnded(reported=True)])
def test_a_worker_tells_about_its_programs_between_two_tasks_and_stays_awake(last: Event) -> None:
    machine = awake(TASK) if isinstance(last, TaskEnded) else awake()
    assert machine.handle(ProgramsChanged()) == []
    assert machine.handle(last)[-1] == SignOn()
    machine.handle(SignedOn("asleep"))  # by its schedule, but a person has woken it up
    assert machine.handle(OutboxFlushed()) == [ReportState(State.AWAKE)]
    assert machine.handle(StateReported()) == [AskForTask()]


def test_a_worker_that_has_returned_a_task_tells_about_its_programs_before_the_next() -> None:
    machine = awake(TASK, ProgramsChanged())
    assert machine.handle(TaskEnded(reported=False))[-1] == Wait(0.5, SignOn())


def test_a_sleeping_worker_tells_about_its_programs_when_it_wakes_up() -> None:
    machine = asleep(ProgramsChanged())
    assert machine.handle(NothingToDo(held=True)) == [AskForState()]
    assert machine.handle(StateWanted("awake")) == [ReportState(State.AWAKE)]
    assert machine.handle(StateReported()) == [SignOn()]


def test_after_a_task_the_worker_asks_for_the_next_one_at_once() -> None:
    machine = awake(TASK)
    assert machine.handle(TaskEnded(reported=True)) == [StopMayRunPolling(), AskForTask()]


def test_the_next_task_begins_while_the_results_of_this_one_are_saved() -> None:
    machine = awake(TASK)
    assert machine.handle(ProgramsEnded("task-1")) == [AskForNextTask("task-1")]
    assert machine.handle(NextTaskReserved("task-1", NEXT)) == [PrepareTask(NEXT)]


def test_after_a_short_task_the_next_one_is_reserved_early_and_once() -> None:
    machine = awake(TASK, TaskEnded(reported=True, duration_s=0.5))
    assert machine.handle(TASK) == [RunTask(TASK), WATCH, AskForNextTask("task-1")]
    assert machine.handle(NextTaskReserved("task-1", NEXT)) == [PrepareTask(NEXT)]
    assert machine.handle(ProgramsEnded("task-1")) == []


def test_a_slow_answer_about_the_next_task_is_not_asked_for_again() -> None:
    machine = awake(TASK, TaskEnded(reported=True, duration_s=0.5))
    machine.handle(TASK)
    assert machine.handle(ProgramsEnded("task-1")) == []
    assert machine.handle(NextTaskReserved("task-1", NEXT)) == [PrepareTask(NEXT)]


def test_a_task_that_appears_while_another_one_runs_is_prepared_after_its_programs() -> None:
    machine = awake(TASK, TaskEnded(reported=True, duration_s=0.5))
    machine.handle(TASK)
    machine.handle(NothingReserved("task-1"))
    assert machine.handle(ProgramsEnded("task-1")) == [AskForNextTask("task-1")]


def test_a_reservation_that_lapses_just_as_the_programs_end_is_asked_for_once_more() -> None:
    machine = awake(TASK, TaskEnded(reported=True, duration_s=0.5))
    for event in (TASK, NextTaskReserved("task-1", NEXT), ProgramsEnded("task-1")):
        machine.handle(event)
    assert machine.handle(NothingReserved("task-1")) == [AskForNextTask("task-1")]
    assert machine.handle(NothingReserved("task-1")) == []


def test_a_late_or_empty_answer_about_the_next_task_changes_nothing() -> None:
    machine = awake(TASK)
    assert machine.handle(NothingReserved("task-1")) == []
    assert machine.handle(Failed(AskForNextTask("task-1"), None)) == []
    machine.handle(TaskEnded(reported=True))
    assert machine.handle(NextTaskReserved("task-1", NEXT)) == []


def test_a_worker_that_is_told_to_stop_prepares_nothing() -> None:
    machine = awake(TASK, StopRequested())
    assert machine.handle(ProgramsEnded("task-1")) == []


def test_after_an_unreported_task_the_worker_waits_before_it_asks_again() -> None:
    machine = awake(TASK)
    assert machine.handle(TaskEnded(reported=False)) == [
        StopMayRunPolling(),
        Wait(0.5, AskForTask()),
    ]
    machine.handle(TASK)
    assert machine.handle(TaskEnded(reported=False)) == [
        StopMayRunPolling(),
        Wait(1.0, AskForTask()),
    ]
    machine.handle(TASK)
    assert machine.handle(TaskEnded(reported=True)) == [StopMayRunPolling(), AskForTask()]
    assert machine.handle(Failed(AskForTask(), 500)) == [Wait(0.5, AskForTask())]


def test_an_unreachable_farm_is_asked_after_growing_pauses() -> None:
    machine = awake()
    waits = [machine.handle(Failed(AskForTask(), None)) for _ in range(6)]
    assert waits == [[Wait(s, AskForTask())] for s in (0.5, 1.0, 2.0, 4.0, 8.0, 10.0)]


def test_a_worker_reports_its_status_again_if_the_farm_has_a_wrong_one() -> None:
    machine = awake()
    assert machine.handle(Failed(AskForTask(), 409)) == [Wait(0.5, ReportState(State.AWAKE))]


def test_a_task_continues_while_the_farm_allows_it() -> None:
    machine = awake(TASK)
    ask = AskMayRun("task-1")
    assert machine.handle(MayRun("task-1", keep=True, held=True)) == [ask]
    assert machine.handle(MayRun("task-1", keep=True, held=False)) == [Wait(3.0, ask)]


def test_a_task_continues_when_the_farm_does_not_answer() -> None:
    machine = awake(TASK)
    ask = AskMayRun("task-1")
    answers = [machine.handle(Failed(ask, status)) for status in (None, 500, 403, 404, None, None)]
    assert answers == [[Wait(s, ask)] for s in (0.5, 1.0, 2.0, 4.0, 8.0, 10.0)]


def test_a_task_is_cancelled_when_the_farm_forbids_it() -> None:
    machine = awake(TASK)
    assert machine.handle(MayRun("task-1", keep=False, held=True)) == [CancelTask()]
    assert machine.handle(TaskEnded(reported=False)) == [
        StopMayRunPolling(),
        Wait(0.5, AskForTask()),
    ]


def test_the_final_report_is_sent_even_if_the_task_may_not_continue() -> None:
    machine = awake(TASK, MayRun("task-1", keep=True, held=True))
    assert machine.handle(CommandsEnded()) == [StopMayRunPolling()]
    assert machine.handle(MayRun("task-1", keep=False, held=True)) == []
    assert machine.handle(TaskEnded(reported=True)) == [StopMayRunPolling(), AskForTask()]


def test_the_next_task_can_be_cancelled_again() -> None:
    machine = awake(TASK, CommandsEnded(), TaskEnded(reported=True), TASK)
    assert machine.handle(MayRun("task-1", keep=False, held=True)) == [CancelTask()]


def test_an_answer_about_an_earlier_task_is_ignored() -> None:
    machine = awake(TASK)
    assert machine.handle(MayRun("task-0", keep=False, held=True)) == []
    machine.handle(TaskEnded(reported=True))
    assert machine.handle(MayRun("task-1", keep=False, held=True)) == []


def test_a_worker_told_to_sleep_reports_it_and_asks_for_a_new_status() -> None:
    machine = awake()
    assert machine.handle(StateWanted("asleep")) == [ReportState(State.ASLEEP)]
    assert machine.handle(StateReported()) == [AskForState()]
    assert machine.handle(NothingToDo(held=True)) == [AskForState()]
    assert machine.handle(NothingToDo(held=False)) == [Wait(3.0, AskForState())]
    assert machine.handle(StateWanted("awake")) == [ReportState(State.AWAKE)]
    assert machine.handle(StateReported()) == [AskForTask()]


@pytest.mark.parametrize("word", ["testing", "error", "starting", "dancing"])
def test_an_unknown_status_makes_the_worker_sleep(word: str) -> None:
    assert awake().handle(StateWanted(word)) == [ReportState(State.ASLEEP)]


def test_a_worker_does_not_repeatedly_report_that_it_sleeps_instead() -> None:
    machine = asleep()
    assert machine.handle(StateWanted("testing")) == [Wait(0.5, AskForState())]
    assert machine.handle(StateWanted("testing")) == [Wait(1.0, AskForState())]


def test_a_worker_reports_its_status_again_if_the_farm_requests_it_again() -> None:
    machine = awake()
    assert machine.handle(StateWanted("awake")) == [Wait(0.5, ReportState(State.AWAKE))]
    assert machine.handle(StateReported()) == [AskForTask()]


def test_a_failed_status_report_is_repeated_but_a_refused_one_is_not() -> None:
    machine = after(Started(known=True), SignedOn("awake"), OutboxFlushed())
    report = ReportState(State.AWAKE)
    assert machine.handle(Failed(report, None)) == [Wait(0.5, report)]
    assert machine.handle(Failed(report, 500)) == [Wait(1.0, AskForTask())]


@pytest.mark.parametrize("word", [State.OFFLINE, State.RESTART])
def test_a_worker_told_to_leave_delivers_its_reports_and_signs_off(word: State) -> None:
    machine = awake()
    assert machine.handle(StateWanted(word)) == [FlushOutbox(5.0)]
    assert machine.handle(OutboxFlushed()) == [SignOff(3.0)]
    assert machine.handle(SignedOff()) == [Leave(word)]


def test_a_worker_leaves_even_if_its_sign_off_fails() -> None:
    machine = asleep()
    assert machine.handle(StopRequested()) == [FlushOutbox(5.0)]
    assert machine.handle(OutboxFlushed()) == [SignOff(3.0)]
    assert machine.handle(Failed(SignOff(3.0), None)) == [Leave(State.OFFLINE)]


def test_a_worker_that_must_stop_cancels_its_task_first() -> None:
    machine = awake(TASK)
    assert machine.handle(StopRequested()) == [CancelTask()]
    assert machine.handle(MayRun("task-1", keep=True, held=True)) == [AskMayRun("task-1")]
    assert machine.handle(TaskEnded(reported=False)) == [StopMayRunPolling(), FlushOutbox(5.0)]


def test_a_worker_that_leaves_for_an_update_finishes_its_task_and_prepares_no_other() -> None:
    machine = awake(TASK)
    assert machine.handle(FinishRequested()) == []
    assert machine.handle(ProgramsEnded("task-1")) == []
    assert machine.handle(TaskEnded(reported=True)) == [StopMayRunPolling(), FlushOutbox(5.0)]
    assert machine.handle(OutboxFlushed()) == [SignOff(3.0)]


def test_a_second_stop_cancels_the_task_again() -> None:
    machine = awake(TASK, StopRequested())
    assert machine.handle(StopRequested()) == [CancelTask()]


def test_a_leaving_worker_ignores_a_new_task() -> None:
    machine = awake(StopRequested())
    assert machine.handle(TASK) == []
    assert machine.handle(StateWanted("asleep")) == []
    assert machine.handle(StopRequested()) == []


def test_a_worker_that_is_stopped_before_it_has_registered_does_not_sign_off() -> None:
    machine = after(Started(known=False))
    assert machine.handle(StopRequested()) == [FlushOutbox(5.0)]
    assert machine.handle(Failed(Register(), None)) == []
    assert machine.handle(OutboxFlushed()) == [Leave(State.OFFLINE)]


def test_a_worker_whose_registration_arrives_while_it_stops_signs_off() -> None:
    machine = after(Started(known=False), StopRequested(), Registered())
    assert machine.handle(OutboxFlushed()) == [SignOff(3.0)]
    assert machine.handle(Failed(SignOff(3.0), 403)) == [Leave(State.OFFLINE)]


def once(*events: Event) -> WorkerStateMachine:
    machine = WorkerStateMachine(once=True)
    for event in (Started(known=True), *events):
        machine.handle(event)
    return machine


def test_a_worker_for_one_task_leaves_after_it() -> None:
    for reported in (True, False):
        machine = once(SignedOn("awake"), OutboxFlushed(), StateReported(), TASK)
        assert machine.handle(TaskEnded(reported)) == [StopMayRunPolling(), FlushOutbox(5.0)]
        assert machine.handle(OutboxFlushed()) == [SignOff(3.0)]


def test_a_worker_for_one_task_leaves_if_there_is_none() -> None:
    machine = once(SignedOn("awake"), OutboxFlushed(), StateReported())
    assert machine.handle(NothingToDo(held=True)) == [FlushOutbox(5.0)]


def test_a_worker_for_one_task_leaves_instead_of_sleeping() -> None:
    machine = once(SignedOn("asleep"))
    assert machine.handle(OutboxFlushed()) == [FlushOutbox(5.0)]
    assert machine.handle(OutboxFlushed()) == [SignOff(3.0)]
    machine = once(SignedOn("awake"), OutboxFlushed(), StateReported())
    assert machine.handle(StateWanted("asleep")) == [FlushOutbox(5.0)]


def test_a_worker_for_one_task_waits_for_the_farm() -> None:
    machine = once()
    assert machine.handle(Failed(SignOn(), None)) == [Wait(0.2, SignOn())]


def test_only_an_awake_worker_without_a_task_waits_for_one() -> None:
    assert awake().waits_for_task
    assert awake(TASK, TaskEnded(reported=True, duration_s=1.0)).waits_for_task
    for busy in (awake(TASK), asleep(), awake(StopRequested()), after()):
        assert not busy.waits_for_task
