"""Runs in Blender: save its default scene. Every .blend describes all structures of its Blender."""

import sys
from pathlib import Path

import bpy

bpy.ops.wm.save_as_mainfile(filepath=str(Path(sys.argv[-1], "factory.blend")), compress=False)
