"""Runs in Blender: compare the times that an engine evaluates with those that the farm expects.

Arguments: the farm's loader, the engine, and a folder for the frames.
"""

import math
import runpy
import sys
from importlib import import_module
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import use_quick_eevee

loader, engine, folder = sys.argv[sys.argv.index("--") + 1 :]
bpy.ops.wm.read_homefile(use_factory_startup=True)
runpy.run_path(loader)["load"]()
motion_times = import_module("flamenco_p2p_loaded.in_blender.scene.motion_times").motion_times
scene, layer = bpy.context.scene, bpy.context.view_layer
render = scene.render


def compare(case):
    seen, expected = [], []

    def note(scene, depsgraph):
        if not seen:
            expected.extend(map(sum, motion_times(depsgraph, engine)))
        seen.append(scene.frame_current + scene.frame_subframe)

    bpy.app.handlers.frame_change_post.append(note)
    bpy.ops.render.render(animation=True)
    bpy.app.handlers.frame_change_post.remove(note)
    _frame_itself, *others, _frame_of_viewport = seen
    assert len(others) == len(expected), (case, others, expected)
    assert math.dist(others, expected) < 2e-6, (case, others, expected)


if engine == "BLENDER_EEVEE":
    use_quick_eevee(scene)
render.engine, render.resolution_percentage, render.filepath = engine, 2, f"{folder}/"
scene.cycles.samples, scene.cycles.use_denoising = 1, False
scene.frame_start = scene.frame_end = 5
compare("no motion")
layer.use_pass_vector = True
compare("vectors")
render.use_motion_blur = True
settings = render if bpy.app.version >= (4, 2) else scene.cycles
for position, steps, shutter in (("CENTER", 1, 0.5), ("END", 3, 1.3), ("START", 2, 0.3)):
    settings.motion_blur_position, render.motion_blur_shutter = position, shutter
    scene.eevee.motion_blur_steps = scene.objects["Cube"].cycles.motion_steps = steps
    compare(position)
bpy.ops.render.shutter_curve_preset(shape="SMOOTH")
compare("a shutter with a curve")
layer.use_motion_blur = False
compare("a view layer without blur")
