"""Runs in Blender: save timings.blend, whose scenes read the frames in //shot in various ways."""

import sys
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parent))
from in_blender import add_compositor, strips


def new_scene(name):
    scene = bpy.data.scenes.new(name)
    scene.frame_end, scene.use_fake_user = 3, True
    return scene


def strip(name, start=1, numbers=(1, 2, 3)):
    made = strips(new_scene(name)).new_image("shot", f"//shot/{numbers[0]:04}.png", 1, start)
    for number in numbers[1:]:
        made.elements.append(f"{number:04}.png")
    return made


def frames():
    image = bpy.data.images.new("frames", 8, 8)
    image.source, image.filepath = "SEQUENCE", "//shot/0001.png"
    return image


def node(name):
    tree, picture = add_compositor(new_scene(name))
    picture.node.scene = bpy.data.scenes[name]
    made = tree.nodes.new("CompositorNodeImage")
    made.image, made.frame_duration = frames(), 3
    tree.links.new(made.outputs[0], picture.links[0].to_socket)
    return made


def texture(name):
    world = new_scene(name).world = bpy.data.worlds[0].copy()
    made = world.node_tree.nodes.new("ShaderNodeTexEnvironment")
    made.image, made.image_user.frame_duration = frames(), 3
    world.node_tree.links.new(made.outputs[0], world.node_tree.nodes["Background"].inputs[0])
    return made.image_user


bpy.ops.wm.read_homefile(use_factory_startup=True)
strip("same strip")
strip("same later", 2, (2, 3))
strip("same trimmed").frame_final_start = 2
node("same node")
texture("same texture")
strip("shifted", 0)
strip("shuffled", 1, (1, 3, 2))
strip("reversed").use_reverse_frames = True
strip("strobe").strobe = 2
strip("held", 1, (1, 2)).frame_final_end = 4
strip("remapped").id_data.render.frame_map_new = 200
fast = strip("speed")
strips(fast.id_data).new_effect(
    "", "SPEED", 2, 1, **{"input1" if bpy.app.version >= (4, 5) else "seq1": fast}
)
node("offset").frame_offset = 1
node("short").frame_duration = 2
node("keyed").keyframe_insert("frame_offset")
node("one file").image.source = "FILE"
texture("late texture").frame_start = 2
bpy.ops.wm.save_as_mainfile(filepath=f"{sys.argv[-1]}/timings.blend", relative_remap=False)
