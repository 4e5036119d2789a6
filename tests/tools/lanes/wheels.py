"""A Python with nothing but the wheel `bpy`, for each of today's Blenders."""

import shutil
from pathlib import Path

from downloads import conda_forge
from downloads.tools import run

PYTHONS = {"4.5.18": "3.11", "5.2.6": "3.13", "5.3.1": "3.13"}
"""The Python that each wheel needs."""
SERIES = {version.rpartition(".")[0]: version for version in PYTHONS}


def prepare(series: str, folder: Path) -> Path:
    """Install a Python below `folder` unless it is up to date; return its program."""
    version, place = SERIES[series], folder / series
    mark, python = place / f"has bpy {version}", place / "bin" / "python"
    if not mark.exists():
        shutil.rmtree(place, ignore_errors=True)
        conda_forge.install([f"python={PYTHONS[version]}"], place)
        run("uv", "pip", "install", "--python", str(python), f"bpy=={version}")
        mark.touch()
    return python
