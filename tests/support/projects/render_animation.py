"""Renders the open scene of a file as `blender -a` does, for a Blender without a command line.

Arguments: the .blend, and code to run before.
"""

from __future__ import annotations

import sys

import bpy

file, code = sys.argv[-2:]
bpy.context.preferences.system.use_gpu_subdivision = False  # as the farm does
bpy.ops.wm.open_mainfile(filepath=file, use_scripts=True)
exec(code)  # noqa: S102
bpy.ops.render.render(animation=True)
