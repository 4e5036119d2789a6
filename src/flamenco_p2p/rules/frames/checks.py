"""Choose which frames a new version checks of those that it could reuse, and word a failure.

`in_blender/check/budget` says how many; holds follow the same rule inside Blender.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence, Set
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from flamenco_p2p.farm.checks import (
    LONGEST_EDIT,
    MOST_CHECKED_FRAMES,
    MOST_EDITS,
    CheckedFrame,
    CheckPlan,
)
from flamenco_p2p.farm.notices import Notice
from flamenco_p2p.farm.notices.remarks import KEPT_DIFFERS
from flamenco_p2p.farm.text import join_names
from flamenco_p2p.in_blender.check import budget
from flamenco_p2p.rules.frames.keys import spread_order

LONGEST_MINIATURES_S: Final = 180.0  # the job waits for them; the rest of the share buys frames

_FIRST_SWEEP: Final = 4  # frames
_SWEEP_GROWTH: Final = 4


class Doubts(NamedTuple):
    """`frames`: only their keys say that they are unchanged; neither files nor miniatures do.

    `spent_share`: of the saved time, for miniatures. `edits`: see `CheckPlan`.
    """

    frames: Set[int] = frozenset()
    spent_share: float = 0.0
    edits: Sequence[str] = ()


def checked_frames(
    frames: Sequence[int], unchanged: Set[int], comparable: Set[int], doubts: Doubts
) -> list[int]:
    """Return the frames to render as a check, the most suspicious ones first.

    `frames`: all of the job, in order. `comparable`: those of the `unchanged` ones that can be.
    """
    most = min(budget.most_checks(len(comparable), doubts.spent_share), MOST_CHECKED_FRAMES)
    doubted = comparable & doubts.frames
    runs = [[*run] for is_doubted, run in groupby(frames, doubted.__contains__) if is_doubted]
    borders = (pair for pair in pairwise(frames) if len(unchanged & {*pair}) == 1)
    neighbours = comparable & {one for pair in borders for one in pair}
    suspects = [
        *_spread(neighbours & doubted, most),
        *_spread([run[len(run) // 2] for run in runs], most),
        *_spread(neighbours, most),
    ]
    chosen = [*dict.fromkeys(suspects)][:most]
    chosen += _spread(doubted - {*chosen}, most - len(chosen))
    samples = min(most, budget.count_samples(len(comparable))) - len(chosen)
    return chosen + _spread(comparable - {*chosen}, samples)


def check_plan(
    frames: Sequence[int], kept: Sequence[CheckedFrame], finished_again: Set[int], doubts: Doubts
) -> CheckPlan:
    """Return the plan of a job whose `kept` frames for the check are chosen already."""
    chosen = checked_frames(frames, finished_again, finished_again, doubts)
    return CheckPlan(
        kept=tuple(kept),
        finished_again=tuple(chosen[:-1]),  # the manager adds the first frame that is finished
        edits=tuple(one[:LONGEST_EDIT] for one in doubts.edits[:MOST_EDITS]),
    )


def _spread(frames: Collection[int], count: int) -> list[int]:
    """Return at most so many of some frames, at even distances."""
    ordered, count = sorted(frames), min(count, len(frames))
    return [ordered[(2 * at + 1) * len(ordered) // (2 * count)] for at in range(count)]


def miniature_order(frames: Collection[int]) -> list[int]:
    """Sort frames into ever finer sweeps through the shot, as Blender only goes forward quickly."""
    left, size, ordered = spread_order(frames), _FIRST_SWEEP, []
    while left:
        ordered += sorted(left[:size])
        left, size = left[size:], size * _SWEEP_GROWTH
    return ordered


def failure_notice(changes: Sequence[str]) -> Notice:
    """Return the remark of a failed check. `changes`: those that the keys may have missed."""
    return Notice(KEPT_DIFFERS, {"overlooked": overlooked(changes)} if changes else {})


def with_edits(remark: Notice, plan: CheckPlan | None) -> Notice:
    """Return a worker's remark; that of a failed check gets the edits, unless it names a change."""
    if remark.code != KEPT_DIFFERS or "overlooked" in remark.values or plan is None:
        return remark
    return failure_notice(plan.edits)


def overlooked(changes: Sequence[str]) -> str:
    """Return a sentence that follows another one, with its space; "" without changes."""
    if not changes:
        return ""
    return f" The farm has overlooked an effect of this: {join_names(changes, 3)}."
