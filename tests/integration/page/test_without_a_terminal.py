"""What once needed a command or the settings file has a place on the page."""

import asyncio
import re
import socket
import sys
import tomllib
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path
from threading import Thread

import pytest
from playwright.sync_api import expect

from flamenco_p2p.api import own_commands
from flamenco_p2p.api.files import fetching
from flamenco_p2p.cluster.network.discovery import Discovery
from flamenco_p2p.farm.ids import format_id
from flamenco_p2p.farm.software import Build
from flamenco_p2p.features.software import updates
from tests.integration.farm.api.files.test_outputs import P2P, PICTURE
from tests.integration.farm.api.node_in_a_thread import NodeInAThread
from tests.integration.farm.api.requests import Farm
from tests.integration.page.accessibility import serious_violations
from tests.integration.page.farm import eventually, in_thread
from tests.integration.page.tabs import open_menu, press_in_menu
from tests.integration.page.test_frames_folder import deliver_frame

REFUSED = "Failed to load resource"
WITHOUT_BLENDER = """
import asyncio
from flamenco_p2p.cli import main, selftest
selftest.find_programs = lambda _: asyncio.sleep(0, selftest.Programs())
main()
"""  # the selftest's own tests render
NEWER = Build(id="b" * 16, version="91.0")
STRANGER = {"X-Forwarded-For": "192.0.2.1"}


@pytest.fixture
def page(open_tab, desk):
    return open_tab(desk, allowed=REFUSED)


@pytest.fixture(autouse=True)
def _network_without_multicast(monkeypatch):
    monkeypatch.setattr(Discovery, "run", lambda _: asyncio.Event().wait())


def unfound(folder, name, **settings):
    """Return a node that finds no other, and has not been used."""
    return NodeInAThread(folder / name, name=name, solo=False, **settings)


def join(page, address):
    form = page.locator("join-by-address")
    form.get_by_label("Join by address").fill(address)
    form.get_by_role("button", name="Join").click()
    return form


def own_route(node, path):
    return Farm(node.url).ask("GET", f"{P2P}/{path}").says(200).json()


def names(node):
    return sorted(one["name"] for one in own_route(node, "cluster")["nodes"])


@contextmanager
def other_program():
    with HTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as server:
        Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()


def test_a_new_machine_joins_by_address_and_wrong_addresses_are_explained(page, tmp_path):
    with unfound(tmp_path, "anna", farm="Studio") as anna, unfound(tmp_path, "ben") as ben:
        Farm(anna.url).submit()
        page.goto(f"{ben.url}/machines")
        open_menu(page, "Add a machine")
        with socket.create_server(("127.0.0.1", 0)) as closed:
            free_port = closed.getsockname()[1]
        expect(join(page, f"127.0.0.1:{free_port}")).to_contain_text("no node runs there")
        with other_program() as port:
            expect(join(page, f"127.0.0.1:{port}")).to_contain_text("Another program answers")
        expect(join(page, ben.url)).to_contain_text("That is this machine.")
        expect(join(page, "the big one")).to_contain_text("is no address of a machine")
        assert serious_violations(page) == []

        form = join(page, f" {anna.url.rstrip('/')}/get ")
        expect(form).to_contain_text("“anna” are in one farm now")
        assert names(ben) == names(anna) == ["anna", "ben"]
        assert ben.config.join == ()


def test_two_farms_with_jobs_merge_only_after_a_question(page, tmp_path):
    with unfound(tmp_path, "anna") as anna, unfound(tmp_path, "ben") as ben:
        jobs = {Farm(one.url).submit()["id"] for one in (anna, ben)}
        page.goto(f"{ben.url}/machines")
        open_menu(page, "Add a machine")
        form = join(page, anna.url)
        expect(form).to_contain_text("“anna” has a farm of its own.")
        assert names(ben) == ["ben"]
        form.get_by_role("button", name="Merge the farms").click()
        expect(form).to_contain_text("in one farm now")
        eventually(lambda: {j["id"] for j in Farm(ben.url).get("/jobs")["jobs"]} == jobs)


def test_a_locked_farm_is_joined_with_its_address_and_a_code(page, tmp_path):
    with unfound(tmp_path, "anna") as anna, unfound(tmp_path, "ben") as ben:
        Farm(ben.url).submit()
        Farm(anna.url).ask("POST", f"{P2P}/access/lock", {}).says(200)
        code = Farm(anna.url).ask("POST", f"{P2P}/access/codes", {}).json()["code"]
        page.goto(f"{ben.url}/machines")
        open_menu(page, "Add a machine")
        form = join(page, anna.url)
        form.get_by_label("Code").fill(code)
        form.get_by_role("button", name="Join").click()
        eventually(lambda: names(anna) == ["anna", "ben"])


