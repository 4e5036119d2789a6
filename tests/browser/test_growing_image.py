"""The page shows an image while a real Blender adds its ranges."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.browser.accessibility import serious_violations
from tests.integration.studio import before_each_frame, save_scene, studio_in
from tests.integration.terminal import ORRERY

SAMPLES = 64
# The image takes minutes, but leaves the processor to others.
SLOWLY = before_each_frame(
    "rows = scene.render.border_max_y - scene.render.border_min_y\n"
    f"time.sleep(150 * rows * scene.cycles.samples / {SAMPLES})"
)


@pytest.mark.blender
@pytest.mark.usefixtures("forked_blender")
def test_an_image_is_shown_while_it_grows(page: Page, tmp_path: Path, port: int) -> None:
    scene = tmp_path / "orrery.blend"
    save_scene(scene, f"bpy.ops.wm.open_mainfile(filepath={str(ORRERY)!r})\n{SLOWLY}")
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        overrides = ("--override", f"samples={SAMPLES}", "--override", "size=20%")
        with ThreadPoolExecutor(1) as pool:  # this thread has Playwright's event loop
            options = ("--still", *overrides, "--output", tmp_path)
            pool.submit(farm.run, "submit", scene, *options).result()
        (job,) = farm.get("/jobs")["jobs"]
        page.goto(f"{farm.url}/jobs/{job['id']}")
        picture = page.locator("frame-view img")
        expect(picture).not_to_have_attribute("src", picture.get_attribute("src"))
        expect(page.locator("job-summary")).to_contain_text("of 66 parts")
        expect(page.locator("job-task")).to_contain_text("Machines render it together.")
        assert serious_violations(page) == []
        page.goto("about:blank")
