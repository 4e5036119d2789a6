"""The views of a single job. A farm of one machine has rendered two jobs; one frame has failed."""

import re
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urljoin

import msgspec
import pytest
from playwright.sync_api import BrowserContext, Page, expect

from blender_addon.core.find_node import Node
from blender_addon.core.watch import Watch
from flamenco_p2p.farm.events import AttemptsMerged
from flamenco_p2p.farm.ids import JobId
from flamenco_p2p.manager.state_sync import ChangeSet
from flamenco_p2p.wire.tasks import TaskCell
from tests.integration.farm.api import requests
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import LIMIT_S, Farm, eventually, in_thread
from tests.integration.page.tabs import (
    HeldRequest,
    Interceptor,
    expect_answer,
    follow_link,
    network,
    open_menu,
    press_in_menu,
    resize,
)
from tests.integration.page.test_failures import render, work
from tests.integration.page.test_same_everywhere import in_terminal
from tests.integration.page.test_staying_true import run_on_page_state


class JobUrls(NamedTuple):
    """Addresses of the jobs. `broken`: frame 3 has failed; `whole`: frames 3 and 4 are black."""

    broken: str
    whole: str


@pytest.fixture(scope="module")
def jobs(farm: Farm) -> JobUrls:
    """Two jobs that have ended."""
    broken = farm.submit("Fern, close", "2,3", chunk_size=1, broken="3")
    whole = farm.submit("Fern, wide", "1-6", black="3,4")
    eventually(lambda: farm.job(broken)["status"] == "failed", 2 * LIMIT_S)
    eventually(lambda: farm.job(whole)["status"] == "completed", 2 * LIMIT_S)
    return JobUrls(*(f"{farm.url}/jobs/{job}" for job in (broken, whole)))


def test_another_job_opens_without_the_selected_task(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.broken}?q=fern&tab=log&task=2")
    expect(page.get_by_role("log")).to_contain_text("cannot read")
    page.get_by_role("option", name="Fern, wide").click()
    expect(page).to_have_url(f"{jobs.whole}?q=fern&tab=log")
    expect(page.get_by_role("log")).to_contain_text("Saved")


def test_the_log_tab_shows_the_failed_task_first(
    page: Page, intercept: Interceptor, jobs: JobUrls
) -> None:
    tasks: list[HeldRequest] = []
    intercept(page, "*/cells?*", tasks.append)
    page.goto(f"{jobs.broken}?tab=log")
    expect(page.get_by_role("heading", level=1)).to_have_text("Fern, close")
    eventually(lambda: page.title() and tasks)  # the tasks arrive last
    tasks[0].pass_on()
    expect(page.get_by_role("log")).to_contain_text("cannot read")
    page.get_by_role("slider", name="Frames").press("Home")
    expect(page.get_by_role("log")).to_contain_text("Saved")


def test_overrides_are_typed_one_in_each_line(
    open_tab: OpenTab, desk: BrowserContext, jobs: JobUrls
) -> None:
    page = open_tab(desk, allowed="Failed to load resource")
    page.goto(f"{jobs.whole}?tab=details")
    field, lines = page.get_by_label("Overrides"), 'samples=64\nobjects["a=b"].hide_render=true'
    save = page.locator("job-overrides").get_by_role("button", name="Save")
    error = page.locator("toast-stack [data-bad]")
    field.fill("samples=abc")
    save.click()
    expect(error).to_contain_text("samples")
    field.fill(lines)
    save.click()
    expect(save).to_have_count(0)
    assert error.count() == 0  # at once, not when it expires
    page.reload()
    expect(field).to_have_value(lines)


