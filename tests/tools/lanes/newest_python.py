"""The lane for the newest Python. It has no embedded Blender, so nodes use an installed one."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

from downloads import conda_forge, tools
from tests.tools.lanes.running import ROOT, run_pytest

NAME = "newest"
VERSION = "3.15"
FOLDER = Path(sys.prefix) / NAME
TESTS = (
    "tests/unit/rules", "tests/unit/wire", "tests/unit/test_config.py",
    "tests/integration/farm/test_final_video.py", "tests/integration/farm/test_holds.py",
    "tests/integration/farm/test_lost_node.py", "tests/integration/farm/test_scene_output.py",
)  # fmt: skip


def run(arguments: Sequence[str], variables: Mapping[str, str]) -> bool:
    """Install the checkout for that Python, and run some tests; return whether one has failed."""
    python = FOLDER / "environment" / "bin" / "python"
    if not python.exists():
        tools.run("uv", "venv", "--python", _base_python(), str(python.parents[1]))
    tools.run(
        "uv", "pip", "install", "--python", str(python), "--editable", f"{ROOT}[embedded,test]",
        "--constraints", str(ROOT / "tests/constraints.txt"),
    )  # fmt: skip
    print(f"Python {VERSION}", flush=True)  # noqa: T201 -- this is a command
    return bool(run_pytest([*TESTS, *arguments], variables, python=str(python)))


def _base_python() -> str:
    if installed := shutil.which(f"python{VERSION}"):
        return installed
    conda_forge.install([f"python={VERSION}"], FOLDER / "python")
    return str(FOLDER / "python" / "bin" / "python")
