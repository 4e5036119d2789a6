"""Runs inside Blender 5: save a shot as first.blend, and a file for each edit of it.

Arguments after `--`: the folder, and optionally the number of frames, the seconds of each, and
"rigify" for a character with motion blur.
`fixed` changes a tenth of the frames, but at least two, from the middle on.
"""

import shutil
import sys
import time
import wave
from pathlib import Path

import addon_utils
import bpy

EDITS = {
    "fixed": "move(middle, 1.0)",
    "fixed twice": "move(middle, 1.0); move(2, -1.0)",
    "fixed in the NLA": "move(middle, 1.0); push_down()",
    "retimed": "push_down(4)",
    "with a panel": "move(middle, 1.0); add_script('import bpy')",
    "with a handler": "add_script('import bpy; bpy.app.handlers.frame_change_pre.append(print)')",
    "displaced": "keep_displacement()",
    "displaced and fixed": "begin_with('displaced'); move(1, 1.0)",
    "selected": "bpy.ops.object.select_all(action='SELECT'); scene.frame_set(3)",
    "brighter": "bpy.data.lights['Light'].energy *= 2",
    "exposed": "scene.view_settings.exposure = 1.5",
    "rougher": "shader().inputs['Roughness'].default_value = 0.8",
    "longer": "scene.frame_end += 2",
    "larger": "scene.render.resolution_percentage = 200",
    "deeper": "scene.render.image_settings.color_depth = '16'",
}


def add_texture(folder):
    image = bpy.data.images.new("wood", 4, 4)
    image.generated_color = 0.5, 0.3, 0.1, 1
    image.filepath_raw, image.file_format = str(folder / "wood.png"), "PNG"
    image.save()
    image.filepath = "//wood.png"
    tree = bpy.data.materials["Material"].node_tree
    node = tree.nodes.new("ShaderNodeTexImage")
    node.image = image
    tree.links.new(node.outputs[0], tree.nodes["Principled BSDF"].inputs[0])


def shader():
    return bpy.data.materials["Material"].node_tree.nodes["Principled BSDF"]


def add_sound(scene, folder):
    with wave.open(str(folder / "music.wav"), "wb") as file:
        file.setparams((1, 2, 8000, 0, "NONE", ""))
        file.writeframes(bytes(8000))
    strip = scene.sequence_editor_create().strips.new_sound("m", str(folder / "music.wav"), 1, 1)
    strip.sound.filepath = "//music.wav"


def add_script(code):
    text = bpy.data.texts.new("script.py")
    text.write(code)
    text.use_module = True


def push_down(start=1):
    """Play the cube's action in the NLA, where comparing files tells nothing about frames."""
    data = bpy.data.objects["Cube"].animation_data
    data.nla_tracks.new().strips.new("turn", start, data.action)
    data.action = None


def begin_with(version):
    shot = Path(bpy.data.filepath)
    bpy.ops.wm.open_mainfile(filepath=str(shutil.copy(shot.with_stem(version), shot)))


def keep_displacement():
    """With Persistent Data, Cycles displaces the cube only in the first frame."""
    bpy.context.scene.render.use_persistent_data = True
    material = bpy.data.materials["Material"]
    material.displacement_method, tree = "DISPLACEMENT", material.node_tree
    place = tree.nodes.new("ShaderNodeNewGeometry").outputs["Position"]
    tree.links.new(place, tree.nodes["Material Output"].inputs["Displacement"])


def add_character(scene):
    """Let a Rigify human with a subdivided body follow the cube with its torso."""
    addon_utils.enable("rigify", default_set=True)
    bpy.ops.object.armature_human_metarig_add()
    bpy.ops.pose.rigify_generate()
    bpy.ops.object.mode_set(mode="OBJECT")
    rig, cube = bpy.data.objects["rig"], bpy.data.objects["Cube"]
    bpy.ops.mesh.primitive_uv_sphere_add(location=(0, 0, 1), scale=(0.7, 0.3, 1))
    body = bpy.context.object
    bones = [bone for bone in rig.data.bones if bone.use_deform]
    groups = {bone: body.vertex_groups.new(name=bone.name) for bone in bones}
    for vertex in body.data.vertices:
        distances = {bone: (bone.head_local - body.location - vertex.co).length for bone in bones}
        groups[min(distances, key=distances.get)].add([vertex.index], 1, "REPLACE")
    body.modifiers.new("Armature", "ARMATURE").object = rig
    body.modifiers.new("Subdivision", "SUBSURF")
    rig.pose.bones["torso"].constraints.new("COPY_TRANSFORMS").target = cube
    cube.hide_render = scene.render.use_motion_blur = True


def choose_samples(scene, frame_s):
    scene.render.resolution_x, scene.render.resolution_y, scene.cycles.samples = 480, 270, 16
    bpy.ops.render.render()  # the first frame of a process is slower
    for _ in range(2):
        began_s = time.perf_counter()
        bpy.ops.render.render()
        trial_s = time.perf_counter() - began_s
        scene.cycles.samples = max(1, round(scene.cycles.samples * frame_s / trial_s))


def main(place, count="20", frame_s="0", character=""):
    folder, frames = Path(place), int(count)
    shot = folder / "shot.blend"
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    bpy.context.preferences.filepaths.save_version = 0
    bpy.context.preferences.edit.keyframe_new_interpolation_type = "LINEAR"
    bpy.ops.wm.save_as_mainfile(filepath=str(shot))
    scene, cube = bpy.context.scene, bpy.data.objects["Cube"]
    scene.render.engine, scene.cycles.samples, scene.frame_end = "CYCLES", 1, frames
    scene.cycles.use_denoising = scene.cycles.use_adaptive_sampling = False
    scene.render.resolution_x = scene.render.resolution_y = 32
    scene.render.filepath = "//frames/"
    for frame in range(1, frames + 3):
        cube.rotation_euler[2] = frame / 10
        cube.keyframe_insert("rotation_euler", index=2, frame=frame)
        cube.keyframe_insert("location", index=2, frame=frame)
    add_texture(folder)
    if character:
        add_character(scene)
    if float(frame_s):
        choose_samples(scene, float(frame_s))
    else:
        add_sound(scene, folder)
    bpy.ops.wm.save_mainfile()
    first = shutil.copy(shot, folder / "first.blend")

    def move(start, height):
        bag = bpy.data.actions[0].layers[0].strips[0].channelbags[0]
        keys = bag.fcurves.find("location", index=2).keyframe_points
        for key in keys[start - 1 : start - 1 + max(2, frames // 10)]:
            key.co.y = height
        bag.fcurves.find("location", index=2).update()

    for name, edit in EDITS.items():
        bpy.ops.wm.open_mainfile(filepath=str(shutil.copy(first, shot)))
        exec(edit, globals() | {"scene": bpy.context.scene, "move": move, "middle": frames // 2})  # noqa: S102
        bpy.ops.wm.save_mainfile()
        shot.rename(folder / f"{name}.blend")


if __name__ == "__main__":
    main(*sys.argv[sys.argv.index("--") + 1 :])
