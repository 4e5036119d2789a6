"""Runs inside Blender: save a scene whose frames take a given time on this machine.

Arguments after `--`: the file, the kind of scene (plain, twos, adaptive), and a frame's seconds.
"""

import sys
import time
from pathlib import Path

import bpy

TRIAL_SAMPLES = 16


def curves_of(one):
    action = one.animation_data.action
    if bpy.app.version < (4, 4):
        return action.fcurves
    return action.layers[0].strips[0].channelbag(one.animation_data.action_slot).fcurves


def choose_samples(scene, frame_s):
    """Set the samples with which a frame takes `frame_s` seconds."""
    scene.cycles.samples = TRIAL_SAMPLES
    bpy.ops.render.render()  # the first frame of a process is slower
    for goal_s in (min(frame_s, 1), frame_s):  # a part of the time does not depend on the samples
        began_s = time.perf_counter()
        bpy.ops.render.render()
        trial_s = time.perf_counter() - began_s
        scene.cycles.samples = max(1, round(scene.cycles.samples * goal_s / trial_s))


def main(path, kind, frame_s):
    file = Path(path)
    file.parent.mkdir(parents=True, exist_ok=True)
    scene = bpy.context.scene
    scene.render.engine = "CYCLES"
    scene.cycles.use_denoising = scene.cycles.use_adaptive_sampling = False
    small = frame_s < 1
    scene.render.resolution_x, scene.render.resolution_y = (160, 90) if small else (480, 270)
    cube = bpy.data.objects["Cube"]
    cube.keyframe_insert("rotation_euler", frame=1)
    cube.rotation_euler[2] = 3
    cube.keyframe_insert("rotation_euler", frame=100)
    if kind == "twos":
        steps = curves_of(cube)[2].modifiers.new("STEPPED")
        steps.frame_step, steps.frame_offset = 2, 1
    elif kind == "adaptive":  # with a threshold that hardly any pixel reaches
        scene.cycles.use_adaptive_sampling, scene.cycles.adaptive_threshold = True, 1e-5
        scene.render.resolution_x, scene.render.resolution_y = 1920, 1080
    choose_samples(scene, frame_s)
    bpy.ops.wm.save_as_mainfile(filepath=str(file))


if __name__ == "__main__":
    file, kind, frame_s = sys.argv[sys.argv.index("--") + 1 :]
    main(file, kind, float(frame_s))
