"""Decide which frames are finished again from raw passes, and which machine gets them.

Only the machine that has rendered a frame has its passes, so it *owns* the frame's task in a later
version. This only saves time: whichever machine lacks the passes renders the frame. Likewise, a
machine owns the check of a picture that it has made, as another device would add its own noise.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job
from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.farm.raw_passes import MOST_PASS_SOURCES, PassSource
from flamenco_p2p.farm.statuses import JobStatus
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames

JOB_TYPES: Final = ("simple-blender-render",)  # only their frames have keys in later versions


class OwnedFrame(NamedTuple):
    worker: WorkerId
    frame: int
    name: str = ""  # of its passes; "" for the check of a kept frame


def pass_sources(frames: Mapping[int, tuple[str, FinishedFrame]]) -> list[PassSource]:
    """Group a new job's frames, each given with an earlier job and the frame there."""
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
    """Return whether a job's passes still count.

    They were compared for the overrides of its submission. And once frames begin anew, a person or
    a check has doubted a picture.
    """
    plan = job.spec.finish_again
    return bool(plan and plan.overrides == job.spec.overrides and job.epoch == FIRST_EPOCH)


def count_rendered_instead(job: Job, finished_again: int) -> int:
    """Return how many frames with raw passes a completed job has rendered, besides its checks."""
    plan, checks = job.spec.finish_again, job.spec.check_plan
    if not (plan and may_finish_again(job) and job.status is JobStatus.COMPLETED):
        return 0
    planned = sum(len(listed_frames(source.frames)) for source in plan.sources)
    checked = 1 + len(checks.finished_again) if checks else 0
    return max(0, planned - checked - finished_again)


class PassOwners:
    """The unfinished tasks of a job for which some machine has raw passes, or made a picture."""

    def __init__(self, frames: Mapping[int, OwnedFrame] | None = None) -> None:
        self._frames = dict(frames or {})  # by task
        self._first_check: int | None = None  # a task

    def __bool__(self) -> bool:
        return bool(self._frames)

    def frame_of(self, task: int, worker: WorkerId) -> OwnedFrame | None:
        owned = self._frames.get(task)
        return owned if owned and owned.worker == worker else None

    def is_first_check(self, task: int) -> bool:
        """Return whether a task that gets raw passes is the first one, which is always checked."""
        if self._first_check is None:
            self._first_check = task
        return task == self._first_check

    def note_unfinished(self, task: int) -> None:
        """Note that an attempt has ended without a result, so that it has checked nothing."""
        if task == self._first_check:
            self._first_check = None

    def remove(self, task: int) -> None:
        self._frames.pop(task, None)
