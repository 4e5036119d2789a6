"""Where the farm would let Cycles keep a scene, the pixels are those without; see `trials`."""

from pathlib import Path

import pytest

from flamenco_p2p.worker.programs import BlenderProgram
from tests.trials.kept_scene.__main__ import try_group, wrongly_kept

pytestmark = pytest.mark.main_blender


@pytest.mark.each_wheel
def test_everyday_shots_are_kept_with_equal_pixels(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    results = try_group(forked_embedded.argv, tmp_path, "safe", only="blurred")
    assert len(results) > 20
    assert [one for one in results if one["obstacle"] or one["differ"] or not one["moves"]] == []


@pytest.mark.each_wheel
def test_no_shot_is_kept_that_cycles_may_get_wrong(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    results = try_group(forked_embedded.argv, tmp_path, "unsafe", only="blurred")
    assert len(results) > 10
    assert [one["name"] for one in results if not one["obstacle"]] == []


@pytest.mark.parametrize(
    ("group", "case"),
    [
        ("unsafe", "animated_simplify, sharp"),
        ("unsafe", "displaced_object_that_moves, sharp"),
        ("unsafe", "corrective_smooth_with_changing_weights, sharp"),
        ("shaders", "distance in group in hair's alpha"),
        ("shaders", "layer's path in colour"),
        ("shaders", "position in override in displacement"),
    ],
)
def test_what_cycles_does_not_renew_is_noticed_and_not_listed(
    forked_embedded: BlenderProgram, tmp_path: Path, group: str, case: str
) -> None:
    (result,) = try_group(forked_embedded.argv, tmp_path, group, only=case, unlisted=True)
    assert result["differ"]
    assert result["obstacle"]


@pytest.mark.parametrize(
    ("group", "only", "count"),
    [("properties", ".location", 6), ("random", "", 20), ("shaders", "", 10), ("pairs", "", 6)],
)
def test_no_scene_of_a_sample_is_kept_wrongly(
    forked_embedded: BlenderProgram, tmp_path: Path, group: str, only: str, count: int
) -> None:
    results = try_group(forked_embedded.argv, tmp_path, group, only=only, count=count)
    assert any(not one["obstacle"] for one in results)
    assert wrongly_kept(results) == []
