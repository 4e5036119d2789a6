"""A scene is kept where that pays, and its checks stay within the budget of the one check."""

import pytest

from flamenco_p2p.common.check import budget
from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.in_blender.kept_scene.account import Account


def after_first_frame(preparing_s: float, frame_s: float) -> Account:
    costs = Costs(before_samples_s=preparing_s, evaluating_s=preparing_s / 2)
    costs.add_frame(frame_s, is_steady=False)
    return Account(costs)


def checks_in(frames: int, *, kept_preparing_s: float = 0.1) -> tuple[Account, list[int]]:
    """Keep the scene for the frames of a job; return the frames that were checked."""
    account, checked = after_first_frame(2, 4), []
    account.begin()
    account.add_prepared(4)
    account.costs.before_samples_s = kept_preparing_s
    for frame in range(3, frames + 1):
        if account.is_check_due(frames - frame + 1):
            account.add_check()
            checked.append(frame)
        account.add_kept()
    return account, checked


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


def test_a_short_job_is_checked_in_its_middle() -> None:
    assert checks_in(16)[1] == [10]


@pytest.mark.parametrize("frames", [50, 240, 5000])
def test_checks_take_no_more_than_their_share_and_go_on(frames: int) -> None:
    account, checked = checks_in(frames)
    assert len(checked) <= budget.most_checks(account.frames)
    assert checked[-1] > frames / 2


@pytest.mark.parametrize(("kept_preparing_s", "is_useless"), [(1.9, True), (1.0, False)])
def test_a_scene_that_is_prepared_anew_anyway_is_let_go(
    kept_preparing_s: float, *, is_useless: bool
) -> None:
    assert checks_in(4, kept_preparing_s=kept_preparing_s)[0].is_useless == is_useless


def test_an_interruption_costs_the_kept_scene_too() -> None:
    account, _ = checks_in(4)
    assert account.costs.interruption_s == 3
