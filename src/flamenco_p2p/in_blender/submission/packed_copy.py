"""Pack a scene into one file, for machines from which no node can copy its files."""

import json
import os
from pathlib import Path

import bpy

from ..console import print_on_new_line
from ..protocol import lines


def _origins_of_appended_data() -> set[str]:
    """Blender lists these files among the used ones, but never reads them."""
    origins = {
        os.path.normpath(bpy.path.abspath(origin.filepath, library=one.library))
        for one in bpy.data.user_map()
        if (origin := getattr(one, "library_weak_reference", None))
    }
    linked = (one.filepath for one in bpy.data.libraries if not one.packed_file)
    return origins - {os.path.normpath(bpy.path.abspath(one)) for one in linked}


def save_packed_copy(path: str) -> None:
    """Save a copy of the open file with all that Blender can pack, and print the other files."""
    bpy.ops.file.pack_all()
    bpy.ops.file.pack_libraries()
    bpy.ops.wm.save_as_mainfile(filepath=path, copy=True, compress=True)
    listed = bpy.utils.blend_paths(absolute=True, packed=False, local=False)
    unused = _origins_of_appended_data()
    used = [one for one in listed if os.path.normpath(one) not in unused]
    print_on_new_line(lines.NOT_PACKED + json.dumps([file for file in used if Path(file).exists()]))
