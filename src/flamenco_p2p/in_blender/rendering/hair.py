"""Grow particle hair in a single frame as it would have grown in the whole animation."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import bpy

from ..handlers import handling
from .render_calls import set_frame_unnoticed


def hair_depends_on_first_frame(scene: Any) -> bool:
    """Return whether particle hair would grow differently in another frame.

    Uncombed hair grows when its mesh is first evaluated, and then only follows it. EEVEE, Workbench
    and Persistent Data evaluate a scene once for a whole animation, so in its first frame.
    """
    growing = [obj for obj in bpy.data.objects if _grows_hair(obj) and _may_move(obj)]
    layers = [layer for layer in scene.view_layers if layer.use]
    # Blender forgets an object while it renders a layer without it.
    return any(len(layers) == 1 or all(_is_in(obj, layer) for layer in layers) for obj in growing)


def _grows_hair(obj: Any) -> bool:
    """Return whether an object has particle hair that was not combed."""
    systems = obj.particle_systems
    return any(system.settings.type == "HAIR" and not system.is_edited for system in systems)


def _may_move(obj: Any) -> bool:
    """Return whether an object's place or shape may differ from frame to frame."""
    has_modifiers = any(modifier.type != "PARTICLE_SYSTEM" for modifier in obj.modifiers)
    is_placed_by_others = obj.parent or obj.constraints or obj.rigid_body
    shape_keys = getattr(obj.data, "shape_keys", None)
    return bool(has_modifiers or is_placed_by_others or shape_keys or obj.animation_data)


def _is_in(obj: Any, layer: Any) -> bool:
    return any(member == obj for member in layer.objects)


@contextmanager
def hair_grown_in_first_frame(scene: Any) -> Iterator[None]:
    """Let the next picture evaluate the scene's first frame before its own, unseen by scripts."""
    handlers = bpy.app.handlers
    first_frame = scene.frame_start
    wanted_frame: int | None = None
    is_done = False

    def go_to_first(changed_scene: Any, *_: Any) -> None:
        nonlocal wanted_frame, is_done
        if is_done or changed_scene != scene:
            return
        if scene.frame_current > first_frame:
            wanted_frame = scene.frame_current
            set_frame_unnoticed(scene, first_frame)
        is_done = True

    def go_back(_: Any, depsgraph: Any) -> None:
        nonlocal wanted_frame
        if wanted_frame is not None:
            set_frame_unnoticed(scene, wanted_frame)
            wanted_frame = None
            depsgraph.update()

    with (
        handling(handlers.frame_change_pre, go_to_first),
        handling(handlers.frame_change_post, go_back, first=True),
    ):
        yield
