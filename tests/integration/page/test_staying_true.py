"""The page over hours: hidden tabs, settings that others change, and requests that fail."""

import re
from datetime import timedelta
from http.server import BaseHTTPRequestHandler, HTTPServer
from threading import Thread

import pytest
from playwright.sync_api import BrowserContext, Page, expect

from flamenco_p2p import clock
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import Farm, eventually
from tests.integration.page.tabs import (
    HeldRequest,
    Interceptor,
    expect_answer,
    follow_link,
    press_in_menu,
    unfold_filters,
)
from tests.integration.page.test_page import message, rows

BROWSER_CONNECTIONS = 6  # to one node
JOURNAL_PAGE = 100  # lines that are loaded at once


HIDDEN_TAB = """
    let unseen = true;
    const draw = window.requestAnimationFrame.bind(window);
    const due = [];
    window.requestAnimationFrame = (callback) => (unseen ? due.push(callback) : draw(callback));
    Object.defineProperty(Document.prototype, 'hidden', { get: () => unseen });
    window.show = (seen) => {
        unseen = !seen;
        document.dispatchEvent(new Event('visibilitychange'));
        if (seen) due.splice(0).forEach(draw);
    };
"""
"""Behave like a background tab: Playwright keeps all tabs in the foreground."""


@pytest.fixture
def hidden_tab(open_tab: OpenTab, desk: BrowserContext) -> Page:
    """A tab that is hidden until `show(true)`."""
    return open_tab(desk, script=HIDDEN_TAB)


@pytest.mark.parametrize(
    ("view", "answer"),
    [("", "follow"), ("jobs", "follow"), ("machines", "follow"), ("jobs?show=bin", "bin=true")],
)
def test_a_view_says_nothing_of_the_farm_before_it_knows_it(
    farm: Farm, page: Page, intercept: Interceptor, view: str, answer: str
) -> None:
    intercept(page, f"*/api/*{answer}*", lambda _: None)  # it takes long
    page.goto(f"{farm.url}/{view}")
    expect(page.locator("main")).to_contain_text("Loading…")
    expect(page.locator("main")).not_to_contain_text(re.compile("No (deleted )?jobs|No machine"))


def run_on_page_state(page: Page, code: str) -> None:
    """Run code with the page's copy of the farm's state; `updateCluster` changes its nodes."""
    before = """
        const own = document.querySelector('script').src.replace('app.js', 'lib/farm/farm.js');
        const { farm, applyUpdate } = await import(own);
        const updateCluster = (changes) => applyUpdate({
            now: new Date().toISOString(), name: farm.name,
            cluster: { ...farm.cluster, ...changes } });
    """
    page.evaluate(f"async () => {{ {before} {code} }}")


def resume(farm: Farm, job: str) -> None:
    """Resume a job, as another person does."""
    farm.ask("POST", f"/api/v3/jobs/{job}/setstatus", {"status": "queued", "reason": "test"})


def test_a_hidden_tab_notifies_about_finished_jobs(hidden_tab: Page, farm: Farm) -> None:
    jobs = [farm.submit_sleep_job(f"shot {number}", paused=True) for number in (1, 2)]
    for job in jobs:
        hidden_tab.goto(f"{farm.url}/jobs/{job}")
        hidden_tab.evaluate("show(true)")
        press_in_menu(hidden_tab, "Notify me")
        expect(message(hidden_tab, "You will be notified")).to_be_visible()
    hidden_tab.evaluate("show(false)")
    for job in jobs:
        resume(farm, job)
    expect(message(hidden_tab, "2 jobs are done: shot")).to_be_visible()


NOTICES = """
    window.notices = [];
    window.Notification = class {
        static permission = 'granted';
        static requestPermission = async () => 'granted';
        constructor(title) { window.notices.push(title); }
    };
"""
"""Notifications for headless Chromium, which has none."""


