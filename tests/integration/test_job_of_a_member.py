"""Artists submit through any node, and most of these are not the manager."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.integration.studio import patiently, save_scene, studio_in

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]


def test_the_submitting_machine_names_the_folder_of_the_frames(tmp_path: Path) -> None:
    scene, frames = tmp_path / "shot.blend", tmp_path / "frames"
    save_scene(scene)
    with studio_in(tmp_path / "anna", name="anna") as anna:
        joins = {"solo": False, "discovery": False, "join": (anna.address,)}
        with studio_in(tmp_path / "bert", name="bert", **joins) as bert:
            patiently(lambda: "voter" in anna.run("nodes"))
            bert.run("submit", scene, "--output", frames)
            patiently(lambda: f"Frames: {frames}" in bert.run("jobs", "shot"))
            assert "Frames:" not in anna.run("jobs", "shot")
