"""The page shows an image while a real Blender adds its ranges."""

from __future__ import annotations

import os
import subprocess
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.browser.accessibility import serious_violations
from tests.integration.api.node_in_a_thread import NodeInAThread
from tests.integration.api.requests import Farm
from tests.integration.terminal import LIMIT_S, ORRERY, command


@pytest.mark.blender
def test_an_image_is_shown_while_it_grows(page: Page, tmp_path: Path, port: int) -> None:
    with NodeInAThread(tmp_path / "node", port=port, worker=True, job_types="") as node:
        farm = Farm(node.url)
        options = (
            "--still",
            "--override",
            "samples=999",
            "--override",
            "size=20%",
            "--output",
            str(tmp_path),
        )
        subprocess.run(
            command("submit", str(ORRERY), *options), capture_output=True, timeout=LIMIT_S,
            check=True, env=os.environ | {"FLAMENCO_P2P_DATA_DIR": str(tmp_path / "node")},
        )  # fmt: skip
        (job,) = farm.ask("GET", "/api/v3/jobs").json()["jobs"]
        page.goto(f"{node.url}/jobs/{job['id']}")
        picture = page.locator("frame-view img")
        expect(picture).not_to_have_attribute("src", picture.get_attribute("src"))
        expect(page.locator("job-summary")).to_contain_text("of 66 parts")
        expect(page.locator("job-task")).to_contain_text("Machines render it together.")
        assert serious_violations(page) == []
        farm.close()
        page.goto("about:blank")