def test_in_quiet_hours_there_are_no_browser_notifications(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm
) -> None:
    page = open_tab(desk, script=NOTICES)
    jobs = [farm.submit_sleep_job(name, paused=True) for name in ("by night", "by day")]
    for job in jobs:
        page.goto(f"{farm.url}/jobs/{job}")
        press_in_menu(page, "Notify me")
        expect(message(page, "This browser will notify you")).to_be_visible()
    around = [f"{clock.local_now() + timedelta(hours=hours):%H:%M}" for hours in (-1, 2)]
    for job, hours in zip(jobs, ("-".join(around), None), strict=True):
        farm.ask("PATCH", "/api/p2p/v1/settings", {"quiet_hours": hours})
        with expect_answer(page, "/api/p2p/v1/settings"):
            resume(farm, job)
    expect(message(page, "2 jobs are done: by night and by day")).to_be_visible()
    page.wait_for_function("notices.length")
    assert page.evaluate("notices") == ["by day is done."]


def test_hidden_tabs_do_not_use_up_the_connections(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm
) -> None:
    for _ in range(BROWSER_CONNECTIONS):
        tab = open_tab(desk, script=HIDDEN_TAB)
        tab.goto(f"{farm.url}/settings/you")
        expect(tab.locator("farm-status")).to_contain_text("connected")
    page = open_tab(desk)
    page.goto(farm.url)
    expect(page.locator("farm-status")).to_contain_text("connected")


def test_a_tab_catches_up_when_it_is_shown_again(hidden_tab: Page, farm: Farm) -> None:
    job = farm.submit("at night", "1-2", paused=True)
    hidden_tab.goto(f"{farm.url}/jobs/{job}")
    expect(hidden_tab.locator(".lead")).to_contain_text("paused")
    resume(farm, job)
    eventually(lambda: farm.job(job)["status"] == "completed")
    stills = f"/api/p2p/v1/jobs/{job}/stills"
    eventually(lambda: len(farm.ask("GET", stills)["stills"]) == 2)
    hidden_tab.evaluate("show(true)")
    expect(hidden_tab.locator(".sheet img")).to_have_count(2)
    expect(rows(hidden_tab, "at night").locator(".still img")).to_be_visible()


