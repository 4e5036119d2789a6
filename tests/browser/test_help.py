"""The help answers while people type."""

from __future__ import annotations

import re

from playwright.sync_api import Page, expect

from tests.browser.accessibility import serious_violations
from tests.integration.api.node_in_a_thread import NodeInAThread


def test_the_help_is_searched_while_typing(page: Page, node: NodeInAThread) -> None:
    page.goto(f"{node.url}/docs/page")
    field = page.get_by_role("searchbox")
    field.press_sequentially("why is my job wai")
    best = page.locator(".results a").first
    expect(best).to_have_text("Why a job waits")
    assert serious_violations(page) == []
    field.fill("")
    expect(page.get_by_role("heading", level=1)).to_have_text("The farm's page")
    field.fill("denoise")
    expect(best).to_have_text("What Blender was built without")
    best.click()
    expect(page).to_have_url(re.compile("/docs/jobs#what-blender-was-built-without$"))
