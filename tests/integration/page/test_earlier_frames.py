"""What people are told while Blender evaluates the frames on which another one depends."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from tests.integration.farm.studio import NO_VIDEO, save_scenes, studio_in
from tests.integration.page.test_same_everywhere import in_terminal

REMEMBERING = """
import bpy, os, time
def before_frame(scene, *_):
    while not os.path.exists(f"{gates}/{{scene.frame_current}}"):
        time.sleep(0.05)
bpy.app.handlers.render_pre.append(before_frame)
"""


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_page_and_terminal_say_that_earlier_frames_are_evaluated(page, tmp_path, port):
    scene, script = tmp_path / "shot.blend", REMEMBERING.format(gates=tmp_path.as_posix())
    add = f"text = bpy.data.texts.new('frame.py')\ntext.write({script!r})\ntext.use_module = True"
    save_scenes({scene: add})
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        with ThreadPoolExecutor(1) as pool:  # this thread has Playwright's event loop
            pool.submit(farm.run, "submit", scene, "--frames", "2", *NO_VIDEO).result()
        (job,) = farm.get("/jobs")["jobs"]
        url, summary = farm.url, page.locator("job-header")
        page.goto(f"{url}/jobs/{job['id']}")
        expect(summary).to_contain_text("evaluates the earlier frames on which a frame may depend")
        assert "evaluates earlier frames first" in in_terminal(url, "running")

        (tmp_path / "1").touch()
        expect(summary).not_to_contain_text("evaluates")
        assert "evaluates" not in in_terminal(url, "running")
        (tmp_path / "2").touch()
        expect(summary).to_contain_text("done")
        page.goto("about:blank")
