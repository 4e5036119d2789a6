"""Frames are judged with a link to a locked farm, on a node that has neither them nor Blender."""

import asyncio
import io
import json
import re
import urllib.error
import urllib.request
from contextlib import suppress
from http.client import HTTPException
from types import SimpleNamespace

import pytest
from PIL import Image, ImageChops
from playwright.sync_api import expect

from flamenco_p2p.api.files import pictures
from flamenco_p2p.worker.blender.pictures import Conversion, convert
from flamenco_p2p.worker.programs import Programs, find_blenders
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.locked.farms import ELSEWHERE
from tests.integration.farm.studio import Studio, save_scene
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.farm import JOB_TYPES, eventually, in_thread
from tests.integration.page.tabs import follow_link
from tests.integration.page.test_access import REFUSED

pytestmark = pytest.mark.blender

SIZE = (1001, 41)  # wider than a preview
SCENE = f"""
scene.render.resolution_x, scene.render.resolution_y = {SIZE}
scene.render.resolution_percentage, scene.render.fps, scene.render.dither_intensity = 100, 10, 0
scene.view_settings.view_transform, scene.view_settings.exposure = 'Standard', 1
scene.view_layers[0].use_pass_z = True
scene.view_layers.new('Empty').use_solid = False
scene.view_settings.use_curve_mapping = True
scene.view_settings.curve_mapping.curves[2].points.new(0.1, 0.6)
scene.view_settings.curve_mapping.update()
"""


@pytest.fixture(scope="module")
def shots(farm, tmp_path_factory):
    folder = tmp_path_factory.mktemp("shots")
    save_scene(folder / "shot.blend", SCENE)
    terminal = Studio(farm.url)
    terminal.data_dir = farm.folder / "anna"
    options = {
        "passes": ("--frames", "1", "--set", "format=OPEN_EXR_MULTILAYER", "--set", "fps=0"),
        "dark": ("--frames", "1", "--override", "view_settings.exposure=-1", "--set", "fps=0"),
        "still": ("--still", "--frames", "7", "--set", "in_one_piece=true"),
        "rest": ("--frames", "20", "--set", "skipped_frames=21"),
        "film": ("--frames", "1,2,10"),
        "logo": ("--frames", "1", "--override", "render.film_transparent=true", "--set", "fps=0"),
    }
    for name, more in options.items():
        named = ("--name", name, "--output", folder / name)
        in_thread(terminal.run, "submit", folder / "shot.blend", *named, *more)
    terminal.jobs.clear()
    terminal.close()
    shared = {"blendfile": str(folder / "shot.blend"), "folder": str(folder / "shared")}
    farm.submit("shared", "1-2", pretty=True, **shared)
    jobs = {one["name"]: one["id"] for one in farm.ask("GET", "/api/v3/jobs")["jobs"]}
    eventually(lambda: all(farm.job(job)["status"] == "completed" for job in jobs.values()))

    def file(job, name="*1.png"):
        eventually(lambda: any((folder / job).rglob(name)))
        return next((folder / job).rglob(name))

    joining = {"solo": False, "discovery": False, "join": (farm.url,), "farm": "Lantern Studio"}
    joining["job_types"] = str(JOB_TYPES)  # under load, it may become the manager
    with pytest.MonkeyPatch.context() as patch, NodeInAThread(folder / "nas", **joining) as nas:
        patch.setattr(pictures, "find_blenders", lambda: asyncio.sleep(0, Programs()))
        eventually(lambda: nas.farm.manager.live_state.workers)
        in_thread(terminal.run, "lock", "--yes")
        link = farm.ask("POST", "/api/p2p/v1/access/links", {"name": "Maria", "role": "look"})
        url = f"{nas.url}/as/{link['url'].rpartition('/')[2]}"

        def needs_the_link():
            with suppress(OSError, HTTPException):  # locking closes the open connections
                return [get(f"{one}/api/v3/jobs")[0] for one in (nas.url, url)] == [401, 200]

        eventually(needs_the_link)
        yield SimpleNamespace(url=url, jobs=jobs, file=file)


