"""Runs inside Blender: save a scene with simulations that "Bake All" leaves empty or useless.

The argument after "--" is the .blend.
"""

from __future__ import annotations

import sys

import bpy

FRAMES = 4

scene = bpy.context.scene
scene.frame_end, scene.render.resolution_percentage = FRAMES, 1
scene.render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False


def add_cloth(name, *modifiers_before):
    """Return a new collection with a cloth."""
    obj = bpy.data.objects.new(name, bpy.data.meshes["Cube"])
    collection = bpy.data.collections.new(name)
    scene.collection.children.link(collection)
    collection.objects.link(obj)
    for kind in (*modifiers_before, "CLOTH"):
        modifier = obj.modifiers.new(kind, kind)
    modifier.point_cache.frame_end, modifier.point_cache.name = FRAMES, name
    modifier.point_cache.use_disk_cache = True
    return collection


hair = bpy.data.objects["Cube"].modifiers.new("fur", "PARTICLE_SYSTEM").particle_system
hair.settings.type, hair.settings.count, hair.use_hair_dynamics = "HAIR", 5, True
hair.point_cache.frame_end, hair.point_cache.name = FRAMES, "hair"
scene.frame_set(1)
with bpy.context.temp_override(point_cache=hair.point_cache):
    bpy.ops.ptcache.bake(bake=True)  # into memory

bpy.ops.wm.save_as_mainfile(filepath=sys.argv[-1])
add_cloth("hidden").hide_viewport = True
add_cloth("growing", "BUILD").objects[0].modifiers[0].frame_duration = FRAMES
add_cloth("unused")
add_cloth("background")
first, second = bpy.context.view_layer, scene.view_layers.new("second")
for layer, name in ((first, "unused"), (second, "unused"), (first, "background")):
    layer.layer_collection.children[name].exclude = True
bpy.ops.wm.save_mainfile()
