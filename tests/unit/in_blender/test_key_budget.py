"""Keys cost a small share of the render time, or a part of what they save."""

from typing import NamedTuple

import pytest

from flamenco_p2p.in_blender.holds.key_budget import FIRST_FRAMES, KeyBudget, PassCost

pytestmark = pytest.mark.on_windows


class Outcome(NamedTuple):
    share: float  # of the time of Blender alone
    passes: int
    keyed: int


def run_job(frames, frame_s, set_s, key_s, *, on_twos=False, seems_held=False) -> Outcome:
    """Render frames in a row. `set_s`: one evaluation of the set."""
    budget, total_s, passes, keyed = KeyBudget(frames), 0.0, 0, set()
    for frame in range(frames):
        if on_twos and frame % 2 and {frame, frame - 1} <= keyed:
            budget.add_copy(frame_s)
            continue
        total_s += frame_s
        budget.add_render(frame_s)
        cost = PassCost(set_s, 2 * set_s)
        while due := budget.next_pass(cost, has_key=frame in keyed, seems_held=seems_held):
            count = max(1, min(due.frames, int((due.limit_s - set_s) / key_s)))
            order = [one for one in (*range(frame, frames), *range(frame)) if one not in keyed]
            keyed.update(order[:count])
            seconds = set_s + count * key_s
            budget.add_pass(cost, seconds, keyed=count, held=on_twos * count // 2)
            total_s, passes = total_s + seconds + cost.interruption_s, passes + 1
            cost = PassCost(set_s, 0.0)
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


def test_a_light_scene_gets_keys_after_its_first_frame():
    budget = KeyBudget(100)
    budget.add_render(0.01)
    due = budget.next_pass(PassCost(0.01, 0.02), has_key=False, seems_held=False)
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


def test_holds_do_not_pay_for_keys_that_take_longer_than_frames():
    assert run_job(2000, 0.02, 0.005, 0.05, on_twos=True, seems_held=True).share <= 1.03
