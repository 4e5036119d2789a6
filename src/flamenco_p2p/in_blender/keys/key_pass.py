"""Make the keys of a scene's frames, without drawing or saving anything."""

from __future__ import annotations

import hashlib
import math
import platform
import sys
import time
from collections.abc import Sequence
from typing import Any

import bpy

from ...common.protocol.keys import FrameKey, KeySet, NoKeys
from ..check.animated_values import AnimatedValues
from ..console import silence
from ..scene import compositor
from . import obstacles
from .dependency_cycles import CycleCheck, has_cycle
from .driver_obstacles import check_failures
from .engine import visit_layers
from .layer_keys import LayerKey, LayerKeys
from .persistent_data import check_persistent_data
from .survey import Survey

_FORMAT = 2  # raise it after a release whenever this package reads anything differently
_KEY_DIGITS = 32


def key_maker() -> str:
    """Name what makes the keys here. Those of different makers cannot be compared."""
    version = ".".join(map(str, bpy.app.version))
    build = bpy.app.build_hash.decode()
    return f"{version} {build} {sys.platform} {platform.machine().lower()} {_FORMAT}"


def make_keys(
    scene: Any,
    frames: Sequence[int],
    limit_s: float = math.inf,
    *,
    is_earlier: bool = False,
    animated: AnimatedValues | None = None,
) -> dict[int, FrameKey]:
    """Return the keys of as many frames, in their order, as fit into the time; at least one.

    Raises `NoKeys`. It must be called outside any render, and frees Cycles' persistent data.
    `is_earlier`: see `Survey`. `animated`: records the values of these frames.
    """
    deadline_s = time.perf_counter() + limit_s
    try:
        with silence(1), silence(2):
            return _make_keys(scene, frames, deadline_s, animated, is_earlier=is_earlier)
    except NoKeys:
        raise
    except Exception as error:
        words = " ".join(str(error).split())
        raise NoKeys(f"something that cannot be read ({type(error).__name__}: {words})") from error


def _make_keys(
    scene: Any,
    frames: Sequence[int],
    deadline_s: float,
    animated: AnimatedValues | None,
    *,
    is_earlier: bool,
) -> dict[int, FrameKey]:
    obstacles.check_handlers()
    named = (getattr(node, "scene", None) for node in compositor.nodes(scene))
    surveys = {}
    for one in dict.fromkeys([scene, *filter(None, named)]):
        obstacles.check_scene(one)
        surveys[one] = Survey(one, is_earlier=is_earlier)
        check_persistent_data(one, surveys[one])
    obstacles.check_blocks(surveys[scene])
    if not frames:
        return {}
    layer_count = sum(layer.use for one in surveys for layer in one.view_layers)
    layers: list[dict[int, LayerKey]] = []
    cycles = CycleCheck(surveys, animated)

    def visit(engine: Any, graph: Any) -> None:
        # Each layer gets its share of the time that is left, for the frames that all before have.
        now_s = time.perf_counter()
        end_s = now_s + (deadline_s - now_s) / (layer_count - len(layers))
        wanted = list(layers[-1]) if layers else frames
        if has_cycle(graph):
            layers.append(cycles.keys_in_order(engine, graph, wanted, end_s))
        else:
            survey = surveys[graph.scene]
            layers.append(_keys_of_layer(engine, graph, survey, wanted, end_s, animated))

    for one in surveys:
        visit_layers(one, visit)
    if not layers or len(layers) != layer_count:
        raise NoKeys("a view layer that Blender does not evaluate")
    keyed = cycles.confirmed(list(layers[-1]), deadline_s)
    return {frame: _joined([layer[frame] for layer in layers]) for frame in keyed}


def _keys_of_layer(
    engine: Any,
    graph: Any,
    survey: Survey,
    frames: Sequence[int],
    end_s: float,
    animated: AnimatedValues | None,
) -> dict[int, LayerKey]:
    maker = LayerKeys(engine, graph, survey)
    keys = {}
    for frame in frames:
        keys[frame] = maker.key_of(frame)
        if animated is not None:
            animated.record(frame, graph, survey.blocks)
        if time.perf_counter() >= end_s:
            break
    check_failures(graph, survey.blocks)
    return keys


def _joined(layers: list[LayerKey]) -> FrameKey:
    of_render = _short_digest([(layer.rendered, layer.seed) for layer in layers])
    of_look = _short_digest([of_render, *(layer.finished for layer in layers)])
    of_file = _short_digest([of_look, *(layer.storage for layer in layers)])
    without_seed = _short_digest([(one.rendered, one.finished, one.storage) for one in layers])
    reasons = (layer.numbered_by for layer in layers if layer.numbered_by)
    return FrameKey(KeySet(of_render, of_look, of_file), without_seed, next(reasons, ""))


def _short_digest(values: object) -> str:
    return hashlib.sha256(repr(values).encode()).hexdigest()[:_KEY_DIGITS]
