"""Render a part of the animation, unnoticed by drivers and scripts.

Neighbouring frames go in one call, as each call also evaluates the scene for the viewport, which
can take longer than a short frame.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ..console import print_lines
from ..handlers import handling
from ..outputs.paths import escape_braces
from .batches import Batch


def render_moment(scene: Any, frame: int, _last: int, *, subframe: float) -> None:
    """Render a time between two frames as F12 does, into the file of the frame."""
    scene.frame_set(frame, subframe=subframe)
    scene.render.filepath = escape_braces(scene.render.frame_path(frame=frame))
    bpy.ops.render.render(write_still=True)


def render_frames(scene: Any, first: int, last: int) -> None:
    """Render a range of frames, while drivers and texts see the scene's own range.

    `scene` must be the open scene. Blender is not given its name, as a linked scene may have the
    same.
    """
    if "frame_start" in bpy.ops.render.render.get_rna_type().properties:
        with _as_in_an_animation():
            bpy.ops.render.render(animation=True, frame_start=first, frame_end=last)
        return
    own_range = scene.frame_start, scene.frame_end

    def restore_range(*_: Any) -> None:
        scene.frame_start, scene.frame_end = own_range

    bpy.app.handlers.render_init.insert(0, restore_range)
    try:
        with _as_in_an_animation(), _evaluated_before():
            scene.frame_start, scene.frame_end = first, last
            bpy.ops.render.render(animation=True)
    finally:
        bpy.app.handlers.render_init.remove(restore_range)
        restore_range()


def set_frame_unnoticed(scene: Any, frame: int) -> None:
    """Set a scene's present frame without marking the scene as changed.

    An assignment would mark it, and its animation would then overrule what scripts set.
    """
    scenes = bpy.data.scenes
    frames = [frame if other == scene else other.frame_current for other in scenes]
    scenes.foreach_set("frame_current", frames)


def use_camera_of(scene: Any, frame: int) -> None:
    """Switch to the camera that the markers choose for a frame, in Blender 5.0 and 5.1.

    Their File Output nodes name the files after the camera of the frame before.
    """
    cuts = [
        marker
        for marker in scene.timeline_markers
        if marker.camera and not marker.camera.hide_render
    ]
    if cuts and frame >= scene.frame_start and (5, 0) <= bpy.app.version < (5, 2):
        first = min(cuts, key=lambda marker: marker.frame)
        passed = (marker for marker in cuts if marker.frame <= frame)
        scene.camera = max(passed, key=lambda marker: marker.frame, default=first).camera


@contextmanager
def _evaluated_before() -> Iterator[None]:
    """Evaluate the open scene now, and not again at the begin of the next operator.

    Drivers would see a range of one frame then. One that divides by its length would fail, and
    Blender does not evaluate it again.
    """
    names = ("_BPyOpsSubModOp", "BPyOpsSubModOp")
    operators = next(getattr(bpy.ops, name) for name in names if hasattr(bpy.ops, name))
    update = operators._view_layer_update

    def skip_once(_: Any) -> None:
        operators._view_layer_update = staticmethod(update)

    update(bpy.context)
    operators._view_layer_update = staticmethod(skip_once)
    try:
        yield
    finally:
        operators._view_layer_update = staticmethod(update)


@contextmanager
def _as_in_an_animation() -> Iterator[None]:
    """Keep the file's scripts from seeing that Blender goes back to the frame that it has shown.

    Within an animation it does not do so, and scripts may count frames or fail in the next one.
    """
    handlers = bpy.app.handlers
    suspended = []

    def ignore_changes(*_: Any) -> None:
        for functions in (handlers.frame_change_pre, handlers.frame_change_post):
            suspended.append((functions, list(functions)))
            functions.clear()

    try:
        with (
            handling(handlers.render_complete, ignore_changes),
            handling(handlers.render_cancel, ignore_changes),
        ):
            yield
    finally:
        for functions, before in suspended:
            functions.extend(before)


def skips_existing(scene: Any, frame: int) -> bool:
    """Return whether a frame exists and is to be kept. Print so, as Blender 5 would not."""
    render = scene.render
    if render.use_overwrite or render.is_movie_format or render.use_multiview:
        return False
    try:
        path = Path(bpy.path.abspath(render.frame_path(frame=frame)))
    except RuntimeError:  # the output path is not a valid template; rendering reports this, too
        return False
    if path.exists():
        print_lines(f'skipping existing frame "{path}"')
    return path.exists()


def first_run(scene: Any, frames: list[int]) -> list[int]:
    """Return the first frames, as far as they follow each other in the scene's animation."""
    if scene.render.is_movie_format:  # each call writes one file
        return frames[:1]
    for index, frame in enumerate(frames):
        if frame != frames[0] + index * scene.frame_step:
            return frames[:index]
    return frames[:]


def render_run(
    scene: Any, run: list[int], render: Callable[[Any, int, int], None], batch: Batch | None
) -> int:
    """Render frames of `first_run`; return how many of them were saved before any trouble."""
    saved = 0

    def count(*_: Any) -> None:
        nonlocal saved
        saved += 1
        if batch is not None:
            batch.end_frame(is_last=saved == len(run))
            if not batch.goes_on:
                scene.frame_current = run[-1]  # Blender counts on from here, so the call ends

    # After an error, Blender has printed the reason, and goes on.
    with handling(bpy.app.handlers.render_write, count), suppress(RuntimeError):
        render(scene, run[0], run[-1])
    return saved
