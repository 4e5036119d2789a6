"""Starting the node when its user logs in, by the real command and a desktop's own entry."""

import os
import subprocess
from pathlib import Path

import pytest

from tests.integration.farm.api.requests import eventually
from tests.integration.farm.studio import copy_known_blenders
from tests.integration.farm.terminal import LIMIT_S, Farm, environment

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes")

PATH = "/api/p2p/v1/node/autostart"


@pytest.fixture
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """An empty home folder, on a system without an instance of systemd for its user."""
    folder, programs = tmp_path / "home", tmp_path / "programs"
    folder.mkdir()
    programs.mkdir()
    (programs / "systemctl").write_text("#!/bin/sh\nexit 1\n")
    (programs / "systemctl").chmod(0o755)
    monkeypatch.setenv("PATH", f"{programs}{os.pathsep}{os.environ['PATH']}")
    monkeypatch.setenv("HOME", str(folder))
    monkeypatch.setenv("XDG_CURRENT_DESKTOP", "XFCE")
    for name in ("XDG_CACHE_HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"):
        monkeypatch.delenv(name, raising=False)
    return folder


def start_as_a_session(home: Path, data_dir: Path) -> subprocess.Popen[str]:
    """Run the entry's command as a desktop does; its data folder is only named in the command."""
    (entry,) = (home / ".config/autostart").iterdir()
    (line,) = (line for line in entry.read_text().splitlines() if line.startswith("Exec="))
    variables = environment(data_dir)
    del variables["FLAMENCO_P2P_DATA_DIR"]
    command = line.removeprefix("Exec=").replace("\\\\", "\\").replace("%%", "%")
    return subprocess.Popen(
        ("sh", "-c", f"exec {command}"), env=variables, cwd=home, text=True,
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
    )  # fmt: skip


def test_the_node_starts_with_the_session_once(home: Path, stopped: Farm) -> None:
    assert "does not start by itself" in stopped.run("autostart").stdout
    for _ in range(2):
        assert "starts when you log in" in stopped.run("autostart", "on").stdout
    stopped.data_dir.mkdir()
    settings = 'host = "127.0.0.1"\nport = 0\nsolo = true\nworker = false\n'
    (stopped.data_dir / "flamenco-p2p.toml").write_text(settings)
    stopped.node = start_as_a_session(home, stopped.data_dir)
    address = stopped.data_dir / "address"
    eventually(address.exists, LIMIT_S)
    with stopped.api() as browser:
        browser.get("/version")

    second = start_as_a_session(home, stopped.data_dir)
    output, _ = second.communicate(timeout=LIMIT_S)
    assert (second.returncode, output.count("\n")) == (0, 1)
    assert "running already" in output

    assert "does not start by itself" in stopped.run("autostart", "off").stdout
    assert not (home / ".config").exists()


def test_the_page_and_uninstalling_change_the_start_at_login(home: Path, stopped: Farm) -> None:
    copy_known_blenders(home / ".cache")
    stopped.start("--no-worker")
    with stopped.api() as browser:
        assert browser.ask("GET", PATH).says(200).json()["is_on"] is False
        assert browser.ask("PUT", PATH, {"is_on": True}).says(200).json()["is_on"] is True
        entry = Path(browser.ask("GET", PATH).json()["started_by"])
        assert str(stopped.data_dir) in entry.read_text()
        assert '"--name=anna"' in entry.read_text()
        browser.ask("PUT", PATH, {"is_on": False}).says(200)
        assert not entry.exists()
    assert "--solo --no-worker" in stopped.run("autostart", "on").stderr
    assert '"--no-worker"' in entry.read_text()
    output = stopped.run("uninstall", "--yes").stdout
    assert str(entry) in output
    assert "The farm has no other machine: this is the only copy" in output
    assert not entry.exists()


def test_only_this_machines_node_can_be_set(home: Path, stopped: Farm) -> None:
    elsewhere = ("--manager", "http://127.0.0.1:9", "autostart", "on")
    assert "Leave out --manager" in stopped.run(*elsewhere, expect=2).stderr
    assert "--boot needs" in stopped.run("autostart", "--boot", expect=2).stderr
    assert [*home.iterdir()] == []
