"""Let an idle Blender take over the last tasks of another Blender, if the job then ends sooner.

A *run* is the tasks that are reserved for one Blender, and an idle Blender is a *helper*. All
helpers are planned together. If each helper only took half of some run, the helpers would soon have
to jump to other frames again.
"""

from bisect import bisect_left
from collections.abc import Sequence
from typing import Final, NamedTuple

from flamenco_p2p.rules.plan.pace import NOTICEABLE_S, UNKNOWN_PACE, Pace
from flamenco_p2p.rules.plan.runs import BlenderId, Choice, Reason, Run, Runs, Tasks

_BISECTION_STEPS: Final = 14


class _Renderer(NamedTuple):
    blender: BlenderId
    pace: Pace
    last: int
    delay_s: float  # This is the time until the Blender can begin another task.


class _FarEnd(NamedTuple):
    """The tasks that a Blender has reserved but would render last, and that others may take."""

    tasks: Tasks
    owner: _Renderer
    reason: Reason

    def seconds_for(self, renderer: _Renderer, indexes: range) -> float:
        pace, count = renderer.pace, len(indexes)
        if renderer is self.owner and self.reason is not Reason.ROW:
            return renderer.delay_s + count * pace.reused_s
        first, last = (self.tasks.ordered[indexes[at]][1] for at in (0, -1))
        first_s = renderer.delay_s + pace.seconds_to(first, renderer.last) + pace.task_s
        # All these frames have the same picture, which a helper renders once and then copies.
        if self.reason is Reason.HOLD:
            return first_s + (count - 1) * max(pace.reused_s, self.owner.pace.reused_s)
        left_out = max(0, last - first + 1 - count)
        return first_s + (count - 1) * pace.task_s + left_out * pace.left_out_s

    @property
    def alone_s(self) -> float:
        return self.seconds_for(self.owner, range(len(self.tasks)))

    def not_reached(self, seconds: float) -> range:
        """Return the indexes of the tasks that their owner cannot finish within `seconds`."""

        def is_late(index: int) -> bool:
            return self.seconds_for(self.owner, range(index + 1)) > seconds

        indexes = range(len(self.tasks))
        return indexes[bisect_left(indexes, True, key=is_late) :]

    def last_within(self, seconds: float, helper: _Renderer, indexes: range) -> range:
        """Return the longest tail of `indexes` whose tasks a helper can finish within `seconds`."""

        def fits(start: int) -> bool:
            return self.seconds_for(helper, range(start, indexes.stop)) <= seconds

        return indexes[bisect_left(indexes, True, key=fits) :]


def far_end_for(runs: Runs, blender: BlenderId, now_s: float) -> Choice | None:
    """Return the tasks that an idle Blender should take over from another; None without a gain."""
    own = runs.by_blender[blender]
    # Wait for this Blender's first report, as it may turn out far slower than the others.
    reports_soon = own.given and own.pace == UNKNOWN_PACE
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
    # If there are too few helpers to shorten all long runs, they help only with the longest.
    longest = max(ends, key=lambda end: end.alone_s)
    plan = _soonest_plan(ends, [*helpers.values()]) or _soonest_plan([longest], [*helpers.values()])
    choice = plan.get(blender)
    return None if choice is None or choice.task[1] in own.barred else choice


def _far_end(runs: Runs, run: Run, owner: _Renderer) -> _FarEnd | None:
    """Return the reserved tasks of a Blender that idle Blenders may take over.

    Tasks that check reused pictures are never among them: they stay with their machine.
    """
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
    """Return which tasks each helper should take so that all runs end as soon as possible.

    Helpers that are not needed are left out.
    """
    too_short_s, enough_s = 0.0, max(end.alone_s for end in ends) - NOTICEABLE_S
    best = _plan_within(enough_s, ends, helpers) or {}
    for _ in range(_BISECTION_STEPS if best else 0):
        seconds = (too_short_s + enough_s) / 2
        if (plan := _plan_within(seconds, ends, helpers)) is None:
            too_short_s = seconds
        else:
            enough_s, best = seconds, plan
    return best


def _plan_within(
    seconds: float, ends: Sequence[_FarEnd], helpers: Sequence[_Renderer]
) -> dict[BlenderId, Choice] | None:
    """Return which tasks each helper must take so that all runs end within `seconds`.

    Returns None if that is impossible. The tasks that their owners cannot finish in time are given
    out from the end, first to the helper that can get there soonest.
    """
    rests = [(end, rest) for end in ends if (rest := end.not_reached(seconds))]
    farthest = ends[-1].tasks.ordered[-1][1]
    plan = {}
    for helper in sorted(helpers, key=lambda one: one.pace.seconds_to(farthest, one.last)):
        if not rests:
            break
        end, rest = rests[-1]
        if taken := end.last_within(seconds, helper, rest):
            # The helper gets even the tasks that are planned for other helpers behind its own. They
            # take these over from it when they ask for work.
            count = len(end.tasks) - taken.start
            plan[helper.blender] = Choice(end.tasks.ordered[taken.start], end.tasks, count)
            rests[-1:] = [(end, rest[: -len(taken)])] if len(taken) < len(rest) else []
    return None if rests else plan
