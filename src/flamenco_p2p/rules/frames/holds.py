"""Rules for holds: frames that show the same picture, so that one is rendered and the rest copied.

Only the Blender that has rendered a frame of a hold has its picture, so the other tasks of the hold
should go to that Blender (`rules/plan`). Each Blender finds out for itself what it may copy.
"""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterable, Sequence
from functools import lru_cache
from typing import Final

import msgspec

from flamenco_p2p.common.frames.frame_grammar import read_ranges
from flamenco_p2p.farm.holds import HoldFinding, HoldOrder, HoldReport, HoldSummary, Spans
from flamenco_p2p.farm.ids import WorkerId
from flamenco_p2p.farm.jobs import Job
from flamenco_p2p.rules.plan.runs import Position

# Only these job types render the frames of a scene.
JOB_TYPES: Final = ("simple-blender-render", "bake-then-render")
_MOST_MISSES: Final = 3

# A hold is identified by the pictures that its tasks show, each named by its first frame.
_Hold = frozenset[int]


def first_epoch(requeued: int, restarted: int) -> int:
    """Return the epoch of a job's tasks, unless their frames were re-rendered one by one.

    A task's epoch is a counter that grows each time the task is requeued.
    """
    return max(1, requeued, restarted)


def hold_order(job: Job, epochs: Iterable[int], known: int) -> HoldOrder | None:
    """Return a worker's permission to copy frames that show the same picture, or None.

    `epochs` are those of the worker's tasks: a frame that was requeued by itself is never copied.
    `known` is the number of held frames (those that can be copied) that the manager knows of.
    """
    if not job.spec.holds or job.hold_finding is HoldFinding.DIFFERS:
        return None
    first = first_epoch(job.requeued, job.restarted)
    if max(epochs) > first or not (frames := _frames(job.spec.settings)):
        return None
    name, is_checked = f"{job.id.hex()}-{first}", job.hold_finding is HoldFinding.CHECKED
    return HoldOrder(round=name, frames=frames, known=known, is_checked=is_checked)


@lru_cache(64)
def _frames(settings: bytes) -> Spans:
    """Return the frame ranges in a job's settings; () unless there are at least two frames."""
    try:
        spans = read_ranges(str(msgspec.json.decode(settings).get("frames")))
    except ValueError:
        return ()
    return tuple(spans) if spans and spans[0].first < spans[-1].last else ()


def has_same_holds(before: Job, job: Job) -> bool:
    is_same_round = job.requeued == before.requeued and job.spec.overrides == before.spec.overrides
    return is_same_round and job.hold_finding is not HoldFinding.DIFFERS


class _Pictures:
    """Looks up which picture a frame shows, if a report says that other frames show it, too."""

    def __init__(self, report: HoldReport) -> None:
        self._spans = sorted(report.spans)
        self._firsts = {first: first for first, _ in report.spans}
        self._firsts |= {first: first for _, first in report.repeats} | dict(report.repeats)

    def of(self, frames: Iterable[int]) -> _Hold:
        """Return the repeated pictures that these frames show, each named by its first frame.

        The result is empty if any of the frames has a picture that no other frame shows.
        """
        starts = {*map(self._start_of_span, frames)}
        if not starts <= self._firsts.keys():
            return frozenset()
        return frozenset(self._firsts[start] for start in starts)

    def _start_of_span(self, frame: int) -> int:
        at = bisect_right(self._spans, frame, key=lambda span: span[0]) - 1
        return self._spans[at][0] if at >= 0 and frame <= self._spans[at][1] else frame


