"""Work out how many more machines the queue could use, why, and for how long."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from flamenco_p2p.farm.text import count_noun
from flamenco_p2p.rules.durations import describe_duration
from flamenco_p2p.rules.queue.forecast import Remaining

UNMEASURED_TASK_S: Final = 10.0
"""What a task takes at least while none of its job has finished."""


class Waiting(NamedTuple):
    """A job of which `ready` tasks wait, and on which `machines` work."""

    job: Remaining
    ready: int
    machines: int


class Demand(NamedTuple):
    """`machines` more would be busy for `duration_s`. `reason`: in sentences, also for none."""

    machines: int
    reason: str
    duration_s: int = 0


def demand_of(
    waiting: Sequence[Waiting],
    *,
    working: int,
    finish_within_s: float,
    room: int,
    limits: Mapping[str, int],
) -> Demand:
    """Return the fewest machines that finish the waiting jobs in time, but at most `room`.

    `working`: the machines that work on these jobs, or will next. `limits`: what jobs share.
    """
    if not waiting:
        return Demand(0, "No task waits that a temporary machine could take.")
    free, useful, needed, work_s = dict(limits), 0, 0.0, 0.0
    for job, ready, machines in waiting:
        most = min(
            ready + machines,
            job.entry.max_machines or ready + machines,
            *(free.get(name, 0) for name in job.entry.limits),
        )
        for name in job.entry.limits:
            free[name] = free.get(name, 0) - most
        seconds = _work_s(job)
        useful, work_s = useful + most, work_s + seconds
        needed += min(most, seconds / finish_within_s) if finish_within_s else most
    more = max(0, min(math.ceil(needed) - working, room))
    tasks = sum(one.ready for one in waiting)
    reason = f"{count_noun(tasks, 'task')} {'waits' if tasks == 1 else 'wait'}"
    if not working:
        reason += ", and no machine works on them."
    else:
        about = "about" if all(one.job.pace is not None for one in waiting) else "at least"
        time = rough_duration(work_s / max(1, min(working, useful)))
        reason += f"; {count_noun(working, 'machine')} would need {about} {time}."
    if math.ceil(needed) <= working:
        reason += (
            " That is enough for provider.finish_within."
            if math.ceil(needed) < useful
            else " The waiting jobs can use no more machines."
        )
    return Demand(more, reason, round(work_s / (working + more)) if more else 0)


def _work_s(job: Remaining) -> float:
    """Return the machine time that is left. Without a measure, only what is certain counts."""
    if job.pace is None:
        task_s = max([UNMEASURED_TASK_S, *job.running_s])
        return task_s * job.tasks
    total_s = job.pace.usual * job.steps
    task_s = total_s / max(1, job.tasks)
    return max(0.0, total_s - sum(min(task_s, ran_s) for ran_s in job.running_s))


def rough_duration(seconds: float) -> str:
    """Return a duration in words; from a minute on, to the minute."""
    return describe_duration(
        round(seconds / 60) * 60_000 if seconds >= 60 else round(seconds) * 1000 or 1000
    )
