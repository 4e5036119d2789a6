"""Render frames as small pictures with few samples: a witness that rests on no list of inputs."""

from __future__ import annotations

import math
import tempfile
import time
import uuid
from collections.abc import Sequence
from contextlib import AbstractContextManager, ExitStack
from pathlib import Path
from typing import Any

import bpy

from ..console import silence
from ..handlers import muted
from ..keys.obstacles import render_handlers
from ..outputs.file_output_nodes import parts_of_names
from ..outputs.paths import escape_braces
from ..rendering import open_animation
from ..rendering.open_animation import OpenAnimation
from ..rendering.render_events import RenderEvents
from ..scene import compositor
from ..scene.saved_files import path_names_file, path_property
from ..temporary_changes import changed

_LONGER_SIDE = 128
_SAMPLES = 4
_PLAIN_OUTPUT = {
    "save_output": True,
    "use_file_extension": True,
    "use_render_cache": False,
    "use_sequencer": False,
    "use_stamp": False,  # the text would cover the picture
}
_DISPLAYED_FORMAT = {
    "media_type": "IMAGE",
    "file_format": "PNG",
    "color_mode": "RGBA",
    "color_depth": "16",
}
_RAW_FORMAT = {
    "media_type": "MULTI_LAYER_IMAGE",
    "file_format": "OPEN_EXR_MULTILAYER",
    "color_depth": "32",
    "exr_codec": "NONE",
    "use_preview": False,
}


def render_miniatures(
    scene: Any,
    frames: Sequence[int],
    folder: Path,
    limit_s: float = math.inf,
    *,
    is_raw: bool = False,
    handlers: Sequence[AbstractContextManager[None]] = (),
) -> list[int]:
    """Save the miniatures of as many frames as fit into the time, at least one; return the frames.

    Each gets a subfolder with its number, for all files that the frame saves. `is_raw`: it has only
    the passes of the engine, without compositor and colour management. Only those handlers run that
    the contexts in `handlers` add.

    The scene must have keys, and no render may be running. Frames that ascend are the quickest.
    Raises `ValueError` if Blender cannot render them.
    """
    end_s = time.perf_counter() + limit_s
    incoming = folder / "incoming"
    saved: list[int] = []

    async def render_frames() -> None:
        animation = OpenAnimation(scene, RenderEvents(scene))
        for frame in frames:
            if not animation.reaches(frame):
                await animation.close()
                animation = OpenAnimation(scene, RenderEvents(scene))
            if not await animation.render(frame):
                return
            try:
                if (place := folder / str(frame)).exists():
                    place.rename(folder / uuid.uuid4().hex)
                incoming.rename(place)
            except OSError:  # an error in a handler would not end the animation
                break
            saved.append(frame)
            if time.perf_counter() >= end_s:
                break
        await animation.close()

    with ExitStack() as stack:
        stack.enter_context(silence(1))
        stack.enter_context(silence(2))
        stack.enter_context(muted(*render_handlers().values()))
        for context in handlers:
            stack.enter_context(context)
        _save_only_in(stack, scene, escape_braces(str(incoming)), is_raw=is_raw)
        _make_small(stack, scene)
        open_animation.run(render_frames())
    if not saved:
        raise ValueError("Blender has rendered no miniature")
    return saved


def temporary_folder() -> AbstractContextManager[str]:
    return tempfile.TemporaryDirectory(dir=bpy.app.tempdir, ignore_cleanup_errors=True)


def _save_only_in(stack: ExitStack, scene: Any, folder: str, *, is_raw: bool) -> None:
    render = scene.render
    stack.enter_context(changed(render, filepath=f"{folder}/#", **_PLAIN_OUTPUT))
    stack.enter_context(changed(scene, camera=scene.camera))  # markers switch it
    # Layers cannot be saved as "Stereo 3D". The colour management stays: switching it may crash.
    stack.enter_context(changed(render.image_settings, views_format="INDIVIDUAL"))
    if is_raw:
        stack.enter_context(changed(render, use_compositing=False))
        stack.enter_context(changed(render.image_settings, **_RAW_FORMAT))
    elif not render.image_settings.file_format.startswith("OPEN_EXR"):
        stack.enter_context(changed(render.image_settings, **_DISPLAYED_FORMAT))
    nodes = [node for node in compositor.nodes(scene) if node.type == "OUTPUT_FILE"]
    for number, node in enumerate(nodes):
        path = f"{folder}/node{number}/{'#' * path_names_file(node)}"
        stack.enter_context(changed(node, **{path_property(node): path}))
        # The artist's names may lead out of the folder.
        for part, (owner, name) in enumerate(parts_of_names(node)):
            stack.enter_context(changed(owner, **{name: f"part{part}_"}))


def _make_small(stack: ExitStack, scene: Any) -> None:
    """Lower size and samples. The denoiser stays, as the compositor may use its passes."""
    render = scene.render
    percentage = max(1, 100 * _LONGER_SIDE // max(render.resolution_x, render.resolution_y))
    _lower(stack, render, "resolution_percentage", percentage)
    for one in compositor.composed_scenes(scene):
        if one.render.engine == "CYCLES":
            _lower(stack, one.cycles, "samples", _SAMPLES)
        else:
            _lower(stack, one.eevee, "taa_render_samples", _SAMPLES)
        for layer in one.view_layers:
            _lower(stack, layer, "samples", _SAMPLES)


def _lower(stack: ExitStack, owner: Any, name: str, most: int) -> None:
    if getattr(owner, name) > most:
        stack.enter_context(changed(owner, **{name: most}))
