"""Pack a scene into one file, for machines from which no node can copy its files."""

import json
import os
from pathlib import Path

import bpy

from ...common.protocol import lines
from ..console import print_on_new_line


def _origins_of_appended_data() -> set[str]:
    """Return the files that data was appended from. Blender lists them as used, but reads none."""
    origins = {
        os.path.normpath(bpy.path.abspath(origin.filepath, library=block.library))
        for block in bpy.data.user_map()
        if (origin := getattr(block, "library_weak_reference", None))
    }
    linked = (library.filepath for library in bpy.data.libraries if not library.packed_file)
    return origins - {os.path.normpath(bpy.path.abspath(path)) for path in linked}


def save_packed_copy(path: str) -> None:
    """Save a copy of the open file with all that Blender can pack, and print the other files."""
    bpy.ops.file.pack_all()
    bpy.ops.file.pack_libraries()
    bpy.ops.wm.save_as_mainfile(filepath=path, copy=True, compress=True)
    listed = bpy.utils.blend_paths(absolute=True, packed=False, local=False)
    unused = _origins_of_appended_data()
    used = [file for file in listed if os.path.normpath(file) not in unused]
    print_on_new_line(lines.NOT_PACKED + json.dumps([file for file in used if Path(file).exists()]))
