"""Find what may change a picture without showing in a key pass. Each check raises `NoKeys`."""

from __future__ import annotations

import re
from typing import Any

import bpy

from ...common.protocol.keys import NeedsEarlierFrames, NoKeys
from ...common.tables import timeless_types
from ...common.tables.engines import BUILT_IN_ENGINES, NEWEST_DENOISER
from ..handlers import is_ours
from ..scene.animation import action_users, is_animated, played_curves
from ..scene.feedback import find_feedback
from ..scene.sequencer import renders_sequencer, top_strips
from ..scripts.script_memory import is_of_addon
from .driver_obstacles import check_drivers
from .simulation_obstacles import check_bodies, check_simulations
from .survey import Survey

_EVENTS_OUTSIDE_RENDERS = (
    "_extension",
    "animation_playback",
    "annotation",
    "blend_import",
    "exit",
    "load",
    "object_bake",
    "redo",
    "save",
    "translation",
    "undo",
    "version",
    "xr",
)
# Blender reads these before it evaluates a frame, or a key pass reads them only once.
_READ_EARLY = re.compile(
    r"animation_data|^render\.|^(nodes|links)\[.*muted?$|^view_layers\[.*\]\.use$"
    r"|\b(attribute_type|enable_for_render|ik_solver|use_grease_pencil|use_nodes)$"
)


def render_handlers() -> dict[str, list[Any]]:
    """Return the lists of handlers that Blender may call for a render, by their events."""
    events = (
        name for name in dir(bpy.app.handlers) if not name.startswith(_EVENTS_OUTSIDE_RENDERS)
    )
    found = {event: getattr(bpy.app.handlers, event) for event in events}
    return {event: handlers for event, handlers in found.items() if isinstance(handlers, list)}


def check_handlers() -> None:
    for event, handlers in render_handlers().items():
        for handler in handlers:
            # Many add-ons follow the artist's edits, and a change of frame is no edit.
            follows_edits = event.startswith("depsgraph_update") and is_of_addon(handler)
            name = getattr(handler, "__name__", event)
            _require(follows_edits or is_ours(handler), f"the Python handler {name}")


def check_scene(scene: Any) -> None:
    """Check the settings of a scene that is rendered."""
    render = scene.render
    _require(render.engine in BUILT_IN_ENGINES, f"the render engine {render.engine}")
    check_sampling(scene, render.engine)
    if find_feedback(scene):
        raise NeedsEarlierFrames("a compositor that reads its earlier frames")
    for strip in top_strips(scene) if render.use_sequencer else ():
        if strip.type != "SOUND":
            is_keyed = is_animated(scene, strip.path_from_id("mute"))
            is_shown = is_keyed or (renders_sequencer(scene) and not strip.mute)
            _require(not is_shown, f"the strip “{strip.name}”")
    for layer in scene.view_layers if render.use_freestyle else ():
        _require(layer.freestyle_settings.mode == "EDITOR", "the scripts of Freestyle")
    for camera in filter(None, (marker.camera for marker in scene.timeline_markers)):
        _require(not is_animated(camera, "hide_render"), f"hiding the camera “{camera.name}”")


def check_sampling(scene: Any, engine: str) -> None:
    """Check that an engine depends neither on the clock nor on the frame before."""
    if engine != "CYCLES":
        _require(not getattr(scene.eevee, "time_limit", 0), "the time limit")
        return
    cycles = scene.cycles
    _require(not cycles.time_limit, "the time limit")
    _require(not getattr(cycles, "use_guiding", False), "path guiding")
    _require(not getattr(cycles, "use_pixel_jitter", False), "pixel jitter")
    _require(cycles.get("denoiser", 0) <= NEWEST_DENOISER, "the denoiser")
    for layer in scene.view_layers:
        _require(not getattr(layer.cycles, "pass_render_time", False), "the pass Render Time")


def check_blocks(survey: Survey) -> None:
    """Check all data-blocks that a scene uses."""
    for block in survey.blocks:
        _check_block(block)
        if getattr(block, "animation_data", None):
            _check_animation(block)
    check_simulations(survey.objects)


def _check_block(block: Any) -> None:
    title = f"“{block.name}”"
    if isinstance(block, bpy.types.Scene):
        check_bodies(block)
    elif isinstance(block, bpy.types.Texture):  # noise is random, and nodes read the time unseen
        has_nodes = block.use_nodes and block.node_tree
        _require(block.type in timeless_types.TEXTURES and not has_nodes, f"the texture {title}")
    elif isinstance(block, bpy.types.CacheFile):
        _require(not getattr(block, "use_render_procedural", False), f"the procedural {title}")
    # Before 4.3, Grease Pencil could draw other frames than the active one.
    _require(not getattr(block, "use_ghosts_always", False), f"onion skin in {title}")
    _require(not getattr(block, "use_multiedit", False), f"Multiframe in {title}")
    for modifier in getattr(block, "grease_pencil_modifiers", ()):
        _require(modifier.type != "GP_TIME", f"the modifier “{modifier.name}” of {title}")


def _check_animation(block: Any) -> None:
    animation = block.animation_data
    keyed = (curve for user in action_users(animation) for curve in played_curves(user))
    for path in sorted({one.data_path for one in (*keyed, *animation.drivers) if not one.mute}):
        _require(not _READ_EARLY.search(path), f"the animated setting {path.rpartition('.')[2]}")
    check_drivers(block)


def _require(is_safe: object, otherwise: str) -> None:
    if not is_safe:
        raise NoKeys(otherwise)
