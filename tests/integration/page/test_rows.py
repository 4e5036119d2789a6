"""Lists on the page: search, selection, and actions on the selected rows."""

import re
from urllib.parse import quote

import pytest
from playwright.sync_api import BrowserContext, Locator, Page, expect

from flamenco_p2p.manager import state_sync
from tests.integration.farm.api import requests
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import Farm, eventually
from tests.integration.page.tabs import HeldRequest, Interceptor, open_menu, press_in_menu

NEWEST = 80  # jobs that the event stream sends: several screens of them


def rows(page: Page, label: str, text: str = "") -> Locator:
    """Return the rows of a list, or those with this text."""
    return page.get_by_role("listbox", name=label).get_by_role("option").filter(has_text=text)


def selected(page: Page, label: str) -> Locator:
    """Return the selected rows of a list."""
    return page.get_by_role("listbox", name=label).locator("[aria-selected=true]")


def statuses(farm: Farm, job: str) -> list[str]:
    """Return the statuses of a job's tasks."""
    return [task["status"] for task in farm.ask("GET", f"/api/v3/jobs/{job}/tasks")["tasks"]]


def paused(farm: Farm, name: str, frames: str = "1-2", **settings: object) -> str:
    """Submit a paused job with a task for each frame; return its id."""
    return farm.submit(name, frames, paused=True, chunk_size=1, **settings)


