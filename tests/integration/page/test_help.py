"""The help answers while people type."""

import re

from playwright.sync_api import Page, expect

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.page.accessibility import serious_violations


def test_the_help_is_searched_while_typing(page: Page, node: NodeInAThread) -> None:
    page.goto(f"{node.url}/docs/queue")
    field = page.get_by_role("searchbox")
    field.press_sequentially("why is my job wai")
    best = page.locator(".results a").first
    expect(best).to_have_text("Why does my job wait?")
    assert serious_violations(page) == []
    field.fill("")
    expect(page.get_by_role("heading", level=1)).to_have_text("The queue and deadlines")
    field.fill("denoise")
    expect(best).to_have_text("What Blender was built without")
    best.click()
    expect(page).to_have_url(re.compile("/docs/rendering#what-blender-was-built-without$"))


def test_the_help_opens_with_the_search_and_the_guide(page: Page, node: NodeInAThread) -> None:
    page.goto(f"{node.url}/docs")
    expect(page.locator(".chapters a").first).to_have_text("First steps")
    assert page.locator("main a:visible").count() < 45
    assert serious_violations(page) == []
    page.get_by_role("searchbox").press_sequentially("password")
    expect(page.locator(".results a").first).to_have_text("Lock it")
