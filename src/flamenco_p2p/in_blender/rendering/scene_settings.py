"""Prepare Blender and its scenes for rendering from the command line."""

from __future__ import annotations

import os
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ..console import print_on_new_line
from ..handlers import forgets_frames
from ..outputs.paths import escape_braces
from ..overrides.properties import HELD_OVERRIDES
from ..scripts.script_files import watched_files

# Formats whose names on Blender's command line differ from those in its Python API.
_FORMATS = {
    "TGA": "TARGA",
    "RAWTGA": "TARGA_RAW",
    "JP2": "JPEG2000",
    "IRIZ": "IRIS",
    "EXR": "OPEN_EXR",
    "MULTILAYER": "OPEN_EXR_MULTILAYER",
    "AVIJPEG": "AVI_JPEG",
    "AVIRAW": "AVI_RAW",
    "MPEG": "FFMPEG",
}
_STAMPS_BETWEEN_FILE_AND_NOTE = ("date", "render_time", "memory", "hostname")
_MEDIA_TYPES = {"FFMPEG": "VIDEO", "OPEN_EXR_MULTILAYER": "MULTI_LAYER_IMAGE"}  # since 5.0


def prepare_blender(checkout: str = "") -> None:
    """Prepare Blender for rendering from the command line, before it opens a file.

    Later, this would discard the simulations that are stored in the file.
    """
    # With GPU subdivision, each call to render but the first gives slightly other shapes in EEVEE.
    system = bpy.context.preferences.system
    if getattr(system, "use_gpu_subdivision", False):
        system.use_gpu_subdivision = False
    watched_files().before_opening(checkout)
    watched_files().reads.before_opening(checkout)


def prepare_scenes(
    shown_file: str, checkout: str, texture_cache: str = "", *, has_output: bool = False
) -> None:
    """Prepare all scenes for rendering from the command line.

    `shown_file` is the text that frames show as the .blend's name if the artist wants it there, as
    the real path on this machine means nothing to people. `checkout` is the folder with the job's
    copied files, or "" if they are shared; then the artist's `texture_cache` replaces that of this
    machine's preferences. `has_output` says that the job names a path for its frames.
    """
    watched_files().after_opening(bpy.data.filepath)
    watched_files().reads.look_at_data()
    bpy.app.driver_namespace[HELD_OVERRIDES] = {}
    if hasattr(folders := bpy.context.preferences.filepaths, "texture_cache_directory"):
        folders.texture_cache_directory = texture_cache
        if checkout:
            _use_own_texture_cache(checkout)
    if shown_file == f"File {bpy.data.filepath}":  # as in a shared folder
        shown_file = ""
    for scene in bpy.data.scenes:
        render = scene.render
        # This is only useful in Blender's window. With it, Blender 3 saves the first frame of a
        # list under the names of all others, too.
        render.use_single_layer = False
        if has_output and not getattr(render, "save_output", True):  # the Output panel, since 5.2
            render.save_output = True
        if shown_file and render.use_stamp and render.use_stamp_filename:
            _stamp_file_name(render, shown_file)


def _use_own_texture_cache(checkout: str) -> None:
    """Let Cycles generate its texture cache beside the copied files, once for all tasks.

    Among these files it would count as a change, after which the node lays them out anew.
    """
    cache = Path(f"{checkout}-tx")
    bpy.context.preferences.filepaths.texture_cache_directory = str(cache)

    @forgets_frames
    def keep_valid(*_: Any) -> None:
        # Cycles wants a cached file to have its image's time. A copied image never changes, but its
        # time does: the node notes each use there.
        cached = list(cache.glob("*.tx"))
        images = {path.name: path for path in Path(checkout).rglob("*")} if cached else {}
        for path in cached:
            with suppress(KeyError, OSError):
                image_name = path.name.rsplit(".", 2)[0]
                time_ns = images[image_name].stat().st_mtime_ns
                os.utime(path, ns=(time_ns, time_ns))

    bpy.app.handlers.render_pre.append(keep_valid)


def _stamp_file_name(render: Any, text: str) -> None:
    """Show `text` instead of the file's path, as a note, which appears in the same corner."""
    line = text if render.use_stamp_labels else text.removeprefix("File ")
    note = render.stamp_note_text if render.use_stamp_note else ""
    render.use_stamp_filename = False
    render.use_stamp_note = True
    render.stamp_note_text = f"{line}\n{note}" if note else line
    scene_name = render.id_data.name
    line = render.stamp_note_text[: len(line)]

    @forgets_frames
    def keep_line(scene: Any, *_: Any) -> None:
        settings = scene.render
        if scene.name != scene_name or not settings.use_stamp:
            return
        if line not in settings.stamp_note_text:  # a script has set the note
            settings.stamp_note_text = f"{line}\n{settings.stamp_note_text}".rstrip("\n")
        stamps_between = (
            getattr(settings, f"use_stamp_{stamp}") for stamp in _STAMPS_BETWEEN_FILE_AND_NOTE
        )
        if settings.stamp_note_text != line or any(stamps_between):
            print_on_new_line(lines.NAME_IN_NOTE)

    bpy.app.handlers.render_pre.append(keep_line)
    if bpy.app.handlers.frame_change_pre or bpy.app.handlers.frame_change_post:
        # The note is best changed before the scene is evaluated; see `outputs/render_outputs`.
        bpy.app.handlers.frame_change_pre.append(keep_line)
        bpy.app.handlers.frame_change_post.append(keep_line)


def set_format(name: str) -> bool:
    """Set the format of frames, by its name on the command line or in the Python API.

    Unlike `--render-format`, this also corrects a colour depth or alpha channel that the format
    does not support, with which older Blenders would save nothing. Returns False for an unknown
    name, after printing Blender's error.
    """
    image = bpy.context.scene.render.image_settings
    file_format = _FORMATS.get(name, name)
    if image.file_format == file_format:
        return True
    is_hdr_video = image.file_format == "FFMPEG" and _is_hdr(bpy.context.scene)
    try:
        if hasattr(image, "media_type"):
            image.media_type = _MEDIA_TYPES.get(file_format, "IMAGE")
        image.file_format = file_format
        if is_hdr_video and file_format == "PNG":
            image.color_depth = "16"  # Blender reads those with 8 bits too bright
    except TypeError:
        sys.stdout.write(
            "Error: Format from '-F / --render-format' not known or not compiled in this release: "
            f"{file_format}\n"
        )
        sys.stdout.flush()
        return False
    return True


def _is_hdr(scene: Any) -> bool:
    """Return whether a scene's output is made for an HDR display."""
    image = scene.render.image_settings
    owner = image if getattr(image, "color_management", "") == "OVERRIDE" else scene
    return str(owner.display_settings.display_device).startswith("Rec.2100")


def escape_output_path() -> None:
    """Keep braces in the scene's output path, also in a Blender that treats them as a template."""
    render = bpy.context.scene.render
    render.filepath = escape_braces(render.filepath)
