"""Creates film.blend, whose scenes save pictures, and two EXR frames. Runs in Blender.

The sound starts at frame 6. "Scene" has never saved a video; "chosen" has settings for one.
"""

import sys
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import save_beep, set_quick_rendering, strips

FOLDER = Path(sys.argv[-1])


def save_as(scene, media, file_format):
    settings = scene.render.image_settings
    if hasattr(settings, "media_type"):
        settings.media_type = media
    settings.file_format = file_format


save_beep(FOLDER / "beep.wav")
bpy.ops.wm.read_factory_settings(use_empty=True)
scene = bpy.context.scene
set_quick_rendering(scene, 32)
scene.frame_start, scene.frame_end, scene.render.fps = 5, 9, 10
scene.view_settings.view_transform, scene.view_settings.exposure = "Standard", 1
strips(scene).new_sound("beep", str(FOLDER / "beep.wav"), 1, 6)

save_as(scene, "IMAGE", "OPEN_EXR")
image = bpy.data.images.new("grey", 32, 32, alpha=True, float_buffer=True)
image.pixels = [0.107, 0.107, 0.107, 0.5] * 32 * 32
for frame in (5, 6):
    image.save_render(str(FOLDER / "exr" / f"{frame:06}.exr"), scene=scene)

chosen = scene.copy()
chosen.name, chosen.use_fake_user = "chosen", True
save_as(chosen, "VIDEO", "FFMPEG")
chosen.render.ffmpeg.format, chosen.render.ffmpeg.codec = "QUICKTIME", "QTRLE"
chosen.render.ffmpeg.audio_codec = "PCM"
save_as(chosen, "IMAGE", "OPEN_EXR")
chosen.render.image_settings.color_mode = "RGBA"
save_as(scene, "IMAGE", "PNG")
scene.render.image_settings.color_depth = "16"
bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / "film.blend"))
