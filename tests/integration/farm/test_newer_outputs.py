"""Stacks of effects, path templates and the Output checkbox give the files of Blender alone."""

import shutil

import pytest

from tests.integration.render.worker.held_scenes import FREE_KEYS
from tests.support.projects.blenders import HERE, NEW, run_script
from tests.trials.random_scenes.rendering import files_below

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
    names, _ = compare(farm, save(farm, f"{STACK}scene.frame_end = 6{FREE_KEYS}"), *NO_PREVIEW)
    assert sum(name.startswith("shots/passes/raw_") for name in names) == 6
    assert "copied" in farm.run("jobs", "last").stdout


@pytest.mark.bpy("5.3")
def test_a_job_for_each_view_layer_warns_that_an_effect_reads_the_first(farm):
    file = save(farm, 'scene.view_layers.new("Back"); add_effect(scene)')
    said = farm.run("submit", str(file), "--each", "view_layer=all", "--paused").output
    assert "The compositor needs “ViewLayer”" in " ".join(said.split())


PROJECT = """schema_version = 1
name = "Film"
variables = [{ name = "take", type = "INTEGER", value = 7 }]
"""
CUT = """
scene.frame_end = 4
scene.timeline_markers.new("", frame=1).camera = scene.camera
scene.timeline_markers.new("", frame=2).camera = add_camera(scene)
"""


def add_project(farm):
    (farm.folder / "film/.blender_project").mkdir(parents=True)
    (farm.folder / "film/.blender_project/project.toml").write_text(PROJECT)


@pytest.mark.bpy("5.3")
def test_frames_and_passes_follow_the_variables_of_the_project(farm):
    add_project(farm)
    (farm.folder / "film/shots/.git").mkdir(parents=True)  # nearer, but unknown to Blender
    code = """
render.filepath = "{project_root}/renders/{camera_name}/{take:##}_"
add_file_output(*add_effect(scene), "{project_root}/{{x}}/{node_name}", "p_").file_name = "{take}"
"""
    file = save(farm, CUT + code)
    names, said = compare(farm, file, *NO_PREVIEW)
    assert {"renders/eye/07_0004.png", "{x}/File Output/7p_0001.png"} < {*names}
    assert "too far" not in said
    again = farm.run("submit", str(file), "--output", "scene", "--paused", *NO_PREVIEW).output
    assert "8 files are replaced" in again


@pytest.mark.bpy("5.3")
def test_a_variable_for_a_folder_brings_no_path_of_a_worker_into_the_jobs_own_folder(farm):
    add_project(farm)
    file = save(farm, 'add_file_output(*add_effect(scene), "{project_root}", "p_")')
    farm.run("submit", str(file), "--wait", *NO_PREVIEW)
    (frame,), (passed,) = (file.parent.rglob(name) for name in ("000001.png", "p_0001.png"))
    assert passed.parent == frame.parent / "film"


@pytest.mark.bpy("5.0")
def test_passes_are_named_after_the_same_cameras_as_in_blender(farm):
    code = 'add_file_output(*add_compositor(scene), "//passes/{camera_name}", "p_")'
    names, _ = compare(farm, save(farm, CUT + code), *NO_PREVIEW)
    assert "shots/passes/eye/p_0004.png" in names


VIDEO = """
render.image_settings.media_type = "VIDEO"
render.ffmpeg.format, render.ffmpeg.codec = "MKV", "FFV1"
"""


@pytest.mark.bpy("5.0")
def test_a_video_with_sound_is_named_after_its_scene_and_its_saved_camera(farm):
    code = """
scene.name, render.filepath = "Night {1}", "//{scene_name}_{camera_name}_"
bpy.ops.object.speaker_add()
scene.frame_set(2)
"""
    names, _ = compare(farm, save(farm, VIDEO + CUT + code))
    assert names == ["shots/Night {1}_eye_0001-0004.mkv"]


