"""Renders the open scene of several files as Blender does by itself. Runs in Blender.

Arguments: the output folder, which gets a folder for each file, then the files.
"""

from __future__ import annotations

import sys

import bpy

folder, *files = sys.argv[sys.argv.index("--") + 1 :]
for number, file in enumerate(files):
    bpy.ops.wm.open_mainfile(filepath=file, use_scripts=True)
    bpy.context.scene.render.filepath = f"{folder}/{number}/######"
    bpy.ops.render.render(animation=True)
