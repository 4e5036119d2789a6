"""Give the pictures of a video the colours with which the scene shows them."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ..pictures.conversion import flattened

_SCENE_LINEAR_EXTENSIONS = (".exr", ".hdr", ".cin", ".dpx")
"""These formats are saved without the scene's colour settings."""


@contextmanager
def _without_handlers() -> Iterator[None]:
    """Keep the file's scripts from taking a conversion for a frame."""
    members = (getattr(bpy.app.handlers, name) for name in dir(bpy.app.handlers))
    suspended = [
        (handler_list, [*handler_list])
        for handler_list in members
        if isinstance(handler_list, list)
    ]
    for handler_list, _ in suspended:
        handler_list.clear()
    yield
    for handler_list, functions in suspended:
        handler_list.extend(functions)


def save_pictures(
    scene: Any, frames: Sequence[str], folder: str, *, is_final: bool = False
) -> list[str]:
    """Save frames as PNG, as Blender would have rendered them; return their paths.

    `is_final`: keep the transparency and the depth that the scene's video has.
    """
    copy = scene.copy()
    _use_png(png := copy.render.image_settings)
    if is_final:
        video = scene.render.image_settings
        png.color_mode = video.color_mode
        png.color_depth = "16" if video.color_depth in ("10", "12", "16") else "8"
    if not frames[0].lower().endswith(_SCENE_LINEAR_EXTENSIONS):
        _disable_view_transform(copy)
    saved = []
    files: Iterable[str] = frames
    if frames[0].lower().endswith(".exr"):  # Blender would save the first layer by name
        files = flattened(frames, Path(folder, "layer.exr"), scene.view_layers.keys())
    with _without_handlers():
        for number, path in enumerate(files, start=1):
            image = bpy.data.images.load(path)
            saved.append(f"{folder}/{number:08}.png")
            _save_first_view(image, Path(saved[-1]), copy)
            bpy.data.images.remove(image)
            sys.stdout.write(f"Picture {number} of {len(frames)}\n")
            sys.stdout.flush()
    return saved


def _save_first_view(image: Any, path: Path, scene: Any) -> None:
    """Save an image; if its file has several views, the first of them."""
    try:
        image.save_render(str(path), scene=scene)
    except RuntimeError:  # Blender has saved each view under its own name instead
        views = sorted(path.parent.glob(f"{path.stem}?*{path.suffix}"))
        if not views:
            raise
        views[0].replace(path)
        for other in views[1:]:
            other.unlink()


def _use_png(settings: Any) -> None:
    """Set an image format to 8-bit PNG, with the scene's colours and one file for each view."""
    if hasattr(settings, "media_type"):  # since 5.0
        settings.media_type = "IMAGE"
    settings.file_format = "PNG"
    settings.color_mode = "RGB"
    settings.color_depth = "8"
    settings.compression = 15
    settings.views_format = "INDIVIDUAL"
    if hasattr(settings, "color_management"):
        settings.color_management = "FOLLOW_SCENE"


def _disable_view_transform(scene: Any) -> None:
    """Keep all colours unchanged: the pictures already have the scene's look."""
    view = scene.view_settings
    for settings, name, value in (
        (scene.render.image_settings, "color_management", "FOLLOW_SCENE"),
        (scene.display_settings, "display_device", "sRGB"),
        (view, "view_transform", "Standard"),
        (view, "look", "None"),
        (view, "exposure", 0.0),
        (view, "gamma", 1.0),
        (view, "use_curve_mapping", False),
        (view, "use_white_balance", False),
        (scene.render, "dither_intensity", 0.0),
    ):
        # Another Blender, or a studio's own colour configuration, may lack the setting or value.
        with suppress(AttributeError, TypeError):
            setattr(settings, name, value)


def keep_strip_colours(scene: Any, pictures: Sequence[Any], colour_space: str) -> None:
    """Make picture strips look as their files do, which name the given colour space."""
    _disable_view_transform(scene)
    if scene.view_settings.view_transform == "Standard":
        # The display decides the video's tags. Each of Blender's has a colour space of its name.
        for name in ("sRGB", colour_space):
            with suppress(TypeError):
                if name != "sRGB":
                    scene.display_settings.display_device = name
                for strip in pictures:
                    strip.colorspace_settings.name = name
                    strip.use_float = name != "sRGB"  # bytes would pass through sRGB
                scene.sequencer_colorspace_settings.name = name
        return
    # With a studio's own colour settings, every view may change colours, but not non-colour data.
    with suppress(TypeError):
        scene.view_settings.view_transform = "Raw"
        for strip in pictures:
            strip.colorspace_settings.is_data = True
            scene.sequencer_colorspace_settings.name = strip.colorspace_settings.name
