"""One file is rendered with several cameras, scenes, view layers and variants."""

import asyncio
import io
import json
import re
import shutil
import subprocess
import zipfile
from collections.abc import Iterator
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import pytest
from PIL import Image

import flamenco_p2p
from flamenco_p2p.submit import submission_run
from flamenco_p2p.submit.blend.scan import scan_blend
from tests.bench.many_workers import farm_of
from tests.bench.variants import NAMES, SCRIPT, pictures
from tests.integration.farm.studio import (
    NO_VIDEO,
    Studio,
    before_each_frame,
    run_command,
    save_scenes,
    studio_in,
)
from tests.integration.farm.terminal import LIMIT_S

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

WITH_PASSES = """
scene.frame_end, scene.render.filepath, scene.use_nodes = 1, "//out/##", True
scene.camera.name, other = "a/b", scene.camera.copy()
other.name, other.location.x, scene.camera = "A:B", 6, None
scene.collection.objects.link(other)
scene.view_layers.new("Fog, far")
nodes = scene.node_tree.nodes
saving = nodes.new("CompositorNodeOutputFile")
saving.base_path = "//passes/"
scene.node_tree.links.new(nodes["Render Layers"].outputs[0], saving.inputs[0])
"""
VIDEO = """
scene.render.filepath, scene.render.image_settings.file_format = "//film.mkv", "FFMPEG"
scene.cycles.device = "GPU"
second = scene.copy()
second.use_fake_user = True
second.name, second.frame_end, second.cycles.device = "Second", 3, "CPU"
bpy.data.texts.new("Farm Variants").write('{"long": {"scene.frame_end": 9}, "usual": {}}')
"""


def blender(*arguments: object) -> None:
    subprocess.run(["blender", "-b", *map(str, arguments)], check=True, capture_output=True)


RED = '--override=objects["Cube"].material_slots[0].material=materials["Red"]'


@pytest.fixture
def studio(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Studio]:
    with studio_in(tmp_path_factory.mktemp("node"), worker=True) as farm:
        yield farm


@pytest.fixture
def chair(tmp_path: Path) -> Path:
    blender("--factory-startup", *SCRIPT, "make", tmp_path / "chair.blend", 24)
    return tmp_path / "chair.blend"


def shot(folder: Path, change: str) -> Path:
    save_scenes({folder / "shot.blend": change})
    return folder / "shot.blend"


def submitted(studio: Studio, *arguments: object) -> Any:
    return json.loads(run_command(studio.data_dir, "submit", *arguments, "--json").stdout)


def blenders_of(jobs: list[flamenco_p2p.Job]) -> set[str]:
    return set(re.findall(r"pid=(\d+) >", "".join(job.log(job.tasks()[0]) for job in jobs)))


def names_below(folder: Path, pattern: str) -> set[str]:
    return {path.relative_to(folder).as_posix() for path in folder.rglob(pattern)}


def test_twelve_combinations_on_two_nodes_equal_local_renders(chair: Path, tmp_path: Path) -> None:
    blender(chair, *SCRIPT, "render", tmp_path / "alone", *NAMES)
    with asyncio.Runner() as runner:
        stack = AsyncExitStack()
        try:
            nodes = runner.run(farm_of(2, tmp_path, stack, worker=True))
            farm = flamenco_p2p.Farm(data_dir=nodes[0].folder)
            each = {"camera": "all", "variant": "all"}
            jobs = farm.submit_each(chair, each, still=True, paused=True)
            (tmp_path / "red.png").unlink()  # it has to travel
            farm.wait([job.resume() for job in jobs], LIMIT_S)
            blenders = blenders_of(jobs)
        finally:
            runner.run(stack.aclose())
    expected = pictures(tmp_path / "alone")
    assert len(set(expected.values())) == 12
    assert pictures(tmp_path / "render/chair") == expected
    assert 1 <= len(blenders) <= 2
    assert len({(job.data["set"]["id"], job.data["storage"]["files"]["sha"]) for job in jobs}) == 1
    assert jobs[1].data["set"]["labels"] == {"camera": "Side", "variant": "red"}


def test_a_file_with_scripts_gets_a_new_blender_for_each_job(
    studio: Studio, tmp_path: Path
) -> None:
    file = shot(tmp_path, before_each_frame("pass"))
    farm = flamenco_p2p.Farm(data_dir=studio.data_dir)
    jobs = farm.submit_each(file, {"samples": range(1, 3)}, frames=1, settings={"fps": 0})
    assert len(blenders_of(farm.wait(jobs, LIMIT_S))) == 2


