"""Runs inside Blender: save two equal frames with other metadata, and a different one."""

import sys

import bpy

FORMATS = ("PNG", "JPEG", "OPEN_EXR", "TARGA", "OPEN_EXR_MULTILAYER")

bpy.ops.wm.read_factory_settings()
scene = bpy.context.scene
render = scene.render
render.engine, scene.cycles.samples, scene.cycles.use_denoising = "CYCLES", 1, False
render.resolution_x, render.resolution_y, render.use_stamp_note = 32, 40, True
scene.view_layers[0].use_pass_z = True
for name in ("first", "the second", "other"):
    render.stamp_note_text = name
    bpy.data.objects["Cube"].location.z = 0.3 * (name == "other")
    bpy.ops.render.render()
    for file_format in FORMATS:
        if hasattr(render.image_settings, "media_type"):
            is_layered = file_format.endswith("LAYER")
            render.image_settings.media_type = "MULTI_LAYER_IMAGE" if is_layered else "IMAGE"
        render.image_settings.file_format = file_format
        render.image_settings.color_depth = "16" if "EXR" in file_format else "8"
        render.image_settings.color_mode = "RGB"
        bpy.data.images["Render Result"].save_render(f"{sys.argv[-1]}/{file_format}/{name}")
