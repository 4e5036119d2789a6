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


@pytest.mark.parametrize("case", ["animated_simplify, sharp", "displaced_object_that_moves, sharp"])
def test_the_comparison_notices_what_cycles_does_not_renew(
    forked_embedded: BlenderProgram, tmp_path: Path, case: str
) -> None:
    (result,) = try_group(forked_embedded.argv, tmp_path, "unsafe", only=case, unlisted=True)
    assert result["differ"]


@pytest.mark.parametrize(
    ("group", "only", "count"), [("properties", ".location", 6), ("random", "", 20)]
)
def test_no_scene_of_a_sample_is_kept_wrongly(
    forked_embedded: BlenderProgram, tmp_path: Path, group: str, only: str, count: int
) -> None:
    results = try_group(forked_embedded.argv, tmp_path, group, only=only, count=count)
    assert any(not one["obstacle"] for one in results)
    assert wrongly_kept(results) == []
