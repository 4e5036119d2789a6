"""Choose the format of a final video for a scene that saves pictures.

Such a scene has video settings, too, which Blender shows while its output is a video. Those that
the artist has chosen count. Blender's defaults, Matroska in medium quality without sound, suit no
client, so each setting that still has its default gets a better one.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Any

_SOUND_CODECS = {
    "WEBM": "OPUS",
    "OGG": "VORBIS",
    "AVI": "MP3",
    "FLASH": "MP3",
    "MPEG1": "MP2",
    "MPEG2": "MP2",
    "DV": "PCM",
}
"""By container; the others take AAC."""

_CODECS_IN_MP4 = ("H264", "H265", "AV1")
_SOUND_IN_MP4 = ("NONE", "AAC", "AC3", "MP3")
_KEPT_BY_SWITCH = ("format", "codec", "constant_rate_factor", "audio_codec")


def use_final_format(render: Any, *, has_sound: bool) -> None:
    """Switch a scene's output to a video."""
    video, image = render.ffmpeg, render.image_settings
    has_alpha = image.color_mode == "RGBA"
    if not _switch_to_video(render):
        video.format, video.codec = "MPEG4", "H264"
        video.constant_rate_factor = "MEDIUM"
    fits_mp4 = video.codec in _CODECS_IN_MP4 and video.audio_codec in _SOUND_IN_MP4
    if video.format == "MKV" and fits_mp4:
        video.format = "MPEG4"
    if video.constant_rate_factor == "MEDIUM":
        video.constant_rate_factor = "PERC_LOSSLESS"
    if not has_sound:
        video.audio_codec = "NONE"
    elif video.audio_codec == "NONE":
        video.audio_codec = _SOUND_CODECS.get(video.format, "AAC")
    if video.codec == "H264":
        # The depth is that of the pictures, and few players show H.264 with more than 8 bits.
        with suppress(TypeError):
            image.color_depth = "8"
    if has_alpha:
        with suppress(TypeError):  # most codecs have no transparency
            image.color_mode = "RGBA"
    render.use_file_extension = True


def _switch_to_video(render: Any) -> bool:
    """Return whether the scene has video settings; it has none until its output was a video."""
    video, image = render.ffmpeg, render.image_settings
    chosen = {name: getattr(video, name) for name in _KEPT_BY_SWITCH}
    if hasattr(image, "media_type"):  # since 5.0
        image.media_type = "VIDEO"
    image.file_format = "FFMPEG"
    if not chosen["format"] or chosen["codec"] in ("", "NONE"):
        return False
    for name, value in chosen.items():  # the switch resets them in a scene without a bitrate
        with suppress(TypeError):  # this Blender lacks the value
            setattr(video, name, value)
    return True
