"""However a machine goes, page, panel and all commands say the same about it.

Two real nodes run in a time lapse on a network of their own. Each has a task, and a third waits.
"""

import asyncio
import re
import socketserver
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from select import select

import pytest
from playwright.sync_api import BrowserContext, Page, expect

from blender_addon.core.farm_client import FarmClient
from blender_addon.core.find_node import Node
from blender_addon.core.formatting import absence_lines
from blender_addon.core.watch import Watch
from flamenco_p2p.cli.jobs.progress import Display, JobProgress
from flamenco_p2p.cli.jobs.watch import _Watcher
from flamenco_p2p.library.target import TargetNode
from tests.integration.farm.desktops import write_authority, x_server
from tests.integration.network.lab.machine import PORT
from tests.integration.network.lab.namespaces import can_make_networks
from tests.integration.network.lab.studio import Studio
from tests.integration.page.conftest import OpenTab
from tests.integration.page.farm import eventually, in_thread
from tests.integration.page.test_same_everywhere import in_terminal

WORKERS = "/api/v3/worker-mgt/workers"
TIMEOUT_S = 40
MOVES = r"; “sleep” moves to another machine in \d+ s at the latest, if one is free by then"
MOVES_SOON = (
    r"; “sleep” moves to another machine as soon as one is idle, or back to the queue in \d+ s"
)
SILENT = "not responding"
WAKES = "(: asleep, or behind a firewall; the farm tries to wake it when needed)?"
NO_NETWORK = "This machine is not connected to a network"
ENDED = "off: flamenco-p2p has ended there"


@contextmanager
def tunnel(studio: Studio) -> Iterator[str]:
    """Yield an address here that leads to the first machine's node."""

    class Forward(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), studio.lan.connect(0, "127.0.0.1", PORT, 20) as node:
                other = {node: self.request, self.request: node}
                while not ended.is_set():
                    for end in select([*other], [], [], 0.5)[0]:
                        if not (data := end.recv(65536)):
                            return
                        other[end].sendall(data)

    ended = threading.Event()
    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Forward) as server:
        threading.Thread(target=server.serve_forever).start()
        try:
            yield f"http://127.0.0.1:{server.server_address[1]}"
        finally:
            ended.set()
            server.shutdown()


class Onlooker:
    """Looks at bert from anna's machine."""

    def __init__(self, studio: Studio, url: str, page: Page) -> None:
        self.studio, self.url, self.page = studio, url, page
        self.anna = studio.machines[0]
        self.time = studio.begin_time_lapse()

    def submit(self, name: str, submitter: str, seconds: int) -> str:
        settings = {"message": name, "sleep_duration_seconds": seconds, "sleep_repeats": 3}
        job = {"name": name, "type": "echo-sleep-test", "submitter_platform": "linux"}
        job |= {"submitter": submitter, "settings": settings}
        return self.anna.ask("POST", "/api/v3/jobs", job).json()["id"]

    def completes(self, job: str) -> None:
        path = f"/api/v3/jobs/{job}"
        self.studio.wait(lambda: self.anna.get(path)["status"] == "completed", "the job is done")

    def workers(self) -> dict[str, dict]:
        return {one["name"]: one for one in self.anna.get(f"{WORKERS}?search=")["workers"]}

    def both_render(self) -> None:
        self.studio.wait_one_farm()
        self.studio.wait(
            lambda: (
                [one["presence"]["state"] for one in self.workers().values()] == ["rendering"] * 2
            ),
            "both render",
        )

    def reads(self, state: str, soon: str, at_last: str) -> None:
        """Check what all say after five seconds, and after the timeout."""
        self.time.sleep(5)
        self._all_say(state, soon)
        self.time.sleep(TIMEOUT_S)
        self._all_say(state, at_last)

    def _messages_while_waiting(self) -> list[str]:
        """Return what `submit --wait` says in two polls."""
        [job] = self.anna.get("/api/v3/jobs?search=shot")["jobs"]
        display, messages = Display(), []
        display.message = messages.append
        watcher = _Watcher(
            TargetNode(Path("nowhere"), self.url), JobProgress(job["id"], "shot"), display
        )
        with ThreadPoolExecutor(1) as pool:  # Playwright has this thread's event loop
            for _ in range(2):
                pool.submit(asyncio.run, watcher.poll()).result()
        return messages

    def _all_say(self, state: str, text: str) -> None:
        [in_panel] = absence_lines(FarmClient(Node(self.url)).workers("anna", {}))
        assert re.fullmatch(rf"bert is {text}\.", in_panel)
        headline = "Rendering one job on one machine."
        status = in_terminal(self.url, "status")
        assert re.search(rf"bert is {text}\.", status)
        assert headline in status
        assert f"1 {state}" in status
        assert f"Connected: {1 if state in (SILENT, 'off') else 2} of 2" in status
        workers = in_terminal(self.url, "workers")
        assert re.search(rf"bert +{state}", workers)
        assert re.search(text, workers)
        assert not re.search(rf"bert +{state} +sleep", workers)  # it does not work on that
        why = in_terminal(self.url, "why", "shot")
        assert re.search(rf"bert(: It)? is {text}\.", why)
        assert f"{'The job' if 'moves' in text else 'It'} runs on anna." in why
        assert NO_NETWORK not in status
        if "moves" in text:
            assert re.search(rf"bert is {text}\.", in_terminal(self.url, "running"))
            [while_waiting] = self._messages_while_waiting()
            assert re.fullmatch(rf"bert is {text}\.", while_waiting)
        row = self.page.locator(".machine-list li", has_text="bert").locator(".dim")
        expect(row).to_have_text(re.compile(f"^{text}(, stopped at .*)?$"), timeout=4000)
        expect(self.page.locator("h1")).to_have_text(headline, timeout=4000)


