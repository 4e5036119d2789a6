"""The versions of the two Blenders that the tests use: the wheel, and the program in PATH."""

from __future__ import annotations

import re
import shutil
import subprocess
from functools import cache
from importlib import metadata

MAIN_SERIES = "5.2"
"""Most people have this Blender. The other series run only the tests of what differs."""


def numbers(version: str) -> tuple[int, ...]:
    """Return a version such as "5.2" in a form that can be compared."""
    return tuple(map(int, version.split(".")))


@cache
def embedded_version() -> tuple[int, ...]:
    """Return the version of the wheel `bpy`; nothing if it is not installed."""
    try:
        return numbers(metadata.version("bpy"))
    except metadata.PackageNotFoundError:
        return ()


@cache
def installed_version() -> tuple[int, ...]:
    """Return the version of the `blender` in PATH; nothing if there is none."""
    if (program := shutil.which("blender")) is None:
        return ()
    said = subprocess.run([program, "--version"], capture_output=True, text=True, check=True)
    return numbers(re.search(r"Blender (\d+\.\d+\.\d+)", said.stdout)[1])
