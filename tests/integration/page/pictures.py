"""Take screenshots of all views for people to look at.

There is one of each view in both themes, from a phone to a large screen; `index.html` shows all.
"""

import argparse
import shutil
import tempfile
from pathlib import Path
from typing import Final

from playwright.sync_api import Browser, expect, sync_playwright

from tests.integration.page.farm import FLAGS, LIMIT_S, Farm, eventually

SCREENS: Final = ((390, 844), (720, 900), (1440, 900), (1920, 1080), (2560, 1440))
PHONE: Final = 600  # pixels; narrower screens are those of phones
THEMES: Final = ("dark", "light")
TABS: Final = ("", "tasks", "log", "times", "problems", "files", "details")
REST_MS: Final = 1500  # until pictures and further requests are loaded


def start_jobs(farm: Farm) -> tuple[str, str, str]:
    """Submit jobs with all statuses; return a finished one, a failed one and one to approve."""
    done = farm.submit("Orrery, close", "1-8", pretty=True)
    failed = farm.submit("Orrery, wide", "1-4", broken="3,4")
    eventually(lambda: farm.job(done)["status"] == "completed", 10 * LIMIT_S)
    eventually(lambda: farm.job(failed)["tally"]["failed"], 10 * LIMIT_S)
    tested = farm.submit("Orrery, from above", "1-40", pretty=True, chunk_size=1, test_first=True)
    eventually(lambda: farm.job(tested)["status"] == "paused", 10 * LIMIT_S)
    tag = farm.ask("POST", "/api/v3/worker-mgt/tags", {"name": "gpu"})["id"]
    waits = farm.submit("Title card", "1-40", paused=True)
    farm.ask("POST", f"/api/v3/jobs/{waits}/settag", {"id": tag})
    farm.ask("POST", f"/api/v3/jobs/{waits}/setstatus", {"status": "queued", "reason": "pictures"})
    farm.submit("Lamp test", "1-12", paused=True)
    works = farm.submit("Orrery, slow pan", "1-400", pretty=True)
    eventually(lambda: farm.job(works)["tally"]["done"] > 1)
    return done, failed, tested


def take_pictures(browser: Browser, farm: Farm, folder: Path, views: dict[str, str]) -> None:
    """Take all screenshots, and write the page that shows them."""
    shown = []
    for width, height in SCREENS:
        for theme in THEMES:
            context = browser.new_context(
                viewport={"width": width, "height": height},
                color_scheme=theme,
                has_touch=width < PHONE,
            )
            page = context.new_page()
            for name, path in views.items():
                page.goto(farm.url + path)
                expect(page.locator("farm-status")).to_contain_text(
                    "connected", timeout=LIMIT_S * 1000
                )
                page.wait_for_timeout(REST_MS)
                file = f"{width}-{theme}-{name}.png"
                page.screenshot(path=folder / file)
                shown.append(f'<img src="{file}" title="{file}" width="{width // 3}">')
            context.close()
    (folder / "index.html").write_text("<!doctype html>\n" + "\n".join(shown), "utf-8")


def main() -> None:
    """Start the farm and take the screenshots."""
    parser = argparse.ArgumentParser(
        prog="python -m tests.integration.page.pictures", description=__doc__
    )
    parser.add_argument("folder", type=Path)
    folder: Path = parser.parse_args().folder
    folder.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="flamenco-p2p-pictures-") as data:
        farm = Farm(Path(data), ("anna", "bert", "carl"))
        try:
            farm.start()
            done, failed, tested = start_jobs(farm)
            worker = next(iter(farm.workers().values()))["id"]
            views = {
                "farm": "/", "start": "/start", "jobs": "/jobs",
                **{f"job-{tab or 'frames'}": f"/jobs/{done}?tab={tab}" for tab in TABS},
                "job-failed": f"/jobs/{failed}?tab=problems", "job-tested": f"/jobs/{tested}",
                "machines": "/machines?hours=1", "machine": f"/machines/{worker}?hours=1",
                **{f"settings-{part or 'farm'}": f"/settings/{part}".rstrip("/")
                   for part in ("", "files", "patience", "costs", "tags", "job-types", "messages",
                                "journal", "you")},
            }  # fmt: skip
            with sync_playwright() as playwright:
                program = shutil.which("chromium-headless-shell")
                browser = playwright.chromium.launch(executable_path=program, args=FLAGS)
                take_pictures(browser, farm, folder, views)
                browser.close()
        finally:
            farm.stop()


if __name__ == "__main__":
    main()
