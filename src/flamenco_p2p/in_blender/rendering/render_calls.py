"""Render a part of the animation, unnoticed by drivers and scripts.

Neighbouring frames go in one call, as each call also evaluates the scene for the viewport, which
can take longer than a short frame.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

import bpy

from ..handlers import handling
from ..outputs.paths import escape_braces
from .batches import Batch


def render_moment(scene: Any, frame: int, _last: int, *, subframe: float) -> None:
    """Render a time between two frames as F12 does, into the file of the frame."""
    scene.frame_set(frame, subframe=subframe)
    scene.render.filepath = escape_braces(scene.render.frame_path(frame=frame))
    bpy.ops.render.render(write_still=True)


def render_frames(scene: Any, first: int, last: int) -> None:
    """Render some frames. Drivers and texts see the scene's own range.

    `scene`: the open one. Its name is no argument, as a linked scene may have the same.
    """
    if "frame_start" in bpy.ops.render.render.get_rna_type().properties:
        with _as_in_an_animation():
            bpy.ops.render.render(animation=True, frame_start=first, frame_end=last)
        return
    own_range = scene.frame_start, scene.frame_end

    def restore(*_: Any) -> None:
        scene.frame_start, scene.frame_end = own_range

    bpy.app.handlers.render_init.insert(0, restore)
    try:
        with _as_in_an_animation(), _evaluated_before():
            scene.frame_start, scene.frame_end = first, last
            bpy.ops.render.render(animation=True)
    finally:
        bpy.app.handlers.render_init.remove(restore)
        restore()


def use_camera_of(scene: Any, frame: int) -> None:
    """Before 5.2, File Output nodes name their files after the camera of the frame before."""
    cuts = [one for one in scene.timeline_markers if one.camera and not one.camera.hide_render]
    if cuts and frame >= scene.frame_start and (5, 0) <= bpy.app.version < (5, 2):
        first = min(cuts, key=lambda one: one.frame)
        passed = (one for one in cuts if one.frame <= frame)
        scene.camera = max(passed, key=lambda one: one.frame, default=first).camera


@contextmanager
def _evaluated_before() -> Iterator[None]:
    """Evaluate the open scene now, and not again at the begin of the next operator.

    Drivers would see a range of one frame then. One that divides by its length would fail, and
    Blender does not evaluate it again.
    """
    names = ("_BPyOpsSubModOp", "BPyOpsSubModOp")
    operators = next(getattr(bpy.ops, name) for name in names if hasattr(bpy.ops, name))
    update = operators._view_layer_update

    def go_on_from_now(_: Any) -> None:
        operators._view_layer_update = staticmethod(update)

    update(bpy.context)
    operators._view_layer_update = staticmethod(go_on_from_now)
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
    changes, complete, cancel = [], handlers.render_complete, handlers.render_cancel

    def ignore_changes(*_: Any) -> None:
        for functions in (handlers.frame_change_pre, handlers.frame_change_post):
            changes.append((functions, list(functions)))
            functions.clear()

    try:
        with handling(complete, ignore_changes), handling(cancel, ignore_changes):
            yield
    finally:
        for functions, before in changes:
            functions.extend(before)


def first_run(scene: Any, frames: list[int]) -> list[int]:
    """Return the first frames, as far as they follow each other in the scene's animation."""
    if scene.render.is_movie_format:  # each call writes one file
        return frames[:1]
    gaps = (at for at, frame in enumerate(frames) if frame != frames[0] + at * scene.frame_step)
    return frames[: next(gaps, len(frames))]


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
