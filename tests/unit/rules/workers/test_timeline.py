"""Workers' attempts are summarized in few periods."""

import pytest

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.rules.workers.timeline import (
    MIN_VISIBLE_SLOTS,
    AttemptGroup,
    build_timeline,
    relative_speeds,
)

ANNA, BERT, CARL, DORA = (WorkerId(name) for name in (b"anna", b"bert", b"carl", b"dora"))
JOB, OTHER = JobId(b"job"), JobId(b"other")
PART = 1000


def tried(
    worker: WorkerId, start: int, end: int, job: JobId = JOB, *, failed: bool = False, task: int = 1
) -> AttemptGroup:
    """Return a single attempt."""
    usual = None if failed else float(end - start)
    done = int(not failed)
    return AttemptGroup(worker, job, start, end, failed, task, 1, end - start, done, usual)


def test_consecutive_tasks_are_one_period() -> None:
    attempts = [tried(ANNA, 5050, 6000), tried(ANNA, 4000, 5000), tried(ANNA, 8000, 8100, task=2),
            tried(BERT, 5000, 5500)]  # fmt: skip
    periods, _ = build_timeline(attempts, PART)
    assert [(one.worker, one.start_ms, one.end_ms) for one in periods] == [
        (ANNA, 4000, 6000),
        (ANNA, 8000, 8100),
        (BERT, 5000, 5500),
    ]


def test_other_jobs_and_failures_are_separate_periods() -> None:
    attempts = [tried(ANNA, 0, 1000), tried(ANNA, 1000, 2000, failed=True),
            tried(ANNA, 2000, 3000, OTHER, failed=True)]  # fmt: skip
    periods, totals = build_timeline(attempts, PART)
    assert [(one.job, one.failed) for one in periods] == [(JOB, False), (JOB, True), (OTHER, True)]
    assert [(one.seconds, one.attempts, one.failed) for one in totals] == [(2, 2, 1), (1, 1, 1)]


def test_frames_at_the_same_time_count_once_in_the_totals() -> None:
    attempts = [tried(ANNA, 0, 9000), tried(ANNA, 2000, 3000), tried(ANNA, 5000, 10_000),
            tried(ANNA, 20_000, 21_000), tried(BERT, 0, 9000)._replace(worked_ms=4000)]  # fmt: skip
    _, totals = build_timeline(attempts, PART)
    assert [one.seconds for one in totals] == [11, 4]


def test_long_tasks_are_separate_periods() -> None:
    wide = MIN_VISIBLE_SLOTS * PART
    attempts = [tried(ANNA, 0, wide, task=7), tried(ANNA, wide, 2 * wide, task=8),
            tried(BERT, 0, 900, task=1), tried(BERT, 900, 1800, task=2)]  # fmt: skip
    periods, _ = build_timeline(attempts, PART)
    assert [one.task for one in periods] == [7, 8, 0]


def test_a_worker_that_needs_half_the_time_is_twice_as_fast() -> None:
    attempts = [
        *(tried(ANNA, at, at + 1000) for at in range(0, 5000, 1000)),
        *(tried(BERT, at, at + 2000) for at in range(0, 6000, 2000)),
        *(tried(CARL, at, at + 4000) for at in range(10, 12_000, 4000)),
        tried(CARL, 0, 10, failed=True),  # failed attempts do not count
        tried(DORA, 0, 10),  # a single task is not enough
    ]
    assert relative_speeds(attempts) == pytest.approx({ANNA: 2, BERT: 1, CARL: 0.5})


def test_a_worker_is_faster_by_the_frames_that_it_renders_at_once() -> None:
    attempts = [
        *(tried(ANNA, at, at + 1000) for at in (0, 0, 1000, 1000)),
        *(tried(BERT, at, at + 1000) for at in (0, 1000, 2000)),
    ]
    speeds = relative_speeds(attempts)
    assert speeds[ANNA] / speeds[BERT] == pytest.approx(2)


def test_two_workers_are_not_both_faster_than_their_average() -> None:
    attempts = [
        tried(worker, at, at + took_ms)._replace(job=job)
        for job, times in ((JOB, (1000, 4000)), (OTHER, (4000, 1000)))
        for worker, took_ms in zip((ANNA, BERT), times, strict=True)
        for at in range(0, 12_000, took_ms)
    ]
    assert relative_speeds(attempts) == pytest.approx({ANNA: 1, BERT: 1})
