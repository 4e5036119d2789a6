"""The benchmark's shots can be generated and measured; the figures do not matter here."""

import re
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.bench.render.shot_files import SCRIPT, SHOTS
from tests.integration.farm.running import run_module

pytestmark = pytest.mark.real_blender

SIZE = 0.1
# One Blender makes all shots, since its start takes longer than a small shot.
GENERATE_ALL = """
import bpy, runpy

script = runpy.run_path({script!r})
for name in script["SHOTS"]:
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    script["main"]({folder!r} + "/" + name + ".blend", name, 3, {size})
"""


def test_all_listed_shots_can_be_generated(tmp_path: Path) -> None:
    code = GENERATE_ALL.format(script=str(SCRIPT), folder=str(tmp_path), size=SIZE)
    start = ("blender", "-b", "--factory-startup", "--python-exit-code", "1")
    subprocess.run([*start, "--python-expr", code], check=True)
    assert {file.stem for file in tmp_path.glob("*.blend")} == set(SHOTS)


def test_the_benchmark_measures_a_shot_and_compares_its_frames() -> None:
    # The shot uses Cycles, because Blender sometimes aborts when it draws in software.
    output = run_module(
        "tests.bench.render", "cycles-script", "--blender", str(shutil.which("blender")),
        "--size", str(SIZE), "--seconds", "2", "--give-up", "100",
    )  # fmt: skip
    assert re.search(r"^cycles-script +(\d+) .* \1 equal$", output, re.MULTILINE), output
    assert "1 of 1 shots: median" in output
