"""A closed laptop is normal: it needs attention only if it has results that somebody waits for."""

import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from playwright.sync_api import Page, expect

from tests.integration.farm.studio import NO_VIDEO, run_command, save_scene
from tests.integration.page.farm import Farm, eventually, in_thread
from tests.integration.page.tabs import follow_link

P2P = "/api/p2p/v1"


@contextmanager
def closed(farm: Farm, name: str) -> Iterator[None]:
    farm.nodes[name].send_signal(signal.SIGSTOP)
    try:
        yield
    finally:
        farm.nodes[name].send_signal(signal.SIGCONT)


@pytest.mark.blender
@pytest.mark.usefixtures("forked_farm")
def test_a_laptop_is_closed_while_its_job_renders(page: Page, tmp_path: Path, port: int) -> None:
    save_scene(scene := tmp_path / "shot.blend")
    with Farm(tmp_path, ("desktop", "laptop"), port).running() as farm:
        farm.manager()
        options = ("--way", "peer", "--paused", "--frames", "1", *NO_VIDEO)
        in_thread(run_command, tmp_path / "laptop", "submit", scene, *options)
        eventually(lambda: farm.ask("GET", "/api/v3/jobs")["jobs"])
        [job] = (one["id"] for one in farm.ask("GET", "/api/v3/jobs")["jobs"])
        eventually(lambda: farm.ask("GET", f"{P2P}/jobs/{job}/files")["inputs"]["holders"][1:])
        page.goto(farm.url)
        with closed(farm, "laptop"):
            expect(page.locator(".machine-list")).to_contain_text("not responding")
            resumed = {"status": "queued", "reason": "the lid is closed"}
            farm.ask("POST", f"/api/v3/jobs/{job}/setstatus", resumed)
            eventually(lambda: "not delivered" in str(farm.ask("GET", f"{P2P}/cluster")["notes"]))
            page.reload()  # the page has all notes from its first drawing
            expect(page.locator(".waiting")).to_contain_text("laptop cannot be reached")
            assert page.locator(".attention li").all_inner_texts() == []

            follow_link(page, "/machines")
            expect(page.locator(".data-status")).to_contain_text("saved on only one")
            page.goto("about:blank")
