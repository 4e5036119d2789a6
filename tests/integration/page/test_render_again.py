"""A finished job says that it is out of date, and is rendered again with one click."""

import asyncio
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p import AsyncFarm, clock
from tests.integration.farm.api import requests
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.tabs import open_menu, press_in_menu
from tests.integration.page.test_failures import work
from tests.support.projects.shots import make_film, paint, save_templates


def farm_of(node: NodeInAThread) -> AsyncFarm:
    return node.do(asyncio.to_thread(AsyncFarm, data_dir=node._folder))


@pytest.mark.blender
def test_a_changed_texture_is_named_and_its_job_is_rendered_again(
    page: Page, node: NodeInAThread, tmp_path: Path
) -> None:
    save_templates(tmp_path)
    film = make_film(tmp_path, tmp_path / "shots", kitchen="wood")
    farm = farm_of(node)
    job = node.do(farm.submit(film / "kitchen.blend", way="shared"))
    work(node, requests.Farm(node.url).worker("anna", "blender", "ffmpeg"), lambda _: False)
    page.goto(f"{node.url}/jobs/{job.id}")
    changes = page.locator("job-header")
    expect(open_menu(page)).to_contain_text("Render all from the present scene")
    page.keyboard.press("Escape")
    expect(changes).not_to_contain_text("Out of date")
    paint(film / "wood.png", "red")
    expect(changes).to_contain_text("Out of date: wood.png changed.")
    assert serious_violations(page) == []
    changes.get_by_role("button", name="Render changed frames").dblclick()
    expect(page.get_by_text("Submitted again.")).to_be_visible(timeout=60_000)
    _, new = node.do(farm.jobs())
    expect(page).to_have_url(f"{node.url}/jobs/{new.id}")
    page.go_back()
    expect(changes.get_by_role("link", name="Newer job")).to_have_attribute(
        "href", f"/jobs/{new.id}"
    )

    paused = node.do(farm.submit(film / "kitchen.blend", way="peer", paused=True))
    paint(film / "wood.png", "blue")
    page.goto(f"{node.url}/jobs/{paused.id}")
    expect(changes.locator(".primary")).to_have_text("Resume from the old scene")
    press_in_menu(page, "Cancel")
    expect(open_menu(page)).to_contain_text("Requeue from the old scene")


@pytest.mark.blender
def test_a_fix_is_rendered_in_place_of_the_job_that_waits_for_approval(
    page: Page, node: NodeInAThread, tmp_path: Path
) -> None:
    save_templates(tmp_path)
    film = make_film(tmp_path, tmp_path / "shots", kitchen="wood")
    farm, api = farm_of(node), requests.Farm(node.url)
    anna = api.worker("anna", "blender", "ffmpeg")
    test = node.do(farm.submit(film / "kitchen.blend", way="shared", frames="1-9", test=True))
    while api.job(test.id)["status"] != "paused":
        anna.completes(anna.gets()["uuid"])
        node.look(clock.now_ms())
    paint(film / "wood.png", "red")
    page.goto(f"{node.url}/jobs/{test.id}")
    main = page.locator("job-header .primary")
    expect(main).to_have_text("Render all from the present scene")
    expect(open_menu(page).get_by_role("button", name="Render all")).to_be_visible()
    main.press("Enter")
    expect(page.get_by_text("“kitchen v1” canceled.")).to_be_visible(timeout=60_000)
    assert sorted(one.status for one in node.do(farm.jobs())) == ["canceled", "queued"]
