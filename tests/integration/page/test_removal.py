"""The page removes the node of its own machine, and asks about that when the add-on is gone."""

import os
import sys
from collections.abc import Iterator
from contextlib import closing
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import pytest
from playwright.sync_api import BrowserContext, Page, expect

from flamenco_p2p.common.machine import addon_notes
from flamenco_p2p.features.removal.rules import Stage
from flamenco_p2p.features.removal.service import STAGE_NOTE
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import LIMIT_S, Farm, eventually, in_thread
from tests.integration.page.tabs import press_in_menu

NOBODY = 65534

pytestmark = pytest.mark.usefixtures("forked_farm")


@pytest.fixture
def page(open_tab: OpenTab, desk: BrowserContext) -> Page:
    return open_tab(desk, allowed="Failed to load resource")  # a node that stops refuses requests


@pytest.fixture
def own_farm(tmp_path: Path, port: int, monkeypatch: pytest.MonkeyPatch) -> Iterator[Farm]:
    """A node whose user has nothing else that could be deleted."""
    for name in ("HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(tmp_path / "home"))
    (tmp_path / "home").mkdir()
    farm = Farm(tmp_path, ["anna"], port)
    yield farm
    farm.stop()


def status_for_another_user(farm: Farm, path: str) -> int:
    """A socket belongs to the user who has opened it."""
    with closing(HTTPConnection(urlsplit(farm.url).netloc, timeout=LIMIT_S)) as connection:
        os.seteuid(NOBODY)
        try:
            connection.connect()
        finally:
            os.seteuid(0)
        connection.request("POST", path)
        return connection.getresponse().status


def test_the_page_removes_its_node_and_says_what_stays(
    page: Page, own_farm: Farm, tmp_path: Path
) -> None:
    farm, entry = own_farm, tmp_path / "home/autostart/flamenco-p2p.desktop"
    farm.start()
    entry.parent.mkdir(exist_ok=True)
    entry.touch()
    (scene := tmp_path / "anna/my.blend").touch()
    for stranger in ({"Origin": "http://example.org"}, {"X-Forwarded-For": "192.0.2.1"}):
        for deed in ("remove", "keep"):
            with pytest.raises(AssertionError, match="403"):
                farm.ask("POST", f"/api/p2p/v1/node/{deed}", **stranger)
    if os.geteuid() == 0:
        assert status_for_another_user(farm, "/api/p2p/v1/node/remove") == 403
    page.goto(farm.url)
    press_in_menu(page, "Remove from this machine", "Menu")
    expect(page.get_by_text("The farm has no other machine")).to_be_visible()
    page.get_by_role("button", name="Cancel").click()
    press_in_menu(page, "Remove from this machine", "Menu")
    page.get_by_role("button", name="Remove", exact=True).click()

    expect(page.get_by_role("heading", name="Removed from this machine")).to_be_visible()
    expect(page.get_by_text("This folder stays")).to_contain_text(str(scene.parent))
    expect(page.get_by_text("To finish")).to_contain_text("pip uninstall")
    assert farm.nodes["anna"].wait(LIMIT_S) == 0
    assert [*scene.parent.rglob("*")] == [scene]
    assert not entry.exists()


def test_a_node_without_its_addon_asks_until_it_is_kept(page: Page, own_farm: Farm) -> None:
    in_thread(addon_notes.write_note, os.environ, addon_notes.ORIGIN_NOTE, sys.prefix)
    in_thread(addon_notes.write_note, os.environ, STAGE_NOTE, Stage.SHOWN)
    own_farm.start()
    page.goto(own_farm.url)
    page.get_by_role("button", name="Remove it").click()
    page.get_by_role("button", name="Cancel").click()
    page.get_by_role("button", name="Keep it").click()
    expect(page.get_by_role("button", name="Keep it")).to_be_hidden()
    assert in_thread(addon_notes.read_note, os.environ, STAGE_NOTE) == Stage.KEPT


def test_a_refused_removal_changes_nothing_until_the_user_insists(
    page: Page, own_farm: Farm, tmp_path: Path
) -> None:
    farm = own_farm
    farm.start()
    with farm.extra_node("bert", "--no-worker"):
        farm.manager()
        farm.submit_with_file("long", b"wood", is_from_here=True)
        page.goto(farm.url)
        press_in_menu(page, "Remove from this machine", "Menu")
        page.get_by_role("button", name="Remove", exact=True).click()
        expect(page.get_by_role("alert")).to_contain_text("“long” will not arrive")
        assert len(farm.ask("GET", "/api/p2p/v1/cluster")["nodes"]) == 2

        page.get_by_role("button", name="Remove anyway").click()
        expect(page.get_by_role("heading", name="Removed from this machine")).to_be_visible()
        assert farm.nodes["anna"].wait(LIMIT_S) == 0
        assert not (tmp_path / "anna").exists()
        del farm.urls["anna"]
        eventually(lambda: len(farm.ask("GET", "/api/p2p/v1/cluster")["nodes"]) == 1)
