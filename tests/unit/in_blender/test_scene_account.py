"""A scene is kept where that pays, and its checks stay within the budget of the one check."""

from itertools import pairwise

import pytest

from flamenco_p2p.common.check import budget
from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.in_blender.kept_scene.account import Account, is_check_due


def after_first_frame(preparing_s: float, frame_s: float) -> Account:
    costs = Costs(before_samples_s=preparing_s, evaluating_s=preparing_s / 2)
    costs.add_frame(frame_s, is_steady=False)
    return Account(costs)


def after_kept_frames(kept_preparing_s: float = 0.1) -> Account:
    account = after_first_frame(2, 4)
    account.begin()
    account.add_prepared(4)
    account.costs.before_samples_s = kept_preparing_s
    account.add_kept()
    account.add_kept()
    return account


def checks_in(frames: int) -> list[int]:
    """Return the frames of a job before which the scene is checked; the second one prepares it."""
    checked = [2]
    for frame in range(3, frames + 1):
        if is_check_due(frame - checked[-1] - 1, frames - frame + 1):
            checked.append(frame)
    return checked[1:]


@pytest.mark.parametrize(
    ("preparing_s", "frame_s", "frames_ahead", "pays"),
    [
        pytest.param(2, 4, 100, True, id="a card that waits half of the time"),
        pytest.param(2, 4, 3, False, id="the last frames"),
        pytest.param(2, 300, 1000, False, id="a processor at many samples"),
        pytest.param(0.005, 0.01, 100, False, id="a light scene"),
        pytest.param(0.0, 4, 100, False, id="an old Blender that tells no times"),
    ],
)
def test_keeping_begins_only_where_it_can_pay(
    preparing_s: float, frame_s: float, frames_ahead: int, *, pays: bool
) -> None:
    assert after_first_frame(preparing_s, frame_s).may_pay(frames_ahead) == pays


def test_a_short_job_is_checked_once_at_its_end() -> None:
    assert checks_in(40) == [40]


@pytest.mark.parametrize("frames", [50, 240, 5000])
def test_checks_take_no_more_than_their_share_and_go_on_to_the_end(frames: int) -> None:
    checked = checks_in(frames)
    assert len(checked) <= budget.most_checks(frames)
    assert checked[-1] == frames
    assert max(b - a for a, b in pairwise([2, *checked])) <= 2 * budget.FRAMES_PER_CHECK


@pytest.mark.parametrize(("kept_preparing_s", "is_useless"), [(1.9, True), (1.0, False)])
def test_a_scene_that_is_prepared_anew_anyway_is_let_go(
    kept_preparing_s: float, *, is_useless: bool
) -> None:
    assert after_kept_frames(kept_preparing_s).is_useless == is_useless


def test_an_interruption_costs_the_kept_scene_too() -> None:
    assert after_kept_frames().costs.interruption_s == 3
