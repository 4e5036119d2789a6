"""Runs inside Blender: a scene whose compositor makes it red, with frames in two kinds of EXR."""

import sys

import bpy

folder = sys.argv[-1]
scene = bpy.context.scene
render = scene.render
render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
render.resolution_x, render.resolution_y, render.resolution_percentage = 64, 32, 50
scene.view_settings.view_transform = "Standard"
scene.view_layers[0].name = "Beauty"  # before "Composite"
if hasattr(scene, "compositing_node_group"):
    tree = scene.compositing_node_group = bpy.data.node_groups.new("", "CompositorNodeTree")
    tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
    result = tree.nodes.new("NodeGroupOutput")
    tree.nodes.new("CompositorNodeRLayers")
else:
    scene.use_nodes = True
    tree, result = scene.node_tree, scene.node_tree.nodes["Composite"]
red = tree.nodes.new("CompositorNodeRGB").outputs[0]
red.default_value = (1, 0, 0, 1)
tree.links.new(red, result.inputs[0])
bpy.ops.wm.save_as_mainfile(filepath=f"{folder}/film.blend")

render.image_settings.file_format, render.use_multiview = "OPEN_EXR", True
render.filepath = f"{folder}/stereo/000001"
bpy.ops.render.render(write_still=True)

if hasattr(render.image_settings, "media_type"):
    render.image_settings.media_type = "MULTI_LAYER_IMAGE"
render.image_settings.file_format, render.use_multiview = "OPEN_EXR_MULTILAYER", False
render.filepath, scene.frame_end = f"{folder}/layers/######", 2
bpy.ops.render.render(animation=True)
