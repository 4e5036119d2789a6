"""The table of jobs: sorted, filtered, changed and sized as people need it."""

import re

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.integration.page.farm import Farm, eventually
from tests.integration.page.tabs import follow_link, press_in_menu, resize


def rows(page: Page) -> Locator:
    """Return the rows of the table."""
    return page.get_by_role("listbox", name="Jobs").get_by_role("option")


def choose(page: Page, menu: str, choice: str) -> None:
    """Choose in a menu above the table."""
    page.get_by_role("combobox", name=menu).select_option(choice)


def shows(page: Page, *names: str) -> None:
    """Wait until the table has these jobs in this order."""
    expect(rows(page).locator("strong")).to_have_text(list(names))


@pytest.fixture(scope="module")
def ponds(farm: Farm) -> dict[str, str]:
    """Three paused jobs with different people, projects and priorities; their ids by name."""
    settings = {"message": "", "sleep_duration_seconds": 1, "sleep_repeats": 1}
    jobs = (("Moss", "bo", 30), ("Lichen", "cy", 70), ("Moss", "cy", 50))
    ids = {}
    for number, (project, who, priority) in enumerate(jobs):
        body = {
            "name": f"pond {number}", "type": "echo-sleep-test", "submitter_platform": "linux",
            "submitter": f"{who}@studio", "metadata": {"project": project}, "priority": priority,
            "initial_status": "paused", "settings": settings,
        }  # fmt: skip
        ids[f"pond {number}"] = farm.ask("POST", "/api/v3/jobs", body)["id"]
    return ids


def test_a_click_on_a_column_sorts_by_it_and_another_reverses(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/jobs?q=pond")
    shows(page, "pond 2", "pond 1", "pond 0")
    page.get_by_role("button", name="Priority").click()
    shows(page, "pond 1", "pond 2", "pond 0")
    page.get_by_role("button", name="Priority").click()
    shows(page, "pond 0", "pond 2", "pond 1")
    page.reload()  # the order is part of the address
    shows(page, "pond 0", "pond 2", "pond 1")


def test_jobs_of_the_same_name_differ_by_their_time(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/jobs?q=pond")
    head = page.get_by_role("group", name="Columns")
    for width in (1024, 1280, 1440):
        resize(page, width, 900)
        expect(head.get_by_role("button", name="Submitted")).to_be_visible()
        expect(rows(page).first.locator("[data-column=submitted]")).to_have_text(
            re.compile(r"just now|\d+ (s|min) ago")
        )


def test_columns_are_chosen_and_sized_and_stay_so(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/jobs?q=pond")
    head = page.get_by_role("group", name="Columns")
    expect(head.get_by_role("button", name="Job type")).to_have_count(0)
    page.get_by_role("button", name="Choose columns").click()
    page.get_by_role("checkbox", name="Job type").check()
    page.get_by_role("checkbox", name="Priority").uncheck()
    page.keyboard.press("Escape")
    expect(rows(page).first).to_contain_text("Echo Sleep Test")
    edge = head.get_by_role("separator", name="Width of Person")
    before = edge.get_attribute("aria-valuenow")
    edge.press("ArrowRight")
    expect(edge).not_to_have_attribute("aria-valuenow", before or "")
    after = edge.get_attribute("aria-valuenow")
    page.reload()
    expect(head.get_by_role("button", name="Priority")).to_have_count(0)
    expect(edge).to_have_attribute("aria-valuenow", after or "")
    page.get_by_role("button", name="Choose columns").click()
    page.get_by_role("button", name="Usual columns").click()
    expect(head.get_by_role("button", name="Priority")).to_be_visible()


def test_a_filter_by_person_and_project_is_kept_under_a_name(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/jobs?q=pond")
    choose(page, "Person", "cy")
    shows(page, "pond 2", "pond 1")
    choose(page, "Project", "Moss")
    shows(page, "pond 2")
    choose(page, "Submitted", "Today")
    shows(page, "pond 2")
    page.get_by_role("button", name="Save search").click()
    page.get_by_role("textbox", name="Name").fill("Cy likes moss")
    page.get_by_role("button", name="Save", exact=True).click()
    page.goto(f"{farm.url}/jobs")
    page.get_by_role("link", name="Cy likes moss").click()
    shows(page, "pond 2")
    expect(page.get_by_role("combobox", name="Person")).to_have_value("cy")
    page.get_by_role("button", name="Remove saved search").click()
    expect(page.get_by_role("link", name="Cy likes moss")).to_have_count(0)


def test_jobs_are_filtered_by_the_day_of_their_submission(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/jobs?q=pond until:2020-01-01")
    expect(page.get_by_text("No jobs match")).to_be_visible()
    page.get_by_label("Find jobs").fill("pond since:2020-01-01 since:yesterday")
    expect(rows(page)).to_have_count(3)


def test_the_context_menu_changes_all_selected_jobs(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/jobs?q=pond&sort=name")
    rows(page).nth(0).click(modifiers=["Control"])
    rows(page).nth(1).click(modifiers=["Shift"])
    rows(page).nth(1).click(button="right")
    menu = page.get_by_role("group", name="2 jobs")
    expect(menu.get_by_role("button", name="Resume")).to_be_visible()
    expect(menu.get_by_role("button", name="Pause")).to_have_count(0)  # they are paused
    menu.get_by_label("Priority").select_option("90")
    eventually(lambda: [farm.job(one)["priority"] for one in ponds.values()] == [90, 90, 50])
    rows(page).nth(2).click(button="right")
    menu = page.get_by_role("group", name="pond 2")
    menu.get_by_role("button", name="Cancel").click()
    expect(menu).to_have_count(0)
    eventually(lambda: farm.job(ponds["pond 2"])["status"] == "canceled")
    assert farm.job(ponds["pond 0"])["status"] == "paused"


def test_keys_move_through_the_table_wherever_the_focus_was(
    page: Page, farm: Farm, ponds: dict[str, str]
) -> None:
    page.goto(f"{farm.url}/machines")
    expect(page.locator("farm-status")).to_contain_text("connected")
    page.keyboard.press("g")
    expect(rows(page).first).to_be_visible()
    page.keyboard.press("ArrowDown")
    expect(page).to_have_url(re.compile(r"/jobs/[0-9a-f-]{36}"))


def test_one_button_pauses_the_whole_farm(page: Page, farm: Farm) -> None:
    page.goto(farm.url)
    press_in_menu(page, "Pause farm", "Menu")
    try:
        expect(page.get_by_role("heading", level=1)).to_contain_text("The farm is paused")
        job = farm.submit_sleep_job("held back")
        follow_link(page, f"/jobs/{job}")
        expect(page.locator(".lead")).to_contain_text("The whole farm is paused")
        assert farm.job(job)["tally"]["ready"] == 1
    finally:
        page.goto(farm.url)
        page.get_by_role("button", name="Resume farm").click()
    eventually(lambda: farm.job(job)["status"] == "completed")


def test_removed_rows_leave_no_nodes_behind(page: Page, farm: Farm, ponds: dict[str, str]) -> None:
    page.goto(f"{farm.url}/jobs?q=pond")
    counts = set()
    for _ in range(2):
        for search, found in (("pond user:bo", 1), ("pond", 3)):
            page.get_by_label("Find jobs").fill(search)
            expect(rows(page)).to_have_count(found)
        counts.add(page.locator("list-box .all").evaluate("list => list.childNodes.length"))
    assert len(counts) == 1
