"""Double clicks, late clicks and held keys do what people meant."""

import os
from collections.abc import Iterator
from itertools import product

import pytest
from playwright.sync_api import Locator, Page, expect

from tests.integration.page.farm import Farm, eventually
from tests.integration.page.tabs import follow_link, open_menu
from tests.integration.page.test_page import message, rows

SETTLED_MS = 700  # later clicks do not count as repeated


@pytest.fixture(scope="module")
def farm(forked_farm: None, port: int, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Farm]:
    """One node, on a system without systemd and with empty settings."""
    folder = tmp_path_factory.mktemp("clicks")
    (folder / "systemctl").write_text("#!/bin/sh\nexit 1\n")
    (folder / "systemctl").chmod(0o755)
    farm = Farm(folder, ("anna",), port)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PATH", f"{folder}{os.pathsep}{os.environ['PATH']}")
        patch.setenv("XDG_CONFIG_HOME", str(folder / "config"))
        with farm.running():
            yield farm


@pytest.fixture
def long_task(farm: Farm) -> Iterator[str]:
    """A job whose only task occupies the machine."""
    job = farm.submit_sleep_job("long nap", seconds=600, count=1)
    eventually(lambda: farm.job(job)["tally"]["active"])
    yield job
    farm.cancel(job)
    eventually(lambda: farm.workers()["anna"]["status"] == "awake")


def click_at_position(page: Page, button: Locator, times: int, *, as_one: bool) -> None:
    """Click several times at the same position; `as_one`: as a double or triple click."""
    box = button.bounding_box()
    assert box is not None
    page.mouse.move(box["x"] + box["width"] / 2, box["y"] + box["height"] / 2)
    for time in range(times):
        count = time + 1 if as_one else 1
        page.mouse.down(click_count=count)
        page.mouse.up(click_count=count)
        if not as_one:
            page.wait_for_timeout(60)


def test_double_clicks_do_not_interrupt_the_current_task(
    page: Page, farm: Farm, long_task: str
) -> None:
    page.goto(f"{farm.url}/machines/{farm.workers()['anna']['id']}")
    actions = page.locator("machine-view .actions")
    expect(page.locator("machine-view .lead")).to_contain_text("long nap")
    buttons = {"Sleep": "asleep", "Restart": "restart", "Stop": "offline"}
    for (name, status), as_one in product(buttons.items(), (True, False)):
        click_at_position(page, actions.get_by_role("button", name=name), 3, as_one=as_one)
        do_it_now = actions.get_by_role("button", name="Do it now: stops “sleep”")
        expect(do_it_now).to_contain_text("of work")
        page.wait_for_timeout(SETTLED_MS)
        assert farm.workers()["anna"]["status_change"] == {"status": status, "is_lazy": True}
        actions.get_by_role("button", name="Keep running").click()
        expect(do_it_now).to_have_count(0)


@pytest.mark.parametrize("as_one", [True, False], ids=["double click", "clicks in a row"])
def test_a_double_click_changes_the_job_once(page: Page, farm: Farm, as_one: bool) -> None:
    job = farm.submit_sleep_job("twice", seconds=600)
    eventually(lambda: farm.job(job)["tally"]["active"])
    page.goto(f"{farm.url}/jobs/{job}")
    main = page.locator("job-header .primary")
    for name, status in (("Pause", "pause"), ("Resume", "active"), ("Cancel", "canceled")):
        button = main if name != "Cancel" else open_menu(page).get_by_role("button", name=name)
        expect(button).to_have_text(name)
        expect(button).to_be_enabled()
        page.wait_for_timeout(SETTLED_MS)
        click_at_position(page, button, 2, as_one=as_one)
        page.wait_for_timeout(SETTLED_MS)
        assert farm.job(job)["status"].startswith(status)


def test_a_held_key_acts_once(page: Page, farm: Farm) -> None:
    page.goto(f"{farm.url}/machines/{farm.workers()['anna']['id']}")
    farm.ask("POST", "/api/v3/worker-mgt/tags", {"name": "held"})
    tag = page.get_by_role("button", name="held")
    tag.focus()
    for _ in range(4):  # without `keyup` in between, these are repeats
        page.keyboard.down("Enter")
    page.keyboard.up("Enter")
    expect(tag).to_have_attribute("aria-pressed", "true")


