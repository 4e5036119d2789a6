"""Saves a copy of a .blend with everything in it that Blender can pack. Runs in a Blender without
a window, for machines from which no node can copy a scene's files:

    blender -b --factory-startup shot.blend --python packed_copy.py -- copy.blend

The last line of its output lists the files that Blender cannot pack, as JSON.
"""

import json
import sys
from pathlib import Path

import bpy


def main(path):
    bpy.ops.file.pack_all()
    bpy.ops.file.pack_libraries()
    bpy.ops.wm.save_as_mainfile(filepath=path, copy=True, compress=True)
    used = bpy.utils.blend_paths(absolute=True, packed=False, local=False)
    print(json.dumps([one for one in used if Path(one).exists()]))  # noqa: T201 -- the answer


if __name__ == "__main__":
    main(sys.argv[-1])
