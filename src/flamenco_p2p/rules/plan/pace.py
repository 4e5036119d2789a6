"""Estimate how long one Blender takes for the tasks of one job, and for jumps between them.

A Blender *jumps* when it leaves out frames, or goes back to an earlier frame.
"""

from typing import Final, NamedTuple

from flamenco_p2p.farm.completion import TaskTimes
from flamenco_p2p.farm.job_reports import BlenderCosts

NOTICEABLE_S: Final = 1.0
"""A frame is only rendered out of order, or by another Blender, if that saves this many seconds."""

# Leaving out frames counts as costly if it takes at least this share of a task's time.
_COSTLY_SHARE: Final = 0.03
_NOISE_S: Final = 0.01


class Pace(NamedTuple):
    """The seconds that one Blender needs for a job's tasks, and for rendering them out of order.

    The methods name tasks by their numbers, which ascend with their frames.
    """

    task_s: float
    reused_s: float = 0.0  # This is the time of a task that is copied, or finished from raw passes.
    # Each task that the Blender leaves out costs this time, as simulations must pass its frames.
    left_out_s: float = 0.0
    restart_s: float = 0.0  # Leaving out tasks costs this time once, however many they are.
    back_s: float = 0.0  # Going back to an earlier task costs this time once.
    opening_s: float = 0.0  # This is the time to open the .blend.
    starting_s: float = 0.0  # The first task takes this much longer than later ones.
    # This is the whole time of the Blender's first task. It serves to compare machines, and stands
    # in for `task_s` until that is known.
    first_task_s: float = 0.0

    def seconds_to(self, task: int, last: int) -> float:
        """Return the seconds that the Blender needs to get from the task `last` to `task`.

        `last` is 0 if the Blender has not rendered any task yet.
        """
        if last and last < task:
            left_out = task - last - 1
            return left_out and self.restart_s + left_out * self.left_out_s
        begins_anew = not last or self.left_out_s > 0
        jump_s = self.opening_s + self.starting_s if begins_anew else self.back_s
        return jump_s + (task - 1) * self.left_out_s

    def completed_by(self, other: Pace) -> Pace:
        """Return this pace with its unknown costs filled in from another Blender's pace."""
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
        """Return this pace with a time for tasks; None if no task has been timed.

        The time of the first task stands in until a later task has been timed.
        """
        task_s = self.task_s or self.first_task_s
        return self._replace(task_s=task_s) if task_s else None

    def are_turns_costly(self, blenders: int) -> bool:
        """Return whether Blenders lose time if they alternate tasks, each skipping the others'."""
        jump_s = self.restart_s + max(1, blenders - 1) * self.left_out_s
        return jump_s >= max(_NOISE_S, _COSTLY_SHARE * self.task_s)


UNKNOWN_PACE: Final = Pace(0.0)


def measured_pace(known: Pace, costs: BlenderCosts, times: TaskTimes, *, frames: int) -> Pace:
    """Return a Blender's pace, updated with its report on a task of `frames` frames.

    Costs that are still unknown are 0. Until the Blender reports its usual time for a frame, the
    time that was measured for the whole task counts.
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
