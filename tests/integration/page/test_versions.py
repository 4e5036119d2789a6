"""Jobs of one name are told apart, and those that wait are seen. The workers are pretended."""

import re

from playwright.sync_api import Page, expect

from blender_addon.core.answers import read_job
from blender_addon.core.remedies import earlier_versions
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.tabs import press_in_menu, unfold_filters
from tests.integration.page.test_failures import render, work
from tests.integration.page.test_same_everywhere import in_terminal

IS_CUT = """menu => {
  const whole = menu.parentNode.appendChild(menu.cloneNode());
  whole.append(menu.selectedOptions[0].cloneNode(true));
  whole.style.cssText = 'position: absolute; width: auto; min-width: 0';
  const needed = whole.offsetWidth;
  whole.remove();
  return needed > menu.offsetWidth;
}"""


def test_page_terminal_and_add_on_give_a_job_the_same_version(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    first = render(farm, "shot")
    work(node, farm.worker("anna", "blender", "misc", "ffmpeg"), lambda _: False)
    page.goto(f"{node.url}/jobs/{first}")
    expect(page.locator("job-view h1")).to_have_text("shot")
    second = render(farm, "shot")
    render(farm, "shot", metadata={"project": "Moss"})
    expect(page.locator(".job-row strong")).to_have_text(["shot", "shot v2", "shot v1"])
    assert re.search(r"shot v1 +done.*\n.*shot v2 +waiting", in_terminal(node.url, "jobs"))
    assert f"shot v2 ({second[:13]}) is waiting." in in_terminal(node.url, "why", "shot v2")
    in_blender = [read_job(farm.job(job)) for job in (second, first)]
    assert [job.title for job in earlier_versions(in_blender)] == ["shot v1"]
    expect(page.get_by_role("button", name=re.compile("Pause|Cancel"))).to_have_count(0)
    press_in_menu(page, "Delete")
    expect(page.get_by_text("“shot v1” deleted.")).to_be_visible()
    assert farm.job(second)["summary"]["version"] == 2


def test_versions_of_several_scenes_name_theirs(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    first = render(farm, "shot", scene="Day")
    render(farm, "shot", scene="Day")
    page.goto(f"{node.url}/jobs/{first}")
    expect(page.locator("job-view h1")).to_have_text("shot v1")
    night = render(farm, "shot", scene="Night")
    expect(page.locator("job-view h1")).to_have_text("shot v1 (Day)")
    assert read_job(farm.job(night)).title == "shot v3 (Night)"
    in_terminal(node.url, "conditions", "shot v3", "--after", "shot v2 (Day)")
    assert "It waits for “shot v2 (Day)”." in in_terminal(node.url, "why", "shot v3")


def test_a_waiting_job_has_a_tile_that_says_who_is_ahead(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    render(farm, "urgent", priority=90, submitter="ben@studio", metadata={"project": "Moss"})
    farm.worker("anna", "blender", "misc", "ffmpeg").gets()
    render(farm, "mine", submitter="ana@studio", metadata={"project": "Fern"})
    page.goto(node.url)
    expect(page.locator(".tile[data-state=waiting]")).to_contain_text("“urgent” has the priority")
    assert serious_violations(page) == []
    assert "is pausing (was rendering)" in in_terminal(node.url, "pause", "urgent")


def test_no_filter_is_cut_beside_an_open_job(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    for name in ("ana", "ben"):
        job = render(farm, name, submitter=f"{name}@studio", metadata={"project": name})
    page.goto(f"{node.url}/jobs/{job}")
    unfold_filters(page)
    menus = page.locator(".filters select")
    expect(menus).to_have_count(4)
    assert not any(menu.evaluate(IS_CUT) for menu in menus.all())
