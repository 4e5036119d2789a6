"""The check notices a gap in the keys: these are blinded to one kind of data at a time."""

import re

import pytest
from msgspec import structs

from flamenco_p2p.farm.holds import HoldFinding
from flamenco_p2p.worker.programs import Programs
from tests.integration.render.worker.held_scenes import (
    LONG_FRAMES,
    file_outputs,
    in_workers,
    stepped,
)
from tests.integration.render.worker.test_held_frames import ORDER, STEREO, run_tasks, save
from tests.support.picture_contents import contents
from tests.unit.worker.recording_context import RecordingContext

STAGE = """
r.resolution_x = r.resolution_y = 32
cube, material = scene.objects["Cube"], bpy.data.materials["Material"]
def change(owner, name, value):
    owner.keyframe_insert(name, frame=5)
    setattr(owner, name, value)
    owner.keyframe_insert(name, frame=6)
def texture():
    node = material.node_tree.nodes.new("ShaderNodeTexImage")
    surface = material.node_tree.nodes["Principled BSDF"]
    material.node_tree.links.new(node.outputs[0], surface.inputs[0])
    return node
"""
SEQUENCE = """
for number in range(1, 9):
    image = bpy.data.images.new("wall", 4, 4)
    image.generated_color = number > 5, 0, 1, 1
    image.filepath_raw, image.file_format = f"FOLDER/wall{number}.png", "PNG"
    image.save()
node = texture()
node.image = bpy.data.images.load("FOLDER/wall1.png")
node.image.source, node.image_user.frame_duration = "SEQUENCE", 8
"""
WAVE = """
wave = cube.modifiers.new("", "WAVE")
wave.time_offset, wave.height, wave.width, wave.speed, wave.use_cyclic = 6, 2, 2, 1, False
"""
COMPOSITOR = file_outputs("PNG") + """
exposure = tree.nodes.new("CompositorNodeExposure")
result = next(one for one in picture.links if one.to_node.type != "OUTPUT_FILE").to_socket
tree.links.new(picture, exposure.inputs[0])
tree.links.new(exposure.outputs[0], result)
change(exposure.inputs[1], "default_value", 2)
"""  # fmt: skip


def blind_to(*kinds):
    return (
        "add = reading.Reading.add_struct; "
        "reading.Reading.add_struct = lambda self, owner, **more: "
        f"isinstance(owner, tuple(getattr(bpy.types, one) for one in {kinds}))"
        " or add(self, owner, **more)"
    )


# Each kind has a change from frame 6 on, and a statement that hides it from the keys.
KINDS = {
    "places": (
        "change(cube, 'location', (0, 0, 1))",
        "rendered._PLACE = type('', (), {'pack': staticmethod(lambda *_: b'')})",
    ),
    "lights": ("change(bpy.data.lights['Light'], 'energy', 50)", blind_to("Light")),
    "cameras": ("change(scene.camera.data, 'lens', 30)", blind_to("Camera")),
    "materials": (
        "change(material.node_tree.nodes['Principled BSDF'].inputs[0], 'default_value', [0] * 4)",
        blind_to("ShaderNodeTree"),
    ),
    "worlds": (
        "change(scene.world.node_tree.nodes['Background'].inputs[1], 'default_value', 9)",
        blind_to("World"),
    ),
    "objects": ("change(cube, 'visible_camera', False)", blind_to("Object")),
    "colours": ("change(scene.view_settings, 'gamma', 2)", blind_to("ColorManagedViewSettings")),
    "compositor": (COMPOSITOR, blind_to("CompositorNodeTree")),
    "meshes": (WAVE, blind_to("Mesh")),
    "files": (SEQUENCE, "footage.content_or_path = lambda *_: None"),
}
WITHOUT_KEYFRAMES = ("meshes", "files")


def held(program, folder, change):
    save(program, folder, STAGE + change.replace("FOLDER", folder.as_posix()))
    order = structs.replace(ORDER, frames=((1, 8),))
    context = RecordingContext(Programs((program,)), hold_order=order)
    run_tasks(context, folder / "held", ["1..8"])
    return context


