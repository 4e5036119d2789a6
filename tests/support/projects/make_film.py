"""Creates film.blend, a scene that renders a video whose sound starts at frame 6. Runs in Blender.

It also saves two grey frames without the scene's colour management: an HDR file, and a stereo EXR.
"""

import sys
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera, save_beep, set_quick_rendering, strips

FOLDER = Path(sys.argv[-1])

save_beep(FOLDER / "beep.wav")
bpy.ops.wm.read_factory_settings(use_empty=True)
scene = bpy.context.scene
scene.frame_start, scene.frame_end, scene.render.fps = 5, 9, 10
scene.view_settings.view_transform = "Standard"
scene.view_settings.exposure = 1
strips(scene).new_sound("beep", str(FOLDER / "beep.wav"), 1, 6)

settings = scene.render.image_settings
settings.file_format = "HDR"
image = bpy.data.images.new("grey", 32, 32, float_buffer=True)
image.generated_color = (0.5, 0.5, 0.5, 1)
(FOLDER / "hdr").mkdir()
image.save_render(str(FOLDER / "hdr" / "000005.hdr"), scene=scene)
bpy.data.images.remove(image)

settings.file_format = "OPEN_EXR"
set_quick_rendering(scene, 32)
scene.render.use_multiview, settings.views_format = True, "MULTIVIEW"
scene.camera = add_camera(scene)
scene.world = bpy.data.worlds.new("grey")
scene.world.use_nodes = True
background = next(one for one in scene.world.node_tree.nodes if one.type == "BACKGROUND")
background.inputs[0].default_value = (0.214, 0.214, 0.214, 1)
scene.render.filepath = str(FOLDER / "hdr" / "000004")
bpy.ops.render.render(write_still=True)
scene.render.use_multiview = False

if hasattr(settings, "media_type"):
    settings.media_type = "VIDEO"
settings.file_format = "FFMPEG"
scene.render.ffmpeg.format, scene.render.ffmpeg.codec = "MKV", "H264"
scene.render.ffmpeg.constant_rate_factor = "HIGH"
scene.render.ffmpeg.audio_codec = "AAC"
scene.render.ffmpeg.audio_channels, scene.render.ffmpeg.audio_mixrate = "SURROUND51", 96000
scene.render.filepath = "//somewhere/film_"

other = scene.copy()
other.name, other.use_fake_user = "unplayable", True
other.render.ffmpeg.format, other.render.ffmpeg.codec = "WEBM", "MPEG4"  # WebM refuses it
bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / "film.blend"), compress=False)