def test_a_click_on_a_row_that_just_moved_is_ignored(page: Page, farm: Farm) -> None:
    farm.submit("lower", "1-2", paused=True)
    page.goto(f"{farm.url}/jobs?q=user:ana")
    box = rows(page, "lower").bounding_box()
    assert box is not None
    x, y = box["x"] + 80, box["y"] + box["height"] / 2
    for number in range(5):  # this machine may be too slow to click quickly enough
        page.mouse.move(x, y)
        farm.submit(f"pushes {number}", "1-2", paused=True)
        page.wait_for_function(
            "([x, y, name]) => document.elementFromPoint(x, y).closest('.line')"
            "?.textContent.includes(name)",
            arg=[x, y, f"pushes {number}"],
        )
        page.mouse.down()
        page.mouse.up()
        page.wait_for_timeout(SETTLED_MS)
        if message(page, "Click again to confirm").is_visible():
            break
        page.goto(f"{farm.url}/jobs?q=user:ana")
    expect(message(page, "Click again to confirm")).to_be_visible()
    assert page.url.endswith("/jobs?q=user:ana")
    page.mouse.click(x, y)
    expect(page.get_by_role("heading", level=1)).to_have_text(f"pushes {number}")


def test_a_double_click_on_a_row_only_opens_it(page: Page, farm: Farm) -> None:
    job = farm.submit("opened", "1-2", paused=True)
    page.goto(f"{farm.url}/jobs?q=opened")
    expect(rows(page, "opened")).to_be_visible()
    for x in range(600, 1400, 100):  # where the job's own buttons will be
        page.mouse.dblclick(x, rows(page, "opened").bounding_box()["y"] + 5)
        expect(page.get_by_role("heading", level=1)).to_have_text("opened")
        page.go_back()
        expect(page.get_by_role("heading", level=1)).to_have_count(0)
    assert farm.job(job)["status"] == "paused"


def test_a_click_lets_processors_render_a_job_that_waits_for_a_graphics_card(
    page: Page, farm: Farm
) -> None:
    farm.wake_up("anna")
    with farm.machine_with_card("dora"):
        job = farm.submit("raytraced", "1", gpu=True)
        page.goto(farm.url)
        waiting = page.locator(".attention li", has_text="raytraced")
        expect(waiting).to_contain_text("no available machine has a suitable graphics card")
        assert farm.job(job)["status"] == "queued"
        waiting.get_by_role("button", name="Render on CPUs").click()
        eventually(lambda: farm.job(job)["status"] == "completed")
    follow_link(page, f"/jobs/{job}?tab=details")
    expect(page.locator(".details").first).to_contain_text("GPU, or CPU")
    follow_link(page, f"/machines/{farm.workers()['anna']['id']}")
    expect(page.get_by_text("Cycles", exact=True).locator("+ dd")).to_have_text("processor")


def test_repeated_clicks_do_not_confirm_a_deletion(page: Page, farm: Farm) -> None:
    job = farm.submit("weeds", "1-2", paused=True)
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/bin")
    page.goto(f"{farm.url}/jobs/{job}")
    for as_one in (True, False):
        click_at_position(
            page, page.get_by_role("button", name="Delete permanently"), 3, as_one=as_one
        )
        page.wait_for_timeout(SETTLED_MS)
        assert farm.job(job)["name"] == "weeds"


def test_a_click_starts_the_node_at_login(page: Page, farm: Farm) -> None:
    entries = farm.folder / "config" / "autostart"
    page.goto(f"{farm.url}/machines/{farm.workers()['anna']['id']}")
    box = page.get_by_label("Start when I log in")
    box.click()
    expect(box).to_be_checked()
    assert [*entries.iterdir()]
    message(page, "after each login").get_by_role("button", name="Undo").click()
    expect(box).not_to_be_checked()
    assert not entries.exists()
    box.click()
    expect(box).to_be_checked()
    box.click()
    expect(box).not_to_be_checked()


def test_a_click_decides_when_a_machine_renders_for_others(page: Page, farm: Farm) -> None:
    anna = farm.workers()["anna"]["id"]
    page.goto(f"{farm.url}/machines/{anna}")
    choices = page.get_by_role("group", name="Renders", exact=True)
    expect(choices.get_by_role("button", name="While nobody uses it")).to_have_attribute(
        "aria-pressed", "true"
    )
    choices.get_by_role("button", name="Never").click()
    expect(page.locator(".lead")).to_contain_text("set to never render")
    settings = farm.folder / "anna" / "flamenco-p2p.toml"
    assert 'use = "never"' in settings.read_text()
    message(page, "anna never renders").get_by_role("button", name="Undo").click()
    expect(page.locator(".lead")).to_contain_text("ready")
    assert 'use = "auto"' in settings.read_text()