def test_old_jobs_are_found_by_link_search_and_scrolling(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This test comes first: later the `farm` has the port whose files the browser knows."""
    monkeypatch.setattr(state_sync, "MAX_JOBS", NEWEST)
    farm = requests.Farm(node.url)
    how = {"submitter": "ana@studio", "initial_status": "paused"}
    old = farm.submit(name="acorn", **how)["id"]
    farm.set_job(old, "canceled").says(204)
    for number in range(NEWEST):
        farm.submit(name=f"oak {number}", **how)
    page.goto(f"{farm.url}/jobs/{old}")
    expect(page.get_by_role("heading", level=1)).to_have_text("acorn")
    page.goto(f"{farm.url}/jobs?q={quote('acorn user:ana status:canc')}")
    expect(rows(page, "Jobs", "acorn")).to_be_visible()
    page.goto(f"{farm.url}/jobs")
    expect(rows(page, "Jobs", "oak")).not_to_have_count(0)
    page.get_by_role("listbox", name="Jobs").press("End")
    expect(page.get_by_role("link", name="Canceled 1")).to_be_visible()
    page.goto(f"{farm.url}/jobs?show=over")
    expect(rows(page, "Jobs", "acorn")).to_be_visible()


def test_only_visible_selected_tasks_are_canceled_and_undo_works(page: Page, farm: Farm) -> None:
    job, other = paused(farm, "leaves", "1-12"), paused(farm, "roots", "1-12")
    page.goto(f"{farm.url}/jobs/{job}?tab=tasks")
    expect(rows(page, "Tasks")).to_have_count(12)
    rows(page, "Tasks", "render-1").first.click()
    page.keyboard.press("Control+a")
    bar = page.get_by_role("toolbar", name="Selected tasks")
    expect(bar).to_contain_text("12 tasks")
    page.get_by_label("Find tasks or machines").fill("render-1")
    expect(bar).to_contain_text("4 tasks")
    bar.get_by_role("button", name="Cancel").click()
    canceled = ["canceled", *["paused"] * 8, *["canceled"] * 3]
    eventually(lambda: statuses(farm, job) == canceled)
    expect(rows(page, "Tasks", "canceled")).to_have_count(4)
    page.get_by_role("button", name="Undo").click()
    eventually(lambda: statuses(farm, job) == ["paused"] * 12)
    expect(rows(page, "Tasks", "paused")).to_have_count(4)
    rows(page, "Jobs", "roots").click()
    expect(rows(page, "Tasks")).to_have_count(12)
    expect(bar).to_have_count(0)
    assert statuses(farm, other) == ["paused"] * 12


def test_the_list_shows_changed_tasks(page: Page, farm: Farm) -> None:
    job = paused(farm, "buds", "1-9")
    page.goto(f"{farm.url}/jobs/{job}?tab=tasks")
    expect(rows(page, "Tasks", "paused")).to_have_count(9)
    change = {"tasks": [2], "status": "canceled"}
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/tasks/setstatus", change)
    expect(rows(page, "Tasks", "canceled")).to_have_count(1)


def test_shift_and_arrows_select_tasks_from_the_shown_one(page: Page, farm: Farm) -> None:
    job = paused(farm, "branches", "1-9")
    page.goto(f"{farm.url}/jobs/{job}?tab=tasks&task=3")
    expect(selected(page, "Tasks")).to_contain_text("render-3")
    page.get_by_role("listbox", name="Tasks").focus()
    page.keyboard.press("Shift+ArrowDown")
    page.keyboard.press("Shift+End")
    expect(selected(page, "Tasks")).to_have_count(7)


def test_job_settings_are_not_markup(page: Page, farm: Farm) -> None:
    markup = {"strings": ["<h1 id=hostile>markup</h1>"], "values": []}
    job = paused(farm, "bark", render_output_path=markup)
    page.goto(f"{farm.url}/jobs/{job}?tab=files")
    expect(page.locator(".places")).to_contain_text("[object Object]")
    expect(page.locator("#hostile")).to_have_count(0)


def test_a_search_field_may_have_any_name(page: Page, farm: Farm) -> None:
    paused(farm, "twig")
    page.goto(f"{farm.url}/jobs?q={quote('constructor:x')}")
    expect(page.get_by_text("No jobs match")).to_be_visible()
    page.get_by_label("Find jobs").fill("twig Project:fern")
    expect(rows(page, "Jobs")).to_have_count(1)


def test_undoing_a_cancellation_restores_the_status(page: Page, farm: Farm) -> None:
    job = paused(farm, "seed")
    page.goto(f"{farm.url}/jobs/{job}")
    press_in_menu(page, "Cancel")
    expect(page.locator(".lead")).to_contain_text("canceled")
    page.get_by_role("button", name="Undo").click()
    expect(page.locator(".lead")).to_contain_text("paused")


def test_permanent_deletion_asks_for_confirmation(
    open_tab: OpenTab, desk: BrowserContext, farm: Farm
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")  # about the deleted job
    job = paused(farm, "weed")
    page.goto(f"{farm.url}/jobs/{job}")
    press_in_menu(page, "Delete")
    page.get_by_role("button", name="Delete permanently").click()
    expect(page.get_by_text("Delete it permanently?")).to_be_visible()
    page.get_by_role("button", name="Yes", exact=True).blur()
    expect(page.get_by_role("button", name="Delete permanently")).to_be_visible()
    assert farm.job(job)["name"] == "weed"
    page.get_by_role("button", name="Delete permanently").click()
    page.get_by_role("button", name="Yes", exact=True).click()
    expect(page.get_by_role("heading", name="Job not found")).to_be_visible()


def test_the_short_id_of_the_terminal_opens_its_job(page: Page, farm: Farm) -> None:
    job = paused(farm, "by its short id")
    page.goto(f"{farm.url}/jobs/{job[:13]}")
    expect(page.get_by_role("heading", name="by its short id")).to_be_visible()


def test_a_late_answer_does_not_restore_a_deleted_job(
    page: Page, intercept: Interceptor, farm: Farm
) -> None:
    job = paused(farm, "mole")
    bin_ = f"/api/p2p/v1/jobs/{job}/bin"
    farm.ask("POST", bin_)

    def answer_late(request: HeldRequest) -> None:
        farm.ask("DELETE", bin_)
        answer = farm.job(job)
        farm.ask("POST", bin_)
        paused(farm, "after the mole")
        expect(rows(page, "Jobs", "after the mole")).to_be_visible()
        request.answer(answer)

    intercept(page, f"*/api/v3/jobs/{job}", answer_late, once=True)
    page.goto(f"{farm.url}/jobs/{job}")
    expect(page.get_by_text("This job was deleted")).to_be_visible()


def test_stepping_through_jobs_adds_one_history_entry(page: Page, farm: Farm) -> None:
    names = [f"row {number}" for number in range(4)]
    for name in names:
        paused(farm, name)
    page.goto(f"{farm.url}/jobs?q=row")
    rows(page, "Jobs", "row 3").click()
    expect(page.get_by_role("heading", level=1)).to_have_text("row 3")
    for name in ("row 2", "row 1", "row 0"):
        page.get_by_role("listbox", name="Jobs").press("ArrowDown")
        expect(page.get_by_role("heading", level=1)).to_have_text(name)
    page.go_back()
    expect(page).to_have_url(re.compile(r"/jobs\?q=row$"))


def test_on_a_phone_a_long_touch_selects_a_row_and_taps_select_others(
    open_tab: OpenTab, phone: BrowserContext, farm: Farm
) -> None:
    for number in range(3):
        paused(farm, f"held {number}")
    page = open_tab(phone)
    page.goto(f"{farm.url}/jobs?q=held")
    box = rows(page, "Jobs", "held 1").bounding_box()
    assert box is not None
    touch = phone.new_cdp_session(page)
    point = {"x": box["x"] + 100, "y": box["y"] + 20}
    touch.send("Input.dispatchTouchEvent", {"type": "touchStart", "touchPoints": [point]})
    bar = page.get_by_role("toolbar", name="Selected jobs")
    expect(bar).to_contain_text("1 job")
    touch.send("Input.dispatchTouchEvent", {"type": "touchEnd", "touchPoints": []})
    rows(page, "Jobs", "held 2").tap()
    expect(bar).to_contain_text("2 jobs")
    expect(selected(page, "Jobs")).to_have_count(2)
    expect(page).to_have_url(re.compile(r"/jobs\?q=held$"))


def test_an_edited_priority_is_saved_only_when_complete(page: Page, farm: Farm) -> None:
    job = paused(farm, "rather urgent")
    page.goto(f"{farm.url}/jobs/{job}?tab=details")
    priority = page.get_by_label("Exact priority")
    expect(priority).to_have_value("50")
    priority.fill("")
    page.get_by_role("link", name="Jobs", exact=True).click()
    page.get_by_role("button", name="Save changes").click()
    expect(priority).to_be_focused()
    assert farm.job(job)["priority"] == 50
    priority.fill("70")
    page.get_by_role("link", name="Files", exact=True).click()
    page.get_by_role("button", name="Save changes").click()
    expect(priority).to_have_count(0)
    assert farm.job(job)["priority"] == 70


def test_the_menu_follows_a_priority_that_it_does_not_offer(page: Page, farm: Farm) -> None:
    job = paused(farm, "oddly urgent")
    page.goto(f"{farm.url}/jobs/{job}")
    for priority in (55, 95):
        menu = open_menu(page).get_by_label("Priority")
        farm.ask("POST", f"/api/v3/jobs/{job}/setpriority", {"priority": priority})
        expect(menu.locator(":checked")).to_have_text(f"Priority {priority}")
        menu.select_option("50")
        eventually(lambda: farm.job(job)["priority"] == 50)


def test_a_schedule_that_would_stop_work_says_so(page: Page, farm: Farm) -> None:
    job = farm.submit_sleep_job("long nap", seconds=600)
    page.goto(f"{farm.url}/machines/{farm.workers()['anna']['id']}")
    expect(page.locator("machine-view .lead")).to_contain_text("long nap")
    for label in ("Sleep schedule on", "Finish the current frame first"):
        page.get_by_label(label).press("Space")
    expect(page.locator(".description")).to_contain_text("Saving this stops")
    page.locator("week-grid").get_by_role("button", name="Cancel").press("Enter")
    farm.cancel(job)
