"""Raw passes are kept only where saving them costs under 2 % of a frame's time."""

import pytest

from flamenco_p2p.in_blender.raw_passes.saving_cost import SavingCost

pytestmark = pytest.mark.on_windows


def verdicts(cost, *shares):
    found = []
    for share in shares:
        cost.add_saved(10, 10 * share)
        found.append(cost.goes_on)
    return found


def test_cheap_passes_are_kept_despite_a_slow_start_and_a_stall_of_the_disk():
    assert verdicts(SavingCost(), 0.05, 0.01, 0.3, 0.01) == [True] * 4


def test_very_costly_passes_are_tried_once():
    assert verdicts(SavingCost(), 0.2) == [False]


def test_slightly_costly_passes_are_given_up_with_the_third_frame():
    assert verdicts(SavingCost(), 0.021, 0.021, 0.021) == [True, True, False]


def test_saving_resumes_once_frames_are_clearly_long_enough():
    verdicts(cost := SavingCost(), 0.2)
    cost.add_unsaved(110)
    assert not cost.goes_on
    cost.add_unsaved(210)
    assert cost.goes_on
