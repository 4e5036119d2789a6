"""An earlier version returns to its folder with one click."""

import json
import re
from pathlib import Path

import pytest
from playwright.sync_api import BrowserContext, Page, expect

from tests.integration.farm.studio import NO_VIDEO, run_command, save_scenes
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import Farm, in_thread
from tests.integration.page.tabs import expect_answer, open_menu, press_in_menu
from tests.support.projects.shots import paint


@pytest.mark.blender
def test_one_click_brings_the_frames_of_an_earlier_version_back(
    page: Page, farm: Farm, tmp_path: Path
) -> None:
    scene, output = tmp_path / "shot.blend", "scene.render.filepath = '//frames/'"
    darker = tmp_path / "darker.blend"
    save_scenes({scene: output, darker: f"{output}; scene.view_settings.exposure = -2"})

    def render(frames: str) -> bytes:
        options = ("--output", "scene", "--frames", frames, "--wait", *NO_VIDEO)
        in_thread(run_command, farm.folder / "anna", "submit", scene, *options)
        return (tmp_path / "frames/0001.png").read_bytes()

    first_scene, first_frame = scene.read_bytes(), render("1-2")
    darker.replace(scene)
    assert render("1") != first_frame

    page.goto(f"{farm.url}/?versions=all")
    expect(page.locator(".tile .changes")).to_contain_text("changed, frames 1")
    expect(page.locator(".tile img[alt='Frame 1']")).to_have_count(2)
    page.locator(".tile", has_text="v1").click()
    main = page.locator("job-header .primary")
    expect(main).to_have_text("Back to this version")
    assert serious_violations(page) == []
    main.click()
    expect(page.get_by_text("Back to shot v1: 1 file returned.")).to_be_visible()
    assert (tmp_path / "frames/0001.png").read_bytes() == first_frame
    expect(main).to_have_text("Open folder")
    press_in_menu(page, "Save its scene as a copy")
    expect(page.get_by_text("is saved as “shot_v1.blend”")).to_be_visible()
    assert (tmp_path / "shot_v1.blend").read_bytes() == first_scene

    page.locator(".job-row", has_text="shot v2").click()
    expect(main).to_have_text("Back to this version")
    expect(page.locator("job-header")).to_contain_text("In this version:")


@pytest.mark.blender
def test_an_earlier_version_has_few_words_above_its_picture(
    open_tab: OpenTab, phone: BrowserContext, farm: Farm, tmp_path: Path
) -> None:
    save_scenes({(scene := tmp_path / "title.blend"): "scene.render.filepath = '//frames/'"})
    submit = ("submit", scene, "--output", "scene", "--frames", "1-2", "--wait", *NO_VIDEO)
    printed = [
        in_thread(run_command, farm.folder / "anna", *submit, *more).stderr
        for more in ((), ("--only", "2"), ())
    ]
    assert "The others are kept from “title v1”." in printed[1]

    page = open_tab(phone)
    page.goto(f"{farm.url}/jobs")
    with expect_answer(page, "notices=all"):
        page.locator(".job-row", has_text="title v2").click()
    head = page.locator("job-header")
    expect(head.locator(".primary")).to_have_text("Back to this version")
    expect(head).to_contain_text("The folder has title v3")
    expect(head.get_by_role("link", name="title v3")).to_be_visible()
    assert not re.search("kept|replaced", head.inner_text())
    expect(open_menu(page)).to_contain_text("Re-render the kept frames")


@pytest.mark.blender
def test_the_page_marks_a_retouch_and_fetches_a_missing_frame(
    page: Page, farm: Farm, tmp_path: Path
) -> None:
    save_scenes({(scene := tmp_path / "paint.blend"): "scene.render.filepath = '//frames/'"})
    options = ("--output", "scene", "--frames", "1-3", "--wait", *NO_VIDEO)
    done = in_thread(run_command, farm.folder / "anna", "submit", scene, *options, "--json")
    paint(tmp_path / "frames/0002.png", "red")
    (lost := tmp_path / "frames/0003.png").unlink()

    page.goto(f"{farm.url}/jobs/{json.loads(done.stdout)['id']}")
    head, strip = page.locator("job-header"), page.get_by_role("slider", name="Frames")
    expect(head).to_contain_text("Retouched: frame 2.")
    strip.press("Home")
    expect(strip).not_to_have_attribute("aria-valuetext", re.compile("retouched"))
    strip.press("ArrowRight")
    expect(strip).to_have_attribute("aria-valuetext", re.compile("Frame 2.*retouched"))
    assert serious_violations(page) == []

    expect(head).to_contain_text("Missing in the folder: frame 3")
    head.locator(".primary", has_text="Fetch missing results").click()
    expect(head).not_to_contain_text("Missing")
    assert lost.exists()
