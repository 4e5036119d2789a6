"""Which program the add-on unpacks and starts, and what it says where none can run."""

import io
import json
import os
import sys
import tarfile
import zipfile
from pathlib import Path
from unittest.mock import Mock

import pytest

from blender_addon.core import own_node, own_program, processes
from blender_addon.core.background import ProgressReporter
from blender_addon.core.errors import FarmError
from blender_addon.core.own_node import NO_DOWNLOAD, read_setup, start_node
from flamenco_p2p.common.machine.addon_notes import note_origin, noted_paths, program_from_addon
from flamenco_p2p.common.machine.blender_variables import remembered_blenders
from flamenco_p2p.common.machine.node_search import DATA_MARK, LEFT_FARMS_FILE, user_folder
from flamenco_p2p.common.versions import version_key
from flamenco_p2p.worker.programs import blender_candidates

pytestmark = [pytest.mark.on_windows, pytest.mark.linux]

START = "Render Farm.app/Contents/MacOS/flamenco-p2p"
PACKAGE = "Render Farm.app/Contents/Resources/python/packages/flamenco_p2p"
COMMITTED = f"{PACKAGE}/committed.txt"
# It has the real installer, and notes other calls. As a node, it ends at once with its environment.
PROGRAM = """#!/bin/sh
[ "$1" = install-unpacked ] && exec "{python}" -m flamenco_p2p.cli "$@"
echo "{name} $*" >> "$HOME/calls"
case "$1" in --version | stop | uninstall) exit {status} ;; esac
env | tr '\\n' ' '; exit 1
"""


@pytest.fixture(autouse=True)
def home(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    """A user without a node. Zips are unpacked as on a Mac."""
    for name in [name for name in os.environ if name.startswith(("XDG_", "FLAMENCO", "SNAP"))]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path / "tools"))
    monkeypatch.setattr(own_program, "CARRIED", tmp_path / "add-on")
    (tmp_path / "add-on").mkdir()
    return tmp_path


def carry(version: str, committed: str = "1", *, system="linux-x86_64", status=0) -> Path:
    """Install an add-on with this program."""
    for old in own_program.CARRIED.iterdir():
        old.unlink()
    path = own_program.CARRIED / f"flamenco-p2p-{version}-{system}.zip"
    start = zipfile.ZipInfo(START)
    start.external_attr = 0o100755 << 16
    with zipfile.ZipFile(path, "w") as archive:
        archive.writestr(
            start,
            PROGRAM.format(python=sys.executable, name=f"{version}/{committed}", status=status),
        )
        archive.writestr(COMMITTED, committed)
        archive.writestr(f"{PACKAGE}/_version.py", f"__version__ = '{version}'")
    return path


def click(**options: str) -> FarmError:
    with pytest.raises(FarmError) as error:
        start_node(ProgressReporter(""), **options)
    return error.value


def calls() -> list[str]:
    """Return the calls since the last question, without the checks of new programs."""
    lines = (file := Path.home() / "calls").read_text().splitlines()
    file.unlink()
    return [line.strip() for line in lines if not line.endswith("--version")]


@pytest.mark.parametrize(
    ("version", "committed", "expected"),
    [
        ("0.10.0", "1", ["0.9.0/50 stop", "0.10.0/1"]),
        ("0.9.0", "600", ["0.9.0/50 stop", "0.9.0/600"]),
        ("0.9.0", "50", ["0.9.0/50"]),
        ("0.9.0", "4", ["0.9.0/50"]),
        ("0.8.0", "600", ["0.9.0/50"]),
    ],
)
def test_only_a_newer_addon_replaces_the_program(version, committed, expected) -> None:
    carry("0.9.0", "50")
    click()
    calls()
    place = own_program.unpacked(os.environ).command
    carry(version, committed)
    assert read_setup().is_outdated == (len(expected) == 2)
    click()
    assert calls() == expected
    assert own_program.unpacked(os.environ).command == place, "autostart and firewall name it"
    assert [one.name for one in own_program.programs_folder(os.environ).iterdir()] == ["current"]


