"""Runs inside Blender: save two versions of a shot of 500 MB, which differ in one key."""

import sys
from pathlib import Path

import bpy
import numpy as np

folder = Path(sys.argv[-1])
bpy.ops.wm.read_factory_settings()
cube, objects = bpy.data.objects["Cube"], bpy.context.scene.collection.objects
bpy.ops.mesh.primitive_grid_add(x_subdivisions=700, y_subdivisions=700)
grid, random = bpy.context.object.data, np.random.default_rng(1)
for _ in range(9):
    objects.link(bpy.data.objects.new("Ground", mesh := grid.copy()))
    mesh.vertices.foreach_set("co", random.random(3 * len(mesh.vertices), np.float32))
bpy.ops.mesh.primitive_grid_add(x_subdivisions=220, y_subdivisions=220)
bpy.context.object.vertex_groups.new().add(range(221**2), 1, "REPLACE")  # a piece for each vertex
for number in range(500):
    objects.link(bpy.data.objects.new("Prop", mesh := cube.data.copy()))
    if number % 5 == 0:
        mesh.materials[0] = mesh.materials[0].copy()
for version in ("old", "new"):
    for frame in (1, 54, 60, 67, 120):
        cube.location.x = version == "new" and frame == 60
        cube.keyframe_insert("location", frame=frame)
    for kind in ("plain", "compressed"):
        path = folder / f"{version}-{kind}.blend"
        bpy.ops.wm.save_as_mainfile(filepath=str(path), compress=kind == "compressed")
