"""Stacks of effects, path templates and the Output checkbox give the files of Blender alone."""

import shutil

import pytest

from tests.projects.blenders import HERE, NEW, run_script
from tests.random_scenes.rendering import files_below

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

SCENE = """
import sys, bpy
sys.path.append({helpers!r})
from in_blender import *
bpy.ops.wm.read_homefile(use_factory_startup=True)
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
bpy.ops.wm.open_mainfile(filepath=sys.argv[-1])
scene = bpy.context.scene
render, cube = scene.render, scene.objects["Cube"]
set_quick_rendering(scene, 16)
scene.frame_end, render.filepath, render.compositor_device = 2, "//out/", "CPU"
render.use_stamp_date = render.use_stamp_render_time = render.use_stamp_filename = False
{code}
bpy.context.preferences.filepaths.save_version = 0
bpy.ops.wm.save_mainfile()
"""


def save(farm, code):
    """Save `film/shots/shot.blend`, with two frames."""
    file, script = farm.folder / "film/shots/shot.blend", farm.folder / "make.py"
    file.parent.mkdir(parents=True, exist_ok=True)
    script.write_text(SCENE.format(helpers=str(HERE), code=code), encoding="utf-8")
    run_script(NEW, str(script.with_suffix("")), file)
    return file


def compare(farm, file, *options):
    """Render into the scene's own output; return the names of the new files, and what was said."""
    film, alone = file.parents[1], farm.folder / "alone/film"
    before = files_below(shutil.copytree(film, alone))
    run_script(NEW, "render_animation", alone / file.relative_to(film), "")
    said = farm.run("submit", str(file), "--output", "scene", "--wait", *options).output
    made, expected = files_below(film), files_below(alone)
    assert sorted(made) == sorted(expected), said
    assert [name for name in made if made[name] != expected[name]] == []
    return sorted(made.keys() - before.keys()), " ".join(said.split())


NO_PREVIEW = ("--set", "fps=0")
STACK = """
add_file_output(*add_effect(scene), "//passes/", "raw_")
add_file_output(*add_effect(scene), "//unused/", "off_")
scene.compositor_effects[1].enable_for_render = False
add_effect(scene, brightens=True)
"""


@pytest.mark.bpy("5.3")
def test_rendered_and_held_frames_have_the_passes_of_all_effects(farm):
    names, _ = compare(farm, save(farm, f"{STACK}scene.frame_end = 6"), *NO_PREVIEW)
    assert sum(name.startswith("shots/passes/raw_") for name in names) == 6
    assert "copied" in farm.run("jobs", "last").stdout


@pytest.mark.bpy("5.3")
def test_a_job_for_each_view_layer_warns_that_an_effect_reads_the_first(farm):
    file = save(farm, 'scene.view_layers.new("Back"); add_effect(scene)')
    said = farm.run("submit", str(file), "--each", "view_layer=all", "--paused").output
    assert "The compositor needs “ViewLayer”" in " ".join(said.split())
