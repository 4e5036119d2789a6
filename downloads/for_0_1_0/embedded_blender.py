"""A node of version 0.1.0 starts its Blender at this path, also after an update of its files."""

import runpy
import sys
from pathlib import Path

if __name__ == "__main__":
    loader = Path(__file__).parents[1] / "in_blender" / "loader.py"
    runpy.run_path(str(loader))["load"]().run_as_program(sys.argv[1:])
