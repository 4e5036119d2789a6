"""Runs inside Blender: save two versions of a small scene for each case in FOLDER/cases.json.

A case is the code that prepares the old version, and the code that edits it.
"""

import ctypes
import json
import sys
import wave
from itertools import count
from pathlib import Path

import bpy

folder = Path(sys.argv[-1])


def key(owner, path, *keys, index=-1):
    """Insert keys, given as frame and value, with straight lines between them."""
    for frame, value in zip(keys[::2], keys[1::2], strict=True):
        if path.startswith("["):
            owner[path[2:-2]] = value
        elif index < 0:
            setattr(owner, path, value)
        else:
            getattr(owner, path)[index] = value
        owner.keyframe_insert(path, index=index, frame=frame)
    for curve in curves(owner.id_data):
        for one in curve.keyframe_points:
            one.interpolation = "LINEAR"


def curves(block):
    animation = block.animation_data
    return animation.action.layers[0].strips[0].channelbag(animation.action_slot).fcurves


def set_flag(owner, bit, **neighbour):
    """Set a bit that Python has no name for. `neighbour`: a named one of these flags."""
    ((name, known_bit),) = neighbour.items()

    def follows_neighbour(address):
        values = []
        for _ in range(2):
            setattr(owner, name, not getattr(owner, name))
            values.append(ctypes.c_ubyte.from_address(address).value)
        return values[0] ^ values[1] == 1 << known_bit % 8

    start = next(filter(follows_neighbour, count(owner.as_pointer()))) - known_bit // 8
    ctypes.c_ubyte.from_address(start + bit // 8).value |= 1 << bit % 8


def drive(owner, path, index, expression, target=None, read=""):
    driver = owner.driver_add(path, index).driver
    driver.expression = expression
    if target:
        variable = driver.variables.new()
        variable.targets[0].id_type = target.id_type
        variable.targets[0].id, variable.targets[0].data_path = target, read


def activate(obj, mode="OBJECT"):
    bpy.context.view_layer.objects.active = obj
    obj.select_set(True)
    bpy.ops.object.mode_set(mode=mode)


def add(name, data=None):
    bpy.context.scene.collection.objects.link(obj := bpy.data.objects.new(name, data))
    return obj


def rig():
    activate(obj := add("Rig", bpy.data.armatures.new("Rig")), "EDIT")
    bones = obj.data.edit_bones
    for height, name in enumerate(("Upper", "Lower", "Target")):
        bone = bones.new(name)
        bone.head.z, bone.tail.z = height, height + 1
    bones["Lower"].parent = bones["Upper"]
    activate(obj, "POSE")
    return obj


def link(name, *, override=False):
    with bpy.data.libraries.load(str(folder / "library.blend"), link=True) as (_, wanted):
        wanted.objects = [name]
    bpy.context.scene.collection.objects.link(obj := wanted.objects[0])
    return obj.override_create(remap_local_usages=True) if override else obj


def start():
    """The cube moves in frames 1 to 20, with a key in each fifth."""
    for name in (
        "objects",
        "collections",
        "actions",
        "armatures",
        "texts",
        "node_groups",
        "sounds",
    ):
        bpy.data.batch_remove(getattr(bpy.data, name))
    before, scene = bpy.context.scene, bpy.data.scenes.new("New")
    bpy.context.window.scene = scene
    bpy.data.batch_remove([one for one in bpy.data.scenes if one != scene] or [before])
    bpy.data.batch_remove([*bpy.data.libraries])
    bpy.data.orphans_purge(do_recursive=True)
    scene.name, scene.frame_end, scene.render.engine = "Scene", 20, "CYCLES"
    bpy.ops.mesh.primitive_cube_add()
    cube, material = bpy.context.object, bpy.data.materials.new("Paint")
    cube.data.materials.append(material)
    key(cube, "location", 1, 0, 5, 1, 10, 2, 15, 3, 20, 4, index=0)
    scene.camera = add("Camera", bpy.data.cameras.new("Camera"))
    light = add("Key", bpy.data.lights.new("Light", "SPOT"))
    scene.frame_set(1)
    return {
        "scene": scene, "render": scene.render, "cube": cube, "material": material, "light": light,
        "camera": scene.camera, "nodes": material.node_tree.nodes, "sound": str(folder / "a.wav"),
        "fix": lambda: key(cube, "location", 10, 7, index=0),
    }  # fmt: skip


def save(name):
    bpy.context.view_layer.update()
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / f"{name}.blend"), copy=True)


with wave.open(str(folder / "a.wav"), "wb") as sound:
    sound.setparams((1, 2, 8000, 0, "NONE", ""))
    sound.writeframes(bytes(800))
bpy.ops.wm.read_homefile(use_empty=True)
for name, (setup, edit) in json.loads((folder / "cases.json").read_text("utf-8")).items():
    names = globals() | start()
    exec(setup, names)  # noqa: S102
    save(name)
    exec(edit, names)  # noqa: S102
    save(f"{name}, edited")
