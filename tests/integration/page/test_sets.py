"""A set of jobs is one tile, one row and a contact sheet. The workers are pretended."""

import itertools
import re
import uuid

from playwright.sync_api import Page, expect

from flamenco_p2p.manager import state_sync
from tests.integration.farm.api.files.test_thumbnails import frames, hands_in, still
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, Worker
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.tabs import (
    follow_link,
    open_menu,
    press_in_menu,
    resize,
    skip_farm_time,
    unfold_filters,
)

MARKUP = "<img src=/x>"


def submit_set(
    farm: Farm, name: str, whole: str = "", size: int = 0, **axes
) -> tuple[str, list[str]]:
    """Submit all combinations; return the id of the set, and those of its jobs."""
    labels = [dict(zip(axes, one, strict=True)) for one in itertools.product(*axes.values())]
    whole = whole or str(uuid.uuid4())
    shared = {"id": whole, "name": name, "size": size or len(labels)}
    return whole, [
        farm.made_to_measure(
            *frames(1),
            name=" · ".join((name, *one.values())),
            submitter="ana@desk",
            set=shared | {"labels": one},
        )
        for one in labels
    ]


def renders(worker: Worker) -> None:
    task = worker.gets()["uuid"]
    hands_in(worker, task, "0001", still())
    worker.completes(task)


def test_a_set_is_one_tile_and_a_live_sheet_that_is_controlled_as_a_whole(
    page: Page, node: NodeInAThread
):
    farm = Farm(node.url)
    _, jobs = submit_set(farm, "chair", camera=["Front", "Side"], variant=["red", "blue", MARKUP])
    renders(worker := farm.worker("anna", "blender"))
    page.goto(node.url)
    expect(page.locator(".tile")).to_contain_text("1 of 6 jobs")
    page.locator(".tile").click()
    view, cells = page.locator("set-view"), page.locator("set-view .cell")
    expect(page.locator(".job-row strong")).to_have_text(["chair"])
    expect(view.locator("strong.head")).to_have_text(["red", "blue", MARKUP])
    expect(view.locator(".row-head")).to_have_text(["Front", "Side"])
    renders(worker)
    expect(cells.locator("img")).to_have_count(2)
    assert serious_violations(page) == []
    cells.first.focus()
    for key in ("ArrowRight", "ArrowDown", "Enter"):
        page.keyboard.press(key)
    expect(page.locator("job-view h1")).to_have_text("chair · Side · blue")
    page.get_by_role("link", name="Set “chair”").press("Enter")
    open_menu(page).get_by_label("Priority").select_option("70")
    expect(page.get_by_text("6 jobs now have priority 70.")).to_be_visible()
    for button, state in (("Pause", "paused"), ("Resume", "waiting"), ("Cancel", "canceled")):
        where = open_menu(page) if button == "Cancel" else view
        where.get_by_role("button", name=button).press("Enter", delay=450)  # no double stroke
        expect(view.locator(f".cell[data-state={state}]")).to_have_count(4)
    assert [farm.job(job)["status"] for job in jobs] == ["completed"] * 2 + ["canceled"] * 4
    expect(view.get_by_role("button", name="Requeue")).to_be_enabled()
    expect(view.locator("button:disabled:visible")).to_have_count(0)
    resize(page, 360, 740)
    expect(cells.first.get_by_text("red")).to_be_visible()
    assert view.evaluate("view => view.scrollWidth <= view.clientWidth")


def test_a_set_names_its_jobs_whose_frames_have_remarks(page: Page, node: NodeInAThread):
    whole, _ = submit_set(farm := Farm(node.url), "chair", variant=["oak", "ash"])
    anna = farm.worker("anna", "blender")
    remark = {"values": {"text": "A script failed."}}
    anna.report(anna.gets()["uuid"], taskStatus="completed", notices=[remark]).says(204)
    renders(anna)
    page.goto(f"{node.url}/jobs/{whole}")
    expect(page.locator("set-view .warns")).to_have_text(
        "Something was noticed while rendering: oak."
    )


def test_a_set_names_its_jobs_that_have_warnings(page: Page, node: NodeInAThread):
    farm, whole = Farm(node.url), {"id": str(uuid.uuid4()), "name": "chair", "size": 2}
    for variant, warnings in (("oak", ["“oak.png” is missing."]), ("ash", [])):
        member = whole | {"labels": {"variant": variant}}
        farm.made_to_measure(*frames(1), name=f"chair · {variant}", set=member, warnings=warnings)
    page.goto(f"{node.url}/jobs/{whole['id']}")
    remark = page.locator("set-view .warns")
    expect(remark).to_have_text("Submitted with warnings: oak.")
    remark.get_by_role("link").click()
    expect(page.locator("job-problems")).to_contain_text("“oak.png” is missing.")
    page.goto(f"{node.url}/jobs")
    expect(page.locator(".reason")).to_have_text("oak: Submitted with 1 warning")


