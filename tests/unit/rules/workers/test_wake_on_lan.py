"""Which sleeping machines are woken, and when."""

import pytest
from msgspec import structs

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.statuses import WorkerStatus as W
from flamenco_p2p.farm.workers import StatusRequest, Worker
from flamenco_p2p.rules.workers.sleep import (
    FORGET_AFTER_S,
    INTERVAL_S,
    MAX_CALLS,
    PATIENCE_S,
    ReadyWork,
    WakeCalls,
    may_be_woken,
    workers_to_wake,
)

ANNA, BERT, CARL = (WorkerId(letter * 16) for letter in (b"a", b"b", b"c"))
WORKER = Worker(
    id=ANNA, name="anna", secret_digest=b"", platform="linux", address="", software="",
    task_types=("blender",), status=W.AWAKE, requested=None, can_restart=False, updated_ms=0,
)  # fmt: skip


def test_one_machine_wakes_for_each_waiting_task() -> None:
    asleep = {ANNA, BERT, CARL}
    everyone = frozenset(asleep)
    assert workers_to_wake([], asleep) == frozenset()
    assert len(workers_to_wake([ReadyWork(2, everyone)], asleep)) == 2
    assert workers_to_wake([ReadyWork(50, everyone)], {BERT}) == {BERT}


def test_a_machine_wakes_only_for_tasks_that_it_can_do() -> None:
    work = [ReadyWork(9, frozenset({BERT})), ReadyWork(1, frozenset({BERT, CARL}))]
    assert workers_to_wake(work, {ANNA, BERT, CARL}) == {BERT, CARL}


def test_a_machine_is_called_three_times_and_then_left_alone_for_an_hour() -> None:
    calls, sent_s = WakeCalls(needed_s=100.0), []
    for now_s in range(100, 400):
        if calls.is_due(now_s):
            sent_s.append(now_s)
            calls = structs.replace(calls, sent=calls.sent + 1, sent_s=float(now_s))
    first_s = 100 + PATIENCE_S
    assert sent_s == [first_s + call * INTERVAL_S for call in range(MAX_CALLS)]
    assert not calls.have_failed(sent_s[-1] + 1)
    assert calls.have_failed(400)
    assert not calls.have_expired(400)
    assert calls.have_expired(sent_s[-1] + FORGET_AFTER_S + 1)


@pytest.mark.parametrize(
    ("status", "requested", "scheduled", "was_asleep", "expected"),
    [
        (W.AWAKE, None, W.AWAKE, False, True),
        (W.ERROR, None, W.AWAKE, False, True),
        (W.ERROR, W.AWAKE, W.AWAKE, False, True),
        (W.OFFLINE, None, W.AWAKE, False, False),  # shut down, or stopped by its user
        (W.ASLEEP, None, W.AWAKE, False, False),  # put to sleep by people
        (W.ERROR, None, W.AWAKE, True, False),
        (W.AWAKE, W.ASLEEP, W.AWAKE, False, False),
        (W.ERROR, W.OFFLINE, W.AWAKE, False, False),
        (W.ERROR, None, W.ASLEEP, False, False),  # its schedule goes first
    ],
)
def test_people_and_schedules_decide_whether_a_machine_may_be_woken(
    status: W, requested: W | None, scheduled: W, was_asleep: bool, expected: bool
) -> None:
    request = None if requested is None else StatusRequest(status=requested)
    worker = structs.replace(WORKER, status=status, requested=request)
    assert may_be_woken(worker, scheduled, was_asleep=was_asleep) is expected
