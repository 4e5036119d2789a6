"""Frames from raw passes equal those of a render. `tests.trials.looks` tries more pairs."""

import pytest

from tests.trials.looks.__main__ import try_pairs

pytestmark = [pytest.mark.on_windows, pytest.mark.each_wheel]

ANOTHER_LOOK = [
    (["view_layers", "passes", "stereo"], ["exposure", "all_passes_in_the_file"]),
    (["cryptomatte", "transparency", "odd_size"], ["matte", "file_outputs"]),
    (["aovs_and_light_groups", "border"], ["glare", "burnt_in_text", "file_format"]),
    (["shadow_catcher", "motion_blur"], ["view_transform", "pass_over_the_picture"]),
]
ANOTHER_RENDER = [([], [edit]) for edit in ("new_pass", "exposure_of_cycles", "other_background")]
UNSUITED = [
    ([part], ["exposure"])
    for part in ("freestyle", "other_scene_in_the_compositor", "unused_layer_in_the_compositor")
]


@pytest.fixture(scope="module")
def results(forked_embedded, tmp_path_factory):
    pairs = [*ANOTHER_LOOK, *ANOTHER_RENDER, *UNSUITED]
    found = try_pairs(forked_embedded.argv, tmp_path_factory.mktemp("looks"), pairs=pairs)
    return lambda some: [one for one in found if (one["first"], one["edits"]) in some]


def test_another_look_gives_the_files_of_a_render(results):
    outcomes = [(one["is_finished_again"], one["differing"]) for one in results(ANOTHER_LOOK)]
    assert outcomes == [(True, [])] * len(ANOTHER_LOOK)


def test_a_change_that_the_engine_sees_changes_the_key_of_the_render(results):
    assert [one["has_same_keys"] for one in results(ANOTHER_RENDER)] == [False] * 3


def test_a_scene_that_raw_passes_cannot_finish_is_rendered(results):
    assert [one["is_finished_again"] for one in results(UNSUITED)] == [False] * 3