def get(url):
    try:
        answer = urllib.request.urlopen(urllib.request.Request(url, headers=ELSEWHERE))  # noqa: S310
    except urllib.error.HTTPError as error:
        answer = error
    with answer:
        return answer.status, answer.read()


@pytest.fixture
def page(shots, open_tab, desk):
    page = open_tab(desk, REFUSED, headers=ELSEWHERE)
    page.goto(shots.url)
    yield page
    desk.clear_cookies()


def open_frame(page, job, frame=1):
    follow_link(page, f"/jobs/{job}?frame={frame}")
    page.locator("frame-view img").first.click()
    return page.get_by_role("dialog", name="Frame in full size")


def on_screen(page, margin=20):
    """Return the part of a screenshot that is not the viewer's background."""
    page.evaluate("new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))")
    expect(page.locator(".full-frame")).to_have_attribute("aria-busy", "false")
    box = {"x": margin, "y": 80, "width": page.viewport_size["width"] - 2 * margin, "height": 480}
    screen = rgb(io.BytesIO(page.screenshot(clip=box)))
    background = Image.new("RGB", screen.size, screen.getpixel((0, 0)))
    return screen.crop(ImageChops.difference(screen, background).getbbox())


def rgb(file):
    with Image.open(file) as image:
        return image.convert("RGB")


def difference(one, other):
    assert one.size == other.size
    return max(most for _, most in ImageChops.difference(one, other).getextrema())


def test_transparent_parts_are_black_or_checkered(shots, page):
    viewer = open_frame(page, shots.jobs["logo"])
    with Image.open(shots.file("logo")) as png:
        clear = png.getchannel("A").point(lambda alpha: 255 * (alpha == 0))

    def greys():
        return {grey for grey, n in enumerate(on_screen(page).convert("L").histogram(clear)) if n}

    assert greys() == {0}
    viewer.get_by_label("Show transparency").check()
    assert greys() == {0x66, 0x99}


@pytest.mark.parametrize(("job", "density"), [("film", 1), ("shared", 1.5)])
def test_the_full_size_has_the_pixels_of_the_png(shots, browser, job, density):
    with browser.new_context(device_scale_factor=density) as screen:
        page = screen.new_page()
        page.goto(shots.url)
        viewer = open_frame(page, shots.jobs[job])
        png = rgb(shots.file(job))
        assert len(png.getcolors(100_000)) > 10
        assert difference(on_screen(page), png) == 0
        page.mouse.move(100, 300)
        page.mouse.wheel(0, -1)
        viewer.press("+")
        expect(viewer).to_contain_text("200 %")
        page.mouse.down()
        page.mouse.move(1200, 300)
        zoomed = on_screen(page, margin=0)
        doubled = png.resize((2 * png.width, 2 * png.height), Image.Resampling.NEAREST)
        assert difference(zoomed, doubled.crop((0, 0, *zoomed.size))) == 0


def test_compare_takes_the_newest_job_that_has_the_frame(shots, page):
    viewer = open_frame(page, shots.jobs["film"])
    viewer.get_by_role("button", name="Compare").press("Enter")
    expect(viewer.get_by_label("Compare with")).to_have_value(shots.jobs["dark"])
    assert serious_violations(page) == []
    for key, job in (("End", "dark"), ("Home", "film")):
        viewer.get_by_label("Border between the jobs").press(key)
        assert difference(on_screen(page), rgb(shots.file(job))) == 0
    viewer.press("ArrowRight")
    expect(viewer).to_contain_text("No other job of this file has a picture of frame 2.")
    viewer.press("Escape")
    expect(viewer).to_have_count(0)


