"""The files that the download for Linux installs in the user's home folder, and their removal."""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from flamenco_p2p.common.machine.own_folders import MARK, list_text, make_folder
from flamenco_p2p.distribution import installation
from flamenco_p2p.distribution.installation import Installation
from flamenco_p2p.distribution.replacing import files_in

pytestmark = pytest.mark.skipif(sys.platform != "linux", reason="other systems have an installer")


def version(home: Path, name: str) -> Installation:
    """Return an installation with a version of the program that prints its name."""
    program = home / ".local/share/flamenco-p2p/program" / name
    (program / "bin").mkdir(parents=True)
    (program / "bin/flamenco-p2p").write_text(f"#!/bin/sh\necho {name} $1\n")
    (program / "bin/flamenco-p2p").chmod(0o755)
    (program / f"flamenco-p2p-{name}-linux").touch()
    (program / MARK).write_bytes(list_text(name, files_in(program)))
    return Installation(program, home)


def names_in(folder: Path) -> list[str]:
    return sorted(path.name for path in folder.iterdir())


def output_of(*command: str) -> str:
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout.strip()


def test_the_program_gets_a_command_and_a_menu_entry(tmp_path: Path) -> None:
    home = tmp_path / 'a "home" for $5, 100%'
    version(home, "0.1.1-a").update()
    new = version(home, "0.1.2-b")
    new.update()
    assert output_of(str(home / ".local/bin/flamenco-p2p"), "here") == "0.1.2-b here"
    lines = (home / ".local/share/applications/flamenco-p2p.desktop").read_text().splitlines()
    (start,) = (line.removeprefix("Exec=") for line in lines if line.startswith("Exec="))
    # Decode the entry as desktops do: first escapes, then quotes.
    command = start.replace("\\\\", "\\").replace("%%", "%")
    assert output_of("sh", "-c", command) == "0.1.2-b --open"
    assert names_in(new.versions) == ["0.1.2-b"]


def test_an_older_version_that_starts_leaves_the_newer_one_installed(tmp_path: Path) -> None:
    version(tmp_path, "0.1.10-b").update()
    version(tmp_path, "0.1.9-a").update()
    assert output_of(str(tmp_path / ".local/bin/flamenco-p2p")) == "0.1.10-b"


def test_an_entry_for_the_login_survives_an_update(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    old = version(tmp_path, "0.1.1-a")
    monkeypatch.setattr(installation, "installation", lambda: old)
    command = installation.lasting_command()
    version(tmp_path, "0.1.2-b").update()
    assert output_of(*command, "here") == "0.1.2-b here"


def test_versions_in_use_or_being_unpacked_are_kept(tmp_path: Path) -> None:
    old = version(tmp_path, "0.1.1-a")
    program = shutil.copy(shutil.which("sleep"), old.program / "bin" / "python")
    make_folder(old.versions / f"0.1.3-c.{os.getpid()}")
    make_folder(old.versions / "0.1.3-c.999999999")
    running = subprocess.Popen([program, "60"])
    try:
        version(tmp_path, "0.1.2-b").update()
        assert names_in(old.versions) == ["0.1.1-a", "0.1.2-b", f"0.1.3-c.{os.getpid()}"]
    finally:
        running.kill()
        running.wait()


def test_everything_is_removed_except_another_installations_files(tmp_path: Path) -> None:
    theirs = tmp_path / ".local/bin/flamenco-p2p"
    theirs.parent.mkdir(parents=True)
    theirs.write_text("another installation's")
    mine = version(tmp_path, "0.1.1-a")
    mine.update()
    assert theirs.read_text() == "another installation's"
    mine.remove()
    assert theirs.exists()
    theirs.unlink()
    assert [path for path in tmp_path.rglob("*") if not path.is_dir()] == []
    assert not mine.versions.exists()
