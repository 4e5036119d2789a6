"""The comparison of two frames reads every layer, pass and view that Blender has saved."""

import json
import subprocess
from pathlib import Path

import pytest
from PIL import Image

from flamenco_p2p.in_blender import loader
from flamenco_p2p.worker.blender.pictures import look_the_same
from flamenco_p2p.worker.programs import BlenderProgram, Programs
from tests.support.forked_blender import OPTIONS

SCRIPT = """
import bpy, json, runpy
from pathlib import Path
runpy.run_path(LOADER)["load"]()
from flamenco_p2p_loaded.in_blender.check.comparison import show_the_same

scene, cube, sun = bpy.context.scene, bpy.data.objects["Cube"], bpy.data.lights["Light"]
r, image = scene.render, scene.render.image_settings
r.engine, r.resolution_x, r.resolution_y, r.dither_intensity = "CYCLES", 24, 24, 0
scene.cycles.samples, scene.cycles.use_denoising = 2, False
scene.world.node_tree.nodes["Background"].inputs[1].default_value = 0
sky, cast = scene.view_layers[0], scene.view_layers.new("the.cast")
sky.use_solid, cast.use_pass_object_index, cast.use_pass_cryptomatte_object = False, True, True
scene.camera.data.stereo.pivot, found = "LEFT", {}

def files():
    r.filepath = f"{FOLDER}/{len([*Path(FOLDER).iterdir()])}/a"
    bpy.ops.render.render(write_still=True)
    return sorted(Path(r.filepath).parent.iterdir())

def compare(name, owner, setting, value):
    before, old = files(), getattr(owner, setting)
    setattr(owner, setting, value)
    after = files()
    setattr(owner, setting, old)
    found[name] = [show_the_same(before, after, is_exact=exact) for exact in (True, False)]

def save_as(file_format, codec):
    if hasattr(image, "media_type"):
        image.media_type = "MULTI_LAYER_IMAGE" if "MULTI" in file_format else "IMAGE"
    image.file_format, image.color_depth, image.exr_codec = file_format, "32", codec

save_as("OPEN_EXR_MULTILAYER", "PIZ")
compare("another codec", image, "exr_codec", "ZIP")
compare("noise", sun, "energy", sun.energy * 1.00001)
compare("the second layer", sun, "energy", sun.energy * 2)
compare("a pass", cube, "pass_index", 3)
compare("a matte", cube, "name", "Box")
compare("a further pass", cast, "use_pass_mist", True)
if hasattr(cast.cycles, "pass_render_time"):
    cast.cycles.pass_render_time = True
compare("nothing", sun, "energy", sun.energy)
r.use_multiview, image.views_format = True, "MULTIVIEW"
compare("the second view", scene.camera.data.stereo, "interocular_distance", 1)
sky.use_solid, cast.use = True, False
save_as("OPEN_EXR", "DWAA")
image.views_format = "MULTIVIEW"
compare("the second view of one layer", scene.camera.data.stereo, "interocular_distance", 1)
image.views_format = "INDIVIDUAL"
compare("the second file", scene.camera.data.stereo, "interocular_distance", 1)
r.use_multiview, sun.energy = False, 1
compare("a night", sun, "energy", 1.5)
Path(FOLDER, "found.json").write_text(json.dumps(found))
"""
# For each change: whether it passes if a processor has rendered both frames, and if a card has.
ALLOWED = {"another codec": [True, True], "nothing": [True, True], "noise": [False, True]}


@pytest.mark.each_wheel
def test_a_change_in_any_part_of_a_frame_is_a_difference(
    forked_embedded: BlenderProgram, tmp_path: Path
) -> None:
    script = f"LOADER, FOLDER = {loader.__file__!r}, {str(tmp_path)!r}\n{SCRIPT}"
    options = *OPTIONS, "--factory-startup", "--python-exit-code", "1", "--python-expr", script
    subprocess.run([*forked_embedded.argv, *options], check=True, timeout=120)
    found = json.loads((tmp_path / "found.json").read_text())
    assert found == dict.fromkeys(found, [False, False]) | ALLOWED  # noqa: RUF024 -- only read


@pytest.mark.parametrize(
    ("side", "grey", "is_same"), [(1, 255, True), (2, 101, True), (4, 120, False)]
)
async def test_a_worker_allows_for_the_fireflies_and_the_rounding_of_another_device(
    forked_embedded: BlenderProgram, tmp_path: Path, side: int, grey: int, is_same: bool
) -> None:
    picture, pair = Image.new("RGB", (32, 32), (100,) * 3), (tmp_path / "a.png", tmp_path / "b.png")
    picture.save(pair[0])
    picture.paste((grey,) * 3, (3, 3, 3 + side, 3 + side))
    picture.save(pair[1])
    assert await look_the_same([pair], Programs((forked_embedded,))) == is_same
