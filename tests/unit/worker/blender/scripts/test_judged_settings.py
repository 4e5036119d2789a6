"""Holds and shared images are only for scenes in which everything has been judged."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import pytest
from msgspec import structs

from flamenco_p2p.worker.blender import devices
from flamenco_p2p.worker.commands import blender
from flamenco_p2p.worker.programs import SCRIPTS
from tests import holds
from tests.forked_blender import OPTIONS
from tests.unit.worker.blender.held_scenes import stepped
from tests.unit.worker.blender.test_held_frames import render, save

TOOLS = Path(holds.__file__).parent


def run(program, script, *arguments):
    argv = [*program.argv, *OPTIONS, "--python-exit-code", "3", "-P", TOOLS / script]
    return subprocess.run([*argv, "--", *arguments], capture_output=True, text=True, check=False)


def copy_of_scripts(folder):
    shutil.copytree(SCRIPTS.parents[2] / "files", folder / "files")
    return shutil.copytree(SCRIPTS, folder / "worker/blender/scripts")


@pytest.fixture(scope="module")
def taken_off(forked_embedded, tmp_path_factory):
    folder = tmp_path_factory.mktemp("judged")
    done = run(forked_embedded, "taken_off.py", copy_of_scripts(folder), folder / "found.json")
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
    embedded_blender, forked_embedded, tmp_path, monkeypatch
):
    listed = (scripts := copy_of_scripts(tmp_path)) / "judged_settings.txt"
    listed.write_text(re.sub(r"\bfilm_transparent\b", "", listed.read_text("utf-8")), "utf-8")
    lane = run(forked_embedded, "unjudged.py", "--scripts", scripts)
    assert lane.returncode
    assert "RenderSettings: film_transparent\n" in lane.stdout
    for module in (blender, devices):  # the proof only trusts handlers from its own folder
        for name in (one for one in vars(module) if one.endswith("SCRIPT")):
            monkeypatch.setattr(module, name, scripts / getattr(module, name).name)
    argv = embedded_blender.argv[0], str(scripts / "embedded_blender.py")
    copy = structs.replace(embedded_blender, argv=argv)
    for is_used, copied in ((False, 2), (True, 0)):
        save(forked_embedded, tmp_path, f"r.film_transparent = {is_used}" + stepped(1, 8, 12))
        context = render(copy, tmp_path / str(is_used))
        assert (context.holds.copied, context.steps) == (copied, 4), "\n".join(context.output())
        why = "even if it is held: the unknown setting RenderSettings.film_transparent in “Scene”"
        assert (why in "".join(context.output())) == is_used


def test_properties_of_addons_do_not_end_holds(forked_embedded, tmp_path):
    addon = f"""
bpy.types.Object.tag = bpy.props.StringProperty()
bpy.types.ShaderNodeBsdfPrincipled.is_checked = bpy.props.BoolProperty()
scene.objects["Cube"].tag = "hero"
bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"].is_checked = True
import runpy
assert runpy.run_path("{SCRIPTS.as_posix()}/hold_proof.py")["HoldProof"](scene).is_held(1, 2)
"""
    save(forked_embedded, tmp_path, addon)
