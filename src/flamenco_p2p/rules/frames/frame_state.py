"""The state of frames: whose result counts, how it was made, and where it is.

Lists, the page, downloads, videos and the checks of frames all read it from here.
"""

from collections.abc import Iterable, Mapping, Sequence, Set
from enum import Enum, auto
from operator import attrgetter
from typing import Final

from msgspec import Struct

from flamenco_p2p.farm.completion import Completion
from flamenco_p2p.farm.files import Blob
from flamenco_p2p.farm.ids import AttemptId, WorkerId
from flamenco_p2p.farm.job_reports import EarlierResults
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.farm.statuses import DesiredState, TaskState
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.frame_ranges import format_frames, listed_frames, parse_frames

_NO_RESULTS: Final = (TaskRole.TEST, TaskRole.PROBE, TaskRole.SLICE)
_EARLIER: Final = "from before the last change of overrides"
_MAX_RANGES: Final = 8


class FrameState(Struct, frozen=True, gc=False):
    """The state that all frames of one task share, from the task and the attempt that made them."""

    task: int
    role: TaskRole
    frames: str
    steps: int
    state: TaskState
    completion: Completion
    epoch: int
    # None until a worker has completed the task, or its frame is kept from an earlier version.
    attempt: AttemptId | None
    # This is the attempt's worker, and empty for a frame kept from an earlier version. Without an
    # attempt, it is the worker that has or had the task.
    worker: WorkerId | None
    took_ms: int
    ended_ms: int
    is_earlier: bool  # The result is older than the last change of the job's overrides.
    is_undelivered: bool

    @property
    def order(self) -> tuple[int, int]:
        """A sort key: if two tasks have made the same frame or file, the greater key wins."""
        return self.ended_ms, self.task

    @property
    def seconds(self) -> float:
        """How long the task's frames take to render; 0 if no frame was rendered."""
        took_s, facts = self.took_ms / 1000, self.completion
        if (times := facts.times) is not None:
            took_s -= times.starting + times.reopening + times.copying
            # In old stored attempts, the tasks of a batch have equal shares of the batch's time,
            # so the render time that Blender has reported may be greater.
            if self.role is not TaskRole.SLICE:
                took_s = max(took_s, times.rendering)
        if facts.reused >= self.steps > 0:
            return 0.0
        if 0 < facts.skipped < self.steps:
            took_s *= self.steps / (self.steps - facts.skipped)
        return max(0.0, round(took_s, 3))


def oldest_first(states: Iterable[FrameState]) -> list[FrameState]:
    return sorted(states, key=attrgetter("order"))


def by_frame(states: Iterable[FrameState]) -> dict[int, FrameState]:
    """Return the state of each rendered frame. If two tasks have a frame, the later result wins."""
    done = (one for one in states if one.attempt and one.role is TaskRole.FRAME and one.frames)
    return {frame: one for one in oldest_first(done) for frame in parse_frames(one.frames)}


def shared_frames(tasks: Iterable[tuple[int, str]]) -> dict[int, list[int]]:
    """Map each frame that several tasks render to the numbers of these tasks.

    `tasks` gives the number and the frames of each task.
    """
    first: dict[int, int] = {}
    shared: dict[int, list[int]] = {}
    for task, frames in tasks:
        for frame in listed_frames(frames):
            if first.setdefault(frame, task) != task:
                shared.setdefault(frame, [first[frame]]).append(task)
    return shared


def shown_task(states: Sequence[FrameState]) -> int:
    """Return the number of the task that the web page shows for a frame that several tasks render.

    A job's progress counts the frame for the last task, so that task is shown until it has a
    picture. From then on the task with the newest picture is shown.
    """
    last = max(states, key=attrgetter("task"))
    return (oldest_first(states)[-1] if last.attempt else last).task


def earlier_results(states: Iterable[FrameState], *, names_frames: bool) -> EarlierResults | None:
    """Describe the results that were made before the last change of the job's overrides.

    With `names_frames`, `states` must cover the whole job, and the sentence lists the frames.
    Otherwise a sample of the states is enough. Returns None if no result is that old.
    """
    some = EarlierResults(sentence=f"Some of its results are {_EARLIER}.")
    results = (one for one in states if one.role not in _NO_RESULTS)
    if not names_frames:
        return some if any(one.is_earlier for one in results) else None
    known = list(results)
    others = {one.role for one in known if one.is_earlier} - {TaskRole.FRAME}
    frames = [frame for frame, one in by_frame(known).items() if one.is_earlier]
    # If a bake is outdated, listing frames would mislead: new frames would use that bake, too.
    if not frames or TaskRole.BAKE in others:
        return some if others else None
    text = format_frames(frames)
    ranges = text.split(",")
    listed = ", ".join(ranges[:_MAX_RANGES]) + (" and more" if ranges[_MAX_RANGES:] else "")
    subject = f"Frame {listed} is" if len(frames) == 1 else f"Frames {listed} are"
    return EarlierResults(sentence=f"{subject} {_EARLIER}.", frames=text)


class IfTaken(Enum):
    """What happens to a result if its name is already taken by a file in the output folder."""

    REPLACE = auto()  # The result replaces the file if the job may do so, and is renamed otherwise.
    RENAME = auto()
    WITHHOLD = auto()


def if_taken(job: Job) -> IfTaken:
    """Decide what happens to a job's result if its name is taken in the output folder.

    A cancelled or deleted job replaces nothing, and withholds the result. But the results of a job
    that is deleted permanently could not be fetched later, so they get another name.
    """
    if job.delete_requested_ms is not None and job.desired is not DesiredState.CANCELED:
        return IfTaken.RENAME
    return IfTaken.WITHHOLD if job.is_withdrawn else IfTaken.REPLACE


def name_in_folder(
    delivered: Mapping[str, Set[Blob]], result: Blob, versions: Set[Blob] = frozenset()
) -> str:
    """Return the name under which a result was delivered into the output folder.

    `delivered` maps the result's own name, and then its other names, to the blobs that were put
    there. If the result is not among these, a name with one of its `versions` from other attempts
    is returned, or else its own name.
    """
    return max(delivered, key=lambda at: (result in delivered[at], bool(versions & delivered[at])))
