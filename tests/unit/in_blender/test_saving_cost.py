"""Raw passes are kept where they cost under 2 % of a steady frame, and a change pays its way."""

import pytest

from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.in_blender.raw_passes.saving_cost import SavingCost


def verdicts(*shares):
    cost, found = SavingCost(Costs(steady_s=10)), []
    for share in shares:
        cost.add_kept(10 * share)
        found.append(cost.goes_on)
    return found


def test_cheap_passes_are_kept_despite_a_slow_start_and_a_stall_of_the_disk():
    assert verdicts(0.05, 0.01, 0.3, 0.01) == [True] * 4


def test_very_costly_passes_are_tried_once():
    assert verdicts(0.2) == [False]


def test_slightly_costly_passes_are_given_up_with_the_third_frame():
    assert verdicts(0.021, 0.021, 0.021) == [True, True, False]


def test_saving_resumes_once_steady_frames_are_clearly_long_enough():
    cost = SavingCost(costs := Costs(steady_s=10))
    cost.add_kept(2)
    for frame_s, is_steady, goes_on in ((500, False, False), (110, True, False), (210, True, True)):
        costs.begin_request()
        costs.add_frame(frame_s, is_steady=is_steady)
        cost.add_not_kept(0)
        assert cost.goes_on == goes_on


def test_a_heavy_set_is_only_interrupted_once_writing_has_cost_as_much():
    cost = SavingCost(Costs(evaluating_s=5, keeps_set=True, steady_s=1))
    cost.add_kept(0.5)
    frames = 1
    while cost.goes_on:
        assert not cost.is_worth
        cost.add_not_kept(0.25)
        frames += 1
    assert frames == 39


@pytest.mark.parametrize(("renders_ahead", "goes_on"), [(20, True), (200, False)])
def test_a_long_job_pays_for_the_interruption_at_once(renders_ahead, goes_on):
    costs = Costs(evaluating_s=5, keeps_set=True, steady_s=1, renders_ahead=renders_ahead)
    cost = SavingCost(costs)
    cost.add_kept(0.5)
    for writing_s in (0.25, 2.0):  # one stall of the disk decides nothing
        cost.add_not_kept(writing_s)
    assert cost.goes_on == goes_on
