"""Makes Blender alone, `submit` and the nodes start the same Blender, with one cache of shaders."""

import os
import shlex
import subprocess
from pathlib import Path

from tests.tools.lanes import blenders, real_blender


def put_on_path(program: Path | None, folder: Path, shaders: Path) -> Path:
    """Write a script `blender` into `folder`, which becomes the first in PATH; return the script.

    `program`: None for the real Blender of the lane `blenders`. Only the script names the cache,
    since another Blender that a node probes may have another Mesa.
    """
    shaders.mkdir(parents=True, exist_ok=True)
    cache = f"MESA_SHADER_CACHE_DIR={shlex.quote(str(shaders))}"
    if program is None:
        unpacked = blenders.FOLDER / blenders.PROGRAM
        real_blender.prepare(unpacked)
        text = real_blender.start_script(unpacked, cache)
    else:
        text = f'#!/bin/sh\nexport {cache}\nexec {shlex.quote(str(program.absolute()))} "$@"\n'
    folder.mkdir()
    script = folder / "blender"
    script.write_text(text)
    script.chmod(0o755)
    os.environ["PATH"] = f"{folder}{os.pathsep}{os.environ['PATH']}"
    return script


def version_of(program: Path) -> str:
    """Return a text such as "Blender 5.2.2 LTS"."""
    lines = subprocess.check_output([program, "--version"], text=True).splitlines()
    return next(line for line in lines if line.startswith("Blender "))