class Holds:
    """Tracks which unfinished tasks of a job show the same picture, so one worker can copy them.

    `known` is the number of held frames that have been found in the job.
    """

    def __init__(self) -> None:
        self.known = 0
        # True if the report lists all frames that can be copied, and each task has only one frame.
        self._knows_all_held = False
        self._hold_of: dict[int, _Hold] = {}  # The keys are task numbers.
        # This maps each hold to its tasks by number, in the order of their frames.
        self._tasks: dict[_Hold, dict[int, Position]] = {}
        self._rendered: set[tuple[WorkerId, _Hold]] = set()
        # This counts how often in a row each worker has rendered a frame that it could have copied.
        self._misses = Counter[WorkerId]()

    def learn(self, report: HoldReport, tasks: Iterable[tuple[Sequence[int], Position]]) -> None:
        """Sort tasks into the reported holds. `tasks` gives each task's frames and position."""
        self.known, self._hold_of, self._tasks = report.found, {}, {}
        pictures = _Pictures(report)
        in_spans = sum(last - first for first, last in report.spans)
        self._knows_all_held = in_spans + len(report.repeats) >= report.found
        for frames, position in sorted(tasks):
            self._knows_all_held &= len(frames) == 1
            if hold := pictures.of(frames):
                self._hold_of[position[1]] = hold
                self._tasks.setdefault(hold, {})[position[1]] = position

    def __contains__(self, task: int) -> bool:
        return task in self._hold_of

    def remove(self, task: int) -> None:
        if task in self._hold_of:
            del self._tasks[self._hold_of.pop(task)][task]

    def count_finished(self) -> int:
        """Return how many held frames are finished, as copies or not; 0 if that is unknown."""
        left = sum(len(tasks) - 1 for tasks in self._tasks.values() if tasks)
        return self.known - left if self._knows_all_held else 0

    def copies_for(self, worker: WorkerId, task: int) -> list[Position]:
        """Return all tasks with the same picture as `task`; [] if the worker fails to copy them."""
        if task not in self or not self.does_copy(worker):
            return []
        return [*self._tasks[self._hold_of[task]].values()]

    def does_copy(self, worker: WorkerId) -> bool:
        return self._misses[worker] < _MOST_MISSES

    def add_result(self, worker: WorkerId, task: int, report: HoldReport) -> None:
        if report.copied or report.finding is HoldFinding.CHECKED:
            self._misses[worker] = 0
        elif (hold := self._hold_of.get(task)) is not None:
            self._misses[worker] += (worker, hold) in self._rendered
            self._rendered.add((worker, hold))


def rendered_share(job: Job, finished: int) -> float:
    """Return the share of a job's remaining steps that will probably not be copies.

    `finished` is the number of held frames that are done. It also counts those that were rendered
    instead of copied, as happens in the parts of a split farm.
    """
    left = job.steps_total - job.steps_done
    if job.hold_finding is HoldFinding.DIFFERS or left < 1:
        return 1.0
    return min(left, max(1, left - job.held_frames + finished)) / left


def hold_summary(job: Job, copied: int, saved_s: float, frames: int) -> HoldSummary | None:
    """Tell people what copying held frames has saved in a job, or why nothing is copied.

    `frames` is the job's number of frames, including those added later; 0 if it is unknown.
    """
    if job.hold_finding is HoldFinding.DIFFERS:
        # Without held frames, the check that has failed was about another way of reusing frames.
        if not job.held_frames:
            return None
        sentence = "No frame is copied, as a check has found a difference."
    elif job.hold_finding is HoldFinding.NEEDS_FIXED_SEED:
        sentence = (
            "Some frames differ only in their noise. Without the animated seed (Render Properties"
            " > Sampling > Advanced) they would be rendered once, but the noise would stand still."
        )
    elif copied:
        total = frames or sum(last - first + 1 for first, last in _frames(job.spec.settings))
        were = "was copied as a hold" if copied == 1 else "were copied as holds"
        saved = f"; saved up to {_duration(saved_s)}" if saved_s >= 60 else ""
        sentence = f"{copied:,} of {total:,} frames {were}{saved}."
    else:
        return None
    return HoldSummary(copied=copied, saved_s=round(saved_s, 2), sentence=sentence)


def _duration(seconds: float) -> str:
    hours, minutes = divmod(round(seconds / 60), 60)
    return f"{hours} h {minutes} min" if hours else f"{minutes} min"
