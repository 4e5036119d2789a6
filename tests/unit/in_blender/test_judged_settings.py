"""Holds and shared images are only for scenes in which everything has been judged."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.in_blender import loader
from tests import holds
from tests.forked_blender import OPTIONS
from tests.unit.worker.blender.held_scenes import stepped
from tests.unit.worker.blender.test_held_frames import render, save

TOOLS = Path(holds.__file__).parent


def run(program, script, *arguments):
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", "-P", TOOLS / script]
    return subprocess.run([*argv, "--", *arguments], capture_output=True, text=True, check=False)


def with_package(program, package):
    """Return an embedded Blender that loads a copy of `in_blender`."""
    return structs.replace(program, argv=(*program.argv[:-1], str(package / "embedded_blender.py")))


@pytest.fixture(scope="module")
def taken_off(forked_embedded, tmp_path_factory):
    folder = tmp_path_factory.mktemp("judged")
    package = shutil.copytree(loader.FOLDER, folder / "program/in_blender")
    done = run(
        with_package(forked_embedded, package), "taken_off.py", package, folder / "found.json"
    )
    assert done.returncode == 0, done.stderr[-3000:]
    return json.loads((folder / "found.json").read_bytes())


def test_all_that_this_blender_has_is_judged(forked):
    done = run(forked, "unjudged.py")
    assert done.returncode == 0, f"See judged_settings.txt:\n{done.stdout}{done.stderr[-3000:]}"


def test_a_scene_that_uses_something_unjudged_has_no_holds_and_is_not_shared(taken_off):
    for one in taken_off["uses"]:
        name, after = one["word"].strip("<>"), one["after"]
        assert not after["is_held"], one
        assert name in after["why"], one
        assert name in after["whole"] or one["is_keyed"], one  # an image has only one frame


def test_other_scenes_keep_their_holds_and_are_shared(taken_off):
    kept = {"is_held": True, "why": "", "whole": ""}
    assert [one for one in taken_off["uses"] if one["before"] != kept] == []


def test_whichever_property_is_taken_off_is_noticed(taken_off):
    found = taken_off["overlooked"]
    assert (found["by the lane"], found["by the proof"]) == ([], [])
    assert found["words"] > 2500
    assert found["types met"] > 50


def test_without_one_property_the_lane_fails_and_its_scenes_render_every_frame(
    embedded_blender, forked_embedded, tmp_path
):
    package = shutil.copytree(loader.FOLDER, tmp_path / "program/in_blender")
    listed = package / "scene/judged_settings.txt"
    listed.write_text(re.sub(r"\bfilm_transparent\b", "", listed.read_text("utf-8")), "utf-8")
    lane = run(with_package(forked_embedded, package), "unjudged.py")
    assert lane.returncode
    assert "RenderSettings: film_transparent\n" in lane.stdout
    copy = with_package(embedded_blender, package)
    for is_used, copied in ((False, 2), (True, 0)):
        save(forked_embedded, tmp_path, f"r.film_transparent = {is_used}" + stepped(1, 8, 12))
        context = render(copy, tmp_path / str(is_used))
        assert (context.holds.copied, context.steps) == (copied, 4), "\n".join(context.output())
        why = "even if it is held: the unknown setting RenderSettings.film_transparent in “Scene”"
        assert (why in "".join(context.output())) == is_used


def test_properties_of_addons_do_not_end_holds(forked_embedded, tmp_path):
    addon = """
bpy.types.Object.tag = bpy.props.StringProperty()
bpy.types.ShaderNodeBsdfPrincipled.is_checked = bpy.props.BoolProperty()
scene.objects["Cube"].tag = "hero"
bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"].is_checked = True
from flamenco_p2p_in_blender.holds.hold_proof import HoldProof
assert HoldProof(scene).is_held(1, 2)
"""
    save(forked_embedded, tmp_path, addon)
