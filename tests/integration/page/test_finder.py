"""Ctrl K finds a job, frame, machine, setting or action, and opens or does it."""

import re

from playwright.sync_api import Page, expect

from flamenco_p2p.api.pages.help_words import stem
from flamenco_p2p.rules.settings.farm_settings import SETTINGS
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.test_failures import render


def find(page: Page, text: str) -> None:
    """Type into the finder and press Enter."""
    page.keyboard.press("Control+k")
    field = page.get_by_role("combobox", name="Find a job")
    expect(field).to_be_focused()
    field.fill(text)
    field.press("Enter")
    expect(field).to_be_hidden()


def test_ctrl_k_finds_and_does_everything(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    render(farm, "Garden")
    job = render(farm, "Kitchen")
    farm.worker("bert", "blender", "misc", "ffmpeg")
    page.goto(node.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    page.keyboard.press("Control+k")
    expect(page.get_by_role("dialog").get_by_role("option").first).to_contain_text("Kitchen")
    assert serious_violations(page) == []
    page.keyboard.press("Escape")
    find(page, "kit")
    expect(page).to_have_url(f"{node.url}/jobs/{job}")
    expect(page.locator("frame-strip canvas")).to_have_attribute("aria-valuemax", "8")
    find(page, "frame 3")
    expect(page).to_have_url(re.compile("frame=3$"))
    find(page, "pause gard")
    expect(page.get_by_text("” will pause when running")).to_be_visible()
    find(page, "bert")
    expect(page.get_by_role("heading", name="bert")).to_be_visible()
    find(page, "unused files for")
    setting = page.get_by_label("Keep unused files for")
    expect(setting).to_be_focused()
    expect(setting).to_have_value("31 days")


def test_settings_are_found_by_what_people_call_them(page: Page, node: NodeInAThread) -> None:
    Farm(node.url).worker("bert", "blender")
    page.goto(f"{node.url}/machines")
    expect(page.get_by_text("bert").first).to_be_visible()
    page.keyboard.press("Control+k")
    field = page.get_by_role("combobox", name="Find a job")
    for text, found in (
        ("notify", "Notifications"),
        ("notifying", "Notifications"),
        ("email", "Mail server"),
        ("schedule", "Sleep schedule: bert"),
        ("scheduling machine", "Sleep schedule: bert"),
        ("webhook", "Chat room"),  # only its description has this word
        ("nas", "Shared folder"),
        ("shortcut", "Single-key shortcuts"),
    ):
        option = page.get_by_role("dialog").get_by_role("option").filter(has_text=found)
        field.fill("xyzzy")
        expect(option).to_have_count(0)
        field.fill(text)
        expect(option.first, text).to_be_visible()


def test_a_setting_of_this_browser_is_opened(page: Page, node: NodeInAThread) -> None:
    page.goto(node.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    find(page, "notify me")
    expect(page.get_by_label("Notify me of my jobs")).to_be_visible()
    find(page, "shortcuts")
    expect(page.get_by_label("Single-key shortcuts")).to_be_focused()


def test_the_finder_and_the_help_know_the_same_forms_of_words(
    page: Page, node: NodeInAThread
) -> None:
    text = " ".join(setting.description for setting in SETTINGS.values())
    words = [*re.findall(r"[a-z]+", text.lower()), "stopped", "running", "glass", "memories"]
    page.goto(node.url)
    stems = page.evaluate(
        """async (words) => {
          const { href } = document.querySelector('link[href$="/pages/finder.js"]');
          const { stem } = await import(href);
          return words.map(stem);
        }""",
        words,
    )
    assert stems == [stem(word) for word in words]


def test_durations_are_typed_as_people_write_them(page: Page, node: NodeInAThread) -> None:
    page.goto(f"{node.url}/settings/files")
    field = page.get_by_label("Keep deleted jobs for")
    expect(field).to_have_value("7 days")
    field.fill("2 weeks")
    field.press("Enter")
    expect(page.get_by_text("Saved for all machines.")).to_be_visible()
    expect(field).to_have_value("14 days")
    expect(page.get_by_role("button", name="Reset to the default: 7 days")).to_be_visible()


def test_fields_of_mqtt_appear_when_it_is_on(page: Page, node: NodeInAThread) -> None:
    page.goto(f"{node.url}/settings/messages")
    switch, broker = page.get_by_label("Send events to MQTT"), page.get_by_label("Broker")
    expect(switch).to_be_hidden()
    page.get_by_text("Advanced").click()
    expect(switch).to_be_visible()
    expect(broker).to_have_count(0)
    switch.check()
    expect(broker).to_be_visible()
