"""The versions of the two Blenders that the tests use: the wheel, and the program in PATH."""

import re
import shutil
import subprocess
from functools import cache
from importlib import metadata
from pathlib import Path

from tests.support.embedded import EMBEDDED_PYTHON

MAIN_SERIES = "5.2"
"""Most people have this Blender. The other series run only the tests of what differs."""


def numbers(version: str) -> tuple[int, ...]:
    """Return a version such as "5.2" in a form that can be compared."""
    return tuple(map(int, version.split(".")))


@cache
def wheel_folder() -> Path:
    """Return the folder of the package `bpy` in the embedded Blender's Python."""
    code = "import importlib.util as u; print(u.find_spec('bpy').origin)"
    return Path(subprocess.check_output([EMBEDDED_PYTHON, "-c", code], text=True).strip()).parent


@cache
def embedded_version() -> tuple[int, ...]:
    """Return the version of the wheel `bpy`; nothing if its Python is missing."""
    if not Path(EMBEDDED_PYTHON).exists():
        return ()
    (wheel,) = metadata.distributions(name="bpy", path=[str(wheel_folder().parent)])
    return numbers(wheel.version)


@cache
def installed_version() -> tuple[int, ...]:
    """Return the version of the `blender` in PATH; nothing if there is none."""
    if (program := shutil.which("blender")) is None:
        return ()
    said = subprocess.run([program, "--version"], capture_output=True, text=True, check=True)
    return numbers(re.search(r"Blender (\d+\.\d+\.\d+)", said.stdout)[1])
