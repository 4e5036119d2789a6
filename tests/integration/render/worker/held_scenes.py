"""Scripts that make scenes with holds; each changes its `scene`."""


def at_opening(script: str) -> str:
    """Return the change after which a file runs a script when it is opened."""
    return f"\ntext = bpy.data.texts.new('script.py')\ntext.write({script!r})\n" + (
        "text.name, text.use_module = f'script{len(bpy.data.texts)}.py', True\n"
    )


def in_workers(script: str) -> str:
    """The same for a script that changes `budget` or `key_search`. Blender alone skips it."""
    return at_opening(f"""import os, sys
if "flamenco_p2p_loaded" in sys.modules:
    from flamenco_p2p_loaded.common.check import budget
    from flamenco_p2p_loaded.in_blender.holds import key_search
    {script}""")


FREE_KEYS = in_workers(
    "key_search.KeyBudget._available_s = lambda *_, **__: 1000; budget.SHARE_OF_MINIATURES = 0"
)
"""With this change, the speed of the machine decides neither on keys nor on miniatures."""

LONG_FRAMES = in_workers("budget.time_for_miniatures_s = lambda *_: 1000")
"""With this change, held frames are worth their miniatures, as if each took minutes."""

LOOP = """
bpy.data.objects["Cube"].driver_add("location", 2).driver.expression = "fmod(frame, 5) / 2"
"""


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
    """Stands for a gap in the keys: all frames get the same one, although the cube moves."""
    motion = f"""
bpy.data.objects["Cube"].driver_add("location", 2).driver.expression = "max(0, frame - {since}) / 4"
"""
    module = "sys.modules['flamenco_p2p_loaded.common.protocol.keys']"
    key = f"{module}.FrameKey({module}.KeySet('a', 'b', 'c'), 'same')"
    keys = f"key_search.make_keys = lambda _, frames, *__, **___: dict.fromkeys(frames, {key})"
    return motion + in_workers(keys)


def file_outputs(*formats: str) -> str:
    return f"""
is_new = bpy.app.version >= (5, 0)
if is_new:
    if bpy.app.build_platform == b"Windows":  # Wine has no OpenGL, not even in software
        scene.render.compositor_device = "CPU"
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
