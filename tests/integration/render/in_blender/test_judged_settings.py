"""Shared images are only for scenes in which everything has been judged."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.in_blender import loader
from tests.integration.render.worker.test_held_frames import save
from tests.support.forked_blender import OPTIONS
from tests.trials import holds

pytestmark = pytest.mark.each_wheel

TOOLS = Path(holds.__file__).parent


def copy_of_package(folder):
    for package in loader.PACKAGES:
        shutil.copytree(package, folder / "program" / package.name)
    return folder / "program/in_blender"


def run(program, script, *arguments):
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", "-P", TOOLS / script]
    return subprocess.run([*argv, "--", *arguments], capture_output=True, text=True, check=False)


def with_package(program, package):
    """Return an embedded Blender that loads a copy of `in_blender`."""
    return structs.replace(program, argv=(*program.argv[:-1], str(package / "embedded_blender.py")))


@pytest.fixture(scope="module")
def taken_off(forked_embedded, tmp_path_factory):
    folder = tmp_path_factory.mktemp("judged")
    package = copy_of_package(folder)
    done = run(
        with_package(forked_embedded, package), "taken_off.py", package, folder / "found.json"
    )
    assert done.returncode == 0, done.stderr[-3000:]
    return json.loads((folder / "found.json").read_bytes())


def test_all_that_this_blender_has_is_judged(forked):
    done = run(forked, "unjudged.py")
    assert done.returncode == 0, f"See judged_settings.txt:\n{done.stdout}{done.stderr[-3000:]}"


def test_a_scene_that_uses_something_unjudged_is_not_shared(taken_off):
    for one in taken_off["uses"]:
        assert one["word"].strip("<>") in one["after"], one


def test_other_scenes_are_shared(taken_off):
    assert [one for one in taken_off["uses"] if one["before"]] == []


def test_whichever_property_is_taken_off_is_noticed(taken_off):
    found = taken_off["overlooked"]
    assert (found["by the lane"], found["by the search"]) == ([], [])
    assert found["words"] > 2500
    assert found["types met"] > 50


def test_without_one_property_the_lane_fails(forked_embedded, tmp_path):
    package = copy_of_package(tmp_path)
    listed = package / "scene/judged_settings.txt"
    listed.write_text(re.sub(r"\bfilm_transparent\b", "", listed.read_text("utf-8")), "utf-8")
    lane = run(with_package(forked_embedded, package), "unjudged.py")
    assert lane.returncode
    assert "RenderSettings: film_transparent\n" in lane.stdout


def test_properties_of_addons_end_neither_holds_nor_sharing(forked_embedded, tmp_path):
    addon = """
bpy.types.Object.tag = bpy.props.StringProperty()
bpy.types.ShaderNodeBsdfPrincipled.is_checked = bpy.props.BoolProperty()
scene.objects["Cube"].tag = "hero"
bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"].is_checked = True
from flamenco_p2p_loaded.in_blender.keys.key_pass import make_keys
from flamenco_p2p_loaded.in_blender.ranges.range_limits import why_in_one_piece
first, second = make_keys(scene, [1, 2]).values()
assert first == second and not why_in_one_piece(scene)
"""
    save(forked_embedded, tmp_path, addon)
