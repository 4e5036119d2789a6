"""The page of a script's job, and the player of a job with the whole shot first."""

from contextlib import closing

import pytest
from playwright.sync_api import expect

from tests.integration.farm.studio import Studio, save_scene
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.farm import eventually, in_thread
from tests.integration.page.test_same_everywhere import in_terminal

pytestmark = pytest.mark.blender

SCENE = """
scene.render.fps = 10
bpy.data.texts.new("sizes.py").write("import sys\\nsize = dict(Chair=1)[sys.argv[-2]]")
"""


def submit(farm, folder, *options) -> str:
    save_scene(folder / "shot.blend", SCENE)
    with closing(Studio(farm.url)) as terminal:
        terminal.data_dir = farm.folder / "anna"
        in_thread(terminal.run, "submit", folder / "shot.blend", *options)
        terminal.jobs.clear()
    return max(one["id"] for one in farm.ask("GET", "/api/v3/jobs")["jobs"])


def test_two_frames_play_as_long_as_the_whole_shot(farm, page, tmp_path):
    job = submit(farm, tmp_path, "--frames", "1-40", "--whole-shot-first", "--paused")
    others = {"tasks": [no for no in range(1, 41) if no % 16], "status": "canceled", "reason": ""}
    farm.ask("POST", f"/api/p2p/v1/jobs/{job}/tasks/setstatus", others)
    farm.ask("POST", f"/api/v3/jobs/{job}/setstatus", {"status": "queued", "reason": ""})
    eventually(lambda: len(farm.ask("GET", f"/api/p2p/v1/jobs/{job}/stills")["stills"]) == 2)
    page.goto(f"{farm.url}/jobs/{job}")
    expect(page.get_by_role("slider", name="Frames")).to_have_attribute("aria-valuemax", "40")
    expect(play := page.get_by_role("button", name="Play")).to_be_enabled()
    page.evaluate("() => { window.time = 0; performance.now = () => time; }")
    play.press("Enter")
    for time_ms, frame in ((50, 16), (3050, 16), (3150, 32), (3950, 32), (4050, 16)):
        page.evaluate(f"time = {time_ms}; new Promise(requestAnimationFrame)")
        page.evaluate("new Promise(requestAnimationFrame)")
        assert page.locator("job-task h2").inner_text() == f"Frame {frame}"


def test_a_script_has_items_and_shows_the_line_of_its_error(farm, page, tmp_path):
    job = submit(farm, tmp_path, "--script", "sizes.py", "--item", "Chair", "--item", "Lamp")
    eventually(lambda: farm.job(job)["status"] == "failed")
    page.goto(f"{farm.url}/jobs/{job}")
    expect(page.locator("job-header")).to_contain_text("1 of 2 items, 1 failed")
    header = page.locator("job-header")
    expect(header).to_contain_text("script has failed. Fix the script")
    expect(header).not_to_contain_text("dict(")
    expect(header.get_by_role("button")).to_have_text(["Render all from the present scene", "⋯"])
    status = in_terminal(farm.url, "status")
    assert "Fix the script" in status
    assert "requeue" not in status
    page.locator(".task-row", has_text="Lamp").click()
    expect(page.locator("job-task")).to_contain_text("sizes.py, line 2 (size = dict(")
    expect(page.locator("job-view")).not_to_contain_text("Frame", use_inner_text=True)
    assert not serious_violations(page)
