"""The benchmark's shots can be generated and measured; the figures do not matter here."""

from __future__ import annotations

import re
import shutil
from pathlib import Path

import pytest

from tests.bench.render.shot_files import SHOTS, generate
from tests.integration.running import run_module

pytestmark = pytest.mark.real_blender

SIZE = 0.1


@pytest.mark.parametrize("name", SHOTS)
async def test_each_shot_can_be_generated(name: str, tmp_path: Path) -> None:
    file = tmp_path / "shot.blend"
    await generate(name, file, last_frame=3, size=SIZE)
    assert file.exists()


def test_the_benchmark_measures_a_shot_and_compares_its_frames() -> None:
    # The shot uses Cycles, because Blender sometimes aborts when it draws in software.
    output = run_module(
        "tests.bench.render", "cycles-script", "--blender", str(shutil.which("blender")),
        "--size", str(SIZE), "--seconds", "2", "--give-up", "100",
    )  # fmt: skip
    assert re.search(r"^cycles-script +(\d+) .* \1 equal$", output, re.MULTILINE), output
    assert "1 of 1 shots: median" in output
