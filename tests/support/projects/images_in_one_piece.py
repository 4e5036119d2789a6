"""Runs in Blender: save what keeps images from being shared. Argument: a folder."""

import functools
import json
import sys
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parent))
from images_in_ranges import FRAME, plain_scene


def judge_settings():
    """Return why scenes with unknown things are not shared."""
    from flamenco_p2p_loaded.in_blender.ranges.range_limits import why_in_one_piece

    scene = plain_scene()
    why = functools.partial(why_in_one_piece, scene)
    found = {}
    type(scene.cycles).use_novelty = bpy.props.BoolProperty(default=True)
    found["new"] = why()
    type(scene.cycles).use_novelty = bpy.props.BoolProperty()
    found["new, but off"] = why()
    scene.cycles.use_denoising, scene.cycles["denoiser"] = True, 2  # as saved where OptiX is
    return found | {"denoiser": why()}


def save_single_layer(folder):
    """Save a scene of which F12 renders only the second layer, and that picture."""
    scene = plain_scene()
    bpy.context.window.view_layer = layer = scene.view_layers.new("without")
    layer.layer_collection.children[0].holdout = scene.render.use_single_layer = True
    scene.render.filepath = f"{folder}/alone/{FRAME:06}"
    bpy.ops.render.render(write_still=True, layer=layer.name)
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "shot.blend"))


def save_furry(folder):
    """Save uncombed hair on a mesh that is stretched since the first frame, and its picture."""
    scene, cube = plain_scene(), bpy.data.objects["Cube"]
    scene.render.engine, scene.display.render_aa = "BLENDER_WORKBENCH", "OFF"
    scene.render.resolution_x = 70
    for frame, scale in ((1, (1, 1, 1)), (FRAME, (3, 1, 2))):
        cube.scale = scale
        cube.keyframe_insert("scale", frame=frame)
    cube.modifiers.new("Hair", "PARTICLE_SYSTEM")
    settings = cube.particle_systems[0].settings
    settings.type, settings.count, settings.hair_length = "HAIR", 30, 1
    scene.render.filepath = f"{folder}/alone/{FRAME:06}"
    bpy.ops.render.render(write_still=True)
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "shot.blend"))


folder = Path(sys.argv[-1])
(save_furry if folder.name == "furry" else save_single_layer)(folder)
(folder / "judged.json").write_text(json.dumps(judge_settings()), encoding="utf-8")
