"""Renders each scene of a file with Render Animation, without the farm. Runs in Blender.

Arguments: the .blend, and the output folder, which gets a folder for each scene. Scenes that have a
folder already are skipped, so that the script can continue after a scene that crashed Blender.
"""

from __future__ import annotations

import sys
from pathlib import Path

import bpy

bpy.ops.wm.open_mainfile(filepath=sys.argv[-2])
for scene in list(bpy.data.scenes):
    folder = Path(sys.argv[-1], scene.name)
    if folder.exists():
        continue
    folder.mkdir(parents=True)
    bpy.context.window.scene = scene
    scene.render.filepath = f"{folder}/######"
    try:
        bpy.ops.render.render(animation=True, scene=scene.name)
    except RuntimeError as error:
        sys.stdout.write(f"{scene.name}: {error}\n")
