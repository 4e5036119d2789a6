"""A second Blender looks for used add-ons, but only if there may be any."""

import sys
from pathlib import Path

import pytest

from flamenco_p2p.submit.artist_blender import find_profile


@pytest.mark.parametrize(
    ("installed", "asks"),
    [
        ("extensions/user_default/rigger/__init__.py", True),
        ("scripts/addons/rigger.py", True),
        ("scripts/addons/flamenco/__init__.py", False),  # submits scenes
        ("extensions/.cache/compat.dat", False),  # Blender 4.2 and later write it by themselves
        ("extensions/blender_org/.blender_ext/index.json", False),
        ("config/userpref.blend", True),  # it may enable add-ons in any folder
    ],
)
async def test_blender_is_asked_only_where_it_may_have_add_ons(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, installed: str, asks: bool
) -> None:
    monkeypatch.setenv("BLENDER_USER_RESOURCES", str(tmp_path))
    file, asked = tmp_path / installed, tmp_path / "asked"
    file.parent.mkdir(parents=True)
    file.touch()
    blender = [sys.executable, "-c", f"open({str(asked)!r}, 'w')"]
    await find_profile(blender, tmp_path / "scene.blend", (4, 2))
    assert asked.exists() == asks


@pytest.mark.parametrize("variable", ["BLENDER_SYSTEM_SCRIPTS", "BLENDER_SYSTEM_EXTENSIONS"])
async def test_blender_is_asked_where_a_studio_provides_scripts(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, variable: str
) -> None:
    monkeypatch.setenv("BLENDER_USER_RESOURCES", str(tmp_path))
    monkeypatch.setenv(variable, str(tmp_path))
    asked = tmp_path / "asked"
    blender = [sys.executable, "-c", f"open({str(asked)!r}, 'w')"]
    await find_profile(blender, tmp_path / "scene.blend", (4, 2))
    assert asked.exists()


@pytest.mark.posix
async def test_a_portable_blender_is_asked(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("BLENDER_USER_RESOURCES", str(tmp_path))
    (tmp_path / "portable").mkdir()
    program = tmp_path / "blender"
    program.write_text('#!/bin/sh\ntouch "$0.asked"\n')
    program.chmod(0o755)
    await find_profile([str(program)], tmp_path / "scene.blend", (4, 2))
    assert (tmp_path / "blender.asked").exists()


@pytest.mark.parametrize(
    ("folder", "is_installation", "saved_by", "is_copied"),
    [
        ("Blender 5.2/5.2", True, (5, 2), False),
        ("usr/share/blender", True, (5, 2), False),
        ("Blender 3.6/3.6", True, (5, 2), True),  # a studio keeps the colours of an old show
        (".config/blender/5.2", False, (5, 2), True),  # Blender prefers it to its own
    ],
)
async def test_blenders_own_colours_are_not_copied(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: str, is_installation: bool,
    saved_by: tuple[int, int], is_copied: bool,
) -> None:  # fmt: skip
    config = tmp_path / folder / "datafiles/colormanagement/config.ocio"
    (tmp_path / folder / "scripts/modules" / ("bpy" * is_installation)).mkdir(parents=True)
    monkeypatch.setenv("OCIO", str(config))
    profile = await find_profile((), tmp_path / "scene.blend", saved_by)
    assert profile.colours == (str(config) if is_copied else "")


@pytest.mark.parametrize(("saved_by", "used"), [((4, 5), "ocio://all"), ((5, 0), "ocio://own")])
async def test_the_variable_for_blender_alone_has_priority_since_it_exists(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, saved_by: tuple[int, int], used: str
) -> None:
    monkeypatch.setenv("OCIO", "ocio://all")
    monkeypatch.setenv("BLENDER_OCIO", "ocio://own")
    assert (await find_profile((), tmp_path / "scene.blend", saved_by)).colours == used
