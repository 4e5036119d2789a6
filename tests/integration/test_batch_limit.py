"""A batch whose frames have become slow leaves the rest to other machines."""

from __future__ import annotations

import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]

IN_BLENDER = """
import bpy, runpy, time
script, scene, seconds = runpy.run_path({script!r}), bpy.context.scene, {seconds}
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_percentage, scene.render.filepath = 1, {folder!r} + "/"
scene.frame_current, scene.frame_end = 0, len(seconds)
time.perf_counter = lambda: sum(seconds[: scene.frame_current])
batch = script["Batch"](dict(outputs={folder!r}, batch_limit_s=6), lambda: None)
with batch:
    frames = [*range(1, len(seconds) + 1)]
    script["render_run"](scene, frames, lambda *_: bpy.ops.render.render(animation=True), batch)
"""


@pytest.mark.parametrize(("seconds", "saved"), [([0.1, 5, 5, 5], 2), ([1.4] * 4, 4)])
def test_a_batch_begins_no_frame_that_would_end_after_its_time(
    tmp_path: Path, seconds: list[float], saved: int
) -> None:
    script = str(EMBEDDED_SCRIPT.with_name("render_calls.py"))
    code = IN_BLENDER.format(script=script, folder=str(tmp_path), seconds=seconds)
    subprocess.run(["blender", "-b", "--factory-startup", "--python-expr", code], check=True)
    assert len([*tmp_path.glob("*.png")]) == saved
