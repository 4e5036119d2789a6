"""Help to make a video of frames that were rendered before.

Blender converts frames in formats for further work (EXR, HDR, Cineon) into pictures as the scene
shows them, mixes the scene's sound, and renders whole videos with the scene's own settings.
"""

from __future__ import annotations

import json
import math
import re
import struct
import sys
from collections.abc import Sequence
from itertools import groupby
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ...common.protocol.videos import FINAL_STEM, SCENE_SETTINGS, VideoRequest
from ..console import print_on_new_line
from ..outputs.paths import escape_braces, resolve, valid_path
from ..overrides.enforcement import set_for_video
from ..scene.sequencer import top_strips
from .colours import keep_strip_colours, save_pictures
from .final_format import use_final_format
from .sound import live_speakers, lower_volume, save_sound

_ODD_SIZE_CODECS = (
    "FFV1",
    "HUFFYUV",
    "PNG",
    "QTRLE",
    "WEBM",
    "THEORA",
    "MPEG1",
    "MPEG2",
    "MPEG4",
    "FLASH",
)
"""These codecs take pictures of any size; others need even numbers of pixels."""

_MOVIES = ("FFMPEG", "AVI_JPEG", "AVI_RAW")

_COMMON_FORMATS = (("MPEG4", "H264"), ("MPEG4", "MPEG4"))
"""All players support the first of these containers and codecs, and every FFmpeg the last."""

_FORMAT_CHANGED = "This Blender cannot make videos with the scene's codec, so the video uses {}."
_SCALED = "The frames differ in size; the video shows all at {} by {} pixels, like the first."
_SOUND_CUT = "The sound ends with the last picture; with a frame step, Blender's own goes on."
_NOT_SPLIT = "The video is one file: the farm ignores Autosplit Output."
_SIZE_CHANGED = "The video has {} by {} pixels, as its codec needs an even width and height."

_HDR_LOSSES = {
    "Rec.2100-PQ": "The HDR video has no metadata about the mastering display.",
    "Rec.2100-HLG": "The HDR video has no metadata about the mastering display, and its brightest "
    "highlights may be clipped. The display Rec.2100-PQ keeps them.",
}
"""Blender takes that metadata from the view transform, and saves brighter pictures than videos."""


def run_video_request(request_path: str) -> None:
    """Make what the `VideoRequest` in a file asks for."""
    request = VideoRequest(**json.loads(Path(request_path).read_bytes()))
    scene = bpy.data.scenes.get(request.scene or "") or bpy.context.scene
    if bpy.context.window is not None:
        bpy.context.window.scene = scene
    if request.overrides:
        set_for_video(request.overrides)
    views = _views_to_show(scene, request)
    if request.is_final:
        use_final_format(scene.render, has_sound=bool(request.sound))
    if request.pictures:
        views = _as_pictures(scene, views, request)
    sound = request.sound
    live = live_speakers(scene, request)
    for speaker in live:
        speaker.muted = True
        speaker.update_tag()
    current_frame = scene.frame_current
    output_path = scene.render.filepath
    camera = scene.camera
    gain = lower_volume(scene) if sound and request.video else 1
    if sound and not save_sound(scene, sound, request.runs):
        sound = ""
    scene.frame_current = current_frame  # it decides where a speaker with animated pitch begins
    if request.video:
        for speaker in bpy.data.speakers:
            speaker.muted = speaker not in live  # else it is in the saved sound already
        _remove_handlers(keeps_movement=bool(live))
        # Blender names a video before scripts and markers see any frame.
        scene.render.filepath = output_path
        scene.camera = camera
        start = request.runs[0][0] if live else 1
        for view, files in views.items():
            path = save_video(scene, files, sound, request, start=start, gain=gain, view=view)
            sys.stdout.write(f"{lines.VIDEO}{path}\n")


def _views_to_show(scene: Any, request: VideoRequest) -> dict[str, Sequence[str]]:
    """Return the frames of each video, by the suffix of its name."""
    if request.video == SCENE_SETTINGS:
        views = _frames_of_views(scene, request.frames)
        if len(views) > 1 or not request.is_final:  # a single final video needs no suffix
            return views
    return {"": request.frames}


def _as_pictures(
    scene: Any, views: dict[str, Sequence[str]], request: VideoRequest
) -> dict[str, Sequence[str]]:
    """Save the frames of each view as PNG: the first view's in a folder, the others' below it."""
    pictures: dict[str, Sequence[str]] = {}
    for number, (view, frames) in enumerate(views.items()):
        place = Path(request.pictures, f"view {number}" if number else "")
        place.mkdir(exist_ok=True)
        pictures[view] = save_pictures(scene, frames, str(place), is_final=request.is_final)
    return pictures


def _remove_handlers(*, keeps_movement: bool) -> None:
    """Keep the file's scripts from setting paths and writing files again, for other numbers."""
    for name in dir(bpy.app.handlers):
        if name.startswith("render_") or (name.startswith("frame_change") and not keeps_movement):
            getattr(bpy.app.handlers, name).clear()


