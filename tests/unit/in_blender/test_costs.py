"""The record of what the steps of a shot cost in Blender."""

from flamenco_p2p.in_blender.costs import Costs


def test_a_first_frame_that_was_sampled_but_not_saved_has_no_share_of_waiting():
    costs = Costs(sampling_s=0.5)
    assert costs.waiting_share == 0
    costs.add_frame(2.0, is_steady=True)
    assert costs.waiting_share == 0.75
