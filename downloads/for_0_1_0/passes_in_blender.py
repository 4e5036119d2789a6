"""A node of version 0.1.0 lets Blender run this file, also after an update of its files."""

import runpy
from pathlib import Path


def save_beside_frames(outputs: str) -> None:
    """Save the files of File Output nodes next to the frames."""
    loader = Path(__file__).parents[1] / "in_blender" / "loader.py"
    runpy.run_path(str(loader))["load"]().follow_outputs(outputs)
