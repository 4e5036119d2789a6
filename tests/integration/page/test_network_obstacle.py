"""The line about a firewall or a foreign network, and what a refused browser reads."""

import sys

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p.api.lock_gate import Gate
from flamenco_p2p.cluster.network.neighbours import Neighbours
from flamenco_p2p.farm.cluster import Neighbour
from flamenco_p2p.farm.lock import Caller
from flamenco_p2p.rules.firewalls.state import Firewall
from flamenco_p2p.system.firewall import opening, reading, watch
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.wifi import travel


def test_a_foreign_network_is_trusted_after_a_warning(
    page: Page, node: NodeInAThread, monkeypatch
) -> None:
    travel(node, monkeypatch, "02:fc:00:00:00:06")
    Farm(node.url).ask("POST", "/api/p2p/v1/cluster/homes", {"fingerprints": ["home"]}).says(204)
    page.goto(node.url)
    line = page.locator("network-obstacle")
    expect(line.get_by_role("status")).to_have_text("Protected from strangers on Wi-Fi")
    expect(line.get_by_role("button")).to_have_text(["Details"])
    line.get_by_role("button", name="Details").click()
    assert not serious_violations(page)
    line.get_by_role("button", name="Trust This Network").click()
    expect(line.get_by_text("run programs on your machines")).to_be_visible()
    line.get_by_role("button", name="Yes").click()
    expect(line).to_be_empty()


@pytest.mark.parametrize(("answer", "is_open"), [("Trust This", True), ("Not My", False)])
def test_one_click_answers_the_question_about_another_node(
    page: Page, node: NodeInAThread, monkeypatch, answer: str, is_open: bool
) -> None:
    travel(node, monkeypatch, "02:fc:00:00:00:07")
    known = node.farm.cluster.networks

    def bert(_) -> Neighbour | None:
        network = known.undecided_network_of("192.168.7.9")
        return network and Neighbour("bert", "192.168.7.9", network)

    monkeypatch.setattr(Neighbours, "first", bert)
    page.goto(node.url)
    line = page.locator("network-obstacle")
    expect(line.get_by_role("status")).to_contain_text("Render together with “bert”?")
    expect(line.get_by_role("status")).to_contain_text("can run programs on your machines")
    assert not serious_violations(page)
    line.get_by_role("button", name=answer).click()
    expect(line).not_to_contain_text("bert")
    assert known.is_safe("192.168.7.20") is is_open


def test_one_click_opens_the_firewall(page: Page, node, monkeypatch, tmp_path) -> None:
    rule = tmp_path / "rule"
    fix = opening.Fix("allow", (sys.executable, "-c", f"open({str(rule)!r}, 'w').close()"))
    monkeypatch.setattr(opening, "fix_for", lambda *_: fix)
    raise_firewall(node, monkeypatch, "Windows Firewall", rule.exists)
    for stranger in ({"Origin": "http://example.org"}, {"X-Forwarded-For": "192.0.2.1"}):
        Farm(node.url).ask("POST", "/api/p2p/v1/node/allow-connections", headers=stranger).says(403)
    page.goto(node.url)
    page.get_by_role("button", name="Allow in Firewall").click()
    expect(page.get_by_text("lets other machines in now")).to_be_visible()
    expect(page.locator("network-obstacle")).to_be_empty()


def test_a_firewall_that_no_button_opens_is_explained(page: Page, node, monkeypatch) -> None:
    raise_firewall(node, monkeypatch, "iptables", lambda: False)
    page.goto(node.url)
    page.get_by_role("button", name="Show the Fix").click()
    expect(page.get_by_text("iptables -I INPUT -p tcp")).to_be_visible()


def raise_firewall(node: NodeInAThread, monkeypatch, kind, allows) -> None:
    monkeypatch.setattr(watch, "PATIENCE_S", 0)
    monkeypatch.setattr(
        reading, "active_firewalls", lambda *_: (Firewall(kind=kind, allows=allows()),)
    )
    node.do(node.farm.firewall.check())


def test_a_stranger_learns_where_the_button_is_and_gets_in_afterwards(open_tab, desk, node) -> None:
    async def stranger(*_) -> Caller:
        return Caller(checked=True)

    page = open_tab(desk, "Failed to load resource")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(Gate, "_identify", stranger)
        page.goto(node.url)
        expect(page.get_by_role("main")).to_contain_text("Press Trust This Network there")
        expect(page.get_by_role("main")).not_to_contain_text("link")
    expect(page.get_by_role("link", name="Machines", exact=True).first).to_be_visible()
