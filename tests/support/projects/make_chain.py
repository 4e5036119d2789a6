"""Runs inside Blender: save scenes that read the frames of others.

`shot` is red, `comp` turns a pass of it into cyan, and `edit` shows that in the sequencer. `ahead`
reads the next frame of `shot`, and so does the strip of `early`.
Argument after "--": the folder.
"""

from __future__ import annotations

import sys
from pathlib import Path

import bpy

sys.path.insert(0, str(Path(__file__).parent))
from in_blender import add_compositor, add_file_output, set_quick_rendering, strips

FOLDER, FRAMES = Path(sys.argv[-1]), 2


def new_scene(name):
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    scene = bpy.context.scene
    set_quick_rendering(scene, 8)
    scene.frame_end, scene.render.filepath = FRAMES, f"//{name}/####"
    scene.view_settings.view_transform, scene.render.dither_intensity = "Standard", 0
    return scene


def compose(name, first_frame, offset=0):
    tree, picture = add_compositor(new_scene(name))
    end = picture.links[0].to_socket
    source, invert = map(tree.nodes.new, ("CompositorNodeImage", "CompositorNodeInvert"))
    source.image = bpy.data.images.new("frames", 8, 8)
    source.image.source, source.image.filepath = "SEQUENCE", str(FOLDER / first_frame)
    source.frame_duration, source.frame_offset = FRAMES, offset
    tree.links.new(source.outputs[0], invert.inputs["Color"])
    tree.links.new(invert.outputs[0], end)
    bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / f"{name}.blend"))


new_scene("shot").world.node_tree.nodes["Background"].inputs[0].default_value = (1, 0, 0, 1)
bpy.data.objects["Cube"].hide_render = True
add_file_output(*add_compositor(bpy.context.scene), "//passes/", "red_")
bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / "shot.blend"))
compose("comp", "passes/red_0001.png")
compose("ahead", "shot/0001.png", offset=1)
strips(new_scene("edit")).new_image("comp", "//comp/0001.png", 1, 1).elements.append("0002.png")
bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / "edit.blend"))
early = strips(new_scene("early")).new_image("shot", "//shot/0002.png", 1, 1)
early.elements.append("0003.png")
bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / "early.blend"))
