"""Runs inside Blender: save a scene with three cameras and four variants, or render them by hand.

blender -b --factory-startup --python variant_scene.py -- make FILE PIXELS
blender -b FILE --python variant_scene.py -- render FOLDER Front_red Side_night …
"""

import runpy
import sys
from pathlib import Path

import bpy

runpy.run_path(str(Path(__file__).parents[3] / "src/flamenco_p2p/in_blender/loader.py"))["load"]()

from flamenco_p2p_loaded.common.jobs.stored_variants import write_variants  # noqa: E402

VARIANTS = {
    "red": {'objects["Cube"].material_slots[0].material': 'materials["Red"]'},
    "night": {"world": "Night", "camera.data.lens": 30},
    "props": {
        'collections["Props"].hide_render': False,
        'view_layers[0].layer_collection.children["Props"].exclude': False,
    },
    "plain": {},
}


def make(file, pixels):
    scene, data = bpy.context.scene, bpy.data
    scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 4, False
    scene.render.resolution_x = scene.render.resolution_y = int(pixels)
    scene.camera.name = "Front"
    scene.timeline_markers.new("cut", frame=1).camera = scene.camera
    for axis, name in enumerate(("Side", "Top")):
        camera = scene.camera.copy()
        camera.name, camera.data = name, camera.data.copy()
        camera.location[axis] += 1
        scene.collection.objects.link(camera)

    image = data.images.new("red", 4, 4)
    image.generated_color = (1, 0, 0, 1)
    image.filepath_raw = str(Path(file).with_name("red.png"))
    image.save()
    red = data.materials.new("Red")
    red.use_nodes = True
    texture = red.node_tree.nodes.new("ShaderNodeTexImage")
    texture.image = image
    red.node_tree.links.new(texture.outputs[0], red.node_tree.nodes["Principled BSDF"].inputs[0])
    night = scene.world.copy()
    night.name = "Night"
    night.node_tree.nodes["Background"].inputs[0].default_value = (0, 0, 0.3, 1)

    props, box = data.collections.new("Props"), data.objects["Cube"].copy()
    box.location = (1, 1, 1)
    props.objects.link(box)
    scene.collection.children.link(props)
    show_props(hidden=True)
    write_variants(bpy, VARIANTS)
    bpy.ops.wm.save_as_mainfile(filepath=file)


def show_props(*, hidden):
    bpy.data.collections["Props"].hide_render = hidden
    bpy.context.scene.view_layers[0].layer_collection.children["Props"].exclude = hidden


def render(folder, *names):
    for name in names:
        if name != names[0]:
            bpy.ops.wm.open_mainfile(filepath=bpy.data.filepath)
        scene, (camera, variant) = bpy.context.scene, name.split("_")
        scene.timeline_markers.clear()
        scene.camera = bpy.data.objects[camera]
        if variant == "red":
            bpy.data.objects["Cube"].active_material = bpy.data.materials["Red"]
        if variant == "night":
            scene.world, scene.camera.data.lens = bpy.data.worlds["Night"], 30
        if variant == "props":
            show_props(hidden=False)
        scene.render.filepath = f"{folder}/{name}.png"
        bpy.ops.render.render(write_still=True)


if __name__ == "__main__":
    action, *arguments = sys.argv[sys.argv.index("--") + 1 :]
    {"make": make, "render": render}[action](*arguments)
