"""Keep a further Blender on a machine from delaying a job while it starts.

Such a Blender is *cold* until it has shown a frame. Its start cannot be foreseen, as it may have to
compile shaders. So it gets only one task, and loses that if a warm Blender has nothing left to do.
"""

from typing import Final

from flamenco_p2p.rules.plan.pace import NOTICEABLE_S
from flamenco_p2p.rules.plan.runs import BlenderId, Runs

_STARTS_AHEAD: Final = 2
"""A Blender only starts if the job lasts for so many starts, as these take cores from the rest."""


def is_start_worthwhile(runs: Runs, first: BlenderId, waiting: int) -> bool:
    """Return whether `waiting` tasks are enough for a further Blender beside a worker's `first`."""
    run = runs.by_blender.get(first)
    if run is None or (pace := runs.pace_of(run)) is None:
        return True
    warm = sum(one.is_present and one.finished > 0 for one in runs.by_blender.values())
    start_s = pace.opening_s + pace.starting_s
    return waiting * pace.task_s / max(1, warm) >= _STARTS_AHEAD * start_s


def should_take_over(runs: Runs, warm: BlenderId, cold: BlenderId, task: int, now_s: float) -> bool:
    """Return whether an idle Blender would finish the task of a cold one noticeably sooner."""
    own, other = runs.by_blender.get(warm), runs.by_blender.get(cold)
    if own is None or other is None or (pace := runs.pace_of(own)) is None:
        return False
    return pace.seconds_to(task, own.last) + pace.task_s + NOTICEABLE_S <= other.delay_s(now_s)
