"""From a new farm to the first frames, and the jobs of the person at this machine."""

import re
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p.api import machines
from flamenco_p2p.api.pages import farm_page
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.system import networks
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.tabs import unfold_filters
from tests.integration.page.test_failures import render, work
from tests.integration.page.wifi import travel


@pytest.fixture(autouse=True)
def config(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """The folder with the settings of this user's programs."""
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path))
    return tmp_path


def test_an_add_on_that_was_installed_in_another_way_is_noticed(
    page: Page, node: NodeInAThread, config: Path
) -> None:
    (addon := config / "blender/4.5/extensions/user_default/flamenco_p2p").mkdir(parents=True)
    (addon / "__init__.py").touch()
    page.goto(node.url)
    expect(page.get_by_text("The add-on is installed")).to_be_visible()
    expect(page.get_by_text("Install the add-on")).to_have_count(0)


def test_the_first_steps_stay_until_the_first_job_is_done(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def install(*_: object) -> tuple[int, list[str]]:
        return outcomes.pop()

    outcomes = [(0, ["Restart Blender if it is open."]), (2, ["No Blender was found."])]

    monkeypatch.setattr(machines, "run_command", install)
    page.goto(node.url)
    main = page.locator("#main .primary")
    expect(main).to_have_text(["Install the add-on"])
    expect(page.get_by_text("flamenco-p2p submit scene.blend")).to_be_hidden()
    expect(page.get_by_text("no other machine can join")).to_contain_text("without --host")
    assert serious_violations(page) == []
    main.click()
    expect(page.get_by_text("No Blender was found.")).to_be_visible()
    expect(main).to_have_text(["Install the add-on"])
    main.press("Enter")  # a click this soon would count as a double click
    expect(page.get_by_text("Restart Blender if it is open.")).to_be_visible()
    expect(page.get_by_text("Install the add-on")).to_have_count(0)
    farm = Farm(node.url)
    render(farm, "Kitchen")
    steps = page.locator("section", has=page.get_by_role("link", name="First steps"))
    expect(steps.get_by_role("listitem")).to_have_text(
        ["The add-on is installed: done", "Submit a scene: done", "See its frames: waiting"]
    )
    work(node, farm.worker("anna", "blender", "misc", "ffmpeg"), lambda _: False)
    expect(steps).to_have_count(0)
    page.get_by_role("link", name="Add-on for Blender").click()
    expect(page.get_by_role("heading", name="The add-on for Blender")).to_be_visible()


def test_a_single_machine_offers_its_address_on_the_network(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(networks, "url_for_others", lambda *_: "http://192.0.2.7:8080")
    page.goto(node.url)
    link = page.get_by_role("link", name="http://192.0.2.7:8080/get")
    expect(link).to_have_attribute("href", "http://192.0.2.7:8080/get")
    Farm(node.url).submit()  # the first steps no longer fill the overview
    page.get_by_role("link", name="Machines").first.click()
    page.get_by_role("button", name="Add a machine").click()
    expect(link).to_be_visible()
    page.get_by_role("link", name="install the add-on").click()
    expect(page.get_by_role("heading", name="The add-on for Blender")).to_be_visible()


def test_own_jobs_are_found_without_typing_a_name(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    farm = Farm(node.url)
    for name in ("ana", "ben"):
        farm.submit(name=f"{name}'s scene", submitter=f"{name}@studio")
    monkeypatch.setattr(farm_page, "user_name", lambda: "ben")
    page.goto(f"{node.url}/jobs")
    unfold_filters(page)
    page.get_by_role("link", name="Mine").click()
    expect(page.get_by_role("listbox").get_by_role("option")).to_have_text(
        [re.compile("ben's scene")]
    )
    monkeypatch.setattr(farm_page, "user_name", lambda: "service")
    page.goto(f"{node.url}/jobs")
    unfold_filters(page)
    page.get_by_role("button", name="Mine").click()
    page.get_by_role("button", name="ana", exact=True).click()
    expect(page.get_by_role("listbox").get_by_role("option")).to_have_text(
        [re.compile("ana's scene")]
    )


def test_a_network_can_be_trusted_and_that_can_be_taken_back(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    travel(node, monkeypatch, "02:fc:00:00:00:05")
    page.goto(f"{node.url}/settings")
    row = page.locator("farm-networks li")
    row.get_by_role("button", name="Trust This Network").click()
    row.get_by_role("button", name="Yes").click()
    expect(row).to_have_text(re.compile(r"192.168.7.0/24 Wi-Fi\s*trusted"))
    row.get_by_role("button", name="Stop trusting").press("Enter")
    expect(row.get_by_role("button", name="Trust This Network")).to_be_visible()


def test_one_click_allows_the_network_of_a_refused_member(page: Page, node: NodeInAThread) -> None:
    farm, settings = Farm(node.url), "/api/p2p/v1/settings"
    farm.ask("PATCH", settings, {"callers": ["10.99.0.0/24"]})
    eventually(lambda: node.farm.cluster.record_refusal(node.farm.node_id, "100.102.7.2"))
    page.goto(f"{node.url}/jobs")
    offer = page.locator("join-requests p")
    expect(offer).to_contain_text(f"{node.farm.config.name} calls from 100.102.7.2")
    offer.get_by_role("button", name="Allow 100.64.0.0/10").click()
    expect(offer).to_have_count(0)
    assert node.farm.manager.settings.now.allowed_networks == ("10.99.0.0/24", "100.64.0.0/10")


def test_a_visitor_from_another_machine_is_led_to_the_add_on_with_the_program(
    page: Page, node: NodeInAThread
) -> None:
    page.goto(node.url.replace("127.0.0.1", "farm.localhost"))
    expect(page.get_by_role("link", name="Get the add-on")).to_have_attribute("href", "/get")


def test_a_machine_without_blender_says_so_and_its_page_has_the_remedy(
    page: Page, node: NodeInAThread
) -> None:
    server = Farm(node.url).worker("server", node=format_id(node.farm.node_id))
    page.goto(f"{node.url}/machines")
    expect(page.get_by_text("without a working Blender")).to_be_visible()
    page.goto(f"{node.url}/machines/{server.id}")
    expect(page.get_by_text("blender.org")).to_be_visible()
