"""The page stops the node of its own machine."""

from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.integration.page.farm import LIMIT_S, Farm
from tests.integration.page.tabs import open_menu, press_in_menu


def test_quit_stops_the_node_and_the_page_returns_with_it(
    page: Page, forked_farm: None, tmp_path: Path, port: int
) -> None:
    farm = Farm(tmp_path, ["anna"], port)
    try:
        farm.start()
        for stranger in ({"Origin": "http://example.org"}, {"X-Forwarded-For": "192.0.2.1"}):
            with pytest.raises(AssertionError, match="403"):
                farm.ask("POST", "/api/p2p/v1/node/quit", **stranger)
        page.goto(farm.url)
        press_in_menu(page, "Quit on this machine", "Menu")
        page.get_by_role("button", name="Yes").click()
        expect(page.get_by_text("Stopped on this machine")).to_be_visible()
        assert farm.nodes["anna"].wait(LIMIT_S) == 0
        farm.start()
        expect(open_menu(page, "Menu")).to_contain_text("Quit on this machine")
    finally:
        farm.stop()
