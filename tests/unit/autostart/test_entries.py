"""What systemd, desktops, macOS and Windows read in the entries."""

import plistlib
import shutil
import subprocess
from pathlib import Path
from xml.etree import ElementTree

import pytest

from flamenco_p2p.autostart.linux import desktop_entry, systemd_unit
from flamenco_p2p.autostart.macos import launchd_entry
from flamenco_p2p.autostart.windows import windows_task

WORDS = ("--data-dir", 'D:\\a "b" & <c>', "$HOME %h")


@pytest.mark.skipif(shutil.which("systemd-analyze") is None, reason="needs systemd")
@pytest.mark.parametrize("target", ["default.target", "graphical-session.target"])
@pytest.mark.linux
def test_systemd_accepts_a_unit_and_finds_its_program(tmp_path: Path, target: str) -> None:
    program = tmp_path / "a b, $HOME 100%"
    unit = tmp_path / "flamenco-p2p.service"
    unit.write_text(systemd_unit((str(program), *WORDS), target))
    verify = ("systemd-analyze", "--user", "verify", str(unit))
    (tmp_path / "run").mkdir(mode=0o700)
    where = {"XDG_RUNTIME_DIR": str(tmp_path / "run"), "HOME": str(tmp_path)}
    missing = subprocess.run(verify, env=where, capture_output=True, text=True, check=False)
    assert f"Command {program} is not executable" in missing.stderr
    program.symlink_to("/bin/true")
    found = subprocess.run(verify, env=where, capture_output=True, text=True, check=False)
    assert (found.returncode, found.stderr) == (0, "")


def test_a_unit_is_light_for_other_programs_and_survives_a_blender_without_memory() -> None:
    lines = systemd_unit(("/bin/true",), "default.target").splitlines()
    assert {
        "CPUWeight=20",
        "IOSchedulingPriority=7",
        "Restart=on-failure",
        "OOMPolicy=continue",
    } <= {*lines}


@pytest.mark.linux
def test_a_desktop_gets_every_word_of_the_command(tmp_path: Path) -> None:
    script = tmp_path / "print words"
    script.write_text('#!/bin/sh\nprintf "%s\\n" "$@"\n')
    script.chmod(0o755)
    (start,) = (
        line.removeprefix("Exec=")
        for line in desktop_entry((str(script), *WORDS)).splitlines()
        if line.startswith("Exec=")
    )
    # Decode the entry as desktops do: first escapes, then quotes.
    command = start.replace("\\\\", "\\").replace("%%", "%")
    output = subprocess.run(("sh", "-c", command), capture_output=True, text=True, check=True)
    assert output.stdout.splitlines() == [*WORDS]


@pytest.mark.skipif(shutil.which("gio") is None, reason="needs GLib's gio")
@pytest.mark.linux
def test_glib_starts_a_program_with_a_percent_sign_in_its_path(tmp_path: Path) -> None:
    script, entry = tmp_path / "b 100% o'x", tmp_path / "entry.desktop"
    script.write_text('#!/bin/sh\nprintf "%s\\n" "$@"\n')
    script.chmod(0o755)
    entry.write_text(desktop_entry((str(script), "5% $a")))
    output = subprocess.run(("gio", "launch", entry), capture_output=True, text=True, check=True)
    assert output.stdout == "5% $a\n"


def test_macos_gets_every_word_of_the_command() -> None:
    entry = plistlib.loads(launchd_entry("a.label", ("/x", *WORDS), user="anna"))
    assert entry["ProgramArguments"] == ["/x", *WORDS]
    assert (entry["Label"], entry["RunAtLoad"], entry["UserName"]) == ("a.label", True, "anna")
    assert "UserName" not in plistlib.loads(launchd_entry("a.label", ("/x",)))


def test_macos_lets_the_node_read_files_that_are_only_in_the_cloud() -> None:
    assert plistlib.loads(launchd_entry("a.label", ("/x",)))["MaterializeDatalessFiles"] is True


def test_macos_knows_to_which_app_an_entry_belongs() -> None:
    in_app = "/Applications/Render Farm.app/Contents/MacOS/flamenco-p2p"
    assert plistlib.loads(launchd_entry("a.b", (in_app,)))["AssociatedBundleIdentifiers"] == ["a.b"]


def test_a_windows_task_is_valid_and_never_ends_by_itself() -> None:
    text = windows_task((r"C:\a & b\python.exe", *WORDS), r"STUDIO\anna")
    task = ElementTree.fromstring(text.partition("\n")[2])  # noqa: S314 -- our own
    values = {one.tag.rpartition("}")[2]: one.text for one in task.iter()}
    assert values["Command"] == r"C:\a & b\python.exe"
    assert values["Arguments"] == subprocess.list2cmdline(WORDS)
    assert values["UserId"] == r"STUDIO\anna"
    assert values["ExecutionTimeLimit"] == "PT0S"
    assert values["Priority"] == "4", "normal, so above that of Blender"
