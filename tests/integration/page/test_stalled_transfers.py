"""Page, terminal and add-on say on each node that results do not arrive, until they do."""

import re

from playwright.sync_api import expect

from blender_addon.core.find_node import Node
from blender_addon.core.formatting import ended_text, job_notes
from blender_addon.core.watch import Watch
from flamenco_p2p.transfers import delivery, stalls
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.farm import eventually, in_thread
from tests.integration.page.test_frames_folder import deliver_frame
from tests.integration.page.test_same_everywhere import in_terminal
from tests.unit.transfers.test_stalls import refusing

WHY = "1 file not delivered yet: anna cannot reach the results on ben."
LIMIT_MS = 30_000


def test_no_node_shows_a_job_as_done_before_its_results_have_arrived(page, tmp_path, monkeypatch):
    monkeypatch.setattr(stalls, "STALLED_AFTER_S", 0)
    monkeypatch.setattr(delivery, "MAX_PAUSE_S", 1.0)
    usual, header = {"solo": False, "discovery": False}, page.locator("job-header")
    with (
        NodeInAThread(tmp_path / "anna", name="anna", **usual) as anna,
        NodeInAThread(tmp_path / "ben", name="ben", join=(Farm(anna.url).address,), **usual) as ben,
    ):
        eventually(lambda: len(anna.farm.cluster.view().voters) == 2)
        panel = Watch(submitter="", cache_file=tmp_path / "t", find=lambda: Node(anna.url))
        with refusing(ben.farm.transfers):
            job = deliver_frame(anna, tmp_path / "renders", by=ben)
            panel._submitted.add(job)
            in_thread(panel.refresh)
            assert all(one.awaits_delivery for one in panel.ended_jobs)
            page.goto(anna.url)
            expect(page.locator(".attention li")).to_have_text([re.compile("cannot reach them")])
            for node in (anna, ben):
                page.goto(f"{node.url}/jobs/{job}")
                expect(header).to_contain_text(WHY, timeout=LIMIT_MS)
                expect(header.locator(".chip")).to_have_text("waiting")
                assert WHY in in_terminal(node.url, "why", job)
                assert "waiting" in in_terminal(node.url, "jobs")
                assert "Jobs: 1 waiting for delivery." in in_terminal(node.url, "status")
            (row,) = in_thread(panel.refresh).jobs
            assert (row.state, row.share < 1, job_notes(row)[0].details) == ("waiting", True, WHY)
        expect(header.locator(".chip")).to_have_text("done", timeout=LIMIT_MS)
        assert (tmp_path / "renders/0001.png").exists()
        eventually(lambda: in_thread(panel.refresh).jobs[0].state == "done")
        assert ended_text(panel.ended_jobs[-1]).endswith(" is done")
        page.goto("about:blank")
