"""The page offers Denoise on GPU, and one click accepts it."""

from pathlib import Path

from playwright.sync_api import Page, expect

from tests.integration.farm.studio import studio_in, submit
from tests.integration.farm.test_gpu_denoising import OVERRIDE, scenes  # noqa: F401 -- a fixture
from tests.integration.page.accessibility import serious_violations


def test_one_click_denoises_the_rest_on_the_card(
    page: Page,
    tmp_path: Path,
    port: int,
    scenes: Path,  # noqa: F811
) -> None:
    with studio_in(tmp_path / "node", port=port) as farm:
        job, _ = submit(farm, tmp_path, scenes / "slow.blend")
        page.goto(f"{farm.url}/jobs/{job}")
        offer = page.locator("job-header .speed-up")
        expect(offer).to_contain_text("With Denoise on GPU, frames are faster")
        assert serious_violations(page) == []
        page.get_by_role("button", name="Denoise on GPU").click()
        expect(offer).to_have_count(0)
        assert farm.job(job)["overrides"] == {OVERRIDE: True}
        page.goto("about:blank")
