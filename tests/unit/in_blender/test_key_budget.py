"""Keys cost a small share of the render time, or a part of what they save."""

from typing import NamedTuple

import pytest

from flamenco_p2p.in_blender.costs import Costs
from flamenco_p2p.in_blender.holds.key_budget import FIRST_FRAMES, KeyBudget


class Outcome(NamedTuple):
    share: float  # of the time of Blender alone
    passes: int
    keyed: int


def run_job(
    frames, frame_s, set_s, key_s, *, on_twos=False, seems_held=False, stepped_share=0.0
) -> Outcome:
    """Render frames in a row. `set_s`: one evaluation of the set."""
    costs = Costs(
        evaluating_s=set_s, keeps_set=True, steady_s=frame_s, reading_s=key_s * bool(stepped_share)
    )
    budget, total_s, passes, keyed = KeyBudget(frames, costs, stepped_share), 0.0, 0, set()
    for frame in range(frames):
        if on_twos and frame % 2 and {frame, frame - 1} <= keyed:
            budget.add_copy(frame_s)
            continue
        total_s += frame_s
        budget.add_render(frame)
        interrupts = True
        while due := budget.next_pass(
            interrupts=interrupts, has_key=frame in keyed, seems_held=seems_held
        ):
            count = max(1, min(due.frames, int((due.limit_s - set_s) / key_s)))
            order = [one for one in (*range(frame, frames), *range(frame)) if one not in keyed]
            keyed.update(order[:count])
            seconds = set_s + count * key_s
            budget.add_pass(seconds, interrupts=interrupts, keyed=count, held=on_twos * count // 2)
            total_s, passes = total_s + seconds + interrupts * costs.interruption_s, passes + 1
            interrupts = False
    return Outcome(total_s / (frames * frame_s), passes, len(keyed))


@pytest.mark.parametrize("seems_held", [False, True])
@pytest.mark.parametrize("key_s", [0.002, 0.05, 1])
@pytest.mark.parametrize("set_s", [0.005, 0.3, 2])
@pytest.mark.parametrize(("frames", "frame_s"), [(2000, 0.05), (60, 2), (250, 60)])
def test_keys_that_save_nothing_cost_little(frames, frame_s, set_s, key_s, seems_held):
    outcome = run_job(frames, frame_s, set_s, key_s, seems_held=seems_held)
    unforeseen = key_s / (frames * frame_s)  # only the first key shows what one costs
    assert outcome.share <= (1.03 if seems_held else 1.015) + unforeseen
    assert outcome.passes <= 10


@pytest.mark.parametrize(("machines", "is_due"), [(1, True), (20, False)])
def test_a_blender_borrows_from_the_frames_that_it_can_expect(machines, is_due):
    budget = KeyBudget(240, Costs(evaluating_s=10, keeps_set=True, steady_s=30))
    for turn in range(3):
        budget.add_render(turn * machines)
    assert bool(budget.next_pass(interrupts=True, has_key=False, seems_held=False)) == is_due


def test_a_light_scene_gets_keys_after_its_first_frame():
    budget = KeyBudget(100, Costs(evaluating_s=0.01, keeps_set=True, steady_s=0.01))
    budget.add_render(0)
    due = budget.next_pass(interrupts=True, has_key=False, seems_held=False)
    assert due.frames == FIRST_FRAMES


@pytest.mark.parametrize("seems_held", [False, True])
def test_a_minute_on_a_heavy_set_is_not_interrupted(seems_held):
    assert run_job(120, 0.5, 2, 0.01, seems_held=seems_held).passes == 0


def test_long_frames_all_get_keys():
    assert run_job(250, 60, 2, 0.1).keyed == 250


@pytest.mark.parametrize(
    ("frames", "frame_s", "set_s", "key_s"),
    [(48, 2, 0.01, 0.03), (100, 5, 2, 0.05), (500, 30, 5, 1)],
)
def test_twos_take_little_more_than_half(frames, frame_s, set_s, key_s):
    assert run_job(frames, frame_s, set_s, key_s, on_twos=True, seems_held=True).share <= 0.56


@pytest.mark.parametrize("frames", [48, 96, 480])
def test_a_heavy_set_gets_keys_if_its_keyframes_show_twos(frames):
    outcome = run_job(frames, 1.5, 2, 0.02, on_twos=True, seems_held=True, stepped_share=0.5)
    assert outcome.share <= 0.65


@pytest.mark.parametrize("frames", [24, 48, 96, 480])
def test_keyframes_that_only_seem_to_be_on_twos_cost_little(frames):
    assert run_job(frames, 1.5, 2, 0.02, seems_held=True, stepped_share=0.5).share <= 1.1


def test_holds_do_not_pay_for_keys_that_take_longer_than_frames():
    assert run_job(2000, 0.02, 0.005, 0.05, on_twos=True, seems_held=True).share <= 1.03
