"""Tasks time out after long silence or a long run time, and stall without progress."""

from collections.abc import Sequence

import pytest

from flamenco_p2p.common.notices import Notice, errors
from flamenco_p2p.rules.jobs.estimates import (
    TaskDuration,
    run_time_limit,
    silence_timeout,
    stalled_reason,
    suspicious_reason,
    usual_step_ms,
)

MINUTE_MS = 60_000
USUAL = (TaskDuration(60, 1), TaskDuration(60, 1), TaskDuration(60, 1))


def why(silent_ms: int, took: Sequence[TaskDuration] = USUAL, factor: int = 20) -> Notice | None:
    return stalled_reason(
        silent_ms=silent_ms, steps_done=3, steps_total=10, finished_tasks=took, factor=factor
    )


def test_a_limit_of_zero_disables_time_outs() -> None:
    assert run_time_limit(ran_ms=1 << 50, limit_ms=0) is None
    assert silence_timeout(silent_ms=1 << 50, limit_ms=0) is None


def test_the_reason_says_how_long_a_task_ran() -> None:
    assert run_time_limit(ran_ms=59_999, limit_ms=MINUTE_MS) is None
    assert run_time_limit(ran_ms=61_234, limit_ms=MINUTE_MS) == Notice(
        errors.TIME_LIMIT, {"ran": "1 minute 1 second", "limit": "1 minute"}
    )


def test_the_reason_says_how_long_a_task_was_silent() -> None:
    assert silence_timeout(silent_ms=29_999, limit_ms=30_000) is None
    assert silence_timeout(silent_ms=30_000, limit_ms=30_000) == Notice(
        errors.SILENT, {"time": "30 seconds"}
    )


def test_a_task_stalls_after_many_times_the_usual_step_time() -> None:
    assert why(20 * MINUTE_MS - 1) is None
    assert why(20 * MINUTE_MS) == Notice(
        errors.STALLED, {"time": "20 minutes", "done": 3, "total": 10, "usual": "1 minute"}
    )


def test_no_task_stalls_while_the_usual_time_is_unknown() -> None:
    assert why(1 << 50, USUAL[:2]) is None
    assert why(1 << 50, ()) is None


def test_no_task_stalls_in_the_first_ten_minutes() -> None:
    quick = (TaskDuration(0.1, 10), TaskDuration(0, 1), TaskDuration(0.2, 0))
    assert why(10 * MINUTE_MS - 1, quick) is None
    assert why(10 * MINUTE_MS, quick)


def test_a_single_slow_frame_does_not_change_the_usual_time() -> None:
    assert why(20 * MINUTE_MS, (*USUAL, TaskDuration(36_000, 1)))


def test_the_usual_time_is_measured_per_step() -> None:
    chunks = (TaskDuration(600, 10), TaskDuration(1200, 20), TaskDuration(60, 1))
    assert why(20 * MINUTE_MS, chunks)


@pytest.mark.parametrize("silent_ms", [20 * MINUTE_MS, 1 << 50])
def test_a_factor_of_zero_disables_the_check(silent_ms: int) -> None:
    assert why(silent_ms, factor=0) is None


@pytest.mark.parametrize(
    ("silent_min", "ran_min", "usual_min", "is_stuck"),
    [
        (2, 2, 1, False),
        (3, 3, 1, True),  # silent for three times the usual frame time
        (0, 9, 1, False),  # the second frame is running
        (0, 10, 1, True),
        (9, 9, 0, False),  # the usual time is unknown
        (10, 10, 0, True),
        (0, 999, 0, False),
    ],
)
def test_silent_and_slow_tasks_are_suspicious(
    silent_min: int, ran_min: int, usual_min: int, is_stuck: bool
) -> None:
    minutes = {"silent_ms": silent_min, "ran_ms": ran_min, "usual_ms": usual_min}
    why = suspicious_reason(
        steps_done=1, **{key: value * MINUTE_MS for key, value in minutes.items()}
    )
    assert bool(why) is is_stuck


def test_the_usual_time_needs_three_finished_tasks() -> None:
    assert usual_step_ms(USUAL[:2]) == 0
    assert usual_step_ms(USUAL) == MINUTE_MS
