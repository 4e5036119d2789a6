"""A Python with nothing but the wheel `bpy`, for each of today's Blenders."""

import shutil
import sys
from contextlib import closing
from pathlib import Path

from downloads import conda_forge
from downloads.tools import run
from flamenco_p2p.cli.status_line import StatusLine
from flamenco_p2p.common.errors import Conflict
from flamenco_p2p.distribution import blender_fetch
from tests.support.embedded import EMBEDDED_PYTHON, FOLDER, PINNED, USUAL_PYTHON

PYTHONS = {"4.5.18": "3.11", "5.3.1": "3.13"}
"""The Python that each wheel needs. The program itself pins the main series."""
OTHER_SERIES = {version.rpartition(".")[0]: version for version in PYTHONS}


def fetch_main() -> None:
    """Get the tests' Blender as the program gets its own, unless a variable names another one."""
    if PINNED and EMBEDDED_PYTHON == USUAL_PYTHON:
        try:
            with closing(StatusLine(quiet=False)) as status:
                blender_fetch.fetch(PINNED, FOLDER, status.show)
        except Conflict as error:
            sys.exit(str(error))


def prepare(series: str, folder: Path) -> Path:
    """Install a Python below `folder` unless it is up to date; return its program."""
    version, place = OTHER_SERIES[series], folder / series
    mark, python = place / f"has bpy {version}", place / "bin" / "python"
    if not mark.exists():
        shutil.rmtree(place, ignore_errors=True)
        conda_forge.install([f"python={PYTHONS[version]}"], place)
        run("uv", "pip", "install", "--python", str(python), f"bpy=={version}")
        mark.touch()
    return python
