"""The page sets a deadline, shows the two test frames, and accepts the offer."""

import re
from datetime import timedelta
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p import clock
from tests.integration.farm.studio import patiently, save_scenes, studio_in, submit
from tests.integration.farm.test_done_by import MINUTES, SLOW, keep_the_first_offer
from tests.integration.page.accessibility import serious_violations


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_a_late_job_needs_attention_until_its_offer_is_accepted(
    page: Page, tmp_path: Path, port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep_the_first_offer(monkeypatch)
    save_scenes({tmp_path / "shot.blend": SLOW})
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        job, _ = submit(farm, tmp_path, tmp_path / "shot.blend")
        page.goto(f"{farm.url}/jobs/{job}?tab=details")
        page.get_by_label("Done by").fill(
            f"{clock.local_now() + timedelta(minutes=MINUTES):%Y-%m-%dT%H:%M}"
        )
        page.get_by_label("Done by").press("Enter")
        patiently(lambda: farm.job(job)["summary"].get("needs_attention"))
        page.get_by_role("link", name="Compare and choose").click()
        expect(page.get_by_role("region", name="Fewer samples")).to_be_visible()
        page.goto(farm.url)
        item = page.get_by_role("listitem").filter(has_text="With 64 samples it is done at")
        item.get_by_role("link").click()
        offer = page.get_by_role("region", name="Fewer samples")
        for at in range(2):
            expect(offer.locator("img").nth(at)).to_have_js_property("naturalWidth", 32)
        expect(page.locator(".job-row")).not_to_contain_text("about")  # that would be a second time
        assert serious_violations(page) == []
        assert "overrides" not in farm.job(job)
        page.get_by_role("button", name=re.compile("^Use ")).click()
        expect(page.locator("job-header")).to_contain_text("is on time for")
        assert farm.job(job)["overrides"]["samples"] < 64
        page.goto("about:blank")
