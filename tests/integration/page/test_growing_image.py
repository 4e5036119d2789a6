"""The page shows an image while a real Blender adds its ranges."""

from concurrent.futures import ThreadPoolExecutor

import pytest
from playwright.sync_api import expect

from tests.integration.farm.studio import before_each_frame, save_scene, studio_in
from tests.integration.farm.terminal import ORRERY
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.farm import eventually
from tests.integration.page.tabs import open_details

FORMAT_DURATION = """async (seconds) => {
  const { href } = document.querySelector('link[href$="/lib/format.js"]');
  return (await import(href)).formatDuration(seconds);
}"""


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_an_image_is_shown_while_it_grows_and_its_time_is_that_of_all_parts(page, tmp_path, port):
    scene, ticket = tmp_path / "orrery.blend", tmp_path / "ticket"
    one_range_for_each_ticket = before_each_frame(
        f"while not os.path.exists({str(ticket)!r}): time.sleep(0.05)\nos.remove({str(ticket)!r})"
    )
    opened = f"bpy.ops.wm.open_mainfile(filepath={str(ORRERY)!r})"
    save_scene(scene, f"{opened}\n{one_range_for_each_ticket}")
    ticket.touch()
    with studio_in(tmp_path / "node", port=port, worker=True) as farm:
        overrides = ("--override", "samples=64", "--override", "size=20%")
        with ThreadPoolExecutor(1) as pool:  # this thread has Playwright's event loop
            options = ("--still", *overrides, "--output", tmp_path)
            pool.submit(farm.run, "submit", scene, *options).result()
        (job,) = farm.get("/jobs")["jobs"]
        page.goto(f"{farm.url}/jobs/{job['id']}")
        picture = page.locator("frame-view img")
        expect(picture).to_be_visible()
        sketch = picture.get_attribute("src")
        ticket.touch()
        expect(picture).not_to_have_attribute("src", sketch)
        expect(page.locator("job-header")).to_contain_text("of 66 parts")
        expect(page.locator("job-task")).to_contain_text("It is rendered in parts")
        assert serious_violations(page) == []

        path = f"/jobs/{job['id']}"
        eventually(lambda: ticket.touch() or farm.get(path)["status"] == "completed", 120)
        cells = page.request.get(f"{farm.url}/api/p2p/v1{path}/cells").json()["cells"]
        *slices, last = (cell[7] for cell in cells)
        assert sum(slices) > last
        shown = page.evaluate(FORMAT_DURATION, sum(slices) + last)
        expect(page.locator("job-task")).to_contain_text(f"in {shown}, summed over its steps")
        open_details(page, "Times")
        expect(page.locator("job-times")).to_contain_text(f"take {shown}, summed over their")
        expect(page.locator("job-times .legend")).to_contain_text("for its parts of 1 frame")
        page.goto("about:blank")
