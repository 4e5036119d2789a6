"""The parser understands the real Blender 5, whose messages differ from those of the wheel."""

import os
import subprocess
from pathlib import Path

import pytest

from flamenco_p2p.worker.blender.output_parser import BlenderOutput, Effect, ParsedLine
from tests.unit.notices import text_of

pytestmark = pytest.mark.real_blender

SCENES = """
import bpy, os

def save(name):
    bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath(name), copy=True, compress=False)

scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 4, False
scene.render.resolution_x = scene.render.resolution_y = 16
scene.render.use_overwrite, scene.view_settings.view_transform = False, "Standard"
for name in ("good.blend", "gone.blend", "junk.blend"):
    save(name)
tree = bpy.data.materials["Material"].node_tree
for at, name in enumerate(("gone.png", "junk.png")):
    image = bpy.data.images.new(name, 1, 1)
    image.source, image.filepath = "FILE", os.path.abspath(name)
    texture = tree.nodes.new("ShaderNodeTexImage")
    texture.image = image
    tree.links.new(texture.outputs[0], tree.nodes["Principled BSDF"].inputs[at])
bpy.data.objects["Cube"].driver_add("location", 0).driver.expression = "nothing(frame)"
for name in ("gone.blend", "junk.blend"):
    with bpy.data.libraries.load(os.path.abspath(name), link=True) as (_, linked):
        linked.objects = ["Light"]
    scene.collection.objects.link(linked.objects[0])
save("lacking.blend")
bpy.data.objects.remove(scene.camera)
save("blind.blend")
"""


def run(folder: Path, *words: str, **variables: str) -> tuple[BlenderOutput, list[ParsedLine]]:
    done = subprocess.run(
        ["blender", "-b", "-y", "--factory-startup", "--python-exit-code", "1", *words],
        cwd=folder, env=os.environ | variables, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        encoding="utf-8", timeout=120, check=False,
    )  # fmt: skip
    output = BlenderOutput()
    return output, [output.parse_line(line) for line in done.stdout.splitlines()]


def warnings(lines: list[ParsedLine]) -> str:
    issues = (one.issue for one in lines if one.issue)
    return "\n".join(str(one.notice) for one in issues if one.effect is Effect.WARNING)


@pytest.fixture(scope="module")
def scenes(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("scenes")
    run(folder, "--python-expr", SCENES)
    (folder / "gone.blend").unlink()
    for name in ("junk.blend", "junk.png"):
        (folder / name).write_text("This is neither a scene nor a picture.")
    (folder / "old.ocio").write_text("ocio_profile_version: 1\ncolorspaces: []")  # without roles
    (folder / "cut.blend").write_bytes((folder / "good.blend").read_bytes()[:20_000])
    return folder


def test_saved_skipped_and_appended_frames_are_counted(scenes: Path, tmp_path: Path) -> None:
    (tmp_path / "1.png").touch()
    video = "import bpy; bpy.context.scene.render.image_settings.media_type = 'VIDEO'"
    frames = ("-o", f"{tmp_path}/#", "-e", "2", "-a")
    output, lines = run(scenes, "good.blend", *frames, "--python-expr", video, "-a")
    assert output.saved == [str(tmp_path / "2.png")]
    assert [one.kept for one in lines if one.kept] == [str(tmp_path / "1.png")]
    assert (output.frames, sum(one.rendering_s > 0 for one in lines)) == (4, 3)
    assert {0.0, 1.0} <= {one.progress.done for one in lines if one.progress}
    assert not any(one.issue for one in lines)


@pytest.mark.parametrize(
    ("words", "reason"),
    [
        ("good.blend -o //good.blend/# -f 1", "Blender could not write {}/good.blend/1.png"),
        ("blind.blend -f 1", "The scene has no camera."),
        ("good.blend -S Other", 'The file has no scene "Other".'),
        ("good.blend -E OTHER", 'no render engine "OTHER"'),
        ("good.blend -F OTHER", "does not know the render format"),
        ("good.blend --python-expr 1/0", "failed in Blender: ZeroDivisionError"),
        ("good.blend -P gone.py", 'failed in Blender: OSError: Python file "{}/gone.py"'),
        ("good.blend -o //none -f 1 -- --cycles-device METAL", "cannot render with the device"),
    ],
)
def test_errors_fail_the_task_in_our_words(scenes: Path, words: str, reason: str) -> None:
    output, _ = run(scenes, *words.split())
    assert reason.format(scenes) in (text_of(output.failure_reasons()))


@pytest.mark.parametrize(
    ("name", "reason"),
    [
        ("gone", "Blender cannot read {}: it is not there"),
        ("junk", "Blender cannot read {}: it is damaged"),
        ("cut", "Blender says: Failed to read blend file '{}'"),
    ],
)
def test_an_unreadable_file_is_explained(scenes: Path, name: str, reason: str) -> None:
    output, _ = run(scenes, f"{name}.blend")
    assert text_of(output.explanation()).startswith(reason.format(scenes / f"{name}.blend"))


def test_what_a_frame_lacks_is_named(scenes: Path, tmp_path: Path) -> None:
    output, lines = run(scenes, "lacking.blend", "-o", f"{tmp_path}/#", "-f", "1")
    for warning in (
        f"A linked file is missing: {scenes}/gone.blend",
        f"A linked file is missing: {scenes}/junk.blend",
        f"A texture is missing: {scenes}/gone.png",
        f"Blender could not read {scenes}/junk.png",
        "A driver in the file failed: NameError",
    ):
        assert warning in warnings(lines)
    assert (text_of(output.failure_reasons()), output.frames) == ("", 1)


@pytest.mark.parametrize("name", ["gone.ocio", "junk.png", "old.ocio"])
def test_a_colour_configuration_that_does_not_load_is_a_failure(scenes: Path, name: str) -> None:
    output, _ = run(scenes, OCIO=str(scenes / name))
    assert "cannot use the colour configuration" in text_of(output.failure_reasons())
