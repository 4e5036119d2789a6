"""What people see of failures, and the one click or command that helps. Pretended workers fail."""

from collections.abc import Callable

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p import clock
from flamenco_p2p.common.notices import errors, warnings
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, Worker
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.tabs import follow_link, press_in_menu, resize
from tests.integration.page.test_same_everywhere import in_terminal
from tests.unit.notices import error_of

CARD = "Failed: The graphics card or its driver failed while Blender was rendering. Exit code 1."
IS_CUT = "one => one.scrollHeight > one.clientHeight + 1 || one.scrollWidth > one.clientWidth"
TROUBLE = "It failed 3 times where others succeeded: it broke."


def work(node: NodeInAThread, worker: Worker, fails: Callable[[str], bool]) -> None:
    """Do all tasks; `fails`: which of them fail, by their names."""
    while (task := worker.ask()).status == 200:
        one = task.json()
        (worker.fails if fails(one["name"]) else worker.completes)(one["uuid"])
        node.look(clock.now_ms())


def test_failed_frames_are_named_and_tried_again_with_one_click(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    work(node, anna, lambda name: name == "render-3")
    page.goto(node.url)
    item = page.locator(".attention li")
    expect(item).to_contain_text("7 of 8 frames, 1 failed.")
    expect(item).to_contain_text("Frame 3: it broke.")
    expect(item.get_by_role("button", name="Try again")).to_have_text("Try again: 1 frame")
    assert serious_violations(page) == []
    assert f"To try again what is missing: flamenco-p2p requeue {job[:13]}" in in_terminal(
        node.url, "status"
    )
    item.get_by_role("button", name="Try again").click()
    expect(item).to_have_count(0)
    work(node, anna, lambda _: False)
    follow_link(page, f"/jobs/{job}")
    expect(page.locator("job-header")).to_contain_text("8 frames")


def test_a_failed_job_opens_on_its_failed_frame_and_says_everything_once(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    work(node, farm.worker("anna", "blender", "misc", "ffmpeg"), lambda name: name == "render-3")
    page.goto(f"{node.url}/jobs/{job}")
    expect(page.locator("job-task h2")).to_have_text("Frame 3")
    expect(page.locator(".cause")).to_be_visible()
    text = page.locator("#main").inner_text()
    assert (text.count("it broke"), text.count("Try again")) == (1, 1)
    assert page.locator(".lead").inner_text().count("failed") == 1


@pytest.mark.parametrize("path", ["", "jobs", "jobs/{job}", "jobs/{job}?tab=problems"])
def test_one_click_removes_the_cause_of_a_failure(
    page: Page, node: NodeInAThread, path: str
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    while (task := anna.ask()).status == 200:
        one = task.json()
        if one["name"] == "render-3":
            anna.report(one["uuid"], taskStatus="failed", activity=CARD).says(204)
        else:
            anna.completes(one["uuid"])
        node.look(clock.now_ms())
    page.goto(f"{node.url}/{path.format(job=job)}")
    expect(page.get_by_text("The graphics card or its driver failed").first).to_be_visible()
    assert serious_violations(page) == []
    page.locator("button, .fix").filter(has_text="Render on CPUs").first.click()
    expect(page.get_by_text("Render on CPUs: only what is missing in “Kitchen”.")).to_be_visible()
    assert farm.job(job)["device"]["cpu_allowed"]
    assert farm.statuses(job).count("queued") == 2  # the frame, and the video of all frames


@pytest.mark.parametrize(
    ("reason", "code", "button"),
    [
        (
            "It ran for 2 hours, longer than the limit of 1 hour.",
            errors.TIME_LIMIT,
            "Render with half the samples",
        ),
        (
            "Blender ran out of memory: this machine has too little.",
            errors.OUT_OF_MEMORY,
            "Render with smaller textures",
        ),
        ("This Blender lacks OpenImageDenoise.", errors.NO_DENOISER, "Render without denoising"),
        (
            "Blender cannot read /film/a.blend: it is not there.",
            errors.MISSING_FILE,
            "Look for the file again",
        ),
    ],
)
def test_the_whole_reason_and_its_button_are_where_people_look_first(
    page: Page, node: NodeInAThread, reason: str, code: str, button: str
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    while (task := anna.ask()).status == 200:
        anna.fails(task.json()["uuid"], error_of(reason, code))
        node.look(clock.now_ms())
    assert f"{reason} {button}: flamenco-p2p repair" in in_terminal(node.url, "status")
    page.goto(node.url)
    for path, shown in (("", ".cause"), (f"jobs/{job}", ".cause"), ("jobs", ".table-row .reason")):
        follow_link(page, f"/{path}")
        expect(page.locator(shown)).to_contain_text(reason)
        assert not page.locator(shown).evaluate(IS_CUT)
        expect(page.locator("button, .fix").filter(has_text=button).first).to_be_visible()
        assert "Nothing to render." not in page.locator("#main").inner_text()
    page.locator(".fix").click()
    expect(page.get_by_text(f"{button}: only what is missing")).to_be_visible()
    assert farm.job(job)["status"] == "queued"


@pytest.mark.parametrize("path", ["", "jobs/{job}", "jobs/{job}?tab=problems"])
def test_a_scene_without_a_chosen_camera_gets_one_with_one_click(
    page: Page, node: NodeInAThread, path: str
) -> None:
    farm = Farm(node.url)
    camera = "The scene “Scene” has not chosen its camera, such as “Front”."
    notice = {"code": warnings.CAMERA_TO_CHOOSE, "values": {"scene": "Scene", "camera": "Front"}}
    job = render(farm, "Kitchen", warnings=[camera], notices=[notice])
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    while (task := anna.ask()).status == 200:
        anna.fails(task.json()["uuid"], error_of("The scene has no camera.", errors.NO_CAMERA))
        node.look(clock.now_ms())
    page.goto(f"{node.url}/{path.format(job=job)}")
    page.get_by_role("button", name="Use the camera “Front”").first.click()
    expect(page.get_by_text("Use the camera “Front”: only what is missing")).to_be_visible()
    assert farm.job(job)["overrides"] == {"camera": "Front"}


def test_frames_that_keep_crashing_end_the_estimate_and_show_as_problems(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    for _ in range(3):
        anna.does()
    task = anna.gets()
    page.goto(f"{node.url}/jobs/{job}")
    expect(page.locator("job-header")).to_contain_text("done in a minute")
    for _ in range(2):
        anna.fails(task["uuid"])
        task = anna.gets()
    expect(page.locator("job-header")).to_contain_text("Its last 2 attempts have failed.")
    expect(page.get_by_role("link", name="Log")).to_have_text("Log 1")
    assert "Being tried again after: it broke" in in_terminal(node.url, "jobs", job)
    page.get_by_role("link", name="Farm", exact=True).click()
    expect(page.locator(".tile")).to_contain_text("frames keep failing")
    assert "Its last 2 attempts have failed. To see why:" in in_terminal(node.url, "status")
    expect(page.get_by_text("All jobs finish")).to_have_count(0)
    anna.completes(task["uuid"])
    anna.gets()
    page.locator(".tile").click()
    expect(page.locator("job-header")).to_contain_text("done in a minute")


def test_the_table_drops_a_finish_time_without_an_event_of_its_job(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    for _ in range(3):
        anna.does()
    page.goto(f"{node.url}/jobs")
    expect(page.get_by_text("in a minute")).to_be_visible()
    in_terminal(node.url, "worker", "anna", "delete", "--yes")
    expect(page.get_by_text("in a minute")).to_have_count(0)


def test_the_rest_of_a_job_is_rendered_by_another_blender_with_one_click(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen", blender={"version": "3.4", "newer_allowed": True})
    having = lambda version: [{"version": version, "kind": "installed"}]  # noqa: E731
    anna = farm.worker("anna", "blender", "misc", "ffmpeg", blenders=having("3.4.1"))
    anna.does()
    anna.call("POST", "/worker/sign-off").says(204)
    bert = farm.worker("bert", "blender", "misc", "ffmpeg", blenders=having("5.0.1"))
    page.goto(node.url)
    item = page.locator(".attention li")
    expect(item).to_contain_text("No available machine has the Blender from which its other")
    item.get_by_role("button", name="Render the rest with another Blender").click()
    expect(page.get_by_text("another Blender: only what is missing")).to_be_visible()
    work(node, bert, lambda _: False)
    assert farm.job(job)["status"] == "completed"
    expect(item).to_have_count(0)
    follow_link(page, f"/jobs/{job}")
    expect(page.locator("job-header")).to_contain_text("this file of Blender 3.4, as ")


def test_the_buttons_of_a_failed_job_stay_in_one_row_on_a_phone(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    failed = render(farm, "Kitchen")
    work(node, farm.worker("anna", "blender", "misc", "ffmpeg"), lambda name: name == "render-3")
    waiting = render(farm, "Hall")
    resize(page, 390, 844)
    for job in (failed, waiting):
        page.goto(f"{node.url}/jobs/{job}")
        buttons = page.locator("job-header button")
        expect(buttons).to_have_count(2)
        for box in (one.bounding_box() for one in buttons.all()):
            assert box["y"] + box["height"] < 100  # beside its name
            assert box["x"] + box["width"] <= 390
    in_terminal(node.url, "requeue", failed)
    assert "Requeued: asked for in a terminal" in in_terminal(node.url, "jobs", failed)


def test_a_failure_leaves_needs_attention_with_one_click_or_a_later_job(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    for name in ("Kitchen, morning", "Kitchen, evening"):
        render(farm, name)
        work(node, anna, lambda name: name == "render-3")
    page.goto(node.url)
    items = page.locator(".attention li")
    expect(items).to_have_count(2)
    items.filter(has_text="morning").get_by_role("button", name="Dismiss").click()
    expect(items).to_have_count(1)
    expect(items).to_contain_text("Kitchen, evening")
    render(farm, "Kitchen, corrected")
    work(node, anna, lambda _: False)
    expect(items).to_have_count(0)


def test_a_machine_that_fails_what_others_complete_is_used_again_with_one_click(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    render(farm, "Kitchen")
    anna, bert = (farm.worker(name, "blender", "misc", "ffmpeg") for name in ("anna", "bert"))
    for _ in range(3):
        bert.fails(bert.gets()["uuid"])
    work(node, anna, lambda _: False)
    node.look(clock.now_ms() + 6_000)
    page.goto(node.url)
    item = page.locator(".attention li")
    expect(item).to_contain_text(TROUBLE)
    assert serious_violations(page) == []
    for command in ("status", "workers"):
        assert (
            f"bert: {TROUBLE} To end its probation: flamenco-p2p worker bert wake"
            in in_terminal(node.url, command)
        )
    assert "1 ready, 1 failing" in in_terminal(node.url, "status")
    follow_link(page, f"/machines/{bert.id}")
    expect(page.locator("machine-view .lead")).to_contain_text("failing")
    assert serious_violations(page) == []
    page.get_by_role("button", name="End probation").click()
    expect(page.get_by_text(TROUBLE)).to_have_count(0)
    assert "trouble" not in bert.shown()


def render(farm: Farm, name: str, chunk_size: int = 1, scene: str = "", **more: object) -> str:
    """Submit a job with eight frames; return its id."""
    settings = {
        "frames": "1-8", "chunk_size": chunk_size, "blendfile": "/film/a.blend", "fps": 24,
        "format": "PNG", "image_file_extension": ".png", "render_output_path": "/film/######",
    } | ({"scene": scene} if scene else {})  # fmt: skip
    return str(
        farm.submit(name=name, type="simple-blender-render", settings=settings, **more)["id"]
    )


def test_one_failed_frame_is_repaired_while_its_job_goes_on(node: NodeInAThread) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    anna, bert = (farm.worker(name, "blender", "misc", "ffmpeg") for name in ("anna", "bert"))
    bert.ask().says(200)  # it keeps the job running
    farm.ask("PATCH", "/api/p2p/v1/settings", {"task_fail_after_softfail_count": 1}).says(204)
    while "failed" not in farm.statuses(job):
        one = anna.ask().json()
        if one["name"] == "render-3":
            anna.report(one["uuid"], taskStatus="failed", activity=CARD).says(204)
        else:
            anna.completes(one["uuid"])
    assert farm.job(job)["status"] == "active"
    assert "Render on CPUs: flamenco-p2p repair" in in_terminal(node.url, "errors", job)
    assert "Render on CPUs" in in_terminal(node.url, "repair", job)


def test_a_job_that_lacks_a_file_stops_and_offers_to_copy_it(
    page: Page, node: NodeInAThread, intercept
) -> None:
    farm, asked = Farm(node.url), []
    job = render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    anna.does()
    values = {"path": "/film/wind_2.csv", "files": "/film/wind_*.csv"}
    error = {"code": "not-copied", "values": values}
    anna.report(anna.gets()["uuid"], taskStatus="failed", activity="Failed", error=error).says(204)
    assert farm.job(job)["status"] == "failed"

    def submit_again(request):
        asked.append(request.url.partition("?")[2])
        request.answer({"job_ids": []})

    intercept(page, "*/render-again*", submit_again)
    page.goto(f"{node.url}/jobs/{job}")
    expect(page.get_by_text("copies “/film/wind_*.csv” from the machine").first).to_be_visible()
    page.get_by_role("button", name="Copy and go on").click()
    expect(page.get_by_text("Copy and go on: only what is missing")).to_be_visible()
    assert asked == ["copy_files=true"]


def test_the_message_of_a_failure_goes_when_the_job_is_tried_again(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    page.goto(f"{node.url}/jobs/{job}")
    press_in_menu(page, "Notify me")
    work(node, farm.worker("anna", "blender", "misc", "ffmpeg"), lambda name: name == "render-3")
    expect(page.get_by_text("Kitchen has failed")).to_be_visible()
    in_terminal(node.url, "requeue", job)
    expect(page.get_by_text("Kitchen has failed")).to_have_count(0)
