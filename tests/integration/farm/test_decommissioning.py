"""Stopping a node, and uninstalling the program."""

import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.common.machine.node_search import FOR_ADDON, read_address
from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import copy_known_blenders, final_status
from tests.integration.farm.terminal import LIMIT_S, Farm, command, environment, read_until

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """Return an empty home folder, without data of this program or of Blender."""
    folder = tmp_path / "home"
    folder.mkdir()
    for name in ("HOME", "XDG_CACHE_HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.setenv(name, str(folder))
    for kind in ("CONFIG", "SCRIPTS", "EXTENSIONS", "RESOURCES"):
        if sys.platform == "linux":  # Blender follows the others, and with these it is no fork
            monkeypatch.delenv(f"BLENDER_USER_{kind}", raising=False)
        else:
            monkeypatch.setenv(f"BLENDER_USER_{kind}", str(folder / kind))
    return folder


def test_a_node_is_stopped_by_command(started: Farm) -> None:
    assert "has stopped" in started.run("stop").stdout
    assert started.node is not None
    assert started.node.wait(LIMIT_S) == 0
    assert "You run no node on this machine" in started.run("stop", expect=2).stderr


def test_a_signal_ends_a_node_that_restarts_after_leaving(started: Farm) -> None:
    started.run("leave", "--yes")
    started.node.terminate()
    assert started.node.wait(30) == 0


SIGNALLED_NODE = """
import os, signal, sys, time
from flamenco_p2p.cli import main
def at(event, text, act):
    once = [act]
    sys.addaudithook(lambda e, a: e == event and text in str(a[:2]) and once and once.pop()())
def terminate():
    os.kill(os.getpid(), signal.SIGTERM)
"""
PHASES = {
    "an import that swallows errors": (130, """
class Lock:
    def __del__(self):
        signal.raise_signal(signal.SIGINT)
signal.signal(signal.SIGINT, signal.default_int_handler)
at("import", "cli.node.run", Lock)
"""),
    "a start that hangs": (0, """
from flamenco_p2p.cli.node import signals
signals.START_LIMIT_S = 0.1
at("sqlite3.connect", "", lambda: (terminate(), time.sleep(300)))
"""),
    "the way into an update": (0, """
from flamenco_p2p.farm.software import Build, UpdateOrder
from flamenco_p2p.features.software.updater import Updater
async def run(self):
    build = Build(id="a" * 16, version="90.0")
    self.ready.set_result(UpdateOrder(build=build, source="", attempt=1, trial_s=600))
Updater.run = run
at("os.rename", "state.json", terminate)
"""),
}  # fmt: skip


@pytest.mark.parametrize("phase", PHASES)
def test_a_signal_ends_a_node_in_any_phase(tmp_path: Path, phase: str) -> None:
    status, code = PHASES[phase]
    options = ("--solo", "--no-worker", "--host=127.0.0.1", "--port=0")
    argv = (sys.executable, "-c", f"{SIGNALLED_NODE}{code}main()", *options)
    assert subprocess.call(argv, env=environment(tmp_path), timeout=30) == status


OLDER_COMMAND = """
import flamenco_p2p
flamenco_p2p.__version__ = "0.5.9"
from flamenco_p2p.cli import main
main()
"""


@pytest.mark.parametrize("words", [("stop",), ("uninstall", "--yes")], ids=lambda one: one[0])
def test_a_command_of_another_version_can_end_the_node(
    home: Path, stopped: Farm, words: tuple[str, ...]
) -> None:
    def run(*arguments: str) -> subprocess.CompletedProcess[str]:
        argv = (sys.executable, "-c", OLDER_COMMAND, *arguments)
        variables = environment(stopped.data_dir) | {"PATH": ""}
        return subprocess.run(argv, env=variables, capture_output=True, text=True, timeout=LIMIT_S)

    stopped.start("--no-worker")
    refused = run("jobs")
    assert (refused.returncode, refused.stderr.count("\n")) == (2, 1)
    assert "newer than this command or script (0.5.9)" in refused.stderr
    done = run(*words)
    assert done.returncode == 0, done.stderr
    assert read_address(stopped.data_dir) is None


def test_uninstalling_without_a_node_removes_the_caches(
    home: Path, stopped: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "")
    for name in (f"devices/{0:032}", f"blenders/{0:032}", "digests.db"):
        (home / "flamenco-p2p" / name).parent.mkdir(parents=True, exist_ok=True)
        (home / "flamenco-p2p" / name).touch()
    stopped.run("uninstall", "--yes")
    assert not (home / "flamenco-p2p").exists()


def test_uninstalling_keeps_the_files_of_people_only(
    home: Path, stopped: Farm, small_scene: Path
) -> None:
    copy_known_blenders(home)
    farm = stopped
    farm.start()
    with farm.api() as browser:
        output = browser.ask("POST", "/api/p2p/v1/node/addon").says(200).json()["said"]
    assert output[0].startswith("Installed into Blender")
    assert [*home.rglob("blender_manifest.toml")]
    own = farm.data_dir / "job-types" / "mine.js"
    own.parent.mkdir()
    own.write_text("// mine")
    scenes = [farm.data_dir / place / "my.blend" for place in ("", "work", "shared-storage")]
    for scene in scenes:
        scene.parent.mkdir(exist_ok=True)
        scene.write_bytes(small_scene.read_bytes())
    elsewhere = ("--data-dir", str(home / "elsewhere"), "--manager", farm.url)
    farm.run_apart(*elsewhere, "submit", str(small_scene), "--frames", "1")
    assert final_status(farm, farm.answer("jobs", "last")["id"]) == "completed"

    output = farm.run("uninstall", "--yes", expect=2).stderr
    assert "on this machine only. Get them: flamenco-p2p fetch" in output
    farm.run("fetch", "last", str(home / "frames"))

    output = farm.run("uninstall", "--yes").stdout
    assert f"files that flamenco-p2p did not make: {own.parent}" in output
    assert "pip uninstall flamenco-p2p" in output
    assert farm.node is not None
    assert farm.node.wait(LIMIT_S) == 0
    assert [*(home / "frames").rglob("*.png")]
    assert {path for path in farm.data_dir.rglob("*") if path.is_file()} == {own, *scenes}
    assert not [*home.rglob("*.db"), *home.rglob("blender_manifest.toml")]


def test_an_unfinished_job_of_this_machine_is_named_before_it_leaves(
    home: Path, stopped: Farm, small_scene: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    copy_known_blenders(home)
    anna, bert = stopped, Farm(home)
    anna.start("--no-worker")
    options = ("--host=127.0.0.1", "--port=0", "--no-discovery", "--no-worker", "--name=bert")
    with bert.running(*options, "--join", anna.url.removeprefix("http://")) as node:
        read_until(node, "Submit a scene")
        eventually(lambda: "2 of 2" in bert.run("status").stdout, LIMIT_S)
        bert.run("submit", str(small_scene), "--name", "long")
        monkeypatch.setenv("PATH", "")
        assert "long" not in anna.run("leave", expect=1).stdout  # nobody answers the question
        assert "“long” will not arrive" in bert.run("leave", expect=1).stdout
        for_addon = environment(bert.data_dir) | {FOR_ADDON: "1"}
        done = subprocess.run(
            command("uninstall", "--yes"),
            env=for_addon,
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 2
        assert (
            "“long” will not arrive" in done.stderr.splitlines()[-1]
        )  # the add-on shows this line
        assert bert.run("uninstall", "--yes").stdout.count("Download all") == 1
        assert node.wait(LIMIT_S) == 0


def test_a_stopped_node_is_uninstalled(
    home: Path, stopped: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "")
    stopped.start("--no-worker")
    stopped.stop()
    stopped.run("uninstall", "--yes")
    assert not stopped.data_dir.exists()


def test_a_node_that_cannot_start_is_uninstalled_with_lose_results(
    home: Path, stopped: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PATH", "")
    stopped.data_dir.mkdir()
    (stopped.data_dir / "node.json").write_text('{"private_key": ""}')
    (stopped.data_dir / "flamenco-p2p.toml").write_text("temporary = true\nsolo = true")
    entry = home / "autostart" / "flamenco-p2p.desktop"
    entry.parent.mkdir()
    entry.touch()
    assert "--lose-results" in stopped.run("uninstall", "--yes", expect=2).stderr
    assert entry.exists()
    stopped.run("uninstall", "--yes", "--lose-results")
    assert not stopped.data_dir.exists()
