"""The lane for today's Blenders: their wheels, and one real program."""

import os
import platform
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from flamenco_p2p.distribution.blender_wheel import PYTHON_VARIABLE
from tests.support.versions import MAIN_SERIES
from tests.tools.lanes import real_blender, wheels
from tests.tools.lanes.running import run_pytest

FOLDER = Path(sys.prefix) / "blenders"
PROGRAM = "program"
PARTS = (MAIN_SERIES, *wheels.OTHER_SERIES, PROGRAM)


def run(part: str, arguments: Sequence[str], variables: Mapping[str, str]) -> bool:
    """Install one of these Blenders, and run its tests; return whether one has failed."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        sys.exit("The lane for today's Blenders needs Linux on an Intel or AMD processor.")
    if part != PROGRAM:
        print(f"The wheel of Blender {part}", flush=True)  # noqa: T201 -- this is a command
        if part == MAIN_SERIES:
            return bool(run_pytest(["-m", "wheel", *arguments], variables))
        python = {PYTHON_VARIABLE: str(wheels.prepare(part, FOLDER))}
        return bool(run_pytest(["-m", "other_wheels", *arguments], {**variables, **python}))
    try:
        path = f"{real_blender.prepare(FOLDER / PROGRAM)}{os.pathsep}{os.environ['PATH']}"
    except real_blender.NotSupplied as reason:
        print(f"LEFT OUT: the real Blender, as Debian cannot supply it.\n{reason}")  # noqa: T201
        return False
    print("The real Blender", flush=True)  # noqa: T201
    return bool(run_pytest(["-m", "program", *arguments], {**variables, "PATH": path}))