@pytest.mark.Xvfb
@pytest.mark.network
@pytest.mark.skipif(not can_make_networks(), reason="Network namespaces cannot be created here")
def test_all_agree_however_a_machine_goes(
    open_tab: OpenTab, desk: BrowserContext, tmp_path: Path
) -> None:
    with x_server(tmp_path) as display, Studio(tmp_path, 2) as studio, tunnel(studio) as url:
        look = Onlooker(studio, url, open_tab(desk, allowed="Failed to load resource"))
        anna, bert = studio.machines
        write_authority(tmp_path / "authority", display)  # a new display counts as just touched
        bert.environ = {"DISPLAY": f":{display}", "XAUTHORITY": str(tmp_path / "authority")}
        for machine in (bert, anna):
            machine.start(worker=True)
            studio.wait_one_farm([one for one in studio.machines if one.runs])
        in_terminal(url, "settings", "worker_timeout", f"{TIMEOUT_S}s")
        look.completes(look.submit("earlier", "bea@bert", 0))
        studio.wait(lambda: len(look.workers()) == 2, "both have a worker")
        in_terminal(url, "use", "bert", "always")
        look.submit("shot", "ann@anna", 100_000)
        look.both_render()
        studio.wait_voters(2)
        look.page.goto(url)

        assert studio.manager() is bert  # loses its power
        studio.lan.isolate(bert.number)
        bert.kill()
        look.reads(SILENT, SILENT + MOVES, SILENT + WAKES)
        studio.lan.heal()
        bert.start(worker=True)
        look.both_render()

        bert.pause()  # the lid
        look.reads(SILENT, SILENT + MOVES, SILENT + WAKES)
        bert.resume()
        look.both_render()

        for end, soon, at_last in (
            (bert.kill, ENDED + MOVES_SOON, ENDED),
            (bert.stop, "off", "off"),
        ):
            end()
            look.reads("off", soon, at_last)
            bert.start(worker=True)
            look.both_render()

        in_terminal(url, "worker", "bert", "stop", "--now")
        look.reads("not rendering", *["on, but not rendering"] * 2)
        bert.stop()
        bert.start(worker=True)
        look.both_render()

        schedule = f"{WORKERS}/{look.workers()['bert']['id']}/sleep-schedule"
        always = {"is_active": True, "days_of_week": "", "start_time": "", "end_time": ""}
        anna.ask("POST", schedule, always)
        look.reads("asleep", "asleep", "asleep")
        anna.ask("POST", schedule, always | {"is_active": False})
        in_terminal(url, "worker", "bert", "wake")
        look.both_render()

        in_terminal(url, "use", "bert", "idle", "--away-after", "1h")
        look.reads("in use", *["in use; “sleep” waits there"] * 2)
        look.completes(look.submit("own", "bea@bert", 0))
        in_terminal(url, "use", "bert", "always")
        look.both_render()

        studio.lan.link(bert.number, up=False)
        look.reads(SILENT, SILENT + MOVES, SILENT + WAKES)

        anna.pause()  # she serves the page
        expect(look.page.locator("farm-status")).to_contain_text("no answer from anna")
        anna.resume()
        expect(look.page.locator("farm-status")).to_contain_text("connected to anna")

        in_terminal(url, "use", "anna", "never")
        eventually(lambda: "Nothing is running on machines that" in in_terminal(url, "running"))
        assert "Not responding: bert" in anna.run("pause", "--farm")
        in_terminal(url, "resume", "--farm")
        waiting = look.page.locator(".waiting .why")
        expect(waiting).to_contain_text("anna is set to never render, bert is not responding.")
        expect(waiting).not_to_contain_text("in use")

        look.page.locator(".machine-list").get_by_role("link", name="bert").click()
        expect(look.page.locator("body")).to_contain_text(re.compile("It (is not conn|was last)"))

        look.page.goto(f"{url}/machines")
        expect(look.page.locator(".data-status")).to_contain_text("reaches no other machine")

        studio.lan.link(anna.number, up=False)
        look.time.sleep(5)
        expect(look.page.locator("farm-banner")).to_contain_text(NO_NETWORK)
        for command in (["status"], ["workers"], ["why", "shot"]):
            assert in_terminal(url, *command).startswith(NO_NETWORK)
        assert "they do not know of this change" in anna.run("pause", "shot")
        panel = Watch(submitter="", cache_file=tmp_path / "types", find=lambda: Node(url))
        assert in_thread(panel.refresh).disconnected.startswith(NO_NETWORK)
        look.page.goto("about:blank")
