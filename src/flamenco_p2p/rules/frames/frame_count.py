"""Decide how many frames each task adds to a job's progress."""

from collections import Counter
from collections.abc import Hashable, Iterable, Sequence
from typing import Final, NamedTuple

from flamenco_p2p.farm.ids import FIRST_ADDED_TASK
from flamenco_p2p.farm.tasks import TaskRole
from flamenco_p2p.rules.frames.frame_ranges import listed_frames

_SIDE_TASKS: Final = 4  # A job may have this many tasks without frames, such as making a folder.
_WORK: Final = frozenset((TaskRole.SLICE, TaskRole.TILE, TaskRole.OTHER))


class FrameShares(NamedTuple):
    """How a job's `total` of frames, images or items is divided among its tasks.

    Each task counts for `usual` of them, unless `odd` has another count for its task number.
    `approval` is the number of the task that waits for the approval of test frames, or 0.
    """

    total: int
    noun: str
    usual: int
    odd: dict[int, int]
    approval: int


def frame_shares(tasks: Iterable[tuple[int, str, str, str]]) -> FrameShares:
    """Work out how many frames a job has, and how many of them each task counts for.

    `tasks` gives each task's number, role, frames and name, with the greatest number first.

    If one frame of a chunk is rendered again, it gets a task of its own, and counts for that task.
    A job that does several things with each frame has no total, as it would seem done too early.
    """
    seen: set[Hashable] = set()
    counted: dict[int, int] = {}
    noun, approval, submitted, others = "frame", 0, 0, 0
    for no, role, frames, name in tasks:
        made: Sequence[Hashable] = ()
        if role == TaskRole.IMAGE:  # Several cameras may each have an image of the same frame.
            made, noun = [(frames, name)], "image"
        elif frames and role in (TaskRole.FRAME, TaskRole.ITEM):
            made = listed_frames(frames)
        elif role == TaskRole.ITEM:
            made, noun = [(no,)], "item"
        elif role == TaskRole.APPROVAL:
            approval = no
        if no < FIRST_ADDED_TASK:
            submitted, others = submitted + len(made), others + (role in _WORK)
        before = len(seen)
        seen.update(made)
        counted[no] = len(seen) - before
    does_more = submitted >= 2 * len(seen) or others > len(seen) + _SIDE_TASKS
    if not seen or (noun == "frame" and does_more):
        return FrameShares(0, "frame", 0, {}, approval)
    [(usual, _)] = Counter(counted.values()).most_common(1)
    odd = {no: count for no, count in counted.items() if count != usual}
    return FrameShares(len(seen), noun, usual, odd, approval)
