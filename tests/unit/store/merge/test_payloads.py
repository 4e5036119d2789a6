"""Sending rows from one branch of history to another."""

from collections.abc import Iterator

import msgspec
import pytest

from flamenco_p2p.common.errors import InternalError
from flamenco_p2p.farm import job_decisions as jd
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.store.fields import layout
from flamenco_p2p.store.payloads import (
    COMPLETED_JOBS,
    clamp_timestamps,
    latest_hlc,
    pack,
    unpack,
)
from flamenco_p2p.store.schema import Jobs
from tests.unit.store.branches import Branch
from tests.unit.store.in_memory_farm import BEGINNING_MS, FarmOnPaper, packed


@pytest.fixture
def branch(farm: FarmOnPaper) -> Iterator[Branch]:
    """A branch of an empty farm."""
    branch = Branch(farm, 1)
    yield branch
    branch.close()


def tables(payloads: list[bytes]) -> list[str]:
    """Return the tables of the rows that were sent, in order; one entry per run of rows."""
    found: list[str] = []
    for payload in payloads:
        found += [table for table, _ in unpack(payload) if table not in found[-1:]]
    return found


def rows_of(payloads: list[bytes], table: str) -> list[tuple[object, ...]]:
    """Return all rows of a table that were sent."""
    return [row for p in payloads for name, rows in unpack(p) if name == table for row in rows]


def test_rows_are_sent_after_those_that_they_depend_on(branch: Branch) -> None:
    worker = branch.worker()
    branch.render(branch.job([(), (1,)]), 1, worker=worker)
    assert tables(branch.payloads(0, 10)) == [
        "workers", "jobs", "task_commands", "tasks", "dependencies", "attempts", COMPLETED_JOBS,
    ]  # fmt: skip


def test_only_changes_since_the_fork_are_sent(farm: FarmOnPaper) -> None:
    old = farm.job([(), ()])
    branch = Branch(farm, 1)
    worker = branch.worker()
    branch.render(old, 2, worker=worker)
    payloads = branch.payloads(branch.known)
    assert [row[:2] for row in rows_of(payloads, "tasks")] == [(old, 2)]
    assert rows_of(payloads, "task_commands") == rows_of(payloads, COMPLETED_JOBS) == []
    branch.close()


def test_a_job_that_was_completed_since_the_fork_is_sent_as_a_whole(farm: FarmOnPaper) -> None:
    job = farm.begun_job()
    farm.decide(jd.AddTasks(job=job, slice=1, payload=packed([1], {})))
    branch = Branch(farm, 1)
    branch.decide(jd.AddTasks(job=job, slice=2, payload=packed([2], {2: [1]})))
    branch.decide(jd.CompleteJob(job=job, task_count=2))
    payloads = branch.payloads(branch.known)
    assert [row[1] for row in rows_of(payloads, "tasks")] == [1, 2]
    complete = [*layout(Jobs).sent].index("complete")
    assert [row[complete] for row in rows_of(payloads, "jobs")] == [0]
    assert rows_of(payloads, COMPLETED_JOBS) == [(job, 2)]
    branch.close()


def test_an_incomplete_job_is_not_sent(branch: Branch) -> None:
    job = branch.begun_job()
    branch.decide(jd.AddTasks(job=job, slice=1, payload=packed([1, 2], {2: [1]})))
    assert branch.payloads(0) == []


def test_no_payload_exceeds_the_limit_unless_a_single_row_does(branch: Branch) -> None:
    branch.job([()] * 50)
    branch.job([()], settings=b"x" * 3000)
    for size in (100, 1000):
        payloads = branch.payloads(0, size)
        for payload in payloads:
            sections = unpack(payload)
            assert len(payload) <= size + 50 or [len(rows) for _, rows in sections] == [1]
        assert rows_of(payloads, "tasks") == rows_of(branch.payloads(0), "tasks")


def test_times_of_a_clock_that_runs_ahead_are_limited_for_everybody_alike(branch: Branch) -> None:
    branch.job([()])
    (payload, whole) = branch.payloads(0)
    late = latest_hlc(payload)
    assert late == (BEGINNING_MS + len(branch.log)) << 16
    assert clamp_timestamps(payload, late) == payload
    clamped = clamp_timestamps(payload, late - (2 << 16))
    assert latest_hlc(clamped) == late - (2 << 16)
    assert clamp_timestamps(clamped, late) == clamped
    assert clamp_timestamps(whole, 0) == whole
    assert latest_hlc(whole) == 0


def test_limiting_times_keeps_the_order_of_peoples_requests(farm: FarmOnPaper) -> None:
    given_up, requeued = farm.job(), farm.job(((), ()))
    anna, bert = Branch(farm, 1), Branch(farm, 2)
    late = (BEGINNING_MS + len(farm.log) + 5) << 16
    anna._ticks += 10_000
    for job in (given_up, requeued):
        anna.decide(jd.FailJob(job=job, epoch=1, activity="hopeless"))
    anna.requeue_job(requeued)
    anna.decide(jd.CancelTasks(job=requeued, tasks=(1,), activity="not this one"))
    bert.take([clamp_timestamps(payload, late) for payload in anna.payloads(anna.known)])
    assert bert.job_status(given_up) == "failed"
    assert bert.job_status(requeued) == "queued"
    assert bert.statuses(requeued) == anna.statuses(requeued) == ["canceled", "queued"]
    for branch in (anna, bert):
        branch.close()


@pytest.mark.parametrize(
    "payload",
    [
        b"",
        b"\xff" + pack([])[1:],
        pack([])[:1] + msgspec.msgpack.encode({"tasks": 1}),
        pack([("scenes", [])]),
        pack([("removed_jobs", [(JobId(b"job"),)])]),
    ],
)
def test_damaged_rows_are_refused_with_a_message(payload: bytes) -> None:
    with pytest.raises(InternalError, match="damaged"):
        unpack(payload)
