"""Runs inside Blender: save scenes of which Cycles prepares each frame for long, and a plain one.

With Persistent Data, `simplified.blend` keeps the coarse cube of its first frame.
"""

import sys
from pathlib import Path

import bpy

folder = Path(sys.argv[-1])
bpy.ops.wm.read_homefile(use_factory_startup=True)
scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x, scene.render.resolution_y, scene.frame_end = 32, 18, 2000
scene.render.filepath = "//render/"
scene.camera.keyframe_insert("location", frame=1)
scene.camera.location.z += 1
scene.camera.keyframe_insert("location", frame=2000)
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "plain.blend"))


def add_grid(lines):
    bpy.ops.mesh.primitive_grid_add(x_subdivisions=lines, y_subdivisions=lines, size=20)
    grid = bpy.context.object
    grid.hide_viewport = True  # windows without a graphics card would draw it for long
    return grid


heavy = add_grid(400)
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "heavy.blend"))

bpy.data.meshes.remove(heavy.data)
add_grid(220)
cube.modifiers.new("smooth", "SUBSURF").render_levels = 3
scene.render.use_simplify = True
for frame, level in ((1, 0), (100, 3)):
    scene.render.simplify_subdivision_render = level
    scene.keyframe_insert("render.simplify_subdivision_render", frame=frame)
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "simplified.blend"))
