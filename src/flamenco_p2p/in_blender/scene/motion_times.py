"""The other times that an engine evaluates for a frame, for motion blur or the *Vector* pass.

Simulations and scripts see each of them, so a frame that is left out must go through the same ones.
"""

from __future__ import annotations

import bisect
import itertools
from array import array
from collections.abc import Iterator
from typing import Any

import bpy

_OPENS_AT = {"START": 0.0, "CENTER": -0.5, "END": -1.0}  # in lengths of the shutter
_CURVE_STEPS = 255  # in which EEVEE adds up the shutter's curve
_EEVEE_MARGIN = 1e-5  # the part of the light that EEVEE leaves out at each end


def shows_motion(scene: Any) -> bool:
    """Return whether a scene's frames have any such times."""
    has_vectors = any(layer.use_pass_vector for layer in scene.view_layers)
    is_wanted = scene.render.use_motion_blur or has_vectors
    return bool(is_wanted and scene.render.engine != "BLENDER_WORKBENCH")


def motion_times(depsgraph: Any, engine: str) -> list[tuple[int, float]]:
    """Return the frames and subframes in their order, after the present frame was evaluated."""
    frame = depsgraph.scene.frame_current
    if engine == "BLENDER_WORKBENCH":
        offsets = []
    elif engine.startswith("BLENDER_EEVEE"):
        offsets = _offsets_of_eevee(depsgraph)
    elif engine == "CYCLES":
        offsets = _offsets_of_cycles(depsgraph)
    else:
        offsets = _usual_offsets(depsgraph.scene_eval.render)
    times = array("f", (frame + offset for offset in offsets))  # rounded as by the engines
    return [(int(time // 1), time % 1) for time in times]


def _usual_offsets(render: Any) -> list[float]:
    """An add-on's engine probably evaluates both ends of the shutter's time."""
    half = render.motion_blur_shutter / 2
    return [-half, half, 0.0] if render.use_motion_blur else []


def _has_blur(settings: Any, layer: Any) -> bool:
    return bool(settings.use_motion_blur and getattr(layer, "use_motion_blur", True))


def _offsets_of_vectors(layer: Any) -> list[float]:
    return [-1.0, 1.0, 0.0] if layer.use_pass_vector else []


def _offsets_of_cycles(depsgraph: Any) -> list[float]:
    """Cycles begins with the middle of the shutter's time, and then goes through the rest."""
    scene = depsgraph.scene_eval
    if not _has_blur(scene.render, depsgraph.view_layer):
        return _offsets_of_vectors(depsgraph.view_layer)
    settings = scene.render if hasattr(scene.render, "motion_blur_position") else scene.cycles
    half = scene.render.motion_blur_shutter / 2
    middle = (2 * _OPENS_AT[settings.motion_blur_position] + 1) * half
    count = max((2 ** (steps - 1) for steps in _motion_steps(depsgraph)), default=0)
    around = [middle + half * step / count for step in range(-count, count + 1) if step]
    return [middle, *around, 0.0] if middle else [*around, 0.0]


def _motion_steps(depsgraph: Any) -> Iterator[int]:
    """Yield the *Steps* of each object that Cycles blurs."""
    for obj in depsgraph.ids:
        if isinstance(obj, bpy.types.Object) and obj.cycles.use_motion_blur and not obj.hide_render:
            yield obj.cycles.motion_steps


def _offsets_of_eevee(depsgraph: Any) -> list[float]:
    """EEVEE begins where the shutter opens, and evaluates each step's end before its middle."""
    scene = depsgraph.scene_eval
    is_legacy = bpy.app.version < (4, 2)
    settings = scene.eevee if is_legacy else scene.render
    if not _has_blur(settings, depsgraph.view_layer):
        has_vectors = not (is_legacy or settings.use_motion_blur)
        return _offsets_of_vectors(depsgraph.view_layer) if has_vectors else []
    count = 2 * scene.eevee.motion_blur_steps
    parts = [0.0]
    for middle in range(1, count, 2):
        parts += [(middle + 1) / count, middle / count]
    if not is_legacy:
        parts = _times_of_light(depsgraph.scene.render.motion_blur_shutter_curve, parts)
    opens_at = _OPENS_AT[settings.motion_blur_position]
    return [*((opens_at + part) * settings.motion_blur_shutter for part in parts), 0.0]


def _times_of_light(shutter: Any, parts: list[float]) -> list[float]:
    """Return when, from 0 to 1, a shutter's curve has let in these parts of all light."""
    shutter.initialize()
    ends = ((step + 1) / _CURVE_STEPS for step in range(_CURVE_STEPS))
    light = [0.0, *itertools.accumulate(shutter.evaluate(shutter.curves[0], end) for end in ends)]
    if light[-1] <= 0:
        return parts
    times = []
    for part in parts:
        wanted = light[-1] * min(max(part, _EEVEE_MARGIN), 1 - _EEVEE_MARGIN)
        step = bisect.bisect_left(light, wanted) - 1
        within = (wanted - light[step]) / (light[step + 1] - light[step])
        times.append((step + within) / _CURVE_STEPS)
    return times
