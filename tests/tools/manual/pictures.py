"""`python -m tests.tools.manual.pictures BLENDER`: take the pictures of the guide and the README.

BLENDER is a real Blender 5.2, which shows the panel; `--only page` needs none. Three nodes render
shots of the shipped scene. That takes about five minutes, and needs `xvfb`, Chromium, and Blender
as a Python module, which has the denoiser. Look at each picture before you commit it.
"""

import argparse
import io
import os
import shutil
import subprocess
import sys
import tempfile
import zipfile
from pathlib import Path

from PIL import Image, ImageChops
from playwright.sync_api import expect, sync_playwright

from flamenco_p2p.api.pages.documents import MANUAL
from flamenco_p2p.distribution.archives import addon_archive
from tests.integration.page.farm import FLAGS, LIMIT_S, SCENE, Farm, eventually
from tests.support.embedded import EMBEDDED_PYTHON

FILM = Path(tempfile.gettempdir(), "film")  # the pictures show this path, so it is short
SHOTS = {  # width in pixels; the camera's place, target and lens
    "Orrery": (640, (0, -8.6, 3.9), (0, 0, 1.05), 53),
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
WITH_LARGE_FRAMES = ("farm-page", "job-page")  # their gradients would show bands
PATIENCE_S = 10 * LIMIT_S
REST_MS = 2500  # until pictures and further requests are loaded


def save(picture: Image.Image, name: str) -> None:
    """Save a picture with 256 colours, as it ships with the program."""
    picture = picture.convert("RGB")
    small = picture.quantize(method=Image.Quantize.MAXCOVERAGE, kmeans=3)
    if name in WITH_LARGE_FRAMES:
        small = picture.quantize(palette=picture.quantize(kmeans=1))  # this dithers
    small.save(MANUAL / "pictures" / f"{name}.png", optimize=True)


def submit(farm: Farm, name: str, frames: str, *options: str, until: int = 0) -> str:
    """Submit a shot, and wait until so many of its frames are done; return the job's id."""
    command = (sys.executable, "-m", "flamenco_p2p.cli", "--data-dir", farm.folder / "anna")
    arguments = ("submit", FILM / f"{name}.blend", "--frames", frames, *options)
    subprocess.run([*command, *arguments], check=True)
    job = farm.ask("GET", "/api/v3/jobs?order=newest")["jobs"][0]["id"]
    eventually(lambda: farm.job(job)["tally"]["done"] >= until, PATIENCE_S)
    return job


def of_page(farm: Farm) -> None:
    subprocess.run([EMBEDDED_PYTHON, "-c", SAVE_SHOTS], cwd=FILM, check=True)
    with sync_playwright() as playwright:
        program = shutil.which("chromium-headless-shell")
        browser = playwright.chromium.launch(executable_path=program, args=FLAGS)
        page = browser.new_page(color_scheme="light")

        def take(name: str, path: str, height: int, width: int = 1100) -> None:
            page.set_viewport_size({"width": width, "height": 900})
            page.goto(farm.url + path)
            expect(page.locator("farm-status")).to_contain_text("connected", timeout=60_000)
            for _ in range(2):  # what has loaded may ask for more
                page.wait_for_timeout(REST_MS)
                page.evaluate("Promise.allSettled([...document.images].map((one) => one.decode()))")
            whole = Image.open(io.BytesIO(page.screenshot(animations="disabled")))
            save(whole.crop((0, 0, width, height)), name)

        submit(farm, "Gears", "1-3", until=3)
        submit(farm, "From above", "11-13", until=3)
        running = submit(farm, "Orrery", "1-32", "--priority", "70", until=4)
        waiting = submit(farm, "Gears", "1-24")
        take("farm-page", "/", 740, width=1400)
        take("job-page", f"/jobs/{running}", 760)
        take("job-waits", f"/jobs/{waiting}", 330)
        take("machines", "/machines", 290)
        take("machine", f"/machines/{farm.workers()['anna']['id']}", 840)
        take("access", "/settings/access", 435)


def of_panel(farm: Farm, blender: str) -> None:
    home = farm.folder
    zipfile.ZipFile(io.BytesIO(addon_archive().content)).extractall(home / "scripts" / "addons")
    shutil.copy(SCENE, FILM / "shot.blend")
    kept = {key: text for key, text in os.environ.items() if not key.startswith("PYTHON")}
    subprocess.run(
        ["xvfb-run", "-a", "-s", "-screen 0 1400x1000x24", blender, "-p", "0", "0", "1400", "1000",
         FILM / "shot.blend", "--addons", "flamenco_p2p_addon", "--python",
         Path(__file__).with_name("panel_poses.py"), "--", sys.executable, home],
        env={**kept, "FLAMENCO_P2P_DATA_DIR": str(home / "anna"), "TMPDIR": str(home),
             "XDG_RUNTIME_DIR": str(home), "BLENDER_USER_CONFIG": str(home),
             "BLENDER_USER_SCRIPTS": str(home / "scripts")},
        timeout=PATIENCE_S, check=True,
    )  # fmt: skip
    for name in ("blender-warnings", "blender-test", "blender-panel", "blender-variants"):
        with Image.open(home / f"{name}.png") as area:
            panel = area.convert("RGB").crop((0, 40, area.width - 4, area.height - 12))
        empty = Image.new("RGB", panel.size, panel.getpixel((panel.width // 2, panel.height - 1)))
        save(
            panel.crop((0, 0, panel.width, ImageChops.difference(panel, empty).getbbox()[3] + 6)),
            name,
        )


def main() -> None:
    parser = argparse.ArgumentParser(
        prog="python -m tests.tools.manual.pictures", description=__doc__
    )
    parser.add_argument("blender", nargs="?", default="blender")
    parser.add_argument("--only", choices=("page", "panel"))
    given = parser.parse_args()
    os.environ["USER"] = os.environ["LOGNAME"] = "anna"
    os.environ["PATH"] = f"{Path(given.blender).parent.resolve()}{os.pathsep}{os.environ['PATH']}"
    for part in [given.only] if given.only else ["panel", "page"]:
        FILM.mkdir()
        try:
            with (
                tempfile.TemporaryDirectory(prefix="flamenco-p2p-pictures-") as folder,
                Farm(Path(folder), ("anna", "bert", "carl")).running() as farm,
            ):
                of_page(farm) if part == "page" else of_panel(farm, given.blender)
        finally:
            shutil.rmtree(FILM)


if __name__ == "__main__":
    main()
