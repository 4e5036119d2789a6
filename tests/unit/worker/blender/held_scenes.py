"""Scripts that make scenes with holds; each changes its `scene`."""

from flamenco_p2p.in_blender import loader


def stepped(*keys: int) -> str:
    return f"""
cube = bpy.data.objects["Cube"]
for frame in {keys}:
    cube.rotation_euler[2] = frame / 7
    cube.keyframe_insert("rotation_euler", frame=frame)
action = cube.animation_data.action
bag = action if hasattr(action, "fcurves") else action.layers[0].strips[0].channelbags[0]
for key in (key for curve in bag.fcurves for key in curve.keyframe_points):
    key.interpolation = "CONSTANT"
"""


def unnoticed_motion(since: int) -> str:
    """Stands for a gap in the proof: a handler that passes for one of the worker's own."""
    handler = f"""import bpy
def move(scene, *_): scene.objects["Cube"].location.z = max(0, scene.frame_current - {since}) / 4
move.forgets_frames = True
bpy.app.handlers.frame_change_pre.append(move)"""
    script = f"exec(compile({handler!r}, {str(loader.FOLDER / 'move.py')!r}, 'exec'))"
    return f"text = bpy.data.texts.new('move.py')\ntext.write({script!r})\ntext.use_module = True\n"


def file_outputs(*formats: str) -> str:
    return f"""
is_new = bpy.app.version >= (5, 0)
if is_new:
    tree = bpy.data.node_groups.new("", "CompositorNodeTree")
    if hasattr(scene, "compositor_effects"):
        scene.compositor_effects.new("Passes").node_group = tree
    else:
        scene.compositing_node_group = tree
    tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
    picture = tree.nodes.new("CompositorNodeRLayers").outputs[0]
    tree.links.new(picture, tree.nodes.new("NodeGroupOutput").inputs[0])
else:
    scene.use_nodes = True
    tree = scene.node_tree
    picture = tree.nodes["Render Layers"].outputs[0]
for at, kind in enumerate({formats}):
    node, name = tree.nodes.new("CompositorNodeOutputFile"), ("v0001_", "#_ü")[at % 2]
    if is_new:
        node.directory, node.file_name = f"//{{kind}}", name
        node.format.media_type = "MULTI_LAYER_IMAGE" if "MULTI" in kind else "IMAGE"
        node.file_output_items.new("RGBA", "Image")
        node.file_output_items.new("RGBA", "unlinked")
    else:
        node.base_path, node.file_slots[0].path = f"//{{kind}}/", name
        node.file_slots.new("unlinked")
    node.format.file_format = kind
    tree.links.new(picture, node.inputs[0])
"""
