"""The buttons of `/get`."""

import re

import pytest
from playwright.sync_api import BrowserContext, Page, expect

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.conftest import OpenTab


def test_the_line_is_copied_without_the_clipboard_of_https(page: Page, node: NodeInAThread) -> None:
    page.goto(f"{node.url}/get")
    page.evaluate("delete Navigator.prototype.clipboard")
    expect(page.get_by_role("main").get_by_role("link").first).to_have_text(
        "Download the add-on for Linux"
    )
    assert serious_violations(page) == []
    page.get_by_role("button", name="Copy").first.click()
    expect(page.get_by_role("button", name="Copied")).to_be_visible()
    search = page.get_by_role("searchbox")
    search.press("Control+v")
    expect(search).to_have_value(re.compile(r"u=http://\S+/get\.sh; .* \| sh"))


def test_a_node_without_internet_says_so_after_the_click(
    open_tab: OpenTab, desk: BrowserContext, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")
    monkeypatch.setenv("CONDA_CHANNEL_ALIAS", f"{node.url}/no-such-mirror")
    page.goto(f"{node.url}/get#windows-x64")
    windows = page.locator("#windows-x64")
    windows.get_by_role("button", name="Fetch it from the Internet").click()
    expect(windows.get_by_role("status")).to_contain_text("has Internet", timeout=90_000)
    expect(windows.get_by_role("button", name="Fetch it from the Internet")).to_be_enabled()
