"""Creates a production that renders at once: a set with textures, and shots that link it.

Runs in Blender. Arguments: the folder, which has `textures`, the numbers of objects and of short
shots, and the frames of the long shot. Each short shot also has its own texture, from `signs`.
"""

import sys
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import set_quick_rendering

FOLDER = Path(sys.argv[-4])
OBJECTS, SHOTS, FRAMES = map(int, sys.argv[-3:])
SET = FOLDER / "set.blend"


def textured(path):
    material = bpy.data.materials.new(path.stem)
    material.use_nodes = True
    tree = material.node_tree
    node = tree.nodes.new("ShaderNodeTexImage")
    node.image = bpy.data.images.load(str(path))
    tree.links.new(node.outputs[0], tree.nodes["Principled BSDF"].inputs[0])
    return material


def save(path):
    path.parent.mkdir(exist_ok=True)
    bpy.context.preferences.filepaths.save_version = 0
    bpy.ops.wm.save_as_mainfile(filepath=str(path))
    bpy.ops.file.make_paths_relative()
    bpy.ops.wm.save_mainfile()


def save_set():
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    props = bpy.data.collections.new("Props")
    props.use_fake_user = True
    props.hide_render = True  # the farm still reads and copies them
    materials = [textured(path) for path in sorted((FOLDER / "textures").iterdir())]
    for number in range(OBJECTS):
        mesh = bpy.data.meshes["Cube"].copy()
        mesh.materials[0] = materials[number % len(materials)]
        props.objects.link(bpy.data.objects.new(f"Prop {number}", mesh))
    save(SET)


def save_shots():
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
    set_quick_rendering(scene, 64)
    with bpy.data.libraries.load(str(SET), link=True) as (_, linked):
        linked.collections = ["Props"]
    scene.collection.children.link(linked.collections[0])
    for frame in (1, FRAMES):
        cube.rotation_euler.z = frame
        cube.keyframe_insert("rotation_euler", frame=frame)
    scene.frame_end, scene.render.filepath = FRAMES, "//frames/"
    save(FOLDER / "long.blend")
    scene.frame_end = 1
    for number in range(SHOTS):
        cube.data.materials[0] = textured(FOLDER / "signs" / f"{number}.png")
        bpy.data.orphans_purge(do_recursive=True)
        save(FOLDER / "shots" / f"shot{number:03}.blend")


save_set()
save_shots()
