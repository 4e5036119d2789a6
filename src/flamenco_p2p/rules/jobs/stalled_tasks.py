"""Decide when a task has timed out or stalled, and when people should look at it before.

Steps, log lines and the samples of a slow frame are signs of life; a program that hangs gives none.
The run time limit ignores them. The usual time per step is measured in the same job. Until enough
tasks are finished there, and in the first ten minutes, no task counts as stalled.
"""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median
from typing import Final

from flamenco_p2p.rules.durations import describe_duration
from flamenco_p2p.rules.jobs.estimates import TaskDuration

MIN_FINISHED_TASKS: Final = 3
MINUTE_MS: Final = 60_000
MIN_SUSPICIOUS_MS: Final = 2 * MINUTE_MS
MIN_STALLED_MS: Final = 10 * MINUTE_MS
SILENT_FACTOR: Final = 3
SLOW_FACTOR: Final = 5


def silence_timeout(*, silent_ms: int, limit_ms: int) -> str:
    """Return why a silent attempt has timed out, or "". `limit_ms` 0: it never does."""
    if limit_ms == 0 or silent_ms < limit_ms:
        return ""
    return f"It was silent for {describe_duration(limit_ms)}"


def run_time_limit(*, ran_ms: int, limit_ms: int) -> str:
    """Return why an attempt has run for too long, or "". `limit_ms` 0: there is no limit."""
    if limit_ms == 0 or ran_ms < limit_ms:
        return ""
    ran, limit = describe_duration(ran_ms), describe_duration(limit_ms)
    return f"It ran for {ran}, longer than the limit of {limit}"


def usual_step_ms(finished_tasks: Sequence[TaskDuration]) -> int:
    """Return how long a step usually takes, in milliseconds; 0: too few tasks are finished."""
    if len(finished_tasks) < MIN_FINISHED_TASKS:
        return 0
    return max(
        1, round(1000 * median(each.seconds / max(1, each.steps) for each in finished_tasks))
    )


def suspicious_reason(*, silent_ms: int, ran_ms: int, steps_done: int, usual_ms: int) -> str:
    """Return why people should look at an attempt, or "". `usual_ms`: see `usual_step_ms`."""
    if silent_ms >= max(MIN_SUSPICIOUS_MS, SILENT_FACTOR * usual_ms) and (
        usual_ms or silent_ms >= MIN_STALLED_MS
    ):
        return f"It has been silent for {describe_duration(silent_ms - silent_ms % MINUTE_MS)}"
    if usual_ms and ran_ms >= max(MIN_SUSPICIOUS_MS, SLOW_FACTOR * usual_ms * (steps_done + 1)):
        return f"It takes much longer than the usual {describe_duration(usual_ms)}"
    return ""


def stalled_reason(
    *,
    silent_ms: int,
    steps_done: int,
    steps_total: int,
    finished_tasks: Sequence[TaskDuration],
    factor: int,
) -> str:
    """Return why an attempt counts as stalled, or "". `factor` 0: it never does.

    `silent_ms`: since its start or its last sign of life. `finished_tasks`: of the same type in the
    same job.
    """
    if factor == 0 or silent_ms < MIN_STALLED_MS or len(finished_tasks) < MIN_FINISHED_TASKS:
        return ""
    usual_ms = usual_step_ms(finished_tasks)
    if silent_ms < factor * usual_ms:
        return ""
    return (
        f"It stalled: no progress for {describe_duration(silent_ms)}, after {steps_done} of"
        f" {steps_total} steps; a step usually takes {describe_duration(usual_ms)}"
    )
