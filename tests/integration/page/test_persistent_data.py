"""The page offers Persistent Data as soon as a real Blender has compared a frame."""

from __future__ import annotations

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.integration.farm.studio import studio_in
from tests.integration.farm.test_persistent_data import submit
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.tabs import open_menu, press_in_menu
from tests.support.projects.blenders import make


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_one_click_renders_the_rest_with_persistent_data(
    page: Page, tmp_path: Path, port: int
) -> None:
    make("installed", tmp_path, "make_slow_preparation")
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        options = ("--set", "test_first=true", "--override", "samples=2")
        job, _ = submit(farm, tmp_path, tmp_path / "heavy.blend", *options)
        page.goto(f"{farm.url}/jobs/{job}")
        offer = page.locator("job-header .speed-up")
        expect(offer).to_contain_text("With Persistent Data, frames would be about")
        assert serious_violations(page) == []
        press_in_menu(page, "Use Persistent Data")  # the main action is the approval
        expect(offer).to_contain_text("With Persistent Data, frames are about")
        expect(open_menu(page)).to_contain_text("Copy link")
        expect(page.get_by_role("button", name="Use Persistent Data")).to_have_count(0)
        assert farm.job(job)["overrides"] == {"samples": 2, "render.use_persistent_data": True}
        page.goto("about:blank")