@pytest.mark.parametrize(
    ("code", "options"),
    [
        ('render.filepath = "//{shot}"', ("--output", "scene")),
        ('add_file_output(*add_compositor(scene), "//{shot}", "p")', ()),
        ('add_file_output(*add_compositor(scene), "//", "{shot}")', ()),
        pytest.param(VIDEO + 'render.filepath = "//{shot}"', (), marks=pytest.mark.bpy("5.0")),
    ],
    ids=["frames", "folder of a node", "name of a pass", "video"],
)
def test_an_unknown_variable_is_refused(farm, code, options):
    said = farm.run("submit", str(save(farm, code)), *options, expect=2).output
    said = " ".join(said.split())
    assert "{shot}”" in said
    assert "unknown variable" in said.lower()
    assert "Correct the path in Blender" in said


BAKE = """
tree = bpy.data.node_groups.new("drift", "GeometryNodeTree")
for side in ("INPUT", "OUTPUT"):
    tree.interface.new_socket("Shape", in_out=side, socket_type="NodeSocketGeometry")
first, last = map(tree.nodes.new, ("NodeGroupInput", "NodeGroupOutput"))
kinds = ("SimulationInput", "SimulationOutput", "Transform")
begin, end, move = (tree.nodes.new(f"GeometryNode{kind}") for kind in kinds)
begin.pair_with_output(end)
tree.links.new(first.outputs[0], begin.inputs[0])
tree.links.new(begin.outputs[1], move.inputs[0])
tree.links.new(move.outputs[0], end.inputs["Geometry"])
tree.links.new(end.outputs[0], last.inputs[0])
modifier = cube.modifiers.new("drift", "NODES")
modifier.node_group, modifier.bake_target = tree, "DISK"
modifier.bake_directory = "{project_root}/bakes/{blend_name}_{take:###}"
move.inputs["Translation"].default_value = (1, 0, 0)
bpy.context.view_layer.update()
bpy.ops.object.simulation_nodes_cache_bake(selected=False)
move.inputs["Translation"].default_value = (0, 0, 1)  # a new simulation would differ
"""


@pytest.mark.bpy("5.3")
def test_a_bake_is_found_through_its_template(farm):
    add_project(farm)
    compare(farm, save(farm, BAKE), *NO_PREVIEW)
    assert (farm.folder / "film/bakes/shot_007").is_dir()


STRIP = 'strips(scene).new_effect(name="c", type="COLOR", channel=1, frame_start=1, length=2)\n'
OFF = "render.save_output = False\n"
PASSES = 'add_file_output(*add_compositor(scene), "//passes/", "p_")\n'


@pytest.mark.bpy("5.2")
def test_without_the_output_panel_the_scenes_output_has_only_passes_also_in_holds(farm):
    unused = 'render.filepath, render.use_overwrite = "/nowhere/", False\n'
    file = save(farm, OFF + PASSES + unused + "scene.frame_end = 6" + FREE_KEYS)
    names, _ = compare(farm, file)
    assert names == [f"shots/passes/p_000{frame}.png" for frame in range(1, 7)]
    assert "copied" in farm.run("jobs", "last").stdout


@pytest.mark.bpy("5.2")
@pytest.mark.parametrize(
    ("code", "options", "made"),
    [
        (PASSES, ("--draft", "--override", "engine=cycles"), "000002.png"),
        (PASSES, (), "*.mp4"),
        (VIDEO, (), "*.mkv"),
        ("", ("--output", "scene"), "out/0002.png"),
        (PASSES + STRIP, ("--output", "scene"), "out/0002.png"),
        ("", ("--type", "render-image"), "000001.png"),
        ("", ("--type", "single-image-render"), "merged.png"),
    ],
    ids=["draft", "preview", "video", "nothing else", "strips", "still", "tiles"],
)
def test_other_jobs_save_their_frames_without_the_output_panel(farm, code, options, made):
    file = save(farm, OFF + code)
    farm.run("submit", str(file), "--wait", *options)
    assert len([*file.parent.rglob(made)]) == 1
