"""Runs the scripts of this folder in Blender.

There are two Blenders: an old one that is installed, and a new one as the Python module `bpy`.
Callers name the kind, or give a program of that kind, such as a forked one.
"""

from __future__ import annotations

import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Final

import pytest

from flamenco_p2p.worker.programs import BlenderProgram
from tests.support.forked_blender import OPTIONS, python_with_bpy

HERE: Final = Path(__file__).parent
OLD: Final = pytest.param("installed", marks=pytest.mark.blender)
NEW: Final = "embedded"
BOTH: Final = [pytest.param("installed", marks=[pytest.mark.blender, pytest.mark.old_of_both]), NEW]


def on_each_wheel(*values: object) -> list[object]:
    """Return parameters that run with each version of Blender, unlike the test's other ones."""
    return [pytest.param(one, marks=pytest.mark.each_wheel) for one in values]


def make(blender: str | BlenderProgram, folder: Path, *scripts: str) -> None:
    """Run scripts in a Blender. Each gets `folder` and creates files in it."""
    _run(blender, scripts, [folder])


def run_script(
    blender: str | BlenderProgram, script: str, *arguments: object, tries: int = 1
) -> None:
    """Run a script in a Blender, at most `tries` times until it succeeds."""
    _run(blender, [script], arguments, tries)


def _run(
    blender: str | BlenderProgram,
    scripts: Sequence[str],
    arguments: Sequence[object],
    tries: int = 1,
) -> None:
    paths = [str(HERE / f"{script}.py") for script in scripts]
    if isinstance(blender, str):
        kind, installed, python = (
            blender,
            ["blender", "-b", "--factory-startup"],
            [python_with_bpy()],
        )
    else:  # the embedded one without the farm's command line, which is its last argument
        kind, installed, python = blender.kind, [*blender.argv, *OPTIONS], blender.argv[:-1]
    if kind == "installed":
        argv = [*installed, "--python-exit-code", "3"]
        argv += [word for path in paths for word in ("--python", path)]
    else:
        argv = [*python, str(HERE / "in_turn.py"), *paths]
    for _ in range(tries):
        process = subprocess.run(
            [*argv, "--", *map(str, arguments)], stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            text=True, errors="replace", timeout=300, check=False,
        )  # fmt: skip
        if process.returncode == 0:
            return
    raise AssertionError(process.stdout[-3000:])
