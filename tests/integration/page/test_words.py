"""The page says only what is so, and speaks of frames and machines."""

import re

import pytest
from playwright.sync_api import Page, expect

from flamenco_p2p import clock
from flamenco_p2p.common.notices import remarks, warnings
from flamenco_p2p.farm.ids import format_id
from tests.integration.farm.api.files.test_outputs import PICTURE, give
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, eventually
from tests.integration.page.tabs import Interceptor, expect_answer, follow_link, open_details
from tests.integration.page.test_failures import render, work
from tests.integration.page.test_same_everywhere import in_terminal

JARGON = re.compile(r"\b(tasks?|workers?|generations?|terms?)\b", re.IGNORECASE)
TEXT = """main => {
  for (const log of main.querySelectorAll('[role=log]')) log.style.display = 'none'; // for experts
  return main.innerText;
}"""
TABS = ("", "log", "times", "problems", "files", "details")


def test_people_read_frame_and_machine(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    while (task := anna.gets())["name"] != "render-3":
        anna.completes(task["uuid"])
    node.look(clock.now_ms())
    views = [
        "",
        "jobs",
        "machines",
        f"machines/{anna.id}",
        *(f"jobs/{job}?tab={tab}" for tab in TABS),
    ]
    found = {}
    page.goto(node.url)
    expect(page.locator("farm-status")).to_contain_text("connected")
    for view in views:
        follow_link(page, f"/{view}")
        expect(page).to_have_url(f"{node.url}/{view}")
        expect(page.locator("#main")).not_to_contain_text("Loading")
        if words := JARGON.findall(page.locator("#main").evaluate(TEXT)):
            found[view] = words
    assert found == {}


def test_the_list_of_machines_has_no_bare_number_and_no_word_of_consensus(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    render(farm, "Kitchen")
    work(node, farm.worker("anna", "blender", "misc", "ffmpeg"), lambda _: False)
    page.goto(f"{node.url}/machines")
    expect(page.get_by_text("Used by")).to_be_visible()  # the history has arrived
    expect(page.locator(".machine-row", has_text="anna")).to_be_visible()
    assert "%" not in page.get_by_role("listbox").inner_text()
    page.get_by_text("Connection").click()
    connection = page.locator(".data-status")
    expect(connection).to_contain_text("You are connected to")
    assert not re.search("generation|term|vote", connection.inner_text(), re.IGNORECASE)


def test_the_terminal_says_frame_and_machine(node: NodeInAThread) -> None:
    farm = Farm(node.url)
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    for name, broken in (("failed", "render-3"), ("stopped", "render")):
        render(farm, name)
        work(node, anna, lambda task: task.startswith(broken))  # noqa: B023 -- called at once
    for name in ("rendering", "waiting"):
        render(farm, name)
    anna.gets()
    assert in_terminal(node.url, "why", "rendering").count("anna: ") == 1
    assert re.search(r"in \d+ parts of the job", in_terminal(node.url, "errors", "stopped"))
    jobs = ("failed", "stopped", "rendering", "waiting")
    commands = [
        *((name,) for name in ("status", "jobs", "workers", "running", "journal")),
        *((name, job) for name in ("jobs", "why", "errors") for job in jobs),
        ("worker", "anna", "sleep"), ("why", "waiting"), ("pause", "rendering"), ("status",),
    ]  # fmt: skip
    for command in commands:
        printed = in_terminal(node.url, *command)
        assert printed
        assert not JARGON.search(re.sub("flamenco-p2p .*", "", printed)), printed


def test_the_last_job_is_the_newest_whatever_its_id(node: NodeInAThread) -> None:
    farm = Farm(node.url)
    for name, digit in (("older", "f"), ("newer", "1")):  # ids of Blender's add-on are random
        began_ms = clock.now_ms()
        eventually(lambda: clock.now_ms() > began_ms)  # noqa: B023 -- called at once
        farm.submit(name=name, key=f"{digit * 8}-0000-4000-8000-000000000007")
    assert in_terminal(node.url, "jobs", "last").startswith("newer")
    assert re.findall("older|newer", in_terminal(node.url, "jobs")) == ["older", "newer"]


OTHER_VERSIONS = """async (id) => {
  const load = (path) => import(document.querySelector(`link[href$="/lib/${path}"]`).href);
  const [{ farm }, { otherVersions }] = [await load('farm/farm.js'), await load('jobs/jobs.js')];
  for (const job of farm.jobs.keys()) farm.thumbnails.set(job, {});
  const names = otherVersions(farm.jobs.get(id)).map(({ name }) => name);
  farm.thumbnails.clear();
  return names;
}"""


def test_jobs_of_one_second_keep_their_order(page: Page, node: NodeInAThread) -> None:
    """Times have no more digits than needed, so they cannot be compared as they are."""
    farm, second_ms, jobs = Farm(node.url), (clock.now_ms() // 1000 + 1) * 1000, {}
    for name, after_ms in (("first", 0), ("second", 100), ("third", 135)):
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(clock, "now_ms", lambda at_ms=second_ms + after_ms: at_ms)
            jobs[name] = render(farm, name)
    assert re.findall("first|second|third", in_terminal(node.url, "jobs")) == [*jobs]
    page.goto(f"{node.url}/jobs")
    expect(page.get_by_role("listbox").get_by_role("option")).to_have_count(3)
    assert page.evaluate(OTHER_VERSIONS, jobs["second"]) == ["first", "third"]
    assert page.evaluate(OTHER_VERSIONS, jobs["third"]) == ["second", "first"]


def test_the_person_of_a_scripts_job_is_named_by_its_metadata(
    page: Page, node: NodeInAThread
) -> None:
    render(Farm(node.url), "Kitchen", metadata={"user.name": "Sybren"})
    page.goto(f"{node.url}/jobs")
    expect(page.locator("[data-column=person]")).to_have_text("Sybren")


def test_the_time_of_a_frame_is_without_the_start_of_blender(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen", chunk_size=2)
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    task, now_ms = anna.gets()["uuid"], clock.now_ms
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms() + 26_000)
    anna.report(task, taskStatus="completed", times={"rendering": 6, "starting": 20}).says(204)
    page.goto(f"{node.url}/jobs/{job}?frame=1")
    expect(page.locator("job-task")).to_contain_text(re.compile(r"done\s+in [3-4]\.\d s"))
    open_details(page, "Times")
    expect(page.locator("job-times .legend")).to_contain_text(
        re.compile(r"anna\s+[3-4]\.\d s a frame")
    )


def test_a_machine_stays_off_since_the_same_time(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    anna = farm.worker("anna")
    anna.call("POST", "/worker/sign-off").says(204)
    page.goto(f"{node.url}/machines/{anna.id}")
    since = page.locator("machine-view").get_by_text("off, stopped at").inner_text()
    node.farm.manager.live_state.reset_timeouts(clock.now_ms() + 7_200_000)  # as a new manager
    anna.asked_for("asleep")
    expect(page.get_by_role("button", name="Cancel")).to_be_visible()
    assert page.locator("machine-view").get_by_text("off, stopped at").inner_text() == since


def test_an_idle_machine_sleeps_at_once_and_says_so_once(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    anna = farm.worker("anna", "blender", "misc", "ffmpeg")
    page.goto(f"{node.url}/machines/{anna.id}")
    page.get_by_role("button", name="Sleep", exact=True).click()
    expect(page.get_by_text("anna will sleep now.")).to_be_visible()
    anna.becomes("asleep").says(204)
    expect(page.locator("machine-view .lead")).to_have_text(re.compile(r"^\s*asleep\s*$"))


def test_a_range_of_times_never_runs_backwards(page: Page, node: NodeInAThread) -> None:
    page.goto(node.url)
    script = """async () => {
        const own = document.querySelector('script').src.replace('app.js', 'lib/jobs/summary.js');
        const { finishRange } = await import(own);
        const minute = (text) => Number(/:(\\d\\d)/.exec(text)[1]);
        const ranges = [...Array(300).keys()].map(
            (more) => finishRange({ earliest_s: 1199, latest_s: 1200 + more }));
        return ranges.filter(Boolean).map((range) => range.split('\\u2013').map(minute))
            .filter(([early, late]) => (late - early + 60) % 60 > 30);
    }"""
    assert page.evaluate(script) == []


@pytest.mark.parametrize(
    ("unknown", "text"), [(36, None), (0, re.compile("All jobs finish between .+ and .+"))]
)
def test_the_end_of_all_jobs_is_shown_only_if_it_is_known(
    page: Page,
    intercept: Interceptor,
    node: NodeInAThread,
    unknown: int,
    text: re.Pattern[str] | None,
) -> None:
    farm = Farm(node.url)
    render(farm, "Kitchen")
    farm.worker("anna", "blender", "misc", "ffmpeg").gets()
    node.look(clock.now_ms())
    eta = {"earliest_s": 8000, "likely_s": 9600, "latest_s": 14000}
    outlook = {"eta": eta, "unknown": unknown, "jobs": {}}
    intercept(page, "*/api/p2p/v1/outlook", lambda request: request.answer(outlook))
    with expect_answer(page, "/api/p2p/v1/outlook"):
        page.goto(node.url)
    expect(page.locator(".headline h1")).to_contain_text("Rendering")
    if text is None:
        expect(page.locator(".headline")).not_to_contain_text("All jobs finish")
    else:
        expect(page.locator(".headline")).to_contain_text(text)


def test_a_missing_texture_is_reported_once(page: Page, node: NodeInAThread) -> None:
    farm = Farm(node.url)
    warning = "“/film/wood.png” is missing; the material “Table” uses it."
    notice = {"code": warnings.MISSING, "values": {"path": "/film/wood.png", "text": warning}}
    job = farm.submit(name="Kitchen", warnings=[warning], notices=[notice])["id"]
    anna = farm.worker("anna")
    missing = [
        {"code": remarks.MISSING, "values": {"what": "A texture", "path": f"/film/{name}.png"}}
        for name in ("wood", "new")
    ]
    while (task := anna.ask()).status == 200:
        anna.report(task.json()["uuid"], taskStatus="completed", notices=missing).says(204)
        node.look(clock.now_ms())
    page.goto(f"{node.url}/jobs/{job}")
    summary = page.locator("job-header")
    expect(summary).to_contain_text("new.png")
    expect(summary).not_to_contain_text("wood.png")
    summary.get_by_role("link", name="1 warning").click()
    expect(page.locator("job-problems")).to_contain_text(warning)
    expect(page.locator("job-problems")).to_contain_text("Noticed while rendering")
    text = page.locator("#main").inner_text()
    assert (text.count("wood.png"), text.count("new.png")) == (1, 1)


def test_a_job_says_why_its_end_is_unknown(
    page: Page, intercept: Interceptor, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    job = render(farm, "Kitchen")
    farm.worker("anna", "blender", "misc", "ffmpeg").gets()
    node.look(clock.now_ms())
    page.goto(f"{node.url}/jobs/{job}")
    summary = page.locator("job-header")
    expect(summary).to_contain_text("Too early to say when it ends.")

    details = farm.ask("GET", f"/api/p2p/v1/jobs/{job}").json()
    earlier = details | {"at_work": [], "eta": {"why": "No machine is working on it now."}}
    intercept(page, f"*/api/p2p/v1/jobs/{job}?notices=all", lambda request: request.answer(earlier))
    with expect_answer(page, f"/api/p2p/v1/jobs/{job}?notices=all"):
        page.reload()
    expect(summary).to_contain_text("rendering")
    expect(summary).not_to_contain_text("No machine")


def test_a_machine_says_which_jobs_need_its_files(page: Page, node: NodeInAThread) -> None:
    here = format_id(node.farm.node_id)
    give(Farm(node.url), PICTURE)
    page.goto(f"{node.url}/machines/{here}")
    expect(page.locator("machine-view")).to_contain_text("No job needs them now")


def test_a_command_in_a_note_is_shown_as_code(page: Page, node: NodeInAThread) -> None:
    page.goto(node.url)
    shown = page.evaluate("""async () => {
      const load = (path) => import(document.querySelector(`link[href$="/${path}.js"]`).href);
      const [{ farm }, { render }, { farmNotes }] = await Promise.all(
        ['lib/farm/farm', 'vendor/lit-html', 'elements/notices'].map(load));
      const list = document.createElement('ul'), { cluster } = farm;
      farm.cluster = { notes: ['Run `fetch JOB`.'] };
      render(farmNotes()[0], list);
      farm.cluster = cluster;
      return ['p', 'code'].map((name) => list.querySelector(name)?.textContent);
    }""")
    assert shown == ["Run fetch JOB.", "fetch JOB"]


def test_a_percentage_beside_a_chunk_is_said_to_be_one_frames(
    page: Page, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    steps = [{"name": "echo", "parameters": {}}] * 3
    farm.made_to_measure({"name": "render-1-3", "commands": steps})
    anna = farm.worker("anna")
    anna.report(anna.gets()["uuid"], frame={"done": 0.5}).says(204)
    page.goto(f"{node.url}/machines")
    expect(page.locator("#main")).to_contain_text("frames 1-3, this frame 50 %")


def test_a_frames_time_left_counts_from_its_report_also_in_a_new_tab(
    page: Page, node: NodeInAThread, monkeypatch: pytest.MonkeyPatch
) -> None:
    farm = Farm(node.url)
    farm.made_to_measure({"name": "render-1", "commands": [{"name": "echo", "parameters": {}}]})
    anna, now_ms = farm.worker("anna"), clock.now_ms
    anna.report(anna.gets()["uuid"], frame={"done": 0.0, "left_s": 50}).says(204)
    monkeypatch.setattr(clock, "now_ms", lambda: now_ms() + 25_000)
    page.goto(f"{node.url}/machines")
    expect(page.locator("#main")).to_contain_text(re.compile(r"frame 1, [5-9]\d %, \d+ s left"))