def test_an_exr_has_the_scenes_colours_and_a_choice_of_exposure_and_pass(shots, page):
    viewer = open_frame(page, shots.jobs["passes"])
    assert difference(on_screen(page), rgb(shots.file("film"))) <= 1
    viewer.get_by_label("Exposure").fill("-2")
    assert difference(on_screen(page), rgb(shots.file("dark"))) <= 1
    viewer.get_by_label("Pass", exact=True).select_option("ViewLayer.Depth")
    expect(viewer).to_contain_text(re.compile(r"EXR · [\d.]+ \(dark\) to [\d.]+ \(bright\)"))


def test_an_override_colours_the_exrs_that_are_rendered_after_it(shots, farm):
    job = shots.jobs["passes"]
    before = first_picture(farm, job)
    overrides = {"overrides": {"view_settings.exposure": -1}}
    farm.ask("PUT", f"/api/p2p/v1/jobs/{job}/overrides", overrides)
    assert first_picture(farm, job) == before
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/frames", {"frames": "1"})
    eventually(lambda: farm.job(job)["status"] == "completed")
    with urllib.request.urlopen(farm.url + first_picture(farm, job)["url"]) as png:  # noqa: S310
        assert difference(rgb(png), rgb(shots.file("dark"))) <= 1


def first_picture(farm, job):
    task = farm.ask("GET", f"/api/v3/jobs/{job}/tasks")["tasks"][-1]
    return farm.ask("GET", f"/api/p2p/v1/tasks/{task['id']}/pictures?frame=1")["pictures"][0]


def test_a_shared_file_that_the_next_job_replaces_at_once_is_marked(shots, farm):
    settings = farm.job(shots.jobs["shared"])["settings"]
    later = farm.submit(
        "later", "1", pretty=True, **{n: settings[n] for n in ("blendfile", "folder")}
    )
    eventually(lambda: farm.job(later)["status"] == "completed")
    assert first_picture(farm, shots.jobs["shared"])["changed"]
    assert not first_picture(farm, later)["changed"]


def test_back_closes_the_full_size_and_an_early_wheel_does_nothing(shots, page, intercept):
    intercept(page, "*/pictures*", lambda _: None)
    viewer = open_frame(page, shots.jobs["film"])
    viewer.hover(position={"x": 100, "y": 100})
    page.mouse.wheel(0, -300)
    viewer.press("ArrowRight")
    expect(viewer).to_contain_text("Frame 2")
    expect(viewer).to_contain_text("100 %")
    page.go_back()
    expect(viewer).to_have_count(0)
    expect(page).to_have_url(re.compile(rf"{shots.jobs['film']}\?frame=2"))


def test_the_oldest_blender_converts_an_exr_too(shots, farm):
    view = json.loads(farm.job(shots.jobs["passes"])["settings"]["view_settings"])
    blender = min(in_thread(asyncio.run, find_blenders()).blenders, key=lambda one: one.version)
    wanted = Conversion(shots.file("passes", "*.exr"), "1.exr", "", 0, view | {"look": "Unknown"})
    png, answer = in_thread(asyncio.run, convert(blender, wanted))
    assert "ViewLayer.Depth" in json.loads(answer)["passes"]
    assert json.loads(answer)["note"].endswith("Not taken from the scene: look.")
    assert Image.open(io.BytesIO(png)).mode == "RGB"  # alpha would hide fire
    assert difference(rgb(io.BytesIO(png)), rgb(shots.file("film"))) <= 1


def test_a_preview_is_not_passed_off_as_a_missing_file(shots, page):
    shots.file("shared", "*2.png").unlink()
    viewer = open_frame(page, shots.jobs["shared"], 2)
    expect(viewer).to_contain_text("This is only the preview. The file was not found")


