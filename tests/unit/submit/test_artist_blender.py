"""A second Blender looks for used add-ons, but only if somebody has installed any."""

from __future__ import annotations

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
        ("config/userpref.blend", True),
    ],
)
async def test_blender_is_asked_only_where_somebody_has_installed_add_ons(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, installed: str, asks: bool
) -> None:
    monkeypatch.setenv("BLENDER_USER_RESOURCES", str(tmp_path))
    file, asked = tmp_path / installed, tmp_path / "asked"
    file.parent.mkdir(parents=True)
    file.write_bytes(b"sun_position")
    blender = [sys.executable, "-c", f"open({str(asked)!r}, 'w')"]
    await find_profile(blender, tmp_path / "scene.blend")
    assert asked.exists() == asks
