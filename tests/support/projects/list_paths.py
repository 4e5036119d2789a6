"""Lists all properties that contain paths, and saves an empty file. Runs in Blender:

    blender -b --factory-startup --python list_paths.py -- FOLDER

FOLDER/paths/properties.json   ["Image.filepath", …]
FOLDER/paths/empty.blend       contains this Blender's data structures
"""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path

import bpy

PATHS = {"FILE_PATH", "DIR_PATH", "FILE_NAME"}


def main(folder: Path) -> None:
    """Write both files."""
    folder.mkdir(parents=True)
    found = {
        f"{struct.identifier}.{prop.identifier}"
        for struct in (getattr(getattr(bpy.types, name), "bl_rna", None) for name in dir(bpy.types))
        for prop in (struct.properties if struct else ())
        if prop.type == "STRING" and prop.subtype in PATHS
    }
    (folder / "properties.json").write_text(json.dumps(sorted(found)), encoding="utf-8")
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "empty.blend"), compress=False)


if __name__ == "__main__":
    main(Path(os.path.abspath(sys.argv[-1])) / "paths")  # noqa: PTH100 -- as Blender's own paths