def test_old_sets_with_one_or_three_axes_are_shown_deleted_and_restored(
    open_tab, desk, node, monkeypatch
):
    monkeypatch.setattr(state_sync, "MAX_JOBS", 1)
    farm, page = Farm(node.url), open_tab(desk, allowed="Failed to load resource")
    cube, jobs = submit_set(farm, "cube", scene=["Day", "Night"], camera="AB", variant="xy")
    shots, others = submit_set(farm, "shots", file=["010", "020", "030"])
    for job in jobs + others:
        farm.set_job(job, "canceled").says(204)
    page.goto(f"{node.url}/jobs/{cube}")
    expect(page.locator("set-view h2")).to_have_text(["Day", "Night"])
    expect(page.locator(".contact-sheet[data-grid] .cell")).to_have_count(8)
    follow_link(page, f"/jobs/{shots}")
    expect(page.locator(".cell strong")).to_have_text(["010", "020", "030"])
    press_in_menu(page, "Delete")
    expect(page.get_by_text("This set was deleted.")).to_be_visible()
    assert farm.get(f"/jobs?set={shots}")["jobs"] == []
    page.get_by_role("button", name="Restore").press("Enter")
    expect(page.locator("set-view .cell")).to_have_count(3)
    unfold_filters(page)
    page.get_by_label("Find jobs").fill("020")
    expect(page.locator(".job-row strong")).to_have_text(["shots · 020"])


def test_the_browser_notifies_once_when_the_whole_set_has_ended(open_tab, desk, node):
    mine = """localStorage.setItem('me', '{"name": "ana", "mine": true}')"""
    farm, page = Farm(node.url), open_tab(desk, script=mine)
    worker, messages = farm.worker("anna", "blender"), page.locator("toast-stack a")
    whole, _ = submit_set(farm, "chair", size=4, variant=["red"])
    page.goto(node.url)
    expect(page.locator(".tile")).to_contain_text("0 of 4 jobs")
    renders(worker)
    expect(page.locator(".tile")).to_have_attribute("data-state", "partly done")
    for job in submit_set(farm, "chair", whole, 4, variant=["blue", "grey"])[1]:
        farm.set_job(job, "failed").says(204)
    expect(page.locator(".attention li")).to_contain_text("1 of 4 jobs, 2 failed")
    expect(messages).to_have_count(0)
    skip_farm_time(page, 601)  # the fourth job never comes
    page.evaluate(
        """import(document.querySelector('[href*=topics]').href).then(m => m.publish('jobs'))"""
    )
    expect(messages).to_have_text(["chair has ended: 1 of 4 jobs, 2 failed."])
    page.get_by_role("button", name=re.compile("Try again")).click()
    expect(page.get_by_text("2 jobs requeued.")).to_be_visible()
    submit_set(farm, "chair", whole, 4, variant=["late"])
    for _ in range(3):
        renders(worker)
    expect(messages.last).to_have_text("chair is done: 4 jobs.")


def test_the_buttons_of_a_set_also_take_jobs_that_arrive_later(page: Page, node: NodeInAThread):
    farm = Farm(node.url)
    whole, _ = submit_set(farm, "chair", size=3, variant=["red"])
    renders(farm.worker("anna", "blender"))
    page.goto(f"{node.url}/jobs/{whole}")
    press_in_menu(page, "Pause")
    expect(page.get_by_text("“chair” will pause")).to_be_visible()
    _, (late,) = submit_set(farm, "chair", whole, 3, variant=["blue"])
    assert farm.job(late)["status"] == "paused"
    follow_link(page, "/")
    page.locator(".why").get_by_role("button", name="Resume").click()
    expect(page.get_by_text("“chair” has resumed.")).to_be_visible()
    assert farm.job(late)["status"] == "queued"


def test_a_set_renders_between_its_jobs_and_waits_if_no_machine_goes_on(
    page: Page, node: NodeInAThread
):
    farm = Farm(node.url)
    whole, _ = submit_set(farm, "chair", variant=["red", "blue"])
    page.goto(f"{node.url}/jobs/{whole}")
    expect(page.locator(".lead")).to_contain_text("waiting 0 of 2 jobs")
    renders(farm.worker("anna", "blender"))
    view = farm.ask("GET", f"/api/p2p/v1/sets/{whole}/view").json()
    assert (view["state"], view["done"]) == ("rendering", 1)
    expect(page.locator(".lead")).to_contain_text("waiting 1 of 2 jobs")


def test_the_last_finished_job_may_be_in_a_set_that_has_failed(page: Page, node: NodeInAThread):
    farm = Farm(node.url)
    _, (_, other) = submit_set(farm, "chair", variant=["red", "blue"])
    farm.ask("POST", f"/api/v3/jobs/{other}/setstatus", {"status": "failed", "reason": "test"})
    renders(farm.worker("anna", "blender"))
    page.goto(node.url)
    expect(page.locator(".headline")).to_contain_text("Last finished: chair · red")
    page.goto(f"{node.url}/jobs?show=fails")
    expect(page.locator(".kinds a:visible")).to_have_text(
        ["All 1", "Failed 1", "Done 1", "Deleted"]
    )
    expect(page.locator("list-box strong")).to_have_text(["chair · blue"])


def test_a_frame_with_several_cameras_is_done_when_all_of_them_are(page: Page, node: NodeInAThread):
    farm = Farm(node.url)
    job = farm.made_to_measure(*(frames(1)[0] | {"name": f"render-1-camera-{n}"} for n in (1, 2)))
    slow, quick = farm.worker("anna", "blender"), farm.worker("bert", "blender")
    first = slow.gets()["uuid"]
    renders(quick)
    page.goto(f"{node.url}/jobs/{job}?tab=frames")
    frame = page.locator("button.frame")
    expect(frame).to_have_attribute("data-status", "active")
    slow.completes(first)
    expect(frame).to_have_attribute("data-status", "completed")
