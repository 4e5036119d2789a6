"""A copied project renders as at home, with Cycles' texture cache and with binary USD files."""

import asyncio
import os
import subprocess
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.submit.blend.scan import scan_blend
from flamenco_p2p.submit.file_upload import write_edited_blend
from tests.integration.farm.studio import NO_VIDEO
from tests.integration.farm.terminal import Farm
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
for name, socket in (("cached", "Base Color"), ("outdated", "Emission Color")):
    node = tree.nodes.new("ShaderNodeTexImage")
    node.image = bpy.data.images.load(os.path.abspath(name + ".png"))
    tree.links.new(node.outputs[0], tree.nodes["Principled BSDF"].inputs[socket])
tree.nodes["Principled BSDF"].inputs["Emission Strength"].default_value = 0.3
scene.render.use_auto_generate_texture_cache = True
bpy.ops.render.render()
scene.render.use_auto_generate_texture_cache = False
bpy.ops.wm.save_as_mainfile(filepath=os.path.abspath("shot.blend"))
os.utime("outdated.png", (1000, 1000))
bpy.ops.wm.open_mainfile(filepath="shot.blend")
bpy.context.scene.render.filepath = os.path.abspath("expected.png")
bpy.ops.render.render(write_still=True)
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


def test_exactly_the_valid_files_of_the_texture_cache_are_used(farm: Farm) -> None:
    (project := farm.folder / "film").mkdir()
    for name in ("cached", "outdated"):
        Image.effect_noise((256, 256), 99).convert("RGB").save(project / f"{name}.png")
    in_blender(CACHED_AND_OUTDATED, project)
    assert len([*project.glob("blender_tx/*.tx")]) == 2
    farm.run("submit", str(project / "shot.blend"), *NO_VIDEO, "--output", "frames", "--wait")
    (frame,) = farm.folder.glob("frames/**/*.png")
    with Image.open(frame) as rendered, Image.open(project / "expected.png") as expected:
        assert rendered.tobytes() == expected.tobytes()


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
