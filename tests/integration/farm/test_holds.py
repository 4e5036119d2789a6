"""A real farm renders a held picture once, and all frames are Blender's."""

import sqlite3
import subprocess
from collections.abc import Iterator
from contextlib import closing
from pathlib import Path

import msgspec
import pytest

from flamenco_p2p.farm.completion import Completion
from tests.integration.farm.studio import NO_VIDEO, Studio, patiently, save_scene, studio_in
from tests.integration.farm.terminal import LIMIT_S
from tests.integration.farm.test_batches import pixels
from tests.integration.render.worker.held_scenes import (
    FREE_KEYS,
    LOOP,
    file_outputs,
    in_workers,
    stepped,
    unnoticed_motion,
)

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender")]


@pytest.fixture
def farm(tmp_path: Path) -> Iterator[Studio]:
    with studio_in(tmp_path / "node", worker=True) as studio:
        yield studio


def submit(farm: Studio, folder: Path, last: int, *options: str) -> str:
    """Render `shot.blend` on the farm, and compare it with Blender's own frames."""
    shot, where = folder / "shot.blend", ("--frames", f"1-{last}", "--output", folder / "farm")
    said = farm.run("submit", shot, "--wait", "--set", "fps=0", *where, *options)
    passes = len(list(folder.rglob("v0001_*.png")))
    argv = ["blender", "-b", "-y", shot, "-o", folder / "alone" / "######", "-e", str(last), "-a"]
    subprocess.run(argv, check=True, capture_output=True, timeout=LIMIT_S)
    ours, own = (
        {one.name: hash(pixels(one)) for one in folder.glob(f"{at}/*.png")}
        for at in ("farm/*/*", "alone")
    )
    assert ours == own
    assert passes == len(list(folder.glob("PNG/*")))
    return " ".join(said.split())


@pytest.mark.parametrize("way", ["peer", "shared"])
def test_a_shot_on_twos_is_rendered_once_for_each_picture(
    farm: Studio, tmp_path: Path, way: str
) -> None:
    save_scene(tmp_path / "shot.blend", stepped(1, 3, 5, 7) + file_outputs("PNG") + FREE_KEYS)
    assert "3 of 8 frames were copied as holds." in submit(farm, tmp_path, 8, "--way", way)
    assert "3 of 8 frames were copied as holds" in farm.run("jobs", "shot")
    job = f"/jobs/{farm.by_name()['shot']['id']}"
    patiently(lambda: len(farm.own(f"{job}/stills")["stills"]) == 8)
    farm.ask("POST", f"/api/p2p/v1{job}/frames", {"frames": "1-8"}).says(200)
    patiently(lambda: farm.own(job)["status"] == "completed")
    assert "holds" not in farm.own(job)


def completions(node: Path) -> list[Completion]:
    """Return what the tasks have recorded. No attempt may have failed."""
    (path,) = node.rglob("farm.db")
    with closing(sqlite3.connect(f"{path.as_uri()}?mode=ro", uri=True)) as db:
        assert not db.execute("SELECT message FROM attempts WHERE outcome = 'failed'").fetchall()
        rows = db.execute("SELECT completion FROM attempts WHERE outcome = 'completed'")
        return [msgspec.json.decode(text, type=Completion) for (text,) in rows]


def test_a_loop_is_rendered_once_and_each_frame_records_its_key(
    farm: Studio, tmp_path: Path
) -> None:
    save_scene(tmp_path / "shot.blend", LOOP + FREE_KEYS)
    assert "of 30 frames were copied as holds." in submit(farm, tmp_path, 30)
    recorded = {one.frame: one.keys for each in completions(tmp_path) for one in each.keys}
    keys = [recorded[frame] for frame in range(1, 31)]
    assert [*map(keys.index, keys)] == [0, 1, 2, 3, 4] * 6


def test_a_job_names_the_frames_of_a_shared_file_that_was_saved_again(
    farm: Studio, tmp_path: Path
) -> None:
    save_scene(library := tmp_path / "set.blend")
    link = f"""
with bpy.data.libraries.load({str(library)!r}, link=True) as (_, linked):
    linked.objects = ["Cube"]
scene.collection.objects.link(linked.objects[0])"""
    save_scene(tmp_path / "shot.blend", link)
    assert "since the submission" not in submit(farm, tmp_path, 3, "--way", "shared")
    opened = {tuple(one.name for one in each.opened) for each in completions(tmp_path)}
    assert opened == {("shot.blend", "set.blend")}
    save_scene(library, LOOP)
    job = f"/jobs/{farm.by_name()['shot']['id']}"
    farm.ask("POST", f"/api/p2p/v1{job}/frames", {"frames": "2-3"}).says(200)
    patiently(lambda: farm.own(job)["status"] == "completed")
    said = " ".join(farm.run("jobs", "shot").split())
    assert "set.blend since the submission, and that version was rendered in frames 2,3." in said
    assert "take it back" in said


def test_a_batch_whose_blender_dies_while_it_makes_keys_fails_no_task(
    farm: Studio, tmp_path: Path
) -> None:
    deaths = tmp_path / "deaths"
    script = f"""key_search.KeySearch.is_due = lambda _, frame: frame >= 12
    def die(*_, **__):
        open({str(deaths)!r}, "ab", 0).write(b"x")
        os._exit(11)
    key_search.KeySearch.run = die"""
    save_scene(tmp_path / "shot.blend", LOOP + in_workers(script))
    submit(farm, tmp_path, 20, "--in-order")
    assert deaths.exists()
    assert len(completions(tmp_path)) == 20


def test_the_switch_renders_every_frame(farm: Studio, tmp_path: Path) -> None:
    save_scene(tmp_path / "shot.blend", FREE_KEYS)
    assert "were copied as holds" not in submit(farm, tmp_path, 4, "--no-holds")


def test_a_set_says_what_each_job_has_saved(farm: Studio, tmp_path: Path) -> None:
    save_scene(scene := tmp_path / "shot.blend", FREE_KEYS)
    # Without a video: that of the first job may close the Blender with the second one's picture.
    options = "--each=samples=1,2", "--frames=1-4", "--holds", "--wait", *NO_VIDEO
    said = farm.run("submit", scene, *options)
    assert (
        said.count("of 4 frames were copied as holds")
        + said.count("of 4 frames was copied as a hold")
        == 2
    )


def test_a_late_difference_replaces_the_copies(farm: Studio, tmp_path: Path) -> None:
    save_scene(tmp_path / "shot.blend", unnoticed_motion(since=40) + FREE_KEYS)
    assert "so every frame is rendered" in submit(
        farm, tmp_path, 44, "--set", "whole_shot_first=false"
    )
