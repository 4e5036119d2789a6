"""`python -m tests.browser.readme_picture FILE.png`: take the README's picture of the page.

Three nodes render shots of the shipped scene, denoised and no smaller than their tiles. That takes
about two minutes of processor time, and Blender as a Python module, which has the denoiser.
"""

from __future__ import annotations

import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from playwright.sync_api import expect, sync_playwright

from tests.browser.farm import FLAGS, LIMIT_S, SCENE, Farm, eventually

SHOTS = {  # width in pixels; the camera's place, target and lens
    "Orrery": (800, (0, -8.6, 3.9), (0, 0, 1.05), 53),
    "Gears": (320, (1.6, -3.4, 2.0), (0.1, 0, 0.45), 62),
    "From above": (320, (0, -5.5, 8.5), (0, 0, 1.1), 48),
}
SAVE_SHOTS = f"""
import bpy, mathutils, os
bpy.ops.wm.open_mainfile(filepath={str(SCENE)!r})
scene = bpy.context.scene
scene.cycles.use_denoising, scene.cycles.denoising_prefilter = True, "FAST"
camera = scene.camera
camera.data.dof.use_dof = False
for name, (width, place, target, lens) in {SHOTS!r}.items():
    scene.render.resolution_x, scene.render.resolution_y = width, width * 9 // 16
    camera.location, camera.data.lens = place, lens
    direction = mathutils.Vector(target) - camera.location
    camera.rotation_euler = direction.to_track_quat("-Z", "Y").to_euler()
    bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath(name + ".blend"))
"""
PATIENCE_S = 5 * LIMIT_S


def submit(farm: Farm, name: str, frames: str, *, priority: int = 50, await_frames: int) -> None:
    """Submit a shot, and wait until so many of its frames are done."""
    settings = {
        "frames": frames, "chunk_size": 1, "folder": tempfile.mkdtemp(dir=farm.folder),
        "blendfile": str(farm.folder / f"{name}.blend"), "pretty": True,
    }  # fmt: skip
    body = {
        "name": name, "type": "quick-frames", "submitter_platform": "linux", "priority": priority,
        "settings": settings, "blender": {"version": "5.0", "newer_allowed": True},
    }  # fmt: skip
    job = farm.ask("POST", "/api/v3/jobs", body)["id"]
    eventually(lambda: farm.job(job)["tally"]["done"] >= await_frames, PATIENCE_S)


def main(picture: Path) -> None:
    """Render the shots and take the screenshot."""
    with (
        tempfile.TemporaryDirectory(prefix="flamenco-p2p-pictures-") as folder,
        Farm(Path(folder), ("anna", "bert", "carl")).running() as farm,
        sync_playwright() as playwright,
    ):
        program = shutil.which("chromium-headless-shell")
        browser = playwright.chromium.launch(executable_path=program, args=FLAGS)
        page = browser.new_page(viewport={"width": 1440, "height": 790}, color_scheme="light")
        page.goto(farm.url)
        expect(page.locator("farm-status")).to_contain_text("3 machines", timeout=LIMIT_S * 1000)
        subprocess.run([sys.executable, "-c", SAVE_SHOTS], cwd=folder, check=True)
        submit(farm, "Gears", "1", await_frames=1)
        submit(farm, "Gears", "1-6", await_frames=6)
        submit(farm, "From above", "11-16", await_frames=6)
        submit(farm, "Orrery", "14-25", priority=70, await_frames=3)
        submit(farm, "Gears", "1-16", await_frames=0)
        expect(page.locator(".tile")).to_have_count(4, timeout=LIMIT_S * 1000)
        page.evaluate("Promise.all([...document.images].map((image) => image.decode()))")
        page.screenshot(path=picture, animations="disabled")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