def test_settings_show_changes_made_elsewhere(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")  # the refused request
    page.goto(f"{farm.url}/settings/messages")
    quiet = page.get_by_label("Quiet hours")
    expect(quiet).to_have_value("")
    farm.ask("PATCH", "/api/p2p/v1/settings", {"quiet_hours": "22:00-07:00"})
    expect(quiet).to_have_value("22:00-07:00")
    quiet.fill("at night")
    quiet.press("Enter")
    expect(message(page, "it must look like 22:00-07:00")).to_be_visible()
    expect(quiet).to_have_value("at night")  # still there, to be corrected
    page.get_by_role("button", name="Cancel").click()
    expect(quiet).to_have_value("22:00-07:00")
    assert serious_violations(page) == []  # while a message is shown


class UnknownWebhook(BaseHTTPRequestHandler):
    """A chat service that does not know the webhook."""

    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(404)
        self.end_headers()
        self.wfile.write(b'{"message": "Unknown Webhook"}')

    def log_message(self, *_: object) -> None:
        """Do not log requests."""


def test_a_test_message_reports_a_wrong_webhook(page: Page, farm: Farm) -> None:
    with HTTPServer(("127.0.0.1", 0), UnknownWebhook) as service:
        Thread(target=service.serve_forever, daemon=True).start()
        page.goto(f"{farm.url}/settings/messages")
        room = page.get_by_label("Chat room")
        room.fill(f"http://127.0.0.1:{service.server_port}/api/webhooks/12/token")
        room.press("Enter")
        page.get_by_role("button", name="Send a test message").click()
        expect(message(page, "“Unknown Webhook”. Copy the webhook's address")).to_be_visible()
        farm.ask("PATCH", "/api/p2p/v1/settings", {"chat.webhook": None})
        service.shutdown()


def test_the_first_steps_also_show_what_needs_attention(page: Page, farm: Farm) -> None:
    """A farm that has lost its jobs begins with them, too."""
    page.goto(f"{farm.url}/start")
    expect(page.get_by_role("heading", name="1. The add-on for Blender")).to_be_visible()
    expect(page.get_by_text("Its frames appear in the overview")).to_be_visible()
    note = page.get_by_text("Events do not reach the MQTT broker")
    expect(note).to_have_count(0)
    broker = {"mqtt.client.enabled": True, "mqtt.client.broker": "tcp://127.0.0.1:9"}
    farm.ask("PATCH", "/api/p2p/v1/settings", broker)
    expect(note).to_be_visible()
    farm.ask("PATCH", "/api/p2p/v1/settings", dict.fromkeys(broker))
    expect(note).to_have_count(0)


def test_editing_a_variable_keeps_its_value_for_workers(page: Page, farm: Farm) -> None:
    own = {"value": "/render", "platform": "linux", "audience": "workers"}
    variable = {"is_twoway": True, "values": [{"value": "/farm", "platform": "linux"}, own]}
    farm.ask("PATCH", "/api/p2p/v1/settings", {"variables.shots": variable})
    page.goto(f"{farm.url}/settings/files")
    variables = page.locator("farm-variables")
    variables.get_by_role("listitem").filter(has_text="{blender}").get_by_role("button").click()
    variables.get_by_label("macOS").fill("discarded")
    variables.get_by_role("listitem").filter(has_text="{shots}").get_by_role("button").click()
    expect(variables.get_by_label("macOS")).to_have_value("")
    variables.get_by_label("Windows").fill("F:\\")
    variables.get_by_role("button", name="Save").click()
    expect(message(page, "Saved {shots}")).to_be_visible()
    shown = farm.ask("GET", "/api/p2p/v1/variables")["variables"]
    (values,) = [one["values"] for one in shown if one["name"] == "shots"]
    assert own in values
    assert {one["value"] for one in values} == {"/farm", "/render", "F:\\"}

    variables.get_by_role("listitem").filter(has_text="{shots}").get_by_role("button").click()
    variables.get_by_role("button", name="Remove").click()
    expect(message(page, "{shots} is removed")).to_be_visible()


def test_a_failed_request_is_repeated(page: Page, intercept: Interceptor, farm: Farm) -> None:
    intercept(page, "*/api/p2p/v1/settings", HeldRequest.break_off, once=True)
    page.goto(f"{farm.url}/settings/patience")
    expect(page.get_by_label("Attempts per frame")).to_be_visible()


def test_older_journal_lines_load_after_a_new_one_arrived(page: Page, farm: Farm) -> None:
    for watts in range(1, JOURNAL_PAGE + 2):
        farm.ask("PATCH", "/api/p2p/v1/settings", {"machine_watts": watts})
    page.goto(f"{farm.url}/settings/journal?topic=settings")
    lines = page.locator(".journal li")
    expect(lines).to_have_count(JOURNAL_PAGE)
    older = page.get_by_role("button", name="Show older")
    farm.ask("PATCH", "/api/p2p/v1/settings", {"machine_watts": None})
    expect(lines).to_have_count(JOURNAL_PAGE + 1)
    older.click()
    expect(older).to_be_hidden()


def test_the_waiting_reason_survives_the_removal_of_workers(page: Page, farm: Farm) -> None:
    tag = farm.ask("POST", "/api/v3/worker-mgt/tags", {"name": "big memory"})["id"]
    job = farm.submit("heavy", "1-2", paused=True)
    farm.ask("POST", f"/api/v3/jobs/{job}/settag", {"id": tag})
    resume(farm, job)
    page.goto(farm.url)
    waiting = page.locator(".waiting li", has_text="heavy")
    expect(waiting).to_contain_text("has the tag “big memory”")
    run_on_page_state(page, "farm.workers.clear(); updateCluster({});")
    expect(page.locator(".machine-list")).to_contain_text("does not render")
    expect(waiting).to_contain_text("has the tag “big memory”")
    farm.cancel(job)


def test_nodes_without_an_address_do_not_reload_the_page(page: Page, farm: Farm) -> None:
    page.goto(farm.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    code = """
        performance.now = () => 1e9;
        const [here] = farm.cluster.nodes;
        updateCluster({ nodes: [here, { ...here, id: 'another', online: true, url: '' }] });
        const reload = own.replace('farm/farm.js', 'browser/route.js');
        const { needsReload } = await import(reload);
        window.reloadNeeded = needsReload();
    """
    run_on_page_state(page, code)
    assert page.evaluate("window.reloadNeeded") is False


def test_a_machine_has_the_address_of_its_node(page: Page, farm: Farm) -> None:
    page.goto(f"{farm.url}/machines/{farm.workers()['anna']['id']}")
    expect(page.locator("farm-status")).to_contain_text("connected")
    code = """
        const cluster = { ...farm.cluster };
        cluster.nodes = cluster.nodes.map((node) => ({ ...node, url: 'http://127.0.0.77:8080/' }));
        Object.defineProperty(farm, 'cluster', { get: () => cluster, set() {} });
    """
    run_on_page_state(page, code)
    unfold_filters(page)
    page.get_by_placeholder("Find machines").fill("127.0.0.77")
    expect(page.locator("dt:text-is('Address') + dd").first).to_have_text("127.0.0.77")
    expect(rows(page, "anna")).to_be_visible()


def test_the_page_works_with_the_keyboard_alone(page: Page, farm: Farm) -> None:
    page.goto(farm.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    expect(page.locator("main")).to_be_focused()
    page.keyboard.press("/")
    expect(page).to_have_url(re.compile("/jobs$"))
    expect(page.get_by_role("searchbox").first).to_be_focused()
    follow_link(page, "/settings/patience")
    tries = page.get_by_label("Attempts per frame")
    tries.fill("7")
    tries.press("Enter")
    expect(message(page, "Saved")).to_be_visible()
    page.get_by_role("link", name="Timeouts").focus()
    page.keyboard.press("Control+z")
    expect(tries).to_have_value("3")
    follow_link(page, "/settings/you")
    page.get_by_label("Single-key shortcuts").uncheck()
    page.get_by_role("link", name="Timeouts").focus()
    page.keyboard.press("m")
    page.keyboard.press("Enter")
    expect(page).to_have_url(re.compile("/settings/patience$"))


def test_a_newer_page_loads_on_navigation_without_losing_input(page: Page, farm: Farm) -> None:
    page.goto(f"{farm.url}/settings/tags")
    page.get_by_label("New tag").fill("half a na")
    page.evaluate("window.sincePageWasLoaded = true")
    run_on_page_state(page, "farm.pageVersion = 'another'")
    page.get_by_role("link", name="Tags").click()
    assert page.evaluate("window.sincePageWasLoaded")
    expect(page.get_by_label("New tag")).to_have_value("half a na")
    page.get_by_label("New tag").fill("")
    page.get_by_role("link", name="Timeouts").click()
    expect(page.get_by_label("Attempts per frame")).to_be_visible()
    page.get_by_role("link", name="Costs").click()
    expect(page.get_by_label("Price of a kWh")).to_be_visible()
    assert not page.evaluate("window.sincePageWasLoaded")


def test_without_a_manager_the_page_shows_the_age_of_its_data(page: Page, farm: Farm) -> None:
    page.goto(farm.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    run_on_page_state(page, "farm.managerSeenAt -= 200_000; updateCluster({ manager: null });")
    expect(message(page, "anna cannot reach a manager")).to_be_visible()
    expect(page.locator("farm-banner")).to_contain_text("The data shown is 3 min")
