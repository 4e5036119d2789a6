"""One rule repairs the attempts on which the farm and a worker disagree."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec import structs

from flamenco_p2p.common.notices import Notice, causes
from flamenco_p2p.farm.ids import TaskKey
from flamenco_p2p.farm.job_decisions import AssignTask, HandBackTasks, ProlongAttempt
from flamenco_p2p.farm.jobs import Attempt, Task
from flamenco_p2p.farm.statuses import JobStatus, TaskState, TaskStatus
from flamenco_p2p.rules.jobs.lost_attempts import (
    STRAY_WAIT_MS,
    Case,
    Missed,
    Running,
    Second,
    Stray,
    repairs,
)
from tests.unit.rules.jobs.test_scheduling import job

ANNA, BERT, OWN, NEW = b"anna", b"bert", b"own", b"new"
TASK = Task(
    key=TaskKey(job().id, 1), name="", type="", priority=50, status=TaskStatus.QUEUED,
    state=TaskState.WAITING, epoch=1, steps_total=1, steps_done=0, activity="", created_ms=0,
    updated_ms=0,
)  # fmt: skip


def attempt(cause=None, id_=OWN, worker=ANNA):
    """`cause`: None while it is open."""
    return Attempt(
        id=id_, epoch=1, worker=worker, started_ms=1000, outcome="", message="",
        ended_ms=None if cause is None else 9000, cause=Notice(cause or ""),
    )  # fmt: skip


STRAY = Case(ANNA, OWN, TASK, job(), [attempt()], is_taken=False, leases=[], is_on_node=True)
LEASED = STRAY._replace(is_taken=True, leases=[OWN])
GIVEN_UP = STRAY._replace(attempts=[attempt(causes.STOPPED_REPORTING)])
FIRST_IS_LOST = STRAY._replace(attempt=NEW, attempts=[attempt("", worker=BERT)])

LOST_ANSWER = Missed(has_restarted=False, is_next=True, steps_done=0, steps_total=1, heard_ms=0)
RESTART, SECOND = LOST_ANSWER._replace(has_restarted=True), Second(1, 5000, has_files=False)

DONE = {"task": structs.replace(TASK, state=TaskState.DONE)}
REQUEUED = {"task": structs.replace(TASK, epoch=2)}
PAUSED, CANCELED = {"job": job(status=JobStatus.PAUSED)}, {"job": job(status=JobStatus.CANCELED)}


def name_of(decision):
    match decision:
        case AssignTask():
            return "resume" if decision.resumes else "take over" if decision.started_ms else "again"
        case HandBackTasks():
            return "hand back" if decision.notice else "close"
        case ProlongAttempt():
            return "prolong"


@pytest.mark.parametrize(
    ("case", "changes", "sign", "expected"),
    [
        (LEASED, {}, LOST_ANSWER, "again"),
        (LEASED, {}, LOST_ANSWER._replace(is_next=False), ""),
        (LEASED, {}, RESTART, "hand back"),
        (LEASED, {"attempts": [attempt(causes.RESTARTED, b"old"), attempt()]}, RESTART, "again"),
        (LEASED, {"is_on_node": False}, RESTART, "again"),
        (LEASED, {}, RESTART._replace(steps_total=5), "again"),
        (LEASED, {}, RESTART._replace(is_next=False, steps_total=5), "hand back"),
        (LEASED, {}, RESTART._replace(is_next=False, steps_total=5, steps_done=1), ""),
        (GIVEN_UP, {}, RESTART, ""),
        (GIVEN_UP, {}, Running(), "resume"),
        (GIVEN_UP, {"attempt": None}, Running(), "resume"),
        (GIVEN_UP, PAUSED, Running(), "resume"),
        (GIVEN_UP, {}, Running(1000), "resume, prolong"),
        (GIVEN_UP, {"is_taken": True}, Running(1000), "prolong"),
        (GIVEN_UP, DONE, Running(1000), "prolong"),
        (GIVEN_UP, DONE, Running(60_000), ""),
        (GIVEN_UP, REQUEUED, Running(), ""),
        (GIVEN_UP, {"is_on_node": False}, Running(), ""),
        (GIVEN_UP, {"attempts": [*GIVEN_UP.attempts, attempt("", NEW)]}, Running(), ""),
        (GIVEN_UP, {"attempts": [attempt(causes.MOVED_ON_REQUEST)]}, Running(1000), ""),
        (GIVEN_UP, {"worker": BERT}, Running(1000), ""),
        (STRAY, {}, Running(1000), "resume"),
        (STRAY, {}, Stray(0), ""),
        (STRAY, {}, Stray(STRAY_WAIT_MS), "close"),
        (STRAY, DONE, Stray(0), "close"),
        (STRAY, CANCELED, Stray(0), "close"),
        (STRAY, {"is_on_node": False}, Stray(0), "close"),
        (LEASED, {}, Stray(STRAY_WAIT_MS), ""),
        (FIRST_IS_LOST, {}, SECOND, "take over"),
        (FIRST_IS_LOST, {}, SECOND._replace(has_files=True), ""),
        (FIRST_IS_LOST, {"is_taken": True}, SECOND, ""),
        (FIRST_IS_LOST, REQUEUED, SECOND, ""),
        (FIRST_IS_LOST, PAUSED, SECOND, ""),
    ],
)
def test_a_lost_attempt_gets_its_repair(case, changes, sign, expected):
    assert ", ".join(map(name_of, repairs(case._replace(**changes), sign))) == expected


@st.composite
def cases(draw):
    """Return a case in which the worker's attempt is stored."""
    endings = st.sampled_from([None, "", causes.STOPPED_REPORTING, causes.RESTARTED])
    others = [
        attempt(draw(endings), b"%d" % n, draw(st.sampled_from([ANNA, BERT]))) for n in (1, 2)
    ]
    own = attempt(draw(endings))
    leases = draw(st.sets(st.sampled_from([b"beside"] if own.ended_ms else [b"beside", OWN])))
    return STRAY._replace(
        attempts=draw(st.permutations([own, *others[: draw(st.integers(0, 2))]])),
        leases=leases, is_on_node=draw(st.booleans()),
        is_taken=OWN in leases or draw(st.booleans()),
        **draw(st.sampled_from([{}, {}, {}, DONE, REQUEUED, PAUSED, CANCELED])),
    )  # fmt: skip