def test_another_machine_is_renamed_and_gets_a_lower_disk_limit(page, tmp_path):
    with (
        unfound(tmp_path, "anna") as anna,
        unfound(tmp_path, "ben", join=(anna.url,), worker=True) as ben,
    ):
        farm, settings = Farm(anna.url), page.locator(".machine-settings")

        def workers():
            return [one["name"] for one in farm.get("/worker-mgt/workers")["workers"]]

        def enter(label, value):
            settings.get_by_label(label).fill(value)
            settings.get_by_label(label).blur()

        eventually(lambda: workers() == ["ben"])
        before = own_route(ben, "node/files")["quota_bytes"]
        page.goto(f"{anna.url}/machines/{format_id(ben.farm.node_id)}")
        enter("Name", "ANNA")
        expect(page.get_by_text("Another machine is called “ANNA”.")).to_be_visible()
        expect(settings.get_by_label("Name")).to_have_value("ben")
        name = 'Büro "2" <b>'
        enter("Name", name)
        title = re.compile(rf"^\s*{re.escape(name)}\s*(Manager of the farm\s*)?$")  # either may win
        expect(page.locator("machine-view h1")).to_have_text(title)
        eventually(lambda: workers() == [name])

        enter("Disk limit", "5")
        expect(page.get_by_text("keeps at most")).to_be_visible()
        assert own_route(ben, "node/files")["quota_bytes"] == pytest.approx(before / 4)
        settings.get_by_label("Always denoise on GPU").check()
        expect(page.get_by_text("denoise on the graphics card")).to_be_visible()
        assert serious_violations(page) == []
        page.goto("about:blank")
    saved = tomllib.loads((tmp_path / "ben" / "flamenco-p2p.toml").read_text("utf-8"))
    assert saved == {"name": name, "disk_percent": 5, "denoise_on_gpu": True}


def test_an_update_is_undone_from_the_list_of_machines(page, tmp_path, monkeypatch):
    folder = tmp_path / "ben"
    package = updates.build_folder(folder, NEWER) / "flamenco_p2p"
    package.mkdir(parents=True)
    (package / "__init__.py").touch()
    former = updates.FormerVersion(build=None, formats=updates.data_formats())
    in_thread(updates.write_state, folder, updates.UpdateState(current=NEWER, former=former))
    monkeypatch.setattr(updates, "is_running", NEWER.__eq__)
    with unfound(tmp_path, "anna") as anna, unfound(tmp_path, "ben", join=(anna.url,)):
        page.goto(f"{anna.url}/machines")
        page.locator("farm-update summary", has_text="Version").click()
        page.get_by_role("button", name="Undo the update").click()
        page.get_by_role("button", name="Yes").click()
        expect(page.locator("farm-update")).to_contain_text("ben finishes its frames, then goes")
        assert in_thread(updates.read_state, folder).current is None
        page.goto("about:blank")


def test_results_that_cannot_be_delivered_are_fetched_into_another_folder(
    page, tmp_path, monkeypatch
):
    opened = []
    monkeypatch.setattr(fetching, "open_folder", opened.append)
    with NodeInAThread(tmp_path / "anna") as node:
        (tmp_path / "renders").write_text("a file is where the folder should be")
        job = deliver_frame(node, tmp_path / "renders")
        page.goto(f"{node.url}/jobs/{job}")
        press_in_menu(page, "Fetch results")
        dialog = page.get_by_role("dialog", name="Fetch results")
        folder = dialog.get_by_label("Folder on this machine")
        assert Path(folder.input_value()).parent.name == "Downloads"
        folder.fill("frames")
        folder.press("Enter")
        expect(dialog).to_contain_text("That is no whole path")
        assert serious_violations(page) == []
        folder.fill(f'"{tmp_path / "für Anna"}"')
        dialog.get_by_role("button", name="Fetch").press("Enter")
        expect(dialog).to_be_hidden()
        page.goto("about:blank")
    assert (tmp_path / "für Anna" / "0001.png").read_bytes() == PICTURE
    assert opened == [tmp_path / "für Anna"]


def test_a_report_of_a_problem_is_shown_and_saved(page, tmp_path, monkeypatch):
    program = (sys.executable, "-c", WITHOUT_BLENDER)
    monkeypatch.setattr(own_commands, "program_command", lambda: program)
    (tmp_path / "flamenco-p2p.toml").write_text("discovery = false")
    with NodeInAThread(tmp_path, name="annas-desk") as node:
        (tmp_path / "logs").mkdir(exist_ok=True)
        (tmp_path / "logs" / "node.log").write_text("annas-desk has lost 10.1.2.3 <b>")
        page.goto(node.url)
        with page.expect_download() as saving:
            press_in_menu(page, "Report a problem", "Menu")
        report = Path(saving.value.path()).read_text("utf-8")
        assert saving.value.suggested_filename.startswith("flamenco-p2p-report-")
        assert page.get_by_label("The report").text_content() == report
        expect(page.get_by_role("dialog")).to_contain_text("whoever looks after your farm")
        assert serious_violations(page) == []
        page.goto("about:blank")
    assert "- failed: This machine has the programs to render" in report
    assert "- passed: A node starts" in report
    assert "“(machine 1)” is running" in report
    assert "(machine 1) has lost (address) <b>" in report


def test_only_the_user_of_a_machine_reports_joins_and_fetches_there(node):
    farm = Farm(node.url)
    job = farm.submit()["id"]
    for method, path, body in (
        ("POST", "node/report", None),
        ("GET", "node/report", None),
        ("POST", "node/join-by-address", {"address": "127.0.0.1:9"}),
        ("POST", f"jobs/{job}/fetch", {"folder": "/x"}),
        ("GET", f"jobs/{job}/fetch", None),
    ):
        farm.ask(method, f"{P2P}/{path}", body, headers=STRANGER).says(403)
