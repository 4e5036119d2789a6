"""The check looks where something is suspicious, and stays within its share of the saved time."""

from hypothesis import given
from hypothesis import strategies as st

from flamenco_p2p.common.check import budget
from flamenco_p2p.common.notices import Notice, remarks
from flamenco_p2p.farm.checks import CheckPlan
from flamenco_p2p.rules.frames.checks import (
    Doubts,
    check_plan,
    checked_frames,
    failure_notice,
    miniature_order,
    with_edits,
)

FRAMES = range(1, 301)
some_frames = st.sets(st.sampled_from(FRAMES))


def test_a_fix_that_both_witnesses_confirm_is_checked_at_its_ends():
    unchanged = {*range(1, 121)} - {*range(50, 62)}
    checked = checked_frames(range(1, 121), unchanged, unchanged, Doubts())
    assert (checked[:2], len(checked)) == ([49, 62], 3)


def test_neighbours_are_those_of_the_job_and_not_of_missing_files():
    frames, unchanged = range(0, 100, 10), {0, 10, 20, 30, 40, 50, 60, 70}
    assert checked_frames(frames, unchanged, unchanged - {10}, Doubts()) == [70]


def test_each_edit_that_has_changed_no_key_is_checked():
    unchanged = {*FRAMES}
    checked = checked_frames(FRAMES, unchanged, unchanged, Doubts({7, *range(200, 260)}))
    assert checked[:2] == [7, 230]
    assert len(checked) == 15
    assert all(200 <= frame < 260 for frame in checked[1:])


def test_the_only_check_of_a_short_shot_goes_to_a_doubted_frame():
    unchanged = {1, 2, 3, 6, 7, 8}
    assert checked_frames(range(1, 9), unchanged, unchanged, Doubts({8})) == [8]


@given(some_frames, some_frames, st.floats(0, 0.1))
def test_one_frame_is_always_checked_and_never_more_than_the_share(unchanged, doubted, spent):
    checked = checked_frames(FRAMES, unchanged, unchanged, Doubts(doubted, spent))
    assert len({*checked} & unchanged) == len(checked)
    assert bool(checked) == bool(unchanged)
    assert len(checked) <= max(1, (budget.SHARE - spent) * len(unchanged) + 1e-6)


def test_the_plan_leaves_one_check_of_raw_passes_to_the_manager():
    doubts = Doubts({*FRAMES}, edits=["x" * 999] * 9)
    assert check_plan(FRAMES, [], {1, 2, 3}, doubts).finished_again == ()
    plan = check_plan(FRAMES, [], {*FRAMES}, doubts)
    assert (len(plan.finished_again), len(plan.edits), len(plan.edits[0])) == (14, 4, 300)


@given(some_frames)
def test_miniatures_cover_each_frame_in_a_few_sweeps(frames):
    order = miniature_order(frames)
    assert sorted(order) == sorted(frames)
    assert sum(map(int.__gt__, order, order[1:])) <= 3


def test_a_failure_names_what_blender_has_seen_or_else_the_edits():
    plan = CheckPlan(edits=("wood.png changed",))
    assert "wood.png changed" in str(with_edits(failure_notice([]), plan))
    assert "wood.png" not in str(with_edits(failure_notice(["location changed"]), plan))
    assert str(with_edits(Notice(remarks.KEPT_DIFFERS), None)).endswith("is rendered.")
