"""Lock the farm on its page, let a machine in, and give somebody a link."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from playwright.sync_api import BrowserContext, expect

from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.locked.farms import ELSEWHERE
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.conftest import OpenTab

REFUSED = "Failed to load resource"


@pytest.fixture(autouse=True)
def _forget_links(desk: BrowserContext, phone: BrowserContext) -> Iterator[None]:
    yield
    for where in (desk, phone):
        where.clear_cookies()


def test_a_farm_is_locked_joined_and_shared_with_clicks(
    open_tab: OpenTab, desk: BrowserContext, phone: BrowserContext, port: int, tmp_path: Path
) -> None:
    with NodeInAThread(tmp_path / "anna", port=port) as anna:
        owner = open_tab(desk, REFUSED, headers=ELSEWHERE)
        guest = open_tab(phone, REFUSED, headers=ELSEWHERE)
        guest.goto(f"{anna.url}/jobs")
        owner.goto(f"{anna.url}/settings/access")
        expect(owner.get_by_text("serves this page")).to_be_visible()
        owner.get_by_role("button", name="Lock the farm").click()
        expect(guest.get_by_role("heading", name="This farm is locked")).to_be_visible()
        assert serious_violations(guest) == []
        expect(owner.get_by_text("Locked from 127.0.0.1")).to_be_visible()

        owner.get_by_label("For whom").fill("Maria")
        owner.get_by_role("button", name="Make a link").click()
        guest.get_by_label("Link").fill(owner.locator(".secret code").inner_text())
        guest.get_by_role("button", name="Open").click()
        expect(guest.get_by_text("Your link lets you look")).to_be_visible()
        assert guest.url == f"{anna.url}/jobs"

        apart = {"solo": False, "discovery": False}
        with NodeInAThread(tmp_path / "box", name="BOX-3", join=(anna.url,), **apart):
            expect(owner.get_by_text("BOX-3 asks to join")).to_be_visible()
            owner.get_by_role("button", name="Make a code").click()
            expect(owner.get_by_text("It works once")).to_be_visible()
            assert serious_violations(owner) == []
            owner.get_by_role("button", name="Admit").click()
            expect(owner.get_by_label("Machines that are let in")).to_contain_text("BOX-3")

        owner.locator("li", has_text="Maria").get_by_role("button", name="Revoke").click()
        expect(guest.get_by_text("no longer valid")).to_be_visible()
