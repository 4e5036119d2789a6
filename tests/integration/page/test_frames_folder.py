"""Where the frames of a job are: the page shows the folder, copies its path and opens it."""

import asyncio
from pathlib import Path

import pytest
from playwright.sync_api import BrowserContext, Page, expect

from blender_addon.core.find_node import Node
from blender_addon.core.watch import Watch
from flamenco_p2p.api.files import transfer_status
from flamenco_p2p.farm.ids import format_id, parse_id
from flamenco_p2p.transfers import delivery
from tests.integration.farm.api.files.test_outputs import P2P, PICTURE, give, named
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.farm import eventually, in_thread
from tests.integration.page.tabs import press_in_menu
from tests.integration.page.test_failures import render, work
from tests.integration.page.test_same_everywhere import in_terminal


def test_a_job_shows_the_folder_of_its_frames_and_opens_it(
    page: Page, desk: BrowserContext, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened: list[Path] = []
    monkeypatch.setattr(transfer_status, "open_folder", opened.append)
    desk.grant_permissions(["clipboard-read", "clipboard-write"])
    job = render(Farm(node.url), "Kitchen")
    page.goto(f"{node.url}/jobs/{job}")
    place = page.locator(".folder")
    expect(place).to_contain_text("/film")
    assert serious_violations(page) == []
    press_in_menu(page, "Copy path")
    expect(page.get_by_text("Path copied.")).to_be_visible()
    assert page.evaluate("navigator.clipboard.readText()") == "/film"
    press_in_menu(page, "Open folder")
    expect(page.get_by_text("Folder opened.")).to_be_visible()
    assert opened == [Path("/film")]


def test_a_finished_job_offers_its_folder_at_once(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    opened: list[Path] = []
    monkeypatch.setattr(transfer_status, "open_folder", opened.append)
    farm = Farm(node.url)
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    job = render(farm, "Kitchen")
    page.goto(f"{node.url}/jobs/{job}")
    press_in_menu(page, "Notify me")
    work(node, anna, lambda _: False)
    done = page.get_by_role("status").filter(has_text="Kitchen is done.")
    done.get_by_role("button", name="Open folder").click()
    expect(page.get_by_text("Folder opened.")).to_be_visible()
    page.goto(f"{node.url}/jobs")
    page.get_by_role("listbox").get_by_role("option").click(button="right")
    page.locator(".menu").get_by_role("button", name="Open folder").click()
    expect(page.get_by_text("Folder opened.")).to_be_visible()
    assert opened == [Path("/film")] * 2


def deliver_frame(node: NodeInAThread, folder: Path, *, is_here: bool = True, by=None) -> str:
    """Complete a job with a frame for this folder; return its id.

    `by`: the node that renders it, if another one. `is_here`: that node has the frame's file.
    """
    by = by or node
    farm, here = Farm(node.url), format_id(node.farm.node_id)
    give(farm, b"a list of files")
    if is_here:
        give(Farm(by.url), PICTURE)
    home_id = node.do(asyncio.to_thread(node.farm.output_folders.add, folder))
    files = named(b"a list of files") | {"home": here, "home_id": home_id}
    job = str(farm.submit(storage={"files": files})["id"])
    held = {"node": here, "held": [{"job_id": job, "how": "held"}]}
    farm.ask("POST", f"{P2P}/holdings", held).says(204)
    anna = farm.registered()
    anna.sign_on(node=format_id(by.farm.node_id), can_fetch=True).says(200)
    anna.becomes("awake").says(204)
    task = anna.gets()
    frame = {"path": "0001.png", **named(PICTURE)}
    anna.report(task["uuid"], attempt=task["attempt"], files=[frame]).says(204)
    anna.completes(task["uuid"])
    work(node, anna, lambda _: False)
    return job


def test_a_finished_job_says_why_frames_are_missing_in_its_folder(
    page: Page, node: NodeInAThread, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(delivery, "MAX_PAUSE_S", 1.0)
    folder = tmp_path / "renders"
    folder.write_text("a file is where the folder should be")
    job = deliver_frame(node, folder)
    page.goto(f"{node.url}/jobs/{job}?tab=problems")
    summary, problems = page.locator("job-header"), page.locator("job-problems")
    expect(summary.locator(".chip")).to_have_text("waiting", timeout=30_000)
    expect(summary).to_contain_text("Results cannot be delivered: ")
    expect(problems).to_contain_text("Results cannot be delivered: ")
    expect(problems).to_contain_text("1 file is missing in the folder.")
    assert serious_violations(page) == []

    other = deliver_frame(node, tmp_path / "other")
    eventually((tmp_path / "other/0001.png").exists)
    assert "trouble" not in Farm(node.url).ask("GET", f"{P2P}/jobs/{other}/files").json()

    folder.unlink()
    expect(problems).to_contain_text("The farm knows of no open problems in this job.")
    expect(summary).not_to_contain_text("cannot be delivered")
    assert (folder / "0001.png").read_bytes() == PICTURE


def test_all_say_to_stay_connected_until_the_frames_have_arrived(page: Page, tmp_path: Path):
    usual, warning = {"solo": False, "discovery": False}, "Keep this machine connected: results of"
    with NodeInAThread(tmp_path / "anna", **usual) as node:
        farm = Farm(node.url)
        with NodeInAThread(tmp_path / "ben", join=(farm.address,), **usual) as ben:
            eventually(lambda: len(node.farm.cluster.view().voters) == 2)
            (tmp_path / "renders").write_text("a file holds up the delivery")
            deliver_frame(node, tmp_path / "renders", by=ben)
            page.goto(node.url)
            row = page.locator(".machine-list li", has_text=warning).get_by_role("link")
            expect(row).to_have_attribute("href", f"/machines/{format_id(node.farm.node_id)}")
            press_in_menu(page, "Quit on this machine", "Menu")
            expect(page.locator("confirm-button", has_text="Quit?")).to_contain_text(warning)
            assert warning in in_terminal(node.url, "status")
            panel = Watch(submitter="", cache_file=tmp_path / "t", find=lambda: Node(node.url))
            assert in_thread(panel.refresh).unplugging.severity == "warning"
            assert panel.view.unplugging.details.startswith(warning)
            page.goto("about:blank")


def test_a_finished_job_says_that_frames_are_missing_while_a_machine_is_away(page, tmp_path):
    usual = {"solo": False, "discovery": False}
    with NodeInAThread(tmp_path / "anna", **usual) as node:
        farm = Farm(node.url)
        with NodeInAThread(tmp_path / "ben", join=(farm.address,), **usual):
            eventually(lambda: len(node.farm.cluster.view().voters) == 2)
        # Else the farm renders the frame again as soon as it notices that nobody has it.
        farm.ask("PATCH", f"{P2P}/settings", {"files.lost_after": "0s"}).says(204)
        job = deliver_frame(node, tmp_path / "renders", is_here=False)
        page.goto(f"{node.url}/jobs/{job}")
        expect(page.locator("job-header")).to_contain_text("1 file not delivered yet.")
        page.goto("about:blank")


def test_the_files_tab_says_what_has_become_of_a_delivered_frame(page, node, tmp_path):
    job, frame = deliver_frame(node, tmp_path / "renders"), tmp_path / "renders/0001.png"
    row = page.locator("job-files li", has_text="0001.png")
    eventually(frame.exists)
    page.goto(f"{node.url}/jobs/{job}?tab=files")
    for act, words in (
        (frame.stat, "delivered"),
        (lambda: frame.write_bytes(b"painted over"), "changed since"),
        (frame.unlink, "no longer there"),
    ):
        act()
        expect(row).to_contain_text(words)


def test_a_jobs_page_says_that_a_delivered_frame_has_another_name(page, node, tmp_path):
    (tmp_path / "renders").mkdir()
    (tmp_path / "renders/0001.png").write_bytes(b"the artist's")
    job = deliver_frame(node, tmp_path / "renders")
    eventually((tmp_path / "renders/0001 (farm).png").exists)
    page.goto(f"{node.url}/jobs/{job}?tab=problems")
    expect(page.locator("job-header")).to_contain_text("have other names")
    expect(page.locator(".problems .message")).to_contain_text("0001 (farm).png")
    panel = Watch(submitter="", cache_file=tmp_path / "t", find=lambda: Node(node.url))
    [notice] = in_thread(panel.refresh).jobs[0].about("delivery")
    assert notice.line == "Some results have other names"

    assert "other names" in node.farm.transfers.problem
    deliver_frame(node, tmp_path / "later")
    eventually(lambda: "other names" not in node.farm.transfers.problem)
    assert "other names" in node.farm.transfers.problem_of(parse_id(job))
