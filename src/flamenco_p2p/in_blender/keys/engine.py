"""Get a scene's dependency graphs as for a render, from an engine that draws nothing."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import Any, ClassVar

import bpy

from ..handlers import handling, muted
from ..rendering.render_calls import set_frame_unnoticed, switch_camera
from ..temporary_changes import changed
from .obstacles import render_handlers

# Blender would leave out view layers, save a cache, and crash in Freestyle without a picture.
_SWITCHED_OFF = {"use_single_layer": False, "use_render_cache": False, "use_freestyle": False}


class _KeyEngine(bpy.types.RenderEngine):  # type: ignore[misc]
    """This engine hands the graph of each view layer to a function."""

    bl_idname = "FLAMENCO_P2P_KEYS"
    bl_label = "Frame Keys"
    bl_use_postprocess = False  # neither the compositor nor the sequencer runs
    bl_use_shading_nodes_custom = False
    visitors: ClassVar[list[Callable[[Any, Any], None]]] = []

    def render(self, depsgraph: Any) -> None:
        self.visitors[-1](self, depsgraph)


def visit_layers(scene: Any, visit: Callable[[Any, Any], None], frame: int | None = None) -> None:
    """Call a function with the engine and the graph of each view layer, and raise its error.

    Each graph begins in `frame`, or else in the first one, in which an animation grows its hair.
    """
    errors: list[Exception] = []
    first = scene.frame_start if frame is None else frame
    playhead = scene.frame_current, scene.frame_subframe

    def rewind(*_: Any) -> None:
        set_frame_unnoticed(scene, first, 0.0)

    def go_back(*_: Any) -> None:
        set_frame_unnoticed(scene, *playhead)

    def visit_safely(engine: Any, graph: Any) -> None:
        try:
            if not errors:
                visit(engine, graph)
        except Exception as error:  # Blender would only print it
            errors.append(error)
        rewind()

    handlers = bpy.app.handlers
    with ExitStack() as stack:
        _mute_handlers(stack, scene, first)
        _use_engine(stack, scene)
        stack.callback(go_back)
        stack.enter_context(handling(_KeyEngine.visitors, visit_safely))
        stack.enter_context(handling(handlers.render_pre, rewind))
        # After these events Blender evaluates the viewport's scene, which must stay in its frame.
        stack.enter_context(handling(handlers.render_cancel, go_back))
        stack.enter_context(handling(handlers.render_complete, go_back))
        # The open scene is not named, as a linked one may have the same name.
        bpy.ops.render.render(**({} if scene == bpy.context.scene else {"scene": scene.name}))
    if errors:
        raise errors[0]


def _mute_handlers(stack: ExitStack, scene: Any, frame: int) -> None:
    """Mute the farm's handlers. Overrides stay set, but must follow a cut to the next camera."""
    before_frame = bpy.app.handlers.frame_change_pre
    of_overrides = [handler for handler in before_frame if hasattr(handler, "is_last")]
    stack.enter_context(muted(*render_handlers().values()))
    if any(marker.camera for marker in scene.timeline_markers):
        for handler in of_overrides:
            stack.enter_context(handling(before_frame, handler))
        stack.enter_context(changed(scene, camera=scene.camera))
        switch_camera(scene, frame)


def _use_engine(stack: ExitStack, scene: Any) -> None:
    with suppress(ValueError):  # the engine is registered already
        bpy.utils.register_class(_KeyEngine)
    stack.enter_context(changed(scene.render, engine=_KeyEngine.bl_idname, **_SWITCHED_OFF))
    for layer in scene.view_layers:  # Blender draws Grease Pencil over the picture of any engine
        stack.enter_context(changed(layer, use_grease_pencil=False))
