"""The page in the order of a farm's life, from an empty farm on, while machines fail."""

import os
import re
from collections.abc import Iterator
from functools import partial

import pytest
from playwright.sync_api import BrowserContext, Locator, Page, expect

from tests.integration.page.accessibility import serious_violations
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import HOSTILE, NAMES, Farm, eventually
from tests.integration.page.tabs import (
    HeldRequest,
    Interceptor,
    follow_link,
    forget,
    press_in_menu,
    skip_time,
)

pytestmark = pytest.mark.in_order

VIEWS = (
    "/",
    "/jobs",
    "/machines",
    "/settings",
    "/settings/files",
    "/settings/job-types",
    "/settings/journal",
    "/settings/you",
    "/start",
)
TABS = ("tasks", "log", "times", "problems", "files", "details")
AROUND_TABS = ("header.bar", "list-box[aria-label=Jobs]")  # the same for each tab


@pytest.fixture(scope="module")
def farm(forked_farm: None, port: int, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    """Three nodes that render."""
    with Farm(tmp_path_factory.mktemp("farm"), NAMES, port).running() as farm:
        yield farm


def rows(page: Page, name: str = "") -> Locator:
    """Return the rows of the list, or those with this text."""
    return page.get_by_role("listbox").first.get_by_role("option").filter(has_text=name)


def message(page: Page, text: str) -> Locator:
    """Return the messages with this text."""
    return page.get_by_role("status").filter(has_text=text)


def test_a_new_farm_renders_test_frames(
    open_tab: OpenTab, desk: BrowserContext, intercept: Interceptor, farm: Farm
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")  # the refused test frames
    page.goto(farm.url)
    expect(page.get_by_role("heading", level=1)).to_contain_text("ready for its first frame")
    for name in NAMES:
        expect(page.locator(".test", has_text=name)).to_be_visible()
    asked: list[HeldRequest] = []
    intercept(page, "*/test-frame", asked.append)
    page.get_by_role("button", name="Render a test frame on every machine").click()
    eventually(lambda: page.title() and len(asked) == len(NAMES))  # a call lets events arrive
    nodes = {one["name"]: one["id"] for one in farm.ask("GET", "/api/p2p/v1/cluster")["nodes"]}
    by_node = {request.url.split("/")[-2]: request for request in asked}
    assert by_node.keys() == {nodes[name] for name in NAMES}
    for name in NAMES[:-1]:  # each frame takes seconds
        by_node[nodes[name]].answer({"message": "Not now."}, 409)
    by_node[nodes[NAMES[-1]]].pass_on()
    picture = page.get_by_role("img", name=f"The test frame of {NAMES[-1]}")
    expect(picture).to_be_visible()
    assert picture.evaluate("picture => picture.decode().then(() => picture.naturalWidth)") > 100


def test_frames_appear_live_even_if_the_manager_is_killed(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")  # requests to the killed manager
    manager = farm.manager()
    farm.send_to_sleep(manager)  # its tasks would wait for the worker timeout
    page.goto(next(url for name, url in farm.urls.items() if name != manager))
    farm.submit(f"shot 7 {HOSTILE}", "1-12")
    page.evaluate("window.sincePageWasLoaded = true")
    page.get_by_role("link", name="shot 7").first.click()
    expect(page.get_by_role("heading", level=1)).to_have_text(f"shot 7 {HOSTILE}")
    expect(page.get_by_role("img", name="Frame").first).to_be_visible()
    farm.kill(manager)
    farm.submit("shot 9", "1")
    expect(rows(page, "shot 9")).to_contain_text("done")
    expect(rows(page, "shot 9").locator(".still img")).to_be_visible()
    expect(page.locator(".lead")).to_have_text(re.compile(r"done\s+12 frames"))
    expect(page.get_by_role("button", name=re.compile(r"^Frame \d+, done$"))).to_have_count(12)
    page.get_by_role("slider", name="Frames").press("Home")
    expect(page).to_have_url(re.compile("frame=1$"))
    assert page.evaluate("window.sincePageWasLoaded")


def test_a_failure_is_explained_and_frames_can_be_re_rendered(page: Page, farm: Farm) -> None:
    job = farm.submit("shot 8", "1-3", chunk_size=1, broken="3")
    page.goto(f"{farm.url}/jobs/{job}?tab=problems")
    expect(page.locator(".problems .message")).to_contain_text(f"3 {HOSTILE}.blend")
    expect(page.locator(".problems")).to_contain_text("Make the file available")
    page.get_by_role("link", name="Log of the last error").click()
    expect(page.get_by_role("log")).to_contain_text(f"3 {HOSTILE}.blend")
    page.get_by_role("link", name="Frames").click()
    page.get_by_role("button", name="Frame 1,").click()
    page.get_by_role("button", name="Frame 2,").click(modifiers=["Shift"])
    selected = page.get_by_role("toolbar", name="Selected frames")
    expect(selected).to_contain_text("Re-render frames 1-2")
    selected.get_by_role("button", name="Re-render").click()
    expect(message(page, "Frames 1-2 will be re-rendered")).to_be_visible()


def test_a_dismissed_failure_does_not_become_newer(page: Page, farm: Farm) -> None:
    farm.submit("shot 81", "2-3", chunk_size=1, broken="3")
    page.goto(farm.url)
    item = page.locator(".attention li").filter(has_text="shot 81")
    expect(item.get_by_role("button", name="Dismiss")).to_be_visible()
    age = page.locator(".tile").filter(has_text="shot 81").locator("time-ago")
    failed_at = age.get_attribute("at")
    item.get_by_role("button", name="Dismiss").click()
    expect(item).to_have_count(0)
    assert age.get_attribute("at") == failed_at
    age.click()
    expect(page.locator(".tile")).to_have_count(0)
    expect(page.locator(f'.until time-ago[at="{failed_at}"]')).to_be_attached()


def test_the_files_tab_shows_running_uploads(page: Page, farm: Farm) -> None:
    job = farm.submit_with_file("bark", os.urandom(1_000_000))
    page.goto(f"{farm.url}/jobs/{job}?tab=files")
    expect(page.locator("job-files")).to_contain_text("Input files")
    farm.submit_with_file("moss", os.urandom(5_000_000))
    expect(page.locator("file-transfers")).to_contain_text("to other machines")


def test_earlier_versions_are_folded(page: Page, farm: Farm) -> None:
    versions = [farm.submit("fern", "1") for _ in range(2)]
    eventually(lambda: all(farm.job(job)["status"] == "completed" for job in versions))
    page.goto(farm.url)
    names = page.locator(".tile strong", has_text="fern")
    expect(names).to_have_text(["fern v2"])
    page.get_by_role("link", name="Show earlier versions").click()
    expect(names).to_have_count(2)


def test_a_frame_is_compared_with_the_previous_job(page: Page, farm: Farm) -> None:
    # New jobs: the killed manager may not have copied the last pictures of the others.
    takes = [farm.submit(f"take {number}", "1-2") for number in (1, 2, 3)]
    stills = lambda job: farm.ask("GET", f"/api/p2p/v1/jobs/{job}/stills")["stills"]  # noqa: E731
    eventually(lambda: all(len(stills(job)) == 2 for job in takes))
    page.goto(f"{farm.url}/jobs/{takes[1]}?frame=2")
    page.get_by_role("button", name="Compare").click()
    expect(page.get_by_role("img", name="Frame 2 of take 1")).to_be_visible()
    page.get_by_label("How much of the other job is shown").press("End")
    expect(page.locator("frame-view figure")).to_have_css("--wiped", "100%")


def test_a_job_waits_for_approval_of_its_test_frames(page: Page, farm: Farm) -> None:
    farm.submit("shot 10", "1-40", chunk_size=1, test_first=True)
    page.goto(farm.url)
    page.locator(".attention").get_by_role("link", name="shot 10").click()
    for frame in (1, 2, 3):
        expect(page.get_by_role("button", name=f"Frame {frame}", exact=True)).to_be_visible()
    page.get_by_role("button", name="Render all").click()
    expect(page.locator(".lead")).to_contain_text("rendering")
    press_in_menu(page, "Cancel")
    expect(page.locator(".lead")).to_contain_text("canceled")


def test_the_search_finds_notes(page: Page, farm: Farm) -> None:
    job = farm.submit("noted", "1", paused=True)
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/edit", {"note": "Too much Fog"})
    page.goto(f"{farm.url}/jobs?q=fog")
    expect(rows(page, "noted")).to_have_count(1)


def test_a_change_of_selected_jobs_can_be_undone(page: Page, farm: Farm) -> None:
    for number in range(3):
        farm.submit(f"crowd {number}", "1-2", paused=True)
    page.goto(f"{farm.url}/jobs")
    expect(rows(page, "crowd")).to_have_count(3)
    page.keyboard.press("/")
    page.keyboard.type("crowd project:fern")
    expect(rows(page)).to_have_count(3)
    expect(page).to_have_url(re.compile("q=crowd"))
    rows(page, "crowd 2").click()
    rows(page, "crowd 0").click(modifiers=["Shift"])
    bar = page.get_by_role("toolbar")
    expect(bar).to_contain_text("3 jobs")
    page.get_by_role("searchbox").first.fill('"crowd 1"')
    expect(bar).to_contain_text("1 job")
    bar.get_by_label("Priority").select_option("90")
    eventually(lambda: priorities(farm) == {"crowd 0": 50, "crowd 1": 90, "crowd 2": 50})
    page.get_by_role("button", name="Undo").click()
    eventually(lambda: priorities(farm) == {"crowd 0": 50, "crowd 1": 50, "crowd 2": 50})


def priorities(farm: Farm) -> dict[str, int]:
    """Return the priorities of the jobs named "crowd"."""
    found = farm.ask("GET", "/api/v3/jobs?search=crowd")["jobs"]
    return {job["name"]: job["priority"] for job in found}


def test_a_deleted_job_can_be_restored_and_notifies_when_done(page: Page, farm: Farm) -> None:
    job = farm.submit("to be", "1", paused=True)
    page.goto(f"{farm.url}/jobs/{job}")
    press_in_menu(page, "Delete")
    expect(rows(page, "to be")).to_have_count(0)
    page.get_by_role("button", name="Undo").click()
    expect(rows(page, "to be")).to_have_count(1)
    press_in_menu(page, "Delete")
    expect(page.get_by_text("This job was deleted")).to_be_visible()
    page.goto(f"{farm.url}/jobs?show=bin")
    rows(page, "to be").click(modifiers=["Control"])
    page.get_by_role("button", name="Restore").click()
    expect(rows(page, "to be")).to_have_count(0)
    page.get_by_role("link", name=re.compile("^All")).click()
    rows(page, "to be").click()
    press_in_menu(page, "Notify me")
    page.get_by_role("button", name="Resume").click()
    expect(message(page, "to be is done")).to_be_visible()


def test_settings_take_effect_when_saved_and_names_are_not_markup(page: Page, farm: Farm) -> None:
    page.goto(f"{farm.url}/settings")
    name = page.get_by_label("Name", exact=True)
    name.fill("half a na")
    name.blur()
    page.get_by_role("link", name="Files").click()
    page.get_by_role("button", name="Keep editing").click()
    assert page.url.endswith("/settings")
    expect(page.locator(".bar .farm")).to_have_text("Lantern Studio")
    name.fill(f"Farm {HOSTILE}")
    name.press("Enter")
    expect(page.locator(".bar .farm")).to_have_text(f"Farm {HOSTILE}")
    page.get_by_role("button", name="Undo").click()
    expect(page.locator(".bar .farm")).to_have_text("Lantern Studio")
    page.get_by_role("link", name="Tags").click()
    page.get_by_label("New tag").fill(HOSTILE)
    page.get_by_role("button", name="Create").click()
    page.get_by_role("link", name="Machines", exact=True).click()
    rows(page).first.click()
    page.get_by_role("button", name=HOSTILE).click()
    expect(page.get_by_role("button", name=HOSTILE)).to_have_attribute("aria-pressed", "true")


def test_a_read_only_visitor_is_told_why_changes_fail(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm
) -> None:
    node = farm.urls[farm.manager()]
    # All nodes run on this machine and trust each other's forwarded addresses.
    forwarded = {"X-Flamenco-Forwarded": "a node", "X-Forwarded-For": "10.9.9.9"}
    page = open_tab(desk, allowed="Failed to load resource", headers=forwarded)
    job = farm.submit("a visitor's job", "1-2", paused=True)
    farm.ask("PATCH", "/api/p2p/v1/settings", {"guests_only_look": True})
    page.goto(f"{node}/jobs/{job}")
    expect(message(page, "You are a read-only visitor")).to_be_visible()
    press_in_menu(page, "Cancel")
    expect(message(page, "Use one of the farm's own machines")).to_be_visible()
    farm.ask("PATCH", "/api/p2p/v1/settings", {"guests_only_look": None})
    expect(message(page, "You are a read-only visitor")).to_have_count(0)


def wait_for_layout(page: Page) -> None:
    """Wait for the last elements above a machine's week, which would move it under the mouse."""
    expect(page.get_by_role("term").filter(has_text="Processor")).to_be_visible()
    expect(page.get_by_role("heading", name="In the last 12 hours")).to_be_visible()


def test_a_sleep_schedule_is_drawn_and_takes_effect_when_saved(page: Page, farm: Farm) -> None:
    page.goto(f"{farm.url}/machines")
    rows(page).first.click()
    wait_for_layout(page)
    schedule = page.locator("week-grid")
    page.locator("[data-day='0'][data-hour='22']").drag_to(
        page.locator("[data-day='4'][data-hour='5']")
    )
    expect(schedule).to_contain_text(
        "Sleeps from 22:00 to 06:00 of the next day on Monday to Friday"
    )
    worker = page.url.rpartition("/")[2]
    path = f"/api/v3/worker-mgt/workers/{worker}/sleep-schedule"
    assert farm.ask("GET", path) is None
    page.get_by_role("link", name="Jobs").click()
    page.get_by_role("button", name="Keep editing").click()
    schedule.get_by_role("button", name="Save").click()
    expect(message(page, "sleeps 22:00 to 06:00")).to_be_visible()
    saved = farm.ask("GET", path)
    assert (saved["days_of_week"], saved["start_time"]) == ("mo tu we th fr", "22:00")
    assert saved["is_lazy"]
    page.get_by_role("button", name="Undo").click()
    expect(page.get_by_label("Sleep schedule on")).not_to_be_checked()


def test_a_schedule_without_days_means_no_sleep(page: Page, farm: Farm) -> None:
    name = next(iter(farm.nodes))
    page.goto(f"{farm.url}/machines/{farm.workers()[name]['id']}")
    wait_for_layout(page)
    first = page.locator("[data-day='6'][data-hour='10']")
    first.hover()
    page.mouse.down()
    page.locator("[data-day='6'][data-hour='23']").hover()
    page.get_by_role("heading", name="Sleep schedule", exact=True).hover()
    page.mouse.up()
    expect(page.locator(".description")).to_contain_text("Sleeps from 10:00 to 24:00 on Sunday")
    page.get_by_role("button", name="Sunday").click()
    expect(page.locator(".description")).to_contain_text("Renders at any time")
    expect(page.locator("[data-sleeps]")).to_have_count(0)
    page.get_by_role("button", name="Nights and weekends").click()
    expect(page.locator(".description")).to_contain_text(
        "Sleeps from 08:00 to 19:00 on Monday to Friday"
    )
    page.locator("week-grid").get_by_role("button", name="Cancel").click()
    expect(page.locator("[data-sleeps]")).to_have_count(0)


def test_a_pending_request_can_be_canceled_or_carried_out_at_once(page: Page, farm: Farm) -> None:
    long_task = farm.submit_sleep_job("long nap", seconds=600, count=len(farm.nodes))
    worker = farm.workers()[next(iter(farm.nodes))]["id"]
    page.goto(f"{farm.url}/machines/{worker}")
    lead, actions = page.locator("machine-view .lead"), page.locator("machine-view .actions")
    expect(lead).to_contain_text("long nap")
    actions.get_by_role("button", name="Sleep").click()
    expect(lead).to_contain_text("finishes this work, then sleeps")
    actions.get_by_role("button", name="Keep running").click()
    expect(lead).not_to_contain_text("finishes this")
    actions.get_by_role("button", name="Sleep").click()
    actions.get_by_role("button", name="Do it now").click()
    expect(lead).to_contain_text("asleep")
    actions.get_by_role("button", name="Wake").click()
    expect(lead).to_contain_text("long nap")
    farm.cancel(long_task)


def test_a_job_shows_machines_without_its_tag_and_a_click_fixes_it(page: Page, farm: Farm) -> None:
    tag = farm.ask("POST", "/api/v3/worker-mgt/tags", {"name": "big memory"})["id"]
    job = farm.submit_sleep_job("heavy", paused=True)
    farm.ask("POST", f"/api/v3/jobs/{job}/settag", {"id": tag})
    page.goto(farm.url)
    waiting = page.locator(".waiting li", has_text="heavy")
    waiting.get_by_role("button", name="Resume").click()
    expect(waiting).to_contain_text("No machine that can run it has the tag “big memory”")
    waiting.get_by_role("button", name=re.compile("^Tag ")).click()
    eventually(lambda: farm.job(job)["status"] == "completed")


def test_a_machine_without_a_worker_is_listed(page: Page, farm: Farm) -> None:
    with farm.extra_node("dora", "--no-worker"):
        page.goto(f"{farm.url}/machines")
        rows(page, "dora").click()
        expect(page.get_by_role("heading", level=1, name="dora")).to_be_visible()
        expect(page.locator("machine-view")).to_contain_text("does not render")
        expect(page.get_by_role("button", name="Run diagnostics")).to_be_visible()


def test_a_click_on_a_machines_bar_opens_the_job(page: Page, farm: Farm) -> None:
    farm.submit("a short one", "1")
    page.goto(f"{farm.url}/machines?hours=1&as=cards")
    expect(
        page.locator(".cards").get_by_role("img", name="the newest one of").first
    ).to_be_visible()
    eventually(lambda: farm.ask("GET", "/api/p2p/v1/timeline?hours=1")["spans"])
    worker, _, start, end, *_ = farm.ask("GET", "/api/p2p/v1/timeline?hours=1")["spans"][-1]
    page.goto(f"{farm.url}/machines?hours=1")
    canvas = page.locator(f"[data-key='{worker}'] time-bar canvas")
    box = canvas.bounding_box()
    assert box is not None
    x = (start + end) / 2 / 3600 * box["width"] * 6 / 7  # a seventh of the bar is the future

    def leads() -> bool:
        for y in (4, 5):  # the bar reacts when the mouse moves
            canvas.hover(position={"x": x, "y": y})
        return canvas.get_attribute("data-leads") is not None

    eventually(leads)
    canvas.click(position={"x": x, "y": 5})
    expect(page).to_have_url(re.compile("/jobs/"))


def all_views(farm: Farm) -> list[str]:
    """Return the addresses of all views."""
    shots = farm.ask("GET", "/api/v3/jobs?search=shot")["jobs"]
    job = shots[0]["id"] if shots else farm.submit("shot", "1")  # if the test runs alone
    worker = next(iter(farm.workers().values()))["id"]
    tabs = (f"/jobs/{job}?q=shot&tab={tab}" for tab in TABS)  # with a short list beside them
    return [*VIEWS, f"/jobs/{job}", *tabs, f"/machines/{worker}"]


def test_the_doctor_shows_problems_of_a_machine(page: Page, farm: Farm) -> None:
    page.goto(f"{farm.url}/machines")
    rows(page).first.click()
    page.get_by_role("button", name="Run diagnostics").click()
    expect(page.locator(".findings")).to_contain_text("More than one node runs on this machine")


def test_all_views_are_accessible(page: Page, farm: Farm) -> None:
    found = {}  # tests/unit/web checks the colours of the other theme
    page.goto(farm.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    for view in all_views(farm):
        follow_link(page, view)
        expect(page).to_have_url(farm.url + view)
        checked = AROUND_TABS if "tab=" in view else ()
        if serious := serious_violations(page, *checked):
            found[view] = serious
    assert found == {}


def test_all_views_fit_on_a_phone(open_tab: OpenTab, phone: BrowserContext, farm: Farm) -> None:
    page = open_tab(phone)
    page.goto(f"{farm.url}/settings/job-types")  # other tests begin with each of the other views
    expect(page.locator("farm-status")).to_contain_text("connected")
    for view in all_views(farm):
        follow_link(page, view)
        expect(page).to_have_url(farm.url + view)
        expect(page.get_by_role("navigation", name="Views")).to_be_visible()
        assert page.evaluate("document.documentElement.scrollWidth") <= 360, view
    page.get_by_role("link", name="Back to all").tap()
    expect(rows(page).first).to_be_visible()


def test_the_page_moves_to_another_node_with_its_settings_when_its_own_dies(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm, request: pytest.FixtureRequest, intercept
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")  # requests to the lost node
    own, other = farm.urls
    request.addfinalizer(partial(forget, page, farm.urls[own]))  # later nodes may have its port
    page.goto(f"{farm.urls[own]}/settings/you")
    page.get_by_label("Your name").fill("Ana")
    page.get_by_label("Your name").press("Enter")
    press_in_menu(page, "Theme: as the system", "Menu")
    expect(page.get_by_role("button", name="Theme: dark")).to_be_visible()
    page.keyboard.press("Escape")
    follow_link(page, "/jobs?show=done")
    expect(rows(page).first).to_be_visible()
    stay = "setInterval(() => document.querySelector('farm-banner button')?.click(), 100)"
    machines = open_tab(desk, allowed="Failed to load resource", script=stay)
    machines.goto(f"{farm.urls[own]}/machines")
    expect(machines.locator(".data-status")).to_contain_text("You are connected to")
    left, asked = open_tab(desk, allowed="Failed to load resource"), []
    left.goto(f"{farm.urls[own]}/machines")
    expect(left.locator(".data-status")).to_contain_text("You are connected to")

    def goes_after_its_first_answer(held: HeldRequest) -> None:
        asked.append(held)
        (held.break_off if asked[1:] else held.pass_on)()

    intercept(left, f"{farm.urls[other]}/api/v3/version", goes_after_its_first_answer)
    farm.kill(own)
    expect(page.locator("farm-status")).to_contain_text("reconnecting")
    skip_time(page, 4)
    expect(page.locator("farm-banner")).to_contain_text("the farm is still running")
    page.wait_for_url(f"{farm.urls[other]}/jobs?show=done")
    expect(rows(page).first).to_be_visible()
    expect(page.locator("html")).to_have_attribute("data-theme", "dark")
    follow_link(page, "/settings/you")
    expect(page.get_by_label("Your name")).to_have_value("Ana")
    expect(machines.locator(".data-status")).to_contain_text("You were connected to")
    expect(machines.locator("farm-banner")).to_contain_text("the farm is still running")
    intercept(machines, "*/api/v3/version", lambda held: held.break_off())
    expect(machines.locator("farm-banner")).to_contain_text("Reconnecting…")
    eventually(lambda: left.evaluate("true") and asked[2:])  # it searches anew
    assert not left.url.startswith(farm.urls[other])
