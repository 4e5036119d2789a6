"""The lane for today's Blenders: their wheels, and one real program."""

from __future__ import annotations

import os
import platform
import sys
from collections.abc import Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.tools.lanes import real_blender, table, wheels
from tests.tools.lanes.running import install_missing, run_pytest

FOLDER = Path(sys.prefix) / "blenders"
PROGRAM = "program"
PARTS = (*wheels.SERIES, PROGRAM)


def run(parts: Sequence[str], arguments: Sequence[str], variables: Mapping[str, str]) -> bool:
    """Install these Blenders, and run their tests; return whether one has failed."""
    if (sys.platform, platform.machine()) != ("linux", "x86_64"):
        sys.exit("The lane for today's Blenders needs Linux on an Intel or AMD processor.")
    install_missing({"readelf": "binutils", "nft": "nftables", **table.PACKAGES["addon"]})
    with ThreadPoolExecutor(1) as thread:
        program = (
            thread.submit(real_blender.prepare, FOLDER / PROGRAM) if PROGRAM in parts else None
        )
        pythons = {one: wheels.prepare(one, FOLDER) for one in parts if one != PROGRAM}
    failed = False
    for series, python in pythons.items():
        print(f"The wheel of Blender {series}", flush=True)  # noqa: T201 -- this is a command
        failed |= bool(run_pytest(["-m", "wheel", *arguments], variables, python=str(python)))
    if program is None:
        return failed
    try:
        path = f"{program.result()}{os.pathsep}{os.environ['PATH']}"
    except real_blender.NotSupplied as reason:
        print(f"LEFT OUT: the real Blender, as Debian cannot supply it.\n{reason}")  # noqa: T201
        return failed
    print("The real Blender", flush=True)  # noqa: T201
    return bool(run_pytest(["-m", "program", *arguments], {**variables, "PATH": path})) or failed
