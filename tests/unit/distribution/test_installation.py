"""The command and the menu entry of the download for Linux, and their removal."""

import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.cli.node.removal import remove_program
from flamenco_p2p.common.machine.own_folders import MARK, list_text
from flamenco_p2p.distribution.installation import Shortcuts, lasting_command, users_place
from flamenco_p2p.distribution.replacing import files_in

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems have an installer")


@pytest.fixture
def shortcuts(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Shortcuts:
    """This process runs from a user's folder, whose program prints its first argument."""
    home = tmp_path / 'a "home" for $5, 100%'
    place = home / ".local/share/flamenco-p2p/program/current"
    (place / "bin").mkdir(parents=True)
    (place / "bin/flamenco-p2p").write_text("#!/bin/sh\necho started $1\n")
    (place / "bin/flamenco-p2p").chmod(0o755)
    (place / "CONTENTS.txt").touch()
    (place / MARK).write_bytes(list_text(place.name, files_in(place)))
    monkeypatch.setenv("HOME", str(home))
    monkeypatch.setattr(sys, "prefix", str(place / "python"))
    return Shortcuts(place, home)


def output_of(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def test_the_program_gets_a_command_and_a_menu_entry(shortcuts: Shortcuts) -> None:
    shortcuts.write()
    assert output_of(str(shortcuts.home / ".local/bin/flamenco-p2p"), "here") == "started here"
    entry = shortcuts.home / ".local/share/applications/flamenco-p2p.desktop"
    lines = entry.read_text().splitlines()
    (start,) = (line.removeprefix("Exec=") for line in lines if line.startswith("Exec="))
    # Decode the entry as desktops do: first escapes, then quotes.
    command = start.replace("\\\\", "\\").replace("%%", "%")
    assert output_of("sh", "-c", command) == "started --open"


def test_a_program_that_is_being_installed_names_its_place_for_the_login(
    shortcuts: Shortcuts, monkeypatch: pytest.MonkeyPatch
) -> None:
    (staged := shortcuts.place.with_name("current.new") / "files").mkdir(parents=True)
    (staged / "CONTENTS.txt").touch()
    monkeypatch.setattr(sys, "prefix", str(staged / "python"))
    assert users_place() == shortcuts.place
    assert output_of(*lasting_command(), "here") == "started here"


@pytest.mark.parametrize("has_other_command", [False, True])
def test_everything_is_removed_except_another_installations_command(
    has_other_command: bool, shortcuts: Shortcuts
) -> None:
    if has_other_command:
        shortcuts.command.parent.mkdir()
        shortcuts.command.write_text("another installation's")
    shortcuts.write()
    remove_program()
    left = [path.read_text() for path in shortcuts.home.rglob("*") if not path.is_dir()]
    assert left == ["another installation's"] * has_other_command
    assert not shortcuts.place.parents[1].exists()
