"""The everyday clicks on the page, each until Chromium shows its effect."""

import shutil
from typing import Final

from playwright.sync_api import Page, sync_playwright

from tests.bench.everyday.project import LATER, RENDERED, Project
from tests.bench.everyday.stopwatch import Timed
from tests.bench.page import FLAGS, PATIENCE_MS
from tests.integration.page.tabs import follow_link, open_menu

# Playwright's own waiting looks only every half second, after a while.
_SHOWN: Final = """([selector, text, patience]) => new Promise((done, fail) => {
    setTimeout(() => fail(new Error(`${selector} does not show "${text}"`)), patience);
    const isShown = one => one.textContent.includes(text) && one.complete !== false;
    const look = () => [...document.querySelectorAll(selector)].some(isShown)
        ? requestAnimationFrame(done) : requestAnimationFrame(look);
    look();
})"""
STATE: Final = "job-header .lead .chip"


def measure(project: Project, timed: Timed) -> None:
    farm = project.farm()
    rendered = farm.job(RENDERED)
    waiting = farm.submit(project.long_shot, name="on the page", not_before=LATER)
    with sync_playwright() as playwright:
        program = shutil.which("chromium-headless-shell")
        browser = playwright.chromium.launch(executable_path=program, args=FLAGS)
        page = browser.new_page(viewport={"width": 1440, "height": 900})
        page.set_default_timeout(PATIENCE_MS)
        with timed("open the page"):
            page.goto(project.terminal.url)
            _wait_for(page, ".overview", waiting.name)
        _look_at_farm(page, timed)
        _look_at_job(page, timed, f"/jobs/{rendered.id}", project.size.frames)
        _change_finished_job(page, timed, f"/jobs/{rendered.id}")
        _change_waiting_job(page, timed, f"/jobs/{waiting.id}")
        browser.close()
    waiting.delete()
    rendered.wait()


def _look_at_farm(page: Page, timed: Timed) -> None:
    with timed("list the machines"):
        _open(page, "/machines", ".machine-row, .cards .card")
    with timed("list the jobs"):
        _open(page, "/jobs", "list-box .line")
    with timed("search for a job"):
        _open(page, "/jobs?q=earlier", "list-box .line", "earlier")


def _look_at_job(page: Page, timed: Timed, job: str, frames: int) -> None:
    with timed("look at a job"):
        _open(page, job, f"frame-strip canvas[aria-valuemax='{frames}']")
        _wait_for(page, "frame-view img")
    with timed("look at a frame"):
        page.get_by_role("slider", name="Frames").press("Home")
        _wait_for(page, "frame-view img[alt^='Frame 1 ']")
    with timed("look at it in full size"):
        page.locator("frame-view img").first.click()
        _wait_for(page, ".full-frame[aria-busy=false][open]")
    page.keyboard.press("Escape")
    with timed("read a job's log"):
        _open(page, f"{job}?tab=log", "log-view .line")
    with timed("look at a job's times"):
        _open(page, f"{job}?tab=times", "job-times .legend")
    with timed("list a job's files"):
        _open(page, f"{job}?tab=files", "job-files .outputs li")
    with timed("download the frames"):
        with page.expect_download() as download:
            page.locator("job-files").get_by_role("link", name="Download all").click()
        download.value.path()


def _change_finished_job(page: Page, timed: Timed, job: str) -> None:
    _open(page, f"{job}?frame=3", "frame-view img")
    delete = open_menu(page).get_by_role("button", name="Delete", exact=True)
    with timed("delete"):
        delete.click()
        _wait_for(page, ".nothing", "You can still restore it")
    with timed("restore"):
        page.locator(".nothing").get_by_role("button", name="Restore").click()
        _wait_for(page, "frame-view img")
    _open(page, f"{job}?frame=3", "[role=toolbar]", "Re-render")
    with timed("re-render a frame, and follow it"):
        page.get_by_role("toolbar").get_by_role("button", name="Re-render").first.click()
        _wait_for(page, "job-header .primary", "Pause")
        _wait_for(page, STATE, "done")


def _change_waiting_job(page: Page, timed: Timed, job: str) -> None:
    _open(page, job, STATE, "waiting")
    for button, state in (
        ("Pause", "paused"), ("Resume", "waiting"), ("Cancel", "canceled"), ("Requeue", "waiting"),
    ):  # fmt: skip
        open_menu(page)
        with timed(button.lower()):
            page.get_by_role("button", name=button, exact=True).first.click()
            _wait_for(page, STATE, state)


def _open(page: Page, address: str, selector: str, text: str = "") -> None:
    follow_link(page, address)
    _wait_for(page, selector, text)


def _wait_for(page: Page, selector: str, text: str = "") -> None:
    page.evaluate(_SHOWN, [selector, text, PATIENCE_MS])