def test_only_a_tasks_own_pictures_are_served(shots, farm):
    (task,) = farm.ask("GET", f"/api/v3/jobs/{shots.jobs['shared']}/tasks")["tasks"]
    for name in ("000001.txt", "000003.png"):
        shots.file("shared").with_name(name).touch()
    statuses = {
        "000001.png?frame=1": 200,
        "000001.png?frame=one": 400,
        "000001.png?frame=1&exposure=nan": 400,
        "000001.txt?frame=1": 404,
        "000003.png?frame=3": 404,
        "..%2Fshot.blend?frame=1": 404,
    }
    url = f"{shots.url}/api/p2p/v1/tasks/{task['id']}/pictures"
    assert {end: get(f"{url}/{end}")[0] for end in statuses} == statuses


def test_the_video_of_missing_frames_is_said_to_have_the_others(shots, page):
    follow_link(page, f"/jobs/{shots.jobs['rest']}?frame=20")
    page.get_by_role("button", name="Preview video").click()
    expect(page.locator("job-video")).to_contain_text("frames that existed before this job")
    eventually(lambda: page.locator("video").evaluate("(video) => video.played.length"))


def test_the_video_plays_and_the_player_holds_frames_over_gaps(shots, page):
    follow_link(page, f"/jobs/{shots.jobs['film']}?frame=1")
    page.get_by_role("button", name="Preview video").click()
    eventually(lambda: page.locator("video").evaluate("(video) => video.played.length"))
    expect(page.locator("job-task h2")).to_contain_text("video")
    expect(page.locator("job-video")).to_contain_text("shorter than Play")
    page.evaluate("() => { window.time = 0; performance.now = () => time; }")
    page.get_by_role("button", name="Play").press("Enter")
    for time_ms, frame in ((50, 1), (850, 2), (950, 10), (1050, 1), (1150, 2)):
        page.evaluate(f"time = {time_ms}; new Promise(requestAnimationFrame)")
        page.evaluate("new Promise(requestAnimationFrame)")
        assert page.locator("job-task h2").inner_text() == f"Frame {frame}"


def test_a_video_that_the_farm_cannot_deliver_gives_the_reason(shots, page, intercept):
    unseen = {"name": "film.mp4", "url": "/api/pictures/film.mp4"}  # the tab keeps what it played
    intercept(page, "*/pictures", lambda one: one.answer({"pictures": [unseen]}))
    intercept(page, "*/pictures/*", lambda one: one.answer({"message": "Anna is off."}, 503))
    follow_link(page, f"/jobs/{shots.jobs['film']}?frame=2")
    video = page.get_by_role("button", name="Preview video")
    video.press("Enter")
    expect(page.locator("job-video")).to_have_text("Anna is off.")
    video.click()  # a second key stroke so soon would count as the same one
    expect(page.locator("job-task h2")).to_have_text("Frame 2")


@pytest.fixture
def new_screen(browser):
    """A browser that has seen nothing: a tab keeps a video that it has played, past its cache."""
    with browser.new_context() as screen:
        yield screen


def test_the_frame_and_the_video_appear_when_their_machine_is_back(
    shots, new_screen, open_tab, intercept
):
    page = open_tab(new_screen, REFUSED, headers=ELSEWHERE)
    page.goto(shots.url)
    away = {"message": "Anna is off."}
    intercept(page, "*/pictures/*", lambda one: one.answer(away, 503) if away else one.pass_on())
    viewer = open_frame(page, shots.jobs["rest"], 20)
    expect(viewer).to_contain_text("Anna is off.")
    away.clear()
    expect(viewer.get_by_role("status")).to_be_hidden()
    viewer.get_by_role("button", name="Close").click()
    away["message"] = "Anna is off."
    page.get_by_role("button", name="Preview video").click()
    expect(page.locator("job-video")).to_have_text("Anna is off.")
    away.clear()
    eventually(lambda: page.locator("video").evaluate("(video) => video.played.length"))


def test_pictures_that_are_not_known_yet_are_loading(shots, page, intercept):
    intercept(page, "*/stills", lambda _: None)
    page.goto(f"{page.url}jobs/{shots.jobs['film']}")
    expect(page.locator(".sheet .frame")).to_have_count(3)
    expect(page.locator("frame-view figure")).to_have_text("Loading…")