@pytest.mark.parametrize("options", [("--way=peer", *NO_VIDEO), ("--way=shared", "--still")])
def test_similar_names_share_no_frame_and_no_pass(
    studio: Studio, tmp_path: Path, options: tuple[str, ...]
) -> None:
    file = shot(tmp_path, WITH_PASSES)
    said = studio.run("submit", file, "--each=camera=all", "--output=scene", "--wait", *options)
    assert said.startswith("shot has 2 combinations.")
    assert "shot: 2 jobs completed" in said
    assert names_below(tmp_path, "*.png") == {
        *("out/A_B/01.png", "out/a_b-2/01.png"),
        *("passes/A_B/Image0001.png", "passes/a_b-2/Image0001.png"),
    }


def test_stills_land_in_one_folder_and_share_no_pass(studio: Studio, tmp_path: Path) -> None:
    options = (shot(tmp_path, WITH_PASSES), "--each=camera=all", "--one-folder")
    assert "--still" in studio.run("submit", *options, expect=2)
    studio.run("submit", *options, "--still", "--wait")
    [folder] = (tmp_path / "render/shot").iterdir()
    assert names_below(folder, "*.png") == {
        *("A_B_000001.png", "a_b-2_000001.png"),
        *("passes/A_B/Image0001.png", "passes/a_b-2/Image0001.png"),
    }


def test_each_scene_has_its_own_video(studio: Studio, tmp_path: Path) -> None:
    options = ("--each=scene=all", "--output=scene", "--override=device=cpu", "--wait")
    jobs = submitted(studio, shot(tmp_path, VIDEO), *options)
    assert [job["status"] for job in jobs] == ["completed"] * 2
    assert [job["settings"]["frames"] for job in jobs] == ["1-2", "1-3"]
    assert names_below(tmp_path, "*.mkv") == {"Scene/film.mkv", "Second/film.mkv"}


