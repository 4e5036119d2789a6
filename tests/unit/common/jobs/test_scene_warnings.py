"""The one check of a scene before its submission."""

import pytest

from flamenco_p2p.common.jobs.scene_warnings import SceneFacts, is_solved, scene_warnings
from flamenco_p2p.common.notices import Notice, remarks, said, warnings, words
from flamenco_p2p.rules.errors import unrepeated


@pytest.mark.parametrize(
    ("facts", "code"),
    [
        ({"has_camera": False}, warnings.NO_CAMERA),
        ({"has_camera": False, "cameras": ["Wide"]}, warnings.CAMERA_TO_CHOOSE),
        ({"has_layer": False}, warnings.NO_LAYER),
        ({"engine": "LUX"}, warnings.OTHER_ENGINE),
        ({"engine": "LUX", "is_before_eevee": True}, warnings.FORMER_ENGINE),
        ({"is_reversed": True}, warnings.REVERSED_RANGE),
        ({"has_empty_region": True}, warnings.EMPTY_REGION),
        ({"processor_denoises": True}, warnings.PROCESSOR_DENOISES),
        ({"unbaked": 1}, warnings.UNBAKED),
        ({"unbaked": 2}, warnings.SEVERAL_UNBAKED),
        ({"has_unbaked_bodies": True}, warnings.UNBAKED_BODIES),
        ({"in_order_because": "it has cloth"}, warnings.IN_ORDER),
    ],
)
def test_each_fact_has_its_warning(facts, code):
    [warning] = scene_warnings(SceneFacts("Night", **facts))
    assert warning.code == code
    assert words(warning).line != words(warning).details


def test_a_usual_scene_has_none():
    assert [*scene_warnings(SceneFacts("Night", engine="CYCLES", cameras=["Wide"]))] == []


def test_a_job_can_solve_some():
    assert is_solved("unbaked", job_type="bake-then-render")
    assert is_solved("camera", overridden={"scene.camera": "Wide"})
    assert not is_solved("unbaked", job_type="simple-blender-render", overridden=["camera"])
    assert not is_solved("layers", job_type="bake-then-render", overridden=["camera"])


def test_a_remark_about_a_file_gives_way_to_a_warning_about_it():
    wood = Notice(warnings.MISSING, {"path": r"C:\maps\wood.png"})
    oak = Notice(warnings.MISSING, {"path": "/maps/oak.png"})
    seen = [Notice(remarks.MISSING, {"path": f"/C/maps/{one}.png"}) for one in ("wood", "oak")]
    kept = [Notice(remarks.MISSING, {"path": "/maps/steel.png"}), said("It is dark.")]
    assert unrepeated([*seen, *kept], [wood, oak, Notice(warnings.UNBAKED)]) == kept
