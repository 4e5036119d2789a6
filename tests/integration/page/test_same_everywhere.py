"""Page, terminal and add-on say the same about a farm: thirty farms, each made by a few events.

The events are requests of people and of pretended workers. `LINES` has what each client must say:
the headline, then each job or set with its state and progress. `NOTICES` has farms in which all
must show the notices with these codes, in the node's words.
"""

import re
import uuid
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from click.testing import CliRunner
from playwright.sync_api import BrowserContext, Page, expect

from blender_addon.core.find_node import Node
from blender_addon.core.formatting import job_notes, job_text
from blender_addon.core.watch import Watch
from flamenco_p2p import clock
from flamenco_p2p.cli.program import import_command
from flamenco_p2p.manager import live_state
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm, Worker, eventually
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import in_thread
from tests.integration.page.tabs import resize

ME = "ana@studio"
SOON_MS = 4_000
FAILED = "Nothing to render, but one failed job needs attention."
IDLE = "and no machine is rendering."
TO_APPROVE = "One job waits for approval. A: to approve,"
AHEAD = "bert begins; " + "anna begins; anna finishes; " * 3 + "bert finishes"
FARMS = {
    "": "Nothing to render.",
    "submit A": f"One job is waiting, {IDLE} A: waiting, 0 of 120 frames",
    "submit A; submit B": f"Two jobs are waiting, {IDLE} A: waiting, 0 of 120 frames; "
    "B: waiting, 0 of 120 frames",
    "submit A; anna begins": "Rendering one job on one machine. A: rendering, 0 of 120 frames",
    "submit A; anna begins; anna did 7": "Rendering one job on one machine. "
    "A: rendering, 7 of 120 frames",
    "submit A; anna begins; anna finishes": f"One job is waiting, {IDLE} "
    "A: waiting, 10 of 120 frames",
    "submit A; anna begins; anna finishes; anna begins": "Rendering one job on one machine. "
    "A: rendering, 10 of 120 frames",
    "submit A; anna begins; bert begins": "Rendering one job on two machines. "
    "A: rendering, 0 of 120 frames",
    "submit A; anna begins; submit B": "Rendering one job on one machine. "
    "A: rendering, 0 of 120 frames; B: waiting, 0 of 120 frames",
    "submit A; anna begins; submit B; A paused; bert begins; A queued": "Rendering two jobs on two "
    "machines. A: rendering, 0 of 120 frames; B: rendering, 0 of 120 frames",
    "submit A; anna begins; anna finishes; A priority 1; submit B; anna begins": "Rendering one "
    "job on one machine. A: waiting, 10 of 120 frames; B: rendering, 0 of 120 frames",
    "submit A; A paused": "One job is paused, and nothing else is to be rendered. "
    "A: paused, 0 of 120 frames",
    "submit A; anna begins; A paused": "One job is pausing: no new frames start. "
    "A: pausing, 0 of 120 frames",
    "submit A; anna begins; A paused; submit B; bert begins": "Rendering one job on one machine; "
    "one other finishes its frame before a pause. "
    "A: pausing, 0 of 120 frames; B: rendering, 0 of 120 frames",
    "submit A; anna begins; anna did 4; A paused; anna finishes": "One job is paused, and nothing "
    "else is to be rendered. A: paused, 10 of 120 frames",
    "submit A; submit B; A paused": f"One job is waiting, {IDLE} A: paused, 0 of 120 frames; "
    "B: waiting, 0 of 120 frames",
    "submit A; submit B; A paused; B paused": "Two jobs are paused, and nothing else is to be "
    "rendered. A: paused, 0 of 120 frames; B: paused, 0 of 120 frames",
    "submit A; A cancel-requested": "Nothing to render. A: canceled, 0 of 120 frames",
    "submit A; anna begins; anna finishes; A cancel-requested": "Nothing to render. "
    "A: canceled, 10 of 120 frames",
    "submit A; anna begins; anna finishes; A cancel-requested; A requeueing": "One job is waiting, "
    f"{IDLE} A: waiting, 10 of 120 frames",
    "submit A 1-10; anna works": "Nothing to render. A: done, 10 frames",
    "submit A 7; anna works": "Nothing to render. A: done, 1 frame",
    "submit A 1-10; anna begins; anna finishes": f"One job is waiting, {IDLE} "
    "A: waiting, 10 of 10 frames, later steps remain",  # its video
    "submit A 1-10; anna begins; anna finishes; A paused": "One job is paused, and nothing else is "
    "to be rendered. A: paused, 10 of 10 frames, later steps remain",
    "submit A 1-10; anna works; A requeueing": f"One job is waiting, {IDLE} "
    "A: waiting, 0 of 10 frames",
    "submit A 1-10; anna begins; anna fails": f"One job is waiting, {IDLE} "
    "A: waiting, 0 of 10 frames",
    "submit A 1-10; anna begins; anna fails; bert begins; bert fails; carl begins; carl fails": (
        f"{FAILED} A: failed, 0 of 10 frames, 10 failed"
    ),
    "submit A 1-30; anna spoils render-11-20": f"{FAILED} A: failed, 20 of 30 frames, 10 failed",
    "submit A 1-30; anna spoils render-11-20; A requeueing; anna works": "Nothing to render. "
    "A: done, 30 frames",
    "submit A 1-30; anna spoils preview-video": f"{FAILED} "
    "A: failed, 30 of 30 frames, 1 step failed",
    "test A; anna begins; anna finishes": f"One job is waiting, {IDLE} "
    "A: waiting (test), 1 of 120 frames",
    f"test A; {AHEAD}": f"{TO_APPROVE} 13 of 120 frames",
    f"test A; {AHEAD}; A frames 61; anna begins": "Rendering one job on one machine. "
    "A: rendering (test), 12 of 120 frames",
    f"test A; {AHEAD}; A frames 61; anna begins; anna finishes": f"{TO_APPROVE} 13 of 120 frames",
    f"test A; {AHEAD}; A frames 2-11": f"{TO_APPROVE} 3 of 120 frames",
    f"test A; {AHEAD}; A queued; A frames 61": f"One job is waiting, {IDLE} "
    "A: waiting, 12 of 120 frames",
    f"small A 1,3,5,7; {AHEAD}; A frames 5; anna begins": "Rendering one job on one machine. "
    "A: rendering (test), 1 of 4 frames",
    f"small A 1,3,5,7; {AHEAD}; A frames 5; anna begins; anna finishes": f"{TO_APPROVE} "
    "1 of 4 frames",
    "test A; anna works": "One job waits for approval. A: to approve, 3 of 120 frames",
    "test A; anna works; A queued; anna begins": "Rendering one job on one machine. "
    "A: rendering, 3 of 120 frames",
    "small A; anna works": "One job waits for approval. A: to approve, 0 of 120 frames",
    "small A; anna works; A queued; anna begins; anna did 3": "Rendering one job on one machine. "
    "A: rendering, 3 of 120 frames",
    "submit A; submit B; A deleted": f"One job is waiting, {IDLE} B: waiting, 0 of 120 frames",
    "submit A; anna begins; anna sleeps": f"One job is waiting, {IDLE} A: waiting, 0 of 120 frames",
    "set S 2; member a; member b": f"Two jobs are waiting, {IDLE} S: waiting, 0 of 2 jobs",
    "set S 2; member a; member b; anna begins": "Rendering one job on one machine. "
    "S: rendering, 0 of 2 jobs",
    "set S 2; member a; member b; anna works": "Nothing to render. S: done, 2 jobs",
    "set S 3; member a; anna works": "Nothing to render. S: partly done, 1 of 3 jobs",
    "set S 2; member a; member b; anna works; a deleted": "Nothing to render. "
    "S: partly done, 1 of 2 jobs",
    "set S 2; member a; member b; b failed; anna works": f"{FAILED} "
    "S: failed, 1 of 2 jobs, 1 failed",
    "set S 2; member a; member b; b cancel-requested; anna works": "Nothing to render. "
    "S: canceled, 1 of 2 jobs, 1 canceled",
    "set S 2; member a; a paused; test b; anna works": "One job waits for approval. "
    "S: to approve, 0 of 2 jobs",
    "echo A": f"One job is waiting, {IDLE} A: waiting, 0 of 3 tasks",
    "echo A; anna begins; anna finishes; anna begins": "Rendering one job on one machine. "
    "A: rendering, 1 of 3 tasks",
}
NOTICES = {
    "submit A; anna begins; anna finishes": ["waits-soon"],
    "submit A; A paused": ["waits-paused"],
    "submit A; anna begins": [],
    "submit A; anna begins; anna evaluates": ["evaluating"],
    "submit A; anna begins; anna compiles": ["compiling-kernels"],
    "submit A; anna begins; anna sleeps": ["waits-not-awake"],
    "submit A 1-30; anna spoils render-11-20": ["error"],
    "submit A 1-10; anna begins; anna finishes Dark.; anna works": [""],
    "test A; anna works": ["to-approve"],
    "set S 3; member a; a paused": ["waits-paused", "missing-jobs"],
    "set S 2; member a; member b; anna spoils render-1-10": ["error"],
    "set S 2; member a; a paused; test b; anna works": ["to-approve"],
}


