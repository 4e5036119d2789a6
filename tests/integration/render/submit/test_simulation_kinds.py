"""The worker, the panel, the file reader and Bake, Then Render agree on what is not baked."""

import json
from typing import NamedTuple

import pytest
from PIL import Image

from flamenco_p2p.common.tables.simulation_kinds import SimulationKind
from flamenco_p2p.submit.blend.dependencies import DependencyTracer
from tests.support.projects.blenders import BOTH, NEW, run_script
from tests.unit.jobtypes.in_this_process import compile_here, shipped
from tests.unit.jobtypes.test_golden import SAMPLE

pytestmark = pytest.mark.each_wheel


class Answers(NamedTuple):
    evaluates: bool  # the worker, the earlier frames
    panel_warns: bool
    problems: list[str]  # their kinds, from the file reader


UNBAKED = Answers(evaluates=True, panel_warns=True, problems=["unbaked"])
ONLY_EVALUATED = Answers(evaluates=True, panel_warns=False, problems=[])
STILL = Answers(evaluates=False, panel_warns=False, problems=[])


@pytest.fixture(scope="module", params=BOTH)
def blender(request):
    return request.param


@pytest.fixture(scope="module")
def scenes(blender, tmp_path_factory):
    folder = tmp_path_factory.mktemp("simulations")
    bake = compile_here(shipped("bake_then_render.js"), SAMPLE).tasks[0]
    arguments = bake.commands[0]["parameters"]["args"]
    (folder / "bake.py").write_text(arguments[arguments.index("--") - 1], "utf-8")
    run_script(blender, "make_simulation_kinds", folder)
    return folder


def answers_in(folder):
    """Return the answers of all sides, by the name of the scene."""
    found = {}
    for path in folder.rglob("*.blend"):
        tracer = DependencyTracer(path.as_posix())
        tracer.run()
        in_blender = json.loads(path.with_suffix(".json").read_bytes())
        problems = [problem.kind for problem in tracer.problems]
        found[path.stem] = Answers(**in_blender, problems=problems)
    assert found
    return found


def test_each_kind_is_reported_once_without_a_bake(scenes, blender):
    found = answers_in(scenes / "to_bake")
    untried = {kind for kind in SimulationKind if kind.name.lower() not in found}
    assert untried <= {SimulationKind.FLUID if blender == NEW else SimulationKind.ZONE}
    if "zone" in found:  # Python cannot see its bake, so the panel shows the reader's problem
        assert found.pop("zone") == UNBAKED._replace(panel_warns=False)
    assert found == dict.fromkeys(found, UNBAKED)


def test_the_job_type_bakes_each_kind(scenes):
    found = answers_in(scenes / "baked")
    if "zone" in found:
        assert found.pop("zone") == ONLY_EVALUATED
    assert found == dict.fromkeys(found, STILL)


def test_hair_is_still_in_the_picture_after_the_job_types_bake(scenes, blender, tmp_path):
    def reach(file):
        run_script(blender, "render_hair_alone", scenes / file, tmp_path / "hair.png")
        with Image.open(tmp_path / "hair.png") as picture:
            left, _, right, _ = picture.getchannel("A").getbbox() or (0, 0, 0, 0)
        return right - left

    assert reach("baked/hair/hair.blend") > 0.7 * reach("to_bake/hair.blend") > 0


def test_earlier_frames_are_also_evaluated_where_no_bake_is_asked_for(scenes):
    found = answers_in(scenes / "only_evaluated")
    assert found == dict.fromkeys(found, ONLY_EVALUATED)


def test_physics_that_move_nothing_are_no_simulation(scenes):
    found = answers_in(scenes / "still")
    assert found == dict.fromkeys(found, STILL)


def test_an_external_cache_brings_only_its_own_files(scenes):
    """Blender 5.2 saves an empty path of such a cache as the root of the disk."""
    (scenes / "external/deeper").mkdir()
    for name in ("letter.txt", "deeper/other_000001_00.bphys"):
        (scenes / "external" / name).write_text("private")
    tracer = DependencyTracer((scenes / "only_evaluated/external_cache.blend").as_posix())
    tracer.run()
    names = {path.rpartition("/")[2] for path in tracer.files}
    assert names == {"external_cache.blend", "run_000001_00.bphys"}
