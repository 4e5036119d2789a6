"""One click makes the final video, which the page tells from the preview."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.integration.farm.studio import save_scene, studio_in, submit
from tests.integration.page.farm import eventually


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_one_click_makes_the_final_video(page: Page, tmp_path: Path, port: int) -> None:
    save_scene(tmp_path / "shot.blend")
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        job, _ = submit(farm, tmp_path, tmp_path / "shot.blend", "--set", "fps=24", "--wait")
        page.goto(f"{farm.url}/jobs/{job}")
        (make := page.get_by_role("button", name="Make final video", exact=True)).click()
        expect(page.locator("job-header")).to_contain_text(
            "final video shows these frames", timeout=60_000
        )
        expect(make).to_have_count(0)
        for label, name in (("Final video", "shot-1-2-final"), ("Preview video", "shot-1-2")):
            page.get_by_role("button", name=label, exact=True).click()
            expect(page.locator(f'video[src*="{name}.mp4"]')).to_be_visible()
        eventually(lambda: [*tmp_path.rglob("shot-1-2-final.mp4")])
        expect(page.locator("job-header")).not_to_contain_text("missing")
        next(tmp_path.rglob("shot-1-2-final.mp4")).unlink()
        expect(page.locator("job-header")).to_contain_text("The final video is missing")
        expect(make).to_be_visible()
        page.goto("about:blank")