@pytest.mark.parametrize("fault", [Path.unlink, lambda download: download.write_bytes(b"")])
def test_an_older_addon_leaves_a_program_that_has_lost_its_zip(fault) -> None:
    carry("0.9.0")
    click()
    fault(own_program.unpacked(os.environ).download)
    carry("0.8.0")
    assert not read_setup().is_outdated
    click()
    assert calls() == ["0.9.0/1"] * 2


def test_no_update_is_offered_to_a_node_that_a_neighbour_has_updated(home, monkeypatch) -> None:
    monkeypatch.setenv("FLAMENCO_P2P_DATA_DIR", str(home / "data"))
    carry("0.3.0")
    click()
    carry("0.4.0")
    (home / "data/updates").mkdir(parents=True)
    (home / "data" / DATA_MARK).touch()
    for version, is_outdated in (("0.3.5", True), ("0.5.0", False)):
        state = {"current": {"version": version, "committed_s": 1}}
        (home / "data/updates/state.json").write_text(json.dumps(state))
        assert read_setup().is_outdated == is_outdated


def test_the_commit_of_a_download_for_linux_is_found_behind_its_script(home) -> None:
    packed, entry = io.BytesIO(), tarfile.TarInfo("program/lib/flamenco_p2p/committed.txt")
    entry.size = 2
    with tarfile.open(fileobj=packed, mode="w:gz") as archive:
        archive.addfile(entry, io.BytesIO(b"77"))
    (file := home / "flamenco-p2p-0.3.0-linux-x86_64").write_bytes(b"exit\n" + packed.getvalue())
    assert own_program._rank(file) == (version_key("0.3.0"), 77)


@pytest.mark.parametrize("fault", ["does not run", "cut off"])
def test_a_bad_new_program_leaves_the_old_one_and_its_node(fault: str) -> None:
    carry("0.3.0")
    click()
    calls()
    new = carry("0.4.0", status=1)
    if fault == "cut off":
        new.write_bytes(new.read_bytes()[:-30])
    click()
    new.unlink()
    click()
    assert calls() == ["0.3.0/1"]
    assert [one.name for one in own_program.programs_folder(os.environ).iterdir()] == ["current"]


def test_a_lost_file_is_unpacked_again_even_without_the_addons_download() -> None:
    download = carry("0.3.0")
    click()
    download.unlink()
    (lost := own_program.unpacked(os.environ).folder / COMMITTED).unlink()
    click()
    assert lost.exists()


def test_an_installed_program_comes_first(home) -> None:
    carry("0.3.0")
    (installed := home / ".local/bin/flamenco-p2p").parent.mkdir(parents=True)
    installed.write_text(PROGRAM.format(python=sys.executable, name="installed", status=0))
    installed.chmod(0o755)
    assert not read_setup().is_unpacked
    click()
    assert calls() == ["installed", "0.3.0/1"]


def test_a_node_is_told_to_join_until_it_has_left_its_farm(home, monkeypatch) -> None:
    monkeypatch.setenv("FLAMENCO_P2P_DATA_DIR", str(home))
    carry("0.3.0")
    click(farm="http://10.0.0.7:8080/as/secret")
    for name in (DATA_MARK, "node.json"):
        (home / name).touch()
    click(farm="http://10.0.0.7:8080")
    (home / LEFT_FARMS_FILE).touch()
    click(farm="http://10.0.0.7:8080")
    assert calls() == [*["0.3.0/1 --join 10.0.0.7:8080"] * 2, "0.3.0/1"]


@pytest.mark.parametrize(
    ("online", "farm", "is_alone"),
    [([1], "", True), ([1] * 99, "http://anna", True), ([1, 1, 2], "http://anna", False)],
)
def test_a_start_tells_whether_the_machine_has_found_another(online, farm, is_alone) -> None:
    answers = [{"manager": "bert", "nodes": [{"online": True}] * count} for count in online]
    said = own_node.describe_start(Mock(cluster=Mock(side_effect=answers)), Mock(), farm)
    assert ("alone" in said, "for the farm" in said) == (is_alone, not is_alone)


