"""A copied project renders as at home, with its texture cache, colours and binary USD files."""

import asyncio
import os
import subprocess
import zipfile
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.file_upload import write_edited_blend
from tests.integration.farm.studio import NO_VIDEO
from tests.integration.farm.terminal import Farm
from tests.integration.farm.test_artists_blender import COLOURS, CURVE, SCENE, looks_as
from tests.support.forked_blender import python_with_bpy

pytestmark = [
    pytest.mark.bpy("5.2"),
    pytest.mark.usefixtures("forked_blender", "forked_bpy", "forked_nodes"),
]

CACHED_AND_OUTDATED = """
scene = bpy.context.scene
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
scene.render.resolution_x = scene.render.resolution_y = 32
scene.view_settings.view_transform, scene.frame_end = "Standard", 1
tree = bpy.data.materials["Material"].node_tree
for name, socket, space in (
    ("cached", "Base Color", "AgX Base sRGB"), ("outdated", "Emission Color", "sRGB"),
    ("plain", "Metallic", "Non-Color"),
):
    node = tree.nodes.new("ShaderNodeTexImage")
    node.image = bpy.data.images.load(os.path.abspath(name + ".png"))
    node.image.colorspace_settings.name = space
    tree.links.new(node.outputs[0], tree.nodes["Principled BSDF"].inputs[socket])
tree.nodes["Principled BSDF"].inputs["Emission Strength"].default_value = 0.3
bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath("shot.blend"))
scene.render.use_auto_generate_texture_cache = True
bpy.ops.render.render()
scene.render.use_auto_generate_texture_cache = False
bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath("shot.blend"))
os.utime("outdated.png", (1000, 1000))
bpy.ops.wm.open_mainfile(filepath="shot.blend")
bpy.context.scene.render.filepath = os.path.abspath("expected.png")
bpy.ops.render.render(write_still=True)
"""
CHOOSES_CACHE = """
bpy.context.preferences.filepaths.texture_cache_directory = {!r}
bpy.ops.wm.save_userpref()
"""
RENDERS = """
bpy.ops.render.render()
bpy.data.images["Render Result"].save_render(os.path.abspath("expected.png"))
"""
REFERS_ABSOLUTELY = """
bpy.ops.wm.usd_export(filepath=os.path.abspath("cube.usdc"))
bpy.utils.expose_bundled_modules()
from pxr import Sdf
layer = Sdf.Layer.CreateNew("set.usdc")
layer.subLayerPaths.append(os.path.abspath("cube.usdc"))
layer.Save()
bpy.ops.cachefile.open(filepath=os.path.abspath("set.usdc"))
bpy.data.cache_files[0].use_fake_user = True
bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath("shot.blend"))
"""
IMPORTS_THE_CUBE = """
bpy.ops.wm.usd_import(filepath=os.path.abspath("set.usdc"))
assert len(bpy.data.meshes) == 2
"""


def in_blender(code: str, folder: Path) -> None:
    (script := folder / "step.py").write_text(f"import bpy, os\nos.chdir({str(folder)!r}){code}")
    subprocess.run([python_with_bpy(), script], check=True, timeout=120)


@pytest.mark.parametrize(
    ("cache", "way"),
    [
        ("", "peer"), ("../own", "peer"), ("{}/own", "peer"),
        ("own", "shared"), ("//own", "shared"), ("{}/own", "shared"),
    ],
)  # fmt: skip
def test_exactly_the_valid_files_of_the_texture_cache_are_used(
    farm: Farm, monkeypatch: pytest.MonkeyPatch, cache: str, way: str
) -> None:
    (project := farm.folder / "film").mkdir()
    for name in ("cached", "outdated", "plain"):
        Image.effect_noise((256, 256), 99).convert("RGB").save(project / f"{name}.png")
    (preferences := farm.folder / "preferences").mkdir()
    monkeypatch.setenv("BLENDER_USER_CONFIG", str(preferences))  # the node has its own
    in_blender(CHOOSES_CACHE.format(cache.format(farm.folder)) + CACHED_AND_OUTDATED, project)
    submit = ("submit", str(project / "shot.blend"), *NO_VIDEO, "--output", "frames", "--way", way)
    if (cache, way) == ("{}/own", "shared"):
        assert "cannot use the texture cache" in farm.run(*submit, expect=2).stderr
        return
    farm.run(*submit, "--wait")
    (frame,) = farm.folder.glob("frames/**/*.png")
    with Image.open(frame) as rendered, Image.open(project / "expected.png") as expected:
        assert rendered.tobytes() == expected.tobytes()


def test_the_variables_of_an_archived_colour_configuration_have_the_artists_values(
    farm: Farm, monkeypatch: pytest.MonkeyPatch
) -> None:
    config = COLOURS.replace("my curve", "${LOOK}").replace("version: 1", "version: 2")
    with zipfile.ZipFile(farm.folder / "show.ocioz", "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr("config.ocio", f"{config}environment: {{LOOK: usual}}\n")
        archive.writestr("tables/usual.spi1d", CURVE.replace("0.9", "0.2"))
        archive.writestr("tables/Own.spi1d", CURVE)
    monkeypatch.setenv("OCIO", str(farm.folder / "show.ocioz"))
    monkeypatch.setenv("LOOK", "own")
    in_blender(SCENE.format("") + RENDERS, farm.folder)
    farm.run("submit", "scene.blend", *NO_VIDEO, "--frames=1", "--output", "frames", "--wait")
    (frame,) = farm.folder.glob("frames/**/*.png")
    assert looks_as(frame, farm.folder / "expected.png")


def test_absolute_paths_in_a_binary_usd_file_lead_to_the_copies(tmp_path: Path) -> None:
    home, elsewhere = tmp_path / "home", tmp_path / "elsewhere"
    home.mkdir()
    in_blender(REFERS_ABSOLUTELY, home)
    elsewhere.mkdir()
    for file in asyncio.run(scan_blend(home / "shot.blend", tmp_path, scene="")).files:
        original = Path(os.fsdecode(file.path))
        write_edited_blend(original, elsewhere / original.name, file.edits)
        original.unlink()
    in_blender(IMPORTS_THE_CUBE, elsewhere)