def _frames_of_views(scene: Any, frames: Sequence[str]) -> dict[str, Sequence[str]]:
    """Return the frames of all saved views by their suffix, given the frames of one view."""
    suffixes = [view.file_suffix for view in scene.render.views if view.use]
    paths = [*map(Path, frames)]
    matching = [suffix for suffix in suffixes if paths[0].stem.endswith(suffix)]
    given_suffix = max(matching, key=len, default="")
    views: dict[str, Sequence[str]] = {given_suffix: frames}
    for suffix in suffixes if scene.render.use_multiview else ():
        files = [path.with_stem(path.stem.removesuffix(given_suffix) + suffix) for path in paths]
        if files[0].exists():
            views[suffix] = [*map(str, files)]
    if len(views) > 1:
        return views
    # Before 5.1, Blender names a video with both eyes after the first one.
    is_joined = scene.render.image_settings.views_format == "STEREO_3D"
    has_suffix = scene.render.use_multiview and not (is_joined and bpy.app.version >= (5, 1))
    return {suffixes[0] if has_suffix and suffixes else "": frames}


def save_video(
    scene: Any,
    frames: Sequence[str],
    sound: str,
    request: VideoRequest,
    *,
    start: int,
    gain: float,
    view: str,
) -> str:
    """Render a video of pictures with the scene's settings, from frame `start`; return its path."""
    edit = scene.copy()
    edit.animation_data_clear()  # pictures and sound have these effects already
    edit.audio_volume = 1
    render = edit.render
    if request.video != SCENE_SETTINGS:
        render.fps = math.ceil(request.per_second - 0.0001)
        render.fps_base = render.fps / request.per_second
        render.ffmpeg.audio_codec = "AAC" if sound else "NONE"
    edit.sequence_editor_clear()
    edit.sequence_editor_create()
    strips = top_strips(edit)
    first_image = bpy.data.images.load(frames[0])
    pictures = _add_pictures(strips, frames, start, [*first_image.size])
    if sound:
        strips.new_sound("sound", sound, 2, start).volume = gain
    keep_strip_colours(edit, pictures, first_image.colorspace_settings.name)
    _render_only_strips(edit, start, len(frames))
    path = _encode(edit, scene, request, [*first_image.size], view)
    if request.video == SCENE_SETTINGS:
        for remark in _differences(edit, scene, pictures, first_image, has_sound=bool(sound)):
            sys.stdout.write(f"{lines.REMARK}{remark}\n")
    return path


def _render_only_strips(edit: Any, start: int, frame_count: int) -> None:
    """Set an edit to render its strips as they are, into one file."""
    render = edit.render
    render.ffmpeg.use_autosplit = False
    render.resolution_percentage = 100
    edit.frame_start = start
    edit.frame_end = start + frame_count - 1
    edit.frame_step = 1
    render.use_sequencer = True
    render.use_compositing = False
    render.use_border = render.use_multiview = render.use_stamp = False
    render.use_stamp_filename = False  # the metadata would name this machine's copy
    render.use_overwrite = True
    render.use_file_extension = False
    if hasattr(render, "save_output"):  # since 5.2
        render.save_output = True


def _differences(
    edit: Any, scene: Any, pictures: list[Any], first_image: Any, *, has_sound: bool
) -> list[str]:
    """Return a sentence for each way in which an edit's video differs from Blender's own."""
    remarks = []
    if any(strip.transform.scale_x != 1 for strip in pictures):
        remarks.append(_SCALED.format(*first_image.size))
    if loss := _HDR_LOSSES.get(first_image.colorspace_settings.name):
        remarks.append(loss)
    size = [edit.render.resolution_x, edit.render.resolution_y]
    if size != list(first_image.size):
        remarks.append(_SIZE_CHANGED.format(*size))
    if scene.render.ffmpeg.use_autosplit:
        remarks.append(_NOT_SPLIT)
    if has_sound and scene.frame_step > 1:
        remarks.append(_SOUND_CUT)
    return remarks


def _add_pictures(strips: Any, frames: Sequence[str], start: int, size: list[int]) -> list[Any]:
    """Return new strips that show the frames from `start` on, each fitted into `size`."""
    added = []
    groups = groupby(map(Path, frames), lambda path: (path.parent, _png_size(path)))
    for (folder, own_size), group in groups:
        names = [frame.name for frame in group]
        strip = strips.new_image("frames", str(folder / names[0]), 1, start)
        for name in names[1:]:
            strip.elements.append(name)
        if own_size and own_size != size:  # an override may cause this; Blender would crop them
            scale = min(size[0] / own_size[0], size[1] / own_size[1])
            strip.transform.scale_x = strip.transform.scale_y = scale
        added.append(strip)
        start += len(names)
    return added


def _png_size(path: Path) -> list[int] | None:
    """Return width and height; None for other formats, which are taken to have one size."""
    with path.open("rb") as file:
        head = file.read(24)
    return [*struct.unpack(">II", head[16:])] if head.startswith(b"\x89PNG") else None