def test_blenders_variables_reach_that_blender_but_not_the_node(home, monkeypatch) -> None:
    carry("0.3.0")
    (blender := home / "anywhere").touch()
    for name in ("PYTHONPATH", "LD_LIBRARY_PATH", "OCIO", "BLENDER_SYSTEM_PYTHON", "SSL_CERT_FILE"):
        monkeypatch.setenv(name, "/of-blender/certifi/x")
    monkeypatch.setenv("CUDA_VISIBLE_DEVICES", "1")
    seen = click(blender=str(blender)).problem
    assert "CUDA_VISIBLE_DEVICES=1" in seen
    assert "of-blender" not in seen
    (script,) = remembered_blenders(user_folder(os.environ))
    assert "LD_LIBRARY_PATH=/of-blender" in script.read_text()
    assert ("installed", str(script)) in blender_candidates(())
    blender.unlink()
    assert ("installed", str(script)) not in blender_candidates(())


@pytest.mark.parametrize(
    ("blender", "variables", "system", "named"),
    [
        (r"C:\Program Files\WindowsApps\Blender\blender.exe", {}, "linux-x86_64", "Store"),
        ("/app/blender", {"FLATPAK_ID": "org.blender.Blender"}, "linux-x86_64", "Flatpak"),
        ("/snap/blender/7/blender", {"SNAP": "/snap/blender/7"}, "linux-x86_64", "Snap"),
        ("/opt/blender", {"SNAP": "/snap/code/7"}, "windows-x64", "another system"),
    ],
)
def test_where_no_node_can_run_nothing_is_unpacked(blender, variables, system, named, home) -> None:
    carry("0.3.0", system=system)
    environ = {**os.environ, **variables}
    obstacle = read_setup(blender, environ).obstacle
    assert named in obstacle.problem
    assert all(0 < len(line.split()) <= 10 for line in (obstacle.problem, obstacle.remedy))
    assert click(blender=blender, environ=environ).problem == obstacle.problem
    assert not (home / ".local").exists()


def test_an_intel_mac_and_an_addon_without_a_node_name_another_way(monkeypatch) -> None:
    assert read_setup().obstacle == NO_DOWNLOAD
    carry("0.3.0", system="macos-arm64")
    monkeypatch.setattr(sys, "platform", "darwin")
    for processor, obstacle in (("x86_64", own_node.INTEL_MAC), ("arm64", None)):
        monkeypatch.setattr("platform.machine", lambda processor=processor: processor)
        assert own_node._download("", {})[1] == obstacle


def test_a_blocked_library_is_recognised_in_any_language() -> None:
    failure = "ImportError: DLL load failed while importing _core: Eine Richtlinie hat blockiert."
    with pytest.raises(processes.Blocked):
        processes.run((sys.executable, "-c", f"exit({failure!r})"), os.environ)


def test_the_program_stays_if_its_node_refuses_to_leave(home) -> None:
    carry("0.3.0")
    click()
    start = Path(own_program.unpacked(os.environ).command[0])
    whole = start.read_text()
    start.write_text(whole.replace("exit 0", "exit 2"))
    with pytest.raises(own_program.NotRemoved):
        own_program.remove(os.environ, lose_results=False)
    start.write_text(whole)
    own_program.remove(os.environ, lose_results=True)
    assert calls()[1:] == ["0.3.0/1 uninstall --yes", "0.3.0/1 uninstall --yes --lose-results"]
    assert not user_folder(os.environ).exists()


@pytest.mark.parametrize("is_first", [True, False])
def test_only_a_program_that_the_addon_unpacks_first_has_come_with_it(is_first: bool) -> None:
    carry("1.0.0")
    click()
    if not is_first:
        note_origin(os.environ, is_from_addon=False)  # as the lines of `/get` do
    carry("2.0.0")
    click()
    assert (program_from_addon(os.environ) is not None) == is_first
    assert [*noted_paths(os.environ, ".addon")] == [own_program.CARRIED.parent]
