"""Call Blender to render a part of the animation, unnoticed by drivers and scripts."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path
from typing import Any

import bpy

from ..console import print_lines
from ..handlers import handling, muted
from ..outputs.paths import escape_braces
from ..outputs.staged_paths import is_outdated
from ..scene.saved_files import view_suffixes


def render_alone(scene: Any, frame: int, subframe: float | None = None) -> bool:
    """Render a frame in a call of its own; return whether it was saved.

    A time between two frames is rendered as by F12, into the file of the frame.
    """
    is_saved = False

    def note_saved(*_: Any) -> None:
        nonlocal is_saved
        is_saved = True

    # After an error, Blender has printed the reason, and goes on.
    with handling(bpy.app.handlers.render_write, note_saved), suppress(RuntimeError):
        if subframe:
            scene.frame_set(frame, subframe=subframe)
            scene.render.filepath = escape_braces(scene.render.frame_path(frame=frame))
            bpy.ops.render.render(write_still=True)
        else:
            render_frames(scene, frame, frame)
    return is_saved


def render_frames(scene: Any, first: int, last: int) -> None:
    """Render a range of frames. The file's scripts do not see Blender return to its own frame.

    Within an animation it does not do so, and scripts may count frames or fail in the next one.
    """
    handlers = bpy.app.handlers

    def ignore_changes(*_: Any) -> None:
        after_render.enter_context(muted(handlers.frame_change_pre, handlers.frame_change_post))

    with (
        ExitStack() as after_render,
        handling(handlers.render_complete, ignore_changes),
        handling(handlers.render_cancel, ignore_changes),
    ):
        call_animation(scene, first, last)


def call_animation(scene: Any, first: int, last: int) -> None:
    """Render a range of frames, while drivers and texts see the scene's own range.

    `scene` must be the open scene. Blender is not given its name, as a linked scene may have the
    same.
    """
    if "frame_start" in bpy.ops.render.render.get_rna_type().properties:
        bpy.ops.render.render(animation=True, frame_start=first, frame_end=last)
        return
    own_ranges = [(scene.frame_start, scene.frame_end)]

    def restore_range(*_: Any) -> None:
        if own_ranges:
            scene.frame_start, scene.frame_end = own_ranges.pop()

    try:
        with handling(bpy.app.handlers.render_init, restore_range, first=True), _evaluated_before():
            scene.frame_start, scene.frame_end = first, last
            bpy.ops.render.render(animation=True)
    finally:
        restore_range()


def set_frame_unnoticed(scene: Any, frame: int, subframe: float | None = None) -> None:
    """Set a scene's present frame without marking the scene as changed.

    An assignment would mark it, and its animation would then overrule what scripts set. A linked
    scene needs one all the same, as `foreach_set` passes over linked data without an error.
    """
    scenes = bpy.data.scenes
    for name, value in (("frame_current", frame), ("frame_subframe", subframe)):
        if value is None:
            continue
        if scene.library is None:
            values = [value if other == scene else getattr(other, name) for other in scenes]
            scenes.foreach_set(name, values)
        elif getattr(scene, name) != value:
            setattr(scene, name, value)


def use_camera_of(scene: Any, frame: int) -> None:
    """Switch to the camera that the markers choose for a frame, in Blender 5.0 and 5.1.

    Their File Output nodes name the files after the camera of the frame before.
    """
    if frame >= scene.frame_start and (5, 0) <= bpy.app.version < (5, 2):
        switch_camera(scene, frame)


def switch_camera(scene: Any, frame: int) -> None:
    """Make the camera active that the markers choose for a frame, if there are any."""
    cuts = [
        marker
        for marker in scene.timeline_markers
        if marker.camera and not marker.camera.hide_render
    ]
    first = min(cuts, key=lambda marker: marker.frame, default=None)
    passed = (marker for marker in cuts if marker.frame <= frame)
    cut = max(passed, key=lambda marker: marker.frame, default=first)
    if cut is not None and cut.camera != scene.camera:
        scene.camera = cut.camera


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


def skips_existing(scene: Any, frame: int) -> bool:
    """Return whether a frame exists and is to be kept. Print so, as Blender 5 would not."""
    render = scene.render
    if render.use_overwrite or render.is_movie_format:
        return False
    try:
        path = Path(bpy.path.abspath(render.frame_path(frame=frame)))
    except RuntimeError:  # the output path is not a valid template; rendering reports this, too
        return False
    suffixes = view_suffixes(scene, render.image_settings)
    views = (path.with_stem(path.stem + suffix) for suffix in suffixes)
    existing = [view for view in views if view.exists() and not is_outdated(view)]
    print_lines(*(f'skipping existing frame "{view}"' for view in existing))
    return bool(existing)
