"""A scene is rendered with other values than its file has."""

import re
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.rules.frames.overrides import override_script
from tests.integration.farm.studio import NO_VIDEO, ONE_TRY, final_status, patiently
from tests.integration.farm.terminal import Farm
from tests.support.on_disk import files_below

pytestmark = [pytest.mark.blender, pytest.mark.usefixtures("forked_blender", "forked_nodes")]

OTHER_ENGINE = """
import bpy, sys

class Engine(bpy.types.RenderEngine):
    bl_idname = bl_label = "OTHER"

bpy.utils.register_class(Engine)
bpy.context.scene.render.engine = "OTHER"
bpy.data.images.new("sky", 4, 4).use_fake_user = True
bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
"""


@pytest.fixture
def one_try(farm: Farm) -> Iterator[None]:
    farm.run(*ONE_TRY)
    yield
    farm.run("settings", "--reset", ONE_TRY[1])


def sizes(folder: Path) -> set[tuple[int, int]]:
    found = set()
    for path in files_below(folder, "*.png"):
        with Image.open(path) as picture:
            found.add(picture.size)
    return found


def test_the_rest_of_a_job_is_rendered_with_new_overrides(farm: Farm, small_scene: Path) -> None:
    submit = ("submit", str(small_scene), "--frames", "1-2", "--output", str(farm.folder / "made"))
    refused = farm.run(*submit, "--override", "camera=Nobody", expect=2).stderr
    assert "The scene has no camera 'Nobody'" in refused
    first = ("--override", "size=64x36", "--override", "cycles.max_bounces=1")
    job = farm.answer(*submit, *first, "--paused")["id"]
    assert "Overrides: size=64x36 cycles.max_bounces=1" in farm.run("jobs", job).stdout
    said = farm.run("override", job, "size=32x18", "samples=1", "cycles.max_bounces=").stdout
    assert "size=32x18 samples=1" in said
    farm.run("resume", job)
    assert final_status(farm, job) == "completed"
    patiently(lambda: sizes(farm.folder / "made") == {(32, 18)})
    assert "is completed" in farm.run("override", job, "--none").stdout
    assert farm.answer("override", job) == {}


def test_another_engine_renders_the_scene_of_an_add_on_that_nobody_has(
    farm: Farm, small_scene: Path, tmp_path: Path
) -> None:
    file, made = tmp_path / "other.blend", tmp_path / "made"
    argv = ("blender", "-b", str(small_scene), "--python-expr", OTHER_ENGINE, "--", str(file))
    subprocess.run(argv, check=True, capture_output=True)
    overrides = ("--override", "engine=cycles", "--override", "size=32x18", *NO_VIDEO)
    job = farm.answer("submit", str(file), "--frames", "1", "--output", str(made), *overrides)["id"]
    assert final_status(farm, job) == "completed"
    patiently(lambda: sizes(made) == {(32, 18)})


def test_a_file_that_an_override_names_comes_along(
    farm: Farm, small_scene: Path, tmp_path: Path
) -> None:
    file, gold = tmp_path / "shot.blend", tmp_path / "textures" / "gold.png"
    argv = ("blender", "-b", str(small_scene), "--python-expr", OTHER_ENGINE, "--", str(file))
    subprocess.run(argv, check=True, capture_output=True)
    overrides = ("engine=cycles", "size=32x18", f'images["sky"].filepath={gold}')
    submit = ("submit", str(file), "--frames", "1", *NO_VIDEO)
    submit += tuple(f"--override={one}" for one in overrides)
    for check, status in (((), 2), (("--check",), 1)):
        said = farm.run(*submit, *check, expect=status).stderr
        assert "gold.png”, which does not exist" in said
        assert "submit" not in said  # neither "anyway" nor "without"
    gold.parent.mkdir()
    Image.new("RGB", (4, 4), "gold").save(gold)
    jobs, each = farm.answer("jobs"), f'--each=images["sky"].filepath={gold},//glod.png'
    assert "glod.png”, which does not" in farm.run(*submit[:-1], each, expect=2).stderr
    assert len(farm.answer("jobs")) == len(jobs)
    job = farm.answer(*submit, "--paused")["id"]
    gold.unlink()
    farm.run("resume", job)
    assert final_status(farm, job) == "completed"  # a worker fails without the file


def test_a_percentage_of_samples_is_one_of_those_in_the_file(small_scene: Path) -> None:
    def ask(*scripts: str) -> str:
        code = [word for one in scripts for word in ("--python-expr", one)]
        argv = ("blender", "-b", str(small_scene), *code)
        return subprocess.run(argv, check=True, capture_output=True, text=True).stdout

    told = "import bpy; print('samples:', bpy.context.scene.cycles.samples)"
    half = override_script({"samples": "50%"})
    before, *after = map(int, re.findall(r"samples: (\d+)", ask(told, half, told, half, told)))
    assert after == [before // 2] * 2


@pytest.mark.usefixtures("one_try")
def test_a_property_that_does_not_exist_fails_the_frame_and_is_named(
    farm: Farm, small_scene: Path
) -> None:
    """The farm has no Blender at hand when a submitted job is changed."""
    job = farm.answer("submit", str(small_scene), "--frames", "1", "--paused")["id"]
    farm.run("override", job, "cycles.nonsense=1")
    farm.run("resume", job)
    assert final_status(farm, job) == "failed"
    assert "nonsense" in farm.run("errors", job).stdout
