"""Runs inside Blender 5: save a shot as first.blend, and a file for each other look of it.

Arguments after `--`: the folder, and optionally the number of frames, the seconds of each, and
their size as a percentage of 480 by 270 pixels.
"""

import runpy
import shutil
import sys
from pathlib import Path

import bpy

shared = runpy.run_path(str(Path(__file__).with_name("make_versions.py")))
CHEAP_PASSES = """import sys
if "flamenco_p2p_loaded" in sys.modules:
    from flamenco_p2p_loaded.in_blender.raw_passes import saving_cost
    saving_cost._MOST_SHARE = saving_cost._SHARE_OF_STALL = 1e9
"""
"""With this script, the speed of the machine does not decide which tiny frames keep passes."""

EDITS = {
    "graded": "grade(1.0)",
    "graded with passes": "grade(1.0); save_passes()",
    "darker": "grade(-1.0)",
    "graded and fixed": "grade(1.0); lift(2)",
    "with another light": "grade(1.0); bpy.data.lights['Light'].energy *= 2",
    "with mist": "grade(1.0); scene.view_layers[0].use_pass_mist = True",
    "wide pixels": "scene.render.pixel_aspect_x = 2; scene.view_layers[0].use_pass_mist = True",
    "for review": "scene.render.use_stamp = True",
    "deeper": "scene.render.image_settings.color_depth = '16'",
    "video": "as_video('MPEG4', 'H264')",
    "fixed video": "as_video('MPEG4', 'H264'); lift(2)",
    "other codec": "as_video('MPEG4', 'MPEG4')",
    "transparent": "scene.render.film_transparent = True",
    "transparent video": "scene.render.film_transparent = True; as_video('MPEG4', 'H264')",
}


def add_glare(scene):
    tree = bpy.data.node_groups.new("Look", "CompositorNodeTree")
    tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
    kinds = "CompositorNodeRLayers", "CompositorNodeGlare", "NodeGroupOutput"
    source, glare, end = map(tree.nodes.new, kinds)
    tree.links.new(source.outputs[0], glare.inputs[0])
    tree.links.new(glare.outputs[0], end.inputs[0])
    if hasattr(scene, "compositor_effects"):
        scene.compositor_effects.new("Look").node_group = tree
    else:
        scene.compositing_node_group = tree


def grade(exposure):
    bpy.context.scene.view_settings.exposure = exposure
    inputs = bpy.data.node_groups["Look"].nodes["Glare"].inputs
    next(one for one in inputs if one.name.endswith("Threshold")).default_value = 0.2


def lift(frame):
    cube = bpy.data.objects["Cube"]
    cube.location.z = 1
    cube.keyframe_insert("location", frame=frame)


def save_passes():
    tree = bpy.data.node_groups["Look"]
    node = tree.nodes.new("CompositorNodeOutputFile")
    node.directory, node.format.media_type, node.format.file_format = "//passes/", "IMAGE", "PNG"
    node.file_output_items.new("RGBA", "plain")
    tree.links.new(tree.nodes["Render Layers"].outputs[0], node.inputs[0])


def as_video(container, codec):
    render = bpy.context.scene.render
    render.image_settings.media_type = "VIDEO"
    render.ffmpeg.format, render.ffmpeg.codec = container, codec


def main(place, count="8", frame_s="0", percent="100"):
    folder, frames = Path(place), int(count)
    shot = folder / "shot.blend"
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    bpy.context.preferences.filepaths.save_version = 0
    scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
    scene.render.engine, scene.cycles.samples, scene.frame_end = "CYCLES", 1, frames
    scene.cycles.use_denoising = scene.cycles.use_adaptive_sampling = False
    scene.render.resolution_x = scene.render.resolution_y = 32
    scene.render.filepath = "//frames/"
    scene.render.compositor_device = "CPU"  # test machines have no graphics card
    for frame in range(1, frames + 1):
        cube.rotation_euler[2] = frame / 10
        cube.keyframe_insert("rotation_euler", index=2, frame=frame)
        cube.keyframe_insert("location", frame=frame)
    add_glare(scene)
    if float(frame_s):
        scene.render.resolution_percentage = int(percent)
        shared["choose_samples"](scene, float(frame_s))
    else:
        shared["add_script"](CHEAP_PASSES)
    bpy.ops.wm.save_as_mainfile(filepath=str(shot))
    first = shutil.copy(shot, folder / "first.blend")
    for name, edit in EDITS.items():
        bpy.ops.wm.open_mainfile(filepath=str(shutil.copy(first, shot)))
        exec(edit, globals() | {"scene": bpy.context.scene})  # noqa: S102
        bpy.ops.wm.save_mainfile()
        shot.rename(folder / f"{name}.blend")


if __name__ == "__main__":
    main(*sys.argv[sys.argv.index("--") + 1 :])
