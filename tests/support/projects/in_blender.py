"""Functions that several scripts here use in Blender, in old and new versions.

Blender does not look for modules beside a script, so each script adds this folder to `sys.path`.
"""

from __future__ import annotations

import json
import math
import runpy
import wave
from pathlib import Path
from typing import Any

import bpy


def set_quick_rendering(scene: Any, pixels: int) -> None:
    """Set the scene to render quickly, at a size of `pixels` by `pixels`."""
    scene.render.engine = "CYCLES"  # EEVEE takes minutes without a graphics card
    scene.cycles.samples = 1
    scene.cycles.use_denoising = False
    scene.render.resolution_x = scene.render.resolution_y = pixels
    scene.render.resolution_percentage = 100


def add_camera(scene: Any) -> Any:
    """Add a camera to the scene without making it the active one."""
    obj = bpy.data.objects.new("eye", bpy.data.cameras.new("eye"))
    scene.collection.objects.link(obj)
    return obj


def strips(scene: Any) -> Any:
    """Return the strips of the scene's sequencer."""
    editor = scene.sequence_editor_create()
    return editor.strips if hasattr(editor, "strips") else editor.sequences


def add_compositor(scene: Any) -> tuple[Any, Any]:
    """Add a compositor that shows the rendered picture; return its node tree and that picture."""
    if hasattr(scene, "compositing_node_group"):  # since 5.0
        tree = scene.compositing_node_group = bpy.data.node_groups.new("own", "CompositorNodeTree")
        tree.interface.new_socket("Image", in_out="OUTPUT", socket_type="NodeSocketColor")
        end = tree.nodes.new("NodeGroupOutput")
    else:
        scene.use_nodes = True
        tree = scene.node_tree
        tree.nodes.clear()
        end = tree.nodes.new("CompositorNodeComposite")
    layers = tree.nodes.new("CompositorNodeRLayers")
    layers.scene = scene
    tree.links.new(layers.outputs[0], end.inputs[0])
    return tree, layers.outputs[0]


def add_effect(scene: Any, *, brightens: bool = False) -> tuple[Any, Any]:
    """Add an effect to the stack of Blender 5.3; return its tree, and the picture that it gets."""
    tree = bpy.data.node_groups.new("effect", "CompositorNodeTree")
    for side in ("INPUT", "OUTPUT"):
        tree.interface.new_socket("Image", in_out=side, socket_type="NodeSocketColor")
    picture = result = tree.nodes.new("NodeGroupInput").outputs[0]
    if brightens:
        exposure = tree.nodes.new("CompositorNodeExposure")
        exposure.inputs[1].default_value, result = 1, exposure.outputs[0]
        tree.links.new(picture, exposure.inputs[0])
    tree.links.new(result, tree.nodes.new("NodeGroupOutput").inputs[0])
    scene.compositor_effects.new("effect").node_group = tree
    return tree, picture


def add_file_output(tree: Any, source: Any, folder: str, name: str, file: str = "") -> Any:
    """Add a File Output node that saves `source`, and return it.

    `file`: the name of a multilayer file; "" for a file of its own.
    """
    node = tree.nodes.new("CompositorNodeOutputFile")
    if hasattr(node, "directory"):  # since 5.0
        node.format.media_type = "MULTI_LAYER_IMAGE" if file else "IMAGE"
        node.directory, node.file_name = folder, file
        node.file_output_items.new("RGBA", name)
    else:
        node.base_path = folder + file
        node.file_slots[0].path = name
    node.format.file_format = "OPEN_EXR_MULTILAYER" if file else "PNG"
    tree.links.new(source, node.inputs[0])
    return node


def link_scene(scene: Any, blendfile: str) -> None:
    """Move a scene with all scripts into a library, and save a file that only links it."""
    name, library = scene.name, str(Path(blendfile).with_name("linked scene.blend"))
    for text in bpy.data.texts:
        scene[text.name] = text
    bpy.ops.wm.save_as_mainfile(filepath=library)
    bpy.ops.wm.read_homefile(use_empty=True, use_factory_startup=True)
    bpy.ops.wm.save_as_mainfile(filepath=blendfile)
    with bpy.data.libraries.load(library, link=True, relative=True) as (_, into):
        into.scenes = [name]
    bpy.context.window.scene = into.scenes[0]
    bpy.ops.wm.save_mainfile()


def evaluate_settings(scene: Any, blendfile: str, settings: str) -> tuple[dict[str, Any], Any]:
    """Return a job's settings for a scene, and error messages for those without a value.

    `settings`: the job type's settings as JSON.
    """
    runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))[
        "load"
    ]()
    from flamenco_p2p_loaded.in_blender.submission import setting_values

    bpy.context.window.scene = scene
    names = setting_values.names_for(bpy, blendfile, "job")
    given = {"blendfile": blendfile, "render_output_root": "//farm", "chunk_size": 1}
    return setting_values.evaluate_all(json.loads(settings), given, names)


def use_quick_eevee(scene):
    """Use the EEVEE of Blender 5, without what takes seconds of each frame in software."""
    scene.render.engine, settings = "BLENDER_EEVEE", scene.eevee
    settings.taa_render_samples = 1
    settings.use_shadows = settings.use_fast_gi = False
    settings.gi_irradiance_pool_size = settings.shadow_pool_size = "16"
    settings.gi_cubemap_resolution = scene.world.probe_resolution = "128"
    scene.world.sun_threshold = 0


def save_beep(path):
    """Save a tone of one second."""
    with wave.open(str(path), "wb") as beep:
        beep.setnchannels(1)
        beep.setsampwidth(2)
        beep.setframerate(48000)
        tones = (round(20000 * math.sin(sample / 8)) for sample in range(48000))
        beep.writeframes(b"".join(tone.to_bytes(2, "little", signed=True) for tone in tones))
