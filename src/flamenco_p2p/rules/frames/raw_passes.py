"""Decide which frames are finished again from raw passes, and which machine gets them.

Only the machine that has rendered a frame has its passes, so it *owns* the frame's task in a later
version. This only saves time: whichever machine lacks the passes renders the frame. Likewise, a
machine owns the check of a picture that it has made, as another device would add its own noise.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Set
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.jobs import FIRST_EPOCH, Job
from flamenco_p2p.farm.kept import FinishedFrame
from flamenco_p2p.farm.raw_passes import MOST_PASS_SOURCES, PassSource
from flamenco_p2p.rules.frames.frame_ranges import format_frames
from flamenco_p2p.rules.frames.holds import Position

JOB_TYPES: Final = ("simple-blender-render",)  # only their frames have keys in later versions
PATIENCE_S: Final = 3.0  # for an owner that is there, but has no task of the job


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


class PassOwners:
    """The unfinished tasks of a job for which some machine has raw passes, or made a picture."""

    def __init__(self, tasks: Iterable[tuple[Position, OwnedFrame]] = ()) -> None:
        self._frames: dict[int, OwnedFrame] = {}  # by task
        self._tasks: dict[WorkerId, dict[int, Position]] = defaultdict(dict)
        for position, owned in sorted(tasks, key=lambda task: task[1].frame):
            self._frames[position[1]] = owned
            self._tasks[owned.worker][position[1]] = position
        self._seen_s: dict[WorkerId, float] = {}  # when each owner last had a task of the job
        self._awaited: Set[WorkerId] = frozenset()
        self._first_check: int | None = None  # a task

    def __bool__(self) -> bool:
        return any(self._tasks.values())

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

    def tasks_of(self, worker: WorkerId) -> Iterable[Position]:
        return self._tasks.get(worker, {}).values()

    def is_owned(self, task: int) -> bool:
        """Return whether other machines leave a task to its owner."""
        return task in self._frames and self._frames[task].worker in self._awaited

    def remove(self, task: int) -> None:
        if owned := self._frames.pop(task, None):
            del self._tasks[owned.worker][task]

    def await_owners(self, now_s: float, *, present: Set[WorkerId], busy: Set[WorkerId]) -> None:
        """Note which workers could take tasks of the job, and which ones have some."""
        for worker in self._tasks:
            if worker in busy or worker not in self._seen_s:
                self._seen_s[worker] = now_s
        recent = {one for one, seen_s in self._seen_s.items() if now_s - seen_s < PATIENCE_S}
        self._awaited = recent & present
