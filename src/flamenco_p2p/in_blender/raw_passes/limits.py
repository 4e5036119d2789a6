"""Decide whether a scene's frames are the same if they are finished from raw passes."""

from __future__ import annotations

from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from ..keys import obstacles
from ..scene import compositor

_TRIED_BLENDERS = ((4, 5), (5, 3))
"""The first and the last series. Try a new one with `python -m tests.trials.looks`."""


def why_no_passes(scene: Any) -> str:
    """Return what prevents raw passes, or makes them useless; "" if nothing does."""
    first, last = _TRIED_BLENDERS
    if not first <= bpy.app.version[:2] <= last:
        return "this version of Blender"
    if scene.render.use_freestyle:  # Blender draws its lines afterwards, with the scene's engine
        return "Freestyle"
    if any(getattr(node, "scene", None) not in (None, scene) for node in compositor.nodes(scene)):
        return "another scene in the compositor"
    if not compositor.composed_scenes(scene):
        return "a compositor that uses no render"
    # Only the scene's own engine knows the sockets of a view layer that has no passes.
    if compositor.composed_layers(scene) - {layer.name for layer in scene.view_layers if layer.use}:
        return "a view layer in the compositor that is not rendered"
    try:  # without keys, no later version can know that it has the same passes
        obstacles.check_handlers()
        obstacles.check_scene(scene)
    except NoKeys as obstacle:
        return str(obstacle)
    return ""
