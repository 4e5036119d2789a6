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

bpy.ops.mesh.primitive_grid_add(x_subdivisions=40, y_subdivisions=40, size=20)
grids = bpy.context.object.modifiers.new("many", "ARRAY")  # the file stays small
grids.count, grids.show_viewport = 100, False
cube.driver_add(
    "color", 0
).driver.expression = "frame / 2000"  # so the farm does not keep it itself
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "heavy.blend"))

text = bpy.data.texts.new("slow.py")
text.write("""import bpy, time
def wait(*_):
    time.sleep(2)
wait.forgets_frames = True
bpy.app.handlers.render_pre.append(wait)
""")
text.use_module = True
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "scripted.blend"))
bpy.data.texts.remove(text)

grids.count = 30
cube.modifiers.new("smooth", "SUBSURF").render_levels = 3
scene.render.use_simplify = True
for frame, level in ((1, 0), (100, 3)):
    scene.render.simplify_subdivision_render = level
    scene.keyframe_insert("render.simplify_subdivision_render", frame=frame)
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "simplified.blend"))
