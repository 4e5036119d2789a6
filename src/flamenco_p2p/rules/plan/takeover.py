"""Let a Blender without work take the far end of another's run, if the job then ends sooner.

All such *helpers* are planned together. If each only halved a run, they would have to jump again.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from typing import Final, NamedTuple

from flamenco_p2p.rules.plan.pace import NOTICEABLE_S, UNKNOWN_PACE, Pace
from flamenco_p2p.rules.plan.runs import BlenderId, Choice, Reason, Run, Runs, Tasks

_HALVINGS: Final = 14  # of the search for the soonest end


class _Renderer(NamedTuple):
    blender: BlenderId
    pace: Pace
    last: int
    delay_s: float  # until it can begin another task


class _FarEnd(NamedTuple):
    """The part of a run to which its owner comes last."""

    tasks: Tasks
    owner: _Renderer
    reason: Reason

    def seconds_for(self, renderer: _Renderer, indexes: range) -> float:
        """Return when a Blender would end some of the tasks."""
        pace, count = renderer.pace, len(indexes)
        if renderer is self.owner and self.reason is not Reason.ROW:
            return renderer.delay_s + count * pace.reused_s
        first, last = (self.tasks.ordered[indexes[at]][1] for at in (0, -1))
        first_s = renderer.delay_s + pace.seconds_to(first, renderer.last) + pace.task_s
        if self.reason is Reason.HOLD:  # a helper renders the picture once more
            return first_s + (count - 1) * max(pace.reused_s, self.owner.pace.reused_s)
        left_out = max(0, last - first + 1 - count)
        return first_s + (count - 1) * pace.task_s + left_out * pace.left_out_s

    @property
    def alone_s(self) -> float:
        return self.seconds_for(self.owner, range(len(self.tasks)))

    def not_reached(self, seconds: float) -> range:
        """Return the indexes of the tasks that the owner does not end in a time."""

        def is_late(index: int) -> bool:
            return self.seconds_for(self.owner, range(index + 1)) > seconds

        indexes = range(len(self.tasks))
        return indexes[bisect_left(indexes, True, key=is_late) :]

    def last_within(self, seconds: float, helper: _Renderer, indexes: range) -> range:
        """Return the most of the last indexes that a helper can end in a time."""

        def fits(start: int) -> bool:
            return self.seconds_for(helper, range(start, indexes.stop)) <= seconds

        return indexes[bisect_left(indexes, True, key=fits) :]


def far_end_for(runs: Runs, blender: BlenderId, now_s: float) -> Choice | None:
    """Return the first of the tasks that a Blender should take over, if any."""
    own = runs.by_blender[blender]
    reports_soon = own.given and own.pace == UNKNOWN_PACE  # it may turn out far slower than others
    if reports_soon or not (runs.pace_of(own) and any(runs.by_blender.values())):
        return None
    ends, helpers = [], {}
    for other, run in runs.by_blender.items():
        if (pace := runs.pace_of(run)) and run.is_present:
            renderer = _Renderer(other, pace, run.last, run.delay_s(now_s))
            if other == blender or not run:
                helpers[other] = renderer
            elif end := _far_end(runs, run, renderer):
                ends.append(end)
    if not any(_can_shorten(helpers[blender], end) for end in ends):
        return None
    ends.sort(key=lambda end: end.tasks.ordered[0])
    # If the helpers are too few for all long runs, they begin with the longest.
    longest = max(ends, key=lambda end: end.alone_s)
    plan = _soonest_plan(ends, [*helpers.values()]) or _soonest_plan([longest], [*helpers.values()])
    choice = plan.get(blender)
    return None if choice is None or choice.task[1] in own.barred else choice


def _far_end(runs: Runs, run: Run, owner: _Renderer) -> _FarEnd | None:
    """Checks stay with their machine."""
    if run.row:
        before_s = len(run.reused) * owner.pace.reused_s + len(run.checks) * owner.pace.task_s
        return _FarEnd(run.row, owner._replace(delay_s=owner.delay_s + before_s), Reason.ROW)
    if run.reused:
        return _FarEnd(run.reused, owner, runs.reason_for(run.reused.ordered[-1]) or Reason.HOLD)
    return None


def _can_shorten(helper: _Renderer, end: _FarEnd) -> bool:
    only_last = range(len(end.tasks))[-1:]
    return end.seconds_for(helper, only_last) <= end.alone_s - NOTICEABLE_S


def _soonest_plan(ends: Sequence[_FarEnd], helpers: Sequence[_Renderer]) -> dict[BlenderId, Choice]:
    """Return what each helper takes that is needed, so that all end soonest."""
    too_short_s, enough_s = 0.0, max(end.alone_s for end in ends) - NOTICEABLE_S
    best = _plan_within(enough_s, ends, helpers) or {}
    for _ in range(_HALVINGS if best else 0):
        seconds = (too_short_s + enough_s) / 2
        if (plan := _plan_within(seconds, ends, helpers)) is None:
            too_short_s = seconds
        else:
            enough_s, best = seconds, plan
    return best


def _plan_within(
    seconds: float, ends: Sequence[_FarEnd], helpers: Sequence[_Renderer]
) -> dict[BlenderId, Choice] | None:
    """Return what the helpers take; None if the time is too short.

    What the owners do not reach is given out from the end, first to who gets there soonest.
    """
    rests = [(end, rest) for end in ends if (rest := end.not_reached(seconds))]
    farthest = ends[-1].tasks.ordered[-1][1]
    plan = {}
    for helper in sorted(helpers, key=lambda one: one.pace.seconds_to(farthest, one.last)):
        if not rests:
            break
        end, rest = rests[-1]
        if taken := end.last_within(seconds, helper, rest):
            # It gets all up to the end; a helper that asks later takes its part from that.
            count = len(end.tasks) - taken.start
            plan[helper.blender] = Choice(end.tasks.ordered[taken.start], end.tasks, count)
            rests[-1:] = [(end, rest[: -len(taken)])] if len(taken) < len(rest) else []
    return None if rests else plan
