"""Frames that are proved unchanged are so. `tests.trials.changed_frames` tries more pairs."""

import pytest

from tests.trials.changed_frames import EDITS
from tests.trials.changed_frames.__main__ import recall, try_pairs

pytestmark = pytest.mark.bpy("5.2")

TRAPS = (
    "cycle", "under_a_muted_curve", "extent_of_an_action", "moved_strip", "action_constraint",
    "stretched_time", "blur_around", "vectors", "moved_cut", "driven_by_the_end",
    "cloth_that_swings", "script_that_remembers", "excluded_collection", "bone_that_deforms",
    "active_output", "random_by_name", "repainted_texture", "keys_in_a_library",
    "driven_by_a_speaker", "stamped_times", "counted_frames", "random_texture",
    "pose_of_a_library_under_other_keys",
)  # fmt: skip


def some_of(wanted):
    return [*enumerate(name for name, (kind, *_) in EDITS.items() if kind == wanted)][1::2]


@pytest.mark.each_wheel
def test_no_trap_gets_a_changed_frame_kept(tmp_path):
    results = try_pairs(tmp_path, enumerate(TRAPS))
    assert [(one.pair, one.fault) for one in results if one.fault] == []


def test_harmless_edits_keep_all_frames(tmp_path):
    results = try_pairs(tmp_path, some_of("harmless"))
    assert [(one.pair, one.fault) for one in results if one.fault] == []


def test_edits_of_keys_keep_the_unchanged_frames(tmp_path):
    results = try_pairs(tmp_path, some_of("keys"))
    found, true = recall(results)
    assert [(one.pair, one.fault) for one in results if one.fault] == []
    assert found >= 0.9 * true > 40