def test_a_note_is_edited_and_stays_text(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?tab=details")
    form, text = page.locator("job-note"), "</textarea><b>Too dark</b> &amp;\nask Zoë"
    field, save = form.get_by_label("Note"), form.get_by_role("button", name="Save")
    field.fill(text)
    save.click()
    expect(save).to_have_count(0)
    page.reload()
    expect(field).to_have_value(text)
    expect(form.locator("b")).to_have_count(0)
    field.fill("")
    save.click()
    page.get_by_role("button", name="Undo").click()
    expect(field).to_have_value(text)


def test_the_job_that_stays_open_stays_highlighted(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?tab=details")
    rows = page.get_by_role("listbox", name="Jobs")
    page.locator("job-note textarea").fill("Too bright")
    for answer, job in (("Keep editing", "Fern, wide"), ("Discard changes", "Fern, close")):
        rows.get_by_role("option", name="Fern, close").click()
        page.get_by_role("button", name=answer).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(job)
        expect(rows.get_by_role("option", selected=True)).to_contain_text(job)
    rows.get_by_role("option", name="Fern, wide").click(modifiers=["Control"])
    expect(rows.get_by_role("option", selected=True)).to_have_count(2)
    rows.press("Escape")
    expect(rows.get_by_role("option", selected=True)).to_contain_text(["Fern, close"])
    expect(rows.locator("[data-active]")).to_contain_text("Fern, close")


def test_a_newer_note_is_shown_beside_the_draft(page: Page, farm: Farm, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?tab=details")
    form, job = page.locator("job-note"), jobs.whole.rpartition("/")[2]
    form.get_by_label("Note").fill("Too slow")
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/edit", {"note": "Due on Monday"})
    expect(form.get_by_role("alert")).to_contain_text("Due on Monday")
    expect(form.get_by_label("Note")).to_have_value("Too slow")
    form.get_by_role("button", name="Cancel").click()
    expect(form.get_by_label("Note")).to_have_value("Due on Monday")
    expect(form.get_by_role("alert")).to_have_count(0)


def test_suspicious_frames_can_be_selected_and_re_rendered(page: Page, jobs: JobUrls) -> None:
    page.goto(jobs.whole)
    expect(page.locator(".suspicious")).to_contain_text("2 frames look suspicious")
    suspicious = [
        page.get_by_role("button", name=f"Frame {no}, done, suspicious: black") for no in (3, 4)
    ]
    suspicious[0].hover()
    page.mouse.down()
    suspicious[1].hover()
    page.mouse.up()
    expect(page.get_by_role("toolbar")).to_contain_text("Re-render frames 3-4")
    suspicious[0].click(button="right")
    menu = page.locator(".menu")
    expect(menu.get_by_role("link", name="Open picture")).to_be_visible()
    expect(menu.get_by_role("button")).to_have_text("Re-render frames 3-4")
    menu.get_by_role("link", name="Open log").click()
    expect(page.get_by_role("log")).to_contain_text("000003.png")


def peak_memory(job_url: str) -> list[str]:
    """Return what the worker has measured for each task, as people read it."""
    url, _, job = job_url.partition("/jobs/")
    farm = requests.Farm(url)
    tasks = farm.get(f"/jobs/{job}/tasks")["tasks"]
    answers = [farm.ask("GET", f"/api/p2p/v1/tasks/{task['id']}/attempts") for task in tasks]
    farm.close()
    peaks = [answer.json()["attempts"][-1]["memory_bytes"] / 1e6 for answer in answers]
    assert min(peaks) > 1  # of the small process that stands for a forked Blender
    return [f"{peak:.{1 if peak < 9.95 else 0}f} MB" for peak in peaks]


def test_the_times_tab_steps_through_frames_with_keys(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?tab=times")
    times = page.get_by_role("slider", name="How long each frame took")
    times.press("Home")
    expect(times).to_have_attribute("aria-valuetext", re.compile(r"Frame 1, \d"))
    expect(page.locator(".frame-cards li")).to_have_text(
        [re.compile("Selected.*Frame 1.* on anna"), re.compile("Fastest"), re.compile("Slowest")]
    )
    peaks = peak_memory(jobs.whole)
    took = re.compile(f" on anna, ({'|'.join(peaks)}) of memory")
    expect(page.locator(".frame-cards li")).to_have_text([took, took, took])
    times.hover(position={"x": 2, "y": 2})
    expect(page.locator(".frame-cards li").first).to_contain_text("Pointed atFrame 1")
    expect(page.locator(".frame-cards li").first).to_contain_text(f"anna, {peaks[0]} of memory")


def test_a_thumbnail_shows_all_of_a_square_frame(
    page: Page, intercept: Interceptor, jobs: JobUrls
) -> None:
    square = '<svg xmlns="http://www.w3.org/2000/svg" width="64" height="64"/>'
    intercept(page, "*/stills/*", lambda request: request.answer_text(square, "image/svg+xml"))
    picture = page.locator(".sheet img").first
    page.goto(urljoin(jobs.whole, "/settings/you"))
    with network(page) as session:
        session.send("Network.setCacheDisabled", {"cacheDisabled": True})  # it has the real ones
        follow_link(page, jobs.whole)
        expect(picture).to_have_js_property("naturalHeight", 64)
    assert picture.evaluate("one => one.offsetHeight - one.parentElement.offsetHeight") == 0


@pytest.mark.in_quick
def test_the_player_is_controlled_with_keys(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?frame=2")
    picture = page.get_by_role("figure")
    expect(picture.get_by_role("img")).to_be_visible()
    picture.press("ArrowRight")
    expect(page).to_have_url(re.compile("frame=3$"))
    picture.press(" ")
    expect(page.get_by_role("button", name="Stop")).to_be_visible()


def test_a_problem_shows_frames_and_remedy_and_re_renders_them(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.broken}?tab=problems")
    problem = page.locator(".problems li")
    expect(problem).to_contain_text("Only on anna")
    expect(problem).to_contain_text("at frame 3")
    expect(problem).to_contain_text("Make the file available on anna")
    problem.get_by_role("button", name="Re-render frame 3").click()
    expect(
        page.get_by_role("status").filter(has_text="Frame 3 will be re-rendered")
    ).to_be_visible()
    # The log grows live, and is the same after loading the page again.
    page.goto(f"{jobs.broken}?tab=log&task=2")
    lines = page.locator("log-view .line")
    expect(lines.filter(has_text=re.compile("active → (soft-)?failed"))).to_have_count(6)
    grown = lines.all_inner_texts()
    page.reload()
    expect(lines).to_have_text(grown)


def test_log_search_steps_through_matches_and_position_other_logs(
    page: Page, jobs: JobUrls
) -> None:
    page.goto(f"{jobs.whole}?tab=log&task=2")
    search = page.get_by_label("Find in this log")
    search.fill("saved:")
    position = page.locator("log-view").get_by_role("status")
    expect(position).to_have_text("2 of 2")
    search.press("Enter")
    expect(position).to_have_text("1 of 2")
    expect(page.get_by_role("log")).to_contain_text(
        "active → completed"
    )  # other lines stay visible
    expect(page).to_have_url(re.compile(r"line=\d+"))
    page.reload()
    here = page.locator("log-view [aria-current]")
    expect(here).to_contain_text("000003.png")
    page.get_by_label("Find in this log").fill("saved:")
    page.get_by_role("button", name="Search all logs").click()
    found = page.get_by_role("region", name="Search in all logs")
    expect(found).to_contain_text("found in 3 of 3 logs")
    found.get_by_role("link", name="render-1,2").click()
    expect(here).to_contain_text("000001.png")
    with page.expect_download() as download:
        page.get_by_role("link", name="Download").click()
    assert download.value.suggested_filename == "Fern, wide, render-1,2.txt"


def test_attempts_are_loaded_again_after_a_merge(page: Page, jobs: JobUrls) -> None:
    changes = ChangeSet(JobId(b"j" * 16))
    changes.add(AttemptsMerged())
    assert changes.tasks_reset  # which the page gets as `anew`
    page.goto(f"{jobs.whole}?frame=4")
    expect(page.locator(".attempts")).to_contain_text("anna")
    # The other part of the farm gets all data anew.
    for news in (
        "job: { id: farm.tasks.job, anew: true }",
        "anew: true, jobs: [...farm.jobs.values()]",
    ):
        with expect_answer(page, "/attempts"):
            update = f"{{ now: new Date().toISOString(), {news} }}"
            run_on_page_state(page, f"applyUpdate({update}, farm.position)")
    assert changes.merged
    with expect_answer(page, "/errors"):
        page.goto(f"{jobs.whole}?tab=problems")
    with expect_answer(page, "/errors"):
        update = "{ now: new Date().toISOString(), merged: true }"
        run_on_page_state(page, f"applyUpdate({update}, farm.position)")


def test_details_are_requested_only_for_the_frame_that_rests(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?frame=4")
    expect(page.locator(".attempts")).to_contain_text("anna")
    requested: list[str] = []
    strip = page.get_by_role("slider", name="Frames")
    with network(page) as session:
        session.on("Network.requestWillBeSent", lambda one: requested.append(one["request"]["url"]))
        for key in ("Home", "ArrowRight", "End", "Home"):
            strip.press(key)
        expect(page).to_have_url(re.compile("frame=1$"))
        expect(page.locator(".attempts")).to_contain_text("anna")
    assert len([url for url in requested if url.endswith("/attempts")]) == 1


def test_the_whole_frame_is_visible(page: Page, jobs: JobUrls) -> None:
    page.goto(f"{jobs.whole}?frame=2")
    picture, figure = page.locator("figure img"), page.locator("figure")
    for width, height in ((390, 844), (1920, 1080), (2560, 1440), (1440, 900)):
        resize(page, width, height)
        expect(picture).to_be_visible()
        frame, around = picture.bounding_box(), figure.bounding_box()
        assert frame
        assert around
        assert frame["height"] <= around["height"]
        assert frame["width"] <= around["width"]
        assert around["y"] + around["height"] <= height
        assert picture.evaluate("one => getComputedStyle(one).objectFit") == "contain"


@pytest.mark.parametrize("scrolled", [0, 400])
def test_tabs_stay_where_they_are_when_one_is_pressed(
    page: Page, jobs: JobUrls, scrolled: int
) -> None:
    page.goto(jobs.whole)
    tabs = page.get_by_role("navigation", name="Job").get_by_role("link")
    expect(page.locator(".sheet img").first).to_be_visible()
    page.locator("job-view").evaluate(f"view => view.scrollTo(0, {scrolled})")
    places = "all => all.map(one => [one.getBoundingClientRect().x, one.getBoundingClientRect().y])"
    before = tabs.evaluate_all(places)
    for number in range(tabs.count()):
        tabs.nth(number).click()
        expect(tabs.nth(number)).to_have_attribute("aria-current", "true")
        assert tabs.evaluate_all(places) == before


def test_priority_and_machines_are_chosen_in_the_menu(page: Page, jobs: JobUrls) -> None:
    page.goto(jobs.broken)
    open_menu(page).get_by_label("Priority").select_option("70")
    page.get_by_role("button", name="Undo").click()
    menu = open_menu(page)
    expect(menu.get_by_label("Priority").locator(":checked")).to_have_text("Priority 50")
    menu.get_by_label("Machines").select_option("Choose machines…")
    expect(page).to_have_url(re.compile("/settings/tags$"))


def test_single_frames_and_ranges_are_selected_together(page: Page, jobs: JobUrls) -> None:
    page.goto(jobs.whole)
    frame = lambda no: page.locator(f'[data-frame="{no}"]')  # noqa: E731
    frame(1).click()
    frame(3).click(modifiers=["Control"])
    frame(5).click(modifiers=["Shift"])
    bar = page.get_by_role("toolbar", name="Selected frames")
    expect(bar.get_by_role("button").first).to_have_text("Re-render frames 1, 3-5")
    expect(page.get_by_label("Select frames")).to_have_value("1, 3-5")
    frame(4).click(modifiers=["Control"])
    expect(bar.get_by_role("button").first).to_have_text("Re-render frames 1, 3, 5")
    page.get_by_label("Select frames").fill("2, 4 \u2013 9")
    expect(bar.get_by_role("button").first).to_have_text("Re-render frames 2, 4-6")
    expect(page).to_have_url(re.compile("frame=2"))
    expect(page.get_by_label("Select frames")).to_be_focused()
    bar.get_by_role("button", name="Clear selection").click()
    expect(bar).to_have_count(0)


def test_added_frames_are_not_called_re_rendered(page: Page, farm: Farm) -> None:
    job = farm.submit("Moss", "1-2", paused=True)
    page.goto(f"{farm.url}/jobs/{job}?tab=details")
    page.get_by_label("Frames to render, too").fill("71-72")
    page.get_by_role("button", name="Render these, too").click()
    expect(page.locator("toast-stack")).to_contain_text("Frames 71-72 will be rendered.")


@pytest.mark.parametrize("answer", ["Cancel", "Render all"])
def test_the_answer_to_test_frames_offers_no_undo(page: Page, farm: Farm, answer: str) -> None:
    job = farm.submit("Ivy", "1-40", chunk_size=1, test_first=True)
    eventually(lambda: farm.job(job)["status"] == "paused")
    page.goto(f"{farm.url}/jobs/{job}")
    main = page.get_by_role("button", name="Render all")
    expect(main).to_be_visible()
    press_in_menu(page, answer) if answer == "Cancel" else main.click()
    expect(page.locator("toast-stack")).to_contain_text(re.compile("canceled|resumed"))
    assert page.get_by_role("button", name="Undo").count() == 0
    if answer != "Cancel":
        farm.cancel(job)


def test_the_time_of_a_running_attempt_goes_on(page: Page, farm: Farm) -> None:
    job = farm.submit_sleep_job("long nap", seconds=600)
    page.goto(f"{farm.url}/jobs/{job}?task=2")
    attempt = page.locator("job-task .attempts span", has_text="running")
    expect(attempt).not_to_have_text(attempt.inner_text())
    farm.cancel(job)


def test_frames_from_before_an_override_are_named_everywhere_and_rendered_again(
    page: Page, node: NodeInAThread, tmp_path: Path
) -> None:
    farm = requests.Farm(node.url)
    job = render(farm, "Kitchen", chunk_size=2, submitter="ana")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    anna.does()
    anna.does()
    farm.ask("PUT", f"/api/p2p/v1/jobs/{job}/overrides", {"overrides": {"samples": 2}})
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/frames", {"frames": "3"})
    work(node, anna, lambda _: False)
    sentence = "Frames 1, 2, 4 are from before the last change of overrides."
    watch = Watch(submitter="ana", cache_file=tmp_path / "types", find=lambda: Node(node.url))
    assert [one.details for one in in_thread(watch.refresh).jobs[0].notices] == [sentence]
    printed = in_terminal(node.url, "jobs", job)
    assert sentence in printed
    assert f"flamenco-p2p frames {job[:13]} 1,2,4" in printed
    page.goto(f"{node.url}/jobs/{job}")
    summary = page.locator("job-header")
    expect(summary).to_contain_text(sentence)
    summary.get_by_role("button", name="Re-render the earlier frames").click()
    expect(summary).to_contain_text("waiting")
    work(node, anna, lambda _: False)
    assert "earlier_results" not in farm.ask("GET", f"/api/p2p/v1/jobs/{job}").json()


def test_a_frame_of_several_tasks_belongs_to_the_one_that_the_node_names(page, jobs) -> None:
    def row(no, frames, shown):
        cell = TaskCell(no, "", "blender", "completed", 1, 1, "", 0, frames, shown_tasks=shown)
        return msgspec.to_builtins(cell)

    updates = [
        {"row": row(1, "1-3", [])},
        {"row": row(8, "2", [(2, 8)])},
        {"row": row(1, "1-3", [(2, 1)])},
        {"row": row(9, "2,4", [(2, 9)]), "requestedAt": 0},  # the stream has overtaken this answer
    ]
    page.goto(jobs.whole)
    owners = page.evaluate(
        """async (updates) => {
          const { href } = document.querySelector('link[href$="/lib/jobs/tasks.js"]');
          const tasks = new (await import(href)).Tasks('');
          return updates.map(({ row, requestedAt }) => {
            tasks.update([row], requestedAt);
            return [...tasks.frames.rows].map((at) => tasks.rows[at][0]).join('');
          });
        }""",
        updates,
    )
    assert owners == ["111", "181", "111", "1119"]
