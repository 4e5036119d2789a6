"""The real Blender draws one job on two devices of Vulkan, which here are software."""

import math
import subprocess
from operator import ne
from pathlib import Path

import pytest

from flamenco_p2p.rules.frames import batches
from flamenco_p2p.rules.plan import further_blenders
from flamenco_p2p.worker import capacity, frames_at_once
from flamenco_p2p.worker.blender import devices
from tests.integration.farm.studio import NO_VIDEO, patiently, save_scene, studio_in
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.farm.test_batches import pixels
from tests.integration.render.worker.held_scenes import at_opening
from tests.support.vulkan import prefer_backend, use_software_devices

pytestmark = pytest.mark.real_blender

CHANNELS = 4
TURNING = """
scene.render.engine, scene.display.render_aa, scene.frame_end = "BLENDER_WORKBENCH", "OFF", 24
scene.objects["Cube"].driver_add("rotation_euler", 2).driver.expression = "frame / 9"
"""
# With this option Blender ends if it cannot have the device, so its arguments tell the truth.
WRAPPER = '#!/bin/sh\nexec blender --gpu-device-no-fallback "$@"\n'
NOTES_DEVICE = """import bpy, gpu, sys, time, pathlib
notes = pathlib.Path({notes!r})
def note(scene, *_):
    if "--gpu-device" in sys.argv:
        device = sys.argv[sys.argv.index("--gpu-device") + 1]
        with notes.open("a") as file:
            file.write(f"{{gpu.platform.backend_type_get()}} {{device}}\\n")
        if scene.frame_current == 20:  # the job must not end before the second Blender begins
            end_s = time.monotonic() + 100
            while len({{*notes.read_text().splitlines()}}) < 2 and time.monotonic() < end_s:
                sum(range(100_000))
note.forgets_frames = True
bpy.app.handlers.render_post.append(note)"""


def test_one_job_is_drawn_on_both_devices(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    use_software_devices(2, tmp_path, monkeypatch)
    prefer_backend("VULKAN", tmp_path, monkeypatch)
    monkeypatch.setattr(capacity, "room_for_more", lambda _: 1)
    monkeypatch.setattr(batches, "MOST_FRAMES", 1)
    monkeypatch.setattr(further_blenders, "_STARTS_AHEAD", 0)
    monkeypatch.setattr(frames_at_once, "_SHORTEST_MEASUREMENT_S", 1e-9)
    monkeypatch.setattr(frames_at_once, "_GAIN", math.inf)
    asked, ask = [], devices.ask_for_devices

    async def ask_and_note(programs):
        asked.append(await ask(programs))
        return asked[-1]

    monkeypatch.setattr(devices, "ask_for_devices", ask_and_note)
    (blender := tmp_path / "strict-blender").write_text(WRAPPER)
    blender.chmod(0o755)
    shot, notes = tmp_path / "shot.blend", tmp_path / "notes"
    save_scene(shot, TURNING + at_opening(NOTES_DEVICE.format(notes=str(notes))))
    with studio_in(tmp_path / "node", worker=True, blenders=(str(blender),)) as farm:
        patiently(lambda: asked)
        farm.run("submit", shot, "--wait", "--in-order", *NO_VIDEO, "--output", tmp_path / "farm")
    assert {*notes.read_text().splitlines()} == {"VULKAN 10005/0/0", "VULKAN 10005/0/1"}
    alone = ["blender", "-b", "-y", shot, "-o", tmp_path / "alone" / "######", "-a"]
    subprocess.run(alone, check=True, capture_output=True, timeout=LIMIT_S)
    ours, own = (
        {one.name: pixels(one) for one in tmp_path.glob(f"{at}/*.png")}
        for at in ("farm/*/*", "alone")
    )
    assert ours.keys() == own.keys()
    # Vulkan in software sometimes drops a pixel, also in Blender alone; a turn changes over 60.
    assert max(sum(map(ne, ours[name], own[name])) for name in own) <= 3 * CHANNELS
