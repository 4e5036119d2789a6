"""The page chooses what machines do when the queue is done, and cancels their warning."""

from contextlib import closing
from unittest.mock import AsyncMock

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p.features.power.machine import Machine
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm

LONG = {"name": "sleep", "parameters": {"duration_in_seconds": 600}}
CHOICES = ("Stay on", "Go to sleep", "Shut down")


def test_a_choice_leads_to_a_warning_that_can_be_cancelled(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    # The browser is another program that works.
    monkeypatch.setattr(node.farm.power, "_machine_reason", AsyncMock(return_value=("", False)))
    monkeypatch.setattr(Machine, "has_open_blender", bool)
    with closing(Farm(node.url)) as farm:
        job = farm.made_to_measure({"commands": [LONG]})
        page.goto(node.url)
        once = page.get_by_label("When the queue is done")
        expect(once.locator("option")).to_have_text(["Choose…", *CHOICES])
        once.select_option("Shut down")
        expect(once.locator("option")).to_have_text(["Shut down", *CHOICES, "Undo this choice"])
        once.select_option("Undo this choice")
        expect(once.locator(":checked")).to_have_text("Choose…")
        once.select_option("Shut down")
        expect(page.get_by_text("shuts down when the queue is done")).to_be_visible()
        farm.set_job(job, "cancel-requested")
        expect(page.locator("power-warning")).to_contain_text("shuts down within a minute")
        page.get_by_role("button", name="Keep on").click()
        expect(page.locator("power-warning p")).to_have_count(0)
        page.locator(".machine-list a").click()
        always = page.get_by_label("done: Always")
        always.select_option("Shut down")
        expect(always.locator(":checked")).to_have_text("Shut down")
