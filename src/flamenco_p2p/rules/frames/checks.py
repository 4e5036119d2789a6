"""Choose which reusable frames a new version renders anyway as a check, and word a failed check.

`common/check/budget` limits their number. Holds are checked by the same rule inside Blender.
"""

from collections.abc import Collection, Sequence, Set
from itertools import groupby, pairwise
from typing import Final, NamedTuple

from flamenco_p2p.common.check import budget
from flamenco_p2p.common.frames.keys import spread_order
from flamenco_p2p.common.notices import Notice
from flamenco_p2p.common.notices.remarks import KEPT_DIFFERS
from flamenco_p2p.common.text import join_names
from flamenco_p2p.farm.checks import (
    LONGEST_EDIT,
    MOST_CHECKED_FRAMES,
    MOST_EDITS,
    CheckedFrame,
    CheckPlan,
)

# Miniatures are small, quick renders that check reused frames. The job waits for them, so their
# time is capped; the rest of the time for checks goes to frames in full size.
LONGEST_MINIATURES_S: Final = 180.0

# Miniatures are rendered in sweeps from a shot's start to its end. The first has this many frames.
_FIRST_SWEEP: Final = 4
_SWEEP_GROWTH: Final = 4


class Doubts(NamedTuple):
    """The reasons to doubt the frames that a new version could reuse.

    For `frames`, only their keys (digests of the scene) say that they are unchanged; neither files
    nor miniatures (small test renders) confirm it. `spent_share` is the share of the saved render
    time that miniatures have used up. `edits` describes what has changed in the files.
    """

    frames: Set[int] = frozenset()
    spent_share: float = 0.0
    edits: Sequence[str] = ()


def checked_frames(
    frames: Sequence[int], unchanged: Set[int], comparable: Set[int], doubts: Doubts
) -> list[int]:
    """Return the frames to render as a check, the most suspicious ones first.

    `frames` are all frames of the job, in order. `comparable` are those `unchanged` frames for
    which an earlier picture can be compared.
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
    """Return which reused frames a job renders anyway, to check that reusing them is right.

    `kept` are the checks of frames from an earlier version, which have been chosen already.
    `finished_again` are the frames that are made from raw passes, some of which are chosen here.
    """
    chosen = checked_frames(frames, finished_again, finished_again, doubts)
    return CheckPlan(
        kept=tuple(kept),
        # One frame is left out, as the manager also checks the first frame made from raw passes.
        finished_again=tuple(chosen[:-1]),
        edits=tuple(one[:LONGEST_EDIT] for one in doubts.edits[:MOST_EDITS]),
    )


def _spread(frames: Collection[int], count: int) -> list[int]:
    """Return up to `count` of the frames, evenly spread over them."""
    ordered, count = sorted(frames), min(count, len(frames))
    return [ordered[(2 * at + 1) * len(ordered) // (2 * count)] for at in range(count)]


def miniature_order(frames: Collection[int]) -> list[int]:
    """Return the order in which to render small test pictures: in ever finer sweeps of the shot.

    Each sweep ascends, as Blender is only quick at going forward in time.
    """
    left, size, ordered = spread_order(frames), _FIRST_SWEEP, []
    while left:
        ordered += sorted(left[:size])
        left, size = left[size:], size * _SWEEP_GROWTH
    return ordered


def failure_notice(changes: Sequence[str]) -> Notice:
    """Return the remark that a reused frame differs from a fresh render of it.

    `changes` are the edits of the scene whose effect the farm may have missed.
    """
    return Notice(KEPT_DIFFERS, {"overlooked": overlooked(changes)} if changes else {})


def with_edits(remark: Notice, plan: CheckPlan | None) -> Notice:
    """Add the scene's edits from `plan` to a remark that a reused frame differs, if it has none."""
    if remark.code != KEPT_DIFFERS or "overlooked" in remark.values or plan is None:
        return remark
    return failure_notice(plan.edits)


def overlooked(changes: Sequence[str]) -> str:
    """Return a sentence about the overlooked changes, with a leading space; "" without changes."""
    if not changes:
        return ""
    return f" The farm has overlooked an effect of this: {join_names(changes, 3)}."
