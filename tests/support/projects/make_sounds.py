"""Creates a file for each source of sound, and Blender's own video of it. Runs in Blender."""

import math
import sys
import wave
from pathlib import Path

import bpy

sys.path.append(str(Path(__file__).parent))
from in_blender import add_camera, set_quick_rendering, strips

FOLDER = Path(sys.argv[-1])
TONE, RATE, FIRST, LAST = str(FOLDER / "tone.wav"), 48000, 5, 16

with wave.open(TONE, "wb") as tone:  # it rises, so that any shift shows
    tone.setparams((1, 2, RATE, 0, "NONE", ""))
    samples = (round(8000 * math.sin(at / 30 * (1 + at / RATE))) for at in range(RATE))
    tone.writeframes(b"".join(one.to_bytes(2, "little", signed=True) for one in samples))


def save(name: str) -> None:
    scene.render.filepath = f"//{name}.mkv"
    bpy.ops.wm.save_as_mainfile(filepath=str(FOLDER / f"{name}.blend"), compress=False)
    bpy.ops.render.render(animation=True)


bpy.ops.wm.read_factory_settings(use_empty=True)
scene = bpy.context.scene
scene.frame_start, scene.frame_end, scene.camera = FIRST, LAST, add_camera(scene)
scene.view_settings.view_transform = "Standard"
set_quick_rendering(scene, 16)
if hasattr(scene.render.image_settings, "media_type"):
    scene.render.image_settings.media_type = "VIDEO"
scene.render.image_settings.file_format = "FFMPEG"
video = scene.render.ffmpeg
video.format, video.codec, video.audio_codec, video.audio_volume = "MKV", "FFV1", "FLAC", 0.2
strip = strips(scene).new_sound("sound", TONE, 1, 3)
strip.volume = 0.3

bpy.ops.object.speaker_add()
speaker = bpy.context.object
speaker.data.sound = strip.sound
for frame, speaker.location in ((FIRST, (0, 0, -2)), (LAST, (0.2, 0, -2.4))):
    speaker.keyframe_insert("location", frame=frame)
for frame, speaker.data.pitch in ((1, 0.6), (LAST, 1.6)):
    speaker.data.keyframe_insert("pitch", frame=frame)
scene.frame_set(1)
save("speaker")

speaker.data.animation_data_clear()
speaker.data.pitch = 1
scene.audio_volume = 0.5
strip.keyframe_insert("volume", frame=FIRST)
save("volumes")

strip.volume = 16  # too loud without the video's volume
strip.keyframe_insert("volume", frame=FIRST)
save("loud")

scene.audio_volume = 0.1
scene.keyframe_insert("audio_volume", frame=FIRST)
save("keyed")
