"""The page says what holds have saved."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.integration.farm.studio import save_scene, studio_in, submit
from tests.integration.render.worker.held_scenes import FREE_KEYS


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_a_job_shows_its_holds(page: Page, tmp_path: Path, port: int) -> None:
    save_scene(tmp_path / "title.blend", FREE_KEYS)
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        job, _ = submit(
            farm, tmp_path, tmp_path / "title.blend", "--holds", "--frames", "1-6", "--wait"
        )
        page.goto(f"{farm.url}/jobs/{job}")
        expect(page.locator("job-header")).to_contain_text("4 of 6 frames were copied as holds.")
        page.goto(f"{farm.url}/jobs/{job}?tab=times&frame=6")
        expect(page.locator("main")).to_contain_text("done, without a render time")
        page.goto("about:blank")
