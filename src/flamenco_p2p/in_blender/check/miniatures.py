"""Render frames as small pictures with few samples: a witness that rests on no list of inputs."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import bpy

from ...common.check.tolerance import Picture
from ..console import silence
from ..handlers import muted
from ..keys.obstacles import render_handlers
from ..outputs.paths import escape_braces
from ..pictures.same_pixels import read_picture
from ..rendering import open_animation
from ..rendering.open_animation import OpenAnimation
from ..rendering.render_events import RenderEvents
from ..scene import compositor
from ..temporary_changes import changed

_LONGER_SIDE = 128
_SAMPLES = 4
_PLAIN_OUTPUT = {
    "save_output": True,
    "use_file_extension": True,
    "use_multiview": False,
    "use_render_cache": False,
    "use_sequencer": False,
    "use_stamp": False,  # the text would cover the picture
}
_FINISHED_FORMAT = {"file_format": "PNG", "color_mode": "RGBA", "color_depth": "8"}
_RAW_FORMAT = {
    "file_format": "OPEN_EXR",
    "color_mode": "RGBA",
    "color_depth": "32",
    "exr_codec": "NONE",
    "color_management": "FOLLOW_SCENE",
}


def render_miniatures(
    scene: Any,
    frames: Sequence[int],
    limit_s: float,
    take: Callable[[int, Picture], None],
    *,
    is_raw: bool = False,
) -> None:
    """Hand the miniatures of as many frames as fit into the time to `take`; at least one.

    The scene must have keys, and no render may be running. Frames that ascend are the quickest.
    `is_raw`: the pictures show the engine's result, without compositor and colour management.
    Raises `ValueError` if Blender cannot render them.
    """
    end_s = time.perf_counter() + limit_s
    saved: dict[int, Path] = {}

    async def render_frames() -> None:
        animation = OpenAnimation(scene, RenderEvents(scene))
        for frame in frames:
            if not animation.reaches(frame):
                await animation.close()
                animation = OpenAnimation(scene, RenderEvents(scene))
            if not await animation.render(frame):
                return
            saved[frame] = Path(scene.render.frame_path(frame=frame))
            if time.perf_counter() >= end_s:
                break
        await animation.close()

    with tempfile.TemporaryDirectory(dir=bpy.app.tempdir) as folder, ExitStack() as stack:
        stack.enter_context(silence(1))
        stack.enter_context(silence(2))
        stack.enter_context(muted(*render_handlers().values()))
        _save_only_in(stack, scene, folder, is_raw=is_raw)
        _make_small(stack, scene)
        open_animation.run(render_frames())
        if not saved:
            raise ValueError("Blender has rendered no miniature")
        for frame, path in saved.items():
            take(frame, read_picture(path))


def _save_only_in(stack: ExitStack, scene: Any, folder: str, *, is_raw: bool) -> None:
    for node in _file_outputs(scene):
        stack.enter_context(changed(node, mute=True))
    if _file_outputs(scene):
        raise ValueError("a File Output node cannot be muted")
    render = scene.render
    path = escape_braces(str(Path(folder, "#")))
    stack.enter_context(changed(render, filepath=path, **_PLAIN_OUTPUT))
    if is_raw:
        stack.enter_context(changed(render, use_compositing=False))
    image_format = _RAW_FORMAT if is_raw else _FINISHED_FORMAT
    stack.enter_context(changed(render.image_settings, media_type="IMAGE", **image_format))
    stack.enter_context(changed(scene, camera=scene.camera))  # markers switch it


def _file_outputs(scene: Any) -> list[Any]:
    return [node for node in compositor.nodes(scene) if node.type == "OUTPUT_FILE"]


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
