"""Hints name the program as it can be typed, and failures without a terminal are shown."""

import os
import subprocess
import sys
from pathlib import Path, PurePosixPath, PureWindowsPath

import pytest

from flamenco_p2p.cli.app import dialog_command, has_only_a_desktop
from flamenco_p2p.cli.hints import as_typed, with_command
from tests.integration.farm.api.requests import eventually


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Start the node with `flamenco-p2p`.", "Start the node with `./fp`."),
        ("Get them: flamenco-p2p fetch 12", "Get them: ./fp fetch 12"),
        ("flamenco-p2p --debug", "./fp --debug"),
        ("flamenco-p2p is removed.", ""),
        ("flamenco-p2p 0.2.0: node “anna”", ""),
        ("pipx uninstall flamenco-p2p", ""),
        ("/opt/flamenco-p2p --autostarted", ""),
    ],
)
def test_only_commands_are_rewritten(text: str, expected: str) -> None:
    assert with_command(text, "./fp") == (expected or text)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("Get them: flamenco-p2p fetch 12", "Get them: ./fp --data-dir '/my farm' fetch 12"),
        ("Start it with `flamenco-p2p`.", "Start it with `./fp --data-dir '/my farm'`."),
        ("Is it there? `flamenco-p2p jobs`", "Is it there? `./fp --data-dir '/my farm' jobs`"),
    ],
)
@pytest.mark.posix
def test_commands_for_this_machine_keep_the_data_folder_that_was_typed(
    text: str, expected: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(sys, "argv", ["fp", "jobs", "--data-dir", "/my farm"])
    assert with_command(text, "./fp") == expected
    elsewhere = with_command(text, "./fp", is_for_other_machine=True)
    assert elsewhere == text.replace("flamenco-p2p", "./fp")
    monkeypatch.setenv("FLAMENCO_P2P_DATA_DIR", "/my farm")
    assert with_command(text, "./fp") == text.replace("flamenco-p2p", "./fp")


def test_a_path_is_quoted_for_the_systems_shell() -> None:
    home = PurePosixPath("/home/anna")
    assert as_typed(home / "my env/fp", home, is_windows=False) == "~/'my env/fp'"
    assert as_typed(PurePosixPath("/opt/fp"), home, is_windows=False) == "/opt/fp"
    assert (
        as_typed(PureWindowsPath(r"C:\a b\fp.exe"), home, is_windows=True) == r'& "C:\a b\fp.exe"'
    )


@pytest.mark.linux
def test_a_failed_start_shows_a_dialog_and_hints_name_a_program_outside_the_path(
    tmp_path: Path,
) -> None:
    program, shown = Path(sys.executable).with_name("flamenco-p2p"), tmp_path / "shown"
    (tmp_path / "zenity").write_text(f'#!/bin/sh\necho "$@" > "{shown}"\n')
    (tmp_path / "zenity").chmod(0o755)
    environ = {"HOME": str(tmp_path), "PATH": str(tmp_path), "DISPLAY": ":1"}

    def run(*words: str) -> str:
        return subprocess.run((program, *words), env=environ, capture_output=True, text=True).stderr

    run("--open", "--data-dir", f"{os.devnull}/data")
    eventually(lambda: shown.exists() and "cannot be used" in shown.read_text())
    assert f"`{program} --data-dir ~/data`" in run("--data-dir", str(tmp_path / "data"), "jobs")


def test_only_people_without_a_terminal_get_a_dialog() -> None:
    assert has_only_a_desktop("darwin", {}, has_terminal=False)
    assert has_only_a_desktop("linux", {"WAYLAND_DISPLAY": "wayland-0"}, has_terminal=False)
    assert not has_only_a_desktop("linux", {"DISPLAY": ":0"}, has_terminal=True)
    assert not has_only_a_desktop("linux", {}, has_terminal=False)
    assert dialog_command("linux", "Why", "kdialog".__eq__) == (
        "kdialog", "--title", "The render farm cannot run", "--error", "Why",
    )  # fmt: skip
    assert dialog_command("linux", "Why", lambda _: False) is None
