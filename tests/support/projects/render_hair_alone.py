"""Runs in Blender: render the last frame of only the cube's hair. Arguments: .blend and picture."""

import sys

import bpy

file, picture = sys.argv[-2:]
bpy.ops.wm.open_mainfile(filepath=file)
scene = bpy.context.scene
cube = scene.objects["Cube"]
cube.show_instancer_for_render = False
scene.render.engine = "CYCLES"
scene.cycles.samples = 8
scene.cycles.use_denoising = False
scene.render.film_transparent = True
scene.render.resolution_percentage = 5
scene.render.filepath = picture
scene.frame_set(scene.frame_end)
bpy.ops.render.render(write_still=True)
