"""Creates scenes with stacks of compositor effects. Runs in Blender 5.3 or newer.

FOLDER/effects.blend   a scene for each function here, and the scene "other"
FOLDER/effects.json    by scene, what Blender renders for it, and what the worker's script says
"""

import json
import runpy
import sys
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera, add_effect, add_file_output

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.in_blender.scene.compositor import composed_layers, composed_scenes  # noqa: E402

rendered = []


class Noting(bpy.types.RenderEngine):
    bl_idname = bl_label = "NOTING"
    bl_use_postprocess = True

    def render(self, depsgraph):
        rendered.append(depsgraph.scene.name)


def new_scene(name):
    scene = bpy.data.scenes.new(name)
    scene.render.engine, scene.camera = "NOTING", add_camera(scene)
    scene.render.resolution_x = scene.render.resolution_y = 4
    scene.render.compositor_device = "CPU"
    scene.view_layers.new("second")
    return scene


def plain(scene):
    add_effect(scene)


def only_other(scene):
    tree, picture = add_effect(scene)
    tree.nodes.remove(picture.node)
    layers = tree.nodes.new("CompositorNodeRLayers")
    layers.scene = bpy.data.scenes["other"]
    tree.links.new(layers.outputs[0], tree.nodes["Group Output"].inputs[0])
    return tree


def other_first(scene):
    only_other(scene)
    plain(scene)


def other_between(scene):
    plain(scene)
    only_other(scene)
    plain(scene)


def other_turned_off(scene):
    other_first(scene)
    scene.compositor_effects[0].enable_for_render = False
    scene.compositor_effects[1].enable_for_preview = False


def other_in_group(scene):
    group = only_other(scene)
    scene.compositor_effects[0].node_group = None
    tree, _ = add_effect(scene)
    node = tree.nodes.new("CompositorNodeGroup")
    node.node_tree = group
    tree.links.new(node.outputs[0], tree.nodes["Group Output"].inputs[0])


def no_compositing(scene):
    only_other(scene)
    scene.render.use_compositing = False


def saving(scene):
    for name in ("first", "off", "last"):
        tree, picture = add_effect(scene)
        add_file_output(tree, picture, f"//{name}/", "p")
        image = tree.nodes.new("CompositorNodeImage")
        image.image = bpy.data.images.new(name, 1, 1)
        image.image.source, image.image.filepath = "FILE", f"//{name}.png"
        add_file_output(tree, image.outputs[0], f"//{name}/", "i")
    scene.compositor_effects[1].enable_for_render = False


folder = Path(sys.argv[-1])
bpy.ops.wm.read_factory_settings(use_empty=True)
bpy.utils.register_class(Noting)
bpy.ops.wm.save_as_mainfile(filepath=str(folder / "effects.blend"))
new_scene("other")
answers = {}
for make in (
    *(plain, only_other, other_first, other_between, other_turned_off, other_in_group),
    *(no_compositing, saving),
):
    make(scene := new_scene(make.__name__))
    rendered.clear()
    bpy.ops.render.render(scene=scene.name)
    answers[scene.name] = {
        "rendered": sorted({*rendered}),
        "scenes": sorted(one.name for one in composed_scenes(scene)),
        "layers": sorted(composed_layers(scene)),
    }
bpy.ops.wm.save_mainfile()
(folder / "effects.json").write_text(json.dumps(answers))
