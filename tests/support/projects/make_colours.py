"""Runs in Blender: save videos with other colour settings. Argument: a folder.

Each gets a folder with `film.blend`, Blender's own `film.mkv`, and the farm's `frames`.
"""

import sys
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from images_in_ranges import calls
from in_blender import set_quick_rendering

HAS_TAGS = bpy.app.version >= (5, 0)

for display in ("sRGB", "Display P3", "Rec.2100-PQ") if HAS_TAGS else ("sRGB",):
    bpy.ops.wm.read_homefile(use_factory_startup=True)
    scene, folder = bpy.context.scene, Path(sys.argv[-1], display)
    render, settings = scene.render, scene.render.image_settings
    set_quick_rendering(scene, 32)
    scene.frame_end, render.dither_intensity = 1, 0
    scene.world.node_tree.nodes["Background"].inputs[0].default_value = (0.4, 0.1, 0.02, 1)
    bpy.data.objects["Cube"].hide_render = True
    calls.set_format("FFMPEG")
    render.ffmpeg.format, render.ffmpeg.codec = "MKV", "FFV1"
    scene.display_settings.display_device, scene.view_settings.view_transform = display, "Standard"
    if display == "sRGB":
        settings.color_management = "OVERRIDE"
        settings.view_settings.exposure = 1
    render.filepath = str(folder / "film.mkv")
    bpy.ops.render.render(animation=True)
    bpy.ops.wm.save_as_mainfile(filepath=str(folder / "film.blend"))
    calls.set_format("PNG")
    render.filepath = str(folder / "frames" / "######")
    bpy.ops.render.render(animation=True)