def _size_for_codec(render: Any, size: list[int]) -> list[int]:
    """Return width and height, rounded up to even numbers if the codec needs that."""
    uses_ffmpeg = render.image_settings.file_format == "FFMPEG"
    needs_even = uses_ffmpeg and render.ffmpeg.codec not in _ODD_SIZE_CODECS
    return [side + side % 2 for side in size] if needs_even else size


def _encode(edit: Any, scene: Any, request: VideoRequest, size: list[int], view: str) -> str:
    """Render an edit in the scene's video format, or else in the next best one; return its path.

    Codecs come and go with Blender's versions and builds, and a container takes only some of them.
    """
    container = scene.render.ffmpeg.format  # it is "" for one that Blender had before 2.80
    file_format = edit.render.image_settings.file_format
    formats = _formats_to_try(file_format, container, request)
    written: list[int] = []
    bpy.app.handlers.render_write.append(lambda *_: written.append(edit.frame_current))
    for choice in formats:
        if choice is not None:
            _use_video_format(edit.render, *choice)
        edit.render.resolution_x, edit.render.resolution_y = _size_for_codec(edit.render, size)
        path = video_path(scene, edit.render, request, view)
        edit.render.filepath = escape_braces(path)
        # Blender puts the frames' numbers in place of a "#", which is part of the name here.
        saved = Path(edit.render.frame_path()) if "#" in Path(path).name else Path(path)
        is_new = not saved.exists()
        try:
            bpy.ops.render.render(animation=True, scene=edit.name)
        except RuntimeError:
            if written or choice == formats[-1]:
                raise  # the format is not the cause
            if is_new:
                saved.unlink(missing_ok=True)
            _end_if_format_is_overridden(request.overrides)
            continue
        if saved != Path(path):
            saved.replace(path)
        had_format = file_format in _MOVIES or not container
        if choice is not None and had_format and request.video == SCENE_SETTINGS:
            sys.stdout.write(f"{lines.REMARK}{_FORMAT_CHANGED.format(choice[1])}\n")
        return path
    raise AssertionError


def _formats_to_try(
    file_format: str, container: str, request: VideoRequest
) -> list[tuple[str, str] | None]:
    """Return pairs of container and codec, the best first. None stands for the scene's own."""
    if request.video != SCENE_SETTINGS:  # the scene's container need not suit a preview's name
        return [*_COMMON_FORMATS]
    formats: list[tuple[str, str] | None] = []
    if file_format in _MOVIES and (container or file_format != "FFMPEG"):
        formats.append(None)
    if container:
        formats.append((container, "H264"))
    return [*formats, *_COMMON_FORMATS]


def _end_if_format_is_overridden(overrides: str) -> None:
    """End Blender if an override has set the format that failed, instead of trying another."""
    if name := re.search(r"render\.ffmpeg\.(codec|audio_codec|format)\b", overrides):
        why = "Blender cannot make a video with these codecs in this container"
        print_on_new_line(lines.override_fails(name[0], why))
        sys.exit(1)


def _use_video_format(render: Any, container: str, codec: str) -> None:
    """Set a container and a codec with high quality, and AAC if the video has sound."""
    if hasattr(render.image_settings, "media_type"):
        render.image_settings.media_type = "VIDEO"
    render.image_settings.file_format = "FFMPEG"
    render.ffmpeg.format = container
    render.ffmpeg.codec = codec
    render.ffmpeg.constant_rate_factor = "HIGH"
    render.ffmpeg.gopsize = 18
    if render.ffmpeg.audio_codec != "NONE":
        render.ffmpeg.audio_codec = "AAC"


def video_path(scene: Any, video: Any, request: VideoRequest, view: str) -> str:
    """Return the path of the video, with Blender's own name for it in the job's folder.

    `video` holds the render settings with the video's format, which decides the name's end.
    """
    if request.video != SCENE_SETTINGS:
        return request.video
    named = scene.copy()
    settings = named.render.image_settings
    if hasattr(settings, "media_type"):
        settings.media_type = "VIDEO"
    settings.file_format = video.image_settings.file_format
    if video.ffmpeg.format:
        named.render.ffmpeg.format = video.ffmpeg.format
    name = resolve(scene.render.filepath, scene, scene_name=scene.name)  # a copy has another name
    name = valid_path(name.replace("\\", "/").rpartition("/")[2])
    if request.is_final:  # the scene's own name is that of its pictures
        name = FINAL_STEM
    whole = range(scene.frame_start, scene.frame_end + 1, scene.frame_step)
    # With a frame step, Blender's name may end with a frame that is not rendered.
    if (*request.named_for, len(request.frames)) != (whole[0], whole[-1], len(whole)):
        named.frame_start, named.frame_end = request.named_for
    named.render.filepath = f"{escape_braces(request.folder)}/{name}"
    path = Path(named.render.frame_path())
    bpy.data.scenes.remove(named)
    return str(path.with_stem((FINAL_STEM if request.is_final else path.stem) + view))