def test_a_file_is_scanned_once_and_no_value_reaches_the_next_job(
    studio: Studio, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    scans = []

    async def counted(*arguments: Any, **named: Any) -> Any:
        scans.append(arguments)
        return await scan_blend(*arguments, **named)

    monkeypatch.setattr(submission_run, "scan_blend", counted)
    each = ("--each=variant=long,draft,usual", "--each=camera=all")
    jobs = submitted(studio, shot(tmp_path, VIDEO), *each, "--paused")
    assert [job["settings"]["frames"] for job in jobs] == ["1-9", "1-2", "1-2"]
    assert len(scans) == 1
    draft, usual = (studio.own(f"/jobs/{job['id']}")["device"] for job in jobs[1:])
    assert (draft.get("eevee"), draft.get("gpu")) == (True, None)
    assert (usual.get("eevee"), usual.get("gpu")) == (None, True)


def test_a_draft_is_a_small_video_with_frame_numbers(studio: Studio, tmp_path: Path) -> None:
    file = shot(tmp_path, f"{VIDEO}\nscene.render.resolution_x = scene.render.resolution_y = 150")
    without_drawing = ("--override=engine=cycles", "--override=device=cpu")
    job = submitted(studio, file, "--draft", "--wait", *without_drawing)
    assert job["name"] == "shot · Draft"
    (video,) = (tmp_path / "render/shot/Draft").rglob("*.mp4")
    with Image.open(video.with_name("000001.png")) as picture:
        assert picture.size == (75, 75)
    assert len(set(pictures(video.parent).values())) == 2  # although nothing moves


def test_a_compositor_that_needs_another_layer_is_named(studio: Studio, tmp_path: Path) -> None:
    options = ("--each=view_layer=all", "--override=camera=a/b", "--paused")
    said = studio.run("submit", shot(tmp_path, WITH_PASSES), *options)
    assert said.count("The compositor needs “ViewLayer”") == 1
    assert "shot · Fog, far" in studio.by_name()


def test_a_wrong_name_stops_all_jobs(studio: Studio, chair: Path) -> None:
    before = studio.by_name().keys()
    for each, existing in (
        ("camera=Front,Back", "“Front”, “Side”, “Top”"),
        ("world=Night,Noon", "There are: Night, World"),
        ("cycles.max_bounce=1,2", "closest names are: max_bounces"),
        ("objects['Cube'].active_material=Red", 'written like materials["Red"]'),
    ):
        assert existing in studio.run("submit", chair, "--each", each, "--paused", expect=2)
    twice = ("--each=camera=all", "--override=camera=Top")
    assert "given twice" in studio.run("submit", chair, *twice, expect=2)
    assert studio.by_name().keys() == before


def test_a_missing_texture_stops_only_its_variant(studio: Studio, chair: Path) -> None:
    chair.with_name("red.png").unlink()
    options = ("--each=variant=red,plain", "--no-missing-ok", "--paused")
    assert "chair · red is not submitted" in studio.run("submit", chair, *options, expect=1)
    assert "chair · plain" in studio.by_name()


def test_a_check_knows_what_variants_and_overrides_show(studio: Studio, chair: Path) -> None:
    chair.with_name("red.png").unlink()
    other = shutil.copy(chair, chair.with_name("stool.blend"))
    assert "No action is needed" in studio.run("submit", chair, "--check")
    for arguments in (["--each=variant=red,plain"], [RED], [other, RED]):
        said = studio.run("submit", chair, *arguments, "--check", expect=1)
        assert "Restore the file" in " ".join(said.split())


def test_a_check_knows_that_each_camera_replaces_a_missing_one(studio: Studio, tmp_path) -> None:
    file = shot(tmp_path, "scene.camera = None")
    for named in (file, file.parent):
        studio.run("submit", named, "--check", expect=1)
        studio.run("submit", named, "--each=camera=all", "--check")


def test_a_missing_texture_is_named_if_a_later_override_shows_it(
    studio: Studio, chair: Path
) -> None:
    chair.with_name("red.png").unlink()
    job = submitted(studio, chair, "--frames=1", "--paused", *NO_VIDEO)["id"]
    studio.run("override", job, RED.removeprefix("--override="))
    flamenco_p2p.Farm(data_dir=studio.data_dir).job(job).resume().wait(120)
    assert "red.png" in studio.run("jobs", job)


def test_downloads_have_the_paths_of_the_output_folder(studio: Studio, tmp_path: Path) -> None:
    job, _ = submitted(
        studio, shot(tmp_path, WITH_PASSES), "--each=camera=all", "--wait", *NO_VIDEO
    )
    delivered = names_below(tmp_path / "render", "*.png")
    assert [name.lower().count("a_b") for name in delivered] == [1] * 4
    studio.run("fetch", "last", tmp_path / "fetched")
    assert names_below(tmp_path / "fetched", "*.png") == delivered
    answer = studio.ask("GET", f"/api/p2p/v1/sets/{job['set']['id']}/outputs.zip")
    with zipfile.ZipFile(io.BytesIO(answer.body)) as archive:
        assert set(archive.namelist()) == delivered


def test_passes_that_may_collide_in_a_shared_folder_are_named(
    studio: Studio, tmp_path: Path
) -> None:
    submit = (
        "submit",
        shot(tmp_path, WITH_PASSES),
        "--each=camera=all",
        "--way=shared",
        "--paused",
    )
    assert "overwrite" not in studio.run(*submit)
    assert "the job type keeps" in studio.run(*submit, "--type=single-image-render")
    studio.worker("old box", "blender")
    assert studio.run(*submit).count("Flamenco's own worker on old box keeps") == 1


def test_a_set_whose_passes_would_collide_is_copied(studio: Studio, tmp_path: Path) -> None:
    options = (shot(tmp_path, WITH_PASSES), "--each=camera=all", "--paused")
    studio.run("settings", "shared_storage_path", tmp_path)
    try:
        jobs = submitted(studio, *options, "--type=single-image-render")
    finally:
        studio.run("settings", "--reset", "shared_storage_path")
    assert ["files" in job.get("storage", {}) for job in jobs] == [True, True]


def test_a_scene_without_a_camera_stops_all_jobs(studio: Studio, tmp_path: Path) -> None:
    file = shot(tmp_path, 'bpy.data.scenes.new("Assets").use_fake_user = True')
    for option in ("--check", "--paused"):
        said = studio.run("submit", file, "--each=scene=all", option, expect=2)
        assert "“Assets” has no camera" in said
    assert not studio.by_name()
