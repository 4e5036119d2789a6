"""Decide which frames are finished again from raw passes, and which machine gets them.

Raw passes are an engine's result before compositing. Only the machine that has rendered a frame has
its passes, so it *owns* the frame's task in a later version of the shot. This only saves time: a
machine that lacks the passes renders the frame. Likewise, a machine owns the check of a picture
that it has made, as another device would add its own noise.
"""

from collections import defaultdict
from collections.abc import Mapping
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job
from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.farm.raw_passes import MOST_PASS_SOURCES, PassSource
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames

# Reusing raw passes needs frame keys (digests of the scene), which only these job types get.
JOB_TYPES: Final = ("simple-blender-render",)


class OwnedFrame(NamedTuple):
    worker: WorkerId
    frame: int
    # The name under which the raw passes are stored. It is empty if the task instead checks a frame
    # that was kept from an earlier version.
    name: str = ""


def pass_sources(frames: Mapping[int, tuple[str, FinishedFrame]]) -> list[PassSource]:
    """Group the frames of a new job by the earlier job whose raw passes they can use.

    `frames` maps each new frame to the id of an earlier job and the matching frame of that job.
    Only the largest groups are returned.
    """
    groups: dict[tuple[str, int], dict[int, int]] = defaultdict(dict)
    for frame, (job_id, earlier) in frames.items():
        groups[job_id, frame - earlier.frame][frame] = earlier.ended_ms
    largest = sorted(groups.items(), key=lambda group: -len(group[1]))[:MOST_PASS_SOURCES]
    return [
        PassSource(
            job_id=job_id, frames=format_frames(ends), until_ms=max(ends.values()), shift=shift
        )
        for (job_id, shift), ends in largest
    ]


def may_finish_again(job: Job) -> bool:
    """Return whether a job may still make frames from raw passes instead of rendering them.

    The passes were only matched for the overrides that the job had at its submission. And if
    frames were requeued, a person or a check has doubted a picture.
    """
    plan = job.spec.finish_again
    return bool(plan and plan.overrides == job.spec.overrides and job.epoch == FIRST_EPOCH)


def count_rendered_instead(job: Job, finished_again: int) -> int:
    """Return how many frames a completed job has rendered although raw passes were planned.

    Frames that were rendered as a check do not count.
    """
    plan, checks = job.spec.finish_again, job.spec.check_plan
    if not (plan and may_finish_again(job) and job.status is JobStatus.COMPLETED):
        return 0
    planned = sum(len(listed_frames(source.frames)) for source in plan.sources)
    checked = 1 + len(checks.finished_again) if checks else 0
    return max(0, planned - checked - finished_again)


class PassOwners:
    """Remembers which worker should get which unfinished task of a job.

    That worker has the frame's raw passes, or has made the picture that the task checks.
    """

    def __init__(self, frames: Mapping[int, OwnedFrame] | None = None) -> None:
        self._frames = dict(frames or {})  # The keys are task numbers.
        # This is the number of the first task that got raw passes.
        self._first_check: int | None = None

    def __bool__(self) -> bool:
        return bool(self._frames)

    def frame_of(self, task: int, worker: WorkerId) -> OwnedFrame | None:
        owned = self._frames.get(task)
        return owned if owned and owned.worker == worker else None

    def is_first_check(self, task: int) -> bool:
        """Return whether this is the first task to get raw passes.

        That task is always checked against a fresh render.
        """
        if self._first_check is None:
            self._first_check = task
        return task == self._first_check

    def note_unfinished(self, task: int) -> None:
        """Note that an attempt has ended without a result.

        If its task was the one to be checked first, the next task with raw passes is checked.
        """
        if task == self._first_check:
            self._first_check = None

    def remove(self, task: int) -> None:
        self._frames.pop(task, None)