PREPARATIONS = {"evaluates": {"is_evaluating": True}, "compiles": {"compiles": "kernels"}}


@pytest.fixture(scope="module")
def node(
    nothing_left_behind: None, port: int, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[NodeInAThread]:
    """A node without a worker. A job waits as soon as its last task has ended."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(live_state, "BETWEEN_TASKS_MS", 0)
        with NodeInAThread(tmp_path_factory.mktemp("node"), port=port) as node:
            yield node


@pytest.fixture(scope="module")
def watch(node: NodeInAThread, tmp_path_factory: pytest.TempPathFactory) -> Watch:
    """The add-on's view of the farm."""
    cache = tmp_path_factory.mktemp("cache") / "types.json"
    return Watch(submitter=ME, cache_file=cache, find=lambda: Node(node.url))


class Events:
    """Carries out events such as `submit A 1-10` and `anna begins`."""

    def __init__(self, node: NodeInAThread, farm: Farm) -> None:
        self._node = node
        self._farm = farm
        self._jobs: dict[str, str] = {}
        self._workers: dict[str, Worker] = {}
        self._tasks: dict[str, str] = {}
        self._set: dict[str, object] = {}  # of later jobs

    def happen(self, text: str) -> None:
        """Carry out one event after the other."""
        for event in filter(None, text.split("; ")):
            who, what, *more = event.split()
            if who == "set":
                self._set = {"set": {"id": str(uuid.uuid4()), "name": what, "size": int(more[0])}}
            elif who == "member":
                self._submit("submit", what, "1-10")
            elif who in ("submit", "test", "small", "echo"):
                self._submit(who, what, *more)
            elif who in self._jobs:
                self._change_job(self._jobs[who], what, *more)
            else:
                self._work(who, what, *more)
            self._node.look(clock.now_ms())

    def _submit(self, how: str, name: str, frames: str = "1-120") -> None:
        if how == "echo":
            self._jobs[name] = self._farm.submit(name=name, submitter=ME)["id"]
            return
        settings = {
            "frames": frames, "chunk_size": 10, "blendfile": "/film/a.blend", "fps": 24,
            "format": "PNG", "image_file_extension": ".png", "render_output_path": "/film/######",
        }  # fmt: skip
        if "," in frames:
            settings["chunk_size"] = 1
        if how != "submit":
            settings |= {"test_first": True, "test_percentage": 100 if how == "test" else 25}
        job = self._farm.submit(
            name=name, submitter=ME, type="simple-blender-render", settings=settings, **self._set
        )
        self._jobs[name] = job["id"]

    def _change_job(self, job: str, what: str, *more: str) -> None:
        if what == "deleted":
            self._farm.ask("POST", f"/api/p2p/v1/jobs/{job}/bin").says(204)
        elif what == "frames":
            self._farm.ask("POST", f"/api/p2p/v1/jobs/{job}/frames", {"frames": more[0]}).says(200)
        elif what == "priority":
            body = {"priority": int(more[0])}
            self._farm.ask("POST", f"/api/v3/jobs/{job}/setpriority", body).says(204)
        else:
            self._farm.set_job(job, what.replace("paused", "pause-requested")).says(204)

    def _work(self, name: str, what: str, steps: str = "") -> None:
        if name not in self._workers:
            self._workers[name] = self._farm.worker(name, "blender", "misc", "ffmpeg")
        worker = self._workers[name]
        if what == "begins":
            self._tasks[name] = worker.gets()["uuid"]
        elif what in ("did", *PREPARATIONS):
            frame = {} if steps else {"frame": {"done": 0, **PREPARATIONS[what]}}
            worker.report(self._tasks[name], steps_completed=int(steps or 0), **frame).says(204)
        elif what == "finishes":
            notices = [{"values": {"text": steps}}] if steps else []
            worker.report(self._tasks[name], taskStatus="completed", notices=notices).says(204)
        elif what == "fails":
            worker.fails(self._tasks[name])
        elif what == "spoils":
            while (task := worker.ask()).status == 200:
                end = worker.fails if task.json()["name"] == steps else worker.completes
                end(task.json()["uuid"])
                self._node.look(clock.now_ms())
        elif what == "sleeps":
            worker.asked_for("asleep").says(204)
            worker.becomes("asleep").says(204)
        else:
            assert what == "works"
            while (task := worker.ask()).status == 200:
                worker.completes(task.json()["uuid"])
                self._node.look(clock.now_ms())


def clear(node: NodeInAThread, farm: Farm) -> None:
    """Remove all jobs and workers."""
    jobs = node.farm.manager.live_state.jobs
    farm.close()
    node.look(clock.now_ms())
    eventually(lambda: not jobs)


def in_terminal(url: str, command: str, *arguments: str) -> str:
    """Return what a command prints. It has an event loop of its own, hence the thread."""
    with ThreadPoolExecutor(1) as pool:
        run = lambda: CliRunner().invoke(import_command(command), [*arguments, "--manager", url])  # noqa: E731
        return pool.submit(run).result().stdout


def test_page_terminal_and_add_on_say_the_same(
    open_tab: OpenTab, desk: BrowserContext, node: NodeInAThread, watch: Watch
) -> None:
    gone = "Failed to load resource"  # requests about a job that was deleted meanwhile
    home, jobs = open_tab(desk, allowed=gone), open_tab(desk, allowed=gone)
    for tab in (home, jobs):
        resize(tab, 600, 900)
    home.goto(f"{node.url}/")
    jobs.goto(f"{node.url}/jobs?sort=name")
    wrong = []
    farm = Farm(node.url)
    history, past = Events(node, farm), ""
    for events in sorted(FARMS, key=lambda events: events.split("; ")):
        if not events.startswith(past):  # otherwise this farm continues the one before
            clear(node, farm)
            farm = Farm(node.url)
            history, past = Events(node, farm), ""
        history.happen(events.removeprefix(past))
        past = f"{events}; "
        try:
            say_the_same(FARMS[events], home, jobs, node.url, watch)
        except AssertionError as error:
            wrong.append(f"after “{events}”: {str(error).partition('Call log')[0]}")
    farm.close()
    assert wrong == []


@pytest.mark.parametrize("events", NOTICES)
def test_page_terminal_and_add_on_show_the_same_notices(
    open_tab: OpenTab, desk: BrowserContext, node: NodeInAThread, watch: Watch, events: str
) -> None:
    farm = Farm(node.url)
    try:
        Events(node, farm).happen(events)
        [row] = in_thread(watch.refresh).jobs
        assert [one.code for one in row.notices] == NOTICES[events]
        in_panel = [one.text for one in job_notes(row)]
        page = open_tab(desk, allowed="Failed to load resource")
        page.goto(f"{node.url}/jobs/{row.set_id or row.id}")
        on_page = page.locator("job-header")
        state = "" if row.state == "failed" and row.failures else row.state  # progress says it
        expect(on_page).to_contain_text(f"{state} {row.progress}".strip())
        printed = " ".join(in_terminal(node.url, "jobs", row.set_id or row.id).split())
        for notice in row.notices:
            expect(on_page).to_contain_text(notice.details)
            assert notice.text in printed
            assert notice.text in in_panel
        page.goto("about:blank")
    finally:
        clear(node, farm)


def test_a_small_test_frame_is_shown_repeated_and_approved(
    open_tab: OpenTab, desk: BrowserContext, node: NodeInAThread
) -> None:
    farm = Farm(node.url)
    history = Events(node, farm)
    history.happen("small Fern 1,3,5,7; anna works")
    page = open_tab(desk, allowed="Failed to load resource")  # its frames have no pictures
    page.goto(node.url)
    page.locator(".attention").get_by_role("link", name="Fern").click()
    page.get_by_role("region", name="Test frames").get_by_role("button", name="Frame 5").click()
    expect(page.locator("job-task")).to_contain_text("Test frame 5 done", use_inner_text=True)
    page.get_by_role("button", name="Re-render frame 5").click()
    expect(page.locator(".lead")).to_contain_text("waiting")
    history.happen("anna works")
    assert "Fern, to approve." in in_terminal(node.url, "tasks", "Fern")
    assert re.search(r"Fern \((\S+)\): .* flamenco-p2p resume \1", in_terminal(node.url, "status"))
    assert "resumed “Fern”" not in in_terminal(node.url, "journal")
    page.get_by_role("button", name="Render all").click()
    expect(page.locator(".lead")).to_contain_text("waiting")
    assert "waits for approval" not in page.inner_text("body")
    assert "waiting in" not in page.inner_text("job-task")
    history.happen("anna works; Fern frames 7")
    assert "Frame 7 was requested" in in_terminal(node.url, "jobs", "--json")
    history.happen("anna works")
    assert in_terminal(node.url, "tasks", "Fern").startswith("Fern, done.\n")
    history.happen("Fern frames 7; Fern failed")
    assert ") has failed." in in_terminal(node.url, "why", "Fern")
    clear(node, farm)


def say_the_same(said: str, home: Page, jobs: Page, url: str, watch: Watch) -> None:
    headline, _, rows = said.partition(". ")
    headline = headline.removesuffix(".") + "."
    lines = [row.partition(": ")[::2] for row in rows.split("; ") if row]
    if lines:
        expect(home.locator("h1")).to_have_text(headline, timeout=SOON_MS)
    expect(jobs.locator(".job-row")).to_have_count(len(lines), timeout=SOON_MS)
    table = in_terminal(url, "jobs")
    for number, (name, in_panel) in enumerate(lines):
        state = in_panel.replace(" (test)", "")
        row = jobs.locator(".job-row").nth(number)
        expect(row.locator("strong")).to_have_text(name, timeout=SOON_MS)
        expect(row.locator(".state")).to_have_text(state.partition(", ")[0], timeout=SOON_MS)
        expect(row.locator(".far")).to_have_text(state.partition(", ")[2], timeout=SOON_MS)
        in_table = next(line for line in table.splitlines() if f" {name} " in line)
        assert " ".join(state.split(", ", 1)) in " ".join(in_table.split())
    assert headline in in_terminal(url, "status")
    in_blender = {job.name: job_text(job) for job in in_thread(watch.refresh).jobs}
    assert in_blender == {name: state.capitalize() for name, state in lines}
