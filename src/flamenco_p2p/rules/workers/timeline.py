"""Summarize each worker's recent work as few periods, totals and relative speeds.

`store/reads/history` groups attempts that began in the same slot of time, so that a week costs no
more than an hour.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from statistics import fmean, median
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import JobId, WorkerId
from flamenco_p2p.farm.job_reports import WorkPeriod, WorkTotal

TIMELINE_SLOTS: Final = 800
"""The timeline is divided into this many slots; gaps shorter than a slot are not shown."""

MIN_VISIBLE_SLOTS: Final = 8
"""A period of this many slots is wide enough to be shown, and clicked, separately."""

MIN_COMPARABLE_TASKS: Final = 3
"""A worker must finish this many tasks of a job to be compared: a single task may be unusual."""


class AttemptGroup(NamedTuple):
    """Attempts of a worker at a job that began in the same slot and had the same outcome."""

    worker: WorkerId
    job: JobId
    start_ms: int
    end_ms: int
    failed: bool
    task: int  # The task's number, or 0 if the group has several tasks.
    attempts: int
    worked_ms: int  # The total time of the attempts within the timeline.
    done: int  # How many of the attempts have completed their task.
    usual_ms: float | None  # The average duration of the completed attempts.


def build_timeline(
    attempts: Iterable[AttemptGroup], slot_ms: int
) -> tuple[list[WorkPeriod], list[WorkTotal]]:
    periods: list[WorkPeriod] = []
    totals: dict[tuple[WorkerId, JobId], WorkTotal] = {}
    # The values say for how many ms the worker has worked on the job, and until when.
    covered: dict[tuple[WorkerId, JobId], tuple[int, int]] = {}
    for one in sorted(attempts, key=lambda one: (one.worker, one.start_ms)):
        key = one.worker, one.job
        covered_ms, until_ms = covered.get(key, (0, 0))
        covered_ms += max(0, one.end_ms - max(one.start_ms, until_ms))
        covered[key] = covered_ms, max(until_ms, one.end_ms)
        before = totals.get(key, WorkTotal(*key, 0.0, 0, 0))
        totals[key] = WorkTotal(
            *key,
            # Frames that a machine renders at the same time count once.
            min(before.seconds + one.worked_ms / 1000, covered_ms / 1000),
            before.attempts + one.attempts,
            before.failed + one.failed * one.attempts,
        )
        period = WorkPeriod(
            one.worker, one.job, one.start_ms, one.end_ms, bool(one.failed), one.task
        )
        if periods and _can_join(periods[-1], period, slot_ms):
            task = period.task if period.task == periods[-1].task else 0
            end_ms = max(periods[-1].end_ms, period.end_ms)
            periods[-1] = periods[-1]._replace(end_ms=end_ms, task=task)
        else:
            periods.append(period)
    return periods, list(totals.values())


def _can_join(last: WorkPeriod, period: WorkPeriod, slot_ms: int) -> bool:
    if (last.worker, last.job, last.failed) != (period.worker, period.job, period.failed):
        return False
    visible_ms = MIN_VISIBLE_SLOTS * slot_ms
    both_visible = min(last.end_ms - last.start_ms, period.end_ms - period.start_ms) >= visible_ms
    return period.start_ms - last.end_ms <= slot_ms and not both_visible


def _at_once(attempts: Sequence[AttemptGroup]) -> dict[tuple[WorkerId, JobId], float]:
    """Return how many attempts a worker had at a time in a job, on average."""
    worked_ms = Counter[tuple[WorkerId, JobId]]()
    for one in attempts:
        worked_ms[one.worker, one.job] += one.worked_ms
    _, totals = build_timeline(attempts, 0)
    busy_ms = {(one.worker, one.job): 1000 * one.seconds for one in totals}
    return {key: ms / busy_ms[key] if busy_ms[key] else 1 for key, ms in worked_ms.items()}


def relative_speeds(attempts: Sequence[AttemptGroup]) -> dict[WorkerId, float]:
    """Return how fast each worker was compared with the median of all workers, in the same jobs.

    A worker is left out unless it has finished a few tasks of a job that other workers had, too.
    Ratios are averaged by their logarithms, with one weight for each job: otherwise each of two
    workers could be faster than the other.
    """
    durations: defaultdict[JobId, defaultdict[WorkerId, list[tuple[float, int]]]]
    durations = defaultdict(lambda: defaultdict(list))
    at_once = _at_once(attempts)
    for one in attempts:
        if one.usual_ms is not None:
            usual_ms = one.usual_ms / at_once[one.worker, one.job]
            durations[one.job][one.worker].append((max(1.0, usual_ms), one.done))
    # Each pair is the logarithm of a speed ratio, and its weight.
    speeds: defaultdict[WorkerId, list[tuple[float, int]]] = defaultdict(list)
    for workers in durations.values():
        done = {worker: sum(count for _, count in parts) for worker, parts in workers.items()}
        usual = {
            worker: math.log(median(usual_ms for usual_ms, _ in parts))
            for worker, parts in workers.items()
            if done[worker] >= MIN_COMPARABLE_TASKS
        }
        if len(usual) < 2:
            continue
        of_all = median(usual.values())
        for worker, own in usual.items():
            speeds[worker].append((of_all - own, min(done[one] for one in usual)))
    return {one: math.exp(fmean(*zip(*pairs, strict=True))) for one, pairs in speeds.items()}
