"""A real farm lets Cycles keep a scene without a click, says so, and takes back wrong frames."""

import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from flamenco_p2p.rules.frames.batches import LONG_FRAME_S
from flamenco_p2p.system.resources import IdleCores
from flamenco_p2p.worker import frames_at_once
from flamenco_p2p.worker.commands import blender as blender_command
from flamenco_p2p.worker.programs import EMBEDDED_SCRIPT
from tests.integration.farm.studio import NO_VIDEO, SCENE, Studio, studio_in
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.farm.test_batches import pixels
from tests.integration.farm.test_holds import completions
from tests.integration.render.worker.kept_scenes import (
    ALL_IS_LISTED,
    ALWAYS_PAYS,
    FLIGHT,
    ROLLING_ROCK,
    in_keepers,
)
from tests.support.forked_blender import python_with_bpy

pytestmark = pytest.mark.usefixtures("forked_blender", "forked_bpy")

KEPT = "Cycles has kept the prepared scene for"


@pytest.fixture
def farm(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Studio]:
    monkeypatch.setattr(IdleCores, "measure", lambda _: 0)  # so there is one Blender
    with studio_in(tmp_path / "node", worker=True) as studio:
        yield studio


def render(farm: Studio, folder: Path, change: str, *options: str) -> str:
    """Render a shot on the farm, compare it with Blender's frames, and return what the job says."""
    shot = folder / "shot.blend"
    script = SCENE.format(change=f"scene.frame_end = 16\n{change}{ALWAYS_PAYS}", path=str(shot))
    blender = [python_with_bpy(), EMBEDDED_SCRIPT, "-b", "-y"]
    alone = ["--python-expr", script, "-o", folder / "alone" / "######", "-a"]
    subprocess.run([*blender, *alone], check=True, capture_output=True, timeout=LIMIT_S)
    farm.run("submit", shot, "--wait", *NO_VIDEO, "--output", folder / "farm", *options)
    ours, own = (
        {one.name: hash(pixels(one)) for one in folder.glob(f"{at}/*.png")}
        for at in ("farm/*/*", "alone")
    )
    assert ours == own
    return " ".join(farm.run("jobs", "shot").split())


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_flight_says_that_its_scene_was_kept(farm: Studio, tmp_path: Path, way: str) -> None:
    assert f"{KEPT} 13 frames" in render(farm, tmp_path, FLIGHT, "--way", way)
    assert len(completions(tmp_path)) == 16


def test_a_long_check_does_not_end_its_batch(
    farm: Studio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(frames_at_once, "wanted_size", lambda _: 100)  # the job ends with a batch
    monkeypatch.setattr(blender_command, "BATCH_LIMIT_S", LIMIT_S)
    slow = in_keepers(
        "import time; folder = keeper.temporary_folder; "
        f"keeper.temporary_folder = lambda: time.sleep({LONG_FRAME_S / 2 + 0.1}) or folder()"
    )
    assert KEPT in render(farm, tmp_path, FLIGHT + slow)
    assert len(completions(tmp_path)) == 16


def test_one_setting_switches_it_off(farm: Studio, tmp_path: Path) -> None:
    farm.run("settings", "keep_scenes", "false")
    assert KEPT not in render(farm, tmp_path, FLIGHT)


def test_the_artists_override_holds(farm: Studio, tmp_path: Path) -> None:
    said = render(farm, tmp_path, FLIGHT, "--override", "render.use_persistent_data=false")
    assert KEPT not in said


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_difference_replaces_all_frames_of_the_kept_scene(
    farm: Studio, tmp_path: Path, way: str
) -> None:
    said = render(farm, tmp_path, ROLLING_ROCK + ALL_IS_LISTED, "--way", way)
    assert "had another picture when Cycles kept the scene" in said
    assert KEPT not in said


def test_frames_of_a_blender_that_is_killed_before_its_check_are_rendered_again(
    farm: Studio, tmp_path: Path
) -> None:
    dies = in_keepers("keeper.SceneKeeper._check = lambda *_: os._exit(137)")
    assert KEPT not in render(farm, tmp_path, ROLLING_ROCK + ALL_IS_LISTED + dies)
    assert "its kept scene was not checked" in farm.run("why", "shot/8")
