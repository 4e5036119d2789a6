"""The program that makes a `blender` of the Python package `bpy`.

It is started as `python embedded_blender.py -b file.blend …`; see `rendering/command_line`.
"""

import runpy
import sys
from pathlib import Path
from typing import TYPE_CHECKING

if __name__ == "__main__":
    folder = Path(__file__).parent
    # Python has added this folder, whose modules would hide a project's own of the same names.
    sys.path[:] = [path for path in sys.path if Path(path) not in (folder, folder.resolve())]
    if TYPE_CHECKING:
        from . import calls
    else:
        calls = runpy.run_path(str(folder / "loader.py"))["load"]()
    calls.run_as_program(sys.argv[1:])
