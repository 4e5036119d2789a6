"""Jobs wait for each other, on the page."""

from playwright.sync_api import Page, expect

from tests.integration.page.farm import Farm, eventually
from tests.integration.page.tabs import follow_link, open_menu
from tests.integration.page.test_rows import paused, rows


def test_a_job_that_is_dropped_on_another_waits_until_it_continues_anyway(
    page: Page, farm: Farm
) -> None:
    sim, comp = paused(farm, "smoke"), paused(farm, "glow")
    page.goto(f"{farm.url}/jobs")
    rows(page, "Jobs", "glow").drag_to(rows(page, "Jobs", "smoke"))
    expect(page.get_by_text("“glow” waits for “smoke”.")).to_be_visible()
    follow_link(page, f"/jobs/{sim}")
    job = page.get_by_role("region", name="Job", exact=True)
    # A click so soon after the drag may be refused, as the page has changed under the pointer.
    open_menu(page).get_by_role("button", name="Delete", exact=True).press("Enter")
    expect(page.get_by_role("button", name="Delete: “glow” will not start")).to_be_visible()
    page.keyboard.press("Escape")
    farm.cancel(sim)
    job.locator("job-header").get_by_role("link", name="glow").click()
    job.get_by_role("button", name="Resume").click()
    expect(job).to_contain_text("It waits for “smoke”, which was canceled.")
    job.get_by_role("button", name="Continue anyway").click()
    eventually(lambda: "conditions" not in farm.job(comp))


def test_the_details_of_a_job_change_its_conditions(page: Page, farm: Farm) -> None:
    sim, comp = paused(farm, "dust"), paused(farm, "haze")
    page.goto(f"{farm.url}/jobs/{comp}?tab=details")
    page.get_by_label("Start after").select_option(sim)
    page.get_by_label("frame by frame").check()
    page.get_by_label("Machines at most").fill("2")
    page.keyboard.press("Enter")
    expected = {"after": [{"job_id": sim, "by_frame": True}], "max_machines": 2}
    eventually(lambda: farm.job(comp).get("conditions") == expected)
