"""Grow particle hair in a single frame as it would have grown in the whole animation."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

import bpy

from ..handlers import handling


def hair_depends_on_first_frame(scene: Any) -> bool:
    """Return whether particle hair would grow differently in another frame.

    Uncombed hair grows when its mesh is first evaluated, and then only follows it. EEVEE, Workbench
    and Persistent Data evaluate a scene once for a whole animation, so in its first frame.
    """
    growing = [obj for obj in bpy.data.objects if _grows_hair(obj) and _may_move(obj)]
    layers = [layer for layer in scene.view_layers if layer.use]
    # Blender forgets an object while it renders a layer without it.
    return any(len(layers) == 1 or all(_is_in(obj, one) for one in layers) for obj in growing)


def _grows_hair(obj: Any) -> bool:
    systems = obj.particle_systems
    return any(one.settings.type == "HAIR" and not one.is_edited for one in systems)


def _may_move(obj: Any) -> bool:
    has_modifiers = any(one.type != "PARTICLE_SYSTEM" for one in obj.modifiers)
    is_placed_by_others = obj.parent or obj.constraints or obj.rigid_body
    shapes = getattr(obj.data, "shape_keys", None)
    return bool(has_modifiers or is_placed_by_others or shapes or obj.animation_data)


def _is_in(obj: Any, layer: Any) -> bool:
    return any(one == obj for one in layer.objects)


@contextmanager
def hair_grown_in_first_frame(scene: Any) -> Iterator[None]:
    """Let the next picture evaluate the scene's first frame before its own, unseen by scripts."""
    handlers, wanted, is_done = bpy.app.handlers, None, False

    def go_to_first(changed: Any, *_: Any) -> None:
        nonlocal wanted, is_done
        if not is_done and changed == scene and scene.frame_current > first:
            wanted = _change_frame(scene, first)
        is_done |= changed == scene

    def go_back(_: Any, depsgraph: Any) -> None:
        nonlocal wanted
        if wanted is not None:
            _change_frame(scene, wanted)
            wanted = None
            depsgraph.update()

    first = scene.frame_start
    with (
        handling(handlers.frame_change_pre, go_to_first),
        handling(handlers.frame_change_post, go_back, first=True),
    ):
        yield


def _change_frame(scene: Any, frame: int) -> int:
    """Set the present frame, and return the one before.

    An assignment would mark the scene, and its animation would then overrule what scripts set.
    """
    before, scenes = scene.frame_current, bpy.data.scenes
    scenes.foreach_set("frame_current", [frame if s == scene else s.frame_current for s in scenes])
    return int(before)