def blinded(kind):
    change, statement = KINDS[kind]
    modules = (
        "import bpy; from flamenco_p2p_loaded.in_blender.keys import footage, reading, rendered"
    )
    return change + in_workers(f"{modules}; {statement}")


@pytest.mark.parametrize("kind", KINDS)
def test_miniatures_of_long_frames_notice_each_gap_before_any_copy(forked_embedded, tmp_path, kind):
    context = held(forked_embedded, tmp_path, blinded(kind) + LONG_FRAMES)
    assert (context.holds.finding, context.holds.copied) == (HoldFinding.DIFFERS, 0)
    assert "The check of frame 6 has failed." in "\n".join(context.lines)


@pytest.mark.parametrize("kind", [one for one in KINDS if one not in WITHOUT_KEYFRAMES])
def test_a_short_frame_is_checked_where_an_animated_value_changes(forked_embedded, tmp_path, kind):
    context = held(forked_embedded, tmp_path, blinded(kind))
    assert context.holds.finding is HoldFinding.DIFFERS
    (remark,) = map(str, context.remarks)
    assert re.search(r"overlooked an effect of this: \S.* of “\w+” changed\.$", remark)


def test_an_animated_value_that_does_not_show_is_checked_only_once(forked_embedded, tmp_path):
    unseen = "cube['dial'] = 0.0\ncube.driver_add('[\"dial\"]').driver.expression = 'frame'"
    context = held(forked_embedded, tmp_path, unseen)
    assert (context.holds.finding, context.holds.copied) == (HoldFinding.CHECKED, 6)


@pytest.mark.main_blender
@pytest.mark.parametrize(
    "change",
    [
        "r.resolution_x, r.resolution_y, scene.cycles.samples = 200, 20, 8",
        "r.engine = 'BLENDER_WORKBENCH'",
        STEREO,
    ],
    ids=["Cycles", "Workbench", "views"],
)
def test_miniatures_leave_no_trace(program, tmp_path, change):
    context = held(program, tmp_path, change + file_outputs("PNG") + stepped(1, 4, 7) + LONG_FRAMES)
    assert "The miniatures of 5 held frames" in "\n".join(context.lines)
    assert context.holds.copied == 4
    (tmp_path / "PNG").rename(tmp_path / "held/passes")
    run_tasks(RecordingContext(Programs((program,))), tmp_path / "rendered", ["1..8"])
    (tmp_path / "PNG").rename(tmp_path / "rendered/passes")
    assert contents(tmp_path / "held") == contents(tmp_path / "rendered")


def test_miniatures_include_the_files_of_file_output_nodes(forked_embedded, tmp_path):
    only_in_file = COMPOSITOR.replace('!= "OUTPUT_FILE"', '== "OUTPUT_FILE"')
    modules = "import bpy; from flamenco_p2p_loaded.in_blender.keys import reading"
    blind = in_workers(f"{modules}; {blind_to('CompositorNodeTree')}")
    context = held(forked_embedded, tmp_path, only_in_file + blind + LONG_FRAMES)
    assert (context.holds.finding, context.holds.copied) == (HoldFinding.DIFFERS, 0)
    assert len([*tmp_path.rglob("v0001_*")]) == 8


def test_a_held_frame_is_checked_in_its_second_layer_on_a_card(forked_embedded, tmp_path):
    layers = """
r.image_settings.media_type, scene.view_layers[0].use_solid = "MULTI_LAYER_IMAGE", False
scene.view_layers.new("Cast")
"""
    on_card = in_workers(
        "from flamenco_p2p_loaded.in_blender.check import checker; checker.uses_card = bool"
    )
    context = held(forked_embedded, tmp_path, blinded("lights") + layers + on_card)
    assert "The check of frame 6 has failed." in "\n".join(context.lines)
    assert (context.steps, len(context.started)) == (8, 1)
