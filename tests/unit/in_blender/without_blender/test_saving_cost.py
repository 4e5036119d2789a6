"""Raw passes are kept only where saving them costs under 2 % of a frame's time."""

from flamenco_p2p.in_blender.raw_passes.saving_cost import SavingCost


def test_cheap_passes_are_kept_despite_one_stall_of_the_disk():
    cost = SavingCost()
    assert [cost.add_saved(10, cost_s) for cost_s in (0.1, 3, 0.1)] == [True] * 3
    assert cost.goes_on


def test_very_costly_passes_are_tried_once():
    cost = SavingCost()
    assert not cost.add_saved(1, 0.2)
    assert not cost.goes_on


def test_slightly_costly_passes_are_tried_three_times_and_never_kept():
    cost = SavingCost()
    tries = [(cost.add_saved(1, 0.021), cost.goes_on) for _ in range(3)]
    assert tries == [(False, True), (False, True), (False, False)]


def test_saving_resumes_once_frames_are_clearly_long_enough():
    cost = SavingCost()
    cost.add_saved(1, 0.2)
    cost.add_unsaved(11)
    assert not cost.goes_on
    cost.add_unsaved(21)
    assert cost.goes_on
