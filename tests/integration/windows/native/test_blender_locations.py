"""Blenders from Steam and from the Microsoft Store."""

import secrets
import winreg
from pathlib import Path

import pytest
from click.testing import CliRunner

from flamenco_p2p.cli.program import program
from flamenco_p2p.worker import programs

pytestmark = pytest.mark.on_windows


def test_blender_is_found_in_a_library_of_the_steam_that_the_registry_names(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    steam, library = tmp_path / "Steam", tmp_path / "new 游戏"
    blender = library / "steamapps/common/Blender/blender.exe"
    blender.parent.mkdir(parents=True)
    blender.touch()
    (steam / "steamapps").mkdir(parents=True)
    escaped = str(library).replace("\\", "\\\\")
    (steam / "steamapps/libraryfolders.vdf").write_text(f'"path"\t"{escaped}"', encoding="utf-8")
    name = rf"Software\flamenco-p2p-test-{secrets.token_hex(4)}"  # not that of a real Steam
    monkeypatch.setattr(programs, "_STEAM_KEY", name)
    with winreg.CreateKey(winreg.HKEY_CURRENT_USER, name) as key:
        winreg.SetValueEx(key, "SteamPath", 0, winreg.REG_SZ, steam.as_posix())
    try:
        assert ("installed", str(blender)) in programs.blender_candidates(())
    finally:
        winreg.DeleteKey(winreg.HKEY_CURRENT_USER, name)


def test_installing_the_add_on_explains_the_microsoft_store(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    (tmp_path / "Microsoft/WindowsApps").mkdir(parents=True)
    (tmp_path / "Microsoft/WindowsApps/blender-launcher.exe").touch()
    monkeypatch.setenv("LOCALAPPDATA", str(tmp_path))
    monkeypatch.setattr(programs, "blender_candidates", lambda _: [])
    done = CliRunner().invoke(program, ["--data-dir", str(tmp_path), "addon", "install"])
    assert done.exit_code != 0
    assert "Microsoft Store" in done.output