times = st.integers(0, 2 * STRAY_WAIT_MS)
signs = st.one_of(
    st.builds(Missed, st.booleans(), st.booleans(), st.integers(0, 1), st.integers(1, 2), times),
    st.builds(Running, st.none() | times),
    st.builds(Stray, times),
    st.builds(Second, st.integers(1, 2), times, st.booleans()),
)


@given(cases(), signs)
def test_a_repair_takes_no_work_from_anybody(case, sign):
    for decision in repairs(case, sign):
        if isinstance(decision, AssignTask) and decision.attempt not in case.leases:
            assert not case.is_taken
            assert (case.task.state, case.task.epoch) == (TaskState.WAITING, 1)
            assert decision.at_once == len(case.leases) + 1
        if isinstance(decision, HandBackTasks):
            assert isinstance(sign, Missed | Stray)
            if decision.attempt in case.leases:
                assert (sign.has_restarted, sign.steps_done) == (True, 0)


@given(cases())
def test_no_attempt_stays_open_without_a_lease(case):
    case = case._replace(leases=[])
    (decision,) = repairs(case, Stray(STRAY_WAIT_MS))
    assert name_of(decision) == "close"


@given(cases())
def test_a_stray_attempt_waits_exactly_if_its_worker_could_resume_it(case):
    case = case._replace(leases=[])
    assert bool([*repairs(case, Stray(0))]) != bool([*repairs(case, Running())])
