"""Decide which frames a Blender gets if leaving out frames is costly.

A simulation that was not baked, or a script that remembers, needs all frames before. Blenders that
take turns then each evaluate the whole shot. In *segments* of neighbouring tasks only the last one
does, and it gets a shorter segment for that. This only saves time: frames are right in any order.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence, Set
from typing import Final, NamedTuple

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.job_reports import JumpCost
from flamenco_p2p.rules.frames.holds import Lane

_COSTLY_SHARE: Final = 0.1
"""A jump is costly if it takes this part of a frame's time."""

_COSTLY_S: Final = 0.01  # a shorter time is noise
_HALVINGS: Final = 16  # of the search for the shortest time


class Pace(NamedTuple):
    """A Blender's seconds: for a task that it renders, and for one that it leaves out.

    `restart_s`: for any jump. `opening_s`: for a jump back, in addition.
    """

    task_s: float
    left_out_s: float = 0.0
    restart_s: float = 0.0
    opening_s: float = 0.0

    def seconds_to(self, task: int, last: int) -> float:
        """Return how long it takes until a task can begin after another one; 0 is none."""
        if last < task:
            return self.restart_s + (task - last - 1) * self.left_out_s
        return self.opening_s + self.restart_s + (task - 1) * self.left_out_s


class _Blender(NamedTuple):
    lane: Lane
    last: int  # of its tasks so far
    pace: Pace
    delay_s: float  # until it has ended the jump to that task

    def count_reached(self, seconds: float) -> int:
        """Return how many tasks of its own segment it renders in a time."""
        return max(0, int((seconds - self.delay_s) / self.pace.task_s))

    def count_within(self, seconds: float, tasks: range) -> int:
        """Return how many of the last of some tasks it can render in a time, with its jump."""
        pace = self.pace
        all_s = self.delay_s + pace.seconds_to(tasks.start, self.last) + len(tasks) * pace.task_s
        if all_s <= seconds:
            return len(tasks)
        if (saved_s := pace.task_s - pace.left_out_s) <= 0:  # by each task that it leaves out
            return 0
        return max(0, int(len(tasks) - (all_s - seconds) / saved_s))


_Segment = tuple[range, _Blender]  # the tasks that a Blender has before it


class Segments:
    """What the Blenders of one job have measured, and where they are.

    Tasks are named by their numbers, which follow their frames.
    """

    def __init__(self) -> None:
        self.are_wanted = False
        self._paces: dict[Lane, Pace] = {}
        self._finished: dict[Lane, int] = {}  # the last task of each
        self._arrivals_s: dict[Lane, float] = {}  # when each reaches its new segment
        self._present: set[Lane] = set()
        self._idle: Set[Lane] = set()
        self._newest = Pace(1.0)  # stands in for a Blender that has not reported

    def add_result(
        self, lane: Lane, last: int, times: TaskTimes, jump: JumpCost | None, *, frames: int
    ) -> None:
        """Note a finished task of some `frames`, and the `last` task of its batch."""
        self._finished[lane] = last
        self._present.add(lane)
        if not times.rendering:  # its frames existed, or were copied
            return
        pace = self._paces.get(lane, self._newest)
        pace = pace._replace(
            task_s=times.rendering + times.saving,
            opening_s=max(pace.opening_s, times.starting, times.reopening),
        )
        if jump is not None:
            pace = pace._replace(left_out_s=jump.frame_s * frames, restart_s=jump.restart_s)
            jump_s = pace.left_out_s + pace.restart_s
            self.are_wanted |= jump_s >= max(_COSTLY_S, _COSTLY_SHARE * pace.task_s)
        self._paces[lane] = self._newest = pace

    def release_idle(self, busy: Set[Lane]) -> None:
        """Free the segments of Blenders that had no task at the last call either."""
        self._present -= self._idle - busy
        self._idle = self._present - busy

    def next_task(
        self, lane: Lane, waiting: Collection[int], claimed: Mapping[Lane, int], now_s: float
    ) -> int | None:
        """Give a Blender a task; None if the others are finished before it could help.

        `claimed`: the last task that each Blender has now.
        """
        ends = {one: self._finished[one] for one in self._present} | dict(claimed)
        asking = self._blender(lane, ends.get(lane, self._finished.get(lane, 0)), now_s)
        if asking.last + 1 in waiting:
            return asking.last + 1
        others = [self._blender(one, end, now_s) for one, end in ends.items() if one != lane]
        if (first := _start_of_new_segment(asking, others, waiting)) is not None:
            jump_s = asking.pace.seconds_to(first, asking.last)
            self._arrivals_s[lane] = now_s + asking.delay_s + jump_s
        return first

    def _blender(self, lane: Lane, last: int, now_s: float) -> _Blender:
        delay_s = max(0.0, self._arrivals_s.get(lane, now_s) - now_s)
        return _Blender(lane, last, self._paces.get(lane, self._newest), delay_s)


def _start_of_new_segment(
    asking: _Blender, others: Sequence[_Blender], waiting: Collection[int]
) -> int | None:
    """Return the start of a segment that has no Blender, or else of the end of another's."""
    owners = {other.last + 1: other for other in others}
    runs = [*_runs(sorted(waiting))]
    if free := [run.start for run in runs if run.start not in owners]:
        return next((task for task in free if task > asking.last), free[0])
    segments = [(run, owners[run.start]) for run in runs]
    without_segment = [other for other in others if other.last + 1 not in waiting]
    return _soonest_plan(segments, [asking, *without_segment]).get(asking.lane)


def _runs(tasks: Sequence[int]) -> Iterator[range]:
    """Yield the runs of neighbours among ascending tasks."""
    first = 0
    for end in range(1, len(tasks) + 1):
        if end == len(tasks) or tasks[end] != tasks[end - 1] + 1:
            yield range(tasks[first], tasks[end - 1] + 1)
            first = end


def _soonest_plan(segments: Sequence[_Segment], helpers: Sequence[_Blender]) -> dict[Lane, int]:
    """Return the first task of each helper that gets any, so that all end soonest."""
    too_short_s = 0.0
    alone_s = (owner.delay_s + len(run) * owner.pace.task_s for run, owner in segments)
    enough_s = max(alone_s, default=0.0)
    best: dict[Lane, int] = {}
    for _ in range(_HALVINGS):
        seconds = (too_short_s + enough_s) / 2
        if (plan := _plan_within(seconds, segments, helpers)) is None:
            too_short_s = seconds
        else:
            enough_s, best = seconds, plan
    return best


def _plan_within(
    seconds: float, segments: Sequence[_Segment], helpers: Sequence[_Blender]
) -> dict[Lane, int] | None:
    """Return the first task of each helper that is needed; None if the time is too short.

    The tasks that the owners do not reach are given out from the end, the quickest helper first.
    """
    rests = [rest for run, owner in segments if (rest := run[owner.count_reached(seconds) :])]
    end = rests[-1].stop if rests else 1
    plan = {}
    for helper in sorted(helpers, key=lambda one: one.pace.seconds_to(end, one.last)):
        if rests and (count := helper.count_within(seconds, rests[-1])):
            rest = rests.pop()
            plan[helper.lane] = rest[-count]
            rests += [rest[:-count]] if count < len(rest) else []
    return None if rests else plan
