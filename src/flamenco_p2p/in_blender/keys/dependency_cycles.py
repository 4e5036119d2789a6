"""Keep the keys of a scene with a dependency cycle, if its evaluation proves repeatable.

Blender breaks a cycle by using a value from the evaluation before. Often that value does not show,
or never changes. So each frame must have one key in all the ways in which a render may reach it:
in order, in a new graph, evaluated twice, and after a distant frame.
"""

from __future__ import annotations

import os
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any

import bpy

from ...common.protocol.keys import NoKeys
from ..check.animated_values import AnimatedValues
from .driver_obstacles import check_failures
from .dump import not_dumping
from .engine import visit_layers
from .layer_keys import LayerKey, LayerKeys
from .survey import Survey

_OBSTACLE = "a dependency cycle"
_SHARE_IN_ORDER = 0.2  # of the time; the other ways to reach the same frames take the rest
_LONGEST_RUN_UP_S = 10.0


def has_cycle(graph: Any) -> bool:
    """Return whether Blender has found a cycle in a graph."""
    argument = "filepath" if bpy.app.version >= (4, 0) else "filename"
    with tempfile.TemporaryDirectory() as folder, ExitStack() as stack:
        stack.callback(os.chdir, Path.cwd())
        os.chdir(folder)  # on Windows, Blender cannot write this to a path with other than ASCII
        graph.debug_relations_graphviz(**{argument: "graph"})
        return b'color="red4"' in Path("graph").read_bytes()


class CycleCheck:
    """Makes the keys of view layers with a cycle, and then compares them in other graphs."""

    def __init__(self, surveys: dict[Any, Survey], animated: AnimatedValues | None) -> None:
        self._surveys = surveys  # by their scenes
        self._animated = animated
        self._keys: dict[Any, dict[str, dict[int, LayerKey]]] = {}  # by scene and view layer

    def keys_in_order(
        self, engine: Any, graph: Any, frames: Sequence[int], end_s: float
    ) -> dict[int, LayerKey]:
        """Return the keys that frames have after those before them. They are not confirmed yet."""
        scene, survey = graph.scene, self._surveys[graph.scene]
        now_s = time.perf_counter()
        end_s = now_s + (end_s - now_s) * _SHARE_IN_ORDER
        maker = LayerKeys(engine, graph, survey)
        keeps_graph = survey.engine != "CYCLES" or scene.render.use_persistent_data
        keys: dict[int, LayerKey] = {}
        previous = reached = scene.frame_start
        for frame in frames:
            # A graph that lasts may remember any frame, so none is left out.
            earlier = range(reached + 1, frame) if keeps_graph else range(0)
            if not earlier and frame not in (previous + 1, scene.frame_start):
                earlier = range(frame - 1, frame)
            _run_up(maker, earlier)
            keys[frame] = maker.key_of(frame)
            if self._animated is not None:
                self._animated.record(frame, graph, survey.blocks)
            previous, reached = frame, max(reached, frame)
            if time.perf_counter() >= end_s:
                break
        check_failures(graph, survey.blocks)
        self._keys.setdefault(scene, {})[graph.view_layer.name] = keys
        return keys

    def confirmed(self, frames: Sequence[int], end_s: float) -> Sequence[int]:
        """Return as many frames as can be compared in time; at least one. Raises `NoKeys`."""
        for count, frame in enumerate(frames if self._keys else (), 1):
            for scene in self._keys:
                with not_dumping():
                    visit_layers(scene, partial(self._compare, frame), frame)
            if time.perf_counter() >= end_s:
                return frames[:count]
        return frames

    def _compare(self, frame: int, engine: Any, graph: Any) -> None:
        scene = graph.scene
        keys = self._keys[scene].get(graph.view_layer.name)
        if keys is None:
            return
        maker = LayerKeys(engine, graph, self._surveys[scene])
        _require_equal(maker.key_as_evaluated(frame), keys[frame])
        _require_equal(maker.key_of(frame), keys[frame])
        distant = max(scene.frame_start, scene.frame_end, key=lambda end: abs(end - frame))
        maker.evaluate(distant, 0.0)
        _require_equal(maker.key_of(frame), keys[frame])


def _run_up(maker: LayerKeys, frames: range) -> None:
    end_s = time.perf_counter() + _LONGEST_RUN_UP_S
    for frame in frames:
        if time.perf_counter() > end_s:
            raise NoKeys(_OBSTACLE)
        maker.evaluate(frame, 0.0)


def _require_equal(key: LayerKey, expected: LayerKey) -> None:
    if key != expected:
        raise NoKeys(_OBSTACLE)
