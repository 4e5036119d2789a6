"""Save a JPEG of a rendered frame whose format other programs cannot show."""

from __future__ import annotations

import os
import time
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol import lines
from ..console import print_lines
from ..temporary_changes import changed

_PREVIEW_FORMATS = ("OPEN_EXR", "OPEN_EXR_MULTILAYER", "HDR", "DPX", "CINEON")
_PREVIEW_SHARE = 0.05
"""Previews may take this share of Blender's time; else quick frames would wait long for them."""

_PREVIEW_CREDIT_S = 3.0  # the first previews take longer
_PREVIEW_SETTINGS = {
    "media_type": "IMAGE",  # since 5.0
    "file_format": "JPEG",
    "quality": 90,
    "views_format": "INDIVIDUAL",  # with MULTIVIEW, Blender gets stuck after some frames
}

_began_s = time.perf_counter()
_previews_s = 0.0  # the time that previews have taken so far

are_allowed = True
previews_all = False
"""Each frame gets a preview, whatever that costs; else those of earlier results would stay."""


def wants_preview(scene: Any) -> bool:
    """Return whether the next frame needs a preview, and there is time for it."""
    budget_s = _PREVIEW_CREDIT_S + _PREVIEW_SHARE * (time.perf_counter() - _began_s)
    has_time = previews_all or _previews_s <= budget_s
    is_needed = scene.render.image_settings.file_format in _PREVIEW_FORMATS
    return is_needed and has_time and are_allowed


def save_preview(scene: Any, frame: int) -> None:
    """Save a JPEG of the new frame if other programs cannot show its format; print its path."""
    global _previews_s
    if not wants_preview(scene):
        return
    began_s = time.perf_counter()
    name = Path(scene.render.frame_path(frame=frame)).name + ".jpg"  # it may have no extension
    path = Path(bpy.app.tempdir, name)
    try:
        save_picture(scene, path)
    except (AttributeError, RuntimeError, TypeError) as error:  # the frame itself is saved
        print_lines(f"There is no preview: {error}")
    else:
        print_lines(f"{lines.PREVIEW}{path}")
    if not previews_all:
        _previews_s += time.perf_counter() - began_s


def save_picture(scene: Any, path: Path) -> None:
    """Save what was just rendered as a JPEG, with the scene's view transform.

    A temporary scene cannot lend its format: Blender would save that scene's result.
    """
    with changed(scene.render.image_settings, **_PREVIEW_SETTINGS):
        try:
            bpy.data.images["Render Result"].save_render(os.fspath(path), scene=scene)
        except RuntimeError:  # Blender looks for a file with the name of the frame
            _keep_first_view(scene, path)
            if not path.exists():
                raise


def _keep_first_view(scene: Any, path: Path) -> None:
    """Give the picture of the first eye the name of the frame."""
    suffixes = [view.file_suffix for view in scene.render.views if view.use]
    pictures = [path.with_name(f"{path.stem}{suffix}{path.suffix}") for suffix in suffixes]
    for picture in pictures:
        if picture.exists() and not path.exists():
            picture.replace(path)
        elif picture != path:
            picture.unlink(missing_ok=True)
