"""An artist needs one click from a saved scene to frames, and one from a failure."""

from __future__ import annotations

import io
import json
import os
import re
import shutil
import subprocess
import sys
import zipfile
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

from flamenco_p2p.distribution.archives import addon_archive
from tests.integration.farm import studio
from tests.integration.farm.terminal import ORRERY, Farm
from tests.integration.farm.test_done_by import SLOW, keep_the_first_offer
from tests.integration.page.farm import Farm as SeveralNodes
from tests.integration.page.farm import eventually
from tests.integration.render.worker.held_scenes import FREE_KEYS
from tests.support.projects.blenders import run_script

pytestmark = [pytest.mark.real_program, pytest.mark.main_blender]

LIMIT_S = 600
SCRIPT = Path(__file__).with_name("in_a_window.py")


@pytest.mark.each_wheel
@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_one_click_leads_to_frames_and_another_one_repairs_a_failure(tmp_path: Path) -> None:
    scene = tmp_path / "project" / "shot.blend"
    scene.parent.mkdir()
    scene.write_bytes(ORRERY.read_bytes())
    farm = Farm(tmp_path)
    farm.start()
    try:
        (tmp_path / "shared").mkdir()
        farm.run("settings", "shared_storage_path", str(tmp_path / "shared"))
        seen = _seen_in_blender(tmp_path, farm.data_dir, scene)
    finally:
        farm.stop()
    assert seen["before the answer"] == "painted"
    assert (seen["frames"], seen["replaced"]) == (["shot_0001.png", "shot_0002.png"], "PNG")
    assert (seen["why"], seen["button"]) == (
        "The scene has no camera.", "Use the camera “Camera”",
    )  # fmt: skip
    assert seen["repaired"]
    assert seen["saved"]
    assert not seen["dirty"]
    assert (seen["way"], seen["in the folder"]) == ("shared", ["fresh_0001.png"])
    assert seen["new version"]
    assert seen["at once"] == "Saving the file"
    assert (seen["before it is listed"], seen["submitted twice"]) == ("fresh is submitted", False)
    assert seen["moved"] == f"“wood.png” has moved to {tmp_path}/shared/maps."
    assert seen["texture"] == "//maps/wood.png"
    assert seen["divided"] == []
    assert not seen["FLAMENCO_P2P_OT_replace_frames"]
    assert any(re.fullmatch(r"shot: \w+, \d of 2 frames", text) for text in seen["status bar"])
    assert seen["status bar"][-1] == "fresh v3: Done, 1 frame"
    assert seen["FLAMENCO_P2P_PT_popover"].startswith("INVOKE")  # else Blender waits for a click
    assert "FLAMENCO_P2P_PT_options" not in seen  # it is closed
    with Image.open(scene.parent / "render" / "shot_0001.png") as frame:
        assert frame.width < 30  # as a script has changed it, unnoticed by Blender


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_an_image_grows_in_render_result_and_only_escape_cancels_it(tmp_path: Path) -> None:
    run_script("installed", "images_in_ranges", tmp_path, "cryptomatte")
    folder, farm = tmp_path / "cryptomatte", Farm(tmp_path)
    farm.start()
    try:
        script = SCRIPT.with_name("image_in_a_window.py")
        seen = _seen_in_blender(tmp_path, farm.data_dir, folder / "shot.blend", script, ())
        statuses = {job["status"] for job in farm.answer("jobs")["jobs"]}
    finally:
        farm.stop()
    assert seen.pop("text").startswith("1 of 1 machine")
    assert seen.pop("frames shown") == 2
    assert seen == {"engine meanwhile": "CYCLES", "shown in": ["Render Result"], "engine": "CYCLES"}
    assert statuses - {"active", "queued"} == {"canceled", "completed"}
    assert len(statuses) == 3
    files = (folder / "alone" / "000003.png", tmp_path / "saved.png", *folder.glob("render/*/*/*"))
    pictures = [_pixels(file) for file in files]
    assert pictures == pictures[:1] * 3


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_blender_does_not_freeze_if_rows_arrive_while_the_artist_pans(tmp_path: Path) -> None:
    run_script("installed", "images_in_ranges", tmp_path, "few_samples")
    folder, script = tmp_path / "few_samples", SCRIPT.with_name("rows_in_a_window.py")
    assert "ranges of rows" in (folder / "made.txt").read_text(encoding="utf-8")
    seen = _seen_in_blender(tmp_path, tmp_path / "no node", folder / "shot.blend", script, ())
    assert _pixels(Path(seen["Growing"])) == _pixels(folder / "alone" / "000003.png")
    assert _pixels(Path(seen["Finished"])) == _pixels(folder / "alone" / "000003.png")


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_one_click_renders_three_cameras_in_four_variants_on_two_nodes(tmp_path: Path) -> None:
    output, script = tmp_path / "render" / "chair", SCRIPT.with_name("variants_in_a_window.py")
    with SeveralNodes(tmp_path, ("anna", "ben")).running() as farm:
        seen = _seen_in_blender(tmp_path, tmp_path / "anna", ORRERY, script, ())
        eventually(lambda: len([*output.glob("*/*.png")]) == 12)
        both = farm.ask("GET", "/api/v3/jobs")["jobs"]
        assert len(both) == 24  # Blender was told to quit right after the second click
        jobs = [job for job in both if job["set"]["name"] == "chair"]
        tasks = [farm.ask("GET", f"/api/v3/jobs/{job['id']}/tasks")["tasks"][-1] for job in jobs]
    [folder] = output.iterdir()
    assert seen == {"rows": [["chair", "done", str(folder)]], "saves": 1}
    assert {task["worker"]["name"] for task in tasks} == {"anna", "ben"}
    assert len({job["storage"]["files"]["sha"] for job in jobs}) == 1
    local = {file.stem: _pixels(file) for file in tmp_path.glob("local/*.png")}
    assert len({*local.values()}) == 12
    assert {
        file.name.removesuffix("_000001.png"): _pixels(file) for file in folder.iterdir()
    } == local


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_the_buttons_of_an_offer_show_accept_and_decline_it(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    keep_the_first_offer(monkeypatch)
    studio.save_scene(tmp_path / "shot.blend", SLOW)
    with studio.studio_in(tmp_path / "node", worker=True):
        script = SCRIPT.with_name("done_by_in_a_window.py")
        seen = _seen_in_blender(tmp_path, tmp_path / "node", tmp_path / "shot.blend", script)
    assert seen["buttons"] == ["Keep 64 Samples", f"Use {seen['job']} Samples"]
    assert seen["compared"] == ["64 samples", f"{seen['job']} samples"]
    assert (seen["scene"], seen["left"]) == (64, "")


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_one_click_makes_the_final_video(tmp_path: Path) -> None:
    studio.save_scene(tmp_path / "shot.blend", "scene.render.filepath = '//frames/'")
    with studio.studio_in(tmp_path / "node", worker=True):
        script = SCRIPT.with_name("final_video_in_a_window.py")
        seen = _seen_in_blender(tmp_path, tmp_path / "node", tmp_path / "shot.blend", script)
    assert seen == {"button": "Make Final Video"}


def _pixels(file: Path) -> bytes:
    return Image.open(io.BytesIO(file.read_bytes())).tobytes()


def _seen_in_blender(
    folder: Path,
    data_dir: Path,
    scene: Path,
    script: Path = SCRIPT,
    options=("--enable-event-simulate",),
) -> dict[str, Any]:
    seen = folder / "seen.json"
    zipfile.ZipFile(io.BytesIO(addon_archive().content)).extractall(folder / "scripts" / "addons")
    kept = {key: text for key, text in os.environ.items() if not key.startswith("PYTHON")}
    if "SCREENSHOTS" not in kept:
        kept["LP_NO_RAST"] = "1"  # Blender draws as usual, but Mesa computes no pixels of it
        kept["GALLIVM_PERF"] = "nopt"  # so it need not optimise the shaders
    done = subprocess.run(
        ["xvfb-run", "-a", "-s", "-screen 0 1500x1200x24", "timeout", str(LIMIT_S),
         shutil.which("blender") or "blender", "-p", "0", "0", "1500", "1200", str(scene),
         *options, "--addons", "flamenco_p2p_addon",
         "--python-exit-code", "1", "--python", str(script), "--", str(seen)],
        env={**kept, "FLAMENCO_P2P_DATA_DIR": str(data_dir), "LIBGL_ALWAYS_SOFTWARE": "1",
             "BLENDER_USER_CONFIG": str(folder), "BLENDER_USER_SCRIPTS": str(folder / "scripts"),
             "TMPDIR": str(folder), "TEST_PYTHON": sys.executable},
        stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False,
    )  # fmt: skip
    assert seen.exists(), f"Blender ended with {done.returncode}:\n{done.stdout[-5000:]}"
    found: dict[str, Any] = json.loads(seen.read_text(encoding="utf-8"))
    return found


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_the_panel_shows_what_holds_have_saved(tmp_path: Path) -> None:
    studio.save_scene(tmp_path / "title.blend", "scene.frame_end = 6" + FREE_KEYS)
    with studio.studio_in(tmp_path / "node", worker=True):
        script = SCRIPT.with_name("holds_in_a_window.py")
        seen = _seen_in_blender(tmp_path, tmp_path / "node", tmp_path / "title.blend", script)
    assert seen["sentence"].startswith("4 of 6 frames were copied as holds")


@pytest.mark.blender
@pytest.mark.timeout(LIMIT_S + 60)
def test_one_click_goes_back_to_an_earlier_version(tmp_path: Path) -> None:
    scene = tmp_path / "shot.blend"
    studio.save_scene(scene, "scene.frame_end = 1; scene.render.filepath = '//frames/'")
    with studio.studio_in(tmp_path / "node", worker=True):
        script = SCRIPT.with_name("versions_in_a_window.py")
        seen = _seen_in_blender(tmp_path, tmp_path / "node", scene, script)
    assert seen.pop("message").startswith("Back to shot v1: ")
    assert seen.pop("folder") == "The folder has shot v1"
    assert seen == {"replaced": True, "offered": ["Back to This Version", "shot v1"], "back": True}
