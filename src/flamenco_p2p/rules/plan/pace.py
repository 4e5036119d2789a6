"""What the tasks of one job cost one Blender."""

from __future__ import annotations

from typing import Final, NamedTuple

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.job_reports import BlenderCosts

NOTICEABLE_S: Final = 1.0
"""For a smaller gain, no frame leaves its order or its Blender."""

_COSTLY_SHARE: Final = 0.03  # of a task's time
_NOISE_S: Final = 0.01


class Pace(NamedTuple):
    """Seconds. Tasks are named by their numbers, which follow their frames."""

    task_s: float
    reused_s: float = 0.0  # a copy, or a task that is finished from raw passes
    left_out_s: float = 0.0  # each task that it skips, as a simulation needs its frames
    restart_s: float = 0.0  # any jump forward
    back_s: float = 0.0  # any jump back
    opening_s: float = 0.0  # the file
    starting_s: float = 0.0  # what the first task takes in addition
    first_task_s: float = 0.0  # with that addition; it only compares machines

    def seconds_to(self, task: int, last: int) -> float:
        """Return how long it takes until a task can begin after another one; 0 is none."""
        if last and last < task:
            left_out = task - last - 1
            return left_out and self.restart_s + left_out * self.left_out_s
        begins_anew = not last or self.left_out_s > 0
        jump_s = self.opening_s + self.starting_s if begins_anew else self.back_s
        return jump_s + (task - 1) * self.left_out_s

    def completed_by(self, other: Pace) -> Pace:
        """Return the pace with another Blender's costs in place of those that it has not met."""
        is_comparable = self.first_task_s and other.first_task_s
        slowness = self.first_task_s / other.first_task_s if is_comparable else 1.0
        return Pace(
            task_s=self.task_s or slowness * other.task_s,
            reused_s=self.reused_s or slowness * other.reused_s,
            left_out_s=self.left_out_s or slowness * other.left_out_s,
            restart_s=self.restart_s or slowness * other.restart_s,
            back_s=self.back_s or slowness * other.back_s,
            opening_s=self.opening_s or slowness * other.opening_s,
            starting_s=self.starting_s or slowness * other.starting_s,
            first_task_s=self.first_task_s or other.first_task_s,
        )

    def usable(self) -> Pace | None:
        """Return a pace that has a time for tasks, if only that of the first one."""
        task_s = self.task_s or self.first_task_s
        return self._replace(task_s=task_s) if task_s else None

    def are_turns_costly(self, blenders: int) -> bool:
        """Return whether Blenders that take turns lose time, as each skips the others' tasks."""
        jump_s = self.restart_s + max(1, blenders - 1) * self.left_out_s
        return jump_s >= max(_NOISE_S, _COSTLY_SHARE * self.task_s)


UNKNOWN_PACE: Final = Pace(0.0)


def measured_pace(known: Pace, costs: BlenderCosts, times: TaskTimes, *, frames: int) -> Pace:
    """Return a Blender's pace after a task of some `frames`; costs that it has not met are 0.

    Until it has had a steady frame, a task counts as it was timed.
    """
    timed_s = times.rendering and times.rendering + times.saving
    is_first = not known.first_task_s
    pace = Pace(
        task_s=frames * costs.frame_s or (0.0 if is_first else timed_s),
        reused_s=frames * costs.reused_s,
        left_out_s=frames * costs.left_out_s,
        restart_s=costs.restart_s,
        back_s=max(costs.interruption_s, costs.restart_s),
        opening_s=max(times.starting, times.reopening),
        starting_s=costs.starting_s,
        first_task_s=known.first_task_s or timed_s,
    )
    return pace.completed_by(known)
